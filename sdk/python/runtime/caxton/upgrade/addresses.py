"""Finds keys that are results of `id`. The objects have other ids in the new version, so such a key would find nothing."""

import gc
from collections.abc import Iterator
from types import FunctionType
from typing import Any

from .classes import Missing
from .files import code_lists, files, instructions
from .shapes import ATOMS, MAPPING, OPAQUE, SET, add_items, items_of, shapes
from .variable import Variable

# Objects are aligned, and the memory has 32 bits.
_ADDRESSES = range(1024, 1 << 32, 4)
_WITHOUT_IDENTITY = ATOMS - {str, bytes}


def replace_ids(variables: list[Variable]) -> list[Variable]:
    """Call it before an export. Returns the variables with such keys, which then are the new ids for a migration to read."""
    if not _uses_id():
        return []
    objects: dict[int, Any] = {}
    holders = [(variable, one) for variable in variables for one in _collections(variable.get(), objects)]
    found: dict[Variable, None] = {}
    for variable, holder in holders:
        items = [*items_of(holder)]
        count = shapes[type(holder)].base.__len__(holder)
        positions = _positions_of_ids(items[:count], objects)
        for at in positions:
            items[at] = Missing(["call", id, objects[items[at]]], "")
        if positions:
            found[variable] = None
            shapes[type(holder)].base.clear(holder)
            add_items(holder, items)
    return [*found]


def _positions_of_ids(keys: list[Any], objects: dict[int, Any]) -> list[int]:
    """Among many ordinary numbers, some equal an address by chance. The id of a dead object finds nothing in any version."""
    numbers = {at: key for at, key in enumerate(keys) if type(key) is int}
    positions = [at for at, key in numbers.items() if key in objects]
    are_plausible = all(key in _ADDRESSES for key in numbers.values())
    return positions if are_plausible else []


def _uses_id() -> bool:
    codes = (code for file in files.values() for code in code_lists[file.module.__name__] if "id" in code.co_names)
    return any(
        operation == "LOAD_GLOBAL" and code.co_names[argument >> 1] == "id"
        for code in codes
        for _, operation, argument in instructions(code)
    )


def _collections(start: Any, seen: dict[int, Any]) -> Iterator[Any]:
    """Yields the dicts and sets in a value, and adds all its objects to `seen`."""
    todo = [start]
    while todo:
        value = todo.pop()
        if type(value) in _WITHOUT_IDENTITY or id(value) in seen:
            continue
        seen[id(value)] = value
        shape = shapes[type(value)]
        if shape.kind in (MAPPING, SET):
            yield value
        if type(value) is FunctionType:
            todo += value.__closure__ or ()
        # Packages use ids for caches. A task leads to the whole runtime.
        elif shape.kind > OPAQUE and not shape.is_definition:
            todo += gc.get_referents(value)
