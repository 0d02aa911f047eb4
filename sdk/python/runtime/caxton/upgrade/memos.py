"""Notices when a cached result may no longer be what the new code would compute.

Nothing tells whether such a result is a cache or the only copy of some data, such as an id. So it is never dropped unasked.
"""

from binascii import crc32
from collections.abc import Container, Iterator
from functools import cache, cached_property
from types import CodeType
from typing import Any, cast

from . import initial
from .closures import fingerprint
from .fields import plain_defaults
from .files import code_lists, files, is_own, nested_codes
from .shapes import ATOMS

STALE = "is cached, and the code or a value from which it was computed is edited"
# A flag that the code of a function has, and the body of a class lacks.
_IS_FUNCTION = 1


def fingerprints() -> dict[str, int]:
    """Returns one for each cached function and property of the author, by names such as `get_store.cache` and `Chat.prompt`."""
    return {name: _fingerprint(code) for name, function in _cached() if (code := getattr(function, "__code__", None))}


def _cached() -> Iterator[tuple[str, Any]]:
    for variable, cached in initial.caches.items():
        if not variable.is_of_package:
            yield variable.name, cached.__wrapped__
    for file, _, holder in initial.namespaces:
        if file and isinstance(holder, type):
            for name, value in vars(holder).items():
                if isinstance(value, cached_property):
                    yield f"{holder.__qualname__}.{name}", value.func


def stale_names(old: dict[str, int], keep: Container[str]) -> set[str]:
    """Takes the old version's `fingerprints`. Returns the names whose code or inputs are edited."""
    return (
        {name for name, number in fingerprints().items() if old.get(name, number) != number and name not in keep}
        if old
        else set()
    )


def cached_properties(value: Any) -> dict[str, str]:
    """Returns the names by which `fingerprints` knows those of an object, by their attributes."""
    return cached_properties_of_class(cast(Any, type(value)))


@cache
def cached_properties_of_class(cls: Any) -> dict[str, str]:
    found = {name: (one, value) for one in reversed(cls.__mro__) for name, value in vars(one).items()}
    return {name: f"{one.__qualname__}.{name}" for name, (one, value) in found.items() if type(value) is cached_property}


def _fingerprint(start: CodeType) -> int:
    """Covers all functions and first values of the author whose names the code uses, directly or through these."""
    functions = [code for file in files.values() for code in code_lists[file.module.__name__] if code.co_flags & _IS_FUNCTION]
    codes = [start]
    names: set[str] = set()
    for code in codes:
        new = {name for one in (code, *nested_codes(code)) for name in one.co_names} - names - {"__init__"}
        names |= new
        codes += [one for one in functions if one.co_name in new or one.co_qualname.removesuffix(".__init__") in new]
    parts: list[Any] = sorted(map(fingerprint, codes))
    for variable in sorted(initial.variables, key=lambda one: one.name):
        if variable.name.rpartition(".")[2] in names and variable.origin is None and variable not in initial.by_chance:
            first = variable.initial
            values = [first, *variable.contents, *(part for link in variable.links for part in link.contents)]
            parts += [value for value in values if type(value) in ATOMS]
            parts += [plain_defaults(first)] if isinstance(first, type) and is_own(first) else []
    return crc32(ascii(parts).encode())
