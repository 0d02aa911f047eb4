"""Finds the parts of variables that `keep` names, such as `state.items` or `state["items"][0]`."""

from collections.abc import Iterator
from itertools import product
from typing import Any

from .keys import name_of, without_file
from .old import Old
from .shapes import ABSENT, MAPPING, SEQUENCE, shapes
from .targets import field_in


def kept_names(keep: list[str], renames: list[dict[str, Any]]) -> list[str]:
    """Returns the names with dots instead of brackets, both before and after each rename."""
    names = [name_of(one.replace('"', "'")) for one in keep]
    for rename in renames:
        for name in dict.fromkeys(names):
            old = rename["from"]
            if ":" not in name or ":" not in old:
                name, old = without_file(name), without_file(old)
            if f"{name}.".startswith(f"{old}."):
                names.append(rename["to"] + name[len(old) :])
    return names


def kept_parts(keep: list[str], old: dict[str, Old], values: dict[str, Any]) -> Iterator[tuple[str, Any, tuple[int, str]]]:
    """Yields the name, value and slot of each part. An item of a list or tuple stands for the whole, which may be a variable."""
    for name, (key, value) in product(keep, values.items()):
        part = name if ":" in key else name.removeprefix(f"{old[key].file}:")
        if not part.startswith(f"{key}."):
            continue
        slot = id(None), key
        for step in part[len(key) + 1 :].split("."):
            shape, field = shapes[type(value)], field_in(value, step)
            if shape.base is tuple or (shape.kind == SEQUENCE and step.isdecimal()):
                break
            slot = id(value), f".{step}"
            is_numbered = field is ABSENT and shape.kind == MAPPING and step.isdecimal()
            key, value = f"{key}.{step}", dict.get(value, int(step), ABSENT) if is_numbered else field
        yield key, value, slot
