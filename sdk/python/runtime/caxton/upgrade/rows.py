"""Finds the rows of an old table in the new one: by what tells each from the others, and not by its position."""

from bisect import bisect_left
from collections.abc import Callable, Iterable
from types import CellType, FunctionType
from typing import Any

from .closures import Closure, class_of, fingerprint
from .compare import Base, has_parts, slots_of
from .files import is_own
from .inner import inner_function
from .shapes import ATOMS, FUNCTIONS, LEAF, MAPPING, NAMED, OBJECT, SET, content_of, entries_of, shapes, split, text_of
from .variable import has_name

# Fields that usually say which row of a table an object is, the likeliest first.
LABELS = ("id", "key", "name", "slug", "sku", "code", "title", "type", "role")
# Number of first items of a row that count as its fields, as in `("alice", {"n": 0})`.
_ITEMS_MAX = 8
_FIELDS_MAX = 32
# Functions may capture each other in a cycle.
_WRAPPERS_MAX = 16
_INNER_FIELDS_MAX = 200
_LEVELS_MAX = 3
# Authors write out only short tables with a function for each row. Longer ones are not compared by code, to save fuel.
_CODE_ROWS_MAX = 200
# The keys of the fields for the class of a row, and for the fingerprint of a function.
_CLASS, _CODE = "<class>", "<code>"

# The keys that lead to a plain value in a row, or in an object of the row.
Field = tuple[Any, ...]


def match_rows(base: Base, old: list[Any], new: list[Any]) -> dict[int, int]:
    """Returns the new position of each old row that is an object and can be recognised."""
    wanted = [at for at, row in enumerate(old) if has_parts(row)]
    if not wanted or (len(old) == len(new) and not any(map(base.is_edited, old, new))):
        has_code = 1 < len(wanted) <= _CODE_ROWS_MAX and any(_has_function(base, old[at]) for at in wanted)
        return _match_by_code(base, old, new) if has_code else {at: at for at in wanted}
    tables = _Tables(_fields_of_rows(old, base.content), _fields_of_rows(new, content_of))
    matches = {at: tables.find(at, now) for at, now in _fields_of_rows(old, content_of).items()}
    return {at: other for at, other in matches.items() if other is not None}


def _has_function(base: Base, row: Any) -> bool:
    """Reads only two levels, and no large inner collection, which each row may reference."""
    parts = [row, *base.content(row)]
    small = (one for one in parts[1:] if type(one) in (list, tuple, dict) and len(one) <= _ITEMS_MAX)
    parts += [part for one in small for part in content_of(one)]
    return not {Closure, FunctionType}.isdisjoint(map(type, parts))


def _match_by_code(base: Base, old: list[Any], new: list[Any]) -> dict[int, int]:
    """Takes tables that differ at most in the code of their functions. A row with edited code gets the next free position."""
    before, after = (
        {at: [value for field, value in fields.items() if field[-1] == _CODE] for at, fields in table.items()}
        for table in (_fields_of_rows(old, base.content), _fields_of_rows(new, content_of))
    )
    matches = {at: at for at in before if before[at] == after.get(at)}
    free = [at for at in before if at not in matches]
    for needs_code in (True, False):
        for at in (at for at in before if at not in matches):
            alike = (one for one in free if not needs_code or after.get(one) == before[at])
            fitting = (one for one in alike if not base.is_edited(old[at], new[one]))
            if (found := next(fitting, None)) is not None:
                matches[at] = found
                free.remove(found)
    return matches


def is_other_row(base: Base, old: Any, new: Any) -> bool:
    """Whether two first objects differ in their likeliest label. Reads only their direct fields."""
    last_level = (None,) * (_LEVELS_MAX - 1)
    first, after = _fields(old, base.content, last_level, {}), _fields(new, content_of, last_level, {})
    label = min(first, key=_rank(first), default=())
    return bool(first.get(label) != after.get(label))


def is_wrapped(base: Base, old: Any, new: Any) -> bool:
    """Whether the new object is a further link at the head of a chain, and holds one with the old one's label or code."""
    if type(old) is Closure:
        names: list[str] = []
        while type(new) is FunctionType and len(names) < _WRAPPERS_MAX:
            names.append(new.__code__.co_qualname)
            new = inner_function(new)
        name = old._caxton_parts[0].name
        return name in names[1:] and name != names[0] and not base.same(old, old)
    if shapes[type(old)].kind not in (OBJECT, MAPPING) or not base.has_changed(old):
        return False
    first = slots_of(old, base.content(old))

    def is_like(part: Any) -> bool:
        if type(part) is not type(old) or (isinstance(part, dict) and dict.__len__(part) > len(first)):
            return False
        has_fields = slots_of(part, content_of(part)).keys() == first.keys()
        return has_fields and not is_other_row(base, old, part)

    parts = slots_of(new, content_of(new)).values()
    return any(map(is_like, parts)) and is_other_row(base, old, new) and not any(map(is_like, first.values()))


class _Tables:
    """The fields of the rows of the old and the new first table, by their positions."""

    def __init__(self, old: dict[int, dict[Field, Any]], new: dict[int, dict[Field, Any]]) -> None:
        self._old = old
        self._new = new
        self._indexes: dict[tuple[Field, ...], list[dict[Any, list[int]]]] = {}

    def find(self, at: int, now: dict[Field, Any]) -> int | None:
        """Takes the position of an old row, and the fields that it has now."""
        first = self._old[at]
        unwritten = sorted((field for field, value in first.items() if now.get(field) == value), key=_rank(first))
        for field in unwritten[:_FIELDS_MAX]:
            olds, news = self._alike(first, [field])
            if len(olds) == 1:
                return news[0] if len(news) == 1 else None
        # The row has no label. The code of equal functions may be edited, and so may a field that is written anyway.
        for fields in (first, unwritten):
            olds, news = self._alike(first, [field for field in fields if field[-1] != _CODE])
            # Nothing but their order tells equal rows apart, so their number must be the same.
            if len(olds) == len(news) and (fields is first or all(self._old[one] == first for one in olds)):
                return news[bisect_left(olds, at)]
        # A migration may have given it the new code's fields.
        olds, news = self._alike(now, now)
        return news[0] if len(news) == 1 and not olds else None

    def _alike(self, row: dict[Field, Any], fields: Iterable[Field]) -> list[list[int]]:
        """Returns the old and the new rows that have the row's values in these fields."""
        by = tuple(fields)
        if by not in self._indexes:
            self._indexes[by] = [_index(self._old, by), _index(self._new, by)]
        return [index.get(tuple(map(row.get, by)), []) for index in self._indexes[by]]


def _index(rows: dict[int, dict[Field, Any]], by: tuple[Field, ...]) -> dict[Any, list[int]]:
    index: dict[Any, list[int]] = {}
    for at, fields in rows.items():
        index.setdefault(tuple(map(fields.get, by)), []).append(at)
    return index


def _rank(fields: dict[Field, Any]) -> Callable[[Field], tuple[int, ...]]:
    def rank(field: Field) -> tuple[int, ...]:
        if field[-1] in (_CLASS, _CODE):
            return (2,)
        if field[-1] in LABELS:
            return 0, len(field), LABELS.index(field[-1])
        return 1, len(field), type(fields[field]) is not str

    return rank


def _fields_of_rows(rows: list[Any], content: Callable[[Any], list[Any]]) -> dict[int, dict[Field, Any]]:
    known: dict[tuple[int, Field], Any] = {}
    return {at: _fields(row, content, (), known) for at, row in enumerate(rows) if has_parts(row)}


def _fields(row: Any, content: Callable[[Any], list[Any]], above: Field, known: dict[tuple[int, Field], Any]) -> dict[Field, Any]:
    """`known` has the likeliest labels of large inner objects, because each row may reference the same one."""
    if (id(row), above) in known:
        return dict(known[id(row), above][1])
    fields: dict[Field, Any] = {}
    if type(row) is Closure and class_of(row) is FunctionType:
        identity = row._caxton_parts[0]
        fields = {(*above, "name"): identity.name, (*above, _CODE): identity.fingerprint}
    elif type(row) is FunctionType:
        fields = {(*above, "name"): row.__code__.co_qualname, (*above, _CODE): fingerprint(row.__code__)}
    elif is_own(type(row)):
        fields = {(*above, _CLASS): (id(type(row)),)}
    kind = shapes[type(row)].kind
    attributes, items = split(content(row))
    parts = entries_of(items) if kind == MAPPING else {} if kind == SET else dict(enumerate(items[:_ITEMS_MAX]))
    for key, value in (attributes | parts).items():
        if type(key) not in ATOMS:
            continue
        if type(value) is CellType:
            value = split(content(value))[0].get("cell_contents")
        if shapes[type(value)].kind == LEAF:
            fields.setdefault((*above, key), value if type(value) in ATOMS else (text_of(value),))
        elif shapes[type(value)].kind == NAMED and (type(value) not in FUNCTIONS or has_name(value)):
            fields[*above, key] = (id(value),)
        elif len(above) + 1 < _LEVELS_MAX and has_parts(value):
            fields |= _fields(value, content, (*above, key), known)
    if above and max(len(fields), len(items)) > _INNER_FIELDS_MAX:
        fields = {field: fields[field] for field in sorted(fields, key=_rank(fields))[:_FIELDS_MAX]}
        known[id(row), above] = row, fields
    return fields
