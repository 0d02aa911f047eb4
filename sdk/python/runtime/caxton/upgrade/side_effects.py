"""Follows what the functions that migrations call do to the new code's variables, which don't have the actor's data yet.

Such a change stays where it is, so the next export takes it for a handler's. `Assignment` refuses it if the actor has data there.
Two cases need no refusal: the entries of a memo move into the actor's dict, and a cached result that was only read is discarded.
"""

import sys
from collections.abc import Container, Iterable, Iterator
from contextlib import contextmanager
from types import CodeType
from typing import Any

from . import initial
from .compare import is_equal
from .files import own_codes
from .inner import caches
from .keys import last_name
from .lookups import is_memo, uses_single_keys
from .pairs import Pair
from .results import function_of, unrecorded_results
from .shapes import ABSENT, entries_of, is_immutable, shapes
from .variable import Variable

# The changed variables, each with the migration that did it, or with "" if that has also assigned the name in its dict.
Effects = dict[Variable, str]
# No kind of tool has reserved this id of `sys.monitoring`.
_TOOL = 4


class SideEffects:
    def __init__(self, drop: Container[str]) -> None:
        self._drop = drop
        self.changed: Effects = {}
        # The state before this migration, for each variable that no longer had its initial one.
        self._before: dict[Variable, Variable] = {}
        # The state in which cached functions and memos have first returned their results, by the ids of these.
        self._results: dict[int, Variable] = {}
        self._called: set[CodeType] = set()

    @contextmanager
    def watching(self) -> Iterator[None]:
        """Surrounds a migration. Unlike a wrapper, `sys.monitoring` adds no frame to the calls of a recursive function."""
        # The default of a new field may have changed some too.
        self._before = {one: _state_of(one.get()) for one in initial.variables if _is_changed(one.get(), one)}
        makers = [code for cached in caches.values() if (code := getattr(function_of(cached), "__code__", None))]
        dicts = {last_name(one.name) for one in initial.variables if type(one.initial) is dict and one not in caches}
        codes = [*makers, *(code for code in own_codes() if not dicts.isdisjoint(_names_in(code)))]

        def note(code: CodeType, _: int, result: Any) -> Any:
            if code not in self._called:
                self._called.add(code)
                makers.extend([code] * any(is_memo(code, name) for name in dicts.intersection(_names_in(code))))
            if code not in makers:
                return sys.monitoring.DISABLE
            if id(result) not in self._results and not _is_fixed(result):
                self._results[id(result)] = _state_of(result)
            return None

        sys.monitoring.use_tool_id(_TOOL, "caxton")
        sys.monitoring.register_callback(_TOOL, sys.monitoring.events.PY_RETURN, note)
        for code in codes:
            sys.monitoring.set_local_events(_TOOL, code, sys.monitoring.events.PY_RETURN)
        try:
            yield
        finally:
            for code in codes:
                sys.monitoring.set_local_events(_TOOL, code, 0)
            sys.monitoring.register_callback(_TOOL, sys.monitoring.events.PY_RETURN, None)
            sys.monitoring.free_tool_id(_TOOL)

    def settle(self, migration: str, values: dict[str, Any], named: set[str], assigned: set[str], read: set[str]) -> str:
        """Takes the names that the migration has in its code, and has assigned and read in its dict. Returns an error, or ""."""
        given = {*map(id, values.values())}
        for one in initial.variables:
            if self.changed.get(one) and (one.name in read or one.name in assigned):
                # The dict lacks what the earlier migration has put there.
                return _refusal(self.changed[one], one)
            if one in caches:
                self._record_results(one, one.name in assigned)
            state = self._before.get(one, one)
            # A client may fill its caches.
            if (shapes[type(one.initial)].is_definition and one.name not in named) or not _is_changed(one.get(), state):
                continue
            is_given = one.get() is state.initial and id(state.initial) in given
            if one.name in named and not is_given:
                return _refusal(migration, one)
            if is_given or one.name in assigned:
                self.changed.setdefault(one, "")
            elif not self._move_entries(one, state, values):
                self.changed[one] = self.changed.get(one) or migration
        return ""

    def _record_results(self, cache: Variable, is_replaced: bool) -> None:
        """Leaves out the results that were only read. They may be computed from globals that lack the actor's data."""
        for key, result in unrecorded_results(caches[cache]).items():
            if not self._is_as_made(result):
                self._results[id(result)] = _state_of(result)
                cache.initial.update({} if is_replaced else {key: result})

    def _is_as_made(self, result: Any) -> bool:
        return _is_fixed(result) or (id(result) in self._results and not _is_changed(result, self._results[id(result)]))

    def _move_entries(self, variable: Variable, state: Variable, values: dict[str, Any]) -> bool:
        """Moves the new entries of a dict into the actor's. Returns False if its entries might have changed a result."""
        memo, name = variable.get(), last_name(variable.name)
        keys = [key for key in values if str(key).rpartition(":")[2] == variable.name and key not in self._drop]
        changes = [*state.changed_objects()]
        if len(keys) != 1 or len(changes) != 1 or not memo is state.initial is changes[0][0] or variable in caches:
            return False
        ours, codes = values[keys[0]], [code for code in self._called if name in _names_in(code)]
        if not (type(memo) is type(ours) is dict and codes and all(uses_single_keys(code, name) for code in codes)):
            return False
        first = entries_of(changes[0][1][1:])
        added = {key: value for key, value in memo.items() if key not in first}
        shared = added.keys() & ours.keys()
        if any(memo.get(key, ABSENT) is not value for key, value in first.items()):
            return False
        if shared and not all(is_memo(code, name) for code in codes):
            return False
        if not all(is_equal(ours[key], added[key]) and self._is_as_made(added[key]) for key in shared):
            return False
        for key in added:
            ours.setdefault(key, memo.pop(key))
        return True


def refuse_overwritten(effects: Effects, targets: list[Variable], pairs: Iterable[Pair]) -> None:
    """Takes the variables and objects that get data of the actor. The called functions should have seen that data."""
    written = {id(pair.theirs) for pair in pairs} | {id(one.holder) for one in targets} if effects else set()
    for one, migration in effects.items():
        if migration and (one in targets or any(id(value) in written for value, _ in one.changed_objects())):
            raise TypeError(_refusal(migration, one))


def _names_in(code: CodeType) -> tuple[str, ...]:
    return code.co_names + code.co_varnames + code.co_freevars


def _is_fixed(result: Any) -> bool:
    return is_immutable(result) or shapes[type(result)].is_definition


def _state_of(value: Any) -> Variable:
    state = Variable("", "", {"": value}, "")
    state.remember({})
    return state


def _is_changed(value: Any, state: Variable) -> bool:
    return state.initial is not ABSENT and (value is not state.initial or any(state.changed_objects()))


def _refusal(migration: str, variable: Variable) -> str:
    if variable not in caches:
        return changes_global(migration, variable.name)
    name, function = variable.name, variable.name.removesuffix(".cache")
    fix = f"Set variables[{name!r}] = {{(): value}}, with the arguments as the key. To only read, call {function}.__wrapped__()."
    return f"the migration {migration} may have changed a result of {function}, which would be lost. {fix}"


def changes_global(migration: str, name: str) -> str:
    fix = (
        f"Change variables[{name!r}], in the dict that it gets. A called function sees only the global's initial value. "
        f"If it changes the global, also set variables[{name!r}] to the value that the actor should have."
    )
    return f"the migration {migration} changes the global {name}, which does not have the actor's data yet. {fix}"
