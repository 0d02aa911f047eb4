"""Judges whether a value that migrations have left may come from a handler's write.

The import does not see how a migration computes, so it compares the value with those that the migration could read.
"""

import gc
from bisect import bisect_left
from collections.abc import Iterable, Iterator
from functools import cached_property
from itertools import chain, compress, islice, repeat
from operator import and_, eq, not_
from typing import Any

from . import initial
from .compare import Base, has_parts, is_equal, is_equal_leaf
from .constants import first_objects
from .control_run import ControlRun
from .deleted_initials import DeletedInitials, spelling
from .migrated_slots import FIELDS_SET, MigratedSlots
from .mutations import changed_names, may_be_changed, names_in
from .old import Old
from .overlap import is_prompt
from .pairs import Pair, Place
from .shapes import (
    ABSENT,
    ATOMS,
    FUNCTIONS,
    LEAF,
    MAPPING,
    OBJECT,
    OPAQUE,
    SEQUENCE,
    SET,
    attributes_of,
    content_of,
    entries_of,
    is_hashed,
    items_of,
    shapes,
    split,
)
from .variable import Variable

# A longer text, such as a prompt, is no result of a conversion.
_CONVERTED_LENGTH_MAX = 40
_NUMBERS = frozenset((int, float))
# The factors between euros and cents, or seconds and milliseconds, and the relative error of such a conversion.
_SCALES = [10.0**power for power in range(-12, 13)]
_TOLERANCE = 1e-14
# Limits the memory of `initial.assumed`, which only serves notes.
_ASSUMED_MAX = 1000


class _Values:
    """The values that variables held before the migrations."""

    def __init__(self) -> None:
        self.has_data = False
        # The numbers, and the texts that are first values of either version.
        self.written: list[Any] = []
        self.unwritten: list[Any] = []
        self.deleted_initials = DeletedInitials()


class MigrationInputs:
    def __init__(self, base: Base, variables: list[tuple[Old, Any]], control: ControlRun) -> None:
        """Call it before the first migration."""
        self._base = base
        self.control = control
        firsts = [first for first, _, _ in first_objects(base, {str(at): old.base for at, (old, _) in enumerate(variables)})]
        parts = chain(
            (old.base for old, _ in variables),
            *map(base.content, firsts),
            *((one.initial, *one.contents) for one in initial.variables),
        )
        self._wanted = {*filter(is_distinctive, parts)}
        # Whether handlers have written a slot, by the id of a first object with data and the key. None holds the variables.
        self._slots: dict[int, dict[Any, bool]] = {}
        # The keys that migrations have assigned, by the same ids.
        self._assigned: dict[int, set[Any]] = {}
        # The unwritten numbers of changed first objects, by these ids and the keys. The export has made them other objects.
        self._held: dict[tuple[int, Any], Any] = {}
        # The first slots of the first objects that migrations have moved, by their ids.
        self._moved: dict[int, dict[Any, Any]] = {}
        # Ids of the first objects that handlers have replaced, and of those to which they have stored references.
        self._replaced: set[int] = set()
        self.chosen: set[int] = set()
        # The new code's variables, by the names of the old ones. They are set before the merge.
        self.targets: dict[str, Variable] = {}
        self._is_written: dict[Old, bool] = {}
        self._values = {old: self._read(old, value) for old, value in variables}
        self._used = _Values()
        # The old names and first values of the variables that migrations have used, except overwritten plain values.
        self.used_firsts: list[tuple[str, Any]] = []
        # An empty first object has no first value that a migration could assign.
        self._watched = MigratedSlots(one for one in firsts if shapes[type(one)].kind >= OBJECT and len(base.content(one)) > 1)

    def finish(self, variables: dict[str, Old], used: dict[Old, str], assigned: set[Old]) -> None:
        """Call it after the last migration and rename. `used` has the name by which migrations have used each variable."""
        self.used_firsts = [(used[old], old.base) for old in used if has_parts(old.base) or not self._is_written.get(old)]
        self._slots[id(None)] = {name: self._is_written[old] for name, old in variables.items() if old in self._is_written}
        self._assigned = self._watched.finish()
        for values in filter(None, map(self._values.get, used)):
            self._used.has_data |= values.has_data
            self._used.written += values.written
            self._used.unwritten += values.unwritten
            self._used.deleted_initials.update(values.deleted_initials)
        self._values.clear()
        for key in self._assigned if self._used.has_data else ():
            # The merge judges the slots only of a changed object.
            self._base.replace(self._base.objects[key], self._base.content(self._base.objects[key]))
        self._assigned[id(None)] = {name for name, old in variables.items() if old in assigned}

    def _read(self, old: Old, start: Any) -> _Values:
        base, found = self._base, _Values()
        self._is_written[old] = old.base is ABSENT or not base.is_unwritten(start, old.base)
        if not old.is_needed and not self._is_written[old]:
            found.unwritten = self._values_in([start], set())
            return found
        written: list[Any] = []
        seen: set[tuple[int, int]] = set()
        todo: list[tuple[Any, Any, bool]] = [(start, old.base, self._is_written[old])]
        while todo:
            value, first, is_written = todo.pop()
            kind = shapes[type(value)].kind
            is_alike = id(first) in base.objects and shapes[type(first)].kind == kind and kind > OPAQUE
            if is_written and (not is_alike or id(value) in base.objects):
                written.append(value)
            elif type(value) in ATOMS:
                found.unwritten.append(value)
            elif is_alike and (id(value), id(first)) not in seen:
                seen.add((id(value), id(first)))
                found.has_data |= is_written
                todo += self._read_slots(value, first, is_written, written, found)
        found.has_data = found.has_data or bool(written) or old.has_data(start, base)
        found.written = self._values_in(written, self.chosen)
        return found

    def _read_slots(self, value: Any, first: Any, is_replaced: bool, added: list[Any], found: _Values) -> Iterator[Any]:
        """Yields the value and first value of each old slot, and whether it is written. `added` gets the others."""
        base, kind = self._base, shapes[type(value)].kind
        items, is_keyed = split(base.content(first))[1], kind in (MAPPING, SET)
        before, slots = _first_slots(base, first), {}
        now = iter(dict.items(value) if kind == MAPPING else items_of(value))
        for key, part in _slots_of(kind, attributes_of(value), now if is_keyed else islice(now, len(items))):
            if key in before:
                slots[key] = not base.is_unwritten(part, before[key]) or (is_replaced and not has_parts(part))
                if not slots[key] and part is not before[key]:
                    self._held[id(value), key] = part
                yield part, before[key], slots[key]
                yield from [(key, key, slots[key])] * is_keyed
            else:
                added += (key, part)
                if key in self._wanted:
                    slots[key] = True
        added += now
        if is_replaced or base.has_changed(first):
            deleted = found.deleted_initials
            if kind == SEQUENCE:
                for row in _removed_from(value, base.first_items.get(id(first), items)):
                    is_row = id(row) in base.objects
                    parts = _first_slots(base, row).values() if is_row else row if type(row) is tuple else [row]
                    deleted.deleted.update(map(spelling, parts))
            else:
                deleted.overwritten.update([spelling(one) for key, one in before.items() if slots.get(key)])
                if not slots.keys() >= before.keys():
                    deleted.add_keys(before, slots)
            if is_replaced:
                self._replaced.add(id(first))
            else:
                self._slots[id(first)] = slots

    def _values_in(self, level: list[Any], firsts: set[int]) -> list[Any]:
        """Returns the numbers and wanted texts that `level` reaches. Adds the ids of its first objects to `firsts`."""
        found: set[Any] = set()
        numbers: list[Any] = []
        seen: set[int] = set()
        # Goes level by level, because built-ins need far less fuel than a loop over all data.
        while level:
            is_atom = [*map(ATOMS.__contains__, map(type, level))]
            found |= self._wanted.intersection(compress(level, is_atom))
            numbers += compress(level, map(_NUMBERS.__contains__, map(type, level)))
            objects = [*{id(one): one for one in compress(level, map(not_, is_atom)) if id(one) not in seen}.values()]
            # An untracked object is in no cycle.
            seen.update(map(id, filter(gc.is_tracked, objects)))
            firsts |= self._base.objects.keys() & map(id, objects)
            dicts = [one for one in objects if type(one) is dict]
            level = [*chain.from_iterable(dicts), *chain.from_iterable(map(dict.values, dicts))]
            for one in objects:
                if type(one) is not dict and shapes[type(one)].kind > OPAQUE and has_parts(one):
                    level += content_of(one)[1:]
        return [*found, *numbers]

    def is_data(self, holder: Pair | None, key: Any, value: Any, first: Any, theirs: Any, place: Place) -> bool:
        """Returns whether a slot with a plain value counts as written. Takes both first values. A variable has no holder."""
        if holder is not None and holder.place.path.endswith(FIELDS_SET):
            return False
        if holder is not None and holder.ours is not holder.base and id(holder.base) in self._replaced and first is not ABSENT:
            return True
        origin = holder and self.first_of(holder)
        if self._slots.get(id(origin), {}).get(key):
            return True
        if holder is None or holder.ours is origin:
            first = self._first_slots(origin).get(key, ABSENT) if holder and holder.base is ABSENT else first
            if self._base.is_unwritten(value, first) and not self._is_assigned(origin, key, value, first):
                return False
        if holder is not None and shapes[type(holder.ours)].kind == SET:
            return self._may_be_data(key)
        is_data = self._may_be_data(value, first)
        if is_data and type(value) in ATOMS and len(self._base.assumed) < _ASSUMED_MAX:
            if is_equal_leaf(value, first) or is_equal_leaf(value, theirs):
                self._base.assumed[place.path] = value
        return is_data

    @cached_property
    def homes(self) -> dict[int, Variable]:
        """The variable that is the first to reach each object of the new top level, by the id of the object."""
        return {id(value): one for one in reversed(initial.variables) for value in one.objects}

    def stays_apart(self, ours: Any, theirs: Any, place: Place) -> bool:
        """Whether a migration's result must not be written into the new first value, because either has another place."""
        if ours is theirs or shapes[type(ours)].kind < OBJECT:
            return False
        return id(ours) in self.homes or self._is_borrowed(theirs, place)

    def has_other_places(self, first: Any, theirs: Any) -> bool:
        """Whether a handler has replaced a first object that has further places in the new code. These must not get the data."""
        return id(first) in self._replaced and id(theirs) in self._base.shared_in_new

    def is_alias_of_data(self, first: Any, theirs: Any, place: Place) -> bool:
        """Whether a place still shared another variable's collection or changed object when the migrations began."""
        kind = shapes[type(first)].kind
        if kind < OBJECT or first is ABSENT or id(first) in self._replaced or not self._is_borrowed(theirs, place):
            return False
        is_for_data = kind > MAPPING or self._base.content(first) == [0] or not self._base.same(first, first)
        is_for_data = is_for_data or may_be_changed(first, names_in(place.path), self._changed_names)
        # A copy is meant to leave `DEFAULTS` behind.
        return is_for_data and not self.homes[id(theirs)].name.isupper()

    @cached_property
    def _changed_names(self) -> set[Any]:
        return changed_names()

    def _is_borrowed(self, theirs: Any, place: Place) -> bool:
        """Whether a new first value belongs to an earlier variable, as in `plan = FREE`."""
        target, home = self.targets[place.name], self.homes.get(id(theirs))
        return home not in (None, target, target.origin, self.homes.get(id(target.holder)))

    def _is_assigned(self, origin: Any, key: Any, value: Any, first: Any) -> bool:
        """Takes a slot that equals its first value. The interpreter reports only an assignment of the very same object."""
        is_other = origin is not None and value is not self._held.get((id(origin), key), first)
        return is_other or key in self._assigned.get(id(origin), ())

    def _first_slots(self, first: Any) -> dict[Any, Any]:
        if id(first) not in self._moved:
            self._moved[id(first)] = _first_slots(self._base, first)
        return self._moved[id(first)]

    @property
    def deleted_initials(self) -> DeletedInitials:
        """Covers the variables that the migrations use."""
        return self._used.deleted_initials

    def unset_fields(self, pair: Pair) -> None:
        """Takes an object whose attributes are planned. A field of a model that only a migration has set counts as unassigned."""
        ours, theirs, first = attributes_of(pair.ours), attributes_of(pair.theirs), self.first_of(pair)
        if FIELDS_SET in ours and FIELDS_SET in theirs:
            names = split(self._base.content(first))[0].get(FIELDS_SET) if first is not ABSENT else None
            kept = {*theirs[FIELDS_SET], *(() if names is None else self._base.content(names))}
            plain = {name for name, value in ours.items() if shapes[type(value)].kind == LEAF}
            ours[FIELDS_SET].difference_update(plain & pair.attributes.unwritten - kept)

    def first_of(self, pair: Pair) -> Any:
        """Returns the old first object that the pair continues, or ABSENT."""
        return pair.ours if pair.base is ABSENT and id(pair.ours) in self._base.objects else pair.base

    def has_written_head(self, pair: Pair) -> bool:
        """Whether handlers have changed a list other than by appending, or may have chosen its first items."""
        first = self.first_of(pair)
        if id(first) in self._base.rewritten or self._has_data_over(pair.ours, first):
            return True
        items = split(self._base.content(first))[1] if pair.ours is not first and id(first) in self._replaced else []
        is_extended = any({name, f":{name}"} & self._base.extended for name in names_in(pair.place.path))
        return bool(items) and not is_extended and not is_prompt(items[0], self._base.content)

    def has_rows_apart(self, pair: Pair, head: list[Any]) -> bool:
        """Takes the new first items. Whether the list has a copy of a constant's row there, which must not become that row."""
        return any(
            id(row) not in self._base.objects
            and not _is_plain_item(row)
            and self.stays_apart(row, new, pair.place)
            and not is_prompt(head[0])
            and is_equal(row, new)
            for row, new in zip(items_of(pair.ours), head, strict=False)
        )

    def _has_data_over(self, ours: Any, first: Any) -> bool:
        """Whether a migration may have put data in the position of an equal old first item."""
        return any(
            (ours is not first or self._is_assigned(first, at, item, old)) and is_equal(item, old) and self._may_be_data(item)
            for at, (item, old) in enumerate(zip(items_of(ours), self._first_items(first), strict=False))
            if _is_plain_item(item) and (item is not old or type(item) in ATOMS)
        )

    def has_data_in(self, pair: Pair, head: list[Any]) -> bool:
        """Takes the new first items, with which a list begins. `has_written_head` judges those that equal the old ones."""
        items = chain(self._first_items(self.first_of(pair)), repeat(ABSENT))
        new = (item for item, old in zip(head, items, strict=False) if not is_equal_leaf(item, old))
        return any(map(self._may_be_data, filter(_is_plain_item, new)))

    def _first_items(self, first: Any) -> list[Any]:
        return split(self._base.content(first))[1] if shapes[type(first)].kind == SEQUENCE else []

    def written_slots(self, first: Any) -> dict[Any, bool]:
        """Returns whether handlers have written each slot of an old first object."""
        if id(first) in self._replaced:
            return dict.fromkeys(self._first_slots(first), True)
        return self._slots.get(id(first), {})

    def is_written(self, value: Any) -> bool:
        """Whether the data that migrations have used has this distinctive string, or a number with these digits."""
        return is_distinctive(value) and (
            value in self._written if type(value) is str else _has_multiple(self._written_numbers, value)
        )

    def _may_be_data(self, value: Any, before: Any = ABSENT) -> bool:
        """`before` is the unwritten value that the same place had."""
        if not self._used.has_data or type(value) in FUNCTIONS:
            return False
        if isinstance(value, (tuple, frozenset)):
            return any(map(self._may_be_data, value))
        if not is_distinctive(value):
            return True
        if type(value) is str:
            return value in self._written or (len(value) <= _CONVERTED_LENGTH_MAX and value not in self._unwritten)
        is_rescaled = type(before) in _NUMBERS and _has_multiple([before], value)
        return not (is_rescaled or value in self._unwritten) or _has_multiple(self._written_numbers, value)

    @cached_property
    def _unwritten(self) -> set[Any]:
        return {*self._used.unwritten}

    @cached_property
    def _written(self) -> set[Any]:
        return self._wanted.intersection(self._used.written)

    @cached_property
    def _written_numbers(self) -> list[float]:
        """Is sorted, and has no NaN. A set would need several times the memory."""
        values = self._used.written
        is_number = map(and_, map(_NUMBERS.__contains__, map(type, values)), map(eq, values, values))
        return sorted(compress(values, is_number))


def _has_multiple(numbers: list[float], value: float) -> bool:
    """Whether sorted numbers have the value with its decimal point in any position."""
    for scale in _SCALES:
        multiple = value * scale
        error = abs(multiple) * _TOLERANCE
        at = bisect_left(numbers, multiple - error)
        if at < len(numbers) and numbers[at] <= multiple + error:
            return True
    return False


def _is_plain_item(item: Any) -> bool:
    """False for a mutable row, whose slots are judged one by one."""
    return shapes[type(item)].kind < OBJECT or is_hashed(type(item))


def _removed_from(sequence: Any, firsts: list[Any]) -> Iterable[Any]:
    """Numbers lose their identity in the export, so plain items are compared by value."""
    missing = {one if type(one) in ATOMS else (id(one),): one for one in firsts}
    for one in items_of(sequence):
        if not missing:
            break
        missing.pop(one if type(one) in ATOMS else (id(one),), None)
    return missing.values()


def _first_slots(base: Base, first: Any) -> dict[Any, Any]:
    kind, (attributes, items) = shapes[type(first)].kind, split(base.content(first))
    return dict(_slots_of(kind, attributes, entries_of(items).items() if kind == MAPPING else items))


def is_distinctive(value: Any) -> bool:
    """Other values are too common to tell where they come from."""
    return value != "" if type(value) is str else type(value) in _NUMBERS and 0 < abs(value) < 1e290 and value != 1


def _slots_of(kind: int, attributes: dict[str, Any], items: Iterable[Any]) -> Iterator[tuple[Any, Any]]:
    """The items of a mapping are its entries. A member has the value None."""
    return chain(attributes.items(), items if kind == MAPPING else zip(items, repeat(None)) if kind == SET else enumerate(items))
