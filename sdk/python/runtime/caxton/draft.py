"""Encodes outgoing messages, as docs/agent-abi.md describes."""

import json

from . import codes
from .json_values import json_value

_OPTIONS = {
    "conversation_id": codes.TAG_CONVERSATION_ID,
    "reply_with": codes.TAG_REPLY_WITH,
    "ontology": codes.TAG_ONTOLOGY,
    "language": codes.TAG_LANGUAGE,
    "protocol": codes.TAG_PROTOCOL,
}


def encoded(content) -> tuple[int, bytes]:
    """Returns the code of the content's type, and the content as bytes."""
    if isinstance(content, str):
        return codes.TEXT, content.encode("utf-8", "replace")
    if isinstance(content, (bytes, bytearray, memoryview)):
        return codes.OCTETS, bytes(content)
    try:
        text = json.dumps(content, ensure_ascii=False, allow_nan=False, separators=(",", ":"), default=json_value)
    except (TypeError, ValueError, RecursionError) as error:
        error.add_note(f"(This {type(content).__name__} is the content of a message or the result of handle. Convert it to JSON values first, such as with str().)")
        raise
    return codes.JSON, text.encode("utf-8", "replace")


def draft(receiver: bytes, content, performative: int, options: dict | None = None) -> bytes:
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
    fields += [(codes.TAG_HEADER, f"{key}\0{_header_text(key, value)}") for key, value in (headers or {}).items()]
    # The host accepts extensions only in the order of their tags.
    fields.sort(key=lambda field: field[0])
    parts = []
    for tag, text in fields:
        value = text.encode()
        parts += (bytes((tag, 0)), len(value).to_bytes(2, "little"), value)
    return code, kind, b"".join(parts)


def _header_text(name: object, value: object) -> object:
    if not isinstance(value, (list, tuple)):
        return value
    # Cookies can have commas, so line breaks separate them.
    return ("\n" if str(name).lower() == "set-cookie" else ", ").join(map(str, value))


def _code_of(names, name):
    return names.index(name) if name in names else codes.OTHER
