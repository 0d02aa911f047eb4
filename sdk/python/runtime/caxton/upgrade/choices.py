"""Judges which assignments of first values are choices of handlers. Only an export loads this module."""

from collections.abc import Container, Iterator
from typing import Any

import _caxton  # type: ignore[import-not-found]

from .assignments import owners_of
from .compare import shared_in
from .fields import is_model
from .files import assigned as assigned_names
from .files import is_own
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


def forget_assigned(variables: list[Variable], in_place: dict[str, bool]) -> None:
    """Call it before an export. Makes these slots count as changed. Takes `Uses.in_place`."""
    holders = {id(one.holder): one.holder for one in variables}
    assigned = {key: {*_caxton.assigned_in(holder)} for key, holder in holders.items()}
    shared: set[int] | None = None
    for variable in variables:
        if variable.key in assigned[id(variable.holder)] and _is_choice(variable.initial, {*map(id, variable.objects)}):
            idle.setdefault(variable, variable.initial)
            variable.initial = ABSENT
        has_models = any(map(is_model, {*map(type, variable.objects)}))
        if has_models or any(_caxton.assigned_in(part) for value in variable.objects for part in owners_of(value)):
            spans = {id(value): (start, end) for value, start, end in variable.spans()}
            if shared is None:
                shared = shared_in(variables)
            merged, foreign = _objects_of(variable, dict(spans))
            for one in foreign:
                for name, is_data in _assigned_slots(one):
                    if type(name) in ATOMS and (type(name) is str or shapes[type(one)].kind != SEQUENCE):
                        slots = written_slots.setdefault(id(one), {})
                        slots[name] = is_data or slots.get(name, False)
                    else:
                        # The header of an export can't hold this key, or it is an index: `rows[:] = …` also sets the length.
                        written_objects.add(id(one))
            variable.forget({id(one): {*_choices_in(one, variable, spans, shared, in_place)} for one in merged})


def _assigned_slots(part: Any) -> Iterator[tuple[Any, bool]]:
    """Packages reset their own attributes all the time, so one is data only if the author's code assigns that name."""
    shape = shapes[type(part)]
    for owner in owners_of(part):
        is_data = (owner is part and shape.kind > OBJECT) or (is_own(type(part)) and not shape.package)
        yield from ((name, is_data or name in assigned_names) for name in _caxton.assigned_in(owner))


def _choices_in(value: Any, variable: Variable, spans: Spans, shared: set[int], in_place: dict[str, bool]) -> Iterator[Any]:
    shape = shapes[type(value)]
    for owner in owners_of(value):
        for name in _caxton.assigned_in(owner):
            if owner is not value or shape.kind == OBJECT or (shape.kind == SEQUENCE and type(name) is str):
                part = attributes_of(value)[name]
            else:
                part = shape.base.__getitem__(value, name) if shape.kind in (MAPPING, SEQUENCE) else None
            # `history[0] = SYSTEM` leaves the list with its first items, but `picked[:] = ALL[:2]` chooses rows.
            is_history = shape.kind == SEQUENCE and type(name) is int and is_prompt(shape.base.__getitem__(value, 0))
            names = (name, type(name) is str and f":{name}", value is variable.initial and f"{variable.key}[]")
            may_be_taken = id(part) in shared and {in_place[one] for one in names if one in in_place} != {True}
            if is_immutable(part) if is_history else _is_choice(part, spans) or (may_be_taken and not _has_grown(part, spans)):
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


def _has_grown(value: Any, spans: Spans) -> bool:
    """Whether a list or set has gained items. Then `+=` or `|=` has most likely assigned it, and no handler has chosen it."""
    start, end = spans[id(value)]
    return shapes[type(value)].kind > MAPPING and len(content_of(value)) > end - start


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
