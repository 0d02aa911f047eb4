"""Finds the slots of old first objects to which migrations assign the values that they already have."""

from collections.abc import Iterable
from typing import Any

import _caxton  # type: ignore[import-not-found]

from .assignments import note_tables, owners_of
from .shapes import attributes_of

# The attribute in which a model of pydantic has the names of its assigned fields.
FIELDS_SET = "__pydantic_fields_set__"


class MigratedSlots:
    def __init__(self, objects: Iterable[Any]) -> None:
        """Call it before the first migration."""
        self._owners = [owners_of(one) for one in objects]
        self._table = len(note_tables)
        # Objects of the new code are watched already, and stay so.
        self._parts = [part for owners in self._owners for part in owners if not _caxton.is_watched(part)]
        _caxton.watch(note_tables, self._parts)

    def finish(self) -> dict[int, set[Any]]:
        """Call it after the last migration. Returns the assigned keys, members, indexes and attributes by their objects' ids."""
        found = {}
        for owners in self._owners:
            names = {name for part in owners for name in _caxton.assigned_in(part)}
            if owners_of(owners[0])[-1] is not owners[-1]:
                # With `validate_assignment`, pydantic makes a new dict for each assignment.
                attributes = attributes_of(owners[0])
                names.update(attributes.get(FIELDS_SET, attributes))
            if names:
                found[id(owners[0])] = names
        del note_tables[self._table]
        for part in self._parts:
            _caxton.unwatch(part)
        del self._owners, self._parts
        return found
