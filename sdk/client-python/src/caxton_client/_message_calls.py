"""Makes the sends and asks of a client: a lone one as a single call, and those that overlap on a stream.

1. The caller's thread or task makes the attempts of its call, and waits between them.
2. The calls to a receiver are held back while one of them waits for its repeat, or while a send to it is in flight
   outside the present stream. An ask in flight holds nothing back, because its reply may depend on a later call.
"""

import math
import threading
import time

import grpc

from ._call_queue import Call, CallQueue
from ._connection import Attempts, Connection
from ._errors import CaxtonError
from ._exchange import Exchange
from ._failures import Refusal
from ._transport import Metadata, Scope
from .v1.message_pb2 import (
    AskRequest,
    AskResponse,
    MessageAnswer,
    OutgoingMessage,
    SendMessageRequest,
    SendMessageResponse,
)

SERVICE = "/caxton.v1.MessageService"
# Seconds after the timeout of an ask in which the server can answer that no reply has come.
ANSWER_GRACE = 5.0
# Seconds for which the client makes single calls after it has found no stream.
UNSUPPORTED = 60.0


class MessageCalls:
    def __init__(self, connection: Connection) -> None:
        self._connection = connection
        self._lock = threading.Lock()
        self._queue = CallQueue()
        self._exchange: Exchange | None = None
        self._unsettled = 0
        self._last_number = 0

    async def make(self, message: OutgoingMessage, is_ask: bool, timeout: float | None) -> MessageAnswer:
        """Returns an answer that is no failure."""
        connection = self._connection
        call = Call(message, is_ask, connection.attempts(timeout), connection.transport.signal())
        answer = None
        try:
            answer = await connection.repeating(lambda: self._attempt(call), call.attempts, connection.scope)
            return answer
        finally:
            with self._lock:
                self._settle(call)
                if answer is not None:
                    self._queue.succeeded(call)

    async def _attempt(self, call: Call) -> MessageAnswer:
        connection = self._connection
        call.metadata = connection.metadata
        if self._enqueue(call):
            if not await call.signal.wait(call.attempts.time_left):
                await self._overdue(call)
            if isinstance(call.outcome, CaxtonError):
                connection.scope.check()
                raise call.outcome
            if call.outcome is not None:
                return call.outcome
        with self._lock:
            self._queue.give_id(call)
        try:
            return await single(connection, call.message, call.is_ask, call.attempts, call.metadata, connection.scope)
        except CaxtonError:
            with self._lock:
                if self._may_stream():
                    self._queue.hold(call)
            raise

    def _enqueue(self, call: Call) -> bool:
        """Returns False if the call is alone, and so is a single call."""
        with self._lock:
            if not call.number:
                self._last_number = call.number = self._last_number + 1
                self._unsettled += 1
            self._queue.release(call)
            if self._unsettled == 1 and (self._exchange is None or self._exchange.is_retired):
                if not call.is_ask:
                    self._queue.hold(call)
                return False
            self._queue.push(call)
            self._advance()
            return True

    async def _overdue(self, call: Call) -> None:
        """Raises unless the server answers that an ask has timed out, or the outcome has just arrived."""
        grace = ANSWER_GRACE if call.is_ask and call.exchange else 0
        if await call.signal.wait(grace):
            return
        with self._lock:
            self._settle(call)
        connection = self._connection
        raise connection.failed(Refusal(grpc.StatusCode.DEADLINE_EXCEEDED, ""), connection.current, call.attempts)

    def _settle(self, call: Call) -> None:
        if call.is_settled or not call.number:
            return
        call.is_settled = True
        self._unsettled -= 1
        if call.exchange:
            call.exchange.abandoned += 1
        if call.holds_back:
            self._queue.release(call)
            self._advance()

    def _may_stream(self) -> bool:
        is_unsupported = self._exchange and time.monotonic() < self._exchange.unsupported_at + UNSUPPORTED
        return not is_unsupported and not self._connection.scope.is_cancelled

    def _advance(self) -> None:
        """Sees to it that the queued calls leave."""
        exchange, queue = self._exchange, self._queue
        if exchange and not exchange.is_retired:
            exchange.wake.set()
        elif not self._may_stream():
            # Without a stream they hold nothing back, or the sends to one receiver would each wait for a commit.
            while call := queue.pop():
                call.outcome = None
                call.signal.set()
        elif first := queue.peek():
            exchange = Exchange(self._connection, queue, self._lock, first.metadata, self._advance)
            self._connection.transport.spawn(exchange.run())
            self._exchange = exchange


async def single(
    connection: Connection, message: OutgoingMessage, is_ask: bool, attempts: Attempts, metadata: Metadata, scope: Scope
) -> MessageAnswer:
    """Makes one attempt as a single call."""

    def send(_: float) -> SendMessageRequest:
        return SendMessageRequest(message=attempts.stamp(message))

    if not is_ask:
        payload = await connection.attempt(f"{SERVICE}/SendMessage", send, attempts, metadata, scope)
        return MessageAnswer(sent=SendMessageResponse.FromString(payload))

    def request(seconds_left: float) -> AskRequest:
        return AskRequest(message=attempts.stamp(message), timeout_ms=math.ceil(seconds_left * 1000))

    payload = await connection.attempt(f"{SERVICE}/Ask", request, attempts, metadata, scope, ANSWER_GRACE)
    return MessageAnswer(replied=AskResponse.FromString(payload))
