"""Runs tasks in outside programs (see src/actors/message/task-headers.ts)."""

import asyncio
import math
from collections.abc import Callable

from . import handlers
from .address import escaped
from .errors import AskError
from .message import Message


def headers_of(
    attempts_max: float | None, attempt_timeout: float | None, retry_delay: float, idempotency_key: object
) -> dict[str, str]:
    """The node checks the values, so that each SDK refuses the same ones."""
    headers = {
        "caxton-attempts-max": _number_text(attempts_max),
        "caxton-attempt-timeout-ms": _number_text(attempt_timeout, 1000),
        "caxton-retry-delay-ms": _number_text(retry_delay, 1000),
    }
    if idempotency_key is not None:
        headers["caxton-idempotency-key"] = str(idempotency_key) if _is_key(idempotency_key) else ""
    return headers


def _is_key(value: object) -> bool:
    """Other values share their text with unrelated work: the default text of an object, booleans and lone surrogates."""
    if isinstance(value, int):
        return not isinstance(value, bool)
    return type(value).__str__ is not object.__str__ and not any("\ud800" <= each <= "\udfff" for each in str(value))


def _number_text(value: float | None, factor: int = 1) -> str:
    return "Infinity" if value is None or value == math.inf else str(float(value) * factor)


def watch(
    handler: handlers.Handler, number: int, result: asyncio.Future, on_progress: Callable[[Message], object]
) -> asyncio.Future:
    """Passes on the progress of the task whose ask has this number. Returns a future like `result`, which waits for the callback.

    Otherwise a slow callback could overwrite what the handler does with the result.
    """

    async def follow() -> None:
        seen = "0"
        while not result.done():
            _, reply = handlers.ask(handler, escaped(f"caxton/progress/{number}-{seen}"), "", None)
            waiting[:] = [reply]
            try:
                progress = await reply
            except AskError:
                # The cause also fails the task's own ask.
                return
            seen = progress.headers["caxton-progress"]
            try:
                if hasattr(called := on_progress(progress), "__await__"):
                    await called
            except Exception as error:
                if result.done():
                    raise
                handlers.end_ask(handler, number)
                result.set_exception(error)

    # Only the wait for progress ends with the task. A callback that has begun may finish.
    waiting: list[asyncio.Future] = []
    result.add_done_callback(lambda _: waiting and waiting[0].cancel())
    follower, outcome = handlers.loop.create_task(follow()), handlers.loop.create_future()

    def settle(_: object) -> None:
        if outcome.done() or not (result.done() and follower.done()):
            return
        errors = [each.exception() for each in (follower, result) if not each.cancelled()]
        if (error := next((each for each in errors if each is not None), None)) is not None:
            outcome.set_exception(error)
        elif result.cancelled():
            outcome.cancel()
        else:
            outcome.set_result(result.result())

    for each in (follower, result):
        each.add_done_callback(settle)
    outcome.add_done_callback(lambda _: result.cancel())
    return outcome
