"""Detects changes in the parts of a package that no upgrade carries, if a handler has imported it. The host's check can't."""

import gc
import marshal
from collections.abc import Callable
from contextlib import suppress
from operator import is_
from types import FunctionType
from typing import Any

from .inner import namespaces
from .shapes import ATOMS, LEAF, REMADE, content_of, shapes
from .variable import Variable, plain_name

# The variables that are too large to record, each with its first `_digest`.
_tables: dict[Variable, int | None] = {}
# By the prefix of their names: the variables of each module, and the functions and classes that these had at first.
_code: dict[str, tuple[dict[str, Any], dict[str, Any]]] = {}
# The wrappers of decorated functions, each with its name and its first `_parts_of`.
_wrappers: dict[FunctionType, tuple[str, list[Any]]] = {}
# The objects among these parts.
_in_decorators: list[Variable] = []
# The functions and classes whose addresses are in a digest. No other object may get these.
_pinned: dict[int, Any] = {}


def watch_unrecorded(
    modules: list[str], too_large: list[Variable], homes: dict[int, Variable], content: Callable[[Any], list[Any]]
) -> None:
    """`homes` has the shared objects of the recorded variables, and `content` reads an object of a package."""
    _tables.update({one: _digest(one.initial) for one in too_large})
    prefixes = {f"<{name}>." for name in modules}
    captured: dict[int, tuple[str, Any]] = {}
    for _, prefix, values in namespaces:
        if prefix not in prefixes:
            continue
        code = {key: one for key, one in values.items() if type(one) is FunctionType or issubclass(type(one), type)}
        _code[prefix] = values, code
        for key, function in code.items():
            while type(function) is FunctionType and "__wrapped__" in vars(function) and function not in _wrappers:
                parts = _parts_of(function)
                _wrappers[function] = prefix + key, parts
                captured |= {id(one): (prefix + key, one) for one in parts[1:] if type(one) not in ATOMS}
                function = vars(function)["__wrapped__"]
    for name, value in captured.values():
        if shapes[type(value)].kind > REMADE and not callable(value):
            variable = Variable("", name, {"": value}, "")
            try:
                # The contents of thousands of functions would take too much memory.
                variable.remember(homes, lambda one: [] if callable(one) else content(one))
                _in_decorators.append(variable)
            except MemoryError:
                _tables[variable] = _digest(value)
            except Exception:
                continue


def _parts_of(wrapper: FunctionType) -> list[Any]:
    return [wrapper.__code__, *gc.get_referents(*wrapper.__closure__ or ()), *vars(wrapper).values()]


def _is_changed(wrapper: FunctionType, first: list[Any]) -> bool:
    now = _parts_of(wrapper)
    # A wrapper with other code has compiled itself in its first call, as those of networkx do.
    return now[0] is first[0] and (len(now) != len(first) or not all(map(is_, now, first)))


def changes() -> list[tuple[str, str]]:
    """Returns the name of each changed variable, with the text of its loss."""
    problems = {
        "has changed, and is too large to carry": [
            one.name for one, first in _tables.items() if not first or first != _digest(one.initial)
        ],
        "has data in a decorator": [
            *(name for wrapper, (name, first) in _wrappers.items() if _is_changed(wrapper, first)),
            *(one.name for one in _in_decorators if any(one.changed_objects())),
        ],
        "is a function or class that a handler has replaced": [
            prefix + key for prefix, (values, code) in _code.items() for key in code if values.get(key) is not code[key]
        ],
    }
    return [(name, f"{plain_name(name)} {problem}") for problem, names in problems.items() for name in names]


def _digest(table: Any) -> int | None:
    """Returns a number that changes with the contents of a table, or None if these can't be read."""
    with suppress(ValueError, MemoryError):
        # The fast way for flat data. Version 2 of the format ignores the counts of references, but can't handle cycles.
        if {*map(type, gc.get_referents(table))}.issubset(ATOMS):
            return hash(marshal.dumps(table, 2))
    with suppress(Exception):
        result, seen, todo = 0, {}, [table]
        while todo:
            value = todo.pop()
            kind = shapes[type(value)].kind
            if LEAF < kind <= REMADE:
                _pinned[id(value)] = value
            result = hash((result, repr(value) if kind == LEAF else id(value if kind <= REMADE else type(value))))
            if kind > REMADE and id(value) not in seen:
                seen[id(value)] = value
                parts = content_of(value)
                todo += (*parts, len(parts))
        return result
    return None
