"""Collects the bodies that the node sends in parts, ahead of their requests (see src/actors/message/large-bodies.ts).

Owns these bodies until their requests come. An upgrade drops them. The node ends each body, unless the node crashes.
"""

import gc
import io
import logging
import time
from collections.abc import Callable
from typing import Any

from ..context import Context
from ..http import Response
from ..message import Message

# Seconds after which a body is dropped: longer than a request waits for its actor, and less if a new body finds no memory.
_IDLE_SECONDS_MAX = (600, 60)
_NO_BODY = -1
_SPARE_BYTES = 1 << 20
_LOST = "The actor no longer has the body of this request, for example because of a deployment. Send the request again."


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
    id = message.headers["http-body"]
    if message.performative == "body":
        offset = _add(id, message)
        if message.wants_reply:
            ctx.reply("", headers={"http-body-at": str(offset)})
        return None
    body = _bodies.pop(id, None)
    if body is None or body.received < body.size:
        logging.getLogger("caxton").warning(_LOST)
        return Response(_LOST, status=503, headers={"retry-after": "1"})
    return handle(_Request(message, body.buffer.getvalue()), ctx)


def _add(id: str, part: Message) -> int:
    """Returns the offset of the next part."""
    at = int(part.headers["http-body-at"])
    if at == _NO_BODY:
        _bodies.pop(id, None)
        return _NO_BODY
    if at == 0 and id not in _bodies and not _allocate(id, int(part.headers["http-body-bytes"])):
        return _NO_BODY
    body = _bodies.get(id)
    if body is None:
        return 0
    body.last_part_at = time.time()
    if at == body.received:
        body.received += body.buffer.write(part.content)
    return body.received


def _allocate(id: str, size: int) -> bool:
    # Frees earlier bodies, as runtime.py does for one that arrives with its request.
    gc.collect()
    for seconds in _IDLE_SECONDS_MAX:
        for idle in [other for other, body in _bodies.items() if time.time() - body.last_part_at > seconds]:
            del _bodies[idle]
        try:
            # A body that fills the memory would leave none for its own parts.
            spare = bytes(_SPARE_BYTES)
            _bodies[id] = _Body(size)
            del spare
            return True
        except MemoryError:
            continue
    return False
