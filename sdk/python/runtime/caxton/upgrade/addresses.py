"""Finds keys that are results of `id`. The objects have other ids in the new version, so such a key would find nothing."""

import gc
import re
from collections.abc import Iterator
from types import CodeType, FunctionType
from typing import Any

from .classes import Missing
from .files import consumer_of, mentioned, own_codes, steps_of
from .keys import last_name
from .shapes import ATOMS, MAPPING, OPAQUE, SET, add_items, items_of, shapes
from .targets import field_in
from .variable import Variable

# Objects are aligned, and the memory has 32 bits. Built-in objects such as `None` have the lowest addresses.
_ADDRESSES = range(min(id(None), id(object), id(0)) // 8 * 4, 1 << 32, 4)
_NUMBER = r"(?<![0-9])[0-9]{6,10}(?![0-9])"
# A collection that begins with so many other keys is not searched further.
_MISSES_MAX = 20
_MARKS = {"LOAD_GLOBAL": "$", "LOAD_ATTR": "."}
_WITHOUT_IDENTITY = ATOMS - {str, bytes}


def replace_ids(variables: list[Variable], by_id: set[str]) -> list[Variable]:
    """Call it before an export. Returns the variables with such keys, which then are the new ids for a migration to read.

    `by_id` is that of `Uses`. Such a collection counts also if all its objects are dead, because new ones may get their ids."""
    codes = (code for code in own_codes() if "id" in code.co_names)
    uses = [use for code in codes for use in _uses_of_id(code)]
    if not uses:
        return []
    objects: dict[int, Any] = {}
    holders = [(variable, one) for variable in variables for one in _collections(variable.get(), objects)]
    named = {id(one.get()) for one in variables if last_name(one.name) in by_id}
    named.update(id(field_in(one, name)) for name in by_id for one in objects.values())
    found: dict[Variable, None] = {}
    for variable, holder in holders:
        items = [*items_of(holder)]
        count = shapes[type(holder)].base.__len__(holder)
        positions = _positions_of_ids(items[:count], objects, any(uses))
        for at in positions:
            items[at] = Missing(["call", id, objects[items[at]]], "")
        if wrapped := not positions and _wrapped_ids(items[:count], objects):
            for at, ids in wrapped.items():
                items[at] = Missing(["call", with_new_ids, items[at], ids, *map(objects.get, ids)], "")
            positions = [*wrapped]
        if positions or (id(holder) in named and _are_plausible([key for key in items[:count] if type(key) is int])):
            found[variable] = None
        if positions:
            shapes[type(holder)].base.clear(holder)
            add_items(holder, items)
    return [*found]


def with_stored_hashes(variables: list[Variable]) -> list[Variable]:
    """Returns the variables with objects that have stored a hash of their class. That is computed from its address."""
    codes = (code for code in own_codes() if "hash" in code.co_names)
    storing = {code.co_qualname.rpartition(".")[0] for code in codes if _stores_hash(code)}
    found = []
    for variable in variables if storing else ():
        objects: dict[int, Any] = {}
        for _ in _collections(variable.get(), objects):
            pass
        classes = {type(one) for one in objects.values()}
        if any(base.__qualname__ in storing for cls in classes for base in cls.__mro__):
            found.append(variable)
    return found


def _stores_hash(code: CodeType) -> bool:
    steps = steps_of(code)
    words = [
        _MARKS[operation] + code.co_names[argument >> 1] if operation in _MARKS else operation for operation, argument in steps
    ]
    own = re.escape(code.co_qualname.rpartition(".")[0].rpartition(".")[2])
    of_class = rf"(?:\.__class__|\${own}|\$type LOAD_FAST CALL)(?= [^.])"
    for start in (at for at, word in enumerate(words) if word == "$hash"):
        end = consumer_of(steps, start, 0)
        is_stored = "STORE_ATTR" in words[end + 1 : end + 5] or ".__setattr__" in words[:start]
        if is_stored and re.search(of_class, " ".join(words[start : end + 1])):
            return True
    return False


def _positions_of_ids(keys: list[Any], objects: dict[int, Any], is_expected: bool) -> list[int]:
    """Among many ordinary numbers, some equal an address by chance.

    So one match is enough only if the code may use an id as a key."""
    numbers = {at: key for at, key in enumerate(keys) if type(key) is int}
    positions = [at for at, key in numbers.items() if key in objects]
    return positions if _are_plausible([*numbers.values()]) and (is_expected or 2 * len(positions) > len(numbers)) else []


def _wrapped_ids(keys: list[Any], objects: dict[int, Any]) -> dict[int, tuple[int, ...]]:
    """Returns the ids in keys such as `(id(row), 1)` and `f"row{id(row)}"` by position, if most keys have one."""
    found: dict[int, tuple[int, ...]] = {}
    misses = 0
    for at, key in enumerate(keys):
        # Most keys are the names of fields.
        if type(key) is str and key.isalpha():
            continue
        parts = key if type(key) is tuple else map(int, re.findall(_NUMBER, key)) if type(key) is str else ()
        numbers = [part for part in parts if type(part) is int and part in _ADDRESSES]
        if ids := tuple(filter(objects.__contains__, numbers)):
            found[at] = ids
        misses += not numbers
        if misses > len(found) + _MISSES_MAX:
            break
    return found if 2 * len(found) > len(keys) else {}


def with_new_ids(key: Any, ids: tuple[int, ...], *objects: Any) -> Any:
    """Exports name this function. Takes a key of `_wrapped_ids`, its old ids, and their objects."""
    new = dict(zip(ids, map(id, objects), strict=True))
    if type(key) is tuple:
        return tuple(new.get(part, part) if type(part) is int else part for part in key)
    return re.sub(_NUMBER, lambda match: str(new.get(int(match[0]), match[0])), key)


def _are_plausible(numbers: list[int]) -> bool:
    return bool(numbers) and all(number in _ADDRESSES for number in numbers)


def _uses_of_id(code: CodeType) -> Iterator[bool]:
    """Yields for each use of `id` whether its result may become a key or a member."""
    steps = steps_of(code)
    names = [code.co_names[argument >> 1] if operation == "LOAD_GLOBAL" else "" for operation, argument in steps]
    for start in (at for at, name in enumerate(names) if name == "id"):
        end = consumer_of(steps, start, 0)
        after = steps[end + 1][0] if steps[end][0] == "CALL" else ""
        is_unused = after == "RETURN_VALUE" and code.co_name.isidentifier() and code.co_name not in mentioned
        is_shown = after.startswith(("FORMAT_", "CONVERT_")) or (after == "CALL" and names[start - 1] in ("hex", "print", "str"))
        yield not (is_unused or is_shown or after == "COMPARE_OP")


def _collections(start: Any, seen: dict[int, Any]) -> Iterator[Any]:
    """Yields the dicts and sets in a value, and adds all its objects to `seen`."""
    todo = [start]
    while todo:
        value = todo.pop()
        if type(value) in _WITHOUT_IDENTITY or id(value) in seen:
            continue
        seen[id(value)] = value
        shape = shapes[type(value)]
        if shape.kind in (MAPPING, SET):
            yield value
        if type(value) is FunctionType:
            todo += value.__closure__ or ()
        # Packages use ids for caches. A task leads to the whole runtime.
        elif shape.kind > OPAQUE and not shape.is_definition:
            todo += gc.get_referents(value)
