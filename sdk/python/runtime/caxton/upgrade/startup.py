"""Keeps the startup of a web application, which runs again after an upgrade, from replacing data as in `app.state.rows = []`.

1. A slot is a variable, or a key or attribute within its value.
2. The slots that the startup assigns get a digest. At the next upgrade, it tells whether handlers have changed them.
3. When the next startup has ended, it gives those slots their data back. The others keep its new values.
"""

import gc
import sys
from collections.abc import Awaitable, Callable, Container, Generator, Iterator
from itertools import islice
from types import FunctionType, coroutine
from typing import Any

from . import initial
from .files import files, is_own
from .inner import unlisted
from .report import Report
from .shapes import (
    ABSENT,
    LEAF,
    MAPPING,
    OBJECT,
    REMADE,
    add_items,
    attributes_of,
    content_of,
    items_of,
    set_attribute,
    shapes,
    text_of,
)
from .targets import Field
from .variable import Variable

# The file and name of a variable, and the keys within it.
Name = tuple[Any, ...]
_UNCHANGED, _WRITTEN, _DELETED = range(3)
_NO_SLOT = None, ABSENT

_STATE = "lifespan_state"
# The startup's keys come first in a dict, so a large one need not be read whole.
_KEYS_MAX = 500
_SLOTS_MAX = 5000
# A value with more parts has no digest, because that would use up the fuel of a request.
_PARTS_MAX = 20_000
# References to a replaced value without another holder, while `_give_back` looks at it.
_REFERENCES_OF_NO_HOLDER = 3
_KEPT = "may have data, so it stays whole, and the value from the app's startup is discarded. To take it, use dropOnce"

# What the lifespan yields.
state: dict[str, Any] = {}
# What handlers did to the slots before the last upgrade. An unchanged slot is in `_digests` instead.
_changes: dict[Name, int] = {}
_digests: dict[Name, int | None] = {}
# The variables that the last upgrade has kept.
_kept: set[str] = set()


def record_state() -> None:
    """Call it after `initial.start`."""
    variable = Variable(min(files), _STATE, globals(), "state")
    variable.remember({})
    initial.variables.append(variable)
    unlisted.add(variable)
    initial.startup = sys.modules[__name__]


def export_slots() -> dict[Name, int]:
    slots, ends = _slots(), _initial_ids()
    for name in _digests:
        _changes[name] = _change_of(name, slots.get(name, _NO_SLOT)[1], ends)
        if name[1:-1] == (_STATE,) and _changes[name] == _UNCHANGED:
            del state[name[-1]]
    return _changes


def import_slots(changes: dict[Name, int], renames: dict[str, str], report: Report) -> None:
    """`renames` has the last parts of the names."""
    _kept.update(name.rpartition(":")[2] for name in report.kept)
    slots, ends = _slots(), _initial_ids()
    homes = {name[1]: name[0] for name in slots}
    for old, change in changes.items():
        variable = ".".join(renames.get(part, part) for part in old[1].split("."))
        name = old if old in slots else (homes.get(variable, old[0]), variable, *(renames.get(key, key) for key in old[2:]))
        if name[1] not in _kept or (name not in slots and change != _DELETED):
            continue
        if change != _UNCHANGED:
            _changes[name] = change
            report.note(".".join(map(str, name[1:])), _KEPT)
        elif name[1] not in report.migrated:
            _digests[name] = _digest(slots[name][1], ends)


def _change_of(name: Name, value: Any, ends: Container[int]) -> int:
    if value is ABSENT:
        return _DELETED
    return _UNCHANGED if _digests[name] is not None and _digests[name] == _digest(value, ends) else _WRITTEN


@coroutine
def keeping_data(startup: Awaitable[None], has_ended: Callable[[], bool]) -> Generator[Any, Any]:
    """Compares the slots around each step of the startup, because handlers may run between its steps."""
    steps = startup.__await__()
    replaced: dict[Name, Any] = {}
    error: BaseException | None = None
    while True:
        before, is_running = _slots(), False
        try:
            waited = steps.send(None) if error is None else steps.throw(error)
            is_running = not has_ended()
        except StopIteration:
            return
        finally:
            replaced = dict(_replaced_since(before)) | replaced
            del before
            if not is_running:
                _settle(replaced)
        try:
            error = yield waited
        except BaseException as thrown:
            error = thrown


def _slots() -> dict[Name, tuple[Any, Any]]:
    """Returns the holder and the value of each slot."""
    todo: list[tuple[Name, Any, Any]] = [((one.file, one.name), one, one.get()) for one in initial.own_variables()]
    seen: set[int] = set()
    for name, _, value in todo:
        if id(value) not in seen and _is_plain(value) and len(todo) < _SLOTS_MAX:
            seen.add(id(value))
            fields = dict.items(value if shapes[type(value)].kind == MAPPING else attributes_of(value))
            todo += [((*name, key), value, part) for key, part in islice(fields, _KEYS_MAX) if type(key) in (str, int)]
    return {name: (holder, value) for name, holder, value in todo}


def _is_plain(value: Any) -> bool:
    shape = shapes[type(value)]
    return shape.kind >= OBJECT and not shape.package and not shape.is_definition


def _replaced_since(before: dict[Name, tuple[Any, Any]]) -> Iterator[tuple[Name, Any]]:
    for name, (_, value) in _slots().items():
        if (old := before.get(name, _NO_SLOT)[1]) is not value:
            yield name, old


def _settle(replaced: dict[Name, Any]) -> None:
    # The keys of a replaced value go with it.
    for name in [name for name in replaced if any(name[:end] in replaced for end in range(2, len(name)))]:
        del replaced[name]
    slots, ends = _slots(), _initial_ids()
    fresh = [name for name in replaced if name in slots and not _has_data(name, replaced[name], slots[name][1], ends)]
    for name in fresh:
        del replaced[name]
        _changes.pop(name, None)
    for name in filter(slots.__contains__, replaced):
        holder, new = slots[name]
        _changes[name] = _DELETED if replaced[name] is ABSENT else _WRITTEN
        _give_back(holder if len(name) == 2 else Field("", "", holder, name[-1]), replaced[name], new)
        _digests.pop(name, None)
    _digests.update({name: _digest(slots[name][1], ends) for name in fresh})
    replaced.clear()


def _has_data(name: Name, old: Any, new: Any, ends: Container[int]) -> bool:
    if name in _digests:
        return _change_of(name, old, ends) != _UNCHANGED
    if name in _changes or name[1] not in _kept or old is ABSENT or old is None:
        return name in _changes
    # Earlier releases have no digests. A plain value is a setting, unless the startup empties it or resets a counter.
    if shapes[type(old)].kind <= REMADE:
        return shapes[type(new)].kind == LEAF and (not new or (type(old) is type(new) is int and old > new))
    digest = _digest(old, ends)
    return digest is None or digest != _digest(new, ends)


def _give_back(slot: Variable, old: Any, new: Any) -> None:
    """Fills the new object if nothing else has the old one, because the startup may have given it to a task."""
    shape = shapes[type(old)]
    if type(old) is not type(new) or shape.kind < OBJECT or sys.getrefcount(old) > _REFERENCES_OF_NO_HOLDER:
        slot.put(old)
        for holder in gc.get_referrers(new) if type(old) is type(new) and shape.kind >= OBJECT else ():
            _redirect(holder, new, old)
        return
    for name, value in attributes_of(old).items():
        set_attribute(new, name, value)
    if shape.kind > OBJECT:
        shape.base.clear(new)
        add_items(new, [*items_of(old)])


def _redirect(holder: Any, discarded: Any, kept: Any) -> None:
    if type(holder) is list:
        holder[:] = [kept if item is discarded else item for item in holder]
    elif type(holder) is dict:
        holder.update({key: kept for key, value in holder.items() if value is discarded})
    elif shapes[type(holder)].kind == OBJECT:
        for name in [name for name, value in attributes_of(holder).items() if value is discarded]:
            set_attribute(holder, name, kept)


def _initial_ids() -> set[int]:
    return {id(value) for variable in initial.variables for value in variable.objects[:1]}


def _digest(start: Any, ends: Container[int]) -> int | None:
    """Ignores the objects of the top level, and the settings and caches of clients and graphs."""
    digest = 0
    seen: set[int] = set()
    todo = [(start, True)]
    for value, is_data in todo:
        shape = shapes[type(value)]
        has_parts = shape.kind > REMADE or (type(value) is FunctionType and is_own(value))
        if shape.kind == LEAF and is_data:
            digest = hash((digest, value if type(value) in (str, bytes) else text_of(value)))
        elif has_parts and id(value) not in seen and (value is start or id(value) not in ends):
            if len(todo) + (shape.base.__len__(value) if shape.kind > OBJECT else 0) > _PARTS_MAX:
                return None
            seen.add(id(value))
            is_data = not shape.is_definition and (is_data or bool(shape.package) or is_own(type(value)))
            parts = content_of(value)
            digest = hash((digest, len(parts))) if is_data else digest
            todo += [(part, is_data) for part in parts]
    return digest
