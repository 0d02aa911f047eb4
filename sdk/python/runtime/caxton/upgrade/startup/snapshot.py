"""Compares the slots before and after steps of a startup, and undoes what these have done to data."""

from collections.abc import Iterator
from operator import is_
from typing import Any

from ..assignments import unwatched
from ..keys import last_name
from ..shapes import ABSENT, LEAF, MAPPING, REMADE, shapes
from ..targets import Field
from . import record
from .digests import digest_of
from .restorer import Restorer
from .seeds import added_items, generated_keys, unrepeated
from .slots import KEY_TYPES, Name, Slots, copy_of, is_holder, is_within, refill
from .statements import has_second_writer, is_overwritten

# If the startup assigns more keys of one dict, they get no digests, and all count as data.
_KEYS_MAX = 500


class Snapshot:
    def __init__(self, assigned: dict[Name, bool], cleared: set[int]) -> None:
        self._slots = slots = Slots()
        record.find_writes(slots)
        cleared.clear()
        self._assigned, self._cleared = assigned, cleared
        self._values = {name: one.get() for name, one in slots.variables.items()}
        holders = slots.holders([*record.seeds, *record.unwritten, *record.written])
        self._holders = [(name, one, copy_of(one)) for name, one in holders.items()]
        named = {*map(id, holders.values())}
        # The initial rows with data that have no names, such as those of a list.
        self._rows = [
            (row, copy_of(row))
            for variable in slots.variables.values()
            if variable.name in record.kept
            for row, _ in variable.changed_objects()
            if id(row) not in named and is_holder(row) and shapes[type(row)].kind <= MAPPING
        ]
        # The seed rows that were added a second time and removed again, by their ids.
        self._repeated: dict[int, Any] = {}

    def settle(self) -> None:
        self._slots = Slots()
        with unwatched():
            self._restore_rows()
            self._restore_slots(self._replaced_slots())
        record.watch_writes(self._slots)

    def _restore_rows(self) -> None:
        for row, old in self._rows:
            for key, value in _replaced(old, copy_of(row)):
                if value is not ABSENT and has_second_writer(key, None):
                    Field("", "", row, key).put(value)

    def _replaced_slots(self) -> dict[Name, Any]:
        """Returns the outermost ones, with their old values. Settles the collections that were changed in place."""
        replaced = dict(_replaced(self._values, {name: one.get() for name, one in self._slots.variables.items()}))
        changed = [
            (name, holder, old, now)
            for name, holder, old in sorted(self._holders, key=lambda one: len(one[0]))
            if _differs(old, now := copy_of(holder)) or id(holder) in self._cleared
        ]
        # `Restorer` counts the references to old values.
        del self._values, self._holders, self._rows
        self._cleared.update(
            id(holder)
            for name, holder, old, now in changed
            if type(old) is list and _differs(old, now[: len(old)]) and is_overwritten(_last_part(name))
        )
        # If the startup takes rows from one collection, those that it adds to another may be data.
        may_move = any(len(now) < len(old) and id(holder) not in self._cleared for _, holder, old, now in changed)
        restored = {name for name, has_data in self._assigned.items() if has_data}
        for name, holder, old, now in changed:
            if is_within(name, restored):
                refill(holder, old)
            elif is_within(name, replaced) or is_within(name, self._assigned):
                continue
            elif id(holder) in self._cleared:
                if self._decide(name, holder, name[1] in record.kept and not is_within(name, record.unwritten)):
                    self._undo(holder, old, now)
            elif type(old) is list:
                self._settle_list(name, holder, old, now, may_move)
            else:
                replaced |= self._settle_keys(name, holder, old, now, may_move)
        return replaced

    def _settle_list(self, name: Name, holder: Any, old: list[Any], now: list[Any], may_move: bool) -> None:
        added = added_items(old, now)
        if _count_seeds(name, len(added)):
            record.unwritten.update({} if old else {name: None})
        elif name[1] in record.kept and not may_move and _only_grew(holder, old, now, added):
            if len(new := unrepeated(old, added, record.seeds.get(name, 0))) < len(added):
                self._undo(holder, old + new, now)

    def _settle_keys(self, name: Name, holder: Any, old: dict[Any, Any], now: dict[Any, Any], may_move: bool) -> dict[Name, Any]:
        generated = len(generated_keys(old, now)) if shapes[type(holder)].kind == MAPPING else 0
        if not _count_seeds(name, generated) and not may_move and generated >= record.seeds.get(name, 0) > 0:
            self._undo(holder, old, now)
            return {}
        replaced = dict(_replaced(old, now))
        if len(replaced) <= _KEYS_MAX and all(type(key) in KEY_TYPES for key in replaced):
            return {(*name, key): value for key, value in replaced.items()}
        if name[1] in record.kept:
            # Handlers may have deleted keys of an earlier startup.
            self._undo(holder, old if name in record.written else old | now | old, now)
        record.set_written(name, holder)
        return {}

    def _undo(self, holder: Any, wanted: Any, now: Any) -> None:
        staying = {*map(id, _rows_of(wanted))}
        self._repeated.update({id(row): row for row in _rows_of(now) if id(row) not in staying and is_holder(row)})
        refill(holder, wanted)

    def _decide(self, name: Name, old: Any, has_data: bool) -> bool:
        self._assigned[name] = has_data
        if has_data:
            record.set_written(name, old)
        else:
            record.written.pop(name, None)
            record.unwritten[name] = None
        return has_data

    def _restore_slots(self, replaced: dict[Name, Any]) -> None:
        at = self._slots.at
        values = {name: value for name in replaced if (value := at(name).get()) is not ABSENT}
        data = {
            name: replaced[name]
            for name, new in values.items()
            if self._decide(name, replaced[name], self._has_data(name, replaced[name], new))
        }
        if data:
            restorer = Restorer([(replaced[name], new) for name, new in values.items() if name not in data])
            replaced.clear()
            for name in data:
                restorer.restore(at(name), data[name], values.pop(name))
            restorer.redirect([*map(at, values)])

    def _has_data(self, name: Name, old: Any, new: Any) -> bool:
        if name in record.written:
            return name[1] in record.kept or old is ABSENT
        if name[1] not in record.kept or old is ABSENT or old is None:
            return False
        if id(new) in self._repeated or is_within(name, record.unwritten):
            return id(new) in self._repeated
        slots, is_plain = self._slots, shapes[type(old)].kind <= REMADE
        if len(name) > 2 and is_plain and slots.initial_at(name[:-1]) is ABSENT:
            # The startup goes through the rows of handlers on purpose.
            return False
        first = slots.initial_at(name)
        if name[:-1] in record.written or (record.is_complete and old is not first and (is_plain or first is not None)):
            return True
        # Either an earlier release has left no record, or the startup now sets up what a handler did on demand.
        if is_plain:
            holder = _last_part(name[:-1]) if len(name) > 2 else None
            return (
                old is not first and shapes[type(new)].kind == LEAF and (not new or has_second_writer(_last_part(name), holder))
            )
        digest = digest_of(old, slots.initial_ids)
        return digest is None or digest != digest_of(new, slots.initial_ids)


def _count_seeds(name: Name, count: int) -> bool:
    """Returns whether the startup fills the collection for the first time, or after a drop."""
    is_first = not record.kept or (name in record.seeds and name[1] not in record.kept)
    if is_first and count:
        record.seeds[name] = count
    return is_first


def _only_grew(holder: Any, old: list[Any], now: list[Any], added: list[Any]) -> bool:
    """A full `deque` drops an item for each one that it gets."""
    return len(now) in (len(old) + len(added), getattr(holder, "maxlen", None))


def _last_part(name: Name) -> Any:
    return name[-1] if len(name) > 2 else last_name(name[1])


def _rows_of(copy: Any) -> Any:
    return copy if type(copy) is list else copy.values()


def _differs(old: Any, now: Any) -> bool:
    return len(old) != len(now) or not all(map(is_, old, now)) or not all(map(is_, _rows_of(old), _rows_of(now)))


def _replaced(old: dict[Any, Any], now: dict[Any, Any]) -> Iterator[tuple[Any, Any]]:
    return ((key, old.get(key, ABSENT)) for key, value in now.items() if old.get(key, ABSENT) is not value)
