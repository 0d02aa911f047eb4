"""Finds the slots of old first objects to which migrations assign the values that they already have."""

import gc
import sys
from collections.abc import Iterable
from typing import Any

import _caxton  # type: ignore[import-not-found]

from .assignments import note_tables, owners_of
from .shapes import attributes_of

# The attribute in which a model of pydantic has the names of its assigned fields.
FIELDS_SET = "__pydantic_fields_set__"
# References to a watched collection that only `_release` reaches. The first term is the mark of scripts/python/assignments.c.
_REFERENCES_OF_UNUSED = (1 << 28) + 3

_collections: list[Any] = []


class MigratedSlots:
    def __init__(self, objects: Iterable[Any]) -> None:
        """Call it before the first migration."""
        self._owners = [owners_of(one) for one in objects]
        self._table = len(note_tables)
        parts = [part for owners in self._owners for part in owners]
        _caxton.watch(note_tables, parts)
        _collections.extend({id(part): part for part in parts if type(part) in (dict, set)}.values())
        gc.callbacks.append(_release)

    def finish(self) -> dict[int, set[Any]]:
        """Call it after the last migration. Returns the assigned keys, members and attributes by the ids of their objects."""
        found = {}
        for owners in self._owners:
            names = {name for part in owners for name in _caxton.assigned_in(part)}
            if owners_of(owners[0])[-1] is not owners[-1]:
                # With `validate_assignment`, pydantic makes a new dict for each assignment.
                attributes = attributes_of(owners[0])
                names.update(attributes.get(FIELDS_SET, attributes))
            if names:
                found[id(owners[0])] = names
        del note_tables[self._table], self._owners
        return found


def _release(phase: str, info: dict[str, int]) -> None:
    """Empties the watched collections that are garbage. The interpreter never frees them, so they would hold their data."""
    if phase == "stop" and info["generation"] == 2:
        for one in _collections:
            if sys.getrefcount(one) == _REFERENCES_OF_UNUSED:
                one.clear()
