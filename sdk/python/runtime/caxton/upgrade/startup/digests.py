"""Looks into the value of a slot, without the objects of the top level."""

from collections.abc import Container
from types import FunctionType
from typing import Any

from ..files import is_own
from ..shapes import LEAF, MAPPING, OBJECT, OPAQUE, REMADE, content_of, shapes, text_of

# A value with more parts has no digest, because that would use up the fuel of a request.
PARTS_MAX = 20_000
_SAMPLE_PARTS = 2000


def digest_of(start: Any, ends: Container[int], own_parts: list[Any] | None = None) -> int | None:
    """Ignores the settings and caches of clients and graphs. Appends the objects that no package manages to `own_parts`."""
    digest = 0
    seen: set[int] = set()
    todo = [(start, True, True)]
    for value, is_data, is_of_author in todo:
        shape = shapes[type(value)]
        has_parts = shape.kind > REMADE or (type(value) is FunctionType and is_own(value))
        if shape.kind == LEAF and is_data:
            digest = hash((digest, value if type(value) in (str, bytes) else text_of(value)))
        elif has_parts and id(value) not in seen and (value is start or id(value) not in ends):
            if len(todo) + (shape.base.__len__(value) if shape.kind > OBJECT else 0) > PARTS_MAX:
                return None
            seen.add(id(value))
            is_data = not shape.is_definition and (is_data or bool(shape.package) or is_own(type(value)))
            is_of_author = is_of_author and is_data and not shape.package
            if is_of_author and own_parts is not None:
                own_parts.append(value)
            parts = content_of(value)
            digest = hash((digest, len(parts))) if is_data else digest
            todo += [(part, is_data, is_of_author) for part in parts]
    return digest


def is_table(value: Any) -> bool:
    """Whether it is a collection that an upgrade can carry: its first rows have no task, client or generator."""
    todo = [value]
    for part in todo:
        shape = shapes[type(part)]
        if shape.kind == OPAQUE or shape.is_definition or shape.package or type(part) is FunctionType:
            return False
        if shape.kind > OPAQUE and len(todo) < _SAMPLE_PARTS:
            todo += content_of(part)[-_SAMPLE_PARTS:]
    return shapes[type(value)].kind >= MAPPING or type(value) is tuple
