"""Guesses the new name of what the new code lacks, for the `rename` line that a refusal offers."""

from collections.abc import Container
from types import FunctionType
from typing import Any

from . import initial
from .shapes import ABSENT, NAMED, shapes
from .targets import field_in

# Stand for the old value of a class and of a function.
ANY_CLASS, ANY_FUNCTION = object, lambda: None


def guess_successor(name: str, old: Any, old_names: Container[str]) -> str | None:
    """Looks for a field with this name in a new object, then for new variables of the same kind, then in all objects."""
    found = _candidates(name, old, old_names)
    return found[0] if len(found) == 1 and "." not in name else None


def may_have_successor(name: str, old: Any, old_names: Container[str]) -> bool:
    """Any new variable with data counts, because the value may have moved into it, or have got another type."""
    has_added = any(one.name not in old_names and shapes[type(one.initial)].kind != NAMED for one in initial.variables)
    return has_added or bool(_candidates(name, old, old_names))


def _candidates(name: str, old: Any, old_names: Container[str]) -> list[str]:
    declared = [one for one in initial.variables if one.origin is None and "." not in one.name]
    added = [one for one in declared if one.name not in old_names]
    fields = {one: f"{one.name}.{name}" for one in declared if field_in(one.initial, name) is not ABSENT}
    alike = [one.name for one in added if _kind_of(one.initial) is _kind_of(old)]
    return [fields[one] for one in added if one in fields] or alike or [*fields.values()]


def _kind_of(value: Any) -> type:
    return type if isinstance(value, type) else FunctionType if shapes[type(value)].kind == NAMED else type(value)
