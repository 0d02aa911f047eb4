"""Connects the leases of a queue to one stream after the other.

A reader, a writer and a watchdog run beside each other, so that neither a slow write nor the search for a node delays
the abort of a handler.
"""

import random
import threading
import time
from collections.abc import Callable
from contextlib import suppress

import grpc

from ._connection import BACKOFF_FIRST, Connection
from ._errors import CaxtonError, ClosedError
from ._failures import Refusal
from ._task_attempt import Attempt, log
from ._task_leases import Leases
from ._transport import Duplex, Scope, Signal
from .v1.task_pb2 import ServeTasksRequest, ServeTasksResponse, TaskReport

PATH = "/caxton.v1.TaskService/ServeTasks"
# Below the 5 s that leases last after a stream has broken.
BACKOFF_MAX = 1.0
# Seconds between the checks for a due heartbeat, for lapsed leases and for a silent node.
CHECK = 0.1


class QueueServer:
    def __init__(
        self,
        connection: Connection,
        offer: ServeTasksRequest,
        start: Callable[[Attempt], None],
        settled: Callable[[], None],
        call_safely: Callable[[Callable[[], None]], None] = lambda function: function(),
    ) -> None:
        """`start` runs the handler beside the caller. `settled` is called at each admission, and at the end.

        `call_safely` takes a function from any thread to one that may use the transport.
        """
        self._connection, self._start, self._settled, self._call_safely = connection, start, settled, call_safely
        self._queue = f"{offer.namespace}/{offer.queue}"
        # Reentrant, because a signal handler may stop the server.
        self._lock = threading.RLock()
        self._leases = Leases(offer)
        self._scope = Scope(connection.scope)
        # The scope of the present stream. None between streams.
        self._stream: Scope | None = None
        self._wake = connection.transport.signal()
        self.was_admitted = False

    def stop(self, abort: bool) -> None:
        with self._lock:
            self._leases.stop(abort)
        self._wake.set()

    async def run(self) -> None:
        """Returns after `stop`, or when the client is closed. Raises if a node refuses the program for good."""
        failures = 0
        try:
            self._connection.transport.spawn(self._watch())
            while not self._leases.is_done:
                error = await self._serve_stream()
                with self._lock:
                    was_admitted, self._stream = self._leases.ended(), None
                self._scope.check()
                if self._leases.is_done:
                    return
                if not self._may_pass(error, was_admitted):
                    raise error
                failures = 1 if was_admitted else failures + 1
                # The reason may change, so this repeats about once a minute.
                if failures % 100 == 2:
                    log.warning("%s: can't serve, and keeps trying: %s", self._queue, error.message)
                delay = min(BACKOFF_MAX, BACKOFF_FIRST * 2 ** min(failures - 1, 16))
                await self._connection.transport.sleep(delay * random.uniform(0.5, 1), self._scope)
        except ClosedError:
            pass
        except Exception as error:
            # The program may never wait for this error.
            log.error("%s: stopped serving: %s", self._queue, error)
            raise
        finally:
            self._scope.cancel()
            self.stop(abort=True)
            self._settled()

    def _report(self, report: TaskReport) -> None:
        with self._lock:
            self._leases.report(report)
        self._call_safely(self._wake.set)

    def _may_pass(self, error: CaxtonError, was_admitted: bool) -> bool:
        if error.status == "UNAUTHENTICATED":
            # A node ends a stream when its token expires. If the next token is refused too, the stream is not admitted.
            return was_admitted and self._connection.renews_token
        return error.retryable or error.status in ("UNAVAILABLE", "DEADLINE_EXCEEDED")

    async def _serve_stream(self) -> CaxtonError:
        """Returns the reason why the stream has ended."""
        connection, scope = self._connection, Scope(self._scope)
        attempts, transport = connection.attempts(), connection.transport
        try:
            node = await connection.node(attempts, scope)
            stream = transport.duplex(node, PATH, connection.metadata, scope)
        except CaxtonError as error:
            return error
        cause: grpc.RpcError = Refusal(grpc.StatusCode.UNAVAILABLE, "The stream has ended.")
        try:
            with self._lock:
                self._stream, self._wake = scope, transport.signal()
                first = self._leases.opened(time.monotonic())
            transport.spawn(self._write(stream, scope, self._wake, first))
            # The watchdog cancels the scope if the node is silent.
            with suppress(ClosedError):
                while (payload := await stream.read()) is not None:
                    # After a pause of this process, the buffered tasks may have lost their leases.
                    if self._leases.is_silent(time.monotonic()):
                        break
                    self._received(ServeTasksResponse.FromString(payload))
        except grpc.RpcError as error:
            cause = error
        finally:
            scope.cancel()
            stream.close()
            self._wake.set()
        return connection.failed(cause, node, attempts)

    def _received(self, response: ServeTasksResponse) -> None:
        leases, now = self._leases, time.monotonic()
        with self._lock:
            late = leases.received(response, now)
            for item in () if leases.is_done else response.tasks:
                if (offered := leases.pieces.join(item)) is None:
                    continue
                if leases.is_aborting:
                    leases.unstarted.append(offered.lease)
                    continue
                assert leases.terms
                attempt = Attempt(offered, leases.terms.result_bytes_max, now, self._report)
                leases.attempts[offered.lease] = attempt
                self._start(attempt)
        if response.HasField("terms"):
            self.was_admitted = True
            self._settled()
        if response.HasField("terms") or leases.is_done:
            self._wake.set()
        if late:
            log.warning("%s: %d results may have come too late: their leases had lapsed", self._queue, late)

    async def _write(self, stream: Duplex, scope: Scope, wake: Signal, first: ServeTasksRequest) -> None:
        await stream.write(first.SerializeToString())
        while True:
            with self._lock:
                if scope.is_cancelled:
                    return
                request, is_done = self._leases.next_request(time.monotonic()), self._leases.is_done
            if request is not None:
                await stream.write(request.SerializeToString())
            elif is_done:
                await stream.write(ServeTasksRequest(done=True).SerializeToString())
                return await stream.end()
            else:
                await wake.wait(CHECK)

    async def _watch(self) -> None:
        was_busy = False
        while True:
            before = time.monotonic()
            await self._connection.transport.sleep(CHECK, self._scope)
            now = time.monotonic()
            # A process that was busy reads its sockets first.
            if was_busy := now - before > 2 * CHECK and not was_busy:
                continue
            with self._lock:
                if self._leases.check(now) and self._stream:
                    self._stream.cancel()
                is_overdue = self._leases.is_overdue(now)
                if is_overdue and (count := len(self._leases.attempts)):
                    log.warning(
                        "%s: stopped without a node's answer: %d results or errors may be lost", self._queue, count
                    )
                if is_overdue or (self._leases.is_done and self._stream is None):
                    self._scope.cancel()
