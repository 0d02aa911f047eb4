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
# The instructions by which an exception leaves the code that has begun with `_PUSH_EXC_INFO`.
_END_HANDLING = bytes([opcode.opmap["COPY"], 3, opcode.opmap["POP_EXCEPT"]])
# A caller stands at one of the last two while an exception is thrown into the coroutine that it awaits.
_CALLS = {opcode.opmap[name] for name in ("CALL", "CALL_KW", "CALL_FUNCTION_EX", "SEND", "YIELD_VALUE", "RESUME")}
# The instructions that begin the waits for `__aenter__` and `__aexit__`, and the bytes up to the end of such a wait.
_AWAITS_OF_WITH = [bytes([opcode.opmap["GET_AWAITABLE"], which]) for which in (1, 2)]
_AWAIT_BYTES = 14
_LEFT_SHIELD = "_left_shield"

# Not 0 in shielded code. `Shield` stores the id of its task, because the tasks that this one starts inherit the value.
_shielded = ContextVar("shielded", default=0)
_cleanups: dict[CodeType, frozenset[int]] = {}


class Shield:
    """The result of `ctx.shield()`."""

    def __enter__(self) -> None:
        self._token = _shielded.set(id(asyncio.current_task()))
        self._handled = sys.exception()

    def __exit__(self, kind: object, error: BaseException | None, traceback: object) -> None:
        _shielded.reset(self._token)
        if isinstance(error, asyncio.CancelledError) and error is not self._handled:
            vars(error)[_LEFT_SHIELD] = True
        self._handled = None


def is_shielded() -> bool:
    return _shielded.get() != 0 or _is_cleaning_up()


def context_of_task() -> Context | None:
    """Returns the context for a new task, if it needs one to stay shielded."""
    if not _is_cleaning_up():
        return None
    context = copy_context()
    context.run(_shielded.set, 1)
    return context


def waits_in_cleanup(task: asyncio.Task[Any]) -> bool:
    """Whether a task waits in an `except` or `finally` block of the author, or in a `ctx.shield` of its own."""
    coroutine: Any = task.get_coro()
    while (frame := getattr(coroutine, "cr_frame", None)) is not None:
        if _is_in_cleanup(frame.f_code, frame.f_lasti):
            return True
        coroutine = coroutine.cr_await
    return task.get_context().get(_shielded) == id(task)


def began_in_cleanup(error: BaseException) -> bool:
    """Whether a call or a wait of such code has raised the error."""
    path: dict[FrameType, int] = {}
    entry = error.__traceback__
    while entry is not None:
        # The frames between two entries of one frame have only rethrown the error.
        while entry.tb_frame in path:
            path.popitem()
        path[entry.tb_frame] = entry.tb_lasti
        entry = entry.tb_next
    return _LEFT_SHIELD in vars(error) or any(_is_in_cleanup(frame.f_code, at) for frame, at in path.items())


def _is_in_cleanup(code: CodeType, at: int) -> bool:
    # A TaskGroup waits for its tasks in `__aexit__`.
    is_exit = _AWAITS_OF_WITH[1] in code.co_code[max(0, at - _AWAIT_BYTES) : at]
    if code.co_filename not in OWN or is_exit:
        return False
    return at in _cleanups_of(code) or (code.co_name == "__aexit__" and code.co_code[at] in _CALLS)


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

    A failure resumes a coroutine without its callers' exceptions, so each call that handles an exception counts. The compiler makes such a
    copy of each `finally` block too. So a call is in `finally` if a call that handles an exception has the same position.
    """
    if code not in _cleanups:
        raw = code.co_code
        targets = _targets_of(code)
        calls = [
            # A position is a line, so these two waits have that of any `await` in the line of their `async with`.
            (at, (raw[at], position, *(each in raw[max(0, at - _AWAIT_BYTES) : at] for each in _AWAITS_OF_WITH)))
            for at, position in zip(range(0, len(raw), 2), code.co_positions(), strict=False)
            if targets and raw[at] in _CALLS
        ]
        places = {place for at, place in calls if _handles_exception(raw, targets, at)}
        _cleanups[code] = frozenset(at for at, place in calls if place in places)
    return _cleanups[code]


def _targets_of(code: CodeType) -> dict[int, int]:
    """Returns where the code goes on after an exception, by the offset of the instruction. See exception_handling.md of CPython."""
    numbers, number = [], 0
    for byte in code.co_exceptiontable:
        number = number << 6 | byte & 63
        if not byte & 64:
            numbers.append(2 * number)
            number = 0
    entries = zip(numbers[::4], numbers[1::4], numbers[2::4], strict=True)
    return {at: target for start, size, target in entries for at in range(start, start + size, 2)}


def _handles_exception(raw: bytes, targets: dict[int, int], at: int) -> bool:
    """Whether an exception that is raised here would, on its way out, end the handling of an earlier one."""
    begun = 0
    while begun >= 0 and at in targets:
        at = targets[at]
        begun += (raw[at] == _PUSH_EXC_INFO) - raw.startswith(_END_HANDLING, at)
    return begun < 0


_shield_future = asyncio.shield


def shield(awaitable: Awaitable[Any]) -> asyncio.Future[Any]:
    """Stands for `asyncio.shield`, whose task must be shielded from the node too."""
    with Shield():
        return _shield_future(awaitable)
