"""Renames and drops single keys and attributes inside a variable. `state["tasks"][0].done` has the name `state.tasks.0.done`."""

from typing import Any

from .compare import Base
from .shapes import ABSENT, ATOMS, MAPPING, OBJECT, SEQUENCE, attributes_of, entries_of, set_attribute, shapes, split


def name_of(path: str) -> str:
    return path.replace("['", ".").replace("']", "").replace("[", ".").replace("]", "")


def is_one_value(one: Any, other: Any) -> bool:
    """Runs no code of the author."""
    return one is other or (type(one) is type(other) and type(one) in ATOMS and bool(one == other))


def move_key(base: Base, value: Any, initial: Any, old: str, new: str | None) -> bool:
    """Changes the actor's value and the old initial one alike. The names are without the variable's. None drops.

    Returns False if the new name is taken, and the actor has data under one of the two."""
    shape = shapes[type(initial)]
    has_parts = shape.kind in (OBJECT, MAPPING, SEQUENCE) or shape.base is tuple
    if not has_parts or shapes[type(value)].kind != shape.kind:
        return True
    attributes, items = split(base.content(initial))
    entries = entries_of(items) if shape.kind == MAPPING else dict(enumerate(items))
    fields = entries if shape.kind == MAPPING else attributes
    ours: Any = value if shape.kind == MAPPING else attributes_of(value)
    if old in ours or old in fields:
        if new is None or not (new in ours or new in fields):
            for one in {id(value): value, id(initial): initial}.values():
                _move(one, old, new)
            first = fields.pop(old, ABSENT)
            fields.update({} if new is None or first is ABSENT else {new: first})
            items = [*entries, *entries.values()] if shape.kind == MAPPING else items
            base.replace(initial, [len(attributes), *attributes, *attributes.values(), *items])
            return True
        is_unchanged = all(base.same(ours.get(key, ABSENT), fields.get(key, ABSENT)) for key in (old, new))
        return is_unchanged or is_one_value(ours.get(old), ours.get(new))
    if shape.kind not in (MAPPING, OBJECT):
        ours = dict(ours) | dict(zip(entries, shape.base.__iter__(value), strict=False))
    moved = True
    for key, part in (attributes | entries).items():
        start = f"{key}."
        if old.startswith(start) and (new or old).startswith(start) and key in ours:
            moved &= move_key(base, ours[key], part, old.removeprefix(start), new and new.removeprefix(start))
    return moved


def _move(holder: Any, old: str, new: str | None) -> None:
    shape = shapes[type(holder)]
    if shape.kind == MAPPING:
        value = shape.base.pop(holder, old, ABSENT)
        if new is not None and value is not ABSENT:
            shape.base.__setitem__(holder, new, value)
    elif (value := attributes_of(holder).get(old, ABSENT)) is not ABSENT:
        set_attribute(holder, old, ABSENT)
        if new is not None:
            set_attribute(holder, new, value)
