"""Follows what the functions that migrations call do to the new code's variables, which don't have the actor's data yet.

Such a change stays where it is, so the next export takes it for a handler's. `Assignment` refuses it if the actor has data there.
Three cases need no refusal: the entries of a memo move into the actor's dict, a cached result that was only read is discarded,
and a change is undone if the migration assigns its result in the dict.
"""

import sys
from collections.abc import Callable, Container, Iterable, Iterator
from contextlib import contextmanager
from functools import cache
from itertools import islice
from types import CodeType
from typing import Any

from . import initial
from .assignments import unwatched
from .compare import is_equal
from .files import own_codes
from .inner import caches
from .keys import last_name, without_file
from .lookups import are_keys_stored, globals_read_by, is_memo
from .migrations import changes_global
from .pairs import Pair
from .results import function_of, unrecorded_results
from .shapes import ABSENT, OBJECT, add_items, attributes_of, entries_of, is_immutable, items_of, set_attribute, shapes, split
from .variable import Variable

# The changed variables, each with the migration that did it, or with "" if the dict has no other value for it.
Effects = dict[Variable, str]
# Returns the ids of the objects that variables lead to.
Stored = Callable[[], set[int]]
# No kind of tool has reserved this id of `sys.monitoring`.
_TOOL = 4


class SideEffects:
    def __init__(self, drop: Container[str], with_data: set[str]) -> None:
        """`with_data` has the names of the variables in which the actor has data."""
        self._drop, self._with_data = drop, with_data
        # The names in `with_data` whose initial values a called function has read, each with the migration.
        self.unseen: dict[str, str] = {}
        self.changed: Effects = {}
        # The state before this migration, for each variable that no longer had its initial one.
        self._before: dict[Variable, Variable] = {}
        # By the id of each result of a cached function or memo: its state when it was first returned.
        self._results: dict[int, Variable] = {}
        self._called: set[CodeType] = set()

    @contextmanager
    def watching(self) -> Iterator[None]:
        """Surrounds a migration. Unlike a wrapper, `sys.monitoring` adds no frame to the calls of a recursive function."""
        # The default of a new field may have changed some too.
        self._before = {one: _state_of(one.get()) for one in initial.variables if _is_changed(one.get(), one)}
        self._called.clear()
        makers = [code for cached in caches.values() if (code := getattr(function_of(cached), "__code__", None))]
        dicts = {last_name(one.name) for one in initial.variables if type(one.initial) is dict and one not in caches}
        names = dicts | self._with_data
        codes = [*makers, *(code for code in own_codes() if not names.isdisjoint(_used_names(code)))]

        def note(code: CodeType, _: int, result: Any) -> Any:
            if code not in self._called:
                self._called.add(code)
                makers.extend([code] * any(is_memo(code, name) for name in dicts.intersection(_used_names(code))))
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
        roots = [*values.values(), *(one.get() for one in initial.variables if one not in caches)]
        unseen = {name for name in self._with_data - (assigned & read) if self._was_read(name)}
        for one in initial.variables:
            if self.changed.get(one) and (one.name in read or one.name in assigned):
                # The dict lacks what the earlier migration has put there.
                return _refusal(self.changed[one], one)
            if one in caches:
                self._record_results(one, one.name in assigned, cache(lambda: _objects_in(roots)))
            state = self._before.get(one, one)
            # A definition, such as a client, fills its caches when it is used.
            if (shapes[type(one.initial)].is_definition and one.name not in named) or not _is_changed(one.get(), state):
                continue
            results = [values[key] for key in _keys_of(one, values)] if one.name in assigned else []
            is_first = one.get() is state.initial
            is_refilled = is_first and len(results) == 1 and _is_refilled(state, results[0])
            if is_refilled:
                add_items(results[0], [*items_of(one.get())])
                unseen.discard(one.name)
            if is_first and any(value is state.initial for value in results):
                self.changed.setdefault(one, "")
            elif is_refilled or any(value is one.get() or is_equal(value, one.get()) for value in results):
                if not _undo(one, state, values):
                    return _refusal(migration, one)
            elif results or (one.name in named and not (is_first and id(state.initial) in given)):
                return _refusal(migration, one)
            elif not self._move_entries(one, state, values, cache(lambda: _objects_in(roots))):
                self.changed[one] = self.changed.get(one) or migration
        self.unseen = dict.fromkeys(unseen, migration) | self.unseen
        return ""

    def _was_read(self, name: str) -> bool:
        return not all(is_memo(code, name) for code in self._called if name in globals_read_by(code))

    def _record_results(self, variable: Variable, is_replaced: bool, stored: Stored) -> None:
        """Leaves out the results that were only read. They may be computed from globals that lack the actor's data."""
        for key, result in unrecorded_results(caches[variable]).items():
            if not self._was_only_read(result, stored):
                self._results[id(result)] = _state_of(result)
                variable.initial.update({} if is_replaced else {key: result})

    def _was_only_read(self, result: Any, stored: Stored) -> bool:
        if _is_fixed(result):
            return True
        made = self._results.get(id(result))
        return made is not None and not _is_changed(result, made) and stored().isdisjoint(_mutable_ids(made))

    def _move_entries(self, variable: Variable, state: Variable, values: dict[str, Any], stored: Stored) -> bool:
        """Moves the new entries of a dict into the actor's. Returns False if the actor's entries might have changed a result."""
        memo, name = variable.get(), last_name(variable.name)
        keys = [key for key in _keys_of(variable, values) if key not in self._drop]
        changes = [*state.changed_objects()]
        if len(keys) != 1 or len(changes) != 1 or not memo is state.initial is changes[0][0] or variable in caches:
            return False
        ours, codes = values[keys[0]], [code for code in self._called if name in _used_names(code)]
        if not (type(memo) is type(ours) is dict and are_keys_stored(codes, name)):
            return False
        first = entries_of(changes[0][1][1:])
        if any(memo.get(key, ABSENT) is not value for key, value in first.items()):
            return False
        added = {key: memo.pop(key) for key in [*memo] if key not in first}
        shared = added.keys() & ours.keys()
        are_equal = all(is_equal(ours[key], added[key]) and self._was_only_read(added[key], stored) for key in shared)
        if shared and not (are_equal and len(codes) == 1 and is_memo(codes[0], name)):
            memo.update(added)
            return False
        ours.update({key: value for key, value in added.items() if key not in ours})
        return True


def _undo(variable: Variable, state: Variable, values: dict[str, Any]) -> bool:
    """The merge would take the change for an edit of the first value. Returns False if that can't be prevented."""
    changes = [*state.changed_objects()]
    given = _objects_in([*values.values()]) if changes else set()
    if any(shapes[type(value)].kind < OBJECT or id(value) in given for value, _ in changes):
        return False
    with unwatched():
        for value, content in changes:
            attributes, items = split(content)
            for name, part in (dict.fromkeys(attributes_of(value), ABSENT) | attributes).items():
                set_attribute(value, name, part)
            if shapes[type(value)].kind > OBJECT:
                shapes[type(value)].base.clear(value)
                add_items(value, items)
        variable.put(state.initial)
    return True


def _is_refilled(state: Variable, assigned: Any) -> bool:
    """Whether a migration has assigned an empty collection, and its calls have only added items to an empty global."""
    if type(assigned) is not type(state.initial) or shapes[type(assigned)].kind <= OBJECT or [*islice(items_of(assigned), 1)]:
        return False
    (changed, first), *others = state.changed_objects()
    attributes, items = split(first)
    now = attributes_of(changed)
    has_same_attributes = now.keys() == attributes.keys() and all(now[name] is attributes[name] for name in now)
    return changed is state.initial and not others and not items and has_same_attributes


def refuse_overwritten(effects: Effects, targets: list[Variable], pairs: Iterable[Pair]) -> None:
    """Takes the variables and objects that get data of the actor. The called functions should have seen that data."""
    written = {id(pair.theirs) for pair in pairs} | {id(one.holder) for one in targets}
    for one, migration in effects.items():
        if migration and (one in targets or any(id(value) in written for value, _ in one.changed_objects())):
            raise TypeError(_refusal(migration, one))


def _keys_of(variable: Variable, values: dict[str, Any]) -> list[str]:
    return [key for key in values if without_file(key) == variable.name]


def _objects_in(values: list[Any]) -> set[int]:
    return {*map(id, _state_of(values).objects)}


def _mutable_ids(state: Variable) -> Iterator[int]:
    return (id(value) for value in state.objects if shapes[type(value)].kind >= OBJECT)


def _used_names(code: CodeType) -> tuple[str, ...]:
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
    fix = (
        f"A call returns a new result, without the actor's data. Change the actor's in variables[{name!r}], a dict by the "
        f"arguments, such as (). To only read a new one, call {function}.__wrapped__()."
    )
    return f"the migration {migration} may have changed a result of {function}, which would be lost. {fix}"
