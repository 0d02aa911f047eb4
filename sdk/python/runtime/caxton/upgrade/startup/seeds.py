"""Finds the rows that a startup adds a second time, as in `rows.extend(EXAMPLES)` or `rows[uuid4()] = example`."""

from collections import Counter
from contextlib import suppress
from operator import is_
from typing import Any

from ..shapes import OBJECT, shapes
from .slots import is_in_code

_COMPARED_MAX = 300


def added_items(old: list[Any], now: list[Any]) -> list[Any]:
    if all(map(is_, old, now)):
        return now[len(old) :]
    left, added = Counter(map(id, old)), []
    for item in now:
        left[id(item)] -= 1
        added += [item] * (left[id(item)] < 0)
    return added


def unrepeated(old: list[Any], added: list[Any], seeds: int) -> list[Any]:
    """Returns the added items to keep. `seeds` is the number of items from the first startup."""
    new, first = added, old[:_COMPARED_MAX]
    with suppress(Exception):
        new = [item for item in added[:_COMPARED_MAX] if item not in first] + added[_COMPARED_MAX:]
    if new and (not seeds or len(new) == len(added) < seeds):
        # The startup checks which rows are missing.
        return added
    # Unless all earlier seeds are recognised, the others may be the same ones with an edit, or with another id or time.
    return new if len(added) - len(new) >= seeds else []


def generated_keys(old: dict[Any, Any], now: dict[Any, Any]) -> list[Any]:
    """Returns the new keys of a table, unless the startup has also assigned an old one, or the code names them."""
    keys = [*now][len(old) :] if all(map(is_, old.values(), now.values())) else []
    is_table = keys and shapes[type(now[keys[0]])].kind >= OBJECT and not shapes[type(now[keys[0]])].is_definition
    return keys if is_table and not (type(keys[0]) is str and is_in_code(keys[0])) else []
