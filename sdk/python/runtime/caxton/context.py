"""The context that each handler gets with its message."""

import asyncio
import json
import logging
import sys
from collections.abc import Callable
from typing import Any, NamedTuple

import _caxton

from . import codes, handlers, tasks
from .address import escaped, plain
from .draft import draft, encoded
from .http import Response, fetch
from .message import Message
from .shields import Shield

_ASK_TIMEOUT = 30.0
# Start of the keys under which web/rooms.py keeps the open sockets.
SOCKET_KEY_PREFIX = "caxton.socket."


class State:
    """The actor's key-value state. It can be read from outside, and new versions of the agent keep it."""

    __slots__ = ("_handler",)

    def __init__(self, handler):
        self._handler = handler

    def get(self, key: str) -> bytes | None:
        return _caxton.state_get(key.encode())

    def get_text(self, key: str) -> str | None:
        value = self.get(key)
        return None if value is None else value.decode("utf-8", "replace")

    def get_json(self, key: str):
        value = self.get(key)
        return None if value is None else json.loads(value)

    def put(self, key: str, value) -> None:
        handlers.require_alive(self._handler)
        _caxton.state_put(key.encode(), encoded(value)[1])

    def delete(self, key: str) -> None:
        handlers.require_alive(self._handler)
        _caxton.state_delete(key.encode())

    def list(self, prefix: str = "") -> list[str]:
        return [key for key in state_keys(prefix) if not key.startswith(SOCKET_KEY_PREFIX)]


def state_keys(prefix: str) -> list[str]:
    data = _caxton.state_list(prefix.encode())
    keys = []
    at = 0
    while at < len(data):
        end = at + 2 + int.from_bytes(data[at : at + 2], "little")
        keys.append(data[at + 2 : end].decode("utf-8", "replace"))
        at = end
    return keys


class Event(NamedTuple):
    """Something outside that the agent waits for. The first POST to `path` settles `message`."""

    path: str
    message: asyncio.Future


class Context:
    __slots__ = ("_handler",)

    log = logging.getLogger("agent")

    def __init__(self, handler):
        self._handler = handler

    @property
    def self(self) -> str:
        return plain(_caxton.self_address())

    @property
    def namespace(self) -> str:
        return self.self.split("/", 2)[0]

    @property
    def agent(self) -> str:
        return self.self.split("/", 2)[1]

    @property
    def key(self) -> str:
        return self.self.split("/", 2)[2]

    @property
    def state(self) -> State:
        return State(self._handler)

    @property
    def sockets(self) -> Any:
        from .web.rooms import Sockets

        return Sockets()

    @property
    def user(self) -> str | None:
        return self._web_header("http-user")

    @property
    def stream_id(self) -> str | None:
        return None if self._web_header("http-stream-ms") is None else self._handler.message.reply_with

    def _web_header(self, name: str) -> str | None:
        message = self._handler.message
        return None if message is None else message._web_headers.get(name)

    def resume(self, stream_id: str) -> Any:
        """Returns a response for which the node sends an earlier stream of this actor."""
        self._handler.resumed = stream_id
        headers = {"http-resume": stream_id}
        if self._handler.is_of_app and (responses := sys.modules.get("starlette.responses")):
            # FastAPI would turn an object of any other class into JSON.
            return responses.Response(headers=headers)
        return Response(headers=headers)

    def send(self, to: str, content, **options) -> None:
        handlers.require_alive(self._handler)
        _caxton.send(draft(escaped(to), content, codes.INFORM, options))

    def ask(self, to: str, content, *, timeout: float | None = _ASK_TIMEOUT, cancel: bool = False, **options) -> asyncio.Future:
        return handlers.ask(self._handler, escaped(to), content, timeout, options, cancel)[1]

    def task(
        self,
        queue: str,
        content: object,
        *,
        timeout: float | None = None,
        attempt_timeout: float | None = 3600,
        attempts_max: int | None = 5,
        retry_delay: float = 1,
        idempotency_key: str | int | None = None,
        content_type: str | None = None,
        on_progress: Callable[[Message], object] | None = None,
    ) -> asyncio.Future:
        headers = tasks.headers_of(attempts_max, attempt_timeout, retry_delay, idempotency_key)
        options = {"content_type": content_type, "headers": headers}
        number, result = handlers.ask(self._handler, escaped(f"caxton/task/{queue}"), content, timeout, options)
        return result if on_progress is None else tasks.watch(self._handler, number, result, on_progress)

    @property
    def cancelled(self) -> bool:
        return self._handler.is_cancelled

    def shield(self) -> Shield:
        return Shield()

    def event(self, name: str, *, timeout: float | None) -> Event:
        number, message = handlers.ask(self._handler, escaped(f"caxton/event/{name}"), "", timeout)
        return Event(_caxton.event_path(number), message)

    async def fetch(
        self, url: str, *, method: str = "GET", headers=None, body=None, json=None, timeout=None, stream=False
    ) -> Response:
        async with asyncio.timeout(timeout):
            return await fetch(self._send_request, self._drop, url, method, headers, body, json, stream)

    async def _send_request(self, server: str, request: bytes) -> bytes:
        # The node limits the time. No limit here lets a request wait while no node runs.
        return (await handlers.ask(self._handler, escaped(server), request, None)[1]).content

    def _drop(self, url: str) -> None:
        handlers.tell_node(self._handler, f"DELETE {url}")

    async def sleep(self, seconds: float) -> None:
        handlers.require_alive(self._handler)
        await asyncio.sleep(seconds)

    def reply(self, content, **options) -> None:
        handlers.reply(self._handler, content, options)
        self._handler.early_status = str((options.get("headers") or {}).get("http-status", "200"))

    def write(self, content) -> None:
        handlers.write(self._handler, content)

    def emit(self, topic: str, content) -> None:
        handlers.require_alive(self._handler)
        _caxton.emit(topic.encode(), encoded(content)[1])

    def config(self, name: str) -> str | None:
        value = _caxton.config_get(name.encode())
        return None if value is None else value.decode()

    def flag(self, name: str) -> bool:
        return _caxton.flag_get(name.encode()) == 1

    def variant(self, flag: str) -> str | None:
        return self.config(f"caxton.variant.{flag}")

    def outcome(self, name: str) -> None:
        is_plain = name.isascii() and all(c.isalnum() or c in "_.-" for c in name)
        if not (is_plain and name[:1].isalnum() and len(name) <= 63):
            raise ValueError(f'The outcome "{name}" must be 1 to 63 of A-Z, a-z, 0-9, _, - and dots.')
        self.emit(f"caxton.outcome.{name}", "")

    def destroy(self) -> None:
        handlers.require_alive(self._handler)
        if _caxton.config_get(b"\0destroy") is None:
            # No exception, which the agent could catch: a later node would replay the turn differently.
            _caxton.fail(b"This node has no ctx.destroy(): upgrade all nodes of the cluster.")


def current_context() -> Context:
    """Returns the context of the handler whose code calls this."""
    handler = handlers._running.get(None)
    if handler is None:
        raise RuntimeError("current_context() was called outside of a handler, such as at the top level")
    return Context(handler)
