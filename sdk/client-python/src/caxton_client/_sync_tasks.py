"""Serves a queue with handlers in threads."""

import inspect
import threading
from collections.abc import Callable

from ._connection import Connection
from ._sync_transport import run
from ._task_attempt import Attempt, Task
from ._task_server import QueueServer
from .v1.task_pb2 import ServeTasksRequest


class TaskServer:
    """Runs the tasks of a queue in the background. Its threads don't keep the program alive, so call `wait`."""

    def __init__(self, connection: Connection, offer: ServeTasksRequest, handler: Callable[[Task], object]) -> None:
        if inspect.iscoroutinefunction(handler):
            raise TypeError("A handler that is a coroutine function needs AsyncClient.")
        self._handler = handler
        self._settled = threading.Event()
        self._server = QueueServer(connection, offer, self._start, self._settled.set)
        self._end = connection.transport.spawn(self._server.run())

    def ready(self) -> None:
        """Returns when a node has first admitted the program. Raises like `wait`."""
        self._settled.wait()
        if not self._server.was_admitted:
            run(self._ended())

    def wait(self) -> None:
        """Returns after `stop`, or when the client is closed. Raises if a node refuses the program for good.

        Ctrl-C stops the server, a second one also cancels the running tasks, and a third raises KeyboardInterrupt.
        """
        for abort in (False, True):
            try:
                return run(self._ended())
            except KeyboardInterrupt:
                self._server.stop(abort)
        run(self._ended())

    def stop(self, *, abort: bool = False) -> None:
        """Takes no further tasks, and returns when the running ones have ended and their results are durable.

        `abort` also sets their `cancelled`. A handler must not call this method, because it would wait for itself.
        If no node confirms a result within a lease, or within 5 s with `abort`, the rest are dropped with a warning.
        """
        self._server.stop(abort)
        run(self._ended())

    async def _ended(self) -> None:
        await self._end()

    def _start(self, attempt: Attempt) -> None:
        try:
            threading.Thread(target=self._handle, args=[attempt], name="caxton-task", daemon=True).start()
        except RuntimeError as no_thread:
            attempt.raised(no_thread)

    def _handle(self, attempt: Attempt) -> None:
        try:
            result = self._handler(attempt.task)
        except BaseException as error:
            attempt.raised(error)
        else:
            attempt.returned(result)
