"""An object of the actor with the new code's object in the same place, and how the one is written into the other."""

from collections.abc import Callable, Iterable, Iterator
from itertools import chain, compress, filterfalse, islice
from operator import not_
from typing import Any

from .shapes import ABSENT, ATOMS, ATTRIBUTE, LEAF, MAPPING, SEQUENCE, SET, attributes_of, items_of, set_attribute, shapes

_PATH_LENGTH_MAX = 200


class Place:
    """Where a value is: in which variable, at which path, and in which object of a package."""

    __slots__ = ("is_by_chance", "is_filled", "is_in_definition", "is_kept", "is_whole", "name", "owner", "package", "path")

    def __init__(self, name: str, is_kept: bool = False, is_filled: bool = False, is_by_chance: bool = False) -> None:
        self.name = self.path = name
        # True under a variable in `keep`. The second is false again within a first value without edits, which is merged as usual.
        self.is_kept = self.is_whole = is_kept
        # True if the variable's value stands for its first one: a migration has made it, or the top level with random numbers.
        self.is_filled = is_filled
        self.is_by_chance = is_by_chance
        # The outermost object of a package on the path, and that package.
        self.owner: Pair | None = None
        self.package = ""
        # True in a client, tool or graph of a known package, outside of the data that it holds.
        self.is_in_definition = False

    def at(self, step: str) -> "Place":
        place = Place(self.name, self.is_kept, self.is_filled, self.is_by_chance)
        place.is_whole = self.is_whole
        place.path = self.path + step if len(self.path) < _PATH_LENGTH_MAX else self.path
        place.owner, place.package, place.is_in_definition = self.owner, self.package, self.is_in_definition
        return place

    def within(self, owner: "Pair", package: str) -> "Place":
        place = self.at("")
        place.owner, place.package, place.is_in_definition = owner, package, False
        return place

    def released(self) -> "Place":
        """Returns the place for a first value without edits, in which `keep` has nothing to decide."""
        if not self.is_whole:
            return self
        place = self.at("")
        place.is_whole = False
        return place


class Slots:
    """The plan for variables, attributes or entries. All that the actor has and `unwritten` lacks are written."""

    __slots__ = ("chosen", "deleted", "new_keys", "unwritten")

    def __init__(self) -> None:
        self.unwritten: set[Any] = set()
        self.deleted: list[Any] = []
        # Written slots whose value is the very object that the new code has there.
        self.chosen: set[Any] = set()
        # The new code's key for each that is an object of the top level.
        self.new_keys: dict[Any, Any] = {}


class Pair:
    __slots__ = ("attributes", "base", "entries", "head", "is_reordered", "ours", "place", "rows", "theirs")

    def __init__(self, ours: Any, base: Any, theirs: Any, place: Place) -> None:
        self.ours, self.base, self.theirs, self.place = ours, base, theirs, place
        self.attributes, self.entries = Slots(), Slots()
        # The number of items at the start of a sequence that give way to the new code's. None if it is written as a whole.
        self.head: int | None = None
        # The items that take the place of new first rows, by position.
        self.rows: dict[int, Any] = {}
        self.is_reordered = False

    def length(self) -> int:
        """Returns the number of items that a sequence will have."""
        count = int(shapes[type(self.ours)].base.__len__(self.ours))
        return count if self.head is None else count - self.head + len(self.theirs)

    def written_attributes(self) -> dict[str, Any]:
        return {name: value for name, value in attributes_of(self.ours).items() if name not in self.attributes.unwritten}

    def written_items(self) -> Iterable[Any]:
        """Returns the items, members, or keys and values that handlers have put there."""
        ours, shape, unwritten = self.ours, shapes[type(self.ours)], self.entries.unwritten
        if shape.kind == MAPPING:
            return chain(self._written(shape.base.keys(ours)), self._written(shape.base.values(ours)))
        if shape.kind == SET:
            return filterfalse(unwritten.__contains__, items_of(ours))
        return islice(items_of(ours), self.head or 0, None)

    def _written(self, parts: Iterable[Any]) -> Iterable[Any]:
        """Takes one part for each key of the mapping."""
        if not self.entries.unwritten:
            return parts
        keys = shapes[type(self.ours)].base.keys(self.ours)
        return compress(parts, map(not_, map(self.entries.unwritten.__contains__, keys)))

    def write(self) -> None:
        ours, theirs = self.ours, self.theirs
        if ours is theirs:
            # A migration has put the new code's object into its dict.
            return
        for name in attributes_of(theirs).keys() & self.attributes.deleted:
            set_attribute(theirs, name, ABSENT)
        for name, value in self.written_attributes().items():
            # A collection of another class may have no place for it, as a dict has none for the factory of a defaultdict.
            if type(ours) is type(theirs) or callable(theirs) or shapes[type(theirs)].has_dict or name in attributes_of(theirs):
                set_attribute(theirs, name, value)
        kind, base = shapes[type(ours)].kind, shapes[type(theirs)].base
        if kind == SEQUENCE:
            if self.head is None:
                base.clear(theirs)
            for at, row in self.rows.items():
                base.__setitem__(theirs, at, row)
            base.extend(theirs, ours if type(ours) is list and not self.head else self.written_items())
        elif kind == SET:
            set.difference_update(theirs, self._new(self.entries.deleted))
            set.update(theirs, self.written_items())
        elif kind == MAPPING:
            self._write_entries()

    def _new(self, keys: Iterable[Any]) -> Iterator[Any]:
        return (self.entries.new_keys.get(key, key) for key in keys)

    def _write_entries(self) -> None:
        ours, theirs = self.ours, self.theirs
        own, base = shapes[type(ours)].base, shapes[type(theirs)].base
        for key in self._new(self.entries.deleted):
            if dict.__contains__(theirs, key):
                base.__delitem__(theirs, key)
        if type(ours) is base is dict and not self.entries.unwritten and not dict.__len__(theirs):
            # Copies the table at once, which needs less memory than letting it grow.
            dict.update(theirs, ours)
            return
        for at, (old, value) in enumerate(own.items(ours)):
            key = self.entries.new_keys.get(old, old)
            if old in self.entries.unwritten:
                value = dict.get(theirs, key, ABSENT)
            if (self.is_reordered or at >= (self.head or 0)) and dict.__contains__(theirs, key):
                base.__delitem__(theirs, key)
            if value is not ABSENT:
                base.__setitem__(theirs, key, value)


def reader_of(holder: Any) -> Callable[[Any], Any]:
    """Takes a dict, or a set, whose members have the value None."""
    if shapes[type(holder)].kind == SET:
        return lambda key: None if set.__contains__(holder, key) else ABSENT
    return lambda key: dict.get(holder, key, ABSENT)


def attribute_step(name: str) -> str:
    return "" if name == "cell_contents" else f".{name.removeprefix(ATTRIBUTE)}"


def entry_step(key: Any) -> str:
    return f"[{key!r:.60}]" if type(key) in ATOMS or shapes[type(key)].kind == LEAF else "[…]"
