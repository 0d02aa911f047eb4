"""Compares values with the old code's initial values."""

from collections.abc import Iterable
from typing import Any

from .classes import Missing
from .shapes import ABSENT, ATOMS, COMPOSITE, LEAF, OBJECT, OPAQUE, SET, content_of, shapes, split

# Items of longer lists are matched only by their positions.
_COMPARISONS_MAX = 10_000


class Base:
    """The old initial values. Their objects are the actor's, so this keeps the contents that they had."""

    def __init__(self, values: Iterable[Any], changed: dict[int, list[Any]], may_change: bool) -> None:
        """`changed` has the initial contents by the ids of the objects. With `may_change`, the others are copied."""
        self._changed = changed
        self.may_change = may_change
        self._copies: dict[int, list[Any]] = {}
        self.objects: dict[int, Any] = {}
        todo = [*values]
        while todo:
            value = todo.pop()
            if shapes[type(value)].kind >= COMPOSITE and id(value) not in self.objects and _has_parts(value):
                content = changed.get(id(value)) or content_of(value)
                self.objects[id(value)] = value
                if may_change:
                    self._copies[id(value)] = content
                todo += [part for part in content if type(part) not in ATOMS]

    def content(self, value: Any) -> list[Any]:
        return self._changed.get(id(value)) or self._copies.get(id(value)) or content_of(value)

    def replace(self, value: Any, content: list[Any]) -> None:
        self._changed[id(value)] = content

    def is_constant_row(self, value: Any) -> bool:
        """Whether an initial object is unchanged and has only numbers and texts."""
        return id(value) not in self._changed and ATOMS.issuperset(map(type, self.content(value))) and self.same(value, value)

    def same(self, value: Any, base: Any) -> bool:
        """Whether a value is what an initial value was."""
        seen = set()
        todo = [(value, base)]
        while todo:
            one, other = todo.pop()
            shape = shapes[type(one)]
            if type(one) is not type(other):
                return False
            if shape.kind <= OPAQUE or not _has_parts(one):
                if id(other) in self._changed or (one is not other and not _equal(one, other, shape.kind)):
                    return False
            elif (id(one), id(other)) not in seen:
                seen.add((id(one), id(other)))
                before = self.content(other)
                if shape.kind > OBJECT and len(before) < shape.base.__len__(one):
                    return False
                parts = _paired(shape.kind == SET or shape.base is frozenset, content_of(one), before)
                if parts is None:
                    return False
                todo += parts
        return True


def _has_parts(value: Any) -> bool:
    return type(value) is not Missing and type(value) is not object


def _equal(one: Any, other: Any, kind: int) -> bool:
    # The texts tell 1.0 from 1.00, and two time zones apart.
    return kind == LEAF and one is not ABSENT and (one == other if type(one) in ATOMS else repr(one) == repr(other))


def _paired(is_set: bool, now: list[Any], before: list[Any]) -> list[tuple[Any, Any]] | None:
    """Returns the parts to compare, or None if two contents differ anyway."""
    (attributes, items), (old_attributes, old_items) = split(now), split(before)
    if attributes.keys() != old_attributes.keys() or len(items) != len(old_items):
        return None
    parts = [(value, old_attributes[name]) for name, value in attributes.items()]
    if is_set:
        return parts if {*items} == {*old_items} else None
    return parts + [*zip(items, old_items, strict=True)]


def match_items(base: Base, old: list[Any], new: list[Any]) -> dict[int, int]:
    """Returns the position in the new initial list of each old item that is still there, as it was or edited."""
    matches = {at: at for at in range(min(len(old), len(new))) if base.same(new[at], old[at])}
    free = {at: None for at in range(len(new)) if at not in matches}
    unmatched = [at for at in range(len(old)) if at not in matches]
    for at in unmatched if len(unmatched) * len(free) <= _COMPARISONS_MAX else ():
        other = next((other for other in free if base.same(new[other], old[at])), None)
        if other is not None:
            matches[at] = other
            del free[other]
    # The others count as edited if there are as many as before.
    edited = [at for at in unmatched if at not in matches]
    return matches | dict(zip(edited, free, strict=True)) if len(edited) == len(free) else matches
