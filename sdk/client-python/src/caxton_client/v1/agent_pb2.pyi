from caxton_client.v1 import error_pb2 as _error_pb2
from caxton_client.v1 import quota_pb2 as _quota_pb2
from caxton_client.v1 import rehearsal_pb2 as _rehearsal_pb2
from caxton_client.v1 import release_pb2 as _release_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class DeployStageName(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    DEPLOY_STAGE_NAME_UNSPECIFIED: _ClassVar[DeployStageName]
    DEPLOY_STAGE_NAME_STATIC: _ClassVar[DeployStageName]
    DEPLOY_STAGE_NAME_SANDBOX: _ClassVar[DeployStageName]
    DEPLOY_STAGE_NAME_CONTRACT: _ClassVar[DeployStageName]
    DEPLOY_STAGE_NAME_RESOURCES: _ClassVar[DeployStageName]

class AgentStatus(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    AGENT_STATUS_UNSPECIFIED: _ClassVar[AgentStatus]
    AGENT_STATUS_RUNNING: _ClassVar[AgentStatus]
    AGENT_STATUS_SUSPENDED: _ClassVar[AgentStatus]

class OutdatedReason(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    OUTDATED_REASON_UNSPECIFIED: _ClassVar[OutdatedReason]
    OUTDATED_REASON_IDLE: _ClassVar[OutdatedReason]
    OUTDATED_REASON_OPEN_HANDLER: _ClassVar[OutdatedReason]
    OUTDATED_REASON_TIMERS: _ClassVar[OutdatedReason]
    OUTDATED_REASON_UPGRADE_FAILED: _ClassVar[OutdatedReason]
    OUTDATED_REASON_QUARANTINED: _ClassVar[OutdatedReason]
    OUTDATED_REASON_SUSPENDED: _ClassVar[OutdatedReason]
    OUTDATED_REASON_PINNED: _ClassVar[OutdatedReason]

class LogLevel(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    LOG_LEVEL_UNSPECIFIED: _ClassVar[LogLevel]
    LOG_LEVEL_DEBUG: _ClassVar[LogLevel]
    LOG_LEVEL_INFO: _ClassVar[LogLevel]
    LOG_LEVEL_WARN: _ClassVar[LogLevel]
    LOG_LEVEL_ERROR: _ClassVar[LogLevel]
DEPLOY_STAGE_NAME_UNSPECIFIED: DeployStageName
DEPLOY_STAGE_NAME_STATIC: DeployStageName
DEPLOY_STAGE_NAME_SANDBOX: DeployStageName
DEPLOY_STAGE_NAME_CONTRACT: DeployStageName
DEPLOY_STAGE_NAME_RESOURCES: DeployStageName
AGENT_STATUS_UNSPECIFIED: AgentStatus
AGENT_STATUS_RUNNING: AgentStatus
AGENT_STATUS_SUSPENDED: AgentStatus
OUTDATED_REASON_UNSPECIFIED: OutdatedReason
OUTDATED_REASON_IDLE: OutdatedReason
OUTDATED_REASON_OPEN_HANDLER: OutdatedReason
OUTDATED_REASON_TIMERS: OutdatedReason
OUTDATED_REASON_UPGRADE_FAILED: OutdatedReason
OUTDATED_REASON_QUARANTINED: OutdatedReason
OUTDATED_REASON_SUSPENDED: OutdatedReason
OUTDATED_REASON_PINNED: OutdatedReason
LOG_LEVEL_UNSPECIFIED: LogLevel
LOG_LEVEL_DEBUG: LogLevel
LOG_LEVEL_INFO: LogLevel
LOG_LEVEL_WARN: LogLevel
LOG_LEVEL_ERROR: LogLevel

class DeployAgentRequest(_message.Message):
    __slots__ = ("manifest", "module", "bundle", "reset_memory", "dry_run", "again", "origin", "assumed_namespace")
    MANIFEST_FIELD_NUMBER: _ClassVar[int]
    MODULE_FIELD_NUMBER: _ClassVar[int]
    BUNDLE_FIELD_NUMBER: _ClassVar[int]
    RESET_MEMORY_FIELD_NUMBER: _ClassVar[int]
    DRY_RUN_FIELD_NUMBER: _ClassVar[int]
    AGAIN_FIELD_NUMBER: _ClassVar[int]
    ORIGIN_FIELD_NUMBER: _ClassVar[int]
    ASSUMED_NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    manifest: str
    module: bytes
    bundle: SourceBundle
    reset_memory: bool
    dry_run: bool
    again: bool
    origin: str
    assumed_namespace: str
    def __init__(self, manifest: _Optional[str] = ..., module: _Optional[bytes] = ..., bundle: _Optional[_Union[SourceBundle, _Mapping]] = ..., reset_memory: _Optional[bool] = ..., dry_run: _Optional[bool] = ..., again: _Optional[bool] = ..., origin: _Optional[str] = ..., assumed_namespace: _Optional[str] = ...) -> None: ...

class SourceBundle(_message.Message):
    __slots__ = ("language", "files", "own_files", "data_files")
    class FilesEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: str
        def __init__(self, key: _Optional[str] = ..., value: _Optional[str] = ...) -> None: ...
    LANGUAGE_FIELD_NUMBER: _ClassVar[int]
    FILES_FIELD_NUMBER: _ClassVar[int]
    OWN_FILES_FIELD_NUMBER: _ClassVar[int]
    DATA_FILES_FIELD_NUMBER: _ClassVar[int]
    language: str
    files: _containers.ScalarMap[str, str]
    own_files: FileList
    data_files: FileContents
    def __init__(self, language: _Optional[str] = ..., files: _Optional[_Mapping[str, str]] = ..., own_files: _Optional[_Union[FileList, _Mapping]] = ..., data_files: _Optional[_Union[FileContents, _Mapping]] = ...) -> None: ...

class FileContents(_message.Message):
    __slots__ = ("files",)
    class FilesEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: bytes
        def __init__(self, key: _Optional[str] = ..., value: _Optional[bytes] = ...) -> None: ...
    FILES_FIELD_NUMBER: _ClassVar[int]
    files: _containers.ScalarMap[str, bytes]
    def __init__(self, files: _Optional[_Mapping[str, bytes]] = ...) -> None: ...

class FileList(_message.Message):
    __slots__ = ("paths",)
    PATHS_FIELD_NUMBER: _ClassVar[int]
    paths: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, paths: _Optional[_Iterable[str]] = ...) -> None: ...

class DeployAgentResponse(_message.Message):
    __slots__ = ("agent", "changed", "stages", "actors_with_open_handlers", "actors_with_timers", "messages_ended", "warnings", "upgrade", "rollout", "differences", "url", "rehearsal")
    AGENT_FIELD_NUMBER: _ClassVar[int]
    CHANGED_FIELD_NUMBER: _ClassVar[int]
    STAGES_FIELD_NUMBER: _ClassVar[int]
    ACTORS_WITH_OPEN_HANDLERS_FIELD_NUMBER: _ClassVar[int]
    ACTORS_WITH_TIMERS_FIELD_NUMBER: _ClassVar[int]
    MESSAGES_ENDED_FIELD_NUMBER: _ClassVar[int]
    WARNINGS_FIELD_NUMBER: _ClassVar[int]
    UPGRADE_FIELD_NUMBER: _ClassVar[int]
    ROLLOUT_FIELD_NUMBER: _ClassVar[int]
    DIFFERENCES_FIELD_NUMBER: _ClassVar[int]
    URL_FIELD_NUMBER: _ClassVar[int]
    REHEARSAL_FIELD_NUMBER: _ClassVar[int]
    agent: Agent
    changed: bool
    stages: _containers.RepeatedCompositeFieldContainer[DeployStage]
    actors_with_open_handlers: int
    actors_with_timers: int
    messages_ended: int
    warnings: _containers.RepeatedCompositeFieldContainer[_error_pb2.Finding]
    upgrade: UpgradePreview
    rollout: _release_pb2.Rollout
    differences: _containers.RepeatedCompositeFieldContainer[Difference]
    url: str
    rehearsal: _rehearsal_pb2.RehearsalReport
    def __init__(self, agent: _Optional[_Union[Agent, _Mapping]] = ..., changed: _Optional[bool] = ..., stages: _Optional[_Iterable[_Union[DeployStage, _Mapping]]] = ..., actors_with_open_handlers: _Optional[int] = ..., actors_with_timers: _Optional[int] = ..., messages_ended: _Optional[int] = ..., warnings: _Optional[_Iterable[_Union[_error_pb2.Finding, _Mapping]]] = ..., upgrade: _Optional[_Union[UpgradePreview, _Mapping]] = ..., rollout: _Optional[_Union[_release_pb2.Rollout, _Mapping]] = ..., differences: _Optional[_Iterable[_Union[Difference, _Mapping]]] = ..., url: _Optional[str] = ..., rehearsal: _Optional[_Union[_rehearsal_pb2.RehearsalReport, _Mapping]] = ...) -> None: ...

class Difference(_message.Message):
    __slots__ = ("name", "before", "after")
    NAME_FIELD_NUMBER: _ClassVar[int]
    BEFORE_FIELD_NUMBER: _ClassVar[int]
    AFTER_FIELD_NUMBER: _ClassVar[int]
    name: str
    before: str
    after: str
    def __init__(self, name: _Optional[str] = ..., before: _Optional[str] = ..., after: _Optional[str] = ...) -> None: ...

class UpgradePreview(_message.Message):
    __slots__ = ("actors_tried", "keeps_memory", "kept", "added", "gone", "migrations", "notes")
    ACTORS_TRIED_FIELD_NUMBER: _ClassVar[int]
    KEEPS_MEMORY_FIELD_NUMBER: _ClassVar[int]
    KEPT_FIELD_NUMBER: _ClassVar[int]
    ADDED_FIELD_NUMBER: _ClassVar[int]
    GONE_FIELD_NUMBER: _ClassVar[int]
    MIGRATIONS_FIELD_NUMBER: _ClassVar[int]
    NOTES_FIELD_NUMBER: _ClassVar[int]
    actors_tried: int
    keeps_memory: bool
    kept: _containers.RepeatedScalarFieldContainer[str]
    added: _containers.RepeatedScalarFieldContainer[str]
    gone: _containers.RepeatedScalarFieldContainer[str]
    migrations: _containers.RepeatedScalarFieldContainer[str]
    notes: _containers.RepeatedCompositeFieldContainer[UpgradeNote]
    def __init__(self, actors_tried: _Optional[int] = ..., keeps_memory: _Optional[bool] = ..., kept: _Optional[_Iterable[str]] = ..., added: _Optional[_Iterable[str]] = ..., gone: _Optional[_Iterable[str]] = ..., migrations: _Optional[_Iterable[str]] = ..., notes: _Optional[_Iterable[_Union[UpgradeNote, _Mapping]]] = ...) -> None: ...

class UpgradeNote(_message.Message):
    __slots__ = ("name", "text")
    NAME_FIELD_NUMBER: _ClassVar[int]
    TEXT_FIELD_NUMBER: _ClassVar[int]
    name: str
    text: str
    def __init__(self, name: _Optional[str] = ..., text: _Optional[str] = ...) -> None: ...

class DeployStage(_message.Message):
    __slots__ = ("stage", "passed", "duration_ms", "findings", "facts")
    class FactsEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: str
        def __init__(self, key: _Optional[str] = ..., value: _Optional[str] = ...) -> None: ...
    STAGE_FIELD_NUMBER: _ClassVar[int]
    PASSED_FIELD_NUMBER: _ClassVar[int]
    DURATION_MS_FIELD_NUMBER: _ClassVar[int]
    FINDINGS_FIELD_NUMBER: _ClassVar[int]
    FACTS_FIELD_NUMBER: _ClassVar[int]
    stage: DeployStageName
    passed: bool
    duration_ms: float
    findings: _containers.RepeatedCompositeFieldContainer[_error_pb2.Finding]
    facts: _containers.ScalarMap[str, str]
    def __init__(self, stage: _Optional[_Union[DeployStageName, str]] = ..., passed: _Optional[bool] = ..., duration_ms: _Optional[float] = ..., findings: _Optional[_Iterable[_Union[_error_pb2.Finding, _Mapping]]] = ..., facts: _Optional[_Mapping[str, str]] = ...) -> None: ...

class Agent(_message.Message):
    __slots__ = ("namespace", "name", "version", "status", "reason", "deployed_at_ms", "language", "module_bytes", "manifest", "actors", "messages_handled", "messages_failed", "outdated_actors", "canary_version", "origin")
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    STATUS_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    DEPLOYED_AT_MS_FIELD_NUMBER: _ClassVar[int]
    LANGUAGE_FIELD_NUMBER: _ClassVar[int]
    MODULE_BYTES_FIELD_NUMBER: _ClassVar[int]
    MANIFEST_FIELD_NUMBER: _ClassVar[int]
    ACTORS_FIELD_NUMBER: _ClassVar[int]
    MESSAGES_HANDLED_FIELD_NUMBER: _ClassVar[int]
    MESSAGES_FAILED_FIELD_NUMBER: _ClassVar[int]
    OUTDATED_ACTORS_FIELD_NUMBER: _ClassVar[int]
    CANARY_VERSION_FIELD_NUMBER: _ClassVar[int]
    ORIGIN_FIELD_NUMBER: _ClassVar[int]
    namespace: str
    name: str
    version: str
    status: AgentStatus
    reason: str
    deployed_at_ms: int
    language: str
    module_bytes: int
    manifest: Manifest
    actors: int
    messages_handled: int
    messages_failed: int
    outdated_actors: _containers.RepeatedCompositeFieldContainer[OutdatedActors]
    canary_version: str
    origin: str
    def __init__(self, namespace: _Optional[str] = ..., name: _Optional[str] = ..., version: _Optional[str] = ..., status: _Optional[_Union[AgentStatus, str]] = ..., reason: _Optional[str] = ..., deployed_at_ms: _Optional[int] = ..., language: _Optional[str] = ..., module_bytes: _Optional[int] = ..., manifest: _Optional[_Union[Manifest, _Mapping]] = ..., actors: _Optional[int] = ..., messages_handled: _Optional[int] = ..., messages_failed: _Optional[int] = ..., outdated_actors: _Optional[_Iterable[_Union[OutdatedActors, _Mapping]]] = ..., canary_version: _Optional[str] = ..., origin: _Optional[str] = ...) -> None: ...

class OutdatedActors(_message.Message):
    __slots__ = ("version", "reason", "actors", "examples")
    VERSION_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    ACTORS_FIELD_NUMBER: _ClassVar[int]
    EXAMPLES_FIELD_NUMBER: _ClassVar[int]
    version: str
    reason: OutdatedReason
    actors: int
    examples: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, version: _Optional[str] = ..., reason: _Optional[_Union[OutdatedReason, str]] = ..., actors: _Optional[int] = ..., examples: _Optional[_Iterable[str]] = ...) -> None: ...

class Manifest(_message.Message):
    __slots__ = ("description", "durability", "reentrant", "limits", "attempts_max", "backoff", "supervision", "config", "flags", "subscribe", "publish", "egress", "schedules", "http", "tools")
    class LimitsEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: float
        def __init__(self, key: _Optional[str] = ..., value: _Optional[float] = ...) -> None: ...
    class ConfigEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: str
        def __init__(self, key: _Optional[str] = ..., value: _Optional[str] = ...) -> None: ...
    class FlagsEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: bool
        def __init__(self, key: _Optional[str] = ..., value: _Optional[bool] = ...) -> None: ...
    DESCRIPTION_FIELD_NUMBER: _ClassVar[int]
    DURABILITY_FIELD_NUMBER: _ClassVar[int]
    REENTRANT_FIELD_NUMBER: _ClassVar[int]
    LIMITS_FIELD_NUMBER: _ClassVar[int]
    ATTEMPTS_MAX_FIELD_NUMBER: _ClassVar[int]
    BACKOFF_FIELD_NUMBER: _ClassVar[int]
    SUPERVISION_FIELD_NUMBER: _ClassVar[int]
    CONFIG_FIELD_NUMBER: _ClassVar[int]
    FLAGS_FIELD_NUMBER: _ClassVar[int]
    SUBSCRIBE_FIELD_NUMBER: _ClassVar[int]
    PUBLISH_FIELD_NUMBER: _ClassVar[int]
    EGRESS_FIELD_NUMBER: _ClassVar[int]
    SCHEDULES_FIELD_NUMBER: _ClassVar[int]
    HTTP_FIELD_NUMBER: _ClassVar[int]
    TOOLS_FIELD_NUMBER: _ClassVar[int]
    description: str
    durability: str
    reentrant: bool
    limits: _containers.ScalarMap[str, float]
    attempts_max: int
    backoff: Backoff
    supervision: Supervision
    config: _containers.ScalarMap[str, str]
    flags: _containers.ScalarMap[str, bool]
    subscribe: _containers.RepeatedScalarFieldContainer[str]
    publish: _containers.RepeatedScalarFieldContainer[str]
    egress: _containers.RepeatedCompositeFieldContainer[EgressRule]
    schedules: _containers.RepeatedScalarFieldContainer[str]
    http: _containers.RepeatedCompositeFieldContainer[HttpRoute]
    tools: _containers.RepeatedCompositeFieldContainer[Tool]
    def __init__(self, description: _Optional[str] = ..., durability: _Optional[str] = ..., reentrant: _Optional[bool] = ..., limits: _Optional[_Mapping[str, float]] = ..., attempts_max: _Optional[int] = ..., backoff: _Optional[_Union[Backoff, _Mapping]] = ..., supervision: _Optional[_Union[Supervision, _Mapping]] = ..., config: _Optional[_Mapping[str, str]] = ..., flags: _Optional[_Mapping[str, bool]] = ..., subscribe: _Optional[_Iterable[str]] = ..., publish: _Optional[_Iterable[str]] = ..., egress: _Optional[_Iterable[_Union[EgressRule, _Mapping]]] = ..., schedules: _Optional[_Iterable[str]] = ..., http: _Optional[_Iterable[_Union[HttpRoute, _Mapping]]] = ..., tools: _Optional[_Iterable[_Union[Tool, _Mapping]]] = ...) -> None: ...

class HttpRoute(_message.Message):
    __slots__ = ("method", "path", "key", "public", "signature_scheme", "id_header", "body_bytes_max", "timeout_ms", "requests_max", "users", "issuers", "origins", "stream_ms", "ends_with_caller", "sockets", "cancellable")
    METHOD_FIELD_NUMBER: _ClassVar[int]
    PATH_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    PUBLIC_FIELD_NUMBER: _ClassVar[int]
    SIGNATURE_SCHEME_FIELD_NUMBER: _ClassVar[int]
    ID_HEADER_FIELD_NUMBER: _ClassVar[int]
    BODY_BYTES_MAX_FIELD_NUMBER: _ClassVar[int]
    TIMEOUT_MS_FIELD_NUMBER: _ClassVar[int]
    REQUESTS_MAX_FIELD_NUMBER: _ClassVar[int]
    USERS_FIELD_NUMBER: _ClassVar[int]
    ISSUERS_FIELD_NUMBER: _ClassVar[int]
    ORIGINS_FIELD_NUMBER: _ClassVar[int]
    STREAM_MS_FIELD_NUMBER: _ClassVar[int]
    ENDS_WITH_CALLER_FIELD_NUMBER: _ClassVar[int]
    SOCKETS_FIELD_NUMBER: _ClassVar[int]
    CANCELLABLE_FIELD_NUMBER: _ClassVar[int]
    method: str
    path: str
    key: str
    public: bool
    signature_scheme: str
    id_header: str
    body_bytes_max: int
    timeout_ms: int
    requests_max: int
    users: bool
    issuers: _containers.RepeatedScalarFieldContainer[str]
    origins: _containers.RepeatedScalarFieldContainer[str]
    stream_ms: int
    ends_with_caller: bool
    sockets: SocketLimits
    cancellable: bool
    def __init__(self, method: _Optional[str] = ..., path: _Optional[str] = ..., key: _Optional[str] = ..., public: _Optional[bool] = ..., signature_scheme: _Optional[str] = ..., id_header: _Optional[str] = ..., body_bytes_max: _Optional[int] = ..., timeout_ms: _Optional[int] = ..., requests_max: _Optional[int] = ..., users: _Optional[bool] = ..., issuers: _Optional[_Iterable[str]] = ..., origins: _Optional[_Iterable[str]] = ..., stream_ms: _Optional[int] = ..., ends_with_caller: _Optional[bool] = ..., sockets: _Optional[_Union[SocketLimits, _Mapping]] = ..., cancellable: _Optional[bool] = ...) -> None: ...

class SocketLimits(_message.Message):
    __slots__ = ("max", "messages_per_second", "unread_bytes_max", "resume_ms")
    MAX_FIELD_NUMBER: _ClassVar[int]
    MESSAGES_PER_SECOND_FIELD_NUMBER: _ClassVar[int]
    UNREAD_BYTES_MAX_FIELD_NUMBER: _ClassVar[int]
    RESUME_MS_FIELD_NUMBER: _ClassVar[int]
    max: int
    messages_per_second: int
    unread_bytes_max: int
    resume_ms: int
    def __init__(self, max: _Optional[int] = ..., messages_per_second: _Optional[int] = ..., unread_bytes_max: _Optional[int] = ..., resume_ms: _Optional[int] = ...) -> None: ...

class EgressRule(_message.Message):
    __slots__ = ("host", "methods", "paths", "headers", "idempotent", "calls_per_minute_max", "model_tokens_per_minute_max")
    class HeadersEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: str
        def __init__(self, key: _Optional[str] = ..., value: _Optional[str] = ...) -> None: ...
    HOST_FIELD_NUMBER: _ClassVar[int]
    METHODS_FIELD_NUMBER: _ClassVar[int]
    PATHS_FIELD_NUMBER: _ClassVar[int]
    HEADERS_FIELD_NUMBER: _ClassVar[int]
    IDEMPOTENT_FIELD_NUMBER: _ClassVar[int]
    CALLS_PER_MINUTE_MAX_FIELD_NUMBER: _ClassVar[int]
    MODEL_TOKENS_PER_MINUTE_MAX_FIELD_NUMBER: _ClassVar[int]
    host: str
    methods: _containers.RepeatedScalarFieldContainer[str]
    paths: _containers.RepeatedScalarFieldContainer[str]
    headers: _containers.ScalarMap[str, str]
    idempotent: bool
    calls_per_minute_max: int
    model_tokens_per_minute_max: int
    def __init__(self, host: _Optional[str] = ..., methods: _Optional[_Iterable[str]] = ..., paths: _Optional[_Iterable[str]] = ..., headers: _Optional[_Mapping[str, str]] = ..., idempotent: _Optional[bool] = ..., calls_per_minute_max: _Optional[int] = ..., model_tokens_per_minute_max: _Optional[int] = ...) -> None: ...

class Tool(_message.Message):
    __slots__ = ("name", "description", "input", "key", "content", "cancellable")
    NAME_FIELD_NUMBER: _ClassVar[int]
    DESCRIPTION_FIELD_NUMBER: _ClassVar[int]
    INPUT_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    CONTENT_FIELD_NUMBER: _ClassVar[int]
    CANCELLABLE_FIELD_NUMBER: _ClassVar[int]
    name: str
    description: str
    input: str
    key: str
    content: str
    cancellable: bool
    def __init__(self, name: _Optional[str] = ..., description: _Optional[str] = ..., input: _Optional[str] = ..., key: _Optional[str] = ..., content: _Optional[str] = ..., cancellable: _Optional[bool] = ...) -> None: ...

class Backoff(_message.Message):
    __slots__ = ("initial_ms", "max_ms", "factor")
    INITIAL_MS_FIELD_NUMBER: _ClassVar[int]
    MAX_MS_FIELD_NUMBER: _ClassVar[int]
    FACTOR_FIELD_NUMBER: _ClassVar[int]
    initial_ms: int
    max_ms: int
    factor: float
    def __init__(self, initial_ms: _Optional[int] = ..., max_ms: _Optional[int] = ..., factor: _Optional[float] = ...) -> None: ...

class Supervision(_message.Message):
    __slots__ = ("restarts_max", "window_ms", "groups")
    RESTARTS_MAX_FIELD_NUMBER: _ClassVar[int]
    WINDOW_MS_FIELD_NUMBER: _ClassVar[int]
    GROUPS_FIELD_NUMBER: _ClassVar[int]
    restarts_max: int
    window_ms: int
    groups: _containers.RepeatedCompositeFieldContainer[SupervisionGroup]
    def __init__(self, restarts_max: _Optional[int] = ..., window_ms: _Optional[int] = ..., groups: _Optional[_Iterable[_Union[SupervisionGroup, _Mapping]]] = ...) -> None: ...

class SupervisionGroup(_message.Message):
    __slots__ = ("name", "strategy", "members")
    NAME_FIELD_NUMBER: _ClassVar[int]
    STRATEGY_FIELD_NUMBER: _ClassVar[int]
    MEMBERS_FIELD_NUMBER: _ClassVar[int]
    name: str
    strategy: str
    members: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, name: _Optional[str] = ..., strategy: _Optional[str] = ..., members: _Optional[_Iterable[str]] = ...) -> None: ...

class ListAgentsRequest(_message.Message):
    __slots__ = ("namespace",)
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    namespace: str
    def __init__(self, namespace: _Optional[str] = ...) -> None: ...

class ListAgentsResponse(_message.Message):
    __slots__ = ("agents",)
    AGENTS_FIELD_NUMBER: _ClassVar[int]
    agents: _containers.RepeatedCompositeFieldContainer[Agent]
    def __init__(self, agents: _Optional[_Iterable[_Union[Agent, _Mapping]]] = ...) -> None: ...

class GetActivityRequest(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class GetActivityResponse(_message.Message):
    __slots__ = ("agents", "dead_letters", "latency_bounds_seconds", "partitions_missing")
    class DeadLettersEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: int
        def __init__(self, key: _Optional[str] = ..., value: _Optional[int] = ...) -> None: ...
    AGENTS_FIELD_NUMBER: _ClassVar[int]
    DEAD_LETTERS_FIELD_NUMBER: _ClassVar[int]
    LATENCY_BOUNDS_SECONDS_FIELD_NUMBER: _ClassVar[int]
    PARTITIONS_MISSING_FIELD_NUMBER: _ClassVar[int]
    agents: _containers.RepeatedCompositeFieldContainer[AgentActivity]
    dead_letters: _containers.ScalarMap[str, int]
    latency_bounds_seconds: _containers.RepeatedScalarFieldContainer[float]
    partitions_missing: int
    def __init__(self, agents: _Optional[_Iterable[_Union[AgentActivity, _Mapping]]] = ..., dead_letters: _Optional[_Mapping[str, int]] = ..., latency_bounds_seconds: _Optional[_Iterable[float]] = ..., partitions_missing: _Optional[int] = ...) -> None: ...

class AgentActivity(_message.Message):
    __slots__ = ("namespace", "name", "version", "suspended", "rollout", "actors", "quarantined_actors", "failed_upgrades", "memory_bytes", "messages_handled", "messages_failed", "latency_counts", "sent", "rollout_started_at_ms", "actors_near_memory_limit")
    class SentEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: float
        def __init__(self, key: _Optional[str] = ..., value: _Optional[float] = ...) -> None: ...
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    SUSPENDED_FIELD_NUMBER: _ClassVar[int]
    ROLLOUT_FIELD_NUMBER: _ClassVar[int]
    ACTORS_FIELD_NUMBER: _ClassVar[int]
    QUARANTINED_ACTORS_FIELD_NUMBER: _ClassVar[int]
    FAILED_UPGRADES_FIELD_NUMBER: _ClassVar[int]
    MEMORY_BYTES_FIELD_NUMBER: _ClassVar[int]
    MESSAGES_HANDLED_FIELD_NUMBER: _ClassVar[int]
    MESSAGES_FAILED_FIELD_NUMBER: _ClassVar[int]
    LATENCY_COUNTS_FIELD_NUMBER: _ClassVar[int]
    SENT_FIELD_NUMBER: _ClassVar[int]
    ROLLOUT_STARTED_AT_MS_FIELD_NUMBER: _ClassVar[int]
    ACTORS_NEAR_MEMORY_LIMIT_FIELD_NUMBER: _ClassVar[int]
    namespace: str
    name: str
    version: str
    suspended: bool
    rollout: str
    actors: int
    quarantined_actors: int
    failed_upgrades: int
    memory_bytes: int
    messages_handled: int
    messages_failed: int
    latency_counts: _containers.RepeatedScalarFieldContainer[float]
    sent: _containers.ScalarMap[str, float]
    rollout_started_at_ms: int
    actors_near_memory_limit: int
    def __init__(self, namespace: _Optional[str] = ..., name: _Optional[str] = ..., version: _Optional[str] = ..., suspended: _Optional[bool] = ..., rollout: _Optional[str] = ..., actors: _Optional[int] = ..., quarantined_actors: _Optional[int] = ..., failed_upgrades: _Optional[int] = ..., memory_bytes: _Optional[int] = ..., messages_handled: _Optional[int] = ..., messages_failed: _Optional[int] = ..., latency_counts: _Optional[_Iterable[float]] = ..., sent: _Optional[_Mapping[str, float]] = ..., rollout_started_at_ms: _Optional[int] = ..., actors_near_memory_limit: _Optional[int] = ...) -> None: ...

class GetAgentRequest(_message.Message):
    __slots__ = ("namespace", "name")
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    namespace: str
    name: str
    def __init__(self, namespace: _Optional[str] = ..., name: _Optional[str] = ...) -> None: ...

class GetAgentResponse(_message.Message):
    __slots__ = ("agent", "use", "url", "compiled_manifest")
    AGENT_FIELD_NUMBER: _ClassVar[int]
    USE_FIELD_NUMBER: _ClassVar[int]
    URL_FIELD_NUMBER: _ClassVar[int]
    COMPILED_MANIFEST_FIELD_NUMBER: _ClassVar[int]
    agent: Agent
    use: _containers.RepeatedCompositeFieldContainer[_quota_pb2.QuotaUse]
    url: str
    compiled_manifest: str
    def __init__(self, agent: _Optional[_Union[Agent, _Mapping]] = ..., use: _Optional[_Iterable[_Union[_quota_pb2.QuotaUse, _Mapping]]] = ..., url: _Optional[str] = ..., compiled_manifest: _Optional[str] = ...) -> None: ...

class DeleteAgentRequest(_message.Message):
    __slots__ = ("namespace", "name", "erase")
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    ERASE_FIELD_NUMBER: _ClassVar[int]
    namespace: str
    name: str
    erase: bool
    def __init__(self, namespace: _Optional[str] = ..., name: _Optional[str] = ..., erase: _Optional[bool] = ...) -> None: ...

class DeleteAgentResponse(_message.Message):
    __slots__ = ("erased_by_ms", "archive_erased_by_ms")
    ERASED_BY_MS_FIELD_NUMBER: _ClassVar[int]
    ARCHIVE_ERASED_BY_MS_FIELD_NUMBER: _ClassVar[int]
    erased_by_ms: int
    archive_erased_by_ms: int
    def __init__(self, erased_by_ms: _Optional[int] = ..., archive_erased_by_ms: _Optional[int] = ...) -> None: ...

class SuspendAgentRequest(_message.Message):
    __slots__ = ("namespace", "name", "reason")
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    namespace: str
    name: str
    reason: str
    def __init__(self, namespace: _Optional[str] = ..., name: _Optional[str] = ..., reason: _Optional[str] = ...) -> None: ...

class SuspendAgentResponse(_message.Message):
    __slots__ = ("agent",)
    AGENT_FIELD_NUMBER: _ClassVar[int]
    agent: Agent
    def __init__(self, agent: _Optional[_Union[Agent, _Mapping]] = ...) -> None: ...

class ResumeAgentRequest(_message.Message):
    __slots__ = ("namespace", "name")
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    namespace: str
    name: str
    def __init__(self, namespace: _Optional[str] = ..., name: _Optional[str] = ...) -> None: ...

class ResumeAgentResponse(_message.Message):
    __slots__ = ("agent",)
    AGENT_FIELD_NUMBER: _ClassVar[int]
    agent: Agent
    def __init__(self, agent: _Optional[_Union[Agent, _Mapping]] = ...) -> None: ...

class StreamAgentLogRequest(_message.Message):
    __slots__ = ("namespace", "name", "key", "level", "tail", "follow")
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    LEVEL_FIELD_NUMBER: _ClassVar[int]
    TAIL_FIELD_NUMBER: _ClassVar[int]
    FOLLOW_FIELD_NUMBER: _ClassVar[int]
    namespace: str
    name: str
    key: str
    level: LogLevel
    tail: int
    follow: bool
    def __init__(self, namespace: _Optional[str] = ..., name: _Optional[str] = ..., key: _Optional[str] = ..., level: _Optional[_Union[LogLevel, str]] = ..., tail: _Optional[int] = ..., follow: _Optional[bool] = ...) -> None: ...

class StreamAgentLogResponse(_message.Message):
    __slots__ = ("time_ms", "level", "address", "text", "rolled_back", "node")
    TIME_MS_FIELD_NUMBER: _ClassVar[int]
    LEVEL_FIELD_NUMBER: _ClassVar[int]
    ADDRESS_FIELD_NUMBER: _ClassVar[int]
    TEXT_FIELD_NUMBER: _ClassVar[int]
    ROLLED_BACK_FIELD_NUMBER: _ClassVar[int]
    NODE_FIELD_NUMBER: _ClassVar[int]
    time_ms: int
    level: LogLevel
    address: str
    text: str
    rolled_back: bool
    node: str
    def __init__(self, time_ms: _Optional[int] = ..., level: _Optional[_Union[LogLevel, str]] = ..., address: _Optional[str] = ..., text: _Optional[str] = ..., rolled_back: _Optional[bool] = ..., node: _Optional[str] = ...) -> None: ...
