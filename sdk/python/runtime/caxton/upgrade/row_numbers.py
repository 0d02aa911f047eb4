"""Rows often get their ids from a counter or from their positions. An edit must not give one id to two rows, or pass it on."""

import re
from binascii import crc32
from collections import Counter
from collections.abc import Callable, Container, Iterable, Iterator
from heapq import nlargest
from itertools import islice
from typing import Any

from . import initial
from .enums import uses_state
from .keys import last_name, name_of
from .merge import Merge
from .pairs import Place
from .report import IN_ROLLBACK, Report
from .shapes import MAPPING, OBJECT, content_of, shapes
from .variable import Variable

# The number in an id, the text before it, and a checksum of the string fields by which another version finds the row. The
# checksum is 0 if the row is not looked for.
Row = tuple[int, str, int]
_Test = Callable[[str], bool]

# Bounds the memory for a large table. Its highest ids suffice, because an inserted or removed row shifts all later ones.
_ROWS_MAX = 500
_ID_FIELDS = ("id", "key", "slug", "sku")
_NUMBERED_ID = re.compile(r"(\D{0,20})(\d{1,15})")
_COUNTER_NAME = re.compile("next|last|seq|serial|counter|^count$|(^|_)id$", re.IGNORECASE)
_TAKEN = " seems to be a counter of ids, and the edit gives the id {} to a new first row, so a handler's row would have it too"
_IF_TAKEN = "Give the new row an id that the counter never reaches. If it is no counter of such ids, list {} in spec.upgrade.keep"
_PASSED = " has an id that changes from {0} to {1} in the new code, so a stored {0} would change its meaning"
_IF_PASSED = (
    "Give the rows their old ids, or convert the stored ids in a migration. If the table has no data and no actor has stored"
    " its ids, dropOnce it"
)


def numbered_rows(variable: Variable, changed: Iterable[tuple[Any, list[Any]]] = ()) -> list[Row]:
    """Returns the id fields and keys of the first value. `changed` is the result of `Variable.changed_objects`."""
    return [] if variable.is_of_package else nlargest(_ROWS_MAX, _rows(variable, changed))


def _rows(variable: Variable, changed: Iterable[tuple[Any, list[Any]]]) -> Iterator[Row]:
    # An edit does not arrive in what handlers have replaced, so such a row can't pass its id.
    gone = set() if variable.get() is variable.initial else {id(variable.initial)}
    firsts = {}
    for value, before in changed:
        firsts[id(value)] = before
        gone |= {*map(id, before)}.difference(map(id, content_of(value)))
    for value, start, end in variable.spans():
        content, is_gone = variable.contents[start:end], id(value) in gone
        gone.update(map(id, content) if is_gone else ())
        for key, part in _fields(value, content):
            is_field = type(key) is str and key in _ID_FIELDS
            if (found := _split_id(part if is_field else key)) is None:
                continue
            if is_gone or (not is_field and (found[1] or id(part) in gone)):
                yield *found, 0
            elif is_field:
                yield *found, _checksum(_fields(value, content))
            else:
                is_row = shapes[type(part)].kind in (MAPPING, OBJECT) or isinstance(part, tuple)
                yield *found, _checksum(_fields(part, firsts.get(id(part)) or content_of(part)) if is_row else [("", part)])


def _split_id(value: Any) -> tuple[int, str] | None:
    if type(value) is int:
        return (value, "") if 0 <= value < 10**15 else None
    found = _NUMBERED_ID.fullmatch(value) if type(value) is str and value[-1:].isdigit() else None
    return found and (int(found[2]), found[1])


def _fields(value: Any, content: list[Any]) -> Iterable[tuple[Any, Any]]:
    """Builds no dict, because that would run the author's `__hash__`."""
    shape = shapes[type(value)]
    if not content or shape.is_definition:
        return ()
    start = 1 + 2 * content[0]
    if shape.kind in (MAPPING, OBJECT):
        start, end = (start, len(content)) if shape.kind == MAPPING else (1, start)
        return zip(islice(content, start, end), islice(content, (start + end) // 2, end), strict=False)
    names = getattr(type(value), "_fields", None)
    return zip(names, islice(content, start, None), strict=False) if type(names) is tuple else ()


def _checksum(fields: Iterable[tuple[Any, Any]]) -> int:
    texts = [part for key, part in fields if type(part) is type(key) is str and key not in _ID_FIELDS]
    return crc32("\0".join(texts).encode(errors="replace"))


class RowEdits:
    """Compares the rows of the two first states."""

    def __init__(self, old: dict[str, list[Row]] | None, merge: Merge, report: Report, is_rollback: bool) -> None:
        """`old` has the rows by variable. Earlier releases export none."""
        self._merge, self._report, self._is_rollback = merge, report, is_rollback
        self._knows_old = old is not None
        self._old = [(key, row) for key, rows in (old or {}).items() for row in rows]
        variables = initial.variables if self._old or merge.counters else ()
        self._new = [(one.name, row) for one in variables for row in numbered_rows(one)]

    def refuse_taken_ids(self) -> None:
        """If handlers count on from a first value, the new top level must not have used those numbers."""
        if not self._merge.counters:
            return
        gained = Counter(row[:2] for _, row in self._new) - Counter(row[:2] for _, row in self._old)
        certain = [row[:2] for _, row in self._new if row[:2] in gained and (row[2] or not row[1])]
        for place, start, end in self._merge.counters:
            is_named = self._knows_old and _COUNTER_NAME.search(last_name(name_of(place.path)))
            # A number with another name is a counter only if it has stopped at the highest id, and that is no key such as `v2`.
            lowest, ids = (start, [*gained]) if is_named else (end - 1, certain)
            taken = next((f"{prefix}{number}" for number, prefix in ids if lowest <= number <= end), None)
            if taken and place.name not in self._report.migrated:
                fix = IN_ROLLBACK if self._is_rollback else _IF_TAKEN.format(place.name)
                text = f"{_TAKEN.format(taken)}. {fix}. To renumber the actor's data: convert it in a migration"
                self._merge.conflicts.append(("value", place, text))

    def refuse_passed_ids(self, successors: Container[str], is_kept: _Test, is_dropped: _Test) -> None:
        """Any migration settles this for a table without data."""
        report, passed = self._report, dict(self._passed())
        for key, text in passed.items() if passed and (report.kept or report.lost or uses_state()) else ():
            if is_dropped(key) or key in report.migrated or (report.migrations and key not in report.kept):
                continue
            if key not in successors:
                # `keep` can't hold back such a table.
                report.lose(key, "gone")
            elif not is_kept(key):
                fix = IN_ROLLBACK if self._is_rollback else _IF_PASSED
                self._merge.conflicts.append(("changed", Place(key), f"{text}. {fix}"))

    def _passed(self) -> Iterator[tuple[str, str]]:
        """Yields the variable of each old row that gets the id of another row, or leaves its id to one."""
        old, new = {*self._old}, {*self._new}
        removed = [(key, row) for key, row in self._old if row[2] and (key, row) not in new]
        added = [(key, row) for key, row in new - old if row[2]]
        old_ids, new_ids = ({row[:2] for _, row in rows} for rows in (removed, added))
        tables = {key for key, _ in new}
        # By table and checksum. "" stands for any table.
        places: dict[tuple[str, int], set[tuple[int, str]]] = {}
        for key, row in added:
            for table in (key, ""):
                places.setdefault((table, row[2]), set()).add(row[:2])
        # A short run of ids such as `gpt-3` and `gpt-4` has names, and no positions.
        series = {"", *(prefix for _, (number, prefix, _) in old if not 1 < number < 10)}
        alike = Counter((key, row[2]) for key, row in old)
        for key, (number, prefix, checksum) in removed:
            was, ids = (number, prefix), places.get((key if key in tables else "", checksum), ())
            for now in ids if len(ids) == alike[key, checksum] == 1 and prefix in series else ():
                if now != was and (now in old_ids or was in new_ids):
                    yield key, _PASSED.format(f"{prefix}{number}", f"{now[1]}{now[0]}")
