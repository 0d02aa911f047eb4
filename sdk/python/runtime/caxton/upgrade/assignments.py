"""Finds the slots that handlers have assigned their first values, as `dark = False` does.

Such a slot has the same object as before, so only the interpreter can tell: see scripts/python/assignments.c.
"""

from collections import Counter
from collections.abc import Container, Iterator
from contextlib import contextmanager
from typing import Any

import _caxton  # type: ignore[import-not-found]

from .fields import is_model
from .overlap import is_prompt
from .shapes import (
    ABSENT,
    ATOMS,
    MAPPING,
    OBJECT,
    SEQUENCE,
    attributes_of,
    content_of,
    is_immutable,
    shapes,
)
from .variable import Variable, idle, written_objects, written_slots

# The start and the end of the contents of a variable's objects, by their ids.
Spans = dict[int, tuple[int, int]]

# The interpreter has its notes in these.
_tables: list[bytearray] = []


def watch(variables: list[Variable]) -> None:
    """Call it when the first values are recorded."""
    holders = {id(one.holder): one.holder for one in variables}
    _caxton.watch(_tables, [*holders.values(), *(part for one in variables for value in one.objects for part in _owners(value))])


@contextmanager
def unwatched() -> Iterator[None]:
    """Surrounds assignments that are no handler's."""
    tables = [*_tables]
    _tables.clear()
    try:
        yield
    finally:
        _tables[:0] = tables


def forget_assigned(variables: list[Variable]) -> None:
    """Call it before an export. Makes these slots count as changed."""
    holders = {id(one.holder): one.holder for one in variables}
    assigned = {key: {*_caxton.assigned_in(holder)} for key, holder in holders.items()}
    shared: set[int] | None = None
    for variable in variables:
        if variable.key in assigned[id(variable.holder)] and _is_choice(variable.initial, {*map(id, variable.objects)}):
            idle.setdefault(variable, variable.initial)
            variable.initial = ABSENT
        has_models = any(map(is_model, {*map(type, variable.objects)}))
        if has_models or any(_caxton.assigned_in(part) for value in variable.objects for part in _owners(value)):
            spans = {id(value): (start, end) for value, start, end in variable.spans()}
            shared = _shared_objects(variables) if shared is None else shared
            merged, foreign = _objects_of(variable, dict(spans))
            for one in foreign:
                for name in (name for owner in _owners(one) for name in _caxton.assigned_in(owner)):
                    if type(name) in ATOMS and (type(name) is str or shapes[type(one)].kind != SEQUENCE):
                        written_slots.setdefault(id(one), set()).add(name)
                    else:
                        # The header of an export can't hold this key, or it is an index: `rows[:] = …` also sets the length.
                        written_objects.add(id(one))
            variable.forget({id(one): {*_choices_in(one, variable, spans, shared)} for one in merged})


def _owners(value: Any) -> tuple[Any, ...]:
    """Returns the objects in which the slots of a value are."""
    shape = shapes[type(value)]
    if shape.kind < OBJECT:
        return ()
    return (value, object.__getattribute__(value, "__dict__")) if shape.has_dict else (value,)


def _choices_in(value: Any, variable: Variable, spans: Spans, shared: set[int]) -> Iterator[Any]:
    shape = shapes[type(value)]
    for owner in _owners(value):
        for name in _caxton.assigned_in(owner):
            if owner is not value or shape.kind == OBJECT or (shape.kind == SEQUENCE and type(name) is str):
                part = attributes_of(value)[name]
            else:
                part = shape.base.__getitem__(value, name) if shape.kind in (MAPPING, SEQUENCE) else None
            # `history[0] = SYSTEM` leaves the list with its first items, but `picked[:] = ALL[:2]` chooses rows.
            is_history = shape.kind == SEQUENCE and type(name) is int and is_prompt(shape.base.__getitem__(value, 0))
            if is_immutable(part) if is_history else _is_choice(part, spans) or _is_from_table(part, spans, shared):
                yield name
    if is_model(type(value)):
        yield from _validated_fields(value, variable, spans)


def _validated_fields(model: Any, variable: Variable, spans: Spans) -> Iterator[str]:
    """With `validate_assignment`, pydantic makes a new dict for each assignment. It adds the name to a set, too."""
    values = attributes_of(model)
    names = values["__pydantic_fields_set__"]
    first = variable.contents[slice(*spans[id(names)])] if id(names) in spans else names
    assigned = {*names} - {*first} | {*_caxton.assigned_in(names)}
    return (name for name in assigned if name in values and _is_choice(values[name], spans))


def _is_choice(value: Any, own: Container[int]) -> bool:
    """`rows += more` only extends the variable's own list, but `plan = FREE` chooses the object of another variable."""
    return is_immutable(value) or id(value) not in own


def _is_from_table(value: Any, spans: Spans, shared: set[int]) -> bool:
    """Whether a handler may have taken one of the variable's objects from another place. One that has grown suggests `+=`."""
    start, end = spans[id(value)]
    return id(value) in shared and (shapes[type(value)].kind <= MAPPING or len(content_of(value)) <= end - start)


def _shared_objects(variables: list[Variable]) -> set[int]:
    """Returns the ids of the first objects that are in several places."""
    parts = (part for one in variables if one.origin is None for part in (one.initial, *one.contents))
    return {key for key, count in Counter(id(part) for part in parts if type(part) not in ATOMS).items() if count > 1}


def _objects_of(variable: Variable, spans: Spans) -> tuple[list[Any], list[Any]]:
    """Returns the objects that are merged, and those of packages with their parts. Leaves out clients, tools and graphs."""
    merged: list[Any] = []
    foreign: list[Any] = []
    own, of_packages = [*variable.objects[:1]], list[Any]()
    for todo, found in ((own, merged), (of_packages, foreign)):
        for value in todo:
            shape = shapes[type(value)]
            if shape.package and todo is own:
                of_packages.append(value)
            elif id(value) in spans and not shape.is_definition:
                found.append(value)
                todo += [part for part in variable.contents[slice(*spans.pop(id(value)))] if type(part) not in ATOMS]
    return merged, foreign
