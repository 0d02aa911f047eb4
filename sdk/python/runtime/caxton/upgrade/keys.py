"""Renames and drops single keys and attributes inside a variable. `state["tasks"][0].done` has the name `state.tasks.0.done`."""

from itertools import chain
from typing import Any

from .compare import Base, has_parts
from .shapes import (
    ABSENT,
    ATOMS,
    MAPPING,
    OBJECT,
    OPAQUE,
    SEQUENCE,
    add_items,
    attributes_of,
    content_of,
    entries_of,
    fields_in,
    items_of,
    set_attribute,
    shapes,
    split,
)


def name_of(path: str) -> str:
    return path.replace("['", ".").replace("']", "").replace("[", ".").replace("]", "")


def is_within(path: str, part: str) -> bool:
    """Takes a part with a final dot. A dot inside a key, as in `gpt-4.1`, does not end a step."""
    if not f"{name_of(path)}.".startswith(part):
        return False
    masked = "'".join(text.replace(".", " ") if at % 2 else text for at, text in enumerate(path.split("'")))
    return f"{name_of(masked)}."[len(part) - 1] == "."


def without_file(key: Any) -> str:
    return str(key).rpartition(":")[2]


def last_name(name: str) -> str:
    """Returns `turns` for `chat.py:Chat.turns`."""
    return name.replace(":", ".").rpartition(".")[2]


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
    ours = fields_in(value)
    if old in ours or old in fields:
        if new is None or not (new in ours or new in fields):
            for one in {id(value): value, id(initial): initial}.values():
                _move(one, old, new)
            if shape.kind == MAPPING:
                items = _with_key(entries, old, new) if old in entries else items
            elif (first := attributes.pop(old, ABSENT)) is not ABSENT and new is not None:
                attributes[new] = first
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


def move_everywhere(
    base: Base, roots: dict[str, list[Any]], old: str, new: str | None, literals: list[set[str]]
) -> dict[str, str]:
    """Renames or drops a key in all dicts that these variables reach. Returns a problem for each variable with a dict that has
    both keys, or the keys of one of the `literals`."""
    seen: set[int] = set()
    refused: dict[str, str] = {}
    for name, todo in roots.items():
        while todo:
            value = todo.pop()
            kind = shapes[type(value)].kind
            if kind <= OPAQUE or id(value) in seen or not has_parts(value) or shapes[type(value)].is_definition:
                continue
            seen.add(id(value))
            is_first = id(value) in base.objects
            content = base.content(value) if is_first else []
            todo += [part for part in chain(content, content_of(value)) if type(part) not in ATOMS]
            if kind != MAPPING:
                continue
            if dict.__contains__(value, old) and new is not None and dict.__contains__(value, new):
                refused[name] = f"with both keys {old} and {new}"
                continue
            if dict.keys(value) in literals:
                refused[name] = f"whose key {old} the new code still uses, so the rename reaches too far"
            if is_first:
                attributes, items = split(content)
                if old in (entries := entries_of(items)):
                    base.replace(value, [len(attributes), *attributes, *attributes.values(), *_with_key(entries, old, new)])
            _move(value, old, new)
    return refused


def _with_key(entries: dict[Any, Any], old: str, new: str | None) -> list[Any]:
    """Returns the items of a mapping. The new key has the position of the old one."""
    if new is None:
        del entries[old]
    return [*(new if type(key) is str and key == old else key for key in entries), *entries.values()]


def _move(holder: Any, old: str, new: str | None) -> None:
    shape = shapes[type(holder)]
    if shape.kind == MAPPING:
        if new is None:
            shape.base.pop(holder, old, None)
        elif dict.__contains__(holder, old):
            items = _with_key(entries_of([*items_of(holder)]), old, new)
            shape.base.clear(holder)
            add_items(holder, items)
    elif (value := attributes_of(holder).get(old, ABSENT)) is not ABSENT:
        set_attribute(holder, old, ABSENT)
        if new is not None:
            set_attribute(holder, new, value)
