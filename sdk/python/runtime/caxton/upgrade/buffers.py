"""Finds the first buffers that handlers may have written to. A write of equal bytes leaves no trace."""

from collections.abc import Iterator

from .files import consumer_of, instructions, own_codes
from .shapes import is_buffer
from .variable import Variable, sole_buffers

# Operations and functions that neither change a buffer nor pass it on.
_READING = ("BINARY_SUBSCR", "BINARY_SLICE", "COMPARE_OP", "CONTAINS_OP", "GET_ITER")
_READERS = ("bytes", "enumerate", "len", "list", "max", "min", "nearest", "sorted", "sum", "tuple", "zip")


def written_buffers(variables: list[Variable]) -> set[int]:
    """Returns the ids of all first buffers, except those that only one global refers to and that functions only read."""
    found = {id(value) for one in variables for value in one.objects if is_buffer(value)}
    passed = {*_passed_names()} if found else set()
    tables = (one for one in variables if "." not in one.name and id(one.initial) in sole_buffers)
    return found - {id(one.initial) for one in tables if one.name not in passed}


def _passed_names() -> Iterator[str]:
    """Yields the globals and attributes that functions use other than to read their items."""
    for code in own_codes():
        steps = [step[1:] for step in instructions(code)]
        uses = [
            (code.co_names[argument >> 1], consumer_of(steps, at + 1, 1 + (argument & 1)))
            for at, (operation, argument) in enumerate(steps)
            if operation in ("LOAD_GLOBAL", "LOAD_ATTR")
        ]
        calls = {at for name, at in uses if name in _READERS and steps[at][0] in ("CALL", "CALL_KW")}
        yield from (name for name, at in uses if at not in calls and steps[at][0] not in _READING)
