"""Tells the steps of a startup from those of handlers and workers, which may run while it waits."""

import asyncio
from collections.abc import Callable
from contextvars import Context, ContextVar

from ...handlers import loop
from ..assignments import unwatched
from ..initial_tasks import waiting_loops
from ..semaphores import LIFESPAN
from . import record
from .slots import Name
from .snapshot import Snapshot
from .statements import Resets

# A worker that takes turns with the startup more often counts as a part of it, because each snapshot costs fuel.
_SWITCHES_MAX = 4

_in_startup: ContextVar[bool] = ContextVar("in_startup")
# From the first of the steps that have run without a handler between them.
_snapshot: Snapshot | None = None


def guard(startup: asyncio.Task[None], has_ended: Callable[[], bool], waits_for_it: Callable[[Context], bool]) -> None:
    """Call it before the task's first step. `waits_for_it` is true for the contexts of requests, which change nothing yet."""
    startup.get_context().run(_in_startup.set, True)
    # For each slot that this startup has assigned, whether it has got its data back.
    assigned: dict[Name, bool] = {}
    resets, switches = Resets(), 0

    def run(handle: asyncio.Handle) -> None:
        global _snapshot
        nonlocal switches
        context, task = handle.get_context(), getattr(handle._callback, "__self__", None)  # type: ignore[attr-defined]
        is_own = _in_startup in context
        if is_own and isinstance(task, asyncio.Task) and task is not startup and _is_worker(task):
            switches += _snapshot is not None
            is_own = switches > _SWITCHES_MAX
        if not is_own:
            if not waits_for_it(context):
                restore_data()
            return handle._run()
        _snapshot = _snapshot or Snapshot(assigned, resets)
        with unwatched():
            handle._run()
        if has_ended() or startup.done():
            loop.run_handle = asyncio.Handle._run
            startup.set_name(LIFESPAN)
            resets.close()
            restore_data()
            record.is_complete = True

    loop.run_handle = run  # type: ignore[assignment]


def restore_data() -> None:
    """Puts back the data that the startup has replaced so far."""
    global _snapshot
    snapshot, _snapshot = _snapshot, None
    if snapshot is not None:
        snapshot.settle()


def _is_worker(task: asyncio.Task[object]) -> bool:
    """A task without a loop, or one that is awaited as in `gather`, is a part of the startup."""
    code = getattr(task.get_coro(), "cr_code", None)
    return (
        code is not None
        and bool(waiting_loops(code))
        and not any(
            isinstance(getattr(callback, "__self__", None), asyncio.Task)
            or str(getattr(callback, "__module__", "")).startswith(("asyncio", "anyio"))
            for callback, _ in task._callbacks or ()
        )
    )
