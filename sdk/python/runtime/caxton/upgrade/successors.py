"""Guesses the new name of what the new code lacks, for the `rename` line that a refusal offers."""

from collections.abc import Container, Iterator
from itertools import islice
from types import FunctionType
from typing import Any

from . import initial
from .files import mentioned
from .shapes import ABSENT, MAPPING, NAMED, OBJECT, entries_of, shapes, split
from .targets import field_in
from .variable import Variable

# Stand for the old value of a class and of a function.
ANY_CLASS, ANY_FUNCTION = object, lambda: None
# A variable with more fields is a table.
_FIELDS_MAX = 1000


def guess_successor(name: str, old: Any, old_names: Container[str]) -> str | None:
    """Looks for a field with this name in a new object, then for new variables of the same kind, then in all objects."""
    found = _candidates(name, old, old_names)
    return found[0] if len(found) == 1 and "." not in name else None


def may_have_successor(name: str, old: Any, old_names: Container[str], old_paths: Container[str]) -> bool:
    """Any new variable or field with data counts, because the value may have moved into it, or have got another type."""
    has_added = any(one.name not in old_names and shapes[type(one.initial)].kind != NAMED for one in initial.variables)
    has_field = name in mentioned or any(path not in old_paths or path.endswith(f".{name}") for path in first_fields())
    return has_added or has_field or bool(_candidates(name, old, old_names))


def has_only_new_constants(name: str, old: Any, old_names: Container[str]) -> bool:
    """Whether the new variables are all named like constants, and none is of the old one's kind."""
    added = [one.name for one in initial.variables if one.name not in old_names and shapes[type(one.initial)].kind != NAMED]
    return bool(added) and all(map(str.isupper, added)) and not _candidates(name, old, old_names)


def guess_new_field(old: Any, old_paths: Container[str]) -> str | None:
    """Looks only directly in the variables, because `rename` moves nothing deeper."""
    new = {path: value for path, value in first_fields().items() if path not in old_paths and path.count(".") == 1}
    found = [path for path, value in new.items() if _kind_of(value) is _kind_of(old)]
    return found[0] if len(found) == 1 else None


def first_fields() -> dict[str, Any]:
    """Returns the first values in the dicts and objects of the top level, by paths such as `state.ui.dark`."""
    return {path: value for one in initial.variables for path, value in islice(_fields_in(one), _FIELDS_MAX)}


def _fields_in(variable: Variable) -> Iterator[tuple[str, Any]]:
    spans = {id(value): slice(start, end) for value, start, end in variable.spans()}
    todo = [(variable.name, value) for value in variable.objects[:1]]
    for path, value in todo:
        shape = shapes[type(value)]
        if id(value) in spans and shape.kind in (MAPPING, OBJECT) and not shape.package and not shape.is_definition:
            attributes, items = split(variable.contents[spans.pop(id(value))])
            for key, part in (attributes | entries_of(items)).items():
                if type(key) is str:
                    todo.append((f"{path}.{key}", part))
                    yield todo[-1]


def _candidates(name: str, old: Any, old_names: Container[str]) -> list[str]:
    declared = [one for one in initial.variables if one.origin is None and "." not in one.name]
    added = [one for one in declared if one.name not in old_names]
    fields = {one: f"{one.name}.{name}" for one in declared if field_in(one.initial, name) is not ABSENT}
    alike = [one.name for one in added if _kind_of(one.initial) is _kind_of(old)]
    return [fields[one] for one in added if one in fields] or alike or [*fields.values()]


def _kind_of(value: Any) -> type:
    return type if isinstance(value, type) else FunctionType if shapes[type(value)].kind == NAMED else type(value)
