"""Exports the variables of an actor."""

import gc
from collections.abc import Iterator
from typing import Any

from . import initial
from .annotations import texts_of, types_of
from .files import assigned, files
from .initial import Variable
from .records import FORMAT
from .shapes import ABSENT, LEAF, NAMED, shapes
from .writer import Writer

# An unchanged variable with more contents or characters is not exported. Migrations get the new code's value.
_CONSTANT_CONTENTS_MAX = 2000
_CONSTANT_TEXT_MAX = 1 << 16


def export_variables(migrations: list[str]) -> bytes:
    """Writes a header, the variables that the actor has a part in, and then those that only migrations need."""
    gc.disable()
    everything = [one for one in initial.current_variables() if _is_data(one)]
    changes = {one: [*one.changed_objects()] for one in everything}
    changed = {one for one in everything if changes[one] or one.get() is not one.initial or one in initial.by_chance}
    changed.update(initial.parked)
    writer = Writer(bytes((FORMAT,)))
    header = {
        "migrations": migrations,
        "files": {path: file.module.__name__ for path, file in files.items()},
        "names": [one.name for one in initial.variables],
        "assigned": sorted(assigned),
        "types": dict(_declared_types()),
        "variables": [(one.file, one.name, one.origin is not None, one in initial.parked) for one in everything],
        "notes": [*_notes()],
    }
    writer.write([header])
    # Keeps the order of the set out of the bytes.
    written = {one: None for one in everything if one in changed}
    todo = [*written]
    while todo:
        for variable in todo:
            _write(writer, everything.index(variable), variable, changes[variable])
        # A variable that shares an object with a written one is needed to find that object in the new code.
        todo = [
            one
            for one in everything
            if one not in written
            and (not changed.isdisjoint(one.links) or not writer.numbers.keys().isdisjoint(map(id, one.objects)))
        ]
        written.update(dict.fromkeys(todo))
        changed.update(one for one in todo if not changed.isdisjoint(one.links))
    writer.write([])
    large: set[Variable] = set()
    for at, variable in enumerate(everything):
        if _is_large(variable) or not large.isdisjoint(variable.links):
            large.add(variable)
        elif variable not in written:
            _write(writer, at, variable, [])
    writer.write([])
    return writer.output.getvalue()


def _declared_types() -> Iterator[tuple[str, dict[str, list[str]]]]:
    for cls in (one.initial for one in initial.variables if one.origin is None):
        if isinstance(cls, type) and (types := types_of(cls)):
            yield f"{cls.__module__}:{cls.__qualname__}", {name: texts_of(options) for name, options in types.items()}


def _is_data(variable: Variable) -> bool:
    value = variable.get()
    if variable.origin is not None:
        return value is not (variable.initial if variable.origin is ABSENT else variable.origin.get())
    return value is not variable.initial or (value is not ABSENT and shapes[type(value)].kind != NAMED)


def _is_large(variable: Variable) -> bool:
    contents = [variable.initial, *variable.contents[: _CONSTANT_CONTENTS_MAX + 1]]
    text = sum(len(part) for part in contents if type(part) in (str, bytes))
    return len(contents) > _CONSTANT_CONTENTS_MAX or text > _CONSTANT_TEXT_MAX


def _write(writer: Writer, at: int, variable: Variable, changes: list[tuple[Any, list[Any]]]) -> None:
    if variable in initial.by_chance:
        writer.write([at, variable.get(), ABSENT])
    else:
        writer.write([at, variable.get(), variable.initial, *(part for change in changes for part in change)])


def _notes() -> Iterator[tuple[str, str]]:
    for one in initial.watched:
        if one.get() is not one.initial or any(one.changed_objects()):
            yield one.name, "has a function with data in a closure or a default argument, which is not carried"
    for one in initial.variables:
        value = one.initial
        if one in initial.by_chance and (shapes[type(value)].kind != LEAF or (type(value) is str and " " in value)):
            yield one.name, "was made with random numbers or the time, so edits of its initial value reach only new actors"
