"""Reads the list `migrations` of the entry file, and runs those that an actor has not run."""

import inspect
from collections.abc import Callable
from types import FunctionType, ModuleType
from typing import Any

Migration = Callable[[dict[str, Any]], object]
_EXAMPLE = "Write 'migrations = [split_name]', with 'def split_name(variables)'."


def migrations_of(agent: ModuleType) -> dict[str, Migration]:
    """Returns them by name. A variable `migrations` without functions is data like any other."""
    listed = vars(agent).get("migrations")
    items = listed.values() if type(listed) is dict else listed if type(listed) in (list, tuple, set) else ()
    if type(listed) is FunctionType and listed.__name__ != "migrations":
        raise TypeError(f"migrations must be a list. {_EXAMPLE}")
    if not any(map(callable, items)):  # type: ignore[arg-type]
        return {}
    if not isinstance(listed, (list, tuple)):
        raise TypeError(f"migrations must be a list. {_EXAMPLE}")
    found: dict[str, Migration] = {}
    for at, migration in enumerate(listed):
        name = getattr(migration, "__name__", "")
        if not callable(migration) or not name.isidentifier():
            raise TypeError(f"migrations[{at}] is not a function with a name. {_EXAMPLE}")
        if inspect.iscoroutinefunction(migration) or inspect.isgeneratorfunction(migration):
            raise TypeError(f"the migration {name} must not be async or a generator")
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


def run(name: str, migration: Migration, variables: dict[str, Any]) -> None:
    try:
        result = migration(variables)
    except Exception as error:
        error.add_note(f"(in the migration {name})")
        raise
    if type(result) is dict and result is not variables:
        raise TypeError(f"the migration {name} returns a dict. It must change the dict that it gets.")
