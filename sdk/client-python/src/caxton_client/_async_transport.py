"""The transport for asyncio. Channels are made at their first use, because they belong to the running event loop."""

import asyncio
from collections.abc import Awaitable, Callable, Coroutine
from contextlib import suppress
from typing import Any

import grpc.aio

from ._endpoints import Node
from ._transport import Duplex, Metadata, RawStream, Scope, Signal


class AsyncTransport:
    def __init__(self) -> None:
        self._channels: dict[Node, grpc.aio.Channel] = {}
        self._tasks: set[asyncio.Future[Any]] = set()

    async def call(
        self, node: Node, path: str, request: bytes, metadata: Metadata, timeout: float, scope: Scope
    ) -> bytes:
        method: grpc.aio.UnaryUnaryMultiCallable[bytes, bytes] = self._channel(node, scope).unary_unary(path)
        call = method(request, timeout=timeout, metadata=metadata)
        try:
            return await _wait(call, scope)
        finally:
            call.cancel()

    def stream(self, node: Node, path: str, request: bytes, metadata: Metadata, scope: Scope) -> RawStream:
        method: grpc.aio.UnaryStreamMultiCallable[bytes, bytes] = self._channel(node, scope).unary_stream(path)
        return _Stream(method(request, metadata=metadata), scope)

    def duplex(self, node: Node, path: str, metadata: Metadata, scope: Scope) -> Duplex:
        method: grpc.aio.StreamStreamMultiCallable[bytes, bytes] = self._channel(node, scope).stream_stream(path)
        return _Duplex(method(metadata=metadata), scope)

    def signal(self) -> Signal:
        return _Signal()

    async def sleep(self, seconds: float, scope: Scope) -> None:
        await _wait(asyncio.sleep(seconds), scope)

    def spawn[T](self, work: Coroutine[Any, Any, T]) -> Callable[[], Awaitable[T]]:
        task = start(work)
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)
        return lambda: asyncio.shield(task)

    async def close(self) -> None:
        while self._channels:
            await self._channels.popitem()[1].close(None)
        await asyncio.gather(*self._tasks, return_exceptions=True)

    def _channel(self, node: Node, scope: Scope) -> grpc.aio.Channel:
        scope.check()
        if node not in self._channels:
            self._channels[node] = (
                grpc.aio.secure_channel(node.target, node.credentials, node.options)
                if node.credentials
                else grpc.aio.insecure_channel(node.target, node.options)
            )
        return self._channels[node]


class _Stream:
    def __init__(
        self, call: grpc.aio.UnaryStreamCall[bytes, bytes] | grpc.aio.StreamStreamCall[bytes, bytes], scope: Scope
    ) -> None:
        self._call = call
        self._scope = scope

    async def headers(self) -> dict[str, Any]:
        return dict(tuple(await _wait(self._call.initial_metadata(), self._scope)))

    async def read(self) -> bytes | None:
        item = await _wait(self._call.read(), self._scope)
        return item if isinstance(item, bytes) else None

    def close(self) -> None:
        self._call.cancel()


class _Duplex(_Stream):
    _call: grpc.aio.StreamStreamCall[bytes, bytes]

    async def write(self, request: bytes) -> None:
        with suppress(Exception):
            await _wait(self._call.write(request), self._scope)

    async def end(self) -> None:
        with suppress(Exception):
            await _wait(self._call.done_writing(), self._scope)


class _Signal:
    __slots__ = ("_is_set", "_woken")

    def __init__(self) -> None:
        self._is_set = False
        self._woken: asyncio.Future[None] | None = None

    def set(self) -> None:
        self._is_set = True
        self._wake()

    async def wait(self, seconds: float) -> bool:
        if not self._is_set:
            loop = asyncio.get_running_loop()
            self._woken = loop.create_future()
            timer = loop.call_later(seconds, self._wake)
            try:
                await self._woken
            finally:
                timer.cancel()
        was_set, self._is_set = self._is_set, False
        return was_set

    def _wake(self) -> None:
        if self._woken and not self._woken.done():
            self._woken.set_result(None)


def start[T](work: Awaitable[T]) -> asyncio.Future[T]:
    task = asyncio.ensure_future(work)
    # Keeps asyncio from logging an error that the caller no longer waits for.
    task.add_done_callback(lambda _: task.cancelled() or task.exception())
    return task


async def _wait[T](work: Awaitable[T], scope: Scope) -> T:
    """Waits in a task of its own, so that the end of the scope can't be taken for a cancellation of the caller."""
    task = start(work)
    try:
        with scope.waiting(task.cancel):
            await asyncio.wait([task])
        scope.check()
        return task.result()
    finally:
        task.cancel()
