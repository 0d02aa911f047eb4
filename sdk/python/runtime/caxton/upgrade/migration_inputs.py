"""Judges whether a value that migrations have left may come from a handler's write.

The import does not see how a migration computes, so it compares the value with those that the migration could read.
"""

import gc
from collections.abc import Iterable, Iterator
from itertools import chain, compress, islice, pairwise, repeat
from operator import not_
from typing import Any

from . import initial
from .compare import Base, has_parts
from .constants import first_objects
from .files import instructions, nested_codes
from .keys import last_name
from .mutations import names_in
from .old import Old
from .overlap import is_prompt
from .pairs import Pair
from .shapes import (
    ABSENT,
    ATOMS,
    FUNCTIONS,
    LEAF,
    MAPPING,
    OBJECT,
    OPAQUE,
    SET,
    attributes_of,
    content_of,
    entries_of,
    is_hashed,
    items_of,
    shapes,
    split,
)

# A longer text, such as a prompt, is no result of a conversion.
_CONVERTED_LENGTH_MAX = 40
# The attribute in which a model of pydantic has the names of its assigned fields.
_FIELDS_SET = "__pydantic_fields_set__"


class _Values:
    """What variables held before the migrations."""

    def __init__(self) -> None:
        self.has_data = False
        # The distinctive values that the new first values have too.
        self.written: set[Any] = set()
        self.unwritten: set[Any] = set()
        # The first keys, members and items that handlers have removed.
        self.deleted: set[Any] = set()
        # The names, types and plain values of the unwritten variables and fields, and the names of the written ones.
        self.unwritten_slots: set[tuple[Any, type, Any]] = set()
        self.written_names: set[Any] = set()


class MigrationInputs:
    def __init__(self, base: Base, variables: list[tuple[str, Old, Any]], migrations: Iterable[Any]) -> None:
        """Call it before the first migration."""
        self._base = base
        self._wanted = {part for one in initial.variables for part in (one.initial, *one.contents) if _is_distinctive(part)}
        self._wanted.update(last_name(one.name) for one in initial.variables)
        # The keys and attributes that the migrations assign. An assignment of the old first value leaves no other trace.
        self._stored = {name for migration in migrations for name in _stored_names(migration)}
        firsts = [old.base for key, old, _ in variables if key in self._stored]
        firsts += chain.from_iterable(map(self._stored_in, base.objects.values()))
        self._wanted.update(filter(_is_distinctive, firsts))
        # Whether handlers have written a slot, by the id of a first object with data and the key. None holds the variables.
        self._slots: dict[int, dict[Any, bool]] = {}
        # Ids of the first objects that handlers have replaced, and of those to which they have stored references.
        self._replaced: set[int] = set()
        self.chosen: set[int] = set()
        self._is_written: dict[Old, bool] = {}
        self._values = {old: self._read(last_name(key), old, value) for key, old, value in variables}
        self.used = _Values()

    def finish(self, variables: dict[str, Old], used: set[Old]) -> None:
        """Call it after the last migration and rename."""
        self._slots[id(None)] = {name: self._is_written[old] for name, old in variables.items() if old in self._is_written}
        for values in filter(None, map(self._values.get, used)):
            self.used.has_data |= values.has_data
            self.used.written |= values.written
            self.used.unwritten |= values.unwritten
            self.used.deleted |= values.deleted
            self.used.unwritten_slots |= values.unwritten_slots
            self.used.written_names |= values.written_names
        for first, _, _ in first_objects(self._base, {name: old.base for name, old in variables.items() if old in used}):
            if any(self._may_be_data(value, is_new=False) for value in self._stored_in(first)):
                # The merge judges the slots only of a changed object.
                self._base.replace(first, self._base.content(first))

    def _stored_in(self, holder: Any) -> list[Any]:
        """Returns the plain values in the slots that the migrations may assign."""
        kind = shapes[type(holder)].kind if not shapes[type(holder)].package else OPAQUE
        slots = holder if kind == MAPPING else attributes_of(holder) if kind == OBJECT else {}
        return [value for name in self._stored if type(value := dict.get(slots, name, ABSENT)) in ATOMS]

    def _read(self, name: str, old: Old, start: Any) -> _Values:
        base, found = self._base, _Values()
        self._is_written[old] = old.base is ABSENT or not base.is_unwritten(start, old.base)
        if not old.is_needed and not self._is_written[old]:
            found.unwritten = self._values_in([start], set())
            kind = shapes[type(start)].kind
            fields = dict.items(start) if kind == MAPPING else attributes_of(start).items() if kind == OBJECT else ()
            found.unwritten_slots = {(key, type(one), one) for key, one in ((name, start), *fields) if type(one) in ATOMS}
            return found
        written: list[Any] = []
        seen: set[tuple[int, int]] = set()
        todo: list[tuple[Any, Any, Any, bool]] = [(name, start, old.base, self._is_written[old])]
        while todo:
            key, value, first, is_written = todo.pop()
            kind = shapes[type(value)].kind
            is_alike = id(first) in base.objects and shapes[type(first)].kind == kind and kind > OPAQUE
            if is_written and (not is_alike or id(value) in base.objects):
                written.append(value)
                found.written_names.add(key)
            elif type(value) in ATOMS:
                found.unwritten |= self._wanted & {value}
                found.unwritten_slots.add((key, type(value), value))
            elif is_alike and (id(value), id(first)) not in seen:
                seen.add((id(value), id(first)))
                found.has_data |= is_written
                todo += self._read_slots(value, first, is_written, written, found.deleted)
        found.has_data = found.has_data or bool(written) or old.has_data(start, base)
        found.written = self._values_in(written, self.chosen)
        return found

    def _read_slots(self, value: Any, first: Any, is_replaced: bool, added: list[Any], deleted: set[Any]) -> Iterator[Any]:
        """Yields the key, value and first value of each old slot, and whether it is written. `added` gets the others."""
        base, kind = self._base, shapes[type(value)].kind
        (attributes, items), is_keyed = split(base.content(first)), kind in (MAPPING, SET)
        before, slots = dict(_slots_of(kind, attributes, entries_of(items).items() if kind == MAPPING else items)), {}
        now = iter(dict.items(value) if kind == MAPPING else items_of(value))
        for key, part in _slots_of(kind, attributes_of(value), now if is_keyed else islice(now, len(items))):
            if key in before:
                slots[key] = not base.is_unwritten(part, before[key]) or (is_replaced and not has_parts(part))
                yield key, part, before[key], slots[key]
                yield from [(None, key, key, slots[key])] * is_keyed
            else:
                added += (key, part)
                if key in self._wanted:
                    slots[key] = True
        added += now
        if is_replaced or base.has_changed(first):
            removed = {one for one in (before.keys() - slots.keys() if is_keyed else items) if shapes[type(one)].kind == LEAF}
            left = (one for one in items_of(value) if shapes[type(one)].kind == LEAF)
            deleted |= removed.difference(left) if removed and not is_keyed else removed
            if is_replaced:
                self._replaced.add(id(first))
            else:
                self._slots[id(first)] = slots

    def _values_in(self, level: list[Any], firsts: set[int]) -> set[Any]:
        """Returns the wanted values that `level` reaches. Adds the ids of the first objects that it reaches to `firsts`."""
        found: set[Any] = set()
        seen: set[int] = set()
        # Goes level by level, because built-ins need far less fuel than a loop over all data.
        while level:
            is_atom = [*map(ATOMS.__contains__, map(type, level))]
            found |= self._wanted.intersection(compress(level, is_atom))
            objects = [one for one in compress(level, map(not_, is_atom)) if id(one) not in seen]
            # An untracked object is in no cycle.
            seen.update(map(id, filter(gc.is_tracked, objects)))
            firsts |= self._base.objects.keys() & map(id, objects)
            dicts = [one for one in objects if type(one) is dict]
            level = [*chain.from_iterable(dicts), *chain.from_iterable(map(dict.values, dicts))]
            for one in {id(one): one for one in objects if type(one) is not dict}.values():
                if shapes[type(one)].kind > OPAQUE and has_parts(one):
                    level += content_of(one)[1:]
        return found

    def is_data(self, holder: Pair | None, key: Any, value: Any, first: Any) -> bool:
        """Takes a slot with a plain value and its old first one. A variable has no holder."""
        if holder is not None and holder.place.path.endswith(_FIELDS_SET):
            return False
        if holder is not None and holder.ours is not holder.base and id(holder.base) in self._replaced and first is not ABSENT:
            return True
        slots = self._slots.get(id(holder and self.first_of(holder)))
        is_written = slots.get(key) if slots is not None else None if first is ABSENT else False
        if is_written or self._base.is_unwritten(value, first):
            # An unknown key has been renamed, and a handler's write would differ from the first value.
            return bool(is_written) or (key in self._stored and self._may_be_data(value, is_new=False))
        is_member = holder is not None and shapes[type(holder.ours)].kind == SET
        if is_written is None and not is_member and self._is_moved_unwritten(key, value):
            return False
        return self._may_be_data(key if is_member else value, is_new=is_written is None)

    def _is_moved_unwritten(self, name: Any, value: Any) -> bool:
        """Whether only unwritten places have had this name, as `debug` in `{"n": v["n"], "debug": v["debug"]}`."""
        if type(name) is not str or type(value) not in ATOMS or name in self.used.written or name in self.used.written_names:
            return False
        return (name, type(value), value) in self.used.unwritten_slots

    def unset_fields(self, pair: Pair) -> None:
        """Takes an object whose attributes are planned. A field of a model that only a migration has set counts as unassigned."""
        ours, theirs, first = attributes_of(pair.ours), attributes_of(pair.theirs), self.first_of(pair)
        if _FIELDS_SET in ours and _FIELDS_SET in theirs:
            names = split(self._base.content(first))[0].get(_FIELDS_SET) if first is not ABSENT else None
            kept = {*theirs[_FIELDS_SET], *(() if names is None else self._base.content(names))}
            plain = {name for name, value in ours.items() if shapes[type(value)].kind == LEAF}
            ours[_FIELDS_SET].difference_update(plain & pair.attributes.unwritten - kept)

    def first_of(self, pair: Pair) -> Any:
        """Returns the old first object that the pair continues, or ABSENT."""
        return pair.ours if pair.base is ABSENT and id(pair.ours) in self._base.objects else pair.base

    def has_written_head(self, pair: Pair) -> bool:
        """Whether handlers have changed a list other than by appending, or may have chosen its first items."""
        first = self.first_of(pair)
        if id(first) in self._base.rewritten:
            return True
        items = split(self._base.content(first))[1] if pair.ours is not first and id(first) in self._replaced else []
        is_extended = any({name, f":{name}"} & self._base.extended for name in names_in(pair.place.path))
        return bool(items) and not is_extended and not is_prompt(items[0], self._base.content)

    def has_data_in(self, head: list[Any], is_new: bool) -> bool:
        """Takes the new first items, with which a list begins. Leaves out mutable rows, whose slots are judged one by one."""
        plain = (item for item in head if shapes[type(item)].kind < OBJECT or is_hashed(type(item)))
        return any(self._may_be_data(item, is_new) for item in plain)

    def _may_be_data(self, value: Any, is_new: bool) -> bool:
        """`is_new` is False for a place that the old version had, and that no handler has written."""
        if not self.used.has_data or type(value) in FUNCTIONS:
            return False
        if isinstance(value, (tuple, frozenset)):
            return any(self._may_be_data(item, is_new) for item in value)
        if not _is_distinctive(value) or value in self.used.written:
            return True
        return is_new and value not in self.used.unwritten and (type(value) is not str or len(value) <= _CONVERTED_LENGTH_MAX)


def _stored_names(migration: Any) -> Iterator[str]:
    for code in (migration.__code__, *nested_codes(migration.__code__)) if hasattr(migration, "__code__") else ():
        for (_, last, loaded), (_, operation, argument) in pairwise(instructions(code)):
            if operation == "STORE_ATTR":
                yield code.co_names[argument]
            elif operation == "STORE_SUBSCR" and last == "LOAD_CONST" and type(code.co_consts[loaded]) is str:
                yield code.co_consts[loaded]


def _is_distinctive(value: Any) -> bool:
    """Other values are too common to tell where they come from."""
    return value != "" if type(value) is str else type(value) in (int, float) and value not in (0, 1)


def _slots_of(kind: int, attributes: dict[str, Any], items: Iterable[Any]) -> Iterator[tuple[Any, Any]]:
    """The items of a mapping are its entries. A member has the value None."""
    return chain(attributes.items(), items if kind == MAPPING else zip(items, repeat(None)) if kind == SET else enumerate(items))
