"""Sends a response: as one reply if it is complete within a turn, and otherwise in parts."""

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable, Iterable
from typing import Any, cast

import _caxton  # type: ignore[import-not-found]

from .. import handlers
from ..draft import encoded, header_text
from ..http import Response

_PART_BYTES_MAX = 64 * 1024
# All responses together leave a turn after this much, so that its effects and its fuel suffice. The node may name fewer bytes.
_TURN_BYTES_MAX = 256 * 1024
_TURN_CHUNKS_MAX = 200
# Estimate of a part's envelope. It counts when many responses send little.
_ENVELOPE_BYTES = 512
_RESUME = "http-resume"
# Headers of the connection, which the node sets. GATEWAY_HEADERS in src/actors/egress/egress-rules.ts has them too.
_OF_THE_NODE = frozenset(
    "accept-encoding connection content-length expect host keep-alive proxy-authorization proxy-connection te trailer "
    "transfer-encoding upgrade".split()
)


class _Turn:
    """Counts what the running turn has sent, and writes it when no more code can run."""

    def __init__(self) -> None:
        self._senders: dict[Sender, None] = {}
        self._bytes = self._chunks = 0

    def space(self, bytes_max: int) -> int:
        return bytes_max - self._bytes if self._chunks < _TURN_CHUNKS_MAX else 0

    def add(self, sender: "Sender", size: int) -> None:
        if not self._senders:
            handlers.loop.call_when_idle(self._end)
        elif sender not in self._senders:
            self._bytes += _ENVELOPE_BYTES
        self._senders[sender] = None
        self._bytes += size
        self._chunks += 1

    def _end(self) -> None:
        senders, self._senders = self._senders, {}
        self._bytes = self._chunks = 0
        for sender in senders:
            # Each has a callback of its own, because the host may refuse one of them.
            asyncio.get_running_loop().call_soon(sender.flush)


_turn = _Turn()


async def next_turn() -> None:
    # asyncio.sleep(0) sets no timer, and stays in the turn.
    await asyncio.sleep(1e-9)


class Sender:
    """The response of one handler. `run` takes a function that calls `start`, `write` and `end`."""

    def __init__(self, handler: handlers.Handler) -> None:
        self._handler = handler
        self._task = cast(asyncio.Task[Any], handler.task)
        self._request: dict[str, str] = handler.message._web_headers
        # None if the caller can only get a whole reply.
        self._stream_ms = self._request.get("http-stream-ms")
        self._is_streamed = self._stream_ms is not None and self._request.get("http-method") != "HEAD"
        self._turn_bytes_max = int(self._request.get("http-part-bytes", _TURN_BYTES_MAX))
        # Status, headers and content type, until they are sent.
        self._head: dict[str, Any] | None = None
        self._buffer = bytearray()
        self._deadline: asyncio.TimerHandle | None = None
        self._left: asyncio.Future[Any] | None = None
        self._has_expired = False
        self.status: int | None = None
        # Set when the caller gets nothing more.
        self.ended = asyncio.Event()

    async def run(self, produce: Callable[[], Awaitable[None]]) -> None:
        """Cancels `produce` when the time of the stream is over. Fails the handler if the body fails."""
        try:
            await produce()
        except asyncio.CancelledError:
            if not self._has_expired or self._task.uncancel() > 0:
                self._mark_if_cancelled()
                self._stop()
                raise
        except Exception:
            self._mark_if_cancelled()
            if self.status is not None and self._is_streamed and not self.ended.is_set():
                self.flush()
                self._stop()
                # A failed turn is undone with its parts, and repeated if it has read the clock. The next one does neither.
                await next_turn()
            raise
        self.end()

    def start(self, status: int, headers: Iterable[tuple[str, str]]) -> None:
        if self.status is not None:
            raise RuntimeError("this response has begun already")
        fields = {"http-status": str(int(status))}
        for name, value in headers:
            name = name.lower()
            if name == "location":
                fields[name] = _with_base(value, self._request.get("http-base", ""))
            elif name == "content-length" and self._request.get("http-method") == "HEAD":
                fields["http-length"] = value
            elif name == _RESUME and value == self._handler.resumed:
                fields[name] = value
            elif name not in _OF_THE_NODE and not name.startswith(("http-", "caxton-")):
                fields[name] = header_text(name, [fields[name], value] if name in fields else value)
        self.status = status
        self._head = {"content_type": fields.pop("content-type", None), "headers": fields}
        _turn.add(self, 0)

    async def write(self, chunk: bytes) -> None:
        if self.status is None or self.ended.is_set():
            raise RuntimeError("a body was sent before the start of its response, or after the end")
        if self._stream_ms is None:
            self._buffer += chunk
            return
        rest = memoryview(chunk)
        while rest:
            while (space := _turn.space(self._turn_bytes_max)) <= 0:
                await next_turn()
            piece, rest = rest[:space], rest[space:]
            self._buffer += piece
            _turn.add(self, len(piece))

    def flush(self) -> None:
        if self._stream_ms is None or self.ended.is_set() or self._handler.task is None:
            return
        if not self._is_streamed:
            # The caller of HEAD needs no more than the head.
            self._buffer.clear()
            self._expire()
            return
        if self._head is not None:
            if "http-stream-stop" in self._request:
                self._head["headers"]["http-stream-stop"] = self._expect_leaving()
            self._write_part(self._head)
            self._head = None
            loop = self._task.get_loop()
            self._deadline = loop.call_later(int(self._stream_ms) / 1000, self._expire, context=self._task.get_context())
        while self._buffer:
            self._write_part({})

    def end(self) -> None:
        if self.ended.is_set() or self._handler.replied or not self._handler.message.wants_reply:
            self.ended.set()
            return
        if self._head is not None:
            handlers.reply(self._handler, self._buffer, self._head)
        else:
            self.flush()
            fields = {_RESUME: self._handler.message.reply_with}
            if self._has_expired:
                fields["http-stream-ms"] = self._stream_ms
            if self.status is not None and self.status >= 400:
                fields["http-stream-status"] = str(int(self.status))
            handlers.reply(self._handler, b"", {"headers": fields})
        self._stop()

    def _mark_if_cancelled(self) -> None:
        """Ends the stream of a cancelled handler with a part that says so, for readers that resume later."""
        is_open = self._is_streamed and self.status is not None and not self.ended.is_set()
        if is_open and self._handler.is_cancelled and not self._handler.failed:
            self.flush()
            self._write_part({"headers": {"http-stream-cancelled": "yes"}})
            self._stop()

    def _stop(self) -> None:
        self._buffer.clear()
        if self._deadline is not None:
            self._deadline.cancel()
        if self._left is not None:
            self._left.cancel()
        self.ended.set()

    def _expect_leaving(self) -> str:
        """Returns the path of an event by which the node ends the body when the caller has left."""
        number, self._left = handlers.ask(self._handler, b"caxton/event/caller-left", "", None)

        def expire(left: asyncio.Future[Any]) -> None:
            if not left.cancelled() and left.exception() is None and not self.ended.is_set():
                self._expire()

        self._left.add_done_callback(expire, context=self._task.get_context())
        return str(_caxton.event_path(number))

    def _write_part(self, options: dict[str, Any]) -> None:
        handlers.write(self._handler, self._buffer[:_PART_BYTES_MAX], options)
        del self._buffer[:_PART_BYTES_MAX]

    def _expire(self) -> None:
        self._has_expired = True
        self._task.cancel()


def _with_base(location: str, base: str) -> str:
    """A redirect to "/login" means a path of the agent. One that is made of the request's URL has the base already."""
    is_path = location.startswith("/") and not location.startswith("//")
    has_base = location.startswith(base) and location[len(base) :][:1] in ("", "/", "?", "#")
    return base + location if is_path and not has_base else location


async def respond(handler: handlers.Handler, response: Response) -> None:
    """Sends the Response that a handler has returned."""
    sender = Sender(handler)

    async def produce() -> None:
        sender.start(response.status, response.headers.items())
        # A response that an earlier release has fetched lacks the attribute.
        chunks: AsyncIterator[Any] = aiter(getattr(response, "_source", None) or response.parts())  # type: ignore[no-untyped-call]
        try:
            async for chunk in chunks:
                await sender.write(encoded(chunk)[1])
        finally:
            if hasattr(chunks, "aclose"):
                await chunks.aclose()

    await sender.run(produce)
