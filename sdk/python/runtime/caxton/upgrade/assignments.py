"""Finds the slots that handlers have assigned their first values, as `dark = False` does.

Such a slot has the same object as before, so only the interpreter can tell: see scripts/python/assignments.c.
"""

from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

import _caxton  # type: ignore[import-not-found]

from .shapes import OBJECT, dict_of, shapes
from .variable import Variable

# The interpreter has its notes in these.
note_tables: list[bytearray] = []


def watch(variables: list[Variable]) -> None:
    """Call it when the first values are recorded."""
    holders = {id(one.holder): one.holder for one in variables}
    _caxton.watch(
        note_tables, [*holders.values(), *(part for one in variables for value in one.objects for part in owners_of(value))]
    )


@contextmanager
def unwatched() -> Iterator[None]:
    """Surrounds assignments that are no handler's."""
    tables = [*note_tables]
    note_tables.clear()
    try:
        yield
    finally:
        note_tables[:0] = tables


def owners_of(value: Any) -> tuple[Any, ...]:
    """Returns the objects in which the slots of a value are."""
    shape = shapes[type(value)]
    if shape.kind < OBJECT:
        return ()
    return (value, dict_of(value)) if shape.has_dict else (value,)
