"""Reads the list `migrations` of the entry file, and runs those that an actor has not run."""

import inspect
import re
from collections.abc import Callable
from types import CodeType, FunctionType, ModuleType
from typing import TYPE_CHECKING, Any

from .files import is_own, nested_codes, rebound_by, steps_of
from .keys import without_file
from .shapes import ABSENT

if TYPE_CHECKING:
    from .side_effects import SideEffects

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
                raise TypeError(changes_global(name, assigned))
        if name in found:
            raise ValueError(f"two migrations have the name {name}. Actors record the names, so each needs its own.")
        found[name] = migration
    return found


def changes_global(migration: str, name: str) -> str:
    fix = (
        f"Change variables[{name!r}], in the dict that it gets. A called function sees only the global's initial value. "
        f"To let it work on the actor's, set globals()[{name!r}] = variables[{name!r}] before the call, and the reverse after it."
    )
    return f"the migration {migration} changes the global {name}, which does not have the actor's data yet. {fix}"


def check_order(done: list[str], names: list[str], is_rollback: bool) -> None:
    if names[: len(done)] == done:
        return
    fix = (
        "A migration can't be undone: use 'caxton agent rollback --restore', or deploy a version with a further migration."
        if is_rollback
        else "Keep the earlier migrations in their order, and add new ones at the end."
    )
    raise ValueError(f"the actor has run the migrations [{', '.join(done)}], but this version has [{', '.join(names)}]. {fix}")


def run(
    name: str, migration: Migration, variables: dict[str, Any], effects: "SideEffects", renamed: dict[str, str]
) -> tuple[set[str], frozenset[str]]:
    """Returns the names of the variables that it has used, and of those that it has assigned."""
    # Only migrations need this module, so it is not in the initial memory.
    from .watched import Watched, refuse_old_fields

    watched = Watched(variables)
    watched.renamed = renamed
    named = {one for code in _codes(migration) for one in code.co_names}
    read = Watched.read = set()
    try:
        refuse_old_fields(_codes(migration), renamed, variables)
        with effects.watching():
            result = migration(watched)
        Watched.read = None
        replaced = {key for key in (*variables, *watched) if watched.get(key, ABSENT) is not variables.get(key, ABSENT)}
        variables.clear()
        variables.update(watched)
        # This hashes keys, which may run the author's code.
        problem = effects.settle(name, variables, named, _plain((replaced | watched.assigned) & watched.keys()), _plain(read))
    except Exception as error:
        error.add_note(f"(in the migration {name})")
        raise
    if type(result) is dict:
        raise TypeError(f"the migration {name} returns a dict. It must change the dict that it gets.")
    if problem:
        raise TypeError(problem)
    return read | replaced | watched.assigned, watched.assigned


def may_convert(migration: Migration, enum: str) -> bool:
    """Whether its name or code has the last word of the enum's name. An empty migration says that nothing needs converting."""
    word = re.split(r"[._]|(?<=[a-z])(?=[A-Z])", re.sub("(?<=.)s?_?(Enum)?$", "", enum))[-1].lower()
    # A short name occurs in other words by chance.
    pattern = word if len(word) > 2 else f"(?<![a-z]){word}s?(?![a-z])"
    codes = codes_with_helpers(migration)
    is_empty = not any(operation.startswith("LOAD") for code in codes for operation, _ in steps_of(code))
    return is_empty or any(
        type(one) is str and re.search(pattern, one.lower())
        for code in codes
        for one in (code.co_name, *code.co_names, *code.co_consts)
    )


def codes_with_helpers(migration: Migration) -> list[CodeType]:
    codes = _codes(migration)
    for code in codes:
        helpers = (migration.__globals__.get(name) for name in code.co_names)
        codes += [
            one
            for helper in helpers
            if type(helper) is FunctionType and is_own(helper)
            for one in _codes(helper)
            if one not in codes
        ]
    return codes


def _plain(keys: set[Any]) -> set[str]:
    return {*map(without_file, keys)}


def _codes(migration: Migration) -> list[CodeType]:
    return [migration.__code__, *nested_codes(migration.__code__)] if type(migration) is FunctionType else []
