"""Finds dicts such as `{row.name: row for row in rows}`. If `keep` withholds an edit of the rows, their keys must not change."""

from typing import Any

from .shapes import ATOMS, MAPPING, OBJECT, fields_in, items_of, shapes


def indexed_fields(index: Any, table: Any) -> set[Any]:
    """Returns the fields by which the dict finds rows of the table."""
    if type(index) is not dict or index is table or shapes[type(table)].kind < MAPPING:
        return set()
    rows, found = {*map(id, items_of(table))}, None
    for key, row in index.items():
        if id(row) not in rows or shapes[type(row)].kind not in (OBJECT, MAPPING):
            return set()
        names = {name for name, value in dict.items(fields_in(row)) if type(value) in ATOMS and value == key}
        found = names if found is None else found & names
    return found or set()
