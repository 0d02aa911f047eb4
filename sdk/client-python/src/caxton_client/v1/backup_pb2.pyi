from google.protobuf.internal import containers as _containers
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class GetBackupStatusRequest(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class GetBackupStatusResponse(_message.Message):
    __slots__ = ("url", "timeline", "timelines", "last_error")
    URL_FIELD_NUMBER: _ClassVar[int]
    TIMELINE_FIELD_NUMBER: _ClassVar[int]
    TIMELINES_FIELD_NUMBER: _ClassVar[int]
    LAST_ERROR_FIELD_NUMBER: _ClassVar[int]
    url: str
    timeline: str
    timelines: _containers.RepeatedCompositeFieldContainer[BackupTimeline]
    last_error: BackupFailure
    def __init__(self, url: _Optional[str] = ..., timeline: _Optional[str] = ..., timelines: _Optional[_Iterable[_Union[BackupTimeline, _Mapping]]] = ..., last_error: _Optional[_Union[BackupFailure, _Mapping]] = ...) -> None: ...

class BackupTimeline(_message.Message):
    __slots__ = ("id", "created_at_ms", "parent", "parent_at_ms", "from_ms", "to_ms", "gaps", "bytes", "bytes_estimated", "problem")
    ID_FIELD_NUMBER: _ClassVar[int]
    CREATED_AT_MS_FIELD_NUMBER: _ClassVar[int]
    PARENT_FIELD_NUMBER: _ClassVar[int]
    PARENT_AT_MS_FIELD_NUMBER: _ClassVar[int]
    FROM_MS_FIELD_NUMBER: _ClassVar[int]
    TO_MS_FIELD_NUMBER: _ClassVar[int]
    GAPS_FIELD_NUMBER: _ClassVar[int]
    BYTES_FIELD_NUMBER: _ClassVar[int]
    BYTES_ESTIMATED_FIELD_NUMBER: _ClassVar[int]
    PROBLEM_FIELD_NUMBER: _ClassVar[int]
    id: str
    created_at_ms: int
    parent: str
    parent_at_ms: int
    from_ms: int
    to_ms: int
    gaps: _containers.RepeatedCompositeFieldContainer[BackupGap]
    bytes: int
    bytes_estimated: bool
    problem: BackupFailure
    def __init__(self, id: _Optional[str] = ..., created_at_ms: _Optional[int] = ..., parent: _Optional[str] = ..., parent_at_ms: _Optional[int] = ..., from_ms: _Optional[int] = ..., to_ms: _Optional[int] = ..., gaps: _Optional[_Iterable[_Union[BackupGap, _Mapping]]] = ..., bytes: _Optional[int] = ..., bytes_estimated: _Optional[bool] = ..., problem: _Optional[_Union[BackupFailure, _Mapping]] = ...) -> None: ...

class BackupGap(_message.Message):
    __slots__ = ("from_ms", "to_ms", "partitions")
    FROM_MS_FIELD_NUMBER: _ClassVar[int]
    TO_MS_FIELD_NUMBER: _ClassVar[int]
    PARTITIONS_FIELD_NUMBER: _ClassVar[int]
    from_ms: int
    to_ms: int
    partitions: _containers.RepeatedScalarFieldContainer[int]
    def __init__(self, from_ms: _Optional[int] = ..., to_ms: _Optional[int] = ..., partitions: _Optional[_Iterable[int]] = ...) -> None: ...

class BackupFailure(_message.Message):
    __slots__ = ("code", "message", "at_ms", "resolved")
    CODE_FIELD_NUMBER: _ClassVar[int]
    MESSAGE_FIELD_NUMBER: _ClassVar[int]
    AT_MS_FIELD_NUMBER: _ClassVar[int]
    RESOLVED_FIELD_NUMBER: _ClassVar[int]
    code: str
    message: str
    at_ms: int
    resolved: bool
    def __init__(self, code: _Optional[str] = ..., message: _Optional[str] = ..., at_ms: _Optional[int] = ..., resolved: _Optional[bool] = ...) -> None: ...

class GetPauseRequest(_message.Message):
    __slots__ = ("erasures_page",)
    ERASURES_PAGE_FIELD_NUMBER: _ClassVar[int]
    erasures_page: int
    def __init__(self, erasures_page: _Optional[int] = ...) -> None: ...

class GetPauseResponse(_message.Message):
    __slots__ = ("report",)
    REPORT_FIELD_NUMBER: _ClassVar[int]
    report: PauseReport
    def __init__(self, report: _Optional[_Union[PauseReport, _Mapping]] = ...) -> None: ...

class ResumeServerRequest(_message.Message):
    __slots__ = ("stopped_at_ms", "repeat_calls")
    STOPPED_AT_MS_FIELD_NUMBER: _ClassVar[int]
    REPEAT_CALLS_FIELD_NUMBER: _ClassVar[int]
    stopped_at_ms: int
    repeat_calls: bool
    def __init__(self, stopped_at_ms: _Optional[int] = ..., repeat_calls: _Optional[bool] = ...) -> None: ...

class ResumeServerResponse(_message.Message):
    __slots__ = ("report",)
    REPORT_FIELD_NUMBER: _ClassVar[int]
    report: PauseReport
    def __init__(self, report: _Optional[_Union[PauseReport, _Mapping]] = ...) -> None: ...

class PauseReport(_message.Message):
    __slots__ = ("paused", "paused_at_ms", "reason", "restored_to_ms", "doubt_until_ms", "agents", "calls_in_doubt", "rollouts", "later_erasures", "more_erasures")
    PAUSED_FIELD_NUMBER: _ClassVar[int]
    PAUSED_AT_MS_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    RESTORED_TO_MS_FIELD_NUMBER: _ClassVar[int]
    DOUBT_UNTIL_MS_FIELD_NUMBER: _ClassVar[int]
    AGENTS_FIELD_NUMBER: _ClassVar[int]
    CALLS_IN_DOUBT_FIELD_NUMBER: _ClassVar[int]
    ROLLOUTS_FIELD_NUMBER: _ClassVar[int]
    LATER_ERASURES_FIELD_NUMBER: _ClassVar[int]
    MORE_ERASURES_FIELD_NUMBER: _ClassVar[int]
    paused: bool
    paused_at_ms: int
    reason: str
    restored_to_ms: int
    doubt_until_ms: int
    agents: _containers.RepeatedCompositeFieldContainer[WaitingAgent]
    calls_in_doubt: _containers.RepeatedCompositeFieldContainer[CallInDoubt]
    rollouts: _containers.RepeatedScalarFieldContainer[str]
    later_erasures: _containers.RepeatedScalarFieldContainer[str]
    more_erasures: bool
    def __init__(self, paused: _Optional[bool] = ..., paused_at_ms: _Optional[int] = ..., reason: _Optional[str] = ..., restored_to_ms: _Optional[int] = ..., doubt_until_ms: _Optional[int] = ..., agents: _Optional[_Iterable[_Union[WaitingAgent, _Mapping]]] = ..., calls_in_doubt: _Optional[_Iterable[_Union[CallInDoubt, _Mapping]]] = ..., rollouts: _Optional[_Iterable[str]] = ..., later_erasures: _Optional[_Iterable[str]] = ..., more_erasures: _Optional[bool] = ...) -> None: ...

class WaitingAgent(_message.Message):
    __slots__ = ("agent", "messages", "timers_due", "schedules_due", "calls", "calls_in_doubt")
    AGENT_FIELD_NUMBER: _ClassVar[int]
    MESSAGES_FIELD_NUMBER: _ClassVar[int]
    TIMERS_DUE_FIELD_NUMBER: _ClassVar[int]
    SCHEDULES_DUE_FIELD_NUMBER: _ClassVar[int]
    CALLS_FIELD_NUMBER: _ClassVar[int]
    CALLS_IN_DOUBT_FIELD_NUMBER: _ClassVar[int]
    agent: str
    messages: int
    timers_due: int
    schedules_due: int
    calls: int
    calls_in_doubt: int
    def __init__(self, agent: _Optional[str] = ..., messages: _Optional[int] = ..., timers_due: _Optional[int] = ..., schedules_due: _Optional[int] = ..., calls: _Optional[int] = ..., calls_in_doubt: _Optional[int] = ...) -> None: ...

class CallInDoubt(_message.Message):
    __slots__ = ("actor", "request")
    ACTOR_FIELD_NUMBER: _ClassVar[int]
    REQUEST_FIELD_NUMBER: _ClassVar[int]
    actor: str
    request: str
    def __init__(self, actor: _Optional[str] = ..., request: _Optional[str] = ...) -> None: ...
