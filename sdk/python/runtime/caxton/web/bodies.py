"""Collects the bodies of requests that are larger than a message. The node sends their parts first, and then the request."""

import io
import time
from collections.abc import Callable
from typing import Any

from ..context import Context
from ..message import Message

# A body without a new part for this long has lost its node.
_IDLE_SECONDS_MAX = 60
_BEGIN_AGAIN, _NO_MEMORY = 0, -1


class _Body:
    def __init__(self, size: int) -> None:
        # A BytesIO gives out its bytes without a copy.
        self.buffer = io.BytesIO(bytes(size))
        self.size = size
        self.received = 0
        self.last_part_at = time.time()


class _Request(Message):
    """A request with the body that has arrived before it."""

    __slots__ = ("_body",)

    def __init__(self, message: Message, body: bytes) -> None:
        super().__init__(message._bytes)
        self._body = body

    @property
    def content(self) -> bytes:
        return self._body


_bodies: dict[str, _Body] = {}


def receive(message: Message, ctx: Context, handle: Callable[[Message, Context], Any]) -> Any:
    """Takes a message with the header `http-body`. Calls `handle` for a request whose body is complete."""
    headers = message.headers
    id = headers["http-body"]
    if message.performative == "body":
        offset = _add(id, int(headers["http-body-at"]), int(headers.get("http-body-bytes", 0)), message.content)
    elif (body := _bodies.pop(id, None)) is not None and body.received == body.size:
        return handle(_Request(message, body.buffer.getvalue()), ctx)
    else:
        offset = _BEGIN_AGAIN
    if message.wants_reply:
        ctx.reply("", headers={"http-body-at": str(offset)})
    return None


def _add(id: str, at: int, size: int, part: bytes) -> int:
    """Returns the offset at which the node is to continue. A negative `at` ends the body."""
    if at <= 0:
        oldest = time.time() - _IDLE_SECONDS_MAX
        for other in [other for other in _bodies if other == id or _bodies[other].last_part_at < oldest]:
            del _bodies[other]
    if at == 0:
        try:
            _bodies[id] = _Body(size)
        except MemoryError:
            return _NO_MEMORY
    body = _bodies.get(id)
    if body is None or at > body.received:
        return _BEGIN_AGAIN
    body.buffer.seek(at)
    body.received = at + body.buffer.write(part)
    body.last_part_at = time.time()
    return body.received
