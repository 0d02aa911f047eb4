"""Reads and fills the caches of `functools.lru_cache`, whose results may be an actor's only store.

An upgrade sees each cache as a dict. That is brought up to date only before an export, and written back after an import.
"""

import functools
import gc
from collections.abc import Iterable
from enum import Enum
from types import FunctionType, MethodType, NoneType
from typing import Any

from .own import OWN

CACHED: Any = type(functools.cache(len))
# Number of objects that a cached function refers to after its entries: the dict, the function, the mark, and others.
_FIELDS = 6
_PLAIN = frozenset((NoneType, bool, int, float, str, bytes))
_VALUE_MODULES = ("datetime", "decimal", "re", "zoneinfo")

_dicts: dict[Any, dict[Any, Any]] = {}
_made: list[tuple[Any, dict[Any, Any]]] = []


class Keywords:
    """Stands in a key for the mark that the interpreter puts before keyword arguments."""


def function_of(cached: Any) -> Any:
    return gc.get_referents(cached)[1 - _FIELDS]


def results_of(cached: Any) -> dict[Any, Any]:
    """Returns the same dict each time."""
    if cached not in _dicts:
        _dicts[cached] = _read(cached)
    return _dicts[cached]


def read_all() -> None:
    for cached, results in _dicts.items():
        results.clear()
        results.update(_read(cached))


def unrecorded_results(cached: Any) -> dict[Any, Any]:
    """Returns the results that `write_all` would discard."""
    return {key: result for key, result in _read(cached).items() if key not in _dicts[cached]}


def forget_computed() -> None:
    """Empties the author's caches, and those whose results can all be computed again. `write_all` puts back the others."""
    for cached in _dicts:
        is_own = _plain_function(cached) and not _is_of_package(cached)
        if is_own or all(key != () and _is_plain(result) for key, result in _entries(cached)):
            cached.cache_clear()


def fill_later(cached: Any, results: dict[Any, Any]) -> None:
    """Takes a cache that an import has made. `write_all` fills it, and keeps no reference to it."""
    _made.append((cached, dict(results)))


def write_all() -> None:
    while _made:
        _write(*_made.pop())
    for cached, results in _dicts.items():
        now = _read(cached)
        if results.keys() != now.keys() or any(results[key] is not now[key] for key in now):
            _write(cached, results)
        # A result that the function evicts must not stay here.
        results.clear()


def _read(cached: Any) -> dict[Any, Any]:
    """Returns the results by their arguments, the oldest first. Leaves out those that can be computed again.

    A package's results for arguments are among these: they are often about classes, which the new code may have edited."""
    mark, is_of_package = gc.get_referents(cached)[2 - _FIELDS], _is_of_package(cached)
    return {
        tuple(Keywords if part is mark else part for part in key) if type(key) is tuple else key: result
        for key, result in _entries(cached)
        if (type(key) is tuple and not key) or not (is_of_package or _is_plain(result))
    }


def _entries(cached: Any) -> Iterable[tuple[Any, Any]]:
    parts = gc.get_referents(cached)
    links, entries = parts[1:-_FIELDS], parts[-_FIELDS]
    return zip(links[::3], links[1::3], strict=True) if links else [*entries.items()]


def _is_of_package(cached: Any) -> bool:
    function = _plain_function(cached)
    return function is not None and function.__code__.co_filename not in OWN


def _plain_function(cached: Any) -> FunctionType | None:
    function = function_of(cached)
    function = function.__func__ if type(function) is MethodType else function
    return function if type(function) is FunctionType else None


def _is_plain(result: Any) -> bool:
    """Covers no more than the check of an upgrade lets go."""
    parts = result if type(result) is tuple else [result]
    return _PLAIN.issuperset(map(type, parts)) or isinstance(result, Enum) or type(result).__module__ in _VALUE_MODULES


def _write(cached: Any, results: dict[Any, Any]) -> None:
    """Only a call adds a result, so the function gets other code for that time. The check reports any other kind of callable."""
    function = _plain_function(cached)
    if function is None:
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
