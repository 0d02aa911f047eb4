"""One attempt at a task, from the call of the program's handler to its final report."""

import logging
import math
import threading
import traceback
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field

from ._messages import Content, encoded
from .v1 import task_pb2
from .v1.message_pb2 import Message
from .v1.task_pb2 import TaskReport

PROGRESS_BYTES_MAX = 16 * 1024
ERROR_CHARACTERS_MAX = 2000
# The node's clock for an attempt starts before the task arrives, by up to about this many seconds.
DELIVERY = 1.0

# The reasons for an abort.
STOPPING = "The program is stopping."
LAPSED = "The task's lease has lapsed."
TIMED_OUT = "The attempt has timed out."
ENDED = "The node has ended the attempt, such as for a cancellation."

log = logging.getLogger("caxton_client")


class TaskRejection(Exception):
    """Raised by a handler to fail its task without a retry.

    The agent gets TASK_REJECTED with the error's text, unless the attempt was aborted.
    """


class TaskInterruption(Exception):
    """Raised by a handler whose work was cut off, and so may have taken effect."""


@dataclass(frozen=True)
class Task(Content):
    """The input of a task, and the facts of this attempt."""

    content_type: str
    idempotency_key: str
    """The same in all attempts. Store it with the task's effect, so that a retry can detect that the work is done."""
    attempt: int
    """1 for the first attempt."""
    sender: str
    """Address of the actor that waits for the result."""
    timeout: float | None
    """Seconds from the start after which the node ends the attempt."""
    traceparent: str | None
    """W3C trace context, if the task is traced."""
    last_progress: Content | None
    """The newest progress of earlier attempts."""
    cancelled: threading.Event
    """Set when the task is cancelled, when its time is over, when its lease can't be renewed, or at a stop that aborts.

    After that, any result or error of the handler counts as an interruption, because the work may be half done.
    """
    _report: Callable[[bytes, str], None] = field(repr=False)
    _reason: Callable[[], str | None] = field(default=lambda: None, repr=False)

    @property
    def cancel_reason(self) -> str | None:
        """Says why `cancelled` is set."""
        return self._reason()

    def progress(self, content: object) -> None:
        """Reports progress of at most 16 KiB to the agent and to later attempts. Any thread may call it."""
        payload, content_type = encoded(content)
        if len(payload) > PROGRESS_BYTES_MAX:
            raise ValueError(f"Progress can have {PROGRESS_BYTES_MAX} bytes, not {len(payload)}.")
        self._report(payload, content_type)


class Attempt:
    def __init__(
        self, offered: task_pb2.Task, result_bytes_max: int, now: float, report: Callable[[TaskReport], None]
    ) -> None:
        self._lease, self._result_bytes_max, self._report = offered.lease, result_bytes_max, report
        self.renewed = now
        """Time of the task or of its newest renewal."""
        self.progress: TaskReport | None = None
        """The newest progress, until it is written on the present stream."""
        self.newest_progress: TaskReport | None = None
        """Kept for the next stream, because a node may die before it has stored the progress."""
        self.final: TaskReport | None = None
        self.result_bytes = 0
        """Kept beside `final`, because each read of a message's content copies it."""
        timeout = offered.timeout_ms / 1000
        self._timeout_at = now + (max(timeout / 2, timeout - DELIVERY) or math.inf)
        # Reasons for the handler's abort and for the lease's end.
        self._reason: str | None = None
        self._ending: str | None = None
        self.interrupt: Callable[[str], object] = lambda reason: None
        """Stops the handler, if it can be stopped from outside."""
        progress = Message(content=offered.progress, content_type=offered.progress_content_type)
        self.task = Task(
            Message(content=offered.content, content_type=offered.content_type, sender=offered.sender),
            content_type=offered.content_type,
            idempotency_key=offered.idempotency_key,
            attempt=offered.attempt,
            sender=offered.sender,
            timeout=timeout or None,
            traceparent=offered.traceparent or None,
            last_progress=Content(progress) if progress.content_type else None,
            cancelled=threading.Event(),
            _report=lambda *content: self._deliver(task_pb2.TASK_REPORT_KIND_PROGRESS, *content),
            _reason=lambda: self._reason,
        )

    @property
    def is_ended(self) -> bool:
        """True if a node has ended the lease, so that no node would accept a result."""
        return self._ending is not None

    def ended(self, now: float, safe: float) -> str:
        """Called when a node has ended the lease. The node gives no reason, so this derives one from the times.

        No lease lapses within `safe` seconds of a renewal.
        """
        if self._ending is None:
            self._ending = LAPSED if now - self.renewed > safe else TIMED_OUT if now >= self._timeout_at else ENDED
        return self._ending

    def abort(self, reason: str) -> None:
        if self.final is None and not self.task.cancelled.is_set():
            self._reason = reason
            self.task.cancelled.set()
            self.interrupt(reason)

    def returned(self, result: object) -> None:
        """Must be called as soon as the handler has returned, so that a later abort does not cost its result."""
        if self._reason is not None:
            return self.raised(TaskInterruption(f"the handler returned after its abort: {self._reason}"))
        try:
            payload, content_type = encoded("" if result is None else result)
            if len(payload) > (limit := self._result_bytes_max):
                raise ValueError(f"The content has {len(payload)} bytes; limits.messageBytesMax is {limit}.")
        except Exception as error:
            # A retry would repeat the work, and fail in the same way.
            self._fail(task_pb2.TASK_REPORT_KIND_REJECTED, f"it has run, but its result is refused: {_text_of(error)}")
        else:
            self._deliver(task_pb2.TASK_REPORT_KIND_SUCCEEDED, payload, content_type)

    def raised(self, error: BaseException) -> None:
        leaves = [each for each in _nested(error, _members_of) if not _members_of(each)]
        # An interruption wins, because the other kinds deny that the work may have taken effect.
        if self._reason is not None or any(isinstance(each, TaskInterruption) for each in _nested(error, _parts_of)):
            kind = task_pb2.TASK_REPORT_KIND_INTERRUPTED
        elif all(isinstance(each, TaskRejection) for each in leaves):
            kind = task_pb2.TASK_REPORT_KIND_REJECTED
        else:
            kind = task_pb2.TASK_REPORT_KIND_FAILED
            # The agent gets only the text, without the traceback.
            log.warning("attempt %d at task %s failed", self.task.attempt, self.task.idempotency_key, exc_info=error)
        self._fail(kind, _text_of(error))

    def _fail(self, kind: task_pb2.TaskReportKind, text: str) -> None:
        text = text[:ERROR_CHARACTERS_MAX].encode(errors="replace").decode()
        self._report(TaskReport(lease=self._lease, kind=kind, error=text))

    def _deliver(self, kind: task_pb2.TaskReportKind, content: bytes, content_type: str) -> None:
        self._report(TaskReport(lease=self._lease, kind=kind, content=content, content_type=content_type))


def _nested(error: BaseException, inside: Callable[[BaseException], Sequence[BaseException]]) -> list[BaseException]:
    """Returns the error and the errors inside it, outermost first. Lists each once, because causes can form a cycle."""
    found, seen = [error], {id(error)}
    for each in found:
        for part in inside(each):
            if id(part) not in seen:
                seen.add(id(part))
                found.append(part)
    return found


def _members_of(error: BaseException) -> Sequence[BaseException]:
    return error.exceptions if isinstance(error, BaseExceptionGroup) else ()


def _parts_of(error: BaseException) -> Sequence[BaseException]:
    # The context is the error that a failing `finally` block has replaced, such as a rollback on a broken connection.
    earlier = error.__cause__ if error.__suppress_context__ else error.__context__
    return [part for part in (earlier, *_members_of(error)) if part is not None]


def _text_of(error: BaseException) -> str:
    text, parts = _own_text_of(error), _nested(error, _parts_of)[1:]
    for own in map(_own_text_of, parts):
        if len(text) >= ERROR_CHARACTERS_MAX:
            break
        # Many errors quote their cause.
        if own not in text:
            text += f"; caused by {own}"
    return text


def _own_text_of(error: BaseException) -> str:
    # Unlike str(), this survives an error whose __str__ raises.
    text = "".join(traceback.format_exception_only(error)).strip()
    is_plain = isinstance(error, TaskRejection | TaskInterruption)
    return (is_plain and text.partition(": ")[2]) or text
