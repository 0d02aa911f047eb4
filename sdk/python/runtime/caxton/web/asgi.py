"""Serves an ASGI application, such as one of FastAPI or Starlette: https://asgi.readthedocs.io/en/latest/specs/www.html"""

import asyncio
import contextvars
import logging
import sys
from collections.abc import Awaitable, Callable
from typing import Any
from urllib.parse import unquote

from .. import handlers
from ..adapters import quieten
from ..context import Context
from ..failure import REFUSED, how_failed
from ..message import Message
from ..upgrade.startup import record, steps
from .entry import is_request
from .sender import Sender, next_turn

Event = dict[str, Any]
App = Callable[[Event, Callable[[], Awaitable[Event]], Callable[[Event], Awaitable[None]]], Awaitable[None]]

# From 2.4 on, applications don't start a task that waits for the caller to leave.
_VERSIONS = {"version": "3.0", "spec_version": "2.4"}
_CLIENT_ERROR, _SERVER_ERROR = 400, 500
# A parser of forms copies what it gets, so a large upload comes in chunks.
_CHUNK_BYTES = 256 * 1024

_log = logging.getLogger("caxton")


class Server:
    def __init__(self, app: App) -> None:
        self._app = app
        self._lifespan: _Lifespan | None = None
        for package in ("python_multipart", "sse_starlette"):
            quieten(package)
        if tempfile := sys.modules.get("tempfile"):
            # Keeps large uploads in memory, because there is no disk.
            tempfile.SpooledTemporaryFile.rollover = lambda _: None

    async def serve(self, message: Message, ctx: Context) -> None:
        ctx._handler.is_of_app = True
        if self._lifespan is None or self._lifespan.failure is not None:
            self._lifespan = _Lifespan(self._app)
        state = await self._lifespan.started()
        await _Exchange(message, ctx).run(self._app, _scope_of(message, ctx) | {"state": state | {"ctx": ctx}})


class _Lifespan:
    """Starts the application before its first request in an actor. It never shuts down, because an actor does not end."""

    def __init__(self, app: App) -> None:
        self.failure: str | None = None
        self._has_begun = False
        self._settled = asyncio.Event()
        # Belongs to no request, so that it outlasts one that fails.
        self._task = handlers.start_task(handlers.Handler(), self._run(app))  # type: ignore[no-untyped-call]
        steps.guard(self._task, self._settled.is_set, _is_of_request)

    async def started(self) -> dict[str, Any]:
        await self._settled.wait()
        if self.failure is not None:
            raise RuntimeError(f"the lifespan of the app has failed:\n{self.failure}")
        return record.state

    async def _run(self, app: App) -> None:
        try:
            scope = {"type": "lifespan", "asgi": {"version": "3.0"}, "state": record.state}
            await app(scope, self._receive, self._send)
        except Exception as error:
            # ASGI lets an application raise if it has no lifespan.
            if self._has_begun and self.failure is None:
                _log.warning("the lifespan of the app has raised an exception", exc_info=error)
        self._settled.set()

    async def _receive(self) -> Event:
        if self._has_begun:
            await asyncio.Future()
        self._has_begun = True
        return {"type": "lifespan.startup"}

    async def _send(self, event: Event) -> None:
        if event["type"] == "lifespan.startup.failed":
            self.failure = event.get("message", "")
        self._settled.set()


def _is_of_request(context: contextvars.Context) -> bool:
    handler = context.get(handlers._running)
    return handler is not None and handler.message is not None and is_request(handler.message)


class _Exchange:
    """One request and its response."""

    def __init__(self, message: Message, ctx: Context) -> None:
        # None when the application has read all of it.
        self._unread: memoryview | None = memoryview(message.content)
        self._handler = ctx._handler
        self._sender = Sender(ctx._handler)
        # Only durable agents are offered a stream. In an ephemeral one, a failed turn would reset the variables.
        self._is_durable = ctx.stream_id is not None
        # True if `ctx.reply` has come before the app's own response, which no client then gets.
        self._has_replied_early = False

    async def run(self, app: App, scope: Event) -> None:
        sender = self._sender

        async def produce() -> None:
            try:
                await app(scope, self._receive, self._send)
            except Exception as error:
                is_rejection = sender.status == _SERVER_ERROR and how_failed(error)[0] == REFUSED
                # In a cancelled handler, the error may be that of a compensation, which needs its dead letter.
                must_fail = is_rejection or self._handler.is_cancelled or isinstance(error, MemoryError)
                if not sender.ended.is_set() or must_fail:
                    raise
                # The client has seen no error page, for example because the error is that of a background task.
                if self._has_replied_early or (sender.status or 0) < _SERVER_ERROR:
                    await self._fail_after_response(error)
                _log.error("%s %s has raised an exception", scope["method"], scope["raw_path"].decode(), exc_info=error)
            if self._handler.is_cancelled and (sender.status or 0) >= _SERVER_ERROR:
                raise RuntimeError(f"the app has answered with the status {sender.status}")
            # After an early error status, only a status from 500 is a new failure: frameworks send it for an exception.
            status_min = _SERVER_ERROR if self._handler.early_status.startswith(("4", "5")) else _CLIENT_ERROR
            if self._has_replied_early and (sender.status or 0) >= status_min:
                await self._fail_after_response(RuntimeError(f"the app has sent the status {sender.status} after ctx.reply"))
            if not sender.ended.is_set():
                raise RuntimeError("the app has returned before the end of its response")

        await sender.run(produce)

    async def _fail_after_response(self, error: Exception) -> None:
        """Raises the error in a turn of its own, which keeps the app's effects. Returns if the agent is ephemeral."""
        if self._is_durable:
            try:
                await next_turn()
            finally:
                raise error

    async def _receive(self) -> Event:
        if self._unread is not None and not self._sender.ended.is_set():
            chunk, self._unread = self._unread[:_CHUNK_BYTES], self._unread[_CHUNK_BYTES:] or None
            return {"type": "http.request", "body": bytes(chunk), "more_body": self._unread is not None}
        await self._sender.ended.wait()
        return {"type": "http.disconnect"}

    async def _send(self, event: Event) -> None:
        if event["type"] == "http.response.start":
            headers = [(name.decode("latin-1"), value.decode("latin-1")) for name, value in event.get("headers", ())]
            self._has_replied_early = self._handler.replied
            self._sender.start(event["status"], headers)
        elif event["type"] == "http.response.body":
            await self._sender.write(event.get("body", b""))
            if not event.get("more_body"):
                self._sender.end()
        else:
            raise RuntimeError(f"the ASGI event {event['type']} is not supported")


def _scope_of(message: Message, ctx: Context) -> Event:
    fields = message.headers
    scheme, _, host = fields.get("http-origin", "http://localhost").partition("://")
    base = fields.get("http-base", "")
    path = base + fields.get("http-path", "/")
    headers = {name: value for name, value in fields.items() if not name.startswith("http-")} | {"host": host}
    if length := len(message.content):
        headers["content-length"] = str(length)
    return {
        "type": "http",
        "asgi": _VERSIONS,
        "http_version": "1.1",
        "method": fields["http-method"],
        "scheme": scheme,
        "root_path": base,
        "path": unquote(path),
        "raw_path": path.encode(),
        "query_string": fields.get("http-query", "").encode(),
        "headers": [(name.encode(), value.encode("latin-1", "replace")) for name, value in headers.items()],
        "client": None,
        "server": None,
        "user": ctx.user,
    }
