"""Says which code is shielded: a cancellation of its handler leaves its waits alone, so that it can compensate."""

import asyncio
import opcode
import sys
from collections.abc import Awaitable
from contextvars import Context, ContextVar, copy_context
from types import CodeType, FrameType
from typing import Any

from .upgrade.own import OWN

_PUSH_EXC_INFO = opcode.opmap["PUSH_EXC_INFO"]
_CALLS = {opcode.opmap[name] for name in ("CALL", "CALL_KW", "CALL_FUNCTION_EX", "SEND")}

_shielded = ContextVar("shielded", default=False)
_in_finally: dict[CodeType, frozenset[int]] = {}


class Turn:
    # Set if a shielded wait has failed in this turn. Python resumes such code without the exceptions that its callers are handling.
    is_after_failure = False


class Shield:
    """The result of `ctx.shield()`."""

    def __enter__(self) -> None:
        self._token = _shielded.set(True)

    def __exit__(self, *error: object) -> None:
        _shielded.reset(self._token)


def is_shielded() -> bool:
    return _shielded.get() or Turn.is_after_failure or _is_cleaning_up()


def context_of_task() -> Context | None:
    """Returns the context for a new task, if it needs one to stay shielded."""
    if not _is_cleaning_up():
        return None
    context = copy_context()
    context.run(_shielded.set, True)
    return context


def _is_cleaning_up() -> bool:
    """Whether the caller handles an exception, or was called from one of the author's `finally` blocks."""
    if sys.exception() is not None:
        return True
    frame: FrameType | None = sys._getframe(2)
    while frame is not None:
        code = frame.f_code
        if code.co_filename in OWN and frame.f_lasti in _calls_in_finally(code):
            return True
        frame = frame.f_back
    return False


def _calls_in_finally(code: CodeType) -> frozenset[int]:
    """The compiler writes a `finally` block twice, and puts the copy for exceptions at the end. So its calls have twins there."""
    if code not in _in_finally:
        opcodes = code.co_code[::2]
        first = opcodes.find(_PUSH_EXC_INFO)
        places = zip(opcodes, code.co_positions(), strict=False) if first >= 0 else ()
        calls = [(i, place) for i, place in enumerate(places) if place[0] in _CALLS]
        last = {place: i for i, place in calls if i > first}
        _in_finally[code] = frozenset(2 * i for i, place in calls if i < last.get(place, 0))
    return _in_finally[code]


_shield_future = asyncio.shield


def shield(awaitable: Awaitable[Any]) -> asyncio.Future[Any]:
    """Stands for `asyncio.shield`, whose task must be shielded from the node too."""
    with Shield():
        return _shield_future(awaitable)
