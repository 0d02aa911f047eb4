"""Finds the parts of variables that `keep` names, and the shared objects that it shields with them."""

from collections.abc import Iterator
from itertools import product
from typing import Any

from .compare import Base
from .constants import first_objects
from .keys import last_name, name_of
from .mutations import changed_names, may_be_changed, names_in
from .old import Old
from .shapes import ABSENT, MAPPING, SEQUENCE, SET, shapes
from .targets import field_in
from .written import Slot, find_written, names_for

_FILE_END = ".py:"


def kept_names(keep: list[str], renames: list[dict[str, Any]]) -> list[str]:
    """Returns the names with dots instead of brackets, both before and after each rename."""
    names = [name_of(one.replace('"', "'")) for one in keep]
    for rename in renames:
        for name in dict.fromkeys(names):
            old, new = rename["from"], rename["to"]
            if _FILE_END not in name or _FILE_END not in old:
                name, old = name.rpartition(_FILE_END)[2], old.rpartition(_FILE_END)[2]
            owner, _, field = old.rpartition(".")
            if f"{name}.".startswith(f"{old}."):
                names.append(new + name[len(old) :])
            elif (owner == "*" or owner[:1].isupper()) and f".{field}." in f"{name}.":
                # A name does not show the classes on its way, so the rename of a class's field applies to any object.
                names.append(f"{name}.".replace(f".{field}.", f".{last_name(new)}.", 1)[:-1])
    return names


def kept_parts(keep: list[str], old: dict[str, Old], values: dict[str, Any]) -> Iterator[tuple[str, Any, tuple[int, str]]]:
    """Yields the name, value and slot of each part. An item of a list or tuple stands for the whole, which may be a variable."""
    for name, (key, value) in product(keep, values.items()):
        part = name if ":" in key else name.removeprefix(f"{old[key].file}:")
        if not part.startswith(f"{key}."):
            continue
        slot, steps = (id(None), key), part[len(key) + 1 :].split(".")
        while steps:
            # A key may contain dots, as `gpt-4.1` does.
            count = max([1, *(n for n in range(2, len(steps) + 1) if field_in(value, ".".join(steps[:n])) is not ABSENT)])
            step, steps = ".".join(steps[:count]), steps[count:]
            shape, field = shapes[type(value)], field_in(value, step)
            if shape.base is tuple or (shape.kind == SEQUENCE and step.isdecimal()):
                break
            slot = id(value), f".{step}"
            is_numbered = field is ABSENT and shape.kind == MAPPING and step.isdecimal()
            key, value = f"{key}.{step}", dict.get(value, int(step), ABSENT) if is_numbered else field
        yield key, value, slot


def pinned_objects(base: Base, kept: dict[str, Any], firsts: dict[str, Any], homes: Iterator[tuple[Any, str, str]]) -> set[int]:
    """Returns the ids of the first objects that kept variables refer to, and that handlers may change through them.

    These are the values of the variables themselves, rows that have data or that the code changes, and the rows of tables with
    data that handlers have stored."""
    if not kept:
        return set()
    stored: dict[int, set[str]] = {}
    # A dict or set would not find the constant by a copy.
    keys: set[int] = set()

    def note(slot: Slot) -> str:
        key = slot.value if shapes[type(slot.holder)].kind == SET else slot.key
        if id(key) in base.objects:
            keys.add(id(key))
        if id(slot.value) in base.objects:
            stored.setdefault(id(slot.value), set()).update(names_for(slot))
        return ""

    for key, value in kept.items():
        find_written(base, key, value, value, note)
    with_data = {key: first for key, first in firsts.items() if not base.same(first, first)}
    live = {id(value) for value, _, _ in first_objects(base, with_data) if id(value) in stored}
    # The top level may share a part of a kept value with another variable.
    for value, _, path in first_objects(base, kept):
        stored.setdefault(id(value), names_in(path))
        live.update([id(value)] if id(value) in base.shared and not base.same(value, value) else ())
    changed = changed_names()
    rows = ((value, path) for value, _, path in homes if id(value) in stored)
    live.update(id(value) for value, path in rows if may_be_changed(value, stored[id(value)] | names_in(path), changed))
    return live | keys | {*map(id, kept.values())}
