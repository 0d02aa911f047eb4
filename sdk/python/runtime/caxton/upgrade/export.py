"""Exports the variables of an actor."""

import gc
from collections.abc import Iterator
from operator import is_
from typing import Any

from . import environment, initial, unrecorded
from .addresses import replace_ids, with_stored_hashes
from .annotations import annotations_of, texts_of, types_of
from .arguments import own_parameters
from .buffers import written_buffers
from .choices import forget_assigned
from .copies import copied_fields
from .enums import members_with_values, structured_members
from .files import assigned, files
from .hidden_data import imported_variables, is_hidden
from .initial_tasks import ended_tasks
from .inner import wrapper_labels
from .memos import fingerprints
from .overlap import tested_names
from .parking import DETACHED, REMOVED
from .records import FORMAT, FORMAT_WITH_PARKED_PACKAGES
from .row_numbers import numbered_rows
from .semaphores import changed_counts
from .serialized import serialized_classes
from .shapes import ABSENT, LEAF, MAPPING, NAMED, OBJECT, SEQUENCE, attributes_of, content_of, is_immutable, items_of, shapes
from .shared_dicts import find_shared
from .stored_forms import read_uses
from .successors import first_fields
from .targets import is_made_on_demand
from .tombstones import add_to_first_contents, reordered
from .variable import Variable, as_assigned, idle, written_objects, written_slots
from .writer import Writer

# An unchanged variable with more contents or characters is exported only on request.
_CONSTANT_CONTENTS_MAX = 2000
_CONSTANT_TEXT_MAX = 1 << 16


def export_variables(migrations: list[str], is_complete: bool) -> bytes:
    """Writes a header, the variables that handlers have changed or refer to, and then those that only migrations and `keep` need.

    Large ones of these are left out, unless `is_complete`."""
    gc.disable()
    of_startup = initial.startup.export_slots() if initial.startup else {}
    opened = sorted(initial.opened_files)
    # First, because it reads the first values.
    cached = fingerprints(opened)
    uses = read_uses()
    forget_assigned(initial.variables, uses.in_place)
    paths = [*first_fields()] if idle else []
    for variable in initial.variables:
        add_to_first_contents(variable)
    everything = [one for one in initial.variables_to_export() if _is_data(one) or one in initial.parked]
    written_objects.update(written_buffers(initial.variables, uses.changed))
    with_ids = replace_ids([one for one in everything if not one.is_of_package], uses.by_id)
    changes = {one: found for one in everything if (found := [*one.changed_objects()])}
    resets = {one: [at for at, change in enumerate(found) if _is_only_reset(*change)] for one, found in changes.items()}
    changed = {one for one, found in changes.items() if len(found) > len(resets[one])}
    changed |= {one for one in everything if one.get() is not one.initial or one in initial.by_chance}
    permits = changed_counts()
    counted = {id(one) for one, _ in permits}
    changed.update(one for one in everything if counted and not counted.isdisjoint(map(id, one.objects)))
    parked_constants = initial.parked.keys() - changed
    # An imported name is parked because it differs from its source. Other constants are needed only if data reaches them.
    changed.update(one for one in parked_constants if one.origin is not None)
    initial.by_chance.update(initial.drawn & changed)
    # Packages have many variables. Only those that lead to a change or are reached from one are listed.
    linked = {link for one in changed for link in one.links}
    everything = [one for one in everything if not one.is_of_package or one in changed or one in linked or one in initial.parked]
    packages = {one.package for one in everything}
    numbers = {one: at for at, one in enumerate(everything)}
    has_parked_packages = any(one.is_of_package and one.name not in (DETACHED, REMOVED) for one in initial.parked)
    start = bytes((FORMAT_WITH_PARKED_PACKAGES if has_parked_packages else FORMAT,))
    writer = Writer(start, {id(value) for one in changed if one.is_of_package for value in one.objects})
    # Filled after the variables, because the writer finds their bytes and shared dicts.
    serialized: list[Any] = []
    shared: list[Any] = []
    buffers: dict[int, list[Any]] = {}
    header = {
        "migrations": migrations,
        "files": {path: file.module.__name__ for path, file in files.items()},
        "parked_files": initial.parked_files,
        "checksum": initial.checksum,
        "parked": [(numbers[one], checksum, one in parked_constants) for one, checksum in initial.parked.items()],
        "names": [one.name for one in initial.variables],
        "assigned": sorted(assigned),
        "types": dict(_declared_types()),
        "annotations": {path: {name: str(one) for name, one in annotations_of(path).items()} for path in files},
        "idle": [numbers[one] for one in everything if one in idle and one.get() is idle[one] and is_immutable(idle[one])],
        "paths": paths,
        "copied": copied_fields(),
        "tested": sorted(tested_names()),
        **uses.list_names(),
        "rows": [numbered_rows(one, changes.get(one, ())) for one in everything],
        "slots": {
            (numbers[one], at): written_slots[id(value)]
            for one, found in changes.items()
            for at, (value, _) in enumerate(found)
            if id(value) in written_slots and id(value) not in written_objects
        },
        "resets": [(numbers[one], at) for one, found in resets.items() for at in found],
        "reordered": [
            (numbers[one], at) for one, found in changes.items() for at, (value, _) in enumerate(found) if id(value) in reordered
        ],
        "parameters": own_parameters(),
        "environment": environment.written(),
        "imports": imported_variables(),
        "hidden": [one.name for one in everything if (one in changed or one.links) and is_hidden(one)],
        "members": members_with_values(),
        "constants": structured_members([one for one in everything if not changed.isdisjoint((one, *one.links))]),
        "forms": uses.sites,
        "cached": cached,
        "opened": opened,
        "ids": [numbers[one] for one in with_ids],
        "hashes": [
            numbers[one]
            for one in with_stored_hashes([one for one in everything if one in changed and one not in parked_constants])
        ],
        "packages": [name for name in initial.late_modules if name.partition(".")[0] in packages],
        "unrecorded": unrecorded.changes(),
        "aliases": _aliases(changed),
        "declared": [numbers[one] for one in _declared(everything)],
        "drawn": [numbers[one] for one in everything if one in initial.by_chance],
        "variables": [(one.file, one.name, one.origin is not None, one in initial.parked) for one in everything],
        "wrappers": [(numbers[one], label) for one, label in wrapper_labels().items() if one in numbers],
        "assumed": initial.assumed,
        "notes": [*_notes()],
        "serialized": serialized,
        "shared": shared,
        "startup": of_startup,
        "tasks": ended_tasks(),
        "permits": permits,
    }
    writer.write([header])
    # Keeps the order of the set out of the bytes.
    written = {one: None for one in everything if one in changed or one in changes}
    todo = [*written]
    while todo:
        for variable in todo:
            _write(writer, numbers[variable], variable, changes.get(variable, []))
            if blobs := writer.take_bytes():
                buffers[numbers[variable]] = blobs
        # A variable that shares an object with a written one is needed to find that object in the new code.
        todo = [
            one
            for one in everything
            if one not in written
            and (
                not changed.isdisjoint(one.links)
                or not writer.numbers.keys().isdisjoint(map(id, one.objects))
                or find_shared(one.objects, writer.numbers)
            )
        ]
        written.update(dict.fromkeys(todo))
        changed.update(one for one in todo if not changed.isdisjoint(one.links))
    if classes := serialized_classes(buffers):
        writer.extend(serialized, classes)
    if pairs := find_shared(writer.nodes, writer.numbers):
        writer.extend(shared, pairs)
    writer.write([])
    large: set[Variable] = set()
    for variable, at in numbers.items():
        if not is_complete and (_is_large(variable) or not large.isdisjoint(variable.links)):
            large.add(variable)
        elif variable not in written and not variable.is_of_package:
            _write(writer, at, variable, [])
    writer.write([])
    return writer.output.getvalue()


def _is_only_reset(value: Any, first: list[Any]) -> bool:
    """Whether a package has only given attributes of its object their first values. Such an object has no data."""
    if id(value) not in written_slots or id(value) in written_objects or any(written_slots[id(value)].values()):
        return False
    return len(now := content_of(value)) == len(first) and all(map(is_, now, first))


def _aliases(changed: set[Variable]) -> list[str]:
    """Returns the unchanged variables of packages that lead to changed ones. The check may find a change through these."""
    leading = {*changed}
    for one in initial.of_packages:
        if not leading.isdisjoint(one.links):
            leading.add(one)
    return sorted(one.name for one in leading - changed)


def _declared(variables: list[Variable]) -> list[Variable]:
    """Returns those that the code of their package has. Any other was set from outside, or by a computed name."""
    recorded = {*initial.of_packages, *initial.parked_declared}
    return [one for one in variables if one in recorded or (one.is_of_package and is_made_on_demand(one.name))]


def _declared_types() -> Iterator[tuple[str, dict[str, list[str]]]]:
    for cls in (one.initial for one in initial.variables if one.origin is None):
        if isinstance(cls, type) and (types := types_of(cls)):
            yield f"{cls.__module__}:{cls.__qualname__}", {name: texts_of(options) for name, options in types.items()}


def _is_data(variable: Variable) -> bool:
    value = variable.get()
    if variable.origin is not None:
        is_assigned = variable.initial is ABSENT
        return is_assigned or value is not (variable.initial if variable.origin is ABSENT else variable.origin.get())
    return value is not variable.initial or (value is not ABSENT and shapes[type(value)].kind != NAMED)


def _is_large(variable: Variable) -> bool:
    contents = [variable.initial, *variable.contents[: _CONSTANT_CONTENTS_MAX + 1]]
    text = sum(len(part) for part in contents if type(part) in (str, bytes))
    return len(contents) > _CONSTANT_CONTENTS_MAX or text > _CONSTANT_TEXT_MAX


def _write(writer: Writer, at: int, variable: Variable, changes: list[tuple[Any, list[Any]]]) -> None:
    value = variable.get()
    if variable in initial.by_chance:
        writer.write([at, value, ABSENT])
        return
    for target, before in changes:
        _mark_numbers(target, before)
    first = variable.initial
    if _marked(first, value) is not first:
        # ABSENT would mean that the variable has no first value.
        first = ~first if type(first) is int else float("nan")
    writer.write([at, value, first, *(part for change in changes for part in change)])


def _marked(first: Any, now: Any) -> Any:
    """Numbers lose their identity in the export. So a first one is left out if the actor has assigned an equal one."""
    is_assigned = now is not first and type(first) in (int, float) and type(now) is type(first) and now == first
    return ABSENT if is_assigned else first


def _mark_numbers(target: Any, before: list[Any]) -> None:
    kind, count = shapes[type(target)].kind, before[0]
    now = attributes_of(target) if kind >= OBJECT else {}
    for at in range(1, 1 + count):
        before[at + count] = _marked(before[at + count], now.get(before[at]))
    start = 1 + 2 * count
    if kind == MAPPING:
        count = (len(before) - start) // 2
        for at in range(start, start + count):
            before[at + count] = _marked(before[at + count], dict.get(target, before[at]))
    elif kind == SEQUENCE:
        for at, item in zip(range(start, len(before)), items_of(target), strict=False):
            if _marked(before[at], item) is ABSENT:
                before[at] = as_assigned(before[at])


def _notes() -> Iterator[tuple[str, str]]:
    for one in initial.variables:
        value = one.initial
        if one in initial.by_chance and (shapes[type(value)].kind != LEAF or (type(value) is str and " " in value)):
            yield one.name, "was made with random numbers or the time, so edits of its initial value reach only new actors"
