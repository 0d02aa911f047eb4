"""Messages as programs see them."""

import json
import re
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from typing import Any, TypedDict

from .v1.message_pb2 import Message, MessageAnswer, OutgoingMessage, SubscribeMessagesRequest

# A key that may have been a number, a bool or None. Only such keys can collide, and the second follows a comma.
_CONVERTED_KEY = re.compile(r',"(?:[-0-9][-+.0-9e]*|true|false|null)":')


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
    try:
        payload, content_type = encoded(content)
    except (TypeError, ValueError, RecursionError) as error:
        vars(error)["code"] = "INVALID_CONTENT"
        raise
    message = OutgoingMessage(receiver=to, content=payload, **options)
    message.content_type = message.content_type or content_type
    message.client = message.client or client
    return message


def encoded(content: object) -> tuple[bytes, str]:
    if isinstance(content, str):
        return content.encode(), "text/plain"
    if isinstance(content, bytes | bytearray | memoryview):
        return bytes(content), "application/octet-stream"
    text = json.dumps(content, ensure_ascii=False, allow_nan=False, separators=(",", ":"))
    if _CONVERTED_KEY.search(text):
        json.loads(text, object_pairs_hook=_check_keys)
    return text.encode(), "application/json"


def _check_keys(pairs: list[tuple[str, object]]) -> None:
    if len(dict(pairs)) < len(pairs):
        raise ValueError('A dict has two keys that are the same in JSON, such as 1 and "1"')


def filter_of(
    address: str, performatives: Iterable[str], conversation_id: str, resume_token: str
) -> SubscribeMessagesRequest:
    # A str would count as a list of letters, which no message matches.
    names = [performatives] if isinstance(performatives, str) else performatives
    return SubscribeMessagesRequest(
        address=address, performatives=names, conversation_id=conversation_id, resume_token=resume_token
    )


def reply_of(answer: MessageAnswer) -> Reply:
    replied = answer.replied
    return Reply(replied.reply, replied.id, replied.duplicate)
