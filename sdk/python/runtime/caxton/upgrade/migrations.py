"""Reads the list `migrations` of the entry file, and runs those that an actor has not run."""

import inspect
from collections.abc import Callable
from types import CodeType, FunctionType, ModuleType
from typing import Any

from . import initial
from .compare import is_equal
from .files import nested_codes, rebound_by
from .inner import caches
from .results import unrecorded_results
from .shapes import ABSENT, is_immutable, shapes
from .variable import Variable
from .watched import Watched

Migration = Callable[[dict[str, Any]], object]
_EXAMPLE = "Write 'migrations = [split_name]', with 'def split_name(variables)'."


def migrations_of(agent: ModuleType) -> dict[str, Migration]:
    """Returns them by name. Any other variable `migrations` is data: programs may be older than this meaning of the name."""
    listed: Any = vars(agent).get("migrations")
    items = [*listed] if type(listed) in (list, tuple, set) else [listed]
    try:
        return _checked(listed, items) if any(map(callable, items)) else {}
    except (TypeError, ValueError):
        if any(map(_is_meant_as_migration, items)):
            raise
        return {}


def _is_meant_as_migration(value: object) -> bool:
    return type(value) is FunctionType and value.__code__.co_argcount == 1 and value.__name__ != "migrations"


def _checked(listed: object, items: list[Any]) -> dict[str, Migration]:
    if not isinstance(listed, (list, tuple)):
        raise TypeError(f"migrations must be a list. {_EXAMPLE}")
    found: dict[str, Migration] = {}
    for at, migration in enumerate(items):
        name = getattr(migration, "__name__", "")
        if not callable(migration) or not name.isidentifier():
            raise TypeError(f"migrations[{at}] is not a function with a name. {_EXAMPLE}")
        if inspect.iscoroutinefunction(migration) or inspect.isgeneratorfunction(migration):
            raise TypeError(f"the migration {name} must not be async or a generator")
        for code in _codes(migration):
            for assigned in rebound_by(code):
                raise TypeError(_changes_global(name, assigned))
        if name in found:
            raise ValueError(f"two migrations have the name {name}. Actors record the names, so each needs its own.")
        found[name] = migration
    return found


def check_order(done: list[str], names: list[str], is_rollback: bool) -> None:
    if names[: len(done)] == done:
        return
    fix = (
        "A migration can't be undone: use 'caxton agent rollback --restore', or deploy a version with a further migration."
        if is_rollback
        else "Keep the earlier migrations in their order, and add new ones at the end."
    )
    raise ValueError(f"the actor has run the migrations [{', '.join(done)}], but this version has [{', '.join(names)}]. {fix}")


def run(name: str, migration: Migration, variables: dict[str, Any]) -> set[str]:
    """Returns the names of the variables that it has used."""
    watched = Watched(variables)
    # The default of a new field may have changed these.
    changed = {one for one in initial.variables if _is_changed(one, set())}
    read = Watched.read = set()
    try:
        result = migration(watched)
    except Exception as error:
        error.add_note(f"(in the migration {name})")
        raise
    Watched.read = None
    replaced = {key for key in (*variables, *watched) if watched.get(key, ABSENT) is not variables.get(key, ABSENT)}
    assigned = {str(key).rpartition(":")[2] for key in replaced | watched.assigned if key in watched}
    variables.clear()
    variables.update(watched)
    if type(result) is dict:
        raise TypeError(f"the migration {name} returns a dict. It must change the dict that it gets.")
    used = {one for code in _codes(migration) for one in code.co_names}
    given = {*map(id, variables.values())}
    for one in initial.variables:
        # A constructor may count its objects, and a client may fill its caches.
        is_exempt = one in changed or one.name in assigned or shapes[type(one.initial)].is_definition
        if (one.name in used or not is_exempt) and _is_changed(one, given):
            raise TypeError((_changes_result if one in caches else _changes_global)(name, one.name))
    return read | replaced


def _is_changed(variable: Variable, given: set[int]) -> bool:
    """Takes a variable of the new code, and the ids of the values in the migration's dict."""
    if variable.initial is ABSENT:
        return False
    results = unrecorded_results(caches[variable]) if variable in caches else ()
    if not all(is_immutable(one) or shapes[type(one)].is_definition or is_equal(one, again()) for one, again in results):
        return True
    return variable.get() is not variable.initial or (id(variable.initial) not in given and any(variable.changed_objects()))


def _changes_result(migration: str, name: str) -> str:
    function = name.removesuffix(".cache")
    fix = f"Set variables[{name!r}] = {{(): value}}, with the arguments as the key. To only read, call {function}.__wrapped__()."
    return f"the migration {migration} may have changed a result of {function}, which would be lost. {fix}"


def _codes(migration: Migration) -> list[CodeType]:
    return [migration.__code__, *nested_codes(migration.__code__)] if type(migration) is FunctionType else []


def _changes_global(migration: str, name: str) -> str:
    fix = (
        f"Change variables[{name!r}], in the dict that it gets. A called function sees only the global's initial value. "
        f"If it changes the global, also set variables[{name!r}] to the value that the actor should have."
    )
    return f"the migration {migration} changes the global {name}, which does not have the actor's data yet. {fix}"
