"""Encodes outgoing messages, as docs/reference/agent-abi.md describes."""

import json
import re

from . import codes
from .json_values import json_value
from .model_json import unique_keys

_OPTIONS = {
    "conversation_id": codes.TAG_CONVERSATION_ID,
    "reply_with": codes.TAG_REPLY_WITH,
    "ontology": codes.TAG_ONTOLOGY,
    "language": codes.TAG_LANGUAGE,
    "protocol": codes.TAG_PROTOCOL,
}
# A key that may have been a number, a bool or None. Only such keys can collide, and the second follows a comma.
_CONVERTED_KEY = re.compile(r',"(?:[-0-9][-+.0-9e]*|true|false|null)":')


def encoded(content) -> tuple[int, bytes]:
    """Returns the code of the content's type, and the content as bytes."""
    if isinstance(content, str):
        return codes.TEXT, content.encode("utf-8", "replace")
    if isinstance(content, (bytes, bytearray, memoryview)):
        return codes.OCTETS, bytes(content)
    try:
        text = json.dumps(content, ensure_ascii=False, allow_nan=False, separators=(",", ":"), default=json_value)
        if _CONVERTED_KEY.search(text):
            json.loads(text, object_pairs_hook=unique_keys)
    except (TypeError, ValueError, RecursionError) as error:
        error.code = "INVALID_CONTENT"
        error.add_note(
            f"(INVALID_CONTENT: This {type(content).__name__} is the content of a message or the result of handle. Convert it to JSON values first, such as with str().)"
        )
        raise
    # Half of a surrogate pair becomes an escape sequence of JSON.
    return codes.JSON, text.encode("utf-8", "backslashreplace")


def draft(receiver: bytes, content: object, performative: int, options: dict | None = None) -> bytes:
    kind, body = encoded(content)
    extensions = b""
    if options:
        performative, kind, extensions = _extended(performative, kind, **options)
    sizes = (len(receiver).to_bytes(4, "little"), len(extensions).to_bytes(4, "little"), len(body).to_bytes(4, "little"))
    return b"".join((bytes((0, 0, performative, kind)), *sizes, receiver, extensions, body))


def _extended(code, kind, *, performative=None, content_type=None, headers=None, **texts):
    fields = []
    for name, text in texts.items():
        if name not in _OPTIONS:
            raise TypeError(f"there is no option {name!r}")
        if text is not None:
            fields.append((_OPTIONS[name], text))
    if performative is not None:
        code = _code_of(codes.PERFORMATIVES, performative)
        if code == codes.OTHER:
            fields.append((codes.TAG_PERFORMATIVE, performative))
    if content_type is not None:
        kind = _code_of(codes.CONTENT_TYPES, content_type)
        if kind == codes.OTHER:
            fields.append((codes.TAG_CONTENT_TYPE, content_type))
    fields += [(codes.TAG_HEADER, f"{key}\0{header_text(key, value)}") for key, value in (headers or {}).items()]
    # The host accepts extensions only in the order of their tags.
    fields.sort(key=lambda field: field[0])
    parts = []
    for tag, text in fields:
        value = text.encode()
        parts += (bytes((tag, 0)), len(value).to_bytes(2, "little"), value)
    return code, kind, b"".join(parts)


class Cookies(str):
    """Cookies that were checked and joined. Cookies can have commas, so line breaks separate them."""

    __slots__ = ()


def header_text(name: object, value: object) -> str:
    """Joins the values of a header. A value may be an earlier result."""
    values = value if isinstance(value, (list, tuple)) else (value,)
    if str(name).lower() != "set-cookie":
        return ", ".join(map(str, values))
    if any(sign in str(one) for one in values if not isinstance(one, Cookies) for sign in "\r\n"):
        raise ValueError(
            "a value of set-cookie must not hold a line break: percent-encode it, and give several cookies as a list"
        )
    return Cookies("\n".join(map(str, values)))


def _code_of(names, name):
    return names.index(name) if name in names else codes.OTHER
