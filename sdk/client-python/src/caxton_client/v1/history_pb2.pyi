from caxton_client.v1 import agent_pb2 as _agent_pb2
from caxton_client.v1 import http_message_pb2 as _http_message_pb2
from caxton_client.v1 import message_pb2 as _message_pb2
from caxton_client.v1 import rehearsal_pb2 as _rehearsal_pb2
from caxton_client.v1 import past_point_pb2 as _past_point_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class HistoryStepKind(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    HISTORY_STEP_KIND_UNSPECIFIED: _ClassVar[HistoryStepKind]
    HISTORY_STEP_KIND_TURN: _ClassVar[HistoryStepKind]
    HISTORY_STEP_KIND_FAILED: _ClassVar[HistoryStepKind]
    HISTORY_STEP_KIND_DEAD_LETTER: _ClassVar[HistoryStepKind]
    HISTORY_STEP_KIND_UPGRADE: _ClassVar[HistoryStepKind]
    HISTORY_STEP_KIND_CONTROL: _ClassVar[HistoryStepKind]
HISTORY_STEP_KIND_UNSPECIFIED: HistoryStepKind
HISTORY_STEP_KIND_TURN: HistoryStepKind
HISTORY_STEP_KIND_FAILED: HistoryStepKind
HISTORY_STEP_KIND_DEAD_LETTER: HistoryStepKind
HISTORY_STEP_KIND_UPGRADE: HistoryStepKind
HISTORY_STEP_KIND_CONTROL: HistoryStepKind

class HistoryReach(_message.Message):
    __slots__ = ("time_ms",)
    TIME_MS_FIELD_NUMBER: _ClassVar[int]
    time_ms: int
    def __init__(self, time_ms: _Optional[int] = ...) -> None: ...

class HistoryStep(_message.Message):
    __slots__ = ("kind", "turn", "at_ms", "version", "input", "response", "effects", "logs", "fuel", "open", "code", "reason", "attempts", "control", "replay_failure", "timer", "handler", "notice")
    KIND_FIELD_NUMBER: _ClassVar[int]
    TURN_FIELD_NUMBER: _ClassVar[int]
    AT_MS_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    INPUT_FIELD_NUMBER: _ClassVar[int]
    RESPONSE_FIELD_NUMBER: _ClassVar[int]
    EFFECTS_FIELD_NUMBER: _ClassVar[int]
    LOGS_FIELD_NUMBER: _ClassVar[int]
    FUEL_FIELD_NUMBER: _ClassVar[int]
    OPEN_FIELD_NUMBER: _ClassVar[int]
    CODE_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    ATTEMPTS_FIELD_NUMBER: _ClassVar[int]
    CONTROL_FIELD_NUMBER: _ClassVar[int]
    REPLAY_FAILURE_FIELD_NUMBER: _ClassVar[int]
    TIMER_FIELD_NUMBER: _ClassVar[int]
    HANDLER_FIELD_NUMBER: _ClassVar[int]
    NOTICE_FIELD_NUMBER: _ClassVar[int]
    kind: HistoryStepKind
    turn: int
    at_ms: int
    version: str
    input: _message_pb2.Message
    response: _http_message_pb2.HttpMessage
    effects: _containers.RepeatedCompositeFieldContainer[HistoryEffect]
    logs: _containers.RepeatedCompositeFieldContainer[HistoryLogLine]
    fuel: int
    open: bool
    code: str
    reason: str
    attempts: int
    control: str
    replay_failure: str
    timer: str
    handler: str
    notice: str
    def __init__(self, kind: _Optional[_Union[HistoryStepKind, str]] = ..., turn: _Optional[int] = ..., at_ms: _Optional[int] = ..., version: _Optional[str] = ..., input: _Optional[_Union[_message_pb2.Message, _Mapping]] = ..., response: _Optional[_Union[_http_message_pb2.HttpMessage, _Mapping]] = ..., effects: _Optional[_Iterable[_Union[HistoryEffect, _Mapping]]] = ..., logs: _Optional[_Iterable[_Union[HistoryLogLine, _Mapping]]] = ..., fuel: _Optional[int] = ..., open: _Optional[bool] = ..., code: _Optional[str] = ..., reason: _Optional[str] = ..., attempts: _Optional[int] = ..., control: _Optional[str] = ..., replay_failure: _Optional[str] = ..., timer: _Optional[str] = ..., handler: _Optional[str] = ..., notice: _Optional[str] = ...) -> None: ...

class HistoryEffect(_message.Message):
    __slots__ = ("kind", "name", "message", "request", "value", "delay_ms")
    KIND_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    MESSAGE_FIELD_NUMBER: _ClassVar[int]
    REQUEST_FIELD_NUMBER: _ClassVar[int]
    VALUE_FIELD_NUMBER: _ClassVar[int]
    DELAY_MS_FIELD_NUMBER: _ClassVar[int]
    kind: _message_pb2.TraceEffectKind
    name: str
    message: _message_pb2.Message
    request: _http_message_pb2.HttpMessage
    value: bytes
    delay_ms: float
    def __init__(self, kind: _Optional[_Union[_message_pb2.TraceEffectKind, str]] = ..., name: _Optional[str] = ..., message: _Optional[_Union[_message_pb2.Message, _Mapping]] = ..., request: _Optional[_Union[_http_message_pb2.HttpMessage, _Mapping]] = ..., value: _Optional[bytes] = ..., delay_ms: _Optional[float] = ...) -> None: ...

class HistoryLogLine(_message.Message):
    __slots__ = ("level", "text")
    LEVEL_FIELD_NUMBER: _ClassVar[int]
    TEXT_FIELD_NUMBER: _ClassVar[int]
    level: _agent_pb2.LogLevel
    text: str
    def __init__(self, level: _Optional[_Union[_agent_pb2.LogLevel, str]] = ..., text: _Optional[str] = ...) -> None: ...

class StreamActorHistoryRequest(_message.Message):
    __slots__ = ("address", "since", "until", "failed", "limit")
    ADDRESS_FIELD_NUMBER: _ClassVar[int]
    SINCE_FIELD_NUMBER: _ClassVar[int]
    UNTIL_FIELD_NUMBER: _ClassVar[int]
    FAILED_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    address: str
    since: _past_point_pb2.PastPoint
    until: _past_point_pb2.PastPoint
    failed: bool
    limit: int
    def __init__(self, address: _Optional[str] = ..., since: _Optional[_Union[_past_point_pb2.PastPoint, _Mapping]] = ..., until: _Optional[_Union[_past_point_pb2.PastPoint, _Mapping]] = ..., failed: _Optional[bool] = ..., limit: _Optional[int] = ...) -> None: ...

class StreamActorHistoryResponse(_message.Message):
    __slots__ = ("step", "progress", "end")
    STEP_FIELD_NUMBER: _ClassVar[int]
    PROGRESS_FIELD_NUMBER: _ClassVar[int]
    END_FIELD_NUMBER: _ClassVar[int]
    step: HistoryStep
    progress: HistoryProgress
    end: HistoryEnd
    def __init__(self, step: _Optional[_Union[HistoryStep, _Mapping]] = ..., progress: _Optional[_Union[HistoryProgress, _Mapping]] = ..., end: _Optional[_Union[HistoryEnd, _Mapping]] = ...) -> None: ...

class HistoryProgress(_message.Message):
    __slots__ = ("done", "total")
    DONE_FIELD_NUMBER: _ClassVar[int]
    TOTAL_FIELD_NUMBER: _ClassVar[int]
    done: int
    total: int
    def __init__(self, done: _Optional[int] = ..., total: _Optional[int] = ...) -> None: ...

class HistoryEnd(_message.Message):
    __slots__ = ("reach", "limited")
    REACH_FIELD_NUMBER: _ClassVar[int]
    LIMITED_FIELD_NUMBER: _ClassVar[int]
    reach: HistoryReach
    limited: bool
    def __init__(self, reach: _Optional[_Union[HistoryReach, _Mapping]] = ..., limited: _Optional[bool] = ...) -> None: ...

class GetPastActorRequest(_message.Message):
    __slots__ = ("address", "at", "with_previous")
    ADDRESS_FIELD_NUMBER: _ClassVar[int]
    AT_FIELD_NUMBER: _ClassVar[int]
    WITH_PREVIOUS_FIELD_NUMBER: _ClassVar[int]
    address: str
    at: _past_point_pb2.PastPoint
    with_previous: bool
    def __init__(self, address: _Optional[str] = ..., at: _Optional[_Union[_past_point_pb2.PastPoint, _Mapping]] = ..., with_previous: _Optional[bool] = ...) -> None: ...

class GetPastActorResponse(_message.Message):
    __slots__ = ("moment", "variables", "state", "timers", "open_handlers", "previous")
    MOMENT_FIELD_NUMBER: _ClassVar[int]
    VARIABLES_FIELD_NUMBER: _ClassVar[int]
    STATE_FIELD_NUMBER: _ClassVar[int]
    TIMERS_FIELD_NUMBER: _ClassVar[int]
    OPEN_HANDLERS_FIELD_NUMBER: _ClassVar[int]
    PREVIOUS_FIELD_NUMBER: _ClassVar[int]
    moment: ActorMoment
    variables: _containers.RepeatedCompositeFieldContainer[ActorVariable]
    state: _containers.RepeatedCompositeFieldContainer[PastStateEntry]
    timers: _containers.RepeatedCompositeFieldContainer[PastTimer]
    open_handlers: int
    previous: GetPastActorResponse
    def __init__(self, moment: _Optional[_Union[ActorMoment, _Mapping]] = ..., variables: _Optional[_Iterable[_Union[ActorVariable, _Mapping]]] = ..., state: _Optional[_Iterable[_Union[PastStateEntry, _Mapping]]] = ..., timers: _Optional[_Iterable[_Union[PastTimer, _Mapping]]] = ..., open_handlers: _Optional[int] = ..., previous: _Optional[_Union[GetPastActorResponse, _Mapping]] = ...) -> None: ...

class ActorMoment(_message.Message):
    __slots__ = ("address", "turn", "at_ms", "version", "reach")
    ADDRESS_FIELD_NUMBER: _ClassVar[int]
    TURN_FIELD_NUMBER: _ClassVar[int]
    AT_MS_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    REACH_FIELD_NUMBER: _ClassVar[int]
    address: str
    turn: int
    at_ms: int
    version: str
    reach: HistoryReach
    def __init__(self, address: _Optional[str] = ..., turn: _Optional[int] = ..., at_ms: _Optional[int] = ..., version: _Optional[str] = ..., reach: _Optional[_Union[HistoryReach, _Mapping]] = ...) -> None: ...

class ActorVariable(_message.Message):
    __slots__ = ("name", "value")
    NAME_FIELD_NUMBER: _ClassVar[int]
    VALUE_FIELD_NUMBER: _ClassVar[int]
    name: str
    value: ScriptValue
    def __init__(self, name: _Optional[str] = ..., value: _Optional[_Union[ScriptValue, _Mapping]] = ...) -> None: ...

class PastStateEntry(_message.Message):
    __slots__ = ("key", "value")
    KEY_FIELD_NUMBER: _ClassVar[int]
    VALUE_FIELD_NUMBER: _ClassVar[int]
    key: str
    value: bytes
    def __init__(self, key: _Optional[str] = ..., value: _Optional[bytes] = ...) -> None: ...

class PastTimer(_message.Message):
    __slots__ = ("id", "due_in_ms", "every_ms", "payload")
    ID_FIELD_NUMBER: _ClassVar[int]
    DUE_IN_MS_FIELD_NUMBER: _ClassVar[int]
    EVERY_MS_FIELD_NUMBER: _ClassVar[int]
    PAYLOAD_FIELD_NUMBER: _ClassVar[int]
    id: str
    due_in_ms: float
    every_ms: float
    payload: bytes
    def __init__(self, id: _Optional[str] = ..., due_in_ms: _Optional[float] = ..., every_ms: _Optional[float] = ..., payload: _Optional[bytes] = ...) -> None: ...

class ScriptValue(_message.Message):
    __slots__ = ("json", "code", "reason", "cut")
    JSON_FIELD_NUMBER: _ClassVar[int]
    CODE_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    CUT_FIELD_NUMBER: _ClassVar[int]
    json: str
    code: str
    reason: str
    cut: bool
    def __init__(self, json: _Optional[str] = ..., code: _Optional[str] = ..., reason: _Optional[str] = ..., cut: _Optional[bool] = ...) -> None: ...

class EvaluateActorRequest(_message.Message):
    __slots__ = ("address", "expression", "at")
    ADDRESS_FIELD_NUMBER: _ClassVar[int]
    EXPRESSION_FIELD_NUMBER: _ClassVar[int]
    AT_FIELD_NUMBER: _ClassVar[int]
    address: str
    expression: str
    at: _past_point_pb2.PastPoint
    def __init__(self, address: _Optional[str] = ..., expression: _Optional[str] = ..., at: _Optional[_Union[_past_point_pb2.PastPoint, _Mapping]] = ...) -> None: ...

class EvaluateActorResponse(_message.Message):
    __slots__ = ("moment", "value")
    MOMENT_FIELD_NUMBER: _ClassVar[int]
    VALUE_FIELD_NUMBER: _ClassVar[int]
    moment: ActorMoment
    value: ScriptValue
    def __init__(self, moment: _Optional[_Union[ActorMoment, _Mapping]] = ..., value: _Optional[_Union[ScriptValue, _Mapping]] = ...) -> None: ...

class ReplayActorRequest(_message.Message):
    __slots__ = ("address", "since", "to", "eval", "until")
    ADDRESS_FIELD_NUMBER: _ClassVar[int]
    SINCE_FIELD_NUMBER: _ClassVar[int]
    TO_FIELD_NUMBER: _ClassVar[int]
    EVAL_FIELD_NUMBER: _ClassVar[int]
    UNTIL_FIELD_NUMBER: _ClassVar[int]
    address: str
    since: _past_point_pb2.PastPoint
    to: _past_point_pb2.PastPoint
    eval: str
    until: str
    def __init__(self, address: _Optional[str] = ..., since: _Optional[_Union[_past_point_pb2.PastPoint, _Mapping]] = ..., to: _Optional[_Union[_past_point_pb2.PastPoint, _Mapping]] = ..., eval: _Optional[str] = ..., until: _Optional[str] = ...) -> None: ...

class ReplayActorResponse(_message.Message):
    __slots__ = ("value", "progress", "end")
    VALUE_FIELD_NUMBER: _ClassVar[int]
    PROGRESS_FIELD_NUMBER: _ClassVar[int]
    END_FIELD_NUMBER: _ClassVar[int]
    value: ReplayValue
    progress: HistoryProgress
    end: ReplayEnd
    def __init__(self, value: _Optional[_Union[ReplayValue, _Mapping]] = ..., progress: _Optional[_Union[HistoryProgress, _Mapping]] = ..., end: _Optional[_Union[ReplayEnd, _Mapping]] = ...) -> None: ...

class ReplayValue(_message.Message):
    __slots__ = ("step", "value")
    STEP_FIELD_NUMBER: _ClassVar[int]
    VALUE_FIELD_NUMBER: _ClassVar[int]
    step: HistoryStep
    value: ScriptValue
    def __init__(self, step: _Optional[_Union[HistoryStep, _Mapping]] = ..., value: _Optional[_Union[ScriptValue, _Mapping]] = ...) -> None: ...

class ReplayEnd(_message.Message):
    __slots__ = ("reach", "start_turn", "last_turn", "found", "true_at_start", "evaluated", "failed", "first_failure", "failed_versions")
    REACH_FIELD_NUMBER: _ClassVar[int]
    START_TURN_FIELD_NUMBER: _ClassVar[int]
    LAST_TURN_FIELD_NUMBER: _ClassVar[int]
    FOUND_FIELD_NUMBER: _ClassVar[int]
    TRUE_AT_START_FIELD_NUMBER: _ClassVar[int]
    EVALUATED_FIELD_NUMBER: _ClassVar[int]
    FAILED_FIELD_NUMBER: _ClassVar[int]
    FIRST_FAILURE_FIELD_NUMBER: _ClassVar[int]
    FAILED_VERSIONS_FIELD_NUMBER: _ClassVar[int]
    reach: HistoryReach
    start_turn: int
    last_turn: int
    found: HistoryStep
    true_at_start: bool
    evaluated: int
    failed: int
    first_failure: ScriptValue
    failed_versions: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, reach: _Optional[_Union[HistoryReach, _Mapping]] = ..., start_turn: _Optional[int] = ..., last_turn: _Optional[int] = ..., found: _Optional[_Union[HistoryStep, _Mapping]] = ..., true_at_start: _Optional[bool] = ..., evaluated: _Optional[int] = ..., failed: _Optional[int] = ..., first_failure: _Optional[_Union[ScriptValue, _Mapping]] = ..., failed_versions: _Optional[_Iterable[str]] = ...) -> None: ...

class FindActorsRequest(_message.Message):
    __slots__ = ("namespace", "agent", "where", "select", "limit")
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    AGENT_FIELD_NUMBER: _ClassVar[int]
    WHERE_FIELD_NUMBER: _ClassVar[int]
    SELECT_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    namespace: str
    agent: str
    where: str
    select: str
    limit: int
    def __init__(self, namespace: _Optional[str] = ..., agent: _Optional[str] = ..., where: _Optional[str] = ..., select: _Optional[str] = ..., limit: _Optional[int] = ...) -> None: ...

class FindActorsResponse(_message.Message):
    __slots__ = ("actor", "progress", "end")
    ACTOR_FIELD_NUMBER: _ClassVar[int]
    PROGRESS_FIELD_NUMBER: _ClassVar[int]
    END_FIELD_NUMBER: _ClassVar[int]
    actor: FoundActor
    progress: HistoryProgress
    end: FindEnd
    def __init__(self, actor: _Optional[_Union[FoundActor, _Mapping]] = ..., progress: _Optional[_Union[HistoryProgress, _Mapping]] = ..., end: _Optional[_Union[FindEnd, _Mapping]] = ...) -> None: ...

class FoundActor(_message.Message):
    __slots__ = ("address", "value")
    ADDRESS_FIELD_NUMBER: _ClassVar[int]
    VALUE_FIELD_NUMBER: _ClassVar[int]
    address: str
    value: ScriptValue
    def __init__(self, address: _Optional[str] = ..., value: _Optional[_Union[ScriptValue, _Mapping]] = ...) -> None: ...

class FindEnd(_message.Message):
    __slots__ = ("searched", "found", "failed", "first_failure", "limited", "failed_versions")
    SEARCHED_FIELD_NUMBER: _ClassVar[int]
    FOUND_FIELD_NUMBER: _ClassVar[int]
    FAILED_FIELD_NUMBER: _ClassVar[int]
    FIRST_FAILURE_FIELD_NUMBER: _ClassVar[int]
    LIMITED_FIELD_NUMBER: _ClassVar[int]
    FAILED_VERSIONS_FIELD_NUMBER: _ClassVar[int]
    searched: int
    found: int
    failed: int
    first_failure: FoundActor
    limited: bool
    failed_versions: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, searched: _Optional[int] = ..., found: _Optional[int] = ..., failed: _Optional[int] = ..., first_failure: _Optional[_Union[FoundActor, _Mapping]] = ..., limited: _Optional[bool] = ..., failed_versions: _Optional[_Iterable[str]] = ...) -> None: ...

class RehearseAgentRequest(_message.Message):
    __slots__ = ("manifest", "module", "bundle", "reset_memory", "address", "since", "to", "actors_max", "turns_max")
    MANIFEST_FIELD_NUMBER: _ClassVar[int]
    MODULE_FIELD_NUMBER: _ClassVar[int]
    BUNDLE_FIELD_NUMBER: _ClassVar[int]
    RESET_MEMORY_FIELD_NUMBER: _ClassVar[int]
    ADDRESS_FIELD_NUMBER: _ClassVar[int]
    SINCE_FIELD_NUMBER: _ClassVar[int]
    TO_FIELD_NUMBER: _ClassVar[int]
    ACTORS_MAX_FIELD_NUMBER: _ClassVar[int]
    TURNS_MAX_FIELD_NUMBER: _ClassVar[int]
    manifest: str
    module: bytes
    bundle: _agent_pb2.SourceBundle
    reset_memory: bool
    address: str
    since: _past_point_pb2.PastPoint
    to: _past_point_pb2.PastPoint
    actors_max: int
    turns_max: int
    def __init__(self, manifest: _Optional[str] = ..., module: _Optional[bytes] = ..., bundle: _Optional[_Union[_agent_pb2.SourceBundle, _Mapping]] = ..., reset_memory: _Optional[bool] = ..., address: _Optional[str] = ..., since: _Optional[_Union[_past_point_pb2.PastPoint, _Mapping]] = ..., to: _Optional[_Union[_past_point_pb2.PastPoint, _Mapping]] = ..., actors_max: _Optional[int] = ..., turns_max: _Optional[int] = ...) -> None: ...

class RehearseAgentResponse(_message.Message):
    __slots__ = ("report",)
    REPORT_FIELD_NUMBER: _ClassVar[int]
    report: _rehearsal_pb2.RehearsalReport
    def __init__(self, report: _Optional[_Union[_rehearsal_pb2.RehearsalReport, _Mapping]] = ...) -> None: ...

class ExportActorRequest(_message.Message):
    __slots__ = ("address", "since", "to", "at")
    ADDRESS_FIELD_NUMBER: _ClassVar[int]
    SINCE_FIELD_NUMBER: _ClassVar[int]
    TO_FIELD_NUMBER: _ClassVar[int]
    AT_FIELD_NUMBER: _ClassVar[int]
    address: str
    since: _past_point_pb2.PastPoint
    to: _past_point_pb2.PastPoint
    at: _past_point_pb2.PastPoint
    def __init__(self, address: _Optional[str] = ..., since: _Optional[_Union[_past_point_pb2.PastPoint, _Mapping]] = ..., to: _Optional[_Union[_past_point_pb2.PastPoint, _Mapping]] = ..., at: _Optional[_Union[_past_point_pb2.PastPoint, _Mapping]] = ...) -> None: ...

class ExportActorResponse(_message.Message):
    __slots__ = ("text", "turns", "failures", "turns_left_out", "lacks_memory", "reach_ms")
    TEXT_FIELD_NUMBER: _ClassVar[int]
    TURNS_FIELD_NUMBER: _ClassVar[int]
    FAILURES_FIELD_NUMBER: _ClassVar[int]
    TURNS_LEFT_OUT_FIELD_NUMBER: _ClassVar[int]
    LACKS_MEMORY_FIELD_NUMBER: _ClassVar[int]
    REACH_MS_FIELD_NUMBER: _ClassVar[int]
    text: str
    turns: int
    failures: int
    turns_left_out: int
    lacks_memory: bool
    reach_ms: int
    def __init__(self, text: _Optional[str] = ..., turns: _Optional[int] = ..., failures: _Optional[int] = ..., turns_left_out: _Optional[int] = ..., lacks_memory: _Optional[bool] = ..., reach_ms: _Optional[int] = ...) -> None: ...
