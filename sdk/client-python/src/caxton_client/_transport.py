"""The I/O that the shared logic needs.

That logic is written once, as coroutines. With the transport for asyncio they run in the event loop. The transport for
threads blocks instead of suspending, so that the same coroutines run to their end without a loop.
"""

import threading
from collections.abc import Awaitable, Callable, Coroutine, Iterator
from contextlib import contextmanager, nullcontext
from typing import Any, Protocol

from ._endpoints import Node
from ._errors import ClosedError
from .v1.error_pb2 import ErrorDetail

Metadata = tuple[tuple[str, str], ...]


class Scope:
    """Cancels the waits of a client or of a stream, from any thread. A scope is cancelled with its parent."""

    def __init__(self, parent: Scope | None = None) -> None:
        self._parent = parent
        # Reentrant, because a signal handler may close a client.
        self._lock = threading.RLock()
        self._waits: list[Callable[[], object]] = []
        self.is_cancelled = False

    def cancel(self) -> None:
        with self._lock:
            self.is_cancelled = True
            waits = list(self._waits)
        for interrupt in waits:
            interrupt()

    def check(self) -> None:
        """Raises ClosedError if the scope is cancelled."""
        if self.is_cancelled:
            detail = ErrorDetail(code="CANCELLED", message="The client or the stream is closed.")
            raise ClosedError("CANCELLED", detail, is_answer=False, is_sent=True) from None
        if self._parent:
            self._parent.check()

    @contextmanager
    def waiting(self, interrupt: Callable[[], object]) -> Iterator[None]:
        """Runs a block that `interrupt` can end. The block's error becomes ClosedError if the scope is cancelled."""
        with self._lock:
            self._waits.append(interrupt)
        try:
            with self._parent.waiting(interrupt) if self._parent else nullcontext():
                self.check()
                yield
        except Exception:
            self.check()
            raise
        finally:
            with self._lock:
                self._waits.remove(interrupt)


class Source[T](Protocol):
    """A stream that one thread or task reads, and that any may close."""

    async def read(self) -> T | None:
        """Returns the next item, or None at the end."""

    def close(self) -> None: ...


class RawStream(Source[bytes], Protocol):
    async def headers(self) -> dict[str, Any]:
        """Returns the headers of the answer. There are none if the call has failed."""


class Duplex(Source[bytes], Protocol):
    """A stream in both directions. If it fails, only `read` raises."""

    async def write(self, request: bytes) -> None:
        """Waits while the connection takes no more data."""

    async def end(self) -> None:
        """Closes the client's side."""


class Signal(Protocol):
    """Wakes one waiting thread or task. Each `wait` that returns True uses it up."""

    def set(self) -> None: ...

    async def wait(self, seconds: float) -> bool:
        """Returns False if the time has passed."""


class Transport(Protocol):
    """Each wait raises grpc.RpcError if its call fails, and ClosedError if its scope is cancelled."""

    async def call(
        self, node: Node, path: str, request: bytes, metadata: Metadata, timeout: float, scope: Scope
    ) -> bytes: ...

    def stream(self, node: Node, path: str, request: bytes, metadata: Metadata, scope: Scope) -> RawStream: ...

    def duplex(self, node: Node, path: str, metadata: Metadata, scope: Scope) -> Duplex: ...

    def signal(self) -> Signal: ...

    async def sleep(self, seconds: float, scope: Scope) -> None: ...

    def spawn[T](self, work: Coroutine[Any, Any, T]) -> Callable[[], Awaitable[T]]:
        """Runs the work beside the caller. Returns a function that waits for its result."""
