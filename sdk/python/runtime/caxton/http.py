"""HTTP calls. A call is an ask to an address that the node serves: the content is an HTTP/1.1 message, as is the reply."""

import json as json_module
import re
from typing import Any

import _caxton

from . import codes
from .draft import encoded, header_text
from .errors import AskError, HandlerEnded
from .json_values import json_value

_SERVER = re.compile(r"https?://([^/?@]{1,256})(?:[/?]|$)")
_LINE_END = re.compile(r"[\r\n]")
# The size of a body's parts if the agent can't send large contents.
_PART_BYTES = 160 * 1024
_BODY_URL = "caxton:request"


class Response:
    """The response to `ctx.fetch`, or one that a handler returns for the request of a route."""

    __slots__ = ("_drop", "_head", "_is_taken", "_read", "_source", "content", "headers", "status")

    def __init__(self, content: Any = b"", *, status: int = 200, headers: Any = (), content_type: str | None = None) -> None:
        """An async iterator as `content` is streamed. `headers` is a mapping, or pairs that may repeat a name."""
        self._read = self._drop = None
        self._is_taken = False
        self._source = content if hasattr(content, "__aiter__") else None
        kind, self.content = (codes.TEXT, b"") if self._source is not None else encoded(content)
        self.status = status
        # The names are in lower case.
        self.headers: dict[str, str] = {}
        for name, value in headers.items() if hasattr(headers, "items") else headers:
            name = name.lower()
            self.headers[name] = header_text(name, [self.headers[name], value] if name in self.headers else value)
        self.headers["content-type"] = content_type or self.headers.get("content-type", codes.CONTENT_TYPES[kind])

    @classmethod
    def _parsed(cls, message: bytes, read=None, drop=None) -> "Response":
        """`read` requests the rest of a response that arrives in parts, and `drop` ends it."""
        self = cls()
        self._read, self._drop = read, drop
        self._head, _, self.content = message.partition(b"\r\n\r\n")
        first, *lines = self._head.decode("latin-1").split("\r\n")
        self.status = int(first.split(" ")[1])
        self.headers = {}
        for line in lines:
            name, _, value = line.partition(":")
            name, value = name.lower(), value.strip()
            before = self.headers.get(name)
            self.headers[name] = value if before is None else f"{before}, {value}"
        return self

    def __repr__(self):
        return f"<Response {self.status}>"

    @property
    def ok(self) -> bool:
        return 200 <= self.status < 300

    @property
    def text(self) -> str:
        return self.content.decode("utf-8", "replace")

    def json(self):
        return json_module.loads(self.content)

    async def parts(self):
        """The body of a response to `fetch(..., stream=True)` as it arrives."""
        # A second reader would take the first part for the whole body.
        if self._is_taken:
            raise RuntimeError("the body of this response has been read already")
        self._is_taken = "caxton-rest" in self.headers
        part, rest = self, None
        try:
            while True:
                rest = part.headers.pop("caxton-rest", None)
                yield part.content
                if rest is None:
                    return
                url, rest = rest, None
                part = await self._read([f"GET {url} HTTP/1.1", "caxton-parts: yes"])
        finally:
            # Nobody reads the rest.
            if rest is not None:
                self._drop(rest)

    async def lines(self):
        """The lines of this body, such as those of server-sent events."""
        end = b""
        async for part in self.parts():
            *lines, end = (end + part).split(b"\n")
            for line in lines:
                yield line.removesuffix(b"\r").decode("utf-8", "replace")
        if end:
            yield end.decode("utf-8", "replace")


def _identity(response: Response) -> dict[str, str]:
    """Returns the headers that a repeated response must have too, as in sdk/agent/runtime/web/http-call.ts."""
    names = ("content-range", "content-type", "etag", "last-modified", "location")
    return {name: response.headers[name] for name in names if name in response.headers}


async def fetch(send, drop, url: str, method: str, headers: dict | None, body, json, stream: bool) -> Response:
    """Calls a server. `send` takes an address and a request, and returns something to await: the answer of the node.
    `drop` takes the URL of a response that is not needed any more.

    Long bodies and long responses are sent in parts: see src/actors/message/http-parts.ts.
    """
    server, lines, content = request(url, method, headers, body, json)

    # Set while the request may be sent again, because no byte of its response's body has arrived.
    attempts_left = 0

    async def exchange(lines: list[str], content: bytes = b"") -> Response:
        message = await send(server, "\r\n".join([*lines, "", ""]).encode() + content)
        return Response._parsed(message, read, drop)

    async def transfer() -> Response:
        body_url, rest = _BODY_URL, content
        part_bytes = int(_caxton.config_get(b"caxton.bodyBytesMax") or _PART_BYTES)
        while len(rest) > part_bytes:
            stored = await exchange([f"POST {body_url} HTTP/1.1"], rest[:part_bytes])
            body_url, rest = stored.headers["caxton-body"], rest[part_bytes:]
        # Nodes of earlier releases find this header only before all others.
        start = [] if body_url == _BODY_URL else [f"caxton-body: {body_url}"]
        return await exchange([lines[0], *start, *lines[1:], f"caxton-parts: {'yes' if stream else 'whole'}"], rest)

    async def read(read_lines: list[str]) -> Response:
        nonlocal attempts_left
        try:
            part = await exchange(read_lines)
        except AskError as error:
            if attempts_left == 0 or "broken" not in error._facts:
                raise
            try:
                part = await transfer()
            except AskError as failure:
                # The node does not know that the first request has arrived.
                if isinstance(failure, HandlerEnded) or method.upper() not in ("POST", "PATCH"):
                    raise
                raise error from None
            if part.status != status or not identity.items() <= _identity(part).items():
                if "caxton-rest" in part.headers:
                    drop(part.headers["caxton-rest"])
                raise
        attempts_left = attempts_left - 1 if "caxton-repeat" in part.headers else 0
        return part

    response = part = await transfer()
    status, identity = response.status, _identity(response)
    if (repeat := response.headers.pop("caxton-repeat", None)) is not None:
        attempts, key = repeat.split(" ")
        attempts_left = int(attempts)
        if not any(line.startswith("idempotency-key:") for line in lines):
            lines.append(f"idempotency-key: {key}")
    if stream:
        return response
    parts = [part.content]
    while (rest := part.headers.pop("caxton-rest", None)) is not None:
        part = await read([f"GET {rest} HTTP/1.1"])
        parts.append(part.content)
    response.content = b"".join(parts)
    return response


def request(url: str, method: str, headers: dict | None, body, json) -> tuple[str, list[str], bytes]:
    """Returns the address to ask, the lines of the request's head, and its body."""
    url = url.partition("#")[0]
    server = _SERVER.match(url)
    if server is None or _LINE_END.search(url + method):
        raise ValueError(f"fetch can't call {url!r}: give the whole URL, such as https://example.com/")
    fields = {str(name).lower(): str(value) for name, value in (headers or {}).items()}
    if json is not None:
        body = json_module.dumps(json, allow_nan=False, default=json_value)
        fields.setdefault("content-type", "application/json")
    content = body.encode() if isinstance(body, str) else bytes(memoryview(body or b""))
    lines = [f"{method.upper()} {url} HTTP/1.1"]
    for name, value in fields.items():
        if _LINE_END.search(name + value):
            raise ValueError(f"the header {name!r} has a line break")
        lines.append(f"{name}: {value}")
    return f"caxton/http/{server[1]}", lines, content
