"""Reads and fills the caches of `functools.lru_cache`, whose results may be an actor's only store."""

import functools
import gc
from enum import Enum
from types import FunctionType
from typing import Any

from .shapes import ATOMS, LEAF, shapes

CACHED: Any = type(functools.cache(len))
# Number of objects that a cached function refers to after its entries: the dict, the function, the mark, and others.
_FIELDS = 6
_VALUE_MODULES = ("datetime", "decimal", "re", "zoneinfo")


class Keywords:
    """Stands in a key for the mark that the interpreter puts before keyword arguments."""


def is_immutable(value: Any) -> bool:
    if type(value) in (tuple, frozenset):
        return all(map(is_immutable, value))
    return shapes[type(value)].kind == LEAF or isinstance(value, type)


def results_of(cached: Any) -> dict[Any, Any]:
    """Returns the results by their arguments, the oldest first. Leaves out those that can be computed again."""
    parts = gc.get_referents(cached)
    entries, _, mark = parts[-_FIELDS:][:3]
    links = parts[1:-_FIELDS]
    pairs = zip(links[::3], links[1::3], strict=True) if links else entries.items()
    return {
        tuple(Keywords if part is mark else part for part in key) if type(key) is tuple else key: result
        for key, result in pairs
        if (type(key) is tuple and not key) or not _is_plain(result)
    }


def _is_plain(result: Any) -> bool:
    """Covers no more than the check of an upgrade lets go."""
    parts = result if type(result) is tuple else [result]
    return ATOMS.issuperset(map(type, parts)) or isinstance(result, Enum) or type(result).__module__ in _VALUE_MODULES


def fill(cached: Any, results: dict[Any, Any]) -> None:
    """Replaces the results. Only a call adds one, so the function gets other code for that time."""
    function = gc.get_referents(cached)[1 - _FIELDS]
    if type(function) is not FunctionType:
        return
    code, box = function.__code__, [None]
    stub = (lambda *arguments, **options: ....pop()).__code__  # type: ignore[attr-defined]
    constants = tuple(box if one is ... else one for one in stub.co_consts)
    function.__code__ = stub.replace(co_consts=constants, co_freevars=code.co_freevars)
    cached.cache_clear()
    for key, result in results.items():
        box[:] = [result]
        arguments, options = _call_of(key, cached.cache_parameters()["typed"])
        cached(*arguments, **options)
    function.__code__ = code


def _call_of(key: Any, is_typed: bool) -> tuple[list[Any], dict[str, Any]]:
    parts = [*key] if type(key) is tuple else [key]
    mark = next((at for at, part in enumerate(parts) if part is Keywords), None)
    # A typed key ends with the type of each argument.
    if mark is None:
        return parts[: len(parts) // 2] if is_typed else parts, {}
    count = (len(parts) - 2 * mark - 1) // 3 if is_typed else (len(parts) - mark - 1) // 2
    named = parts[mark + 1 : mark + 1 + 2 * count]
    return parts[:mark], dict(zip(named[::2], named[1::2], strict=True))
