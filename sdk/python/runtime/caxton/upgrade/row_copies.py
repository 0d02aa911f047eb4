"""Keeps a handler's copy of a first row, as after `history = deepcopy(FIRST)`, apart from the row itself.

An upgrade recognises such a copy by the identity of its texts. So the copy needs the texts of each new version.
"""

from collections.abc import Callable, Container
from typing import Any

from .compare import is_equal
from .shapes import (
    ABSENT,
    MAPPING,
    OBJECT,
    SEQUENCE,
    add_items,
    attributes_of,
    is_immutable,
    items_of,
    set_attribute,
    shapes,
)


def share_texts(copy: Any, row: Any, firsts: Container[int]) -> None:
    """Replaces the immutable parts of a copy with the equal ones of the new row. `firsts` has the ids of the old first objects."""
    todo, seen = [(copy, row)], {id(copy)}

    def choose(part: Any, new: Any) -> Any:
        if is_immutable(new):
            return new if is_equal(part, new) else part
        if id(part) not in seen:
            seen.add(id(part))
            todo.append((part, new))
        return part

    for one, new in todo:
        if _is_copy(one, new, firsts):
            _replace_parts(one, new, choose)


def copy_like(copy: Any, row: Any, firsts: Container[int]) -> Any:
    """Copies an edited row to the depth to which the handler has copied the old one."""
    from copy import copy as shallow_copy

    made: dict[int, Any] = {}

    def choose(new: Any, part: Any) -> Any:
        if id(new) not in made and _is_copy(part, new, firsts):
            made[id(new)] = shallow_copy(new)
            _replace_parts(made[id(new)], part, choose)
        return made.get(id(new), new)

    return choose(row, copy)


def _is_copy(value: Any, new: Any, firsts: Container[int]) -> bool:
    return value is not new and type(value) is type(new) and shapes[type(new)].kind >= OBJECT and id(value) not in firsts


def _replace_parts(target: Any, other: Any, choose: Callable[[Any, Any], Any]) -> None:
    """`choose` gets each part of `target`, and the part of `other` in the same slot or ABSENT."""
    shape, attributes = shapes[type(target)], attributes_of(other)
    for name, part in [*attributes_of(target).items()]:
        if (new := choose(part, attributes.get(name, ABSENT))) is not part:
            set_attribute(target, name, new)
    if shape.kind == MAPPING:
        keys, own = {key: key for key in dict.keys(other)}, [*shape.base.keys(target)]
        others = [keys.get(key, ABSENT) for key in own] + [dict.get(other, key, ABSENT) for key in own]
    elif shape.kind == SEQUENCE:
        others = [*items_of(other), *[ABSENT] * shape.base.__len__(target)]
    else:
        return
    items = [*map(choose, items_of(target), others)]
    shape.base.clear(target)
    add_items(target, items)
