"""Serves a queue with handlers that are coroutines."""

import asyncio
from collections.abc import Awaitable, Callable
from contextlib import suppress

from ._connection import Connection
from ._task_attempt import Attempt, Task
from ._task_server import QueueServer
from .v1.task_pb2 import ServeTasksRequest


class AsyncTaskServer:
    """Runs the tasks of a queue in the background of the running event loop."""

    def __init__(
        self, connection: Connection, offer: ServeTasksRequest, handler: Callable[[Task], Awaitable[object]]
    ) -> None:
        self._loop, self._handler = asyncio.get_running_loop(), handler
        self._settled = asyncio.Event()
        self._server = QueueServer(connection, offer, self._start, self._settled.set, self._call_in_loop)
        self._end = connection.transport.spawn(self._server.run())

    async def ready(self) -> None:
        """Returns when a node has first admitted the program. Raises like `wait`."""
        await self._settled.wait()
        if not self._server.was_admitted:
            await self._end()

    async def wait(self) -> None:
        """Returns after `stop`, or when the client is closed. Raises if a node refuses the program for good.

        If the caller is cancelled, as by Ctrl-C, it first waits for `stop`.
        """
        try:
            await self._end()
        except asyncio.CancelledError:
            await self.stop()
            raise

    async def stop(self, *, abort: bool = False) -> None:
        """Takes no further tasks, and returns when the running ones have ended and their results are durable.

        `abort` also cancels their handlers. A handler must not await this method, because it would wait for itself.
        If no node confirms a result within a lease, or within 5 s with `abort`, the rest are dropped with a warning.
        """
        self._server.stop(abort)
        await self._end()

    def _call_in_loop(self, function: Callable[[], None]) -> None:
        # A thread of a handler may report progress, even after the loop was closed.
        with suppress(RuntimeError):
            self._loop.call_soon_threadsafe(function)

    def _start(self, attempt: Attempt) -> None:
        async def handle() -> None:
            attempt.returned(await self._handler(attempt.task))

        # A callback, because a task that is cancelled before its first step runs none of its code.
        def finish(running: asyncio.Task[None]) -> None:
            try:
                running.result()
            except BaseException as error:
                attempt.raised(error)

        running = self._loop.create_task(handle())
        running.add_done_callback(finish)
        attempt.interrupt = running.cancel
