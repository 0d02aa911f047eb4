"""Messages as programs see them, and the calls that send them."""

import json
import math
import uuid
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from typing import Any, TypedDict

from ._connection import Attempts, Connection
from ._transport import Scope
from .v1.message_pb2 import (
    AskRequest,
    AskResponse,
    Message,
    OutgoingMessage,
    SendMessageRequest,
    SendMessageResponse,
    SubscribeMessagesRequest,
)

SERVICE = "/caxton.v1.MessageService"
# Seconds after the timeout of an ask in which the server can answer that no reply has come.
ANSWER_GRACE = 5.0


class MessageOptions(TypedDict, total=False):
    """Fields of a message. Without an `id`, the client makes one."""

    id: str
    performative: str
    content_type: str
    conversation_id: str
    reply_with: str
    in_reply_to: str
    ontology: str
    language: str
    protocol: str
    headers: Mapping[str, str]
    client: str


@dataclass(frozen=True)
class Content:
    """A message that has arrived, with three ways to read its content."""

    message: Message

    @property
    def content(self) -> bytes:
        return self.message.content

    @property
    def text(self) -> str:
        """The content as UTF-8, with U+FFFD for bytes that are not valid."""
        return self.content.decode(errors="replace")

    def json(self) -> Any:
        return json.loads(self.content)


@dataclass(frozen=True)
class Reply(Content):
    id: str
    """Id of the message that was sent."""
    duplicate: bool
    """True if a message with this id was accepted before. This is then the reply to that message."""


@dataclass(frozen=True)
class Event(Content):
    resume_token: str
    """Continues a subscription after this message."""


def outgoing(to: str, content: object, client: str, options: MessageOptions) -> OutgoingMessage:
    if isinstance(content, str):
        payload, content_type = content.encode(), "text/plain"
    elif isinstance(content, bytes | bytearray | memoryview):
        payload, content_type = bytes(content), "application/octet-stream"
    else:
        text = json.dumps(content, ensure_ascii=False, allow_nan=False, separators=(",", ":"))
        payload, content_type = text.encode(), "application/json"
    message = OutgoingMessage(receiver=to, content=payload, **options)
    # A message without an id can't be sent again safely.
    message.id = message.id or str(uuid.uuid4())
    message.content_type = message.content_type or content_type
    message.client = message.client or client
    return message


def filter_of(
    address: str, performatives: Iterable[str], conversation_id: str, resume_token: str
) -> SubscribeMessagesRequest:
    # A str would count as a list of letters, which no message matches.
    names = [performatives] if isinstance(performatives, str) else performatives
    return SubscribeMessagesRequest(
        address=address, performatives=names, conversation_id=conversation_id, resume_token=resume_token
    )


async def send(connection: Connection, message: OutgoingMessage, timeout: float | None) -> SendMessageResponse:
    request, attempts = SendMessageRequest(message=message), connection.attempts(timeout)
    answer = await connection.call(f"{SERVICE}/SendMessage", lambda _: request, attempts, connection.scope)
    return SendMessageResponse.FromString(answer)


async def ask(connection: Connection, message: OutgoingMessage, attempts: Attempts, scope: Scope) -> Reply:
    def request(seconds_left: float) -> AskRequest:
        return AskRequest(message=message, timeout_ms=math.ceil(seconds_left * 1000))

    payload = await connection.call(f"{SERVICE}/Ask", request, attempts, scope, grace=ANSWER_GRACE)
    answer = AskResponse.FromString(payload)
    return Reply(answer.reply, answer.id, answer.duplicate)
