"""The state of a program that serves a queue, without I/O or a clock. ServeTasks in task.proto has the rules.

It owns the attempts, from their task until a node has answered their final report. They outlast the streams. The
caller provides the lock.
"""

import math
import os
import re
import secrets
import socket

from ._task_attempt import LAPSED, STOPPING, Attempt
from ._task_pieces import Pieces
from .v1.task_pb2 import (
    TASK_REPORT_KIND_PIECE,
    TASK_REPORT_KIND_PROGRESS,
    TASK_REPORT_KIND_SUCCEEDED,
    ServeTasksRequest,
    ServeTasksResponse,
    TaskReport,
    TaskTerms,
)

LEASE_DEFAULT = 30.0
# Seconds that the default lease lasts after a stream has broken.
BROKEN_LEASE = 5.0
# Seconds that a stop waits for answers after its last handler. Without `abort` it waits for a lease, if that is longer.
STOP_WAIT = 5.0
REPORTS_MAX = 1000
REQUEST_BYTES = 1024 * 1024


def offer_of(queue: str, slots: int, queue_slots: int | None, lease: float | None) -> ServeTasksRequest:
    if queue.count("/") != 1:
        raise ValueError(f'A queue is named namespace/name, not "{queue}"')
    if lease is not None and not 1 <= lease <= 86_400:
        raise ValueError(f"lease must be 1 to 86400 seconds, found {lease}")
    namespace, name = queue.split("/")
    host = re.sub(r"[^\w.-]", "", socket.gethostname(), flags=re.ASCII)[:64]
    program = f"{host}-{os.getpid()}-{secrets.token_hex(4)}"
    return ServeTasksRequest(
        namespace=namespace,
        queue=name,
        program=program,
        slots=slots,
        queue_slots=queue_slots,
        lease_ms=round((lease or 0) * 1000),
        takes_pieces=True,
    )


class Leases:
    def __init__(self, offer: ServeTasksRequest) -> None:
        self._offer = offer
        self._lease = offer.lease_ms / 1000 or LEASE_DEFAULT
        self.attempts: dict[str, Attempt] = {}
        # Attempts with a report that is not written on the present stream.
        self._due: dict[str, Attempt] = {}
        # Leases whose final report is written on the present stream.
        self._written: set[str] = set()
        self.pieces = Pieces()
        self.unstarted: list[str] = []
        """Leases of the tasks that arrived after an abort. They are held until `done`, which releases them."""
        self._heard = self._heartbeat_at = math.inf
        # Time at which a stop has found all handlers ended.
        self._idle = math.inf
        self._is_draining = False
        self.is_aborting = False
        self.terms: TaskTerms | None = None
        """Set when the present stream's node has sent them."""

    @property
    def is_done(self) -> bool:
        """True when the program has stopped. It starts no task after that."""
        return self._is_draining and not self.attempts

    def stop(self, abort: bool) -> None:
        self._is_draining, self._heartbeat_at = True, -math.inf
        self.is_aborting = self.is_aborting or abort
        if abort:
            for attempt in list(self.attempts.values()):
                attempt.abort(STOPPING)

    def opened(self, now: float) -> ServeTasksRequest:
        """Returns the first request of a new stream."""
        self._heard, self._due, self.pieces = now, dict(self.attempts), Pieces()
        self._written.clear()
        for attempt in self.attempts.values():
            if attempt.final is None or attempt.final.kind != TASK_REPORT_KIND_SUCCEEDED:
                attempt.progress = attempt.newest_progress
        self._offer.stream += 1
        request = self._heartbeat()
        request.MergeFrom(self._offer)
        return request

    def ended(self) -> bool:
        """Returns whether the node had admitted the stream."""
        terms, self.terms, self._heard = self.terms, None, math.inf
        return terms is not None

    def received(self, response: ServeTasksResponse, now: float) -> int:
        """Takes all of a response but its tasks. Returns the number of results that may have come too late."""
        self._heard, late = now, 0
        if response.HasField("terms"):
            self.terms = response.terms
            self._heartbeat_at = now if self._is_draining else now + self.terms.heartbeat_ms / 1000
        for lease in response.renewed:
            if attempt := self.attempts.get(lease):
                attempt.renewed = now
                # A stop waits for a large result that is on its way.
                if self.terms and 0 < self.terms.piece_bytes < attempt.result_bytes and not self.is_aborting:
                    self._idle = math.inf
        safe = self._offer.lease_ms / 1000 or BROKEN_LEASE
        for lease in response.stop:
            if attempt := self.attempts.get(lease):
                attempt.abort(attempt.ended(now, safe))
        for lease in response.refused:
            if (attempt := self.attempts.get(lease)) and attempt.final is not None:
                late += attempt.final.kind == TASK_REPORT_KIND_SUCCEEDED and attempt.ended(now, safe) == LAPSED
        for lease in [*response.accepted, *response.refused]:
            self.attempts.pop(lease, None)
            self._written.discard(lease)
            # A stop waits for as long as its reports make progress.
            self._idle = math.inf
        return late

    def report(self, report: TaskReport) -> None:
        attempt = self.attempts.get(report.lease)
        if attempt is None or attempt.final is not None:
            return
        if report.kind == TASK_REPORT_KIND_PROGRESS:
            attempt.progress = attempt.newest_progress = report
        else:
            attempt.final, attempt.result_bytes = report, len(report.content)
        self._due[report.lease] = attempt

    def next_request(self, now: float) -> ServeTasksRequest | None:
        """Returns a request that the caller must write on the present stream, if one is due."""
        if self.terms is None and not self._is_draining:
            return None
        if now >= self._heartbeat_at:
            self._heartbeat_at = now + self.terms.heartbeat_ms / 1000 if self.terms else math.inf
            return self._heartbeat()
        reports = self._next_reports(self.terms.piece_bytes) if self.terms else []
        return ServeTasksRequest(reports=reports) if reports else None

    def _next_reports(self, piece_bytes: int) -> list[TaskReport]:
        reports: list[TaskReport] = []
        size, complete = 0, []
        for lease, attempt in self._due.items():
            progress, final = attempt.progress, attempt.final
            most = progress.ByteSize() if progress else 0
            if final is not None:
                most += min(attempt.result_bytes, piece_bytes or attempt.result_bytes) + len(final.error)
            if reports and (size + most > REQUEST_BYTES or len(reports) + 2 > REPORTS_MAX):
                break
            following = self.pieces.cut(attempt, piece_bytes)
            own = [report for report in (progress, following) if report is not None]
            reports += own
            size += most if own else 0
            attempt.progress = None
            if following is not None and following.kind != TASK_REPORT_KIND_PIECE:
                self._written.add(lease)
            if final is None or lease in self._written:
                complete.append(lease)
        for lease in complete:
            del self._due[lease]
        return reports

    def check(self, now: float) -> bool:
        """Aborts the attempts whose lease has lapsed. Returns True if the present stream's node is silent."""
        for attempt in self.attempts.values():
            if now - attempt.renewed > self._lease:
                attempt.abort(LAPSED)
        return self.is_silent(now)

    def is_overdue(self, now: float) -> bool:
        """Returns True if a stop has waited long enough for a node."""
        is_idle = self._is_draining and all(attempt.final is not None for attempt in self.attempts.values())
        self._idle = min(self._idle, now) if is_idle else math.inf
        return now - self._idle > max(STOP_WAIT, 0 if self.is_aborting else self._lease)

    def is_silent(self, now: float) -> bool:
        return now - self._heard > self._lease / 2

    def _heartbeat(self) -> ServeTasksRequest:
        held = [lease for lease in self.attempts if lease not in self._written]
        return ServeTasksRequest(held=held + self.unstarted, draining=self._is_draining)
