"""Keeps a task of the top level from running a second time after an upgrade. It might reset the data that it has set up."""

import asyncio
from collections.abc import Iterable
from types import CodeType
from typing import Any

from .keys import last_name

_tasks: list[tuple[CodeType, asyncio.Task[Any]]] = []


def remember_tasks() -> None:
    _tasks.extend((code, task) for task in asyncio.all_tasks() if (code := getattr(task.get_coro(), "cr_code", None)))


def ended_tasks() -> list[str]:
    """Returns the names of their functions."""
    ended = {task for _, task in _tasks if task.cancelling() or (task.done() and (task.cancelled() or not task.exception()))}
    return sorted({code.co_qualname for code, _ in _tasks} - {code.co_qualname for code, task in _tasks if task not in ended})


def cancel_tasks(ended: list[str], drop: Iterable[str]) -> None:
    """A task runs again if the manifest drops its function, or a variable that this uses."""
    dropped = {*map(last_name, drop)}
    for code, task in _tasks:
        if code.co_qualname in ended and dropped.isdisjoint((code.co_name, *code.co_names)):
            task.cancel()
