"""Tells to which variable a first object belongs. References that handlers have stored follow a dropped one."""

from collections import deque
from collections.abc import Iterator
from typing import Any

from .compare import Base, has_parts
from .pairs import attribute_step, entry_step
from .shapes import ABSENT, MAPPING, content_of, entries_of, shapes, split


def first_objects(base: Base, firsts: dict[str, Any]) -> Iterator[tuple[Any, str, str]]:
    """Takes the old first values by name. Yields each object with the nearest variable that leads to it, and its path."""
    seen: set[int] = set()
    todo = deque((value, name, name) for name, value in firsts.items())
    while todo:
        value, name, path = todo.popleft()
        if id(value) in base.objects and id(value) not in seen:
            seen.add(id(value))
            yield value, name, path
            todo += ((part, name, path + step) for step, part in _parts(value, base.content(value)) if id(part) in base.objects)


def edited_step(base: Base, old: Any, new: Any) -> str:
    """Returns the step to an edited part, or "". Plain parts come first: an object may only lead back to this one."""
    now, after = dict(_parts(old, content_of(old))), dict(_parts(new, content_of(new)))
    for step, first in sorted(_parts(old, base.content(old)), key=lambda part: has_parts(part[1])):
        if base.is_unwritten(now.get(step, ABSENT), first) and base.would_change(first, after.get(step, ABSENT), may_gain=True):
            return step
    return ""


def _parts(value: Any, content: list[Any]) -> Iterator[tuple[str, Any]]:
    attributes, items = split(content)
    yield from ((attribute_step(name), part) for name, part in attributes.items())
    entries = entries_of(items).items() if shapes[type(value)].kind == MAPPING else enumerate(items)
    yield from ((entry_step(key), part) for key, part in entries)
