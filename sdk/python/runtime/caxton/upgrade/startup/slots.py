"""Finds slots by their names, and reads and fills their holders."""

from collections.abc import Container, Iterable
from functools import reduce
from itertools import islice
from operator import is_
from typing import Any

from .. import initial
from ..compare import slots_of
from ..shapes import (
    ABSENT,
    ATOMS,
    MAPPING,
    OBJECT,
    SET,
    add_items,
    attributes_of,
    content_of,
    fields_in,
    items_of,
    set_attribute,
    shapes,
    split,
)
from ..targets import Field, field_in
from ..variable import Variable

# The file and name of a variable, and the keys within it.
Name = tuple[Any, ...]
KEY_TYPES = (str, int)

# The values in a larger dict are rows, whose fields have no names.
_RECORD_KEYS_MAX = 100
_NESTED_MAX = 2000


class _Member(Field):
    __slots__ = ()

    def get(self) -> Any:
        return set.__contains__(self.holder, self.key) or ABSENT

    def put(self, value: Any) -> None:
        (set.discard if value is ABSENT else set.add)(self.holder, self.key)


class Slots:
    def __init__(self) -> None:
        self.variables: dict[Name, Variable] = {(one.file, one.name): one for one in initial.own_variables()}
        self.initial_ids = {id(value) for variable in initial.variables for value in variable.objects[:1]}

    def at(self, name: Name) -> Variable:
        variable = self.variables.get(name[:2]) or Variable("", "", {}, "")
        if len(name) == 2:
            return variable
        holder = reduce(field_in, name[2:-1], variable.get())
        return (_Member if shapes[type(holder)].kind == SET else Field)("", "", holder, name[-1])

    def initial_at(self, name: Name) -> Any:
        """Returns ABSENT also for a slot to which a handler has assigned its initial value."""
        return self.initial_slots(name[:-1]).get(name[-1], ABSENT) if len(name) > 2 else self.variables[name].initial

    def initial_slots(self, name: Name) -> dict[Any, Any]:
        variable, value = self.variables[name[:2]], self.initial_at(name)
        content = next((variable.contents[start:end] for one, start, end in variable.spans() if one is value), None)
        return slots_of(value, content) if content else {}

    def holders(self, known: Iterable[Name]) -> dict[Name, Any]:
        """Returns the collections and objects to watch. Those of known slots come first, so that no alias renames them."""
        names = dict.fromkeys([*(name[:end] for name in known for end in range(2, len(name) + 1)), *self.variables])
        todo = [(name, self.at(name).get()) for name in names]
        found: dict[int, tuple[Name, Any]] = {}
        for name, value in todo:
            if id(value) not in found and _is_fillable(value):
                found[id(value)] = name, value
                has_fields = is_holder(value) and shapes[type(value)].kind <= MAPPING
                if has_fields and len(fields := dict.items(fields_in(value))) <= _RECORD_KEYS_MAX:
                    parts = (((*name, key), part) for key, part in fields if type(key) in KEY_TYPES and type(part) not in ATOMS)
                    todo += islice(parts, len(names) + _NESTED_MAX - len(todo))
        return dict(found.values())


def is_holder(value: Any) -> bool:
    """Whether its slots can be assigned one by one. Those in the object of a package depend on each other."""
    return _is_fillable(value) and not shapes[type(value)].package


def _is_fillable(value: Any) -> bool:
    shape = shapes[type(value)]
    return shape.kind >= OBJECT and value is not ABSENT and not shape.is_definition


def copy_parts(start: Any) -> list[tuple[Any, list[Any]]]:
    """Returns the objects in which a collection with attributes keeps its items, each with its content."""
    seen = {id(start), *Slots().initial_ids}
    found = [(start, content_of(start))] if _is_fillable(start) and attributes_of(start).keys() - {"default_factory"} else []
    for _, content in found:
        for part in content:
            if type(part) not in ATOMS and id(part) not in seen and _is_fillable(part):
                seen.add(id(part))
                found.append((part, content_of(part)))
    return found


def refill_parts(parts: list[tuple[Any, list[Any]]]) -> None:
    for part, content in parts:
        if len(now := content_of(part)) != len(content) or not all(map(is_, now, content)):
            attributes, items = split(content)
            for name, value in attributes.items():
                set_attribute(part, name, value)
            if shapes[type(part)].kind > OBJECT:
                shapes[type(part)].base.clear(part)
                add_items(part, items)


def is_within(name: Name, outer: Container[Name]) -> bool:
    return any(name[:end] in outer for end in range(2, len(name) + 1))


def copy_of(holder: Any) -> Any:
    """Returns a list for a sequence. Returns a dict for any other holder, with True for each member of a set."""
    shape = shapes[type(holder)]
    if shape.kind <= MAPPING:
        return dict(shape.base.items(holder) if shape.kind == MAPPING else fields_in(holder))
    return dict.fromkeys(items_of(holder), True) if shape.kind == SET else [*items_of(holder)]


def refill(holder: Any, copy: Any) -> None:
    """Takes a result of `copy_of`. An object keeps its other attributes."""
    shape = shapes[type(holder)]
    if shape.kind == OBJECT:
        for name, value in copy.items():
            set_attribute(holder, name, value)
    else:
        shape.base.clear(holder)
        add_items(holder, [*copy, *copy.values()] if shape.kind == MAPPING else [*copy])
