"""Finds the first buffers that handlers may have written to. A write of equal bytes leaves no trace."""

from collections.abc import Iterator
from types import CodeType
from typing import Any

from .files import consumer_of, own_codes, steps_of
from .shapes import MAPPING, OBJECT, attributes_of, is_buffer, shapes
from .variable import Variable, sole_buffers

# Operations, functions and methods that neither change a buffer nor pass it on.
_READING = ("BINARY_SUBSCR", "BINARY_SLICE", "COMPARE_OP", "CONTAINS_OP", "GET_ITER")
_READERS = ("bytes", "enumerate", "len", "list", "max", "min", "nearest", "sorted", "sum", "tuple", "zip")
_METHODS = ("count", "decode", "find", "hex", "index", "tobytes", "tolist")
# With these, a function may write to a buffer that it has reached without its name, as in `for one in row.values()`.
_WRITERS = {"STORE_SLICE", "STORE_SUBSCR", "__setitem__", "memoryview", "pack_into", "readinto"}


def written_buffers(variables: list[Variable], changed: set[str]) -> set[int]:
    """Returns the ids of all first buffers, except globals and fields that functions only read. Takes `Uses.changed`."""
    found = {id(value) for one in variables for value in one.objects if is_buffer(value)}
    passed = {*_passed_names()} if found else set()
    slots = [(one.name, one.initial) for one in variables if "." not in one.name]
    if found and passed.isdisjoint(_WRITERS) and not any(name.endswith("[]") for name in changed):
        slots += (slot for one in variables for slot in _fields_in(one))
    return found - {id(value) for name, value in slots if id(value) in sole_buffers and name not in passed}


def _fields_in(variable: Variable) -> Iterator[tuple[str, Any]]:
    """Yields nothing if the variable has an object of a package, whose code may write to a buffer."""
    if not any(shapes[type(one)].package or shapes[type(one)].is_definition for one in variable.objects):
        for one in variable.objects:
            kind = shapes[type(one)].kind
            fields = dict.items(one) if kind == MAPPING else attributes_of(one).items() if kind == OBJECT else ()
            yield from (field for field in fields if type(field[0]) is str and is_buffer(field[1]))


def _passed_names() -> Iterator[Any]:
    """Yields the globals, attributes and constant keys that functions use other than to read their items."""
    for code in own_codes():
        steps = steps_of(code)
        # The name of each value that is loaded, the step after that, and the step that takes the value.
        uses = []
        for at, (operation, argument) in enumerate(steps):
            if operation in ("LOAD_GLOBAL", "LOAD_ATTR"):
                uses.append((code.co_names[argument >> 1], at + 1, consumer_of(steps, at + 1, 1 + (argument & 1))))
            elif operation == "LOAD_CONST" and steps[at + 1][0] == "BINARY_SUBSCR":
                uses.append((code.co_consts[argument], at + 2, consumer_of(steps, at + 2, 1)))
            elif operation == "LOAD_CONST" and steps[at + 1][0] == "CALL":
                # The key of `row.get("v")` or `getattr(row, "v")`.
                yield code.co_consts[argument]
            elif operation in _WRITERS and not _is_text(code, *steps[at - 1]):
                yield operation
        calls = {at for name, _, at in uses if name in _READERS and steps[at][0] in ("CALL", "CALL_KW")}
        methods = {after - 1 for name, after, _ in uses if name in _METHODS and steps[after - 1][0] == "LOAD_ATTR"}
        for name, after, at in uses:
            if at not in calls and after not in methods and steps[at][0] not in _READING:
                yield name


def _is_text(code: CodeType, operation: str, argument: int) -> bool:
    """Whether a step loads a constant text. As a key, that is no index of a buffer."""
    return operation == "LOAD_CONST" and type(code.co_consts[argument]) is str
