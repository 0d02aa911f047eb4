"""Says which code is shielded: a cancellation of its handler leaves its waits alone, so that it can compensate."""

import sys
from contextvars import Context, ContextVar, copy_context

_shielded = ContextVar("shielded", default=False)


class Shield:
    """The result of `ctx.shield()`."""

    def __enter__(self) -> None:
        self._token = _shielded.set(True)

    def __exit__(self, *error: object) -> None:
        _shielded.reset(self._token)


def is_shielded() -> bool:
    """Code that handles an exception, in `except`, `finally` or `__aexit__`, is shielded too."""
    return _shielded.get() or sys.exception() is not None


def context_of_task() -> Context | None:
    """Returns the context for a new task, if it needs one to stay shielded."""
    if sys.exception() is None:
        return None
    context = copy_context()
    context.run(_shielded.set, True)
    return context
