"""A message that the agent receives. Each part is decoded when the program reads it."""

import json

from . import codes
from .address import plain
from .draft import Cookies

_HEADER_BYTES = 32


class Message:
    __slots__ = ("_bytes",)

    def __init__(self, data: bytes):
        self._bytes = data

    def __repr__(self):
        return f"<Message {self.id} from {self.sender}>"

    @property
    def content(self) -> bytes:
        return self._bytes[len(self._bytes) - self._int(20, 4) :]

    @property
    def text(self) -> str:
        return self.content.decode("utf-8", "replace")

    def json(self):
        return json.loads(self.content)

    @property
    def id(self) -> str:
        return self._part(0).decode()

    @property
    def sender(self) -> str:
        return plain(self._part(1).decode())

    @property
    def receiver(self) -> str:
        return plain(self._part(2).decode())

    @property
    def performative(self) -> str:
        return self._named(6, codes.PERFORMATIVES, codes.TAG_PERFORMATIVE)

    @property
    def content_type(self) -> str:
        return self._named(7, codes.CONTENT_TYPES, codes.TAG_CONTENT_TYPE)

    @property
    def wants_reply(self) -> bool:
        return self._bytes[4] & codes.WANTS_REPLY != 0

    @property
    def conversation_id(self) -> str | None:
        return self._text(codes.TAG_CONVERSATION_ID)

    @property
    def reply_with(self) -> str | None:
        return self._text(codes.TAG_REPLY_WITH)

    @property
    def in_reply_to(self) -> str | None:
        return self._text(codes.TAG_IN_REPLY_TO)

    @property
    def reply_by(self) -> float | None:
        """Time until which the sender waits for a reply, in seconds since 1970."""
        for value in self._extensions(codes.TAG_REPLY_BY):
            return int.from_bytes(value, "little") / 1000
        return None

    @property
    def ontology(self) -> str | None:
        return self._text(codes.TAG_ONTOLOGY)

    @property
    def language(self) -> str | None:
        return self._text(codes.TAG_LANGUAGE)

    @property
    def protocol(self) -> str | None:
        return self._text(codes.TAG_PROTOCOL)

    @property
    def headers(self) -> dict[str, str]:
        headers: dict[str, str] = {}
        for value in self._extensions(codes.TAG_HEADER):
            key, _, text = value.decode().partition("\0")
            headers.setdefault(key, Cookies(text) if key == "set-cookie" else text)
        # They are for the node. An agent that passed them on would change its own asks.
        for name in (codes.SHIELD_HEADER, codes.CANCEL_HEADER):
            headers.pop(name, None)
        return headers

    @property
    def _web_headers(self) -> dict[str, str]:
        """The headers if a client has sent the message. Those of an actor can't make it a request, or name a user."""
        return {} if b"/" in self._part(1) else self.headers

    @property
    def _error_code(self) -> str:
        return self._text(codes.TAG_ERROR_CODE) or "AGENT_FAILED"

    def _int(self, at, size):
        return int.from_bytes(self._bytes[at : at + size], "little")

    def _part(self, index):
        """Returns the id, sender, receiver or extensions. Their lengths are in the header."""
        lengths = [self._int(8, 2), self._int(10, 2), self._int(12, 2), self._int(16, 4)]
        at = _HEADER_BYTES + sum(lengths[:index])
        return self._bytes[at : at + lengths[index]]

    def _named(self, at, names, tag):
        code = self._bytes[at]
        if code == codes.OTHER:
            return self._text(tag) or ""
        return names[code] if code < len(names) else ""

    def _text(self, tag):
        for value in self._extensions(tag):
            return value.decode()
        return None

    def _extensions(self, tag):
        data = self._part(3)
        at = 0
        while at < len(data):
            end = at + 4 + int.from_bytes(data[at + 2 : at + 4], "little")
            if data[at] == tag:
                yield data[at + 4 : end]
            at = end
