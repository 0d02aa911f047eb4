"""The transport for threads. Its coroutines block, and never suspend."""

import threading
from collections.abc import Awaitable, Callable, Coroutine
from concurrent.futures import Future, wait
from contextlib import suppress
from queue import SimpleQueue
from typing import Any
from weakref import WeakSet

import grpc

from ._endpoints import Node
from ._transport import Duplex, Metadata, RawStream, Scope, Signal

# Seconds that `close` waits for a thread whose work is cancelled.
THREAD_END_MAX = 1.0
SIGNAL_CHECK = 0.1
CALL_CHECK = 0.1


def run[T](work: Coroutine[Any, Any, T]) -> T:
    """Runs a coroutine that waits only through this transport."""
    try:
        work.send(None)
    except StopIteration as end:
        result: T = end.value
        return result
    raise AssertionError("a coroutine of the blocking client was suspended")


class SyncTransport:
    def __init__(self) -> None:
        # Held while a call starts, because gRPC must not start one on a channel that is closing.
        self._lock = threading.RLock()
        self._channels: dict[Node, grpc.Channel] = {}
        self._threads: WeakSet[threading.Thread] = WeakSet()

    async def call(
        self, node: Node, path: str, request: bytes, metadata: Metadata, timeout: float, scope: Scope
    ) -> bytes:
        with self._lock:
            method: grpc.UnaryUnaryMultiCallable[bytes, bytes] = self._channel(node, scope).unary_unary(path)
            call = method.future(request, timeout, metadata)
        try:
            with scope.waiting(call.cancel):
                return call.result()
        finally:
            call.cancel()

    def stream(self, node: Node, path: str, request: bytes, metadata: Metadata, scope: Scope) -> RawStream:
        with self._lock:
            method: grpc.UnaryStreamMultiCallable[bytes, bytes] = self._channel(node, scope).unary_stream(path)
            return _Stream(method(request, metadata=metadata), scope)

    def duplex(self, node: Node, path: str, metadata: Metadata, scope: Scope) -> Duplex:
        requests: SimpleQueue[bytes | None] = SimpleQueue()
        space = threading.Semaphore()

        def take() -> bytes | None:
            request = requests.get()
            space.release()
            return request

        with self._lock:
            method: grpc.StreamStreamMultiCallable[Any, bytes] = self._channel(node, scope).stream_stream(path)
            return _Duplex(method(iter(take, None), metadata=metadata), scope, requests, space)

    def signal(self) -> Signal:
        return _Signal()

    async def sleep(self, seconds: float, scope: Scope) -> None:
        interrupted = threading.Event()
        with scope.waiting(interrupted.set):
            interrupted.wait(seconds)
        scope.check()

    def spawn[T](self, work: Coroutine[Any, Any, T]) -> Callable[[], Awaitable[T]]:
        outcome: Future[T] = Future()

        def settle() -> None:
            try:
                outcome.set_result(run(work))
            except Exception as error:
                outcome.set_exception(error)

        async def result() -> T:
            # Only the main thread handles signals, and it is not woken if another thread has got one.
            while not wait([outcome], SIGNAL_CHECK).done:
                pass
            return outcome.result()

        thread = threading.Thread(target=settle, name="caxton-client", daemon=True)
        with self._lock:
            thread.start()
            self._threads.add(thread)
        return result

    def close(self) -> None:
        with self._lock:
            while self._channels:
                self._channels.popitem()[1].close()
            threads = list(self._threads)
        for thread in threads:
            # A signal handler may close the client while its thread holds a lock that the other thread needs.
            thread.join(THREAD_END_MAX)

    def _channel(self, node: Node, scope: Scope) -> grpc.Channel:
        scope.check()
        if node not in self._channels:
            self._channels[node] = (
                grpc.secure_channel(node.target, node.credentials, node.options)
                if node.credentials
                else grpc.insecure_channel(node.target, node.options)
            )
        return self._channels[node]


class _Stream:
    def __init__(self, call: grpc._CallIterator[bytes], scope: Scope) -> None:
        self._call = call
        self._scope = scope

    async def headers(self) -> dict[str, Any]:
        with self._scope.waiting(self.close):
            return dict(self._call.initial_metadata() or ())

    async def read(self) -> bytes | None:
        with self._scope.waiting(self.close):
            return next(self._call, None)

    def close(self) -> None:
        self._call.cancel()


class _Duplex(_Stream):
    """A gRPC thread reads `requests`, up to None. After sending one, it takes the next and frees `space`."""

    def __init__(
        self,
        call: grpc._CallIterator[bytes],
        scope: Scope,
        requests: SimpleQueue[bytes | None],
        space: threading.Semaphore,
    ) -> None:
        super().__init__(call, scope)
        self._requests, self._space = requests, space

    async def write(self, request: bytes) -> None:
        # gRPC stops taking requests without notice when the call ends.
        while not self._space.acquire(timeout=CALL_CHECK):
            if not self._call.is_active():
                return
        self._requests.put(request)

    async def end(self) -> None:
        self._requests.put(None)

    def close(self) -> None:
        super().close()
        self._requests.put(None)


class _Signal:
    """A lock that is free while the signal is set. It costs a fraction of a threading.Event."""

    __slots__ = ("_lock",)

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._lock.acquire()

    def set(self) -> None:
        if self._lock.locked():
            # Another thread may have set it meanwhile.
            with suppress(RuntimeError):
                self._lock.release()

    async def wait(self, seconds: float) -> bool:
        return self._lock.acquire(timeout=seconds)
