"""Merges three versions of a value: the actor's (`ours`), the old initial one (`base`) and the new initial one (`theirs`).

`Merge.value` only plans, so that all comparisons see the objects as they came. `Merge.edit` then changes the actor's objects.
Last, `Merge.adopt` moves their contents into the new code's objects, because closures and packages may hold these.
"""

from collections import deque
from itertools import islice
from types import NoneType
from typing import Any

from .classes import Missing, is_stand_in
from .compare import Base, match_items
from .files import is_own, is_standard
from .initial import captured
from .shapes import (
    ABSENT,
    ATOMS,
    COMPOSITE,
    LEAF,
    MAPPING,
    NAMED,
    OBJECT,
    OPAQUE,
    REMADE,
    SEQUENCE,
    SET,
    add_items,
    attributes_of,
    compose,
    content_of,
    entries_of,
    is_hashed,
    items_of,
    set_attribute,
    shapes,
    split,
)

# A larger collection takes the place of the new code's, if nothing else holds that. Moving its items needs memory.
_MOVED_ITEMS_MAX = 2000
_TUPLE_LEVELS_MAX = 30
_PATH_LENGTH_MAX = 200


class Place:
    """Where a value is: in which variable, at which path, and in which object of a package."""

    __slots__ = ("name", "owner", "path")

    def __init__(self, name: str, path: str, owner: "Pair | None" = None) -> None:
        self.name = name
        self.path = path
        self.owner = owner

    def at(self, step: str) -> "Place":
        return Place(self.name, self.path + step if len(self.path) < _PATH_LENGTH_MAX else self.path, self.owner)


class Pair:
    """An object of the actor, and the new code's object in the same place."""

    __slots__ = ("attributes", "base", "entries", "is_adopted", "is_remade", "order", "ours", "place", "start", "theirs")

    def __init__(self, ours: Any, base: Any, theirs: Any, place: Place) -> None:
        self.ours, self.base, self.theirs, self.place = ours, base, theirs, place
        self.is_adopted = False
        # True if a package's object can't take the actor's data, and stays as the new code has made it.
        self.is_remade = False
        # New values by name or key. ABSENT deletes.
        self.attributes: dict[str, Any] = {}
        self.entries: dict[Any, Any] = {}
        # The number of items to replace at the start of a sequence, and the new ones.
        self.start: tuple[int, list[Any]] | None = None
        self.order: list[Any] | None = None


def is_package_object(value: Any) -> bool:
    cls = type(value)
    return not is_standard(cls.__module__) and not is_own(cls) and not any(vars(cls).get("_caxton_class", ())[1:2])


class Merge:
    def __init__(self, base: Base) -> None:
        self._base = base
        self.pairs: dict[int, Pair] = {}
        # By the id of an object of the actor: the object, and what takes its place everywhere.
        self.moved: dict[int, tuple[Any, Any]] = {}
        # Ids of the new code's objects that are used as they are.
        self.taken: set[int] = set()
        self.conflicts: list[tuple[Place, str]] = []
        self.notes: list[tuple[str, str]] = []
        # The paths of changed fields that the new initial value lacks, each with those that it has gained.
        self.orphans: dict[str, list[str]] = {}
        # Fields in which the actor has chosen what is now the initial value, by the id of the new code's object.
        self.choices: dict[int, set[Any]] = {}
        # The actor's object for each of the new code, by its id.
        self._claimed: dict[int, Any] = {}
        self._next: deque[Pair] = deque()
        # An initial object is merged where the top level has put it first. So the actor's own objects wait, and so do
        # those of packages, which may hold the author's.
        self._last: deque[Pair] = deque()

    def variable(self, name: str, ours: Any, base: Any, theirs: Any) -> Any:
        result = self._value(ours, base, theirs, Place(name, name))
        while self._next:
            self._plan(self._next.popleft())
        return result

    def finish(self) -> None:
        while self._next or self._last:
            self._plan((self._next or self._last).popleft())

    def is_choice(self, ours: Any, base: Any, theirs: Any) -> bool:
        """Whether the next version would take a change of the actor for this version's initial value."""
        if base is ABSENT and self._base.may_change:
            # A migration has moved the value here.
            return False
        return shapes[type(ours)].kind == LEAF and self._base.same(ours, theirs) and not self._base.same(ours, base)

    def _take(self, theirs: Any) -> Any:
        self.taken.add(id(theirs))
        return theirs

    def _value(self, ours: Any, base: Any, theirs: Any, place: Place, level: int = 0) -> Any:
        kind, same = shapes[type(ours)].kind, self._base.same
        if ours is theirs or (kind >= OBJECT and ours is not base and id(ours) in self._base.objects):
            return ours
        if kind == COMPOSITE and type(ours) is type(base) is type(theirs) and level < _TUPLE_LEVELS_MAX:
            result = self._composite(ours, base, theirs, place, level)
            if result is not ABSENT:
                return result
        if kind >= OBJECT and type(ours) is not Missing and _fits(ours, base, theirs):
            is_paired, is_claimed = id(ours) in self.pairs or id(ours) in self.moved, id(theirs) in self._claimed
            # The place only points at an object whose home is elsewhere, in the old or the new code.
            if ours is base and (is_paired or is_claimed) and ((is_paired and is_claimed) or same(ours, base)):
                return self._take(theirs)
            if ours is base and not is_paired and self._base.is_constant_row(ours):
                # Saves memory in large tables.
                self._claimed[id(theirs)] = ours
                self.moved[id(ours)] = (ours, theirs)
            elif not is_paired:
                pair = self.pairs[id(ours)] = Pair(ours, base, theirs, place)
                if ours is base:
                    self._claim(pair)
                (self._next if ours is base and not is_package_object(ours) else self._last).append(pair)
            return ours
        if same(ours, base):
            has_no_name = type(ours) is Missing or (kind in (REMADE, OPAQUE) and not callable(ours))
            if ours is base and has_no_name and shapes[type(theirs)].kind != LEAF:
                self.moved.setdefault(id(ours), (ours, theirs))
            return self._take(theirs)
        if ours is base and type(ours) is type(theirs) and _takes_state(ours):
            theirs.setstate(ours.getstate()) if hasattr(ours, "getstate") else theirs.__init__(ours)
            self.moved[id(ours)] = (ours, theirs)
        elif type(ours) is type(base) and _has_other_form(ours, theirs):
            text = f" has the type {type(ours).__name__}, but the new code has {type(theirs).__name__} there"
            if place.owner is not None or is_package_object(ours):
                self.notes.append((place.path, f"{text.strip()}, so it starts anew, without its data"))
                return self._take(theirs)
            self.conflicts.append((place, f"{text}: convert it in a migration"))
        return ours

    def _composite(self, ours: Any, base: Any, theirs: Any, place: Place, level: int) -> Any:
        """Merges item by item if positions have a meaning. Returns ABSENT if not."""
        if isinstance(ours, frozenset) or not (ours is base or hasattr(ours, "_fields")):
            return ABSENT
        items = [[*items_of(one)] for one in (ours, base, theirs)]
        if len(items[0]) != len(items[2]):
            return ABSENT
        triples = enumerate(zip(*items, strict=True))
        merged = [self._value(one, old, new, place.at(f"[{at}]"), level + 1) for at, (one, old, new) in triples]
        final = [self.moved.get(id(item), (None, item))[1] for item in merged]
        if all(one is other for one, other in zip(final, items[2], strict=True)):
            return self._take(theirs)
        return compose(type(ours), merged) if isinstance(ours, tuple) else ours

    def _claim(self, pair: Pair) -> None:
        ours, theirs = pair.ours, pair.theirs
        if id(theirs) in self._claimed:
            return
        self._claimed[id(theirs)] = ours
        shape = shapes[type(ours)]
        is_large = shape.kind != OBJECT and shape.base.__len__(ours) > _MOVED_ITEMS_MAX
        is_alike = (
            type(ours) is type(theirs) and getattr(ours, "maxlen", None) == getattr(theirs, "maxlen", None) if is_large else False
        )
        is_value = ours is not pair.base and is_hashed(type(ours))
        pair.is_adopted = not is_value and not (is_alike and id(theirs) not in captured)
        # Also an object that stays is listed, because sets must hash it again.
        self.moved[id(ours)] = (ours, theirs if pair.is_adopted else ours)

    def _plan(self, pair: Pair) -> None:
        ours, theirs, place = pair.ours, pair.theirs, pair.place
        self._claim(pair)
        if place.owner is None and is_package_object(ours):
            place = pair.place = Place(place.name, place.path, pair)
        shape = shapes[type(ours)]
        has_base = pair.base is not ABSENT and shapes[type(pair.base)].kind == shape.kind
        base_attributes, base_items = split(self._base.content(pair.base)) if has_base else ({}, [])
        their_attributes, their_items = split(content_of(theirs))
        if type(ours) is type(theirs):
            pair.attributes = self._fields(attributes_of(ours), base_attributes, their_attributes, pair, ".{}")
        # A key without a value of its own, such as an object of the top level, is the actor's in both.
        for at in range(len(their_items) // 2 if shape.kind == MAPPING else len(their_items) if shape.kind == SET else 0):
            their_items[at] = self._claimed.get(id(their_items[at]), their_items[at])
        if shape.kind == MAPPING:
            base, new = entries_of(base_items), entries_of(their_items)
            pair.entries = self._fields(ours, base, new, pair, "[{!r}]")
            if has_base and len(base) == dict.__len__(ours) and [*base] == [*shape.base.keys(ours)]:
                pair.order = [*new]
        elif shape.kind == SET and has_base:
            pair.entries = dict.fromkeys({*base_items} - {*their_items}, ABSENT)
            pair.entries.update((item, None) for item in {*their_items} - {*base_items})
        elif shape.kind == SEQUENCE and has_base:
            pair.start = self._sequence(ours, base_items, their_items, place)

    def _fields(self, ours: Any, base: dict[Any, Any], theirs: dict[Any, Any], pair: Pair, step: str) -> dict[Any, Any]:
        edits, place = {}, pair.place
        for key, new in theirs.items():
            value = dict.get(ours, key, ABSENT)
            if value is not ABSENT:
                edits[key] = self._value(value, base.get(key, ABSENT), new, place.at(step.format(key)))
                if self.is_choice(value, base.get(key, ABSENT), new):
                    self.choices.setdefault(id(pair.theirs), set()).add(key)
            elif key not in base:
                edits[key] = self._take(new)
        gained = [place.path + step.format(key) for key in edits if type(key) is str and not dict.__contains__(ours, key)]
        for key, old in base.items():
            if key not in theirs and dict.__contains__(ours, key):
                if self._base.same(dict.get(ours, key), old):
                    edits[key] = ABSENT
                elif place.owner is None:
                    self.orphans[place.path + step.format(key)] = gained if type(key) is str else []
        return edits

    def _sequence(self, ours: Any, base: list[Any], theirs: list[Any], place: Place) -> tuple[int, list[Any]]:
        """Merges the initial items that are still in their positions, such as a system prompt."""
        start = [*islice(items_of(ours), len(base))]
        matches = match_items(self._base, base, theirs)
        stays = [one is other or self._base.same(one, other) for one, other in zip(start, base, strict=False)]
        is_whole = len(start) == len(base) and all(stays)
        is_whole = is_whole and all(at in matches or self._base.same(start[at], base[at]) for at in range(len(base)))
        for at, other in matches.items():
            if at < len(start) and stays[at]:
                start[at] = self._value(start[at], base[at], theirs[other], place.at(f"[{at}]"))
        if not is_whole:
            return len(start), start
        merged = {other: start[at] for at, other in matches.items()}
        return len(start), [merged[at] if at in merged else self._take(item) for at, item in enumerate(theirs)]

    def edit(self) -> None:
        for pair in self.pairs.values():
            ours = pair.ours
            shape = shapes[type(ours)]
            for name, value in pair.attributes.items():
                set_attribute(ours, name, value)
            for key, value in pair.entries.items():
                if shape.kind == SET:
                    set.discard(ours, key) if value is ABSENT else set.add(ours, key)
                else:
                    shape.base.__delitem__(ours, key) if value is ABSENT else shape.base.__setitem__(ours, key, value)
            for key in pair.order or ():
                add_items(ours, [key, shape.base.pop(ours, key)])
            if pair.start is not None:
                _replace_start(ours, *pair.start)

    def adopt(self) -> None:
        for pair in self.pairs.values():
            ours, theirs, owner = pair.ours, pair.theirs, pair.place.owner
            if not pair.is_adopted or (owner is not None and owner.is_remade):
                continue
            if type(ours) is type(theirs):
                for name, value in (dict.fromkeys(attributes_of(theirs), ABSENT) | attributes_of(ours)).items():
                    set_attribute(theirs, name, value)
            if shapes[type(ours)].kind != OBJECT:
                base = shapes[type(theirs)].base
                base.clear(theirs)
                if base is dict:
                    dict.update(theirs, ours if type(ours) is dict else shapes[type(ours)].base.items(ours))
                else:
                    add_items(theirs, ours if type(ours) is list and base is list else [*items_of(ours)])


def _fits(ours: Any, base: Any, theirs: Any) -> bool:
    """Whether the new code's object can stand for the actor's. A collection may get another class, such as a deque."""
    if ours is ABSENT or (isinstance(ours, deque) and isinstance(base, deque) and ours.maxlen != base.maxlen):
        return False
    kind = shapes[type(ours)].kind
    is_converted = type(ours) is type(base) and kind != OBJECT and kind == shapes[type(theirs)].kind
    return type(ours) is type(theirs) or (is_converted and is_standard(type(ours).__module__))


def _has_other_form(ours: Any, theirs: Any) -> bool:
    """Whether code that expects the new value would fail with the actor's. None says nothing about the form."""
    classes = type(ours), type(theirs)
    if any(cls in (NoneType, object, Missing) or is_stand_in(cls) or shapes[cls].kind == NAMED for cls in classes):
        return False
    are_numbers = isinstance(ours, (int, float)) and classes[1] in (bool, int, float)
    is_exact = classes[0] is int and classes[1].__name__ in ("Decimal", "Fraction")
    return not (are_numbers or is_exact or issubclass(*classes) or (issubclass(*classes[::-1]) and classes[0] not in ATOMS))


def _takes_state(value: Any) -> bool:
    return type(value) is bytearray or (type(value).__module__, type(value).__name__) == ("random", "Random")


def _replace_start(sequence: Any, count: int, items: list[Any]) -> None:
    if isinstance(sequence, list):
        list.__setitem__(sequence, slice(count), items)
    else:
        items = [*items, *islice(deque.__iter__(sequence), count, None)]
        deque.clear(sequence)
        deque.extend(sequence, items)
