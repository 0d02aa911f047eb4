"""Calls that stream: methods of the API, subscriptions that resume, and replies that come in parts."""

import time
import uuid
from contextlib import suppress

import grpc
from google.protobuf.message import Message

from ._connection import Attempts, Connection
from ._errors import CaxtonError, ClosedError
from ._message_calls import SERVICE, single
from ._messages import Content, Event, Reply, reply_of
from ._transport import Scope
from .v1.error_pb2 import ErrorDetail
from .v1.message_pb2 import OutgoingMessage, SubscribeMessagesRequest, SubscribeMessagesResponse

RESUME_TOKEN = "caxton-resume-token"
# Seconds of silence after a reply at which it is taken to have no parts, if the events are not known to bring it.
FIRST_PART = 1.0
# Seconds of silence after which events that must bring the reply have failed. They lag after a failover.
LAST_PARTS = 30.0


class Answers[A: Message]:
    """The answers of one call to one node."""

    def __init__(self, connection: Connection, answer: type[A], attempts: Attempts, scope: Scope) -> None:
        self._connection = connection
        self._answer = answer
        self._attempts = attempts
        self._scope = Scope(scope)

    async def open(self, path: str, request: Message) -> str:
        """Returns the resume token of the start, if the method has one. A refusal comes from the first `read`."""
        connection = self._connection
        self._node = await connection.node(self._attempts, self._scope)
        payload = request.SerializeToString()
        self._stream = connection.transport.stream(self._node, path, payload, connection.metadata, self._scope)
        try:
            return str((await self._stream.headers()).get(RESUME_TOKEN, ""))
        except BaseException:
            self.close()
            raise

    async def read(self) -> A | None:
        try:
            payload = await self._stream.read()
        except grpc.RpcError as error:
            raise self._connection.failed(error, self._node, self._attempts) from error
        except ClosedError:
            if self._scope.is_cancelled:
                return None
            raise
        return None if payload is None else self._answer.FromString(payload)

    def close(self) -> None:
        self._scope.cancel()
        self._stream.close()


class Events:
    """A subscription. It continues after the last event that `read` has returned, also if a `read` was cancelled."""

    def __init__(self, connection: Connection, request: SubscribeMessagesRequest) -> None:
        self.request = request
        self.scope = Scope(connection.scope)
        self.silent_since: float | None = None
        """Time since which `read` has been waiting for a node that works."""
        self._connection = connection
        self._answers: Answers[SubscribeMessagesResponse] | None = None
        self._interruption: Attempts | None = None
        self._opened_at = 0.0

    async def open(self, attempts: Attempts) -> Answers[SubscribeMessagesResponse]:
        while self._answers is None:
            answers = Answers(self._connection, SubscribeMessagesResponse, attempts, self.scope)
            try:
                token = await answers.open(f"{SERVICE}/SubscribeMessages", self.request)
                if not token:
                    await answers.read()
                    raise RuntimeError("The server has begun a subscription without a resume token.")
            except CaxtonError as error:
                if not await self._connection.may_repeat(error, attempts, self.scope):
                    raise
            else:
                self.request.resume_token = self.request.resume_token or token
                self._answers, self._opened_at = answers, time.monotonic()
        return self._answers

    async def read(self) -> Event | None:
        try:
            answer = await self._read_resuming()
        except BaseException as error:
            self._drop()
            self._interruption = None
            if isinstance(error, ClosedError) and self.scope.is_cancelled:
                return None
            raise
        if answer is None:
            return None
        self._interruption = None
        self.request.resume_token = answer.resume_token or self.request.resume_token
        return Event(answer.message, self.request.resume_token)

    def close(self) -> None:
        self.scope.cancel()
        self._drop()

    async def _read_resuming(self) -> SubscribeMessagesResponse | None:
        while True:
            answers = await self.open(self._interruption or self._connection.attempts())
            self.silent_since = time.monotonic()
            try:
                return await answers.read()
            except CaxtonError as error:
                self.silent_since = None
                self._drop()
                # A node ends a stream when its token expires. If the next token is refused too, `open` fails.
                attempts = self._interrupted()
                is_renewable = self._connection.renews_token and error.status == "UNAUTHENTICATED"
                if not is_renewable and not await self._connection.may_repeat(error, attempts, self.scope):
                    raise
            finally:
                self.silent_since = None

    def _interrupted(self) -> Attempts:
        """Goes on with the last interruption if no event has come since, so that failing streams are given up."""
        time_open = time.monotonic() - self._opened_at
        if self._interruption is None or time_open >= self._connection.timeout:
            self._interruption = self._connection.attempts()
        else:
            self._interruption.deadline += time_open
        return self._interruption

    def _drop(self) -> None:
        answers, self._answers = self._answers, None
        if answers:
            answers.close()


class Parts:
    """The parts of a reply. They come through a subscription, beside the ask."""

    def __init__(self, connection: Connection, message: OutgoingMessage) -> None:
        message.id = message.id or str(uuid.uuid4())
        message.conversation_id = message.conversation_id or message.id
        # Nodes of earlier releases ignore `replies_from`, and know only `address`.
        request = SubscribeMessagesRequest(
            conversation_id=message.conversation_id,
            replies_from=message.receiver,
            client=message.client,
            address=message.receiver,
        )
        self._connection = connection
        self._message = message
        self._events = Events(connection, request)
        self._scope = Scope(connection.scope)
        self._reply: Reply | None = None
        self._is_due = False
        """True if the events must bring the reply."""
        self._is_silent = False
        """True if the events were open and quiet for long. Only that can show that there were no parts."""
        self._is_whole = False
        self._last_part_id: str | None = None
        self._reply_id: str | None = None
        self._failure: CaxtonError | None = None
        """The error with which the events have ended."""

    @property
    def reply(self) -> Reply:
        if self._reply is None:
            raise RuntimeError("The reply is there after the last part. Loop over all parts first.")
        return self._reply

    async def open(self, timeout: float | None) -> None:
        attempts = self._connection.attempts(timeout)
        await self._events.open(attempts)
        self._message.subscription_token = self._events.request.resume_token
        self._outcome = self._connection.transport.spawn(self._ask(Attempts(attempts.deadline)))

    async def read(self) -> Content | None:
        while event := await self._next_event():
            if event.message.in_reply_to != (self._message.reply_with or self._message.id):
                continue
            if event.message.performative == "part":
                self._is_due, self._last_part_id = True, event.message.id
                self._end_at_reply()
                return Content(event.message)
            self._is_whole = True
            break
        self._events.close()
        try:
            reply = await self._outcome()
        except ClosedError:
            if not self._scope.is_cancelled:
                raise
            return None
        if (self._is_due or not self._is_silent) and not self._is_whole and not self._scope.is_cancelled:
            self._connection.scope.check()
            text = f"The actor has replied, but parts are missing. Ask again with the id {reply.id} to get the reply."
            detail = ErrorDetail(code="DATA_LOSS", message=text)
            raise CaxtonError("DATA_LOSS", detail, is_answer=False, is_sent=True) from self._failure
        self._reply = reply
        return None

    def close(self) -> None:
        self._scope.cancel()
        self._events.close()

    async def _next_event(self) -> Event | None:
        try:
            return await self._events.read()
        except ClosedError:
            raise
        except CaxtonError as error:
            self._failure = error
            return None

    def _end_at_reply(self) -> None:
        """A reply with the performative of a part shows only by its id."""
        if self._reply_id == self._last_part_id:
            self._is_whole = True
            self._events.close()

    async def _ask(self, attempts: Attempts) -> Reply:
        connection, events, scope = self._connection, self._events, self._scope
        try:
            answer = await connection.repeating(
                lambda: single(connection, self._message, True, attempts, connection.metadata, scope), attempts, scope
            )
            # The reply may overtake its parts. They are whole when the events have brought the reply too. Only time in
            # which the reader waits counts, so that a slow reader loses no part.
            if answer.replied.reply_follows:
                self._is_due = True
            self._reply_id = answer.replied.reply.id
            self._end_at_reply()
            with suppress(ClosedError):
                while True:
                    since = events.silent_since
                    await self._connection.transport.sleep(LAST_PARTS if self._is_due else FIRST_PART, events.scope)
                    if since is not None and since == events.silent_since:
                        self._is_silent = True
                        break
            return reply_of(answer)
        finally:
            events.close()
