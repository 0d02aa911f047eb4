"""The client for asyncio."""

from collections.abc import Awaitable, Callable, Iterable
from typing import Self, Unpack

from ._async_calls import Stream
from ._async_tasks import AsyncTaskServer
from ._async_transport import AsyncTransport
from ._connection import Connection, Token
from ._endpoints import nodes_of
from ._message_calls import MessageCalls
from ._messages import Content, Event, MessageOptions, Reply, filter_of, outgoing, reply_of
from ._streams import Events, Parts
from ._task_attempt import Task
from ._task_leases import offer_of
from .v1._async_services import Services
from .v1.message_pb2 import CancelOutcome, SendMessageResponse


class AsyncSubscription(Stream[Event]):
    def __init__(self, source: Events) -> None:
        super().__init__(source)
        # The source is one event ahead if a read has outlived its caller.
        self._resume_token = source.request.resume_token

    async def __anext__(self) -> Event:
        event = await super().__anext__()
        self._resume_token = event.resume_token
        return event

    @property
    def resume_token(self) -> str:
        """Continues after the last event that was read, or from the start if there was none."""
        return self._resume_token


class AsyncReplyStream(Stream[Content]):
    _source: Parts

    @property
    def reply(self) -> Reply:
        """The reply itself, after the loop over the parts has ended."""
        return self._source.reply


class AsyncClient(Services):
    """A client for the tasks of one event loop. It takes the arguments of `Client`, and connects at its first call."""

    def __init__(
        self,
        endpoint: str | Iterable[str],
        *,
        token: Token = None,
        ca: str | bytes | None = None,
        cert: str | bytes | None = None,
        key: str | bytes | None = None,
        tls_name: str | None = None,
        client: str = "",
        timeout: float = 30,
        attempts_max: int | None = None,
        in_order: bool = False,
    ) -> None:
        self._transport = AsyncTransport()
        nodes = nodes_of(endpoint, ca, cert, key, tls_name)
        self._connection = Connection(self._transport, nodes, token, timeout, attempts_max, in_order)
        self._calls = MessageCalls(self._connection)
        self._client = client
        super().__init__(self._connection)

    async def send(
        self, to: str, content: object, *, timeout: float | None = None, **options: Unpack[MessageOptions]
    ) -> SendMessageResponse:
        """Returns when the message is durable. A str is sent as text, bytes as they are, anything else as JSON."""
        return (await self._calls.make(outgoing(to, content, self._client, options), False, timeout)).sent

    async def ask(
        self, to: str, content: object, *, timeout: float | None = None, **options: Unpack[MessageOptions]
    ) -> Reply:
        """Sends a message, and returns the reply of the actor."""
        return reply_of(await self._calls.make(outgoing(to, content, self._client, options), True, timeout))

    async def ask_streaming(
        self, to: str, content: object, *, timeout: float | None = None, **options: Unpack[MessageOptions]
    ) -> AsyncReplyStream:
        """Sends a message, and returns the parts that the actor writes before its reply."""
        parts = Parts(self._connection, outgoing(to, content, self._client, options))
        await parts.open(timeout)
        return AsyncReplyStream(parts)

    async def cancel(self, to: str, id: str, *, timeout: float | None = None) -> CancelOutcome:
        """Cancels this client's message with the id, whether it waits, runs or arrives later."""
        call = self.messages.cancel_message.with_timeout(timeout)
        return (await call(receiver=to, id=id, client=self._client)).outcome

    async def subscribe(
        self, address: str = "", *, performatives: Iterable[str] = (), conversation_id: str = "", resume_token: str = ""
    ) -> AsyncSubscription:
        """Returns the messages from and to an actor, agent or namespace, from now on or after a resume token."""
        events = Events(self._connection, filter_of(address, performatives, conversation_id, resume_token))
        await events.open(self._connection.attempts())
        return AsyncSubscription(events)

    def serve(
        self,
        queue: str,
        handler: Callable[[Task], Awaitable[object]],
        *,
        slots: int = 10,
        queue_slots: int | None = None,
        lease: float | None = None,
    ) -> AsyncTaskServer:
        """Like `Client.serve`, but runs each handler as a task of the event loop, which also renews the leases."""
        return AsyncTaskServer(self._connection, offer_of(queue, slots, queue_slots, lease), handler)

    async def close(self) -> None:
        """Closes the connections. Calls and streams in flight raise ClosedError."""
        self._connection.scope.cancel()
        await self._transport.close()

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()
