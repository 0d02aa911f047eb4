"""Runs the handlers of messages. A handler may last longer than a turn: its tasks are in the actor's memory.

The host decides which handlers are open.
1. `_own` is the handler that the running turn belongs to. Other handlers may end in the same turn.
2. Effects belong to the handler whose code causes them, even if the turn belongs to another handler. A context variable
   leads from each task to its handler.
"""

import asyncio
import logging
import math
import weakref
from collections.abc import AsyncGenerator, Coroutine
from contextvars import ContextVar, copy_context

import _caxton

from . import codes
from .draft import draft
from .errors import AskError, HandlerEnded, call_ended
from .failure import how_failed, release_reserve
from .http import Response
from .loop import Loop, milliseconds
from .shields import Shield, began_in_cleanup, is_shielded, waits_in_cleanup

DONE, OPEN = 0, 1
_ALL_HANDLERS = 0
_CANCELLED_CODE = "MESSAGE_CANCELLED"
_CUT_OFF = (
    "the compensation was cancelled, so the rest of it did not run. Either it has waited for a cancelled task, queue or "
    "lock, or your own task.cancel() or timeout has hit it. Make its calls directly, and cancel no task if ctx.cancelled is true. "
    "If the error is harmless there, catch it"
)


class Handler:
    __slots__ = ("early_status", "failed", "is_cancelled", "is_of_app", "message", "number", "replied", "resumed", "stopping", "task")

    def __init__(self, message=None):
        self.message = message
        # None after the host knows that the handler has ended.
        self.task = None
        self.failed = False
        self.is_cancelled = False
        # The number that the host has given to the handler, 0 until a turn ends while it is open.
        self.number = 0
        self.replied = False
        # HTTP status of the reply that `ctx.reply` has sent.
        self.early_status = "200"
        # True if the agent's ASGI application answers the message.
        self.is_of_app = False
        # The stream that `ctx.resume` has named. The response may name no other.
        self.resumed = None
        # The other tasks that its cancellation stops. It ends with the last one, which `asyncio.gather` does not wait for.
        self.stopping = ()


_running = ContextVar("handler")
_open: dict[int, Handler] = {}
_asks: dict[int, tuple[Handler, asyncio.Future]] = {}
# The asks of tasks that go on if the handler of the ask fails or is cancelled. The value is True for a call or a task.
_asks_of_workers: weakref.WeakKeyDictionary[asyncio.Future, bool] = weakref.WeakKeyDictionary()
_lost_events: set[int] = set()
_shielded_asks: set[int] = set()
# The cancelled handlers whose tasks are not cancelled yet, because shielded code is waiting.
_to_stop: dict[Handler, None] = {}
_own = Handler()
# The handler to which the host assigns the next effects.
_acting = _own


def _enter(handler):
    global _own, _acting
    _own = _acting = handler


def _go_on():
    """Continues the handler to which the host assigned this turn, or what remains of a handler that has ended."""
    _enter(_open.get(_caxton.own_handler()) or Handler())


def require_alive(handler: Handler) -> None:
    """Nothing that a failed handler started may take effect."""
    if handler.failed:
        raise HandlerEnded


def act_for(handler: Handler) -> None:
    """Makes the host assign the next effects to this handler. If it has ended, they belong to the turn's own handler."""
    global _acting
    require_alive(handler)
    following = handler if handler.task is not None else _own
    if following is _acting:
        return
    if not _caxton.act_for(_caxton.own_handler() if following is _own else following.number):
        # The host has ended the handler, but the message that reports this was abandoned.
        _fail(handler)
        raise HandlerEnded
    _acting = following


def _own_timer(context):
    handler = context[_running] if _running in context else _running.get(None)
    if handler is not None:
        act_for(handler)
    return _acting, handler


loop = Loop(_own_timer)


class _EventFuture(asyncio.Future):
    """Notices when it loses a race: `asyncio.wait` then removes its callback."""

    def __init__(self, number: int) -> None:
        super().__init__(loop=loop)
        self._number = number
        # Does not count the callback of `ask`.
        self.listeners = -1

    def add_done_callback(self, callback, *, context=None) -> None:
        self.listeners += 1
        super().add_done_callback(callback, context=context)

    def remove_done_callback(self, callback) -> int:
        _lost_events.add(self._number)
        removed = super().remove_done_callback(callback)
        self.listeners -= removed
        return removed


def _end_lost_events() -> None:
    """Ends the events that have lost a race, unless the program still has their futures, or callbacks on them."""
    _lost_events.intersection_update(_asks)
    for number in sorted(_lost_events):
        if _asks[number][1].listeners > 0:
            continue
        handler, future = _asks.pop(number)
        reference = weakref.ref(future)
        del future
        if (kept := reference()) is not None:
            _asks[number] = (handler, kept)
        else:
            tell_node(handler, f"DELETE caxton:call/{number}")


def ask(
    handler: Handler,
    receiver: bytes,
    content: object,
    timeout: float | None,
    options: dict | None = None,
    cancels_receiver: bool = False,
) -> tuple[int, asyncio.Future]:
    """Sends an ask. Returns its number and the future reply. Without a timeout, it waits as long as it takes.

    If the future is cancelled, the node ends the ask.
    """
    act_for(handler)
    if timeout is None:
        timeout = math.inf
    shielded = is_shielded()
    if handler in _to_stop and not shielded:
        is_worker = _running.get(None) is not handler
        raise AskError(_CANCELLED_CODE, "the message was cancelled") if is_worker else asyncio.CancelledError
    # The host ends only the asks that a handler has sent before it learned of its cancellation.
    if cancels_receiver or (handler.is_cancelled and not shielded):
        options = _with_header(options, codes.CANCEL_HEADER)
    if shielded:
        options = _with_header(options, codes.SHIELD_HEADER)
    number = _caxton.ask(draft(receiver, content, codes.REQUEST, options), milliseconds(timeout) or -1)
    if shielded:
        _shielded_asks.intersection_update(_asks)
        _shielded_asks.add(number)
    future = _EventFuture(number) if receiver.startswith(b"caxton/event/") else loop.create_future()
    _asks[number] = (_acting, future)
    if _running.get(None) is not _acting:
        _asks_of_workers[future] = receiver.startswith((b"caxton/http/", b"caxton/task/"))

    def end_if_cancelled(done):
        if done.cancelled():
            end_ask(handler, number)

    future.add_done_callback(end_if_cancelled)
    return number, future


def end_ask(handler: Handler, number: int) -> None:
    if _asks.pop(number, None) is not None:
        tell_node(handler, f"DELETE caxton:call/{number}")


def _with_header(options: dict | None, name: str) -> dict:
    options = options or {}
    return {**options, "headers": {**(options.get("headers") or {}), name: "yes"}}


def tell_node(handler: Handler, line: str) -> None:
    """Sends a request that the node answers itself (see src/actors/message/http-parts.ts), and ignores the answer."""
    if not handler.failed:
        request = f"{line} HTTP/1.1\r\n\r\n".encode()
        with Shield():
            number, _ = ask(handler, b"caxton/http/node", request, None)
        del _asks[number]


def reply(handler: Handler, content: object, options: dict | None = None) -> None:
    _require_unanswered(handler, "reply")
    act_for(handler)
    refusal = _caxton.reply(draft(b"", content, codes.INFORM, options))
    if refusal is not None:
        raise RuntimeError(refusal)
    handler.replied = True


def write(handler: Handler, content: object, options: dict | None = None) -> None:
    _require_unanswered(handler, "write")
    act_for(handler)
    _caxton.write(draft(b"", content, codes.INFORM, {**(options or {}), "performative": "part"}))


def _require_unanswered(handler, call):
    if handler.replied:
        raise RuntimeError("this handler has replied already")
    if handler.task is None and not handler.failed:
        raise RuntimeError(f"{call}() was called after the end of the handler")


def begin(message, function) -> None:
    """Starts a handler. `function` gets the handler, and may return something to await."""
    handler = Handler(message)
    _enter(handler)

    async def run():
        try:
            result = function(handler)
            if hasattr(result, "__await__"):
                result = await result
            if handler.stopping:
                # A handler that returns has had the chance to handle the failures of its tasks. It can't see a cut-off.
                handler.stopping = tuple(
                    task for task in handler.stopping if not (task.done() and isinstance(task, asyncio.Task))
                )
            if type(result) is not Response:
                return result
            from .web.sender import respond

            await respond(handler, result)
        except MemoryError:
            release_reserve()
            raise

    handler.task = start_task(handler, run())


def start_task(handler: Handler, coroutine: Coroutine) -> asyncio.Task:
    """Starts a task whose effects, and those of the tasks that it starts, belong to the handler."""
    context = copy_context()
    context.run(_running.set, handler)
    return loop.create_task(coroutine, context=context)


def finish_generator(generator: AsyncGenerator[object, object]) -> None:
    """Lets an asynchronous generator that nothing reads any more run its `finally`, for which a cancelled handler waits."""

    def start() -> None:
        task, handler = loop.create_task(generator.aclose()), _running.get(None)
        if handler is not None and handler.is_cancelled and handler.task is not None:
            _wait_for(handler, task)

    loop.call_soon(start)


def answered(message, number: int, is_failure: bool) -> None:
    _go_on()
    if number == codes.NOTICE_CORRELATION and _own.task is not None:
        _own.is_cancelled = True
        _to_stop[_own] = None
        _own.task.add_done_callback(_check_cut_off, context=_own.task.get_context())
        _note_stopping(_own)
    asker, future = _asks.pop(number, (None, None))
    if future is None or future.done():
        return
    is_stopped = is_failure and asker.is_cancelled and message._error_code == _CANCELLED_CODE
    if is_stopped and future not in _asks_of_workers:
        future.cancel()
    elif is_stopped and _asks_of_workers[future]:
        future.set_exception(call_ended(is_cancelled=True))
    elif is_failure:
        error = AskError(message._error_code, message.text)
        if (facts := message.headers.get("caxton-failure")) is not None:
            error._facts = tuple(facts.split())
        # A failure from an earlier release has no facts. Its text names the setting if a limit has ended the call.
        elif "(egress.timeoutMs)" in message.text:
            error._facts = ("timeout",)
        elif error.code == "OUTCOME_UNKNOWN" and "(egress." not in message.text:
            error._facts = ("broken",)
        future.set_exception(error)
    else:
        future.set_result(message)


def fired(number: int) -> None:
    _go_on()
    loop.fire(number)


def ended_by_host(number: int) -> None:
    """The host has ended one handler or all of them. Other handlers that wait for the same things continue."""
    _enter(Handler())
    for handler in [*_open.values()]:
        if number in (_ALL_HANDLERS, handler.number):
            _log_failures(_failures_of(handler))
            _fail(handler)


def _fail(handler):
    _open.pop(handler.number, None)
    handler.task = None
    handler.failed = True
    for number, (asker, future) in [*_asks.items()]:
        if asker is handler:
            del _asks[number]
            if not future.done():
                future.set_exception(call_ended() if _asks_of_workers.get(future) else HandlerEnded())
                # Marks it as seen: otherwise asyncio logs it.
                future.exception()
    for task in _tasks_of(handler):
        task.cancel()
    loop.set_again(handler)


def _tasks_of(handler: Handler) -> list[asyncio.Task]:
    """Returns the oldest first."""
    tasks = [task for task in asyncio.all_tasks(loop) if task.get_context().get(_running) is handler]
    return sorted(tasks, key=lambda task: (task is not handler.task, len(task.get_name()), task.get_name()))


def is_cancelled() -> bool:
    return (handler := _running.get(None)) is not None and handler.is_cancelled


def is_stopping() -> bool:
    """Whether the running code's handler is cancelled, and its tasks are not yet."""
    return _running.get(None) in _to_stop


def _note_stopping(handler: Handler) -> None:
    known = {handler.task, *handler.stopping}
    for task in _tasks_of(handler):
        if task not in known:
            _wait_for(handler, task)


def _wait_for(handler: Handler, task: asyncio.Task) -> None:
    handler.stopping += (task,)
    task.add_done_callback(_check_cut_off, context=task.get_context())


def _check_cut_off(task: asyncio.Task) -> None:
    """Takes the CancelledError of a task, unless a task that awaits this one has. That also frees the generators in its frames."""
    try:
        if task.cancelled():
            task.result()
    except asyncio.CancelledError as error:
        if began_in_cleanup(error) and not (handler := _running.get()).failed:
            _cut_off(handler)


def _cut_off(handler: Handler) -> None:
    failure = loop.create_future()
    failure.set_exception(RuntimeError(_CUT_OFF))
    handler.stopping += (failure,)


def _has_ended(handler: Handler) -> bool:
    return handler.task.done() and all(task.done() for task in handler.stopping)


def _failures_of(handler: Handler) -> list[BaseException]:
    """Returns the errors of a cancelled handler's tasks so far. A dead letter has the first."""
    tasks = (handler.task, *handler.stopping) if handler.is_cancelled and handler.task is not None else ()
    errors = (task.exception() for task in tasks if task.done() and not task.cancelled())
    return [*{id(error): error for error in errors if error is not None}.values()]


def _log_failures(errors: list[BaseException]) -> None:
    for error in errors:
        logging.getLogger("caxton").error("a compensation failed", exc_info=error)


def _stop_cancelled() -> None:
    """Cancels the tasks of each cancelled handler once, as soon as none of its shielded code waits."""
    for handler in [*_to_stop]:
        is_waiting = any(asker is handler and number in _shielded_asks for number, (asker, _) in _asks.items())
        if not handler.failed and (is_waiting or loop.has_shielded_timer(handler)):
            continue
        del _to_stop[handler]
        _note_stopping(handler)
        # A task that was cancelled before counts too, because the task that awaits it passes this cancellation on.
        if any(map(waits_in_cleanup, _tasks_of(handler))):
            _cut_off(handler)
        # Oldest first, because a task passes its cancellation on to those that it awaits. A second one would cut their cleanup short.
        for task in _tasks_of(handler):
            if task.cancelling() == 0:
                task.cancel()
                loop.run_ready()


def run() -> int:
    """Runs the turn's code until all of it waits or has ended. Returns OPEN if the turn's handler waits."""
    while True:
        loop.run_ready()
        if _to_stop:
            _stop_cancelled()
        if _lost_events:
            _end_lost_events()
        result = _finish()
        # The end of one handler may let others continue.
        if not loop.run_ready():
            return result


def _finish():
    for handler in [*_open.values()]:
        if handler is not _own and _has_ended(handler):
            _finish_other(handler)
    if _own.task is None:
        return DONE
    if not _has_ended(_own):
        if _own.number == 0:
            _own.number = _caxton.own_handler()
        _open[_own.number] = _own
        return OPEN
    if _own.is_cancelled and _failures_of(_own):
        # A failure of the turn would undo the compensation that has succeeded.
        _finish_other(_own)
        return DONE
    # Raises the exception of a handler that has failed. That fails the turn.
    _reply_with_result(_own)
    _own.task = None
    _open.pop(_own.number, None)
    return DONE


def _reply_with_result(handler):
    if handler.is_cancelled and (errors := _failures_of(handler)):
        _log_failures(errors[1:])
        raise errors[0]
    try:
        value = handler.task.result()
    except asyncio.CancelledError:
        if not handler.is_cancelled:
            raise
        # The host answers the sender.
        return
    if handler.message is not None and handler.message.wants_reply and not handler.replied:
        reply(handler, "" if value is None else value)


def _finish_other(handler):
    """Ends a handler other than the turn's own, or a cancelled one that has failed. If it has failed, the turn still takes effect."""
    global _acting
    how, reason = 0, b""
    try:
        _reply_with_result(handler)
    except (Exception, asyncio.CancelledError) as error:
        how, reason = how_failed(error)
        logging.getLogger("caxton").error("a handler failed: %s", reason.decode())
    if _acting is handler:
        _acting = _own
    if handler.failed:
        return
    _caxton.end_handler(handler.number, how, reason)
    if how:
        _fail(handler)
    else:
        _open.pop(handler.number, None)
        handler.task = None
