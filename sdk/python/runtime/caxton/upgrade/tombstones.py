"""Remembers deleted first keys, attributes and items while the actor runs a version without them. A later one may have them.

Also remembers that handlers have reordered a dict, which the first order of a version may hide.
"""

from typing import Any

from .classes import Missing
from .shapes import ATOMS, MAPPING, NAMED, SEQUENCE, attributes_of, is_hashed, shapes, split
from .variable import Variable, as_assigned, written_objects

# The keys, members or items, by the id of a first dict, set or list.
_deleted: dict[int, list[Any]] = {}
# The names of attributes, by the id of a first object.
_deleted_attributes: dict[int, list[Any]] = {}
# Ids of the first dicts whose order of keys is the handlers'.
reordered: set[int] = set()


def remember_deleted(first: Any, key: Any, is_attribute: bool = False) -> None:
    """Only a key with a value or a name can be in a later version. A `Missing` has a name, such as that of an enum's member."""
    if is_attribute and key.strip():
        _deleted_attributes.setdefault(id(first), []).append(key)
    elif not is_attribute and (is_hashed(type(key)) or type(key) is Missing or shapes[type(key)].kind == NAMED):
        _deleted.setdefault(id(first), []).append(key)


def remember_items(first: Any, items: list[Any]) -> None:
    """Takes an empty first list, which has no item to mark as written, and the first items of the version before."""
    # An object would bring its class along, which a later version may lack.
    _deleted[id(first)] = [as_assigned(item if type(item) in ATOMS else None) for item in items]


def remember_order(first: Any) -> None:
    reordered.add(id(first))
    written_objects.add(id(first))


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
        shape = shapes[type(value)]
        keys = [key for key in _deleted.get(id(value), ()) if shape.kind == SEQUENCE or not shape.base.__contains__(value, key)]
        if keys and shape.kind == MAPPING:
            values_at = (1 + 2 * content[0] + len(content)) // 2
            content = [*content[:values_at], *keys, *content[values_at:], *(None for _ in keys)]
        else:
            content += keys
        contents += (len(content), *content)
    variable.contents = contents
