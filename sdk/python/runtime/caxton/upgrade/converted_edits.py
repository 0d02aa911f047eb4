"""Refuses the edits that an actor would miss because a migration has copied, converted, moved or scaled the old initial value.

The merge can't apply such an edit, because it does not know which values of a migration's result come from handlers. So this
compares that result with the new initial values before the merge, and reports the differences that are left after it.
"""

from collections import Counter
from collections.abc import Callable, Iterable, Iterator
from functools import cached_property, reduce
from itertools import product
from math import isclose
from types import ModuleType
from typing import Any

from .compare import Base, has_parts, is_equal, is_equal_leaf
from .files import steps_of
from .keys import last_name
from .migrated_slots import FIELDS_SET
from .migration_inputs import MigrationInputs, is_distinctive
from .migrations import Migration, codes_with_helpers
from .pairs import Place, attribute_step, entry_step
from .report import Report
from .shapes import (
    ABSENT,
    ATOMS,
    LEAF,
    MAPPING,
    OBJECT,
    SEQUENCE,
    SET,
    attributes_of,
    content_of,
    entries_of,
    items_of,
    shapes,
    split,
    text_of,
)

_OLD = "would keep the old initial value that a migration has put there"
_LACKING = "would lack new initial items after the migration"
_REMOVED = "would still have the removed initial item {!r:.60} after the migration"
_DIFFERENT = (
    "differs from its new initial value after the migration, so an edit of that value reaches only new actors. "
    "If you have edited it, apply the edit in the migration"
)
# Bounds the findings of the control run in each variable, because they are logged with each upgrade.
_FINDINGS_MAX = 200
# The finding for a converted value that differs from the new initial one.
_ANY_DIFFERENCE = ""

# The keys that lead from a variable to a value.
Keys = tuple[Any, ...]


class ConvertedEdits:
    def __init__(self, base: Base, inputs: MigrationInputs, migrations: list[Migration]) -> None:
        self._base, self._inputs = base, inputs
        self._codes = [code for one in migrations for code in codes_with_helpers(one)]
        self._used_names = {name for code in self._codes for name in code.co_names}
        self._names: list[str] = []
        # The `_digits` of the old initial values whose places have taken their edits.
        self._replaced: Counter[Any] = Counter()
        # The places that only cause a warning: they have another kind of value, or the new initial items in another order.
        self._deviating: list[Place] = []
        # The collections that may have removed initial items: place, keys, the labels of the old items, the new size, and
        # whether the new initial collection is only an empty placeholder.
        self._collections: list[tuple[Place, Keys, set[Any], int, bool]] = []
        # The migrated values that equal the new initial ones in their places, with their keys.
        self._placed: list[tuple[Any, Any]] = []
        # The other plain values: place, keys, the migrated value, the old and new initial ones, and whether it is converted.
        self._differing: list[tuple[Place, Keys, Any, Any, Any, bool]] = []
        # The collections that may lack new initial items: place, keys, size, and whether they are too small for these.
        self._lacking: list[tuple[Place, Keys, int, bool]] = []
        # The members of initial sets.
        self._members: set[Any] = set()
        # The unwritten old initial values that the migrations could read, with their keys.
        self._old = self._plain_values([*inputs.used_firsts])
        self._new_marks: set[Any] = set()
        # Read before the merge, which writes the actor's data into the globals.
        self._literals = self._spelled_values([getattr(one, "__globals__", {}) for one in migrations])

    def _plain_values(self, todo: list[tuple[Any, Any]]) -> list[tuple[Any, Any]]:
        """Takes initial values with their names. Returns their unwritten plain parts with their keys, and fills `_members`."""
        found, seen = [], set()
        for key, first in todo:
            kind = _kind_of(first)
            if kind == LEAF:
                found.append((key, first))
            elif kind and id(first) not in seen:
                seen.add(id(first))
                parts, written = _parts(first, self._base.content), self._inputs.written_slots(first)
                todo += [(name, part) for name, part in parts.items() if not written.get(name) or _kind_of(part)]
                self._members.update(parts if kind == SET else ())
                found += [(None, name) for name in parts if kind == MAPPING and type(name) in ATOMS]
        return found

    def compare(self, ours: Any, first: Any, theirs: Any, place: Place) -> None:
        """Takes a variable that migrations have used, and its old and new initial values. Call it before the merge applies."""
        self._names.append(place.name)
        seen, count, variable = set(), len(self._differing), (last_name(place.name), theirs)
        todo: list[tuple[Place, Keys, Any, Any, Any, bool]] = [(place, (), ours, first, theirs, False)]
        is_control, known = self._inputs.control.is_running, {*(self._inputs.control.findings_in(place.name) or ())}
        for entry in todo:
            place, keys, ours, first, theirs, is_converted = entry
            kind = _kind_of(theirs)
            if is_control and is_converted and (kind == LEAF) != (_kind_of(ours) == LEAF) and ours is not ABSENT:
                self._deviating.append(place)
            if kind is None or kind != _kind_of(ours) or (id(ours), id(theirs)) in seen:
                continue
            if kind == LEAF:
                if _is_close(ours, theirs):
                    self._placed.append((_key_of(place, keys), ours))
                    if is_distinctive(first) and not is_equal_leaf(first, ours):
                        self._replaced.update({_digits(None, first)} - {_digits(None, ours)})
                elif not is_equal_leaf(first, theirs):
                    self._differing.append(entry)
                continue
            seen.add((id(ours), id(theirs)))
            is_converted = kind != _kind_of(first)
            new, before = _parts(theirs), {} if is_converted else _parts(first, self._base.content)
            # Reads no other parts, because the actor's collection may fill most of its memory.
            now = {key: part for key in new if (part := _part(ours, key)) is not ABSENT}
            if kind != OBJECT and (is_control or hash((place.path, _REMOVED)) in known):
                labels = {*_labels(before.values() if kind == SEQUENCE else before)}
                self._new_marks.update(_mark(None, one) for one in _labels(new if kind == MAPPING else ()))
                is_placeholder = not new and _kind_of(first) not in (kind, SEQUENCE, SET)
                self._collections.append((place, keys, labels, len(new), is_placeholder))
            if kind == SEQUENCE:
                items = [*now.values(), *new.values()]
                if is_converted and ATOMS.issuperset(map(type, items)) and not self._members.isdisjoint(items):
                    # A list that is made from a set has any order.
                    present = {*new.values()}.intersection(one for one in items_of(ours) if type(one) in ATOMS)
                    rest = iter({*now.values()} - present)
                    now = {at: one if one in present else next(rest, ABSENT) for at, one in new.items()}
                if len(new) > len(before) and id(first) not in self._base.rewritten and not is_equal(new, now):
                    self._lacking.append((place, keys, _size(ours), _size(ours) < len(new)))
                    is_grown = is_control and (_size(first) if is_converted else len(before)) < len(new)
                    if is_grown and _is_reordered(now.values(), new.values()):
                        self._deviating.append(place)
                        continue
            elif kind != OBJECT and is_converted and any(type(key) in ATOMS and key not in now for key in new):
                self._lacking.append((place, keys, _size(ours), True))
            step, written = attribute_step if kind == OBJECT else entry_step, self._inputs.written_slots(first)
            gone = {_digits(None, part) for key, part in before.items() if key not in new and is_distinctive(part)}
            for key, part in new.items():
                if key in now and key != FIELDS_SET and (_kind_of(part) or not written.get(key)):
                    self._placed += [(None, key)] * (kind == MAPPING and type(key) in ATOMS)
                    is_new = key not in before and is_distinctive(part) and is_distinctive(now[key])
                    is_moved = is_converted or (is_new and _digits(key, now[key]) in gone)
                    todo.append((place.at(step(key)), (*keys, key), now[key], before.get(key, ABSENT), part, is_moved))
        if is_control or len(self._differing) > count:
            self._new_marks.update(_mark(*one) for one in self._plain_values([variable]))

    def report(self, report: Report, is_kept: Callable[[Place], bool]) -> None:
        """Call it when the variables have their final values."""
        control = self._inputs.control
        known = {name: control.findings_in(name) for name in self._names}
        # The hashes of the old values and short collections in each variable, each with whether the merge has applied its edit.
        findings: dict[str, dict[str | int, bool]] = {name: {} for name in self._names}
        refused: dict[str, str] = {}
        warned = {name for name in known if _ANY_DIFFERENCE in (known[name] or ())}
        for place, keys, _, first, theirs, _ in self._differing:
            if is_distinctive(first) and is_equal_leaf(theirs, self._final(place.name, keys)):
                self._replaced[_digits(None, first)] += 1
        for place, keys, ours, first, theirs, is_converted in self._differing:
            if is_kept(place):
                continue
            name, key = place.name, _key_of(place, keys)
            is_left, is_spelled = is_equal_leaf(ours, self._final(name, keys)), _mark(None, ours) in self._literals
            if self._is_old(key, ours, first, theirs):
                finding = hash((place.path, _mark(key, ours)[1]))
                findings[name][finding] = not is_left
                # A value that the control run lacks may be a handler's choice, or be in a row that a handler has shifted.
                is_proven = finding in (known[name] or ()) or (
                    (is_distinctive(ours) or known[name] is None) and _mark(key, ours) not in self._new_marks
                )
                is_meant = self._may_be_meant(key, ours, first, theirs)
                if is_left and is_proven:
                    warned.add(name)
                    if not is_meant and not self._inputs.is_written(ours):
                        refused.setdefault(name, f"{place.path} {_OLD}")
            # Migrations often give existing actors another flag than new ones get.
            if is_left and is_converted and not (type(ours) is bool and is_spelled):
                findings[name][_ANY_DIFFERENCE] = False
        for place, keys, size, is_short in self._lacking:
            if not is_kept(place) and _size(self._final(place.name, keys)) == size:
                findings[place.name] |= {hash(place.path): False} if is_short else {}
                # Only the control run tells a new item from one that a handler has deleted.
                if hash(place.path) in (known[place.name] or ()):
                    warned.add(place.name)
                    # A collection that is empty, or made without any old variable, is the migration's own choice.
                    if size and self._inputs.used_firsts:
                        refused.setdefault(place.name, f"{place.path} {_LACKING}")
        for place in self._deviating:
            findings[place.name] |= {} if is_kept(place) else {_ANY_DIFFERENCE: False}
        for place, label, is_meant in self._removed_items(is_kept):
            finding = hash((place.path, _REMOVED, label))
            findings[place.name] |= {hash((place.path, _REMOVED)): False, finding: False}
            if finding in (known[place.name] or ()):
                warned.add(place.name)
                if not is_meant and not self._inputs.is_written(label):
                    refused.setdefault(place.name, f"{place.path} {_REMOVED.format(label)}")
        for name in self._names:
            control.report_findings(name, sorted(findings[name], key=findings[name].__getitem__)[:_FINDINGS_MAX])
            if name in refused:
                fix = f"Apply the edit in the migration, or list {name} in spec.upgrade.keep"
                report.lose(name, "changed", f"{refused[name]}. {fix}")
            elif name in warned:
                report.note(name, _DIFFERENT)

    def _final(self, name: str, keys: Keys) -> Any:
        return reduce(_part, keys, self._inputs.targets[name].get())

    def _removed_items(self, is_kept: Callable[[Place], bool]) -> Iterator[tuple[Place, Any, bool]]:
        """Yields the labels of the items that only the old initial values have, and whether the author may intend each."""
        found, moved = [], set()
        removed = self._old_marks - self._new_marks - self._literals if self._collections else set()
        for place, keys, before, size, is_placeholder in self._collections if removed else ():
            final = self._final(place.name, keys)
            kind = _kind_of(final)
            items = shapes[type(final)].base.__iter__(final) if _size(final) else ()
            labels = {one: None for one in _labels(items) if _mark(None, one) in removed}
            moved |= before - labels.keys()
            # In a list without surplus items, such a label is an edited value.
            if not is_kept(place) and not (kind == SEQUENCE and self._inputs.control.is_running and _size(final) <= size):
                # A plain field that is left over in a row is no item.
                is_row = bool(keys) and kind == MAPPING
                found += [(place, one, is_placeholder or (is_row and not _kind_of(_part(final, one)))) for one in labels]
        # A migration may archive a value that has left its old place.
        return (one for one in found if one[1] not in moved and _digits(None, one[1]) not in self._replaced)

    def _may_be_meant(self, key: Any, ours: Any, first: Any, theirs: Any) -> bool:
        """Whether the migration spells the old value out, or moves it to another name whose default is only a placeholder."""
        is_spelled = _mark(None, ours) in self._literals
        if not is_distinctive(ours):
            return is_spelled and first is not ABSENT and (key in self._used_names or (None, key) in self._literals)
        return is_spelled or (type(theirs) in ATOMS and not theirs and (_lowered(key), ours) not in self._old_by_name)

    def _is_old(self, key: Any, ours: Any, first: Any, theirs: Any) -> bool:
        """Whether it is an old initial value that has no place in the new ones. The source of a backfill still has its place."""
        # A default such as 0 is no edit of a number from which a migration computes the value.
        is_comparable = is_distinctive(theirs) or _mark(key, ours) in self._old_marks
        digits = _digits(key, ours)
        # A new field may save an old value whose own place takes the edit.
        return is_comparable and self._unplaced[digits] > (self._replaced[digits] if first is ABSENT else 0)

    @cached_property
    def _unplaced(self) -> Counter[Any]:
        return Counter(_digits(*one) for one in self._old) - Counter(_digits(*one) for one in self._placed)

    @cached_property
    def _old_marks(self) -> set[Any]:
        return {_mark(*one) for one in self._old}

    @cached_property
    def _old_by_name(self) -> set[Any]:
        return {(_lowered(key), value) for key, value in self._old if is_distinctive(value)}

    def _spelled_values(self, scopes: list[dict[str, Any]]) -> set[Any]:
        """Takes the globals of the migrations. Returns the marks of their literals, and of the constants that they name."""
        found = [one for code in self._codes for one in code.co_consts]
        found += [number for code in self._codes for operation, number in steps_of(code) if operation == "LOAD_SMALL_INT"]
        for one in found:
            found += one if type(one) in (tuple, frozenset) else ()
        names = self._used_names
        constants = names - {name for name, _ in self._inputs.used_firsts}
        named = [scope[name] for scope in scopes for name in scope.keys() & constants]
        owners = [vars(one) for one in named if issubclass(type(one), (type, ModuleType))]
        named += [owner[name] for owner in owners for name in owner.keys() & names]
        # The compiler folds `5 * 60`, but not `5 * MINUTE`.
        factors = [{one for one in values if is_distinctive(one) and type(one) is not str} for values in (found, named)]
        found += [one * other for one, other in product(*factors)]
        return {_mark(None, one) for one in (*found, *_labels(named)) if type(one) in ATOMS}


def _labels(items: Iterable[Any]) -> Iterator[Any]:
    """Yields the distinctive values that identify items: a plain item itself, or the fields of a row."""
    for item in items:
        yield from filter(is_distinctive, _parts(item).values() if _kind_of(item) else (item,))


def _is_reordered(ours: Iterable[Any], theirs: Iterable[Any]) -> bool:
    one, other = ([frozenset(_labels([item])) for item in items] for items in (ours, theirs))
    return one != other and Counter(one) == Counter(other)


def _lowered(key: Any) -> Any:
    return key.lower() if type(key) is str else key


def _kind_of(value: Any) -> int | None:
    """Counts tuples as sequences, and frozen sets as sets. Returns None for a value that is not compared."""
    shape = shapes[type(value)]
    kind = SEQUENCE if shape.base is tuple else SET if shape.base is frozenset else shape.kind
    return kind if kind == LEAF or (kind >= OBJECT and has_parts(value) and not shape.package) else None


def _parts(value: Any, read: Callable[[Any], list[Any]] = content_of) -> dict[Any, Any]:
    kind = _kind_of(value)
    attributes, items = split(read(value))
    if kind in (SEQUENCE, SET):
        return dict(enumerate(items)) if kind == SEQUENCE else {one: one for one in items}
    return entries_of(items) if kind == MAPPING else attributes


def _part(value: Any, key: Any) -> Any:
    kind, base = _kind_of(value), shapes[type(value)].base
    if kind == SEQUENCE:
        return base.__getitem__(value, key) if key in range(_size(value)) else ABSENT
    if kind == SET:
        return key if base.__contains__(value, key) else ABSENT
    return dict.get(value if kind == MAPPING else attributes_of(value), key, ABSENT) if kind else ABSENT


def _size(value: Any) -> int:
    return int(shapes[type(value)].base.__len__(value)) if _kind_of(value) in (MAPPING, SEQUENCE, SET) else 0


def _key_of(place: Place, keys: Keys) -> Any:
    return keys[-1] if keys else last_name(place.name)


def _mark(key: Any, value: Any) -> tuple[Any, Any]:
    """Identifies a plain value. A common one, such as True or 0, counts only together with its key."""
    if is_distinctive(value):
        return None, value if type(value) is str else float(f"{value:.12e}")
    # A huge integer has no `repr`.
    return key, value if type(value) is int else text_of(value)


def _digits(key: Any, value: Any) -> Any:
    """Like `_mark`, but is the same for numbers that differ by a power of ten."""
    return f"{value:.12e}".partition("e")[0] if is_distinctive(value) and type(value) is not str else _mark(key, value)


def _is_close(ours: Any, theirs: Any) -> bool:
    if is_equal_leaf(ours, theirs):
        return True
    try:
        return {type(ours), type(theirs)} in ({float}, {int, float}) and isclose(ours, theirs)
    except OverflowError:
        return False
