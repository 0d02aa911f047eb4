"""Carries the permits that handlers have left taken or released. An initial semaphore is otherwise the new code's."""

import asyncio
import threading
from collections.abc import Callable
from typing import Any

SEMAPHORES = (asyncio.Semaphore, threading.Semaphore)
# The name of the task of a web application, which only waits once its startup has ended.
LIFESPAN = "caxton.lifespan"

# The initial semaphores with their initial counts, by id.
initial_counts: dict[int, tuple[Any, int]] = {}


def has_lasting_count(value: Any) -> bool:
    """A task that the upgrade ends may hold a permit, and would never release it."""
    return isinstance(value, SEMAPHORES) and all(task.get_name() == LIFESPAN for task in asyncio.all_tasks())


def changed_counts() -> list[tuple[Any, int]]:
    return [(one, one._value - count) for one, count in initial_counts.values() if one._value != count and has_lasting_count(one)]


def apply_counts(changes: list[tuple[Any, int]], final: Callable[[Any], Any]) -> None:
    for old, change in changes:
        if (new := final(old)) is not old and isinstance(new, SEMAPHORES):
            new._value = max(0, new._value + change)
