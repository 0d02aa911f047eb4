"""The client for threads."""

import atexit
import os
from collections.abc import Callable, Iterable
from typing import Self, Unpack
from weakref import WeakKeyDictionary

from ._connection import Connection, Token
from ._endpoints import nodes_of
from ._message_calls import MessageCalls
from ._messages import Content, Event, MessageOptions, Reply, filter_of, outgoing, reply_of
from ._streams import Events, Parts
from ._sync_calls import Stream
from ._sync_tasks import TaskServer
from ._sync_transport import SyncTransport, run
from ._task_attempt import Task
from ._task_leases import offer_of
from .v1._sync_services import Services
from .v1.message_pb2 import CancelOutcome, SendMessageResponse

# The transport of each connection, and the process that owns it.
_OPEN: WeakKeyDictionary[Connection, tuple[SyncTransport, int]] = WeakKeyDictionary()


@atexit.register
def _close_all() -> None:
    """Keeps a program that has not closed a client from hanging: Python would stop threads that hold gRPC's locks."""
    for connection, (transport, pid) in list(_OPEN.items()):
        if pid == os.getpid():
            connection.scope.cancel()
            transport.close()


class Subscription(Stream[Event]):
    _source: Events

    @property
    def resume_token(self) -> str:
        """Continues after the last event that was read, or from the start if there was none."""
        return self._source.request.resume_token


class ReplyStream(Stream[Content]):
    _source: Parts

    @property
    def reply(self) -> Reply:
        """The reply itself, after the loop over the parts has ended."""
        return self._source.reply


class Client(Services):
    """A client of a server or a cluster, which threads can share. It connects at its first call.

    Args:
        endpoint: host:port, or https://host:port for TLS. Several nodes as a list, or with commas between them.
        token: Needed if the server asks for a login. For tokens that expire, a function. It is called before each
            attempt, so it should keep its token while that is valid.
        ca: Certificates to trust, in PEM. Needed if the server's certificate is not from a public authority.
        cert: Client certificate with which this program logs in, in PEM. A token wins over it.
        key: Key of the client certificate, in PEM.
        tls_name: Name for which the certificate must be valid, if not the host: for a forwarded port, for example.
        client: Name of this program, shown as the sender. With a token it can only add a suffix: shop:worker-1.
        timeout: Default for the seconds that a call may take, with its repeats.
        attempts_max: Limits the attempts of a call. Trying the other nodes is part of the same attempt.
        in_order: Starts with the first node instead of a random one.
    """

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
        self._transport = SyncTransport()
        nodes = nodes_of(endpoint, ca, cert, key, tls_name)
        self._connection = Connection(self._transport, nodes, token, timeout, attempts_max, in_order)
        self._calls = MessageCalls(self._connection)
        self._client = client
        _OPEN[self._connection] = self._transport, os.getpid()
        super().__init__(self._connection)

    def send(
        self, to: str, content: object, *, timeout: float | None = None, **options: Unpack[MessageOptions]
    ) -> SendMessageResponse:
        """Returns when the message is durable. A str is sent as text, bytes as they are, anything else as JSON."""
        return run(self._calls.make(outgoing(to, content, self._client, options), False, timeout)).sent

    def ask(
        self, to: str, content: object, *, timeout: float | None = None, **options: Unpack[MessageOptions]
    ) -> Reply:
        """Sends a message, and returns the reply of the actor."""
        return reply_of(run(self._calls.make(outgoing(to, content, self._client, options), True, timeout)))

    def ask_streaming(
        self, to: str, content: object, *, timeout: float | None = None, **options: Unpack[MessageOptions]
    ) -> ReplyStream:
        """Sends a message, and returns the parts that the actor writes before its reply."""
        parts = Parts(self._connection, outgoing(to, content, self._client, options))
        run(parts.open(timeout))
        return ReplyStream(parts)

    def cancel(self, to: str, id: str, *, timeout: float | None = None) -> CancelOutcome:
        """Cancels this client's message with the id, whether it waits, runs or arrives later."""
        call = self.messages.cancel_message.with_timeout(timeout)
        return call(receiver=to, id=id, client=self._client).outcome

    def subscribe(
        self, address: str = "", *, performatives: Iterable[str] = (), conversation_id: str = "", resume_token: str = ""
    ) -> Subscription:
        """Returns the messages from and to an actor, agent or namespace, from now on or after a resume token."""
        events = Events(self._connection, filter_of(address, performatives, conversation_id, resume_token))
        run(events.open(self._connection.attempts()))
        return Subscription(events)

    def serve(
        self,
        queue: str,
        handler: Callable[[Task], object],
        *,
        slots: int = 10,
        queue_slots: int | None = None,
        lease: float | None = None,
    ) -> TaskServer:
        """Starts to run the tasks of a queue, whose name has the form namespace/name, each in a thread of its own.

        Args:
            handler: Returns the result, which is encoded like the content of a message. An error fails the attempt.
            slots: Tasks that this program runs at once.
            queue_slots: Tasks that all programs of the queue run at once. If programs differ, the lowest limit counts.
            lease: Seconds without a renewal after which an attempt counts as lost. By default 30, but only 5 once the
                node has seen the connection break.
        """
        return TaskServer(self._connection, offer_of(queue, slots, queue_slots, lease), handler)

    def close(self) -> None:
        """Closes the connections. Calls and streams in flight raise ClosedError."""
        self._connection.scope.cancel()
        self._transport.close()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()
