"""Rows often get their ids from a counter or from their positions. An edit must not give one id to two rows, or pass it on."""

import re
from binascii import crc32
from collections import Counter
from collections.abc import Callable, Iterable, Iterator
from typing import Any

from . import initial
from .enums import uses_state
from .merge import Merge
from .pairs import Place
from .report import Report
from .shapes import MAPPING, OBJECT, content_of, entries_of, shapes, split
from .variable import Variable

# An id such as "7" or "page-7", and a digest of the other texts of its row. That is 0 if it has none, or if its key names it.
Row = tuple[str, int]

_ID_FIELDS = ("id", "key", "slug", "sku")
_NUMBERED_ID = re.compile(r"\D{0,20}(\d{1,15})")
_TAKEN = (
    " may count ids, and the edit gives the id {} to a new first row, so a handler's row would have it too. Give the new row"
    " an id that the counter never reaches. If it counts no such ids, list {} in spec.upgrade.keep. Or else: convert it in a"
    " migration"
)
_PASSED = (
    " has a row with the id {0} that has the id {1} in the new code, so a stored {0} would change its meaning. Add rows at the"
    " end, or give them their old ids"
)


def numbered_rows(variable: Variable, changed: Iterable[tuple[Any, list[Any]]] = ()) -> list[Row]:
    """Returns the id fields and keys of the first value. `changed` is the result of `Variable.changed_objects`."""
    if variable.is_of_package:
        return []
    contents = {id(value): (value, variable.contents[start:end]) for value, start, end in variable.spans()}
    # An edit does not arrive in what handlers have replaced, so such a row can't pass its id.
    gone = set() if variable.get() is variable.initial else {*contents}
    for value, before in changed:
        gone |= contents.keys() & {*map(id, before)} - {*map(id, content_of(value))}
    rows = []
    for value, content in contents.values():
        if id(value) in gone:
            gone.update(map(id, content))
        fields = _fields(value, content)
        for key, part in fields.items():
            if type(key) is int and key >= 0:
                texts = _fields(*contents[id(part)]) if id(part) in contents else {"": part}
                rows.append((str(key), 0 if id(value) in gone or id(part) in gone else _digest(texts)))
            elif type(key) is str and key in _ID_FIELDS:
                if type(part) in (int, str) and _NUMBERED_ID.fullmatch(str(part)):
                    rows.append((str(part), 0 if id(value) in gone else _digest(fields)))
            elif type(key) is str and key[-1:].isdigit() and _NUMBERED_ID.fullmatch(key):
                rows.append((key, 0))
    return rows


def _fields(value: Any, content: list[Any]) -> dict[Any, Any]:
    shape = shapes[type(value)]
    if not content or shape.is_definition:
        return {}
    attributes, items = split(content)
    if shape.kind == MAPPING:
        return entries_of(items)
    return attributes if shape.kind == OBJECT else dict(zip(getattr(type(value), "_fields", ()), items, strict=False))


def _digest(fields: dict[Any, Any]) -> int:
    texts = [part for key, part in fields.items() if type(part) is str and key not in _ID_FIELDS]
    return crc32("\0".join(texts).encode(errors="replace"))


def refuse_reused_ids(numbered: dict[str, list[Row]], merge: Merge, report: Report, is_listed: Callable[[str], bool]) -> None:
    """Takes the rows of the old variables. `is_listed` tells whether the manifest keeps or drops one."""
    old = [row for rows in numbered.values() for row in rows]
    new = [row for one in initial.variables for row in numbered_rows(one)] if old or merge.counters else []
    for place, start, end in merge.counters:
        if place.name not in report.migrated and (taken := _taken_id(old, new, start, end)):
            merge.conflicts.append(("value", place, _TAKEN.format(taken, place.name)))
    passed = dict(_passed_ids(old, new))
    for key, rows in numbered.items() if passed and (report.kept or uses_state()) else ():
        # Any migration settles this for a table without data.
        is_migrated = key in report.migrated or (bool(report.migrations) and key not in report.kept)
        row = next((row for row in rows if row in passed), None)
        if row and not is_migrated and not is_listed(key):
            merge.conflicts.append(("changed", Place(key), _PASSED.format(row[0], passed[row])))


def _taken_id(old: list[Row], new: list[Row], start: int, end: int) -> str | None:
    """Takes the old and the new first value of a counter. Returns an id between them that the new top level has used."""
    gained = Counter(name for name, _ in new) - Counter(name for name, _ in old)
    return next((name for name in gained if start <= int(_NUMBERED_ID.sub(r"\1", name)) <= end), None)


def _passed_ids(old: list[Row], new: list[Row]) -> Iterator[tuple[Row, str]]:
    """Yields each old row that has got the id of another row, or has left its id to one, with its new id."""
    (before, old_ids), (after, new_ids) = ((_by_digest(rows), {name for name, digest in rows if digest}) for rows in (old, new))
    for digest, name in before.items():
        if after.get(digest, name) != name and (after[digest] in old_ids or name in new_ids):
            yield (name, digest), after[digest]


def _by_digest(rows: list[Row]) -> dict[int, str]:
    counts = Counter(digest for _, digest in rows)
    return {digest: name for name, digest in rows if digest and counts[digest] == 1}
