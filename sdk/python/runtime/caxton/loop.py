"""The event loop of asyncio without sockets and threads. It waits for nothing itself: the host delivers replies and timers
as messages. So everything that waits is in the actor's memory, which is durable.
"""

import asyncio
from asyncio import events
from collections import deque

import _caxton

from .shields import context_of_task, is_shielded

# The longest delay that the host keeps exactly, some 285,000 years.
_MS_MAX = 2**53


def milliseconds(seconds: float) -> int:
    return int(min(max(0, round(seconds * 1000, 3)), _MS_MAX))


class _Timer(events.TimerHandle):
    __slots__ = ("is_shielded", "number", "owner", "setter")

    def cancel(self):
        super().cancel()
        self.release()

    def release(self):
        """Drops the references of an ended timer. The author may have stored it, and an upgrade can't carry them."""
        self._callback = self._args = self._context = self.owner = self.setter = None
        # The next version uses the same numbers again.
        self.number = 0


class Loop(asyncio.AbstractEventLoop):
    def __init__(self, own_timer):
        # Called before a timer is set. Makes the host assign it to the right handler. Returns that one, and the caller's.
        self._own_timer = own_timer
        self._ready = deque()
        self._idle = deque()
        self._timers = {}
        self._last_timer = 0
        self._exception_handler = None
        # Replaced while the startup of a web application runs.
        self.run_handle = events.Handle._run

    def run_ready(self) -> bool:
        """Runs all code that can run now. Returns False if there was none."""
        ready = self._ready
        if not ready:
            return False
        while ready or self._idle:
            handle = (ready or self._idle).popleft()
            if not handle.cancelled():
                self.run_handle(handle)
                if type(handle) is _Timer:
                    handle.release()
        # Otherwise the traceback of a failed task would keep the task, and its exception would not be logged.
        handle = None
        return True

    def fire(self, number: int) -> None:
        handle = self._timers.pop(number, None)
        if handle is not None:
            self._ready.append(handle)

    def call_soon(self, callback, *args, context=None):
        handle = events.Handle(callback, args, self, context)
        self._ready.append(handle)
        return handle

    call_soon_threadsafe = call_soon

    def call_when_idle(self, callback) -> None:
        """Calls back in this turn, when no other code can run."""
        self._idle.append(events.Handle(callback, (), self))

    def call_later(self, delay, callback, *args, context=None):
        # Does not read the clock, because a turn that read it is retried after a failure.
        timer = _Timer(delay, callback, args, self, context)
        timer.is_shielded = is_shielded()
        self._set(timer)
        return timer

    def has_shielded_timer(self, handler) -> bool:
        return any(timer.is_shielded and timer.setter is handler for timer in self._timers.values())

    def _set(self, timer):
        timer.owner, timer.setter = self._own_timer(timer.get_context())
        timer.number = self._last_timer = self._last_timer + 1
        self._timers[timer.number] = timer
        _caxton.timer_set(timer.number, milliseconds(timer.when()))

    def set_again(self, failed) -> None:
        """Called when the host ends the timers of a failed handler. Those that other code has set, such as the worker of a queue,
        begin their whole delay again."""
        for timer in [*self._timers.values()]:
            if timer.owner is failed and (timer.setter is None or not timer.setter.failed):
                # The host may count the old timer until the end of the turn.
                self._timer_handle_cancelled(timer)
                self._set(timer)

    def call_at(self, when, callback, *args, context=None):
        return self.call_later(when - self.time(), callback, *args, context=context)

    def _timer_handle_cancelled(self, timer):
        if self._timers.pop(timer.number, None) is not None:
            _caxton.timer_cancel(timer.number)

    def time(self):
        import time

        return time.time()

    def create_future(self):
        return asyncio.Future(loop=self)

    def create_task(self, coro, *, name=None, context=None, **options):
        return asyncio.Task(coro, loop=self, name=name, context=context_of_task() if context is None else context)

    def get_task_factory(self):
        return None

    def get_exception_handler(self):
        return self._exception_handler

    def set_exception_handler(self, handler):
        self._exception_handler = handler

    def call_exception_handler(self, context):
        if self._exception_handler is None:
            self.default_exception_handler(context)
        else:
            self._exception_handler(self, context)

    def default_exception_handler(self, context):
        import logging

        error = context.get("exception")
        logging.getLogger("asyncio").error(context["message"], exc_info=error)

    def get_debug(self):
        return False

    def set_debug(self, enabled):
        """Does nothing, because there is no debug mode."""

    def is_running(self):
        return True

    def is_closed(self):
        return False

    def run_in_executor(self, executor, function, *args):
        # Calls the function at once, because there are no threads.
        return self.create_task(asyncio.to_thread(function, *args))


def _absent(name):
    def method(self, *arguments, **options):
        raise NotImplementedError(
            f"{name}() is not there: agents have no sockets and processes, and their event loop runs already"
        )

    return method


for _name, _method in vars(asyncio.AbstractEventLoop).items():
    if not _name.startswith("_") and _name not in vars(Loop):
        setattr(Loop, _name, _absent(_name))
