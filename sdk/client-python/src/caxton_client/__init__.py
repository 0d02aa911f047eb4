"""The client library for Caxton: `Client` for threads, and `AsyncClient` for asyncio."""

from ._async_client import AsyncClient, AsyncReplyStream, AsyncSubscription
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
from .v1.message_pb2 import CancelOutcome

__all__ = [
    "AbortedError",
    "AlreadyExistsError",
    "AsyncClient",
    "AsyncReplyStream",
    "AsyncSubscription",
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
    "UnauthenticatedError",
    "UnavailableError",
]
