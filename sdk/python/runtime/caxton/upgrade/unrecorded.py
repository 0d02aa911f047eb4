"""Detects changes in the unrecorded parts of a package that a handler has imported. The host's check can't see these."""

import gc
import marshal
from contextlib import suppress
from operator import is_
from types import FunctionType
from typing import Any

from .inner import data_names, namespaces, wrapped_by
from .shapes import LEAF, REMADE, content_of, shapes
from .variable import Variable

# The variables that are too large to record, each with its first `_digest`.
_tables: dict[Variable, int | None] = {}
# By the prefix of their names: the variables of each module, with the first `_parts_of` those that hold a function or a class.
_modules: dict[str, tuple[dict[str, Any], dict[str, list[Any]]]] = {}


def watch_unrecorded(modules: list[str], too_large: list[Variable]) -> None:
    _tables.update({one: _digest(one.initial) for one in too_large})
    prefixes = {f"<{name}>." for name in modules}
    for _, prefix, values in namespaces:
        if prefix in prefixes:
            code = {key: values[key] for key in data_names(values) if _is_code(type(values[key]))}
            _modules[prefix] = values, {key: _parts_of(value) for key, value in code.items()}


def changed_names() -> list[str]:
    names = [one.name for one, first in _tables.items() if not first or first != _digest(one.initial)]
    for prefix, (values, firsts) in _modules.items():
        for key, first in firsts.items():
            now = _parts_of(values.get(key))
            if len(now) != len(first) or not all(map(is_, now, first)):
                names.append(prefix + key)
    return names


def _is_code(cls: type) -> bool:
    return cls is FunctionType or issubclass(cls, type)


def _parts_of(code: Any) -> list[Any]:
    """Returns a function or class. A decorated function is followed by its captured values, and their direct contents."""
    is_decorated = type(code) is FunctionType and wrapped_by(code) is not None
    captured = gc.get_referents(*code.__closure__ or ()) if is_decorated else []
    return [code, *captured, *(part for one in captured if type(one) in (dict, list, set) for part in content_of(one))]


def _digest(table: Any) -> int | None:
    """Returns a number that changes with the contents of a table, or None if these can't be read."""
    with suppress(ValueError, MemoryError):
        # The fast way for flat data. Version 2 of the format ignores the counts of references, but can't handle cycles.
        if not any(map(gc.is_tracked, gc.get_referents(table))):
            return hash(marshal.dumps(table, 2))
    with suppress(Exception):
        result, seen, todo = 0, {}, [table]
        while todo:
            value = todo.pop()
            kind = shapes[type(value)].kind
            result = hash((result, repr(value) if kind == LEAF else id(value if kind <= REMADE else type(value))))
            if kind > REMADE and id(value) not in seen:
                seen[id(value)] = value
                parts = content_of(value)
                todo += (*parts, len(parts))
        return result
    return None
