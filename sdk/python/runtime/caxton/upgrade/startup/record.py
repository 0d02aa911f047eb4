"""Remembers the slots that startups have assigned, and whether handlers have written them. An upgrade passes this on."""

import sys
from contextlib import suppress
from typing import Any

import _caxton  # type: ignore[import-not-found]

from .. import initial
from ..assignments import note_tables, owners_of
from ..files import files, mentioned, own_codes
from ..inner import unlisted
from ..keys import without_file
from ..report import Report
from ..shapes import ABSENT, MAPPING, shapes
from ..variable import Variable
from .digests import PARTS_MAX, digest_of, is_table
from .slots import Name, Slots, is_holder

_STATE = "lifespan_state"
_KEPT = (
    "keeps the values that handlers have changed if the app's startup assigns them again, so they miss edits of the startup. "
    "But if the startup updates a row in place, it may overwrite what handlers have written there"
)
_EXTENDED = "gets items from the app's startup, which runs again. Check that it adds only missing items"

# What the lifespan yields.
state: dict[str, Any] = {}
# The slots that still have the values from a startup, with their digests.
unwritten: dict[Name, int | None] = {}
# The slots that handlers have written, each with whether it exists. It does not if they have deleted it.
written: dict[Name, bool] = {}
# The variables with a list to which the last startup has added items.
extended: set[str] = set()
# The values that startups have given to environment variables.
environment: dict[str, str | None] = {}
# Hashes of the keys that startups have added to the dicts and sets that are one slot.
added_keys: dict[Name, set[int]] = {}
# Whether the actor has had an earlier version.
is_upgraded = False
# The variables that the last upgrade has kept.
kept: set[str] = set()
# False from an upgrade whose export has no slots until the end of the next startup.
knows_slots = True
# The table in which the interpreter notes assignments of equal values, and the objects that it watches only for that table.
_table: bytearray | None = None
_watched: list[Any] = []


def record_state() -> None:
    """Call it after `initial.start`."""
    variable = Variable(min(files), _STATE, globals(), "state")
    variable.remember({})
    initial.variables.append(variable)
    unlisted.add(variable)
    initial.startup = sys.modules[__name__]


def watch_writes(slots: Slots) -> None:
    """Call it before handlers run. Takes the digests of `unwritten`."""
    global _table
    holders: list[Any] = []
    for name in unwritten:
        slot = slots.at(name)
        unwritten[name] = digest_of(slot.get(), slots.initial_ids, holders)
        shape = shapes[type(slot.holder)]
        holders += [slot.holder] * (shape.kind < MAPPING or shape.base.__len__(slot.holder) <= PARTS_MAX)
    owners = _owners_of(holders)
    _watched[:] = [one for one in owners if not _caxton.is_watched(one)]
    with suppress(MemoryError):
        _caxton.watch(note_tables, owners)
        _table = note_tables[-1]


def find_writes(slots: Slots) -> int:
    """Adds the writes since `watch_writes` to `written`. Returns the number of objects that were watched."""
    global _table
    count = len(_watched)
    assigned: dict[int, set[Any]] = {}
    for name, digest in [*unwritten.items()]:
        slot, parts = slots.at(name), list[Any]()
        if id(slot.holder) not in assigned:
            assigned[id(slot.holder)] = _assigned_in([slot.holder])
        is_equal = slot.get() is not ABSENT and digest is not None and digest == digest_of(slot.get(), slots.initial_ids, parts)
        if not is_equal or slot.key in assigned[id(slot.holder)] or _assigned_in(parts):
            set_written(name, slot.get())
    note_tables[:] = [one for one in note_tables if one is not _table]
    _table = None
    while _watched:
        _caxton.unwatch(_watched.pop())
    return count


def set_written(name: Name, value: Any) -> None:
    written[name] = value is not ABSENT
    unwritten.pop(name, None)


def _is_in_code(key: Any) -> bool:
    constants = (one for code in own_codes() for one in code.co_consts)
    return key in mentioned or any(key in one if type(one) is tuple else key == one for one in constants)


def _owners_of(holders: list[Any]) -> list[Any]:
    found = (owners_of(one) if is_holder(one) else [one] * isinstance(one, type) for one in holders)
    return [*{id(owner): owner for owners in found for owner in owners}.values()]


def _assigned_in(holders: list[Any]) -> set[Any]:
    return {key for owner in _owners_of(holders) for key in _caxton.assigned_in(owner)}


def export_slots() -> dict[str, Any] | None:
    """Call it before the rest of the export, which must not see the assignments that `watch_writes` has asked for."""
    from .steps import restore_data

    restore_data()
    find_writes(Slots())
    for name in unwritten:
        # The next startup makes clients and tasks again. A table stays, because data may reference its rows.
        if name[1:-1] == (_STATE,) and not is_table(state[name[-1]]):
            del state[name[-1]]
    return (
        {
            "unwritten": {**unwritten},
            "written": {**written},
            "extended": sorted(extended),
            "keys": {name: sorted(keys) for name, keys in added_keys.items()},
            "environment": {**environment},
        }
        if knows_slots
        else None
    )


def import_slots(exported: dict[str, Any] | None, renames: dict[str, str], drop: list[str], report: Report) -> None:
    """`renames` has the last parts of the names."""
    global knows_slots, is_upgraded
    is_upgraded, knows_slots = True, exported is not None
    kept.update(map(without_file, report.kept))
    if not exported:
        return
    slots = Slots()
    environment.update(exported["environment"])
    # A collection that handlers have emptied may equal its initial value.
    kept.update({name[1] for name in exported["written"]} - {*map(without_file, drop)})
    homes = {name: file for file, name in slots.variables}

    def renamed(part: str) -> list[tuple[Name, Any, Any]]:
        found = []
        for name, fact in exported[part].items():
            if slots.at(name).get() is ABSENT:
                variable = ".".join(renames.get(key, key) for key in name[1].split("."))
                name = homes.get(variable, name[0]), variable, *(renames.get(key, key) for key in name[2:])
            found.append((name, slots.at(name).get() if name[1] in kept else ABSENT, fact))
        return found

    for name, value, exists in renamed("written"):
        if name[1] in kept and (not exists or value is not ABSENT):
            written[name] = exists
            if name[1:-1] == (_STATE,) and exists and not _is_in_code(name[-1]):
                report.lose(f"{_STATE}.{name[-1]}", "gone", "")
    for name, value, digest in renamed("unwritten"):
        # A migration's change is data, and a new field is not.
        if value is not ABSENT and name[1] in report.migrated and digest != digest_of(value, slots.initial_ids):
            written[name] = True
        elif value is not ABSENT:
            unwritten[name] = digest
    added_keys.update({name: {*keys} for name, _, keys in renamed("keys")})
    for name in written:
        report.note(name[1], _KEPT)
    for variable in filter(kept.__contains__, exported["extended"]):
        report.note(variable, _EXTENDED)
    watch_writes(slots)
