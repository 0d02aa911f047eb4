from google.protobuf.internal import containers as _containers
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class TaskReportKind(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    TASK_REPORT_KIND_UNSPECIFIED: _ClassVar[TaskReportKind]
    TASK_REPORT_KIND_PROGRESS: _ClassVar[TaskReportKind]
    TASK_REPORT_KIND_SUCCEEDED: _ClassVar[TaskReportKind]
    TASK_REPORT_KIND_FAILED: _ClassVar[TaskReportKind]
    TASK_REPORT_KIND_REJECTED: _ClassVar[TaskReportKind]
    TASK_REPORT_KIND_INTERRUPTED: _ClassVar[TaskReportKind]
    TASK_REPORT_KIND_PIECE: _ClassVar[TaskReportKind]
TASK_REPORT_KIND_UNSPECIFIED: TaskReportKind
TASK_REPORT_KIND_PROGRESS: TaskReportKind
TASK_REPORT_KIND_SUCCEEDED: TaskReportKind
TASK_REPORT_KIND_FAILED: TaskReportKind
TASK_REPORT_KIND_REJECTED: TaskReportKind
TASK_REPORT_KIND_INTERRUPTED: TaskReportKind
TASK_REPORT_KIND_PIECE: TaskReportKind

class ServeTasksRequest(_message.Message):
    __slots__ = ("namespace", "queue", "program", "stream", "slots", "queue_slots", "lease_ms", "held", "reports", "draining", "done", "takes_pieces")
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    QUEUE_FIELD_NUMBER: _ClassVar[int]
    PROGRAM_FIELD_NUMBER: _ClassVar[int]
    STREAM_FIELD_NUMBER: _ClassVar[int]
    SLOTS_FIELD_NUMBER: _ClassVar[int]
    QUEUE_SLOTS_FIELD_NUMBER: _ClassVar[int]
    LEASE_MS_FIELD_NUMBER: _ClassVar[int]
    HELD_FIELD_NUMBER: _ClassVar[int]
    REPORTS_FIELD_NUMBER: _ClassVar[int]
    DRAINING_FIELD_NUMBER: _ClassVar[int]
    DONE_FIELD_NUMBER: _ClassVar[int]
    TAKES_PIECES_FIELD_NUMBER: _ClassVar[int]
    namespace: str
    queue: str
    program: str
    stream: int
    slots: int
    queue_slots: int
    lease_ms: int
    held: _containers.RepeatedScalarFieldContainer[str]
    reports: _containers.RepeatedCompositeFieldContainer[TaskReport]
    draining: bool
    done: bool
    takes_pieces: bool
    def __init__(self, namespace: _Optional[str] = ..., queue: _Optional[str] = ..., program: _Optional[str] = ..., stream: _Optional[int] = ..., slots: _Optional[int] = ..., queue_slots: _Optional[int] = ..., lease_ms: _Optional[int] = ..., held: _Optional[_Iterable[str]] = ..., reports: _Optional[_Iterable[_Union[TaskReport, _Mapping]]] = ..., draining: _Optional[bool] = ..., done: _Optional[bool] = ..., takes_pieces: _Optional[bool] = ...) -> None: ...

class TaskReport(_message.Message):
    __slots__ = ("lease", "kind", "content_type", "content", "error")
    LEASE_FIELD_NUMBER: _ClassVar[int]
    KIND_FIELD_NUMBER: _ClassVar[int]
    CONTENT_TYPE_FIELD_NUMBER: _ClassVar[int]
    CONTENT_FIELD_NUMBER: _ClassVar[int]
    ERROR_FIELD_NUMBER: _ClassVar[int]
    lease: str
    kind: TaskReportKind
    content_type: str
    content: bytes
    error: str
    def __init__(self, lease: _Optional[str] = ..., kind: _Optional[_Union[TaskReportKind, str]] = ..., content_type: _Optional[str] = ..., content: _Optional[bytes] = ..., error: _Optional[str] = ...) -> None: ...

class ServeTasksResponse(_message.Message):
    __slots__ = ("terms", "tasks", "renewed", "stop", "accepted", "refused")
    TERMS_FIELD_NUMBER: _ClassVar[int]
    TASKS_FIELD_NUMBER: _ClassVar[int]
    RENEWED_FIELD_NUMBER: _ClassVar[int]
    STOP_FIELD_NUMBER: _ClassVar[int]
    ACCEPTED_FIELD_NUMBER: _ClassVar[int]
    REFUSED_FIELD_NUMBER: _ClassVar[int]
    terms: TaskTerms
    tasks: _containers.RepeatedCompositeFieldContainer[Task]
    renewed: _containers.RepeatedScalarFieldContainer[str]
    stop: _containers.RepeatedScalarFieldContainer[str]
    accepted: _containers.RepeatedScalarFieldContainer[str]
    refused: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, terms: _Optional[_Union[TaskTerms, _Mapping]] = ..., tasks: _Optional[_Iterable[_Union[Task, _Mapping]]] = ..., renewed: _Optional[_Iterable[str]] = ..., stop: _Optional[_Iterable[str]] = ..., accepted: _Optional[_Iterable[str]] = ..., refused: _Optional[_Iterable[str]] = ...) -> None: ...

class TaskTerms(_message.Message):
    __slots__ = ("lease_ms", "heartbeat_ms", "result_bytes_max", "piece_bytes")
    LEASE_MS_FIELD_NUMBER: _ClassVar[int]
    HEARTBEAT_MS_FIELD_NUMBER: _ClassVar[int]
    RESULT_BYTES_MAX_FIELD_NUMBER: _ClassVar[int]
    PIECE_BYTES_FIELD_NUMBER: _ClassVar[int]
    lease_ms: int
    heartbeat_ms: int
    result_bytes_max: int
    piece_bytes: int
    def __init__(self, lease_ms: _Optional[int] = ..., heartbeat_ms: _Optional[int] = ..., result_bytes_max: _Optional[int] = ..., piece_bytes: _Optional[int] = ...) -> None: ...

class Task(_message.Message):
    __slots__ = ("lease", "idempotency_key", "attempt", "sender", "content_type", "content", "progress_content_type", "progress", "timeout_ms", "traceparent", "is_piece")
    LEASE_FIELD_NUMBER: _ClassVar[int]
    IDEMPOTENCY_KEY_FIELD_NUMBER: _ClassVar[int]
    ATTEMPT_FIELD_NUMBER: _ClassVar[int]
    SENDER_FIELD_NUMBER: _ClassVar[int]
    CONTENT_TYPE_FIELD_NUMBER: _ClassVar[int]
    CONTENT_FIELD_NUMBER: _ClassVar[int]
    PROGRESS_CONTENT_TYPE_FIELD_NUMBER: _ClassVar[int]
    PROGRESS_FIELD_NUMBER: _ClassVar[int]
    TIMEOUT_MS_FIELD_NUMBER: _ClassVar[int]
    TRACEPARENT_FIELD_NUMBER: _ClassVar[int]
    IS_PIECE_FIELD_NUMBER: _ClassVar[int]
    lease: str
    idempotency_key: str
    attempt: int
    sender: str
    content_type: str
    content: bytes
    progress_content_type: str
    progress: bytes
    timeout_ms: int
    traceparent: str
    is_piece: bool
    def __init__(self, lease: _Optional[str] = ..., idempotency_key: _Optional[str] = ..., attempt: _Optional[int] = ..., sender: _Optional[str] = ..., content_type: _Optional[str] = ..., content: _Optional[bytes] = ..., progress_content_type: _Optional[str] = ..., progress: _Optional[bytes] = ..., timeout_ms: _Optional[int] = ..., traceparent: _Optional[str] = ..., is_piece: _Optional[bool] = ...) -> None: ...

class Queue(_message.Message):
    __slots__ = ("namespace", "name", "waiting", "running", "oldest_waiting_ms", "programs", "slots", "queue_slots")
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    WAITING_FIELD_NUMBER: _ClassVar[int]
    RUNNING_FIELD_NUMBER: _ClassVar[int]
    OLDEST_WAITING_MS_FIELD_NUMBER: _ClassVar[int]
    PROGRAMS_FIELD_NUMBER: _ClassVar[int]
    SLOTS_FIELD_NUMBER: _ClassVar[int]
    QUEUE_SLOTS_FIELD_NUMBER: _ClassVar[int]
    namespace: str
    name: str
    waiting: int
    running: int
    oldest_waiting_ms: int
    programs: int
    slots: int
    queue_slots: int
    def __init__(self, namespace: _Optional[str] = ..., name: _Optional[str] = ..., waiting: _Optional[int] = ..., running: _Optional[int] = ..., oldest_waiting_ms: _Optional[int] = ..., programs: _Optional[int] = ..., slots: _Optional[int] = ..., queue_slots: _Optional[int] = ...) -> None: ...

class ListQueuesRequest(_message.Message):
    __slots__ = ("namespace",)
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    namespace: str
    def __init__(self, namespace: _Optional[str] = ...) -> None: ...

class ListQueuesResponse(_message.Message):
    __slots__ = ("queues",)
    QUEUES_FIELD_NUMBER: _ClassVar[int]
    queues: _containers.RepeatedCompositeFieldContainer[Queue]
    def __init__(self, queues: _Optional[_Iterable[_Union[Queue, _Mapping]]] = ...) -> None: ...

class OpenTask(_message.Message):
    __slots__ = ("idempotency_key", "sender", "age_ms", "attempts", "program", "retry_in_ms", "last_error", "progress_content_type", "progress")
    IDEMPOTENCY_KEY_FIELD_NUMBER: _ClassVar[int]
    SENDER_FIELD_NUMBER: _ClassVar[int]
    AGE_MS_FIELD_NUMBER: _ClassVar[int]
    ATTEMPTS_FIELD_NUMBER: _ClassVar[int]
    PROGRAM_FIELD_NUMBER: _ClassVar[int]
    RETRY_IN_MS_FIELD_NUMBER: _ClassVar[int]
    LAST_ERROR_FIELD_NUMBER: _ClassVar[int]
    PROGRESS_CONTENT_TYPE_FIELD_NUMBER: _ClassVar[int]
    PROGRESS_FIELD_NUMBER: _ClassVar[int]
    idempotency_key: str
    sender: str
    age_ms: int
    attempts: int
    program: str
    retry_in_ms: int
    last_error: str
    progress_content_type: str
    progress: bytes
    def __init__(self, idempotency_key: _Optional[str] = ..., sender: _Optional[str] = ..., age_ms: _Optional[int] = ..., attempts: _Optional[int] = ..., program: _Optional[str] = ..., retry_in_ms: _Optional[int] = ..., last_error: _Optional[str] = ..., progress_content_type: _Optional[str] = ..., progress: _Optional[bytes] = ...) -> None: ...

class ListTasksRequest(_message.Message):
    __slots__ = ("namespace", "queue", "tasks_max")
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    QUEUE_FIELD_NUMBER: _ClassVar[int]
    TASKS_MAX_FIELD_NUMBER: _ClassVar[int]
    namespace: str
    queue: str
    tasks_max: int
    def __init__(self, namespace: _Optional[str] = ..., queue: _Optional[str] = ..., tasks_max: _Optional[int] = ...) -> None: ...

class ListTasksResponse(_message.Message):
    __slots__ = ("tasks",)
    TASKS_FIELD_NUMBER: _ClassVar[int]
    tasks: _containers.RepeatedCompositeFieldContainer[OpenTask]
    def __init__(self, tasks: _Optional[_Iterable[_Union[OpenTask, _Mapping]]] = ...) -> None: ...
