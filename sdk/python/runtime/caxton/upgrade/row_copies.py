"""Keeps a copy of a first row, as after `history = deepcopy(FIRST)`, apart from the row itself.

An upgrade recognises such a copy by the identity of its texts. So the copy needs the texts of each new version.
"""

from collections import deque
from collections.abc import Callable, Container
from itertools import chain, repeat
from typing import Any

from .compare import is_equal
from .shapes import (
    ABSENT,
    MAPPING,
    NAMED,
    OBJECT,
    SET,
    add_items,
    attributes_of,
    compose,
    items_of,
    set_attribute,
    shapes,
)

# Gets a part of one object, and the part of another in the same slot or ABSENT. Returns the value for that slot.
Choice = Callable[[Any, Any], Any]


def share_texts(copy: Any, row: Any, firsts: Container[int]) -> Any:
    """Gives a copy the equal plain values of the new row, and returns it. `firsts` has the ids of objects to leave alone."""
    todo: list[tuple[Any, Any]] = []
    seen: set[int] = set()

    def choose(part: Any, new: Any) -> Any:
        if shapes[type(new)].kind <= NAMED:
            return new if is_equal(part, new) else part
        if _is_copy(part, new, firsts) and id(part) not in seen:
            if isinstance(part, tuple):
                return compose(type(part), _chosen_items(part, new, choose))
            seen.add(id(part))
            todo.append((part, new))
        return part

    result = choose(copy, row)
    for part, new in todo:
        _copy_slots(part, part, new, choose)
    return result


def copy_like(copy: Any, row: Any, firsts: Container[int]) -> Any:
    """Copies an edited row to the depth to which `copy` has copied the old one. Runs no code of the author."""
    todo: list[tuple[Any, Any]] = []
    made: dict[int, Any] = {}

    def choose(new: Any, part: Any) -> Any:
        if _is_copy(part, new, firsts) and id(new) not in made:
            if isinstance(new, tuple):
                return compose(type(new), _chosen_items(new, part, choose))
            made[id(new)] = shapes[type(new)].base.__new__(type(new))
            if isinstance(new, deque):
                deque.__init__(made[id(new)], (), new.maxlen)
            todo.append((new, part))
        return made.get(id(new), new)

    result = choose(row, copy)
    for new, part in todo:
        _copy_slots(made[id(new)], new, part, choose)
    return result


def _is_copy(value: Any, new: Any, firsts: Container[int]) -> bool:
    is_copyable = shapes[type(new)].kind >= OBJECT or shapes[type(new)].base is tuple
    return is_copyable and value is not new and type(value) is type(new) and id(value) not in firsts


def _copy_slots(target: Any, source: Any, other: Any, choose: Choice) -> None:
    """Gives `target` the slots of `source`, which may be the same object."""
    shape, attributes = shapes[type(source)], attributes_of(other)
    for name, part in [*attributes_of(source).items()]:
        set_attribute(target, name, choose(part, attributes.get(name, ABSENT)))
    if shape.kind > OBJECT:
        items = _chosen_items(source, other, choose)
        shape.base.clear(target)
        add_items(target, items)


def _chosen_items(source: Any, other: Any, choose: Choice) -> list[Any]:
    shape = shapes[type(source)]
    others = [] if shape.kind == SET else [*items_of(other)]
    if shape.kind == MAPPING:
        keys, own = {key: key for key in dict.keys(other) if shapes[type(key)].kind <= NAMED}, [*shape.base.keys(source)]
        others = [keys.get(key, ABSENT) for key in own] + [dict.get(other, key, ABSENT) for key in own]
    return [*map(choose, items_of(source), chain(others, repeat(ABSENT)))]
