"""Keeps the startup of a web application, which runs again after an upgrade, from replacing data as in `app.state.rows = []`.

1. A slot is a variable, or a key or attribute within its value.
2. The slots that the startup assigns get a digest. At the next upgrade, it tells whether handlers have changed them.
3. When the next startup has ended, it gives those slots their data back. The others keep its new values.
"""

import re
import sys
from collections import Counter
from collections.abc import Awaitable, Callable, Container, Generator, Iterator
from functools import reduce
from operator import is_
from types import FunctionType, coroutine
from typing import Any

from . import initial
from .compare import slots_of
from .files import files, is_own, mentioned, own_codes
from .inner import unlisted
from .report import Report
from .restorer import Restorer
from .shapes import (
    ABSENT,
    LEAF,
    MAPPING,
    OBJECT,
    REMADE,
    content_of,
    fields_in,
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
# After copying this many entries, it stops watching large dicts without known slots, which would use up the fuel.
_COPIED_MAX = 500_000
_COUNTER = "(^|[._])(id|next|last|counter|seq)($|_)"
# A value with more parts has no digest, because that would use up the fuel of a request.
_PARTS_MAX = 20_000
_KEPT = "keeps the values that handlers have changed, so edits of the app's startup don't reach these"

# What the lifespan yields.
state: dict[str, Any] = {}
# What handlers did to the slots before the last upgrade.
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
        # The next startup makes clients and tasks again. A table stays, because data may reference its rows.
        if name[1:-1] == (_STATE,) and _changes[name] == _UNCHANGED and not _is_table(state[name[-1]]):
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
            noted[name[1]] = None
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


def _is_table(value: Any) -> bool:
    rows = value.values() if type(value) is dict else value if type(value) in (list, tuple) else None
    return rows is not None and all(type(row) in (dict, list) or hasattr(type(row), "__match_args__") for row in rows)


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
    holders, copied = _holders(), 0
    while True:
        before, is_running = _contents(holders), False
        try:
            waited = steps.send(None) if error is None else steps.throw(error)
            is_running = not has_ended()
        except StopIteration:
            return
        finally:
            replaced = dict(_replaced(before, _contents(holders))) | replaced
            copied += sum(map(len, before.values()))
            if copied > _COPIED_MAX:
                known = {part for name in (*_digests, *_changes) for part in (name, name[:-1])}
                holders = {name: one for name, one in holders.items() if name in known or len(before[name]) <= _KEYS_MAX}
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


def _slot_at(name: Name, variables: dict[Name, Variable]) -> Variable:
    return variables.get(name) or Field("", "", _value_at(name[:-1], variables), name[-1])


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
            if len(keys := dict.keys(fields_in(value))) <= _RECORD_KEYS_MAX and len(names) < len(variables) + _NESTED_MAX:
                names += [(*name, key) for key in keys if type(key) in (str, int)]
    return dict(found.values())


def _contents(holders: dict[Name, Any]) -> Contents:
    return {
        (): {name: one.get() for name, one in _variables().items()},
        **{name: dict(dict.items(fields_in(one))) for name, one in holders.items()},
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
            dict.update(fields_in(_value_at(table, variables)), {key: row for key, row in rows.items() if row is not ABSENT})
    # The keys of a replaced value go with it.
    outermost = (name for name in replaced if not any(name[:end] in replaced for end in range(2, len(name))))
    values = {name: value for name in outermost if (value := _value_at(name, variables)) is not ABSENT}
    data = {
        name: replaced[name] for name, new in values.items() if _has_data(name, replaced[name], new, variables[name[:2]], ends)
    }
    restorer = Restorer([(replaced[name], new) for name, new in values.items() if name not in data]) if data else None
    replaced.clear()
    if restorer:
        for name in data:
            _changes[name] = _DELETED if data[name] is ABSENT else _WRITTEN
            _digests.pop(name, None)
            restorer.restore(_slot_at(name, variables), data[name], values.pop(name))
        restorer.redirect([_slot_at(name, variables) for name in values])
    _digests.update({name: _digest(_value_at(name, variables), ends) for name in values})
    _has_digests = True


def _has_data(name: Name, old: Any, new: Any, variable: Variable, ends: Container[int]) -> bool:
    if name in _digests:
        return _change_of(name, old, ends) != _UNCHANGED
    if name in _changes or name[1] not in _kept or old is ABSENT or old is None:
        return name in _changes
    if len(name) > 2 and shapes[type(old)].kind == LEAF and _initial_at(name[:-1], variable) is ABSENT:
        # The startup goes through the rows of handlers on purpose.
        return False
    # A handler has set up an empty variable on demand, which the startup now does.
    is_lazy = len(name) == 2 and variable.initial is None
    # ABSENT marks an assignment of the initial value. It may be from an earlier startup, where no comparison has shown it.
    first = _initial_at(name, variable, None)
    if name[:-1] in _changes or (_has_digests and not is_lazy and old is not first and first is not ABSENT):
        return True
    # Nothing is known, as after an earlier release. A plain value is a setting, unless it is emptied or a counter.
    if shapes[type(old)].kind <= REMADE:
        return shapes[type(new)].kind == LEAF and (
            not new
            or (type(new) is int and type(old) is int and old > new and bool(re.search(_COUNTER, str(name[-1])) or new == 1))
        )
    digest = _digest(old, ends)
    return digest is None or digest != _digest(new, ends)


def _initial_at(name: Name, variable: Variable, default: Any = ABSENT) -> Any:
    value = variable.initial
    for key in name[2:]:
        content = next((variable.contents[start:end] for one, start, end in variable.spans() if one is value), None)
        value = slots_of(value, content).get(key, default) if content else default
    return value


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
