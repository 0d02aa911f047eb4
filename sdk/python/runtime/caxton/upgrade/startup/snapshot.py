"""Compares the slots before and after steps of a startup, and undoes what these have done to data."""

import re
from collections.abc import Iterator
from functools import cached_property
from itertools import islice
from operator import is_
from typing import Any

from .. import environment
from ..assignments import unwatched
from ..keys import last_name
from ..shapes import ABSENT, LEAF, MAPPING, REMADE, is_buffer, is_hashed, is_immutable, shapes, text_of
from ..targets import Field
from . import record
from .digests import PARTS_MAX, digest_of
from .restorer import Pair, Restorer
from .slots import KEY_TYPES, Name, Slots, copy_of, is_holder, is_within, refill, refill_parts
from .statements import Resets, has_second_writer

# If the startup assigns more keys of one dict, the whole dict is one slot.
_KEYS_MAX = 500
# The id of a row is among its first fields.
_FIELDS_MAX = 20


class Snapshot:
    def __init__(self, assigned: dict[Name, bool], resets: Resets) -> None:
        self._slots = slots = Slots()
        watched = record.find_writes(slots)
        resets.cleared.clear()
        self._assigned, self._resets = assigned, resets
        self._values = {name: one.get() for name, one in slots.variables.items()}
        holders = slots.holders([*record.unwritten, *record.written])
        self._holders = [(name, one, copy_of(one)) for name, one in holders.items()]
        fields = [(*name, key) for name, _, copy in self._holders if type(copy) is dict for key in resets.names if key in copy]
        resettable = [*fields, *(name for name in self._values if _last_part(name) in resets.names)]
        self._buffers = [(name, one, one[:]) for name in resettable if is_buffer(one := slots.at(name).get())]
        named = {*map(id, holders.values())}
        # The initial rows with data that have no names, such as those of a list.
        self._rows = [
            (row, copy_of(row))
            for variable in slots.variables.values()
            if variable.name in record.kept
            for row, _ in variable.changed_objects()
            if id(row) not in named and is_holder(row) and shapes[type(row)].kind <= MAPPING
        ]
        # Later steps of the startup may modify restored data.
        restored: list[Any] = []
        for name in filter(assigned.get, assigned):
            restored.append(slots.at(name).get())
            digest_of(restored[-1], slots.initial_ids, restored)
        self._restored = [(one, copy_of(one)) for one in restored if is_holder(one)]
        # Counts objects, and hundreds of entries.
        self.cost = sum(len(copy) for _, _, copy in self._holders) // 100
        self.cost += watched + len(restored) + len(holders) + len(self._values) + len(self._rows)
        self._discarded: list[Pair] = []
        # The new keys or items of each collection.
        self._added: list[list[Any]] = []
        self._environment = environment.written()

    def settle(self) -> None:
        self._slots = Slots()
        with unwatched():
            self._restore_rows()
            self._restore_slots(self._replaced_slots())
        record.watch_writes(self._slots)
        for key, value in environment.written().items():
            if (old := self._environment.get(key, ABSENT)) != value:
                if old in (ABSENT, record.environment.get(key, ABSENT)) or not (record.is_upgraded and record.knows_slots):
                    record.environment[key] = value
                else:
                    environment.restore({key: old})

    def _restore_rows(self) -> None:
        for holder, old in self._restored:
            if _differs(old, copy_of(holder)):
                refill(holder, old)
        for row, old in self._rows:
            for key, value in _replaced(old, copy_of(row)):
                if value is not ABSENT and has_second_writer(key, None):
                    Field("", "", row, key).put(value)

    def _replaced_slots(self) -> dict[Name, Any]:
        """Returns the outermost ones, with their old values. Settles the collections that were changed in place."""
        replaced = dict(_replaced(self._values, {name: one.get() for name, one in self._slots.variables.items()}))
        for name, holder, old in sorted(self._holders, key=lambda one: len(one[0])):
            is_cleared = id(holder) in self._resets.cleared
            is_changed = _differs(old, now := copy_of(holder))
            if not (is_changed or is_cleared) or is_within(name, replaced) or is_within(name, self._assigned):
                continue
            if len(now) > len(old) and not is_cleared:
                known = {*map(id, old)}
                self._added.append([*islice((one for one in reversed(now) if id(one) not in known), _KEYS_MAX)])
            keys = {} if type(old) is list else dict(_replaced(old, now))
            if is_cleared or (type(old) is list and _last_part(name) in self._resets.sliced):
                self._settle_whole(name, holder, old, now)
            elif not is_holder(holder):
                if shapes[type(holder)].kind == MAPPING:
                    self._settle_table(name, holder, old, now)
            elif len(keys) > _KEYS_MAX or not all(type(key) in KEY_TYPES for key in keys):
                self._settle_table(name, holder, old, now)
            else:
                replaced |= {(*name, key): value for key, value in keys.items()}
                record.extended.update([name[1]] * (type(old) is list and len(now) > len(old)))
        for name, buffer, old in self._buffers:
            is_reset = id(buffer) in self._resets.cleared or _last_part(name) in self._resets.sliced
            if is_reset and self._decide(name, buffer, _may_have_data(name)):
                buffer[:] = old
        # `Restorer` counts the references to old values.
        del self._values, self._holders, self._rows
        self._resets.cleared.clear()
        return replaced

    def _settle_whole(self, name: Name, holder: Any, old: Any, now: Any) -> None:
        if self._decide(name, holder, _may_have_data(name)):
            self._undo(holder, old, now)
            refill_parts(self._resets.cleared.get(id(holder), []))

    def _settle_table(self, name: Name, holder: Any, old: dict[Any, Any], now: dict[Any, Any]) -> None:
        """Keeps the new keys, which other data may reference, unless a handler has deleted them before."""
        keys = islice((key for key in now if key not in old), PARTS_MAX)
        added = {key: hash(text) for key in keys if (text := _stable_text(key))}
        earlier = record.added_keys.setdefault(name, set())
        if _may_have_data(name):
            data = {key: value for key, value in _replaced(old, now) if value is not ABSENT}
            deleted = {key: None for key in added if added[key] in earlier and not self._is_moved(key)}
            if is_holder(holder):
                self._undo(holder, {key: value for key, value in (now | data).items() if key not in deleted}, now)
            else:
                for key, value in data.items():
                    holder[key] = value
                for key in deleted:
                    del holder[key]
        earlier.update(added.values())
        first = self._slots.initial_slots(name)
        is_initial = all(first.get(key, ABSENT) is value and is_immutable(value) for key, value in old.items())
        if name in record.unwritten or (is_initial and name not in record.written):
            record.unwritten[name] = None
        else:
            record.set_written(name, holder)

    def _is_moved(self, key: Any) -> bool:
        """Whether the startup has removed the key, or a row with its parts, from another collection."""
        return (id(key),) in self._removed or (*map(id, _fields_of(key)),) in self._removed

    @cached_property
    def _removed(self) -> set[tuple[int, ...]]:
        """The identities of the rows and keys that the startup has removed, and of each run of up to three fields."""
        found: list[Any] = []
        for _, holder, old in self._holders:
            if id(holder) not in self._resets.cleared and len(now := copy_of(holder)) < len(old):
                left = {*map(id, now)}
                gone = [one for one in old if id(one) not in left]
                found += gone if type(old) is list else [*gone, *map(old.get, gone)]
        rows = [(id(one), *map(id, islice(_fields_of(one), _FIELDS_MAX))) for one in found]
        return {row[at : at + count] for row in rows for at in range(len(row)) for count in (1, 2, 3)}

    def _undo(self, holder: Any, wanted: Any, now: Any) -> None:
        if type(now) is dict:
            self._discarded += [(value, now[key]) for key, value in _replaced(wanted, now) if is_holder(value)]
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
        for name, new in [*values.items()]:
            # The rows that the startup has added keep their numbers.
            if type(new) is type(replaced[name]) is int and self._has_numbered_rows(replaced[name], new):
                del values[name]
        data = {
            name: replaced[name]
            for name, new in values.items()
            if self._decide(name, replaced[name], self._has_data(name, replaced[name], new))
        }
        if data or self._discarded:
            restorer = Restorer([(replaced[name], new) for name, new in values.items() if name not in data], self._discarded)
            replaced.clear()
            for name in data:
                restorer.restore(at(name), data[name], values.pop(name))
            restorer.redirect([*map(at, values)])

    def _has_numbered_rows(self, old: int, new: int) -> bool:
        """Whether new rows have the numbers from `old` to `new`. Skips a field that also has the number before or after."""
        if not 0 < min(new - old, _KEYS_MAX) <= sum(map(len, self._added)):
            return False
        for shift in 0, 1:
            columns = (one for one in self._added_numbers if one.isdisjoint((old + shift - 1, new + shift)))
            if set[int]().union(*columns).issuperset(range(max(old, new - _KEYS_MAX) + shift, new + shift)):
                return True
        return False

    @cached_property
    def _added_numbers(self) -> list[set[int]]:
        """The numbers at the end of each field in the new rows of each collection. Skips times and decimals."""
        columns: dict[tuple[int, int], set[int]] = {}
        for table, rows in enumerate(self._added):
            for row in rows:
                for at, one in enumerate(islice(_fields_of(row), _FIELDS_MAX)):
                    if type(one) in KEY_TYPES and (end := re.search(r"(?<!\d)(?<!\d[:.])\d+$", str(one)[-20:])):
                        columns.setdefault((table, at), set()).add(int(end[0]))
        return [*columns.values()]

    def _has_data(self, name: Name, old: Any, new: Any) -> bool:
        if name in record.written:
            return name[1] in record.kept or old is ABSENT
        if not _may_have_data(name) or old is ABSENT or old is None:
            return False
        slots, is_plain = self._slots, shapes[type(old)].kind <= REMADE
        if len(name) > 2 and is_plain and slots.initial_at(name[:-1]) is ABSENT:
            # The startup goes through the rows of handlers on purpose.
            return False
        first = slots.initial_at(name)
        if name[:-1] in record.written or (record.knows_slots and old is not first and (is_plain or first is not None)):
            return True
        # Either an earlier release has left no record, or the startup now sets up what a handler did on demand.
        if is_plain:
            holder = _last_part(name[:-1]) if len(name) > 2 else None
            return (
                old is not first and shapes[type(new)].kind == LEAF and (not new or has_second_writer(_last_part(name), holder))
            )
        digest = digest_of(old, slots.initial_ids)
        return digest is None or digest != digest_of(new, slots.initial_ids)


def _may_have_data(name: Name) -> bool:
    return name[1] in record.kept and not is_within(name, record.unwritten)


def _stable_text(key: Any) -> str | None:
    """Returns a text that is the same in each version, if the key has one. Reads the fields of a dataclass."""
    if is_immutable(key):
        return text_of(key)
    parts = key if isinstance(key, tuple) else [getattr(key, name, None) for name in getattr(type(key), "__match_args__", ())]
    texts = [*map(_stable_text, parts)] if is_hashed(type(key)) else []
    return f"{type(key).__name__}{texts}" if texts and all(texts) else None


def _fields_of(row: Any) -> Any:
    return _rows_of(copy_of(row)) if is_holder(row) else row if isinstance(row, tuple) else [row]


def _last_part(name: Name) -> Any:
    return name[-1] if len(name) > 2 else last_name(name[1])


def _rows_of(copy: Any) -> Any:
    return copy if type(copy) is list else copy.values()


def _differs(old: Any, now: Any) -> bool:
    return len(old) != len(now) or not all(map(is_, old, now)) or not all(map(is_, _rows_of(old), _rows_of(now)))


def _replaced(old: dict[Any, Any], now: dict[Any, Any]) -> Iterator[tuple[Any, Any]]:
    return ((key, old.get(key, ABSENT)) for key, value in now.items() if old.get(key, ABSENT) is not value)
