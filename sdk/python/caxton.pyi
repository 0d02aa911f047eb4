"""Types for agents in Python, for editors and type checkers. The guide is docs/agents/python.md."""

import builtins
from array import array
from collections.abc import AsyncGenerator, Awaitable, Callable, Iterable, Mapping, Sequence
from contextlib import AbstractContextManager
from logging import Logger
from typing import Any, Literal, NamedTuple

# A str is sent as text/plain, bytes as application/octet-stream, and anything else as application/json. That may have
# dataclasses, pydantic models, enums, sets, dates, UUIDs and Decimals.
Content = Any

def address(namespace: str, agent: str, key: str) -> str:
    """Joins the three with slashes."""

def current_context() -> Context:
    """Returns the context of the running handler. In FastAPI: `ctx: Context = Depends(current_context)`."""

class AskError(Exception):
    """An ask got no reply: the other actor failed or does not exist, or the timeout has passed."""

    code: str
    """Error code from docs/reference/errors.md, such as ASK_TIMEOUT."""

class TerminalError(Exception):
    """Rejects a message for good. A sender that waits gets the text. After a reply or in a retry, it leaves a dead letter."""

def is_interrupted(error: BaseException) -> bool:
    """Whether a crash or a broken connection has cut a call or a stream (OUTCOME_UNKNOWN), however a package has wrapped it."""

class Message:
    """A message that the agent receives."""

    id: str
    sender: str
    """Address of an actor (`namespace/agent/key`), or the name of an outside client."""
    receiver: str
    performative: str
    content_type: str
    content: bytes
    text: str
    wants_reply: bool
    conversation_id: str | None
    reply_with: str | None
    in_reply_to: str | None
    reply_by: float | None
    """An informational deadline in seconds since 1970. The timeout of an ask does not set it."""
    ontology: str | None
    language: str | None
    protocol: str | None
    headers: dict[str, str]
    def json(self) -> Any: ...

class Response:
    """An HTTP response: the result of `ctx.fetch`, or what `handle` returns for the request of a route."""

    def __init__(
        self,
        content: Content = b"",
        *,
        status: int = 200,
        headers: Mapping[str, str] | Iterable[tuple[str, str]] = (),
        content_type: str | None = None,
    ) -> None:
        """An async iterator of texts or bytes is streamed. Pairs can repeat a header, such as `set-cookie`."""
    status: int
    ok: bool
    headers: dict[str, str]
    """The names are in lower case."""
    content: bytes
    text: str
    def json(self) -> Any: ...
    def parts(self) -> AsyncGenerator[bytes]:
        """The body as it arrives, if `fetch` was called with `stream=True`. It can be read once."""
    def lines(self) -> AsyncGenerator[str]:
        """The same in lines, such as those of server-sent events."""

class Event(NamedTuple):
    path: str
    """The first POST to this path of the REST API settles the event."""
    message: Awaitable[Message]

class Socket:
    """An open WebSocket. The agent's file may have these functions, which may be async:

    - `on_open(socket, ctx)`. It refuses the connection if it raises, or returns a `Response` with a status of 300 or more.
    - `on_socket_message(socket, message, ctx)`
    - `on_close(socket, close, ctx)`
    """

    id: str
    user: str | None
    """The end user that the node has checked."""
    data: Any
    """A small JSON value that stays with the socket. Assign it as a whole: changes inside it are not stored."""
    request: Message | None
    """The request that opens the socket, in `on_open` only. Its headers have `http-path`, `http-query` and so on."""
    def send(self, content: Content) -> None:
        """Sends bytes as a binary frame, a str as text, and anything else as JSON text."""
    def close(self, code: int = 1000, reason: str = "") -> None: ...

class Close(NamedTuple):
    """Why a socket was closed."""

    code: int
    reason: str

class Sockets:
    """The open WebSockets of the actor."""

    def list(self) -> builtins.list[Socket]: ...
    def get(self, id: str) -> Socket | None: ...
    def broadcast(self, content: Content, *, exclude: Socket | str | None = None) -> None: ...

class State:
    """The actor's key-value state. It can be read from outside, and new versions of the agent keep it."""

    def get(self, key: str) -> bytes | None: ...
    def get_text(self, key: str) -> str | None: ...
    def get_json(self, key: str) -> Any: ...
    def put(self, key: str, value: Content) -> None: ...
    def delete(self, key: str) -> None: ...
    def list(self, prefix: str = "") -> builtins.list[str]: ...

class Context:
    """What a handler can do. It gets the context with its message."""

    self: str
    namespace: str
    agent: str
    key: str
    state: State
    log: Logger
    sockets: Sockets
    user: str | None
    """The end user that the node has checked for this request or socket."""
    stream_id: str | None
    """Id of the response to this request, for `resume`. It is secret."""
    def resume(self, stream_id: str) -> Any:
        """Returns a response that repeats an earlier streamed one and follows it to its end. Return it as it is."""
    def send(
        self,
        to: str,
        content: Content,
        *,
        performative: str | None = None,
        content_type: str | None = None,
        conversation_id: str | None = None,
        reply_with: str | None = None,
        ontology: str | None = None,
        language: str | None = None,
        protocol: str | None = None,
        headers: Mapping[str, str] | None = None,
    ) -> None: ...
    def ask(
        self,
        to: str,
        content: Content,
        *,
        timeout: float | None = 30,
        cancel: bool = False,
        performative: str | None = None,
        content_type: str | None = None,
        conversation_id: str | None = None,
        reply_with: str | None = None,
        ontology: str | None = None,
        language: str | None = None,
        protocol: str | None = None,
        headers: Mapping[str, str] | None = None,
    ) -> Awaitable[Message]: ...
    def task(
        self,
        queue: str,
        content: Content,
        *,
        timeout: float | None = None,
        attempt_timeout: float | None = 3600,
        attempts_max: int | None = 5,
        retry_delay: float = 1,
        idempotency_key: str | int | None = None,
        content_type: str | None = None,
        on_progress: Callable[[Message], object] | None = None,
    ) -> Awaitable[Message]:
        """Runs a task in an outside program, and returns its result. The guide is docs/agents/tasks.md.

        Times are in seconds, and a timeout of None sets no limit. `timeout` covers the wait in the queue and all attempts. `retry_delay`
        doubles after each attempt, up to a minute. Cancelling the wait ends the task.

        `on_progress` gets the program's newest progress, and may be async. If it raises, the task ends with that exception.
        """

    def event(self, name: str, *, timeout: float | None) -> Event: ...
    async def fetch(
        self,
        url: str,
        *,
        method: str = "GET",
        headers: Mapping[str, str] | None = None,
        body: str | bytes | None = None,
        json: Any = None,
        timeout: float | None = None,
        stream: bool = False,
    ) -> Response: ...
    @property
    def cancelled(self) -> bool: ...
    def shield(self) -> AbstractContextManager[None]: ...
    async def sleep(self, seconds: float) -> None: ...
    def reply(
        self,
        content: Content,
        *,
        performative: str | None = None,
        content_type: str | None = None,
        conversation_id: str | None = None,
        reply_with: str | None = None,
        ontology: str | None = None,
        language: str | None = None,
        protocol: str | None = None,
        headers: Mapping[str, str] | None = None,
    ) -> None: ...
    def write(self, content: Content) -> None: ...
    def emit(self, topic: str, content: Content) -> None: ...
    def config(self, name: str) -> str | None: ...
    def flag(self, name: str) -> bool: ...
    def variant(self, flag: str) -> str | None:
        """Returns this actor's variant of a flag, or None if the agent has no such flag with variants."""
    def outcome(self, name: str) -> None:
        """Reports an outcome, such as "ordered". `caxton flag report` counts it for this actor's variants."""
    def destroy(self) -> None:
        """Removes this actor with its memory, state and timers, once its open handlers have ended. Later messages go to a new actor."""

class vectors:
    """A module: `from caxton import vectors`. An `array("f")` is read in place; other vectors are converted for each call.

    The functions raise a ValueError if the lengths differ or a number is not finite.
    """

    @staticmethod
    def dot(a: Sequence[float], b: Sequence[float]) -> float: ...
    @staticmethod
    def cosine(a: Sequence[float], b: Sequence[float]) -> float:
        """Returns the cosine similarity, from -1 to 1. It is 0 if a vector has only zeros."""
    @staticmethod
    def distance(a: Sequence[float], b: Sequence[float]) -> float:
        """Returns the Euclidean distance."""
    @staticmethod
    def nearest(
        query: Sequence[float],
        vectors: array[float] | Sequence[Sequence[float]],
        k: int = 10,
        *,
        metric: Literal["cosine", "dot", "euclidean"] = "cosine",
    ) -> list[tuple[int, float]]:
        """Returns index and score of the k most similar vectors, the best first. An array has one vector after the other."""
