"""The client library for Caxton: `Client` for threads, and `AsyncClient` for asyncio."""

from ._async_client import AsyncClient, AsyncReplyStream, AsyncSubscription
from ._async_tasks import AsyncTaskServer
from ._errors import (
    AbortedError,
    AlreadyExistsError,
    CaxtonError,
    ClosedError,
    DeadlineExceededError,
    FailedPreconditionError,
    InvalidArgumentError,
    NotFoundError,
    PermissionDeniedError,
    ResourceExhaustedError,
    UnauthenticatedError,
    UnavailableError,
)
from ._messages import Content, Event, MessageOptions, Reply
from ._sync_client import Client, ReplyStream, Subscription
from ._sync_tasks import TaskServer
from ._task_attempt import Task, TaskInterruption, TaskRejection
from .v1.message_pb2 import CancelOutcome

__all__ = [
    "AbortedError",
    "AlreadyExistsError",
    "AsyncClient",
    "AsyncReplyStream",
    "AsyncSubscription",
    "AsyncTaskServer",
    "CancelOutcome",
    "CaxtonError",
    "Client",
    "ClosedError",
    "Content",
    "DeadlineExceededError",
    "Event",
    "FailedPreconditionError",
    "InvalidArgumentError",
    "MessageOptions",
    "NotFoundError",
    "PermissionDeniedError",
    "Reply",
    "ReplyStream",
    "ResourceExhaustedError",
    "Subscription",
    "Task",
    "TaskInterruption",
    "TaskRejection",
    "TaskServer",
    "UnauthenticatedError",
    "UnavailableError",
]
