"""Makes the default transports of httpx and httpx2 call `ctx.fetch`. The node has the connections, TLS and proxies."""

import asyncio
from collections.abc import AsyncGenerator, AsyncIterator, Awaitable
from contextvars import ContextVar
from types import ModuleType
from typing import Any, NoReturn

from ..context import current_context
from ..errors import AskError, HandlerEnded
from . import quieten

_SAFE_TO_REPEAT = ("GET", "HEAD", "PUT", "DELETE", "OPTIONS")
_REFUSED_OPTIONS = {
    "proxy": "set egress.proxy on the node",
    "uds": "call a server by its host and port",
    "cert": "send a secret in a header",
}
# The node's reason, if the last request of this task has an unknown outcome.
_lost: ContextVar[tuple[str, tuple[str, ...]] | None] = ContextVar("lost", default=None)


def adapt_transports(module: ModuleType) -> None:
    """Takes `_transports.default` of either package. Its classes keep their names, by which an upgrade finds them."""
    quieten(module.__name__.partition(".")[0])
    body = type("AsyncResponseStream", (_Body, module.AsyncByteStream), {"__module__": module.__name__})
    vars(module)["AsyncResponseStream"] = body

    async def handle_async_request(self: Any, request: Any) -> Any:
        return await _exchange(module, request)

    for transport in (module.HTTPTransport, module.AsyncHTTPTransport):
        transport.__init__ = _check_options
        # These manage the pool of connections. The methods of the base classes do nothing.
        for name in {"__enter__", "__exit__", "close", "__aenter__", "__aexit__", "aclose"} & vars(transport).keys():
            delattr(transport, name)
    # Only a request fails, because some packages make a client of each kind.
    module.HTTPTransport.handle_request = refuse_to_wait
    module.AsyncHTTPTransport.handle_async_request = handle_async_request


def refuse_to_wait(*arguments: Any, **options: Any) -> NoReturn:
    raise RuntimeError(
        "a synchronous client would block the agent's only thread: "
        "use the async one, such as httpx.AsyncClient, AsyncOpenAI or AsyncAnthropic, and await its calls"
    )


def _check_options(self: Any, *arguments: Any, **options: Any) -> None:
    for name, advice in _REFUSED_OPTIONS.items():
        if options.get(name) is not None:
            raise ValueError(f"an agent's client can't have the option {name}, because the node makes the connections: {advice}")


async def _exchange(httpx: ModuleType, request: Any) -> Any:
    url = request.url
    if url.scheme not in ("http", "https"):
        raise httpx.UnsupportedProtocol(f"the URL {str(url)!r} does not begin with http:// or https://")
    # One client serves all handlers, so the running task says whose call this is.
    ctx = current_context()
    _refuse_repeat(httpx, request)
    call = ctx.fetch(
        # Without user and password, which httpx has put into a header.
        f"{url.scheme}://{url.netloc.decode()}{url.raw_path.decode()}",
        method=request.method,
        # httpx follows redirects itself, with its cookies and history.
        headers={**request.headers, "caxton-redirect": "manual"},
        body=await request.aread(),
        stream=True,
    )
    response: Any = await _in_time(httpx, request, call)
    first, *lines = response._head.split(b"\r\n")
    fields = [line.partition(b": ")[::2] for line in lines if not line.startswith(b"caxton-")]
    parts = response.parts()
    # A generator that has not begun would not end the response when it is closed.
    body = httpx.AsyncResponseStream(httpx, request, await anext(parts), parts)
    extensions = {"http_version": b"HTTP/1.1", "reason_phrase": first.split(b" ", 2)[2]}
    return httpx.Response(response.status, headers=fields, stream=body, extensions=extensions)


def _refuse_repeat(httpx: ModuleType, request: Any) -> None:
    """Stops the clients of openai and anthropic from sending again what the node would not. They number their attempts."""
    lost = _lost.get()
    if lost is None or request.headers.get("x-stainless-retry-count", "0") == "0":
        _lost.set(None)
        return
    advice = "It is not sent again. If that does no harm, set 'idempotent: true' in the rule of the manifest."
    reason, facts = lost
    error = AskError("OUTCOME_UNKNOWN", f"{reason} {advice}")
    error._facts = facts
    raise httpx.ReadError(str(error)) from error


async def _in_time[T](httpx: ModuleType, request: Any, answer: Awaitable[T]) -> T:
    """Awaits the head or a part of a response, and raises the exceptions of httpx."""
    seconds = request.extensions.get("timeout", {}).get("read")
    try:
        async with asyncio.timeout(seconds):
            return await answer
    except TimeoutError:
        raise httpx.ReadTimeout(f"the server has sent nothing for {seconds} s") from None
    except ValueError as error:
        raise httpx.LocalProtocolError(str(error)) from None
    except HandlerEnded:
        raise
    except AskError as error:
        may_repeat = request.method in _SAFE_TO_REPEAT or "idempotent" in error._facts
        if error.code == "OUTCOME_UNKNOWN" and not may_repeat:
            _lost.set((str(error).removeprefix(f"{error.code}: "), error._facts))
        kinds = {"OUTCOME_UNKNOWN": httpx.ReadError, "HTTP_REQUEST_INVALID": httpx.LocalProtocolError}
        kind = httpx.ReadTimeout if "timeout" in error._facts else kinds.get(error.code, httpx.ConnectError)
        raise kind(str(error)) from error


class _Body:
    """The body of a response. It holds nothing after its end, so that an upgrade can carry the response."""

    def __init__(self, httpx: ModuleType, request: Any, first: bytes, rest: AsyncGenerator[bytes]) -> None:
        self._httpx, self._request, self._first = httpx, request, first
        self._rest: AsyncGenerator[bytes] | None = rest

    def __aiter__(self) -> AsyncIterator[bytes]:
        return self

    async def __anext__(self) -> bytes:
        part, self._first = self._first, b""
        while not part:
            if self._rest is None:
                raise StopAsyncIteration
            part = await _in_time(self._httpx, self._request, anext(self._rest))
        return part

    async def aclose(self) -> None:
        rest, self._rest = self._rest, None
        # A reader in another task ends the response when it is cancelled or has its part.
        if rest is not None and not rest.ag_running:  # type: ignore[attr-defined]
            await rest.aclose()
