"""Remembers where the rows were that a rollback takes out of their tables, so that stored references find them in the fix."""

import re
from collections.abc import Iterator
from typing import Any

from .compare import Base
from .constants import first_objects
from .merge import Merge
from .pairs import Place, Slots
from .rows import match_rows
from .variable import Variable

# The steps of a path that may lead to another row in another version.
_POSITION = r"\[(?:\d+|…)\]"


def find_removed(merge: Merge, target: Variable, first: Any) -> Iterator[list[Any]]:
    """Takes a variable with its old first value. Yields its file and name, and the path and object of each row that it lacks."""
    for row, _, path in first_objects(merge.base, {"": first}):
        if id(row) in merge.removed and id(row) not in merge.moved:
            merge.removed.remove(id(row))
            yield [target.file, target.name, path, row]


def rejoin(merge: Merge, target: Variable, rows: list[tuple[str, Any]], place: Place) -> None:
    """Pairs the rows that the variable has again. The survey then judges the references to them as usual."""
    base, table = merge.base, target.get()
    by_path: dict[str, Any] = {}
    groups: dict[str, tuple[list[tuple[str, Any]], list[Any]]] = {}
    for path, row in rows:
        groups.setdefault(re.sub(_POSITION, "[]", path), ([], []))[0].append((path, row))
    for new, _, path in first_objects(Base([table], {}, False), {"": table}):
        if (group := groups.get(re.sub(_POSITION, "[]", path))) and not merge.is_claimed(new):
            by_path[path] = new
            group[1].append(new)
    for pattern, (old, candidates) in groups.items():
        matches = match_rows(base, [row for _, row in old], candidates)
        for at, (path, row) in enumerate(old):
            for new in (candidates[matches[at]] if at in matches else None, by_path.get(path)):
                # The other rows of the old table are not known here, so an edited row of a list may be any of these.
                if new is not None and merge.is_free(row, new) and (path == pattern or not base.would_change(row, new, True)):
                    merge.variable(Slots(), row, row, new, place.at(path))
