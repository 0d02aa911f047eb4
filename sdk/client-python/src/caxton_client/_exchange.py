"""One stream of ExchangeMessages, to one node and with one token. message.proto has its rules.

It owns the calls that it has taken from the queue, and reports each once: with its answer, or with the error of the
stream. It has a writer and a reader, which end when no caller has waited for the stream for some time.
"""

import copy
import math
import threading
import time
from collections.abc import Callable

import grpc

from ._call_queue import Call, CallQueue
from ._connection import Connection
from ._errors import CaxtonError
from ._failures import Refusal, trailer_of
from ._transport import Duplex, Metadata, Scope
from .v1.message_pb2 import ExchangeLimits, ExchangeMessagesRequest, ExchangeMessagesResponse, MessageAnswer

PATH = "/caxton.v1.MessageService/ExchangeMessages"
# Seconds after which the client assumes that a proxy holds the limits back. They are counted in steps, so that an
# event loop which was busy meanwhile reads its sockets first.
LIMITS_WAIT, LIMITS_STEPS = 2.0, 10
IDLE = 1.0
# The node begins with a request of this size while the client encodes the next one.
BATCH_BYTES = 256 * 1024
# The most that a call adds to a request besides its message without an id.
CALL_BYTES = 96


class Exchange:
    def __init__(
        self,
        connection: Connection,
        queue: CallQueue,
        lock: threading.Lock,
        metadata: Metadata,
        advance: Callable[[], None],
    ) -> None:
        """`lock` guards the queue and the fields. `advance` is called with it when the stream retires."""
        self._connection, self._queue, self._lock = connection, queue, lock
        self._metadata, self._advance = metadata, advance
        self._scope = Scope(connection.scope)
        self._attempts = connection.attempts()
        self._limits: ExchangeLimits | None = None
        self._unanswered: dict[int, Call] = {}
        self._last_id = 0
        self._is_ended = False
        self._opened = connection.transport.signal()
        self.wake = connection.transport.signal()
        """Tells the writer that it may have work."""
        self.abandoned = 0
        """Number of the unanswered calls for which no caller waits."""
        self.is_retired = False
        """True when the stream takes no more calls."""
        self.unsupported_at = -math.inf
        """Time at which the server or a proxy turned out to have no such stream."""

    async def run(self) -> None:
        connection = self._connection
        try:
            self._node = await connection.node(self._attempts, self._scope)
            stream = connection.transport.duplex(self._node, PATH, self._metadata, self._scope)
        except BaseException as error:
            self._end(error if isinstance(error, CaxtonError) else None)
            raise
        try:
            connection.transport.spawn(self._read(stream))
            for _ in range(LIMITS_STEPS):
                if await self._opened.wait(LIMITS_WAIT / LIMITS_STEPS):
                    await self._write(stream)
                    break
        finally:
            if self._limits is None:
                self._end(None)
            self._scope.cancel()
            stream.close()

    async def _write(self, stream: Duplex) -> None:
        while not self.is_retired and await self._has_node():
            if request := self._batch():
                await stream.write(request.SerializeToString())
            elif not self.is_retired and await self._is_idle():
                break
        with self._lock:
            self._retire()
        await stream.end()
        # The node does not end the stream before it has answered the calls that were abandoned.
        while not self._is_ended and not await self._is_idle():
            pass

    async def _has_node(self) -> bool:
        """Returns whether calls still go to the node of this stream."""
        try:
            return await self._connection.node(self._connection.attempts(), self._scope) is self._node
        except CaxtonError:
            return False

    async def _is_idle(self) -> bool:
        return not await self.wake.wait(IDLE) and self.abandoned == len(self._unanswered)

    def _batch(self) -> ExchangeMessagesRequest | None:
        request, queue, size, now = ExchangeMessagesRequest(), self._queue, 0, time.monotonic()
        add, has_other_token = request.calls.add, False
        with self._lock:
            if self.is_retired or self._limits is None:
                return None
            calls_max, bytes_max = self._limits.calls_max, self._limits.batch_bytes_max
            space = min(self._limits.batch_calls_max, calls_max - len(self._unanswered))
            while space > 0 and (call := queue.peek()):
                added = call.attempts.stamp(call.message).ByteSize() + CALL_BYTES
                if size and size + added > min(BATCH_BYTES, bytes_max):
                    break
                queue.pop()
                if added > bytes_max or call.metadata != self._metadata:
                    has_other_token = has_other_token or call.metadata != self._metadata
                    self._hand_back(call)
                    continue
                queue.give_id(call)
                while (call_id := (self._last_id + 1) % 2**32) in self._unanswered:
                    self._last_id = call_id
                self._last_id, self._unanswered[call_id], call.exchange = call_id, call, self
                timeout_ms = max(1, math.ceil((call.attempts.deadline - now) * 1000)) if call.is_ask else 0
                add(call_id=call_id, message=call.message, ask=call.is_ask, timeout_ms=timeout_ms)
                size += added
                space -= 1
            # Cancelled asks keep their places until they time out.
            if has_other_token or self.abandoned > calls_max // 2:
                self._retire()
        return request if size else None

    def _hand_back(self, call: Call) -> None:
        """Lets the caller make a single call."""
        if not call.is_ask:
            self._queue.hold(call)
        call.outcome = None
        call.signal.set()

    def _retire(self) -> None:
        if self.is_retired:
            return
        self.is_retired = True
        for call in self._unanswered.values():
            if not call.is_ask:
                self._queue.hold(call)
        self._advance()

    async def _read(self, stream: Duplex) -> None:
        cause: grpc.RpcError | CaxtonError = Refusal(grpc.StatusCode.UNAVAILABLE, "The stream has ended.")
        try:
            while (payload := await stream.read()) is not None:
                self._received(ExchangeMessagesResponse.FromString(payload))
        except (grpc.RpcError, CaxtonError) as error:
            cause = error
        finally:
            self._end(cause if isinstance(cause, CaxtonError) else self._explain(cause))

    def _explain(self, cause: grpc.RpcError) -> CaxtonError | None:
        if trailer_of(cause) is None:
            if self._limits is None and cause.code() != grpc.StatusCode.UNAVAILABLE:
                return None
            if cause.code() == grpc.StatusCode.INTERNAL:
                # With asyncio, gRPC reports this status if it loses the connection during a write.
                cause = Refusal(grpc.StatusCode.UNAVAILABLE, cause.details() or "")
        return self._connection.failed(cause, self._node, self._attempts)

    def _received(self, response: ExchangeMessagesResponse) -> None:
        with self._lock:
            if response.HasField("limits"):
                self._limits = response.limits
                self._opened.set()
            for answer in response.answers:
                if call := self._unanswered.pop(answer.call_id, None):
                    self.abandoned -= call.is_settled
                    self._report(call, self._failure(answer, call) if answer.HasField("failure") else answer)
        self.wake.set()

    def _failure(self, answer: MessageAnswer, call: Call) -> CaxtonError:
        return self._connection.failed(Refusal.of(answer.failure), self._node, call.attempts)

    def _report(self, call: Call, outcome: MessageAnswer | CaxtonError) -> None:
        if isinstance(outcome, CaxtonError):
            # Later calls must not overtake its repeat.
            self._queue.hold(call)
        call.exchange, call.outcome = None, outcome
        call.signal.set()

    def _end(self, error: CaxtonError | None) -> None:
        """`error` is None if the server or a proxy has no such stream."""
        with self._lock:
            if self._is_ended:
                return
            self._is_ended = True
            calls = list(self._unanswered.values())
            self._unanswered.clear()
            if error is None:
                self.unsupported_at = time.monotonic()
            else:
                # Calls that have waited for this stream to open have had their attempt.
                while self._limits is None and (call := self._queue.pop()):
                    if call.metadata == self._metadata:
                        calls.append(call)
                    else:
                        self._hand_back(call)
                for call in calls:
                    self._report(call, copy.copy(error))
            self._retire()
        self._opened.set()
        self.wake.set()
