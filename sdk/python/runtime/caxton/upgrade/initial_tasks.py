"""Keeps a task of the top level from running a second time after an upgrade. It might reset the data that it has set up."""

import asyncio
from collections.abc import Iterable, Iterator
from contextvars import ContextVar
from itertools import pairwise
from types import CodeType, FunctionType
from typing import Any

from .files import files, instructions
from .keys import last_name
from .report import Report

_RESET = "would be assigned again by the task {}, which the new top level starts. Assign it outside of the task"

tasks: list[tuple[CodeType, asyncio.Task[Any]]] = []
# The name of a task's function. The tasks that it starts inherit this.
_starter: ContextVar[str] = ContextVar("starter")


def remember_tasks() -> None:
    for task in asyncio.all_tasks():
        if code := getattr(task.get_coro(), "cr_code", None):
            tasks.append((code, task))
            task.get_context().run(_starter.set, code.co_qualname)


def ended_tasks() -> list[str]:
    """Returns the names of their functions. One that has failed, or whose worker still runs, must run again."""
    running = {task.get_context().get(_starter) for task in asyncio.all_tasks() if not task.cancelling()}
    failed = {code.co_qualname for code, task in tasks if task.done() and not task.cancelled() and task.exception()}
    return sorted({code.co_qualname for code, _ in tasks} - running - failed)


def cancel_tasks(ended: list[str], drop: Iterable[str], report: Report) -> Iterator[str]:
    """Yields their names. A task runs again if the manifest drops its function, or a variable that this names."""
    dropped = {*map(last_name, drop)}
    for code, task in tasks:
        if code.co_qualname in ended and dropped.isdisjoint((code.co_name, *code.co_names)):
            task.cancel()
            yield code.co_qualname
        elif code.co_name not in dropped:
            for name in filter(report.kept.__contains__, _reset_by(code, set())):
                report.lose(name, "value", f"{name} {_RESET.format(code.co_name)}")


def waiting_loops(code: CodeType) -> list[range]:
    """Returns the offsets of the loops with an `await`."""
    steps = [*instructions(code)]
    waits = [offset for offset, operation, _ in steps if operation in ("GET_AWAITABLE", "GET_ANEXT")]
    # A jump counts pairs of bytes from the end of its own four bytes.
    jumps = [range(offset + 4 - 2 * argument, offset) for offset, operation, argument in steps if operation == "JUMP_BACKWARD"]
    return [loop for loop in jumps if any(map(loop.__contains__, waits))]


def _reset_by(code: CodeType, read: set[str]) -> Iterator[str]:
    """Yields the globals whose data it replaces without reading it. In a loop with an `await`, that is its work."""
    if code.co_filename not in files:
        return
    steps, values = [*instructions(code)], vars(files[code.co_filename].module)
    # The work is the last loop. Earlier ones may retry a connection.
    loops = waiting_loops(code)
    end = min((loop.start for loop in loops if max(one.start for one in loops) in loop), default=len(code.co_code))
    of_work = {code.co_names[argument >> 1] for at, operation, argument in steps if operation == "LOAD_GLOBAL" and at >= end}
    for (_, loading, loaded), (offset, operation, argument) in pairwise(steps):
        if offset >= end:
            return
        if operation == "LOAD_GLOBAL" and (name := code.co_names[argument >> 1]) not in read:
            read.add(name)
            if type(helper := values.get(name)) is FunctionType and name not in of_work:
                yield from _reset_by(helper.__code__, read)
        elif operation == "STORE_GLOBAL" and (name := code.co_names[argument]) not in read:
            if loading != "LOAD_CONST" or code.co_consts[loaded] is not values.get(name):
                yield name
