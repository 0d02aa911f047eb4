"""Streams and methods of the API, for threads."""

from collections.abc import Callable
from typing import Self

from google.protobuf.message import Message

from ._connection import Connection
from ._streams import Answers
from ._sync_transport import run
from ._transport import Source


class Stream[T]:
    """An iterator for one thread. Any thread may close it, which ends the loop."""

    def __init__(self, source: Source[T]) -> None:
        self._source = source

    def __iter__(self) -> Self:
        return self

    def __next__(self) -> T:
        item = run(self._source.read())
        if item is None:
            raise StopIteration
        return item

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        self._source.close()


class Method[**P, A: Message]:
    """A method of the API. Its keyword arguments are the fields of its request."""

    def __init__(self, connection: Connection, path: str, request: Callable[P, Message], answer: type[A]) -> None:
        self._connection, self._path, self._request, self._answer = connection, path, request, answer

    def __call__(self, *args: P.args, **fields: P.kwargs) -> A:
        return self.with_timeout(None)(*args, **fields)

    def with_timeout(self, seconds: float | None) -> Callable[P, A]:
        def call(*args: P.args, **fields: P.kwargs) -> A:
            request = self._request(*args, **fields)
            return self._answer.FromString(run(self._connection.manage(self._path, request, seconds)))

        return call


class StreamMethod[**P, A: Message]:
    """A method of the API that streams its answers. The stream does not resume."""

    def __init__(self, connection: Connection, path: str, request: Callable[P, Message], answer: type[A]) -> None:
        self._connection, self._path, self._request, self._answer = connection, path, request, answer

    def __call__(self, *args: P.args, **fields: P.kwargs) -> Stream[A]:
        answers = Answers(self._connection, self._answer, self._connection.attempts(), self._connection.scope)
        run(answers.open(self._path, self._request(*args, **fields)))
        return Stream(answers)
