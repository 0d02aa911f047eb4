"""Streams and methods of the API, for asyncio."""

import asyncio
from collections.abc import Callable, Coroutine
from typing import Any, Self

from google.protobuf.message import Message

from ._async_transport import start
from ._connection import Connection
from ._streams import Answers
from ._transport import Source


class Stream[T]:
    """An iterator that gives each item to one task. Any task may close it, which ends the loop."""

    def __init__(self, source: Source[T]) -> None:
        self._source = source
        # `Future[T]` would make the class invariant.
        self._reading: asyncio.Future[Any] | None = None

    def __aiter__(self) -> Self:
        return self

    async def __anext__(self) -> T:
        # The read outlives a cancelled caller, and the next one takes it over. Cancelling it would end the call.
        while True:
            reading = self._reading = self._reading or start(self._source.read())
            await asyncio.wait([reading])
            # Otherwise another task has taken the item, or has closed the stream.
            if self._reading is reading:
                break
        self._reading = None
        item: T | None = reading.result()
        if item is None:
            raise StopAsyncIteration
        return item

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        self.close()

    def __del__(self) -> None:
        # A read that has outlived its caller would keep the call open. The collector may run on any thread.
        if self._reading and not (loop := self._reading.get_loop()).is_closed():
            loop.call_soon_threadsafe(self._source.close)

    def close(self) -> None:
        self._reading = None
        self._source.close()


class Method[**P, A: Message]:
    """A method of the API. Its keyword arguments are the fields of its request."""

    def __init__(self, connection: Connection, path: str, request: Callable[P, Message], answer: type[A]) -> None:
        self._connection, self._path, self._request, self._answer = connection, path, request, answer

    async def __call__(self, *args: P.args, **fields: P.kwargs) -> A:
        return await self.with_timeout(None)(*args, **fields)

    def with_timeout(self, seconds: float | None) -> Callable[P, Coroutine[Any, Any, A]]:
        async def call(*args: P.args, **fields: P.kwargs) -> A:
            request = self._request(*args, **fields)
            return self._answer.FromString(await self._connection.manage(self._path, request, seconds))

        return call


class StreamMethod[**P, A: Message]:
    """A method of the API that streams its answers. The stream does not resume."""

    def __init__(self, connection: Connection, path: str, request: Callable[P, Message], answer: type[A]) -> None:
        self._connection, self._path, self._request, self._answer = connection, path, request, answer

    async def __call__(self, *args: P.args, **fields: P.kwargs) -> Stream[A]:
        answers = Answers(self._connection, self._answer, self._connection.attempts(), self._connection.scope)
        await answers.open(self._path, self._request(*args, **fields))
        return Stream(answers)
