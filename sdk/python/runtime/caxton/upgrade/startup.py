"""Keeps the startup of a web application, which runs again after an upgrade, from replacing data as in `app.state.rows = []`.

1. A slot is a variable, or a key or attribute within its value.
2. The slots that the startup assigns get a digest. At the next upgrade, it tells whether handlers have changed them.
3. When the next startup has ended, it gives those slots their data back. The others keep its new values.
"""

import gc
import re
import sys
from collections import Counter
from collections.abc import Awaitable, Callable, Container, Generator, Iterator
from functools import reduce
from itertools import islice
from operator import is_
from types import FunctionType, coroutine
from typing import Any

from . import initial
from .compare import slots_of
from .files import files, is_own, mentioned, own_codes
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
from .targets import Field, field_in
from .variable import Variable

# The file and name of a variable, and the keys within it.
Name = tuple[Any, ...]
_UNCHANGED, _WRITTEN, _DELETED = range(3)
# The values in each holder, by key. `()` stands for the holder of the variables.
Contents = dict[Name, dict[Any, Any]]

_STATE = "lifespan_state"
# If the startup assigns more keys of one dict, they get no digests, and all count as data.
_KEYS_MAX = 500
# The values in a larger dict are rows, whose keys are not watched.
_RECORD_KEYS_MAX = 30
_NESTED_MAX = 300
_COUNTER = "(^|[._])(next|id|count|counter|seq|total)($|_)"
# A value with more parts has no digest, because that would use up the fuel of a request.
_PARTS_MAX = 20_000
# References to a replaced value without another holder, while `_give_back` looks at it.
_REFERENCES_OF_NO_HOLDER = 3
_KEPT = "may have data, so it stays whole, and the app's startup does not replace it. A migration can change it"

# What the lifespan yields.
state: dict[str, Any] = {}
# What handlers did to the slots before the last upgrade. An unchanged slot is in `_digests` instead.
_changes: dict[Name, int] = {}
_digests: dict[Name, int | None] = {}
# The variables that the last upgrade has kept.
_kept: set[str] = set()
# False from an upgrade whose export has no slots until the next startup.
_has_digests = False


def record_state() -> None:
    """Call it after `initial.start`."""
    variable = Variable(min(files), _STATE, globals(), "state")
    variable.remember({})
    initial.variables.append(variable)
    unlisted.add(variable)
    initial.startup = sys.modules[__name__]


def export_slots() -> dict[Name, tuple[int, int | None]] | None:
    """Returns what handlers have done to each slot, and its digest."""
    variables, ends = _variables(), _initial_ids()
    for name in _digests:
        _changes[name] = _change_of(name, _value_at(name, variables), ends)
        if name[1:-1] == (_STATE,) and _changes[name] == _UNCHANGED:
            del state[name[-1]]
    if _kept and not _has_digests:
        return None
    return {name: (change, _digests.get(name)) for name, change in _changes.items()}


def import_slots(slots: dict[Name, tuple[int, int | None]] | None, renames: dict[str, str], report: Report) -> None:
    """`renames` has the last parts of the names."""
    global _has_digests
    _has_digests = slots is not None
    noted: dict[str, None] = {}
    _kept.update(name.rpartition(":")[2] for name in report.kept)
    variables, ends = _variables(), _initial_ids()
    homes = {name: file for file, name in variables}
    for name, (change, digest) in (slots or {}).items():
        if _value_at(name, variables) is ABSENT:
            variable = ".".join(renames.get(part, part) for part in name[1].split("."))
            name = homes.get(variable, name[0]), variable, *(renames.get(key, key) for key in name[2:])
        value = _value_at(name, variables)
        if change == _DELETED and name[1] not in report.gone:
            _changes[name] = change
        elif name[1] in _kept and value is not ABSENT and change == _WRITTEN:
            _changes[name] = change
            noted[name[1]] = None
            if name[1:-1] == (_STATE,) and not _is_named(name[-1]):
                report.lose(f"{_STATE}.{name[-1]}", "gone", "")
        elif name[1] in _kept and value is not ABSENT:
            # A migration's change is data, and a new field is not.
            _digests[name] = digest if name[1] in report.migrated else _digest(value, ends)
    for variable in noted:
        report.note(variable, _KEPT)


def _is_named(key: Any) -> bool:
    constants = (one for code in own_codes() for one in code.co_consts)
    return key in mentioned or any(key in one if type(one) is tuple else key == one for one in constants)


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
    holders = _holders()
    while True:
        before, is_running = _contents(holders), False
        try:
            waited = steps.send(None) if error is None else steps.throw(error)
            is_running = not has_ended()
        except StopIteration:
            return
        finally:
            replaced = dict(_replaced(before, _contents(holders))) | replaced
            del before
            if not is_running:
                _settle(replaced)
        try:
            error = yield waited
        except BaseException as thrown:
            error = thrown


def _variables() -> dict[Name, Variable]:
    return {(one.file, one.name): one for one in initial.own_variables()}


def _value_at(name: Name, variables: dict[Name, Variable]) -> Any:
    return reduce(field_in, name[2:], variables[name[:2]].get()) if name[:2] in variables else ABSENT


def _holders() -> dict[Name, Any]:
    """Returns the dicts and objects to watch. Those with known slots come first, so that an alias does not rename these."""
    variables = _variables()
    names = [*(name[:-1] for name in (*_digests, *_changes) if len(name) > 2), *variables]
    found: dict[int, tuple[Name, Any]] = {}
    for name in names:
        value = _value_at(name, variables)
        shape = shapes[type(value)]
        if id(value) not in found and shape.kind in (OBJECT, MAPPING) and not shape.package and not shape.is_definition:
            found[id(value)] = name, value
            if len(keys := dict.keys(_fields_of(value))) <= _RECORD_KEYS_MAX and len(names) < len(variables) + _NESTED_MAX:
                names += [(*name, key) for key in keys if type(key) in (str, int)]
    return dict(found.values())


def _fields_of(holder: Any) -> dict[Any, Any]:
    fields: dict[Any, Any] = holder if shapes[type(holder)].kind == MAPPING else attributes_of(holder)
    return fields


def _contents(holders: dict[Name, Any]) -> Contents:
    return {
        (): {name: one.get() for name, one in _variables().items()},
        **{name: dict(dict.items(_fields_of(one))) for name, one in holders.items()},
    }


def _replaced(before: Contents, after: Contents) -> Iterator[tuple[Name, Any]]:
    for holder, now in after.items():
        old = before[holder]
        if len(old) != len(now) or not all(map(is_, old.values(), now.values())):
            for key, value in now.items():
                if old.get(key, ABSENT) is not value and (not holder or type(key) in (str, int)):
                    yield (*holder, key) if holder else key, old.get(key, ABSENT)


def _settle(replaced: dict[Name, Any]) -> None:
    global _has_digests
    variables, ends = _variables(), _initial_ids()
    counts = Counter(name[:-1] for name in replaced if len(name) > 2)
    for table in (name for name, count in counts.items() if count > _KEYS_MAX and name not in replaced):
        _changes[table] = _WRITTEN
        rows = {name[-1]: replaced.pop(name) for name in [*replaced] if name[:-1] == table}
        if table[1] in _kept:
            dict.update(_fields_of(_value_at(table, variables)), {key: row for key, row in rows.items() if row is not ABSENT})
    # The keys of a replaced value go with it.
    outermost = (name for name in replaced if not any(name[:end] in replaced for end in range(2, len(name))))
    values = {name: value for name in outermost if (value := _value_at(name, variables)) is not ABSENT}
    data = {
        name: replaced[name] for name, new in values.items() if _has_data(name, replaced[name], new, variables[name[:2]], ends)
    }
    replaced.clear()
    pairs: list[tuple[Any, Any]] = []
    for name in data:
        _changes[name] = _DELETED if data[name] is ABSENT else _WRITTEN
        _digests.pop(name, None)
        pairs += _give_back(
            variables.get(name) or Field("", "", _value_at(name[:-1], variables), name[-1]), data[name], values.pop(name)
        )
    _redirect(pairs)
    _digests.update({name: _digest(value, ends) for name, value in values.items()})
    _has_digests = True


def _has_data(name: Name, old: Any, new: Any, variable: Variable, ends: Container[int]) -> bool:
    if name in _digests:
        return _change_of(name, old, ends) != _UNCHANGED
    if name in _changes or name[1] not in _kept or old is ABSENT or old is None:
        return name in _changes
    if name[:-1] in _changes or (_has_digests and old is not _initial_at(name, variable)):
        return True
    # Earlier releases have no digests. A plain value is a setting, unless the startup empties it or resets a counter.
    if shapes[type(old)].kind <= REMADE:
        return shapes[type(new)].kind == LEAF and (
            not new or (type(new) is int and bool(re.search(_COUNTER, str(name[-1])) or new == 1))
        )
    digest = _digest(old, ends)
    return digest is None or digest != _digest(new, ends)


def _initial_at(name: Name, variable: Variable) -> Any:
    value = variable.initial
    for key in name[2:]:
        content = next((variable.contents[start:end] for one, start, end in variable.spans() if one is value), None)
        value = slots_of(value, content).get(key, ABSENT) if content else ABSENT
    return value


def _give_back(slot: Variable, old: Any, new: Any) -> list[tuple[Any, Any]]:
    """Fills the new object if nothing else has the old one, because the startup may have given it to a task.

    Returns the discarded values, each after the one that takes its place."""
    shape = shapes[type(old)]
    if type(old) is not type(new) or shape.kind < OBJECT or sys.getrefcount(old) > _REFERENCES_OF_NO_HOLDER:
        slot.put(old)
        return [(old, new)]
    parts = _paired_parts(old, new)
    for name, value in attributes_of(old).items():
        set_attribute(new, name, value)
    if shape.kind > OBJECT:
        shape.base.clear(new)
        add_items(new, [*items_of(old)])
    return parts


def _paired_parts(old: Any, new: Any) -> list[tuple[Any, Any]]:
    return [(field_in(old, key), part) for key, part in islice(dict.items(_fields_of(new)), _RECORD_KEYS_MAX)]


def _redirect(pairs: list[tuple[Any, Any]]) -> None:
    """Gives the data to objects that were built around a discarded value or its parts, as in `Search(store.rows)`."""
    kept: dict[int, Any] = {}
    # These stay in use, even if a discarded value has them.
    staying = {id(one.get()) for one in initial.own_variables()}
    for old, new in pairs:
        shape = shapes[type(new)]
        is_data = type(old) is type(new) and old is not new and shape.kind >= OBJECT and not shape.is_definition
        if is_data and id(new) not in kept and id(new) not in staying:
            kept[id(new)] = old
            pairs += _paired_parts(old, new) if len(pairs) < _NESTED_MAX else ()
    for holder in gc.get_referrers(*(new for _, new in pairs[:_NESTED_MAX] if id(new) in kept)) if kept else ():
        if type(holder) is list:
            holder[:] = [kept.get(id(item), item) for item in holder]
        elif type(holder) is dict:
            holder.update({key: kept[id(value)] for key, value in holder.items() if id(value) in kept})
        elif shapes[type(holder)].kind == OBJECT:
            for name, value in [*attributes_of(holder).items()]:
                if id(value) in kept:
                    set_attribute(holder, name, kept[id(value)])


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
