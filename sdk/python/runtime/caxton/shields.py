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
# A caller stands at one of these while an exception is thrown into the coroutine that it awaits.
_PAUSES = {opcode.opmap[name] for name in ("YIELD_VALUE", "RESUME")}
_CALLS = _PAUSES | {opcode.opmap[name] for name in ("CALL", "CALL_KW", "CALL_FUNCTION_EX", "SEND")}
# The instruction that begins the wait for `__aenter__`, and the bytes up to the end of that wait.
_AWAIT_ENTER = bytes([opcode.opmap["GET_AWAITABLE"], 1])
_AWAIT_BYTES = 14

_shielded = ContextVar("shielded", default=False)
_cleanups: dict[CodeType, frozenset[int]] = {}


class Shield:
    """The result of `ctx.shield()`."""

    def __enter__(self) -> None:
        self._token = _shielded.set(True)

    def __exit__(self, *error: object) -> None:
        _shielded.reset(self._token)


def is_shielded() -> bool:
    return _shielded.get() or _is_cleaning_up()


def context_of_task() -> Context | None:
    """Returns the context for a new task, if it needs one to stay shielded."""
    if not _is_cleaning_up():
        return None
    context = copy_context()
    context.run(_shielded.set, True)
    return context


def _is_cleaning_up() -> bool:
    """Whether the caller handles an exception, or was called from one of the author's `except` or `finally` blocks."""
    if sys.exception() is not None:
        return True
    frame: FrameType | None = sys._getframe(2)
    while frame is not None:
        code = frame.f_code
        if code.co_filename in OWN and frame.f_lasti in _cleanups_of(code):
            return True
        frame = frame.f_back
    return False


def _cleanups_of(code: CodeType) -> frozenset[int]:
    """Returns the offsets of the calls that clean up although `sys.exception` may not say so.

    The compiler puts the code for exceptions at the end, including a second copy of each `finally` block. So a call is in `finally` if a
    later call there has the same position. The pauses in that code count too: a failure resumes a coroutine without its callers' exceptions.
    """
    if code not in _cleanups:
        raw = code.co_code
        first = 2 * raw[::2].find(_PUSH_EXC_INFO)
        calls = [
            # The waits for `__aenter__` and `__aexit__` have the same position.
            (at, (raw[at], position, _AWAIT_ENTER in raw[max(0, at - _AWAIT_BYTES) : at]))
            for at, position in zip(range(0, len(raw), 2), code.co_positions(), strict=False)
            if first >= 0 and raw[at] in _CALLS
        ]
        last = {place: at for at, place in calls if at > first}
        _cleanups[code] = frozenset(
            at for at, place in calls if at < last.get(place, 0) or (at > first and raw[at] in _PAUSES)
        )
    return _cleanups[code]


_shield_future = asyncio.shield


def shield(awaitable: Awaitable[Any]) -> asyncio.Future[Any]:
    """Stands for `asyncio.shield`, whose task must be shielded from the node too."""
    with Shield():
        return _shield_future(awaitable)
