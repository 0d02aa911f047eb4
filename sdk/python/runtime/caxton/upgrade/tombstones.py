"""Remembers deleted first keys and attributes while the actor runs a version without them. A later one may have them again."""

from typing import Any

from .classes import Missing
from .shapes import MAPPING, NAMED, attributes_of, is_hashed, shapes, split
from .variable import Variable

# The keys or members, by the id of a first dict or set.
_deleted: dict[int, list[Any]] = {}
# The names of attributes, by the id of a first object.
_deleted_attributes: dict[int, list[Any]] = {}


def remember_deleted(first: Any, key: Any, is_attribute: bool = False) -> None:
    """Only a key with a value or a name can be in a later version. A `Missing` has a name, such as that of an enum's member."""
    if is_attribute and key.strip():
        _deleted_attributes.setdefault(id(first), []).append(key)
    elif not is_attribute and (is_hashed(type(key)) or type(key) is Missing or shapes[type(key)].kind == NAMED):
        _deleted.setdefault(id(first), []).append(key)


def add_to_first_contents(variable: Variable) -> None:
    """Call it before an export. Each key that is still absent then counts as a first key that a handler has deleted."""
    if (_deleted.keys() | _deleted_attributes.keys()).isdisjoint(map(id, variable.objects)):
        return
    contents: list[Any] = []
    for value, start, end in variable.spans():
        content = variable.contents[start:end]
        if names := [name for name in _deleted_attributes.get(id(value), ()) if name not in attributes_of(value)]:
            attributes, items = split(content)
            attributes |= dict.fromkeys(names)
            content = [len(attributes), *attributes, *attributes.values(), *items]
        keys = [key for key in _deleted.get(id(value), ()) if not shapes[type(value)].base.__contains__(value, key)]
        if keys and shapes[type(value)].kind == MAPPING:
            values_at = (1 + 2 * content[0] + len(content)) // 2
            content = [*content[:values_at], *keys, *content[values_at:], *(None for _ in keys)]
        else:
            content += keys
        contents += (len(content), *content)
    variable.contents = contents
