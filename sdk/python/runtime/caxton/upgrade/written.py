"""Goes through the values that handlers have stored in a variable, before the merge."""

import gc
from collections.abc import Callable, Iterator
from itertools import chain
from typing import Any, NamedTuple

from .compare import Base, has_parts
from .keys import last_name
from .pairs import attribute_step, entry_step
from .shapes import ABSENT, FUNCTIONS, MAPPING, OPAQUE, SET, attributes_of, entries_of, items_of, shapes, split

# How a holder has a value.
VARIABLE, ATTRIBUTE, ENTRY, ITEM, KEY = range(5)
_STEPS_SHOWN = 12


class Slot(NamedTuple):
    holder: Any
    # The names under which code may reach the holder. `rows[]` stands for an item of `rows`.
    names: tuple[str, ...]
    kind: int
    key: Any
    value: Any


def find_written(base: Base, name: str, value: Any, first: Any, judge: Callable[[Slot], str]) -> tuple[str, str] | None:
    """Returns the path of the first value for which `judge` returns a text, with that text."""
    seen: set[tuple[int, tuple[str, ...]]] = set()
    path: list[Slot] = []
    levels = [iter([(Slot(None, tuple(name.split(".")[-2:-1]), VARIABLE, last_name(name), value), first)])]
    while levels:
        for slot, before in levels[-1]:
            if not base.is_unwritten(slot.value, before) and (text := judge(slot)):
                return name + "".join(map(_step, [*path, slot][:_STEPS_SHOWN])), text
            if shapes[type(slot.value)].kind > OPAQUE and has_parts(slot.value) and type(slot.value) not in FUNCTIONS:
                key = id(slot.value), names_for(slot)
                if key not in seen:
                    # An untracked object is in no cycle.
                    seen.update([key] * gc.is_tracked(slot.value))
                    path.append(slot)
                    levels.append(_slots(base, slot.value, key[1]))
                    break
        else:
            levels.pop()
            del path[-1:]
    return None


def _slots(base: Base, holder: Any, names: tuple[str, ...]) -> Iterator[tuple[Slot, Any]]:
    """Yields each slot with its first value."""
    shape = shapes[type(holder)]
    attributes, items = split(base.content(holder) if id(holder) in base.objects else [0])
    for key, value in attributes_of(holder).items():
        yield Slot(holder, names, ATTRIBUTE, key, value), attributes.get(key, ABSENT)
    if shape.kind == MAPPING:
        entries = entries_of(items)
        for key, value in dict.items(holder):
            yield Slot(holder, names, KEY, key, key), key if key in entries else ABSENT
            yield Slot(holder, names, ENTRY, key, value), entries.get(key, ABSENT)
    elif shape.kind == SET:
        members = {*items}
        yield from ((Slot(holder, names, ITEM, ABSENT, one), one if one in members else ABSENT) for one in items_of(holder))
    else:
        fields = getattr(type(holder), "_fields", ()) if shape.base is tuple else ()
        firsts = chain(items, iter(lambda: ABSENT, None))
        for at, (value, first) in enumerate(zip(items_of(holder), firsts, strict=False)):
            yield Slot(holder, names, ATTRIBUTE if fields else ITEM, fields[at] if fields else at, value), first


def names_for(slot: Slot) -> tuple[str, ...]:
    shape = shapes[type(slot.holder)]
    if shape.package or shape.is_definition:
        return ()
    if slot.kind in (VARIABLE, ATTRIBUTE):
        return (slot.key,)
    of_items = tuple(f"{name}[]" for name in slot.names if not name.endswith("[][]"))
    # The code may spell a key out, or compute it.
    return (slot.key, *of_items) if slot.kind == ENTRY and type(slot.key) is str else of_items


def _step(slot: Slot) -> str:
    return "" if slot.kind == VARIABLE else attribute_step(slot.key) if slot.kind == ATTRIBUTE else entry_step(slot.key)
