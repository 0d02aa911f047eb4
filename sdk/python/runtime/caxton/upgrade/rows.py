"""Finds the rows of an old table in the new one: by what tells each from the others, and not by its position."""

from collections.abc import Callable
from types import CellType, FunctionType
from typing import Any

from .closures import Closure, class_of, fingerprint
from .compare import Base, has_parts
from .files import is_own
from .shapes import ATOMS, FUNCTIONS, LEAF, MAPPING, NAMED, SET, content_of, entries_of, shapes, split, text_of
from .variable import has_name

# Fields that usually say which row of a table an object is, the likeliest first.
_LABELS = ("id", "key", "name", "slug", "sku", "code", "title", "type", "role")
# Number of first items of a row that count as its fields, as in `("alice", {"n": 0})`.
_ITEMS_MAX = 8
_FIELDS_MAX = 32
_LEVELS_MAX = 3
# The keys of the fields for the class of a row, and for the fingerprint of a function.
_CLASS, _CODE = "<class>", "<code>"

# The keys that lead to a plain value in a row, or in an object of the row.
Field = tuple[Any, ...]


def match_rows(base: Base, old: list[Any], new: list[Any]) -> dict[int, int]:
    """Returns the new position of each old row that is an object and can be recognised."""
    wanted = [at for at, row in enumerate(old) if has_parts(row)]
    if not wanted or (len(old) == len(new) and not any(map(base.is_edited, old, new))):
        return {at: at for at in wanted}
    before = {at: _fields(old[at], base.content) for at in wanted}
    after = {at: _fields(row, content_of) for at, row in enumerate(new) if has_parts(row)}
    indexes: dict[tuple[Field, ...], list[dict[Any, list[int]]]] = {}

    def alike(at: int, by: tuple[Field, ...]) -> list[list[int]]:
        if by not in indexes:
            indexes[by] = [_index(before, by), _index(after, by)]
        label = tuple(map(before[at].get, by))
        return [index.get(label, []) for index in indexes[by]]

    matches = {}
    ranks: dict[int, int] = {}
    for at in wanted:
        now = _fields(old[at], content_of)
        unwritten = sorted((field for field, value in before[at].items() if now.get(field) == value), key=_rank(before[at]))
        by = next(((field,) for field in unwritten[:_FIELDS_MAX] if len(alike(at, (field,))[0]) == 1), None)
        # Without a label, all its first fields must be the same. The code of equal functions may be edited.
        olds, news = alike(at, by or tuple(field for field in before[at] if field[-1] != _CODE))
        # Nothing but their order tells equal rows apart, so their number must be the same.
        if len(olds) == len(news):
            rank = ranks[id(olds)] = olds.index(at, ranks.get(id(olds), 0))
            matches[at] = news[rank]
    return matches


def _index(rows: dict[int, dict[Field, Any]], by: tuple[Field, ...]) -> dict[Any, list[int]]:
    index: dict[Any, list[int]] = {}
    for at, fields in rows.items():
        index.setdefault(tuple(map(fields.get, by)), []).append(at)
    return index


def _rank(fields: dict[Field, Any]) -> Callable[[Field], tuple[int, ...]]:
    def rank(field: Field) -> tuple[int, ...]:
        if field[-1] in (_CLASS, _CODE):
            return (2,)
        if field[-1] in _LABELS:
            return 0, len(field), _LABELS.index(field[-1])
        return 1, len(field), type(fields[field]) is not str

    return rank


def _fields(row: Any, content: Callable[[Any], list[Any]], above: Field = ()) -> dict[Field, Any]:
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
            fields |= _fields(value, content, (*above, key))
    return fields
