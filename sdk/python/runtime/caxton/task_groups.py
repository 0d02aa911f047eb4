"""Adapts TaskGroup to the cancellation of its handler.

While shielded code waits, a cancellation reaches only the futures of other code. A group ignores a task that ends that way, and
would end normally. Its tasks may also be compensating when it cancels them.
"""

import asyncio
from typing import Any

from .handlers import is_cancelled, is_stopping
from .shields import is_shielded, waits_in_cleanup

_create_task = asyncio.TaskGroup.create_task
_enter = asyncio.TaskGroup.__aenter__
_exit = asyncio.TaskGroup.__aexit__


async def enter_group(group: asyncio.TaskGroup) -> asyncio.TaskGroup:
    vars(group)["_is_shielded"] = is_shielded()
    return await _enter(group)


def create_task(group: asyncio.TaskGroup, *arguments: Any, **options: Any) -> asyncio.Task[Any]:
    def note(task: asyncio.Task[Any]) -> None:
        if task.cancelled() and task.cancelling() == 0 and is_stopping():
            vars(group)["_is_cut_short"] = True

    task = _create_task(group, *arguments, **options)
    task.add_done_callback(note)
    return task


def abort(group: Any) -> None:
    group._aborting = True
    for task in group._tasks:
        # The group of a compensation keeps its usual meaning, such as at a timeout.
        if group._is_shielded or not (is_cancelled() and waits_in_cleanup(task)):
            task.cancel()


async def exit_group(group: asyncio.TaskGroup, kind: Any, error: Any, traceback: Any) -> None:
    await _exit(group, kind, error, traceback)
    if error is None and "_is_cut_short" in vars(group):
        raise asyncio.CancelledError
