from google.protobuf.internal import containers as _containers
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class GetStatusRequest(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class GetStatusResponse(_message.Message):
    __slots__ = ("status", "console_url")
    STATUS_FIELD_NUMBER: _ClassVar[int]
    CONSOLE_URL_FIELD_NUMBER: _ClassVar[int]
    status: NodeStatus
    console_url: str
    def __init__(self, status: _Optional[_Union[NodeStatus, _Mapping]] = ..., console_url: _Optional[str] = ...) -> None: ...

class ListNodesRequest(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class ListNodesResponse(_message.Message):
    __slots__ = ("nodes",)
    NODES_FIELD_NUMBER: _ClassVar[int]
    nodes: _containers.RepeatedCompositeFieldContainer[NodeStatus]
    def __init__(self, nodes: _Optional[_Iterable[_Union[NodeStatus, _Mapping]]] = ...) -> None: ...

class NodeStatus(_message.Message):
    __slots__ = ("node_id", "version", "started_at_ms", "ready", "not_ready", "workers", "partitions", "storage", "limits", "process", "warnings", "history", "paused")
    class LimitsEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: float
        def __init__(self, key: _Optional[str] = ..., value: _Optional[float] = ...) -> None: ...
    NODE_ID_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    STARTED_AT_MS_FIELD_NUMBER: _ClassVar[int]
    READY_FIELD_NUMBER: _ClassVar[int]
    NOT_READY_FIELD_NUMBER: _ClassVar[int]
    WORKERS_FIELD_NUMBER: _ClassVar[int]
    PARTITIONS_FIELD_NUMBER: _ClassVar[int]
    STORAGE_FIELD_NUMBER: _ClassVar[int]
    LIMITS_FIELD_NUMBER: _ClassVar[int]
    PROCESS_FIELD_NUMBER: _ClassVar[int]
    WARNINGS_FIELD_NUMBER: _ClassVar[int]
    HISTORY_FIELD_NUMBER: _ClassVar[int]
    PAUSED_FIELD_NUMBER: _ClassVar[int]
    node_id: str
    version: str
    started_at_ms: int
    ready: bool
    not_ready: _containers.RepeatedScalarFieldContainer[str]
    workers: int
    partitions: _containers.RepeatedCompositeFieldContainer[PartitionStatus]
    storage: StorageStatus
    limits: _containers.ScalarMap[str, float]
    process: ProcessStatus
    warnings: _containers.RepeatedScalarFieldContainer[str]
    history: HistoryStatus
    paused: bool
    def __init__(self, node_id: _Optional[str] = ..., version: _Optional[str] = ..., started_at_ms: _Optional[int] = ..., ready: _Optional[bool] = ..., not_ready: _Optional[_Iterable[str]] = ..., workers: _Optional[int] = ..., partitions: _Optional[_Iterable[_Union[PartitionStatus, _Mapping]]] = ..., storage: _Optional[_Union[StorageStatus, _Mapping]] = ..., limits: _Optional[_Mapping[str, float]] = ..., process: _Optional[_Union[ProcessStatus, _Mapping]] = ..., warnings: _Optional[_Iterable[str]] = ..., history: _Optional[_Union[HistoryStatus, _Mapping]] = ..., paused: _Optional[bool] = ...) -> None: ...

class HistoryStatus(_message.Message):
    __slots__ = ("since_ms", "keep_ms", "bytes", "bytes_max")
    SINCE_MS_FIELD_NUMBER: _ClassVar[int]
    KEEP_MS_FIELD_NUMBER: _ClassVar[int]
    BYTES_FIELD_NUMBER: _ClassVar[int]
    BYTES_MAX_FIELD_NUMBER: _ClassVar[int]
    since_ms: int
    keep_ms: int
    bytes: int
    bytes_max: int
    def __init__(self, since_ms: _Optional[int] = ..., keep_ms: _Optional[int] = ..., bytes: _Optional[int] = ..., bytes_max: _Optional[int] = ...) -> None: ...

class ProcessStatus(_message.Message):
    __slots__ = ("rss_bytes", "heap_bytes", "cpu_seconds", "cgroups")
    RSS_BYTES_FIELD_NUMBER: _ClassVar[int]
    HEAP_BYTES_FIELD_NUMBER: _ClassVar[int]
    CPU_SECONDS_FIELD_NUMBER: _ClassVar[int]
    CGROUPS_FIELD_NUMBER: _ClassVar[int]
    rss_bytes: int
    heap_bytes: int
    cpu_seconds: float
    cgroups: _containers.RepeatedCompositeFieldContainer[CgroupStatus]
    def __init__(self, rss_bytes: _Optional[int] = ..., heap_bytes: _Optional[int] = ..., cpu_seconds: _Optional[float] = ..., cgroups: _Optional[_Iterable[_Union[CgroupStatus, _Mapping]]] = ...) -> None: ...

class CgroupStatus(_message.Message):
    __slots__ = ("part", "memory_bytes", "memory_bytes_max", "cpu_seconds", "cores_max", "throttled_seconds", "oom_kills", "pressure")
    PART_FIELD_NUMBER: _ClassVar[int]
    MEMORY_BYTES_FIELD_NUMBER: _ClassVar[int]
    MEMORY_BYTES_MAX_FIELD_NUMBER: _ClassVar[int]
    CPU_SECONDS_FIELD_NUMBER: _ClassVar[int]
    CORES_MAX_FIELD_NUMBER: _ClassVar[int]
    THROTTLED_SECONDS_FIELD_NUMBER: _ClassVar[int]
    OOM_KILLS_FIELD_NUMBER: _ClassVar[int]
    PRESSURE_FIELD_NUMBER: _ClassVar[int]
    part: str
    memory_bytes: int
    memory_bytes_max: int
    cpu_seconds: float
    cores_max: float
    throttled_seconds: float
    oom_kills: int
    pressure: _containers.RepeatedCompositeFieldContainer[CgroupPressure]
    def __init__(self, part: _Optional[str] = ..., memory_bytes: _Optional[int] = ..., memory_bytes_max: _Optional[int] = ..., cpu_seconds: _Optional[float] = ..., cores_max: _Optional[float] = ..., throttled_seconds: _Optional[float] = ..., oom_kills: _Optional[int] = ..., pressure: _Optional[_Iterable[_Union[CgroupPressure, _Mapping]]] = ...) -> None: ...

class CgroupPressure(_message.Message):
    __slots__ = ("resource", "share", "seconds")
    RESOURCE_FIELD_NUMBER: _ClassVar[int]
    SHARE_FIELD_NUMBER: _ClassVar[int]
    SECONDS_FIELD_NUMBER: _ClassVar[int]
    resource: str
    share: float
    seconds: float
    def __init__(self, resource: _Optional[str] = ..., share: _Optional[float] = ..., seconds: _Optional[float] = ...) -> None: ...

class PartitionStatus(_message.Message):
    __slots__ = ("partition", "worker", "ready", "epoch", "frame", "actors", "pending_messages", "dead_letters", "turns", "turns_failed", "turns_replayed", "recovered_pending", "sleeping_actors")
    PARTITION_FIELD_NUMBER: _ClassVar[int]
    WORKER_FIELD_NUMBER: _ClassVar[int]
    READY_FIELD_NUMBER: _ClassVar[int]
    EPOCH_FIELD_NUMBER: _ClassVar[int]
    FRAME_FIELD_NUMBER: _ClassVar[int]
    ACTORS_FIELD_NUMBER: _ClassVar[int]
    PENDING_MESSAGES_FIELD_NUMBER: _ClassVar[int]
    DEAD_LETTERS_FIELD_NUMBER: _ClassVar[int]
    TURNS_FIELD_NUMBER: _ClassVar[int]
    TURNS_FAILED_FIELD_NUMBER: _ClassVar[int]
    TURNS_REPLAYED_FIELD_NUMBER: _ClassVar[int]
    RECOVERED_PENDING_FIELD_NUMBER: _ClassVar[int]
    SLEEPING_ACTORS_FIELD_NUMBER: _ClassVar[int]
    partition: int
    worker: int
    ready: bool
    epoch: int
    frame: int
    actors: int
    pending_messages: int
    dead_letters: int
    turns: int
    turns_failed: int
    turns_replayed: int
    recovered_pending: int
    sleeping_actors: int
    def __init__(self, partition: _Optional[int] = ..., worker: _Optional[int] = ..., ready: _Optional[bool] = ..., epoch: _Optional[int] = ..., frame: _Optional[int] = ..., actors: _Optional[int] = ..., pending_messages: _Optional[int] = ..., dead_letters: _Optional[int] = ..., turns: _Optional[int] = ..., turns_failed: _Optional[int] = ..., turns_replayed: _Optional[int] = ..., recovered_pending: _Optional[int] = ..., sleeping_actors: _Optional[int] = ...) -> None: ...

class StorageStatus(_message.Message):
    __slots__ = ("engine", "directory", "bytes", "bytes_max", "fsyncs", "commits", "full", "clean_start", "durability", "durability_verified", "total_bytes", "total_bytes_max")
    ENGINE_FIELD_NUMBER: _ClassVar[int]
    DIRECTORY_FIELD_NUMBER: _ClassVar[int]
    BYTES_FIELD_NUMBER: _ClassVar[int]
    BYTES_MAX_FIELD_NUMBER: _ClassVar[int]
    FSYNCS_FIELD_NUMBER: _ClassVar[int]
    COMMITS_FIELD_NUMBER: _ClassVar[int]
    FULL_FIELD_NUMBER: _ClassVar[int]
    CLEAN_START_FIELD_NUMBER: _ClassVar[int]
    DURABILITY_FIELD_NUMBER: _ClassVar[int]
    DURABILITY_VERIFIED_FIELD_NUMBER: _ClassVar[int]
    TOTAL_BYTES_FIELD_NUMBER: _ClassVar[int]
    TOTAL_BYTES_MAX_FIELD_NUMBER: _ClassVar[int]
    engine: str
    directory: str
    bytes: int
    bytes_max: int
    fsyncs: int
    commits: int
    full: bool
    clean_start: bool
    durability: str
    durability_verified: bool
    total_bytes: int
    total_bytes_max: int
    def __init__(self, engine: _Optional[str] = ..., directory: _Optional[str] = ..., bytes: _Optional[int] = ..., bytes_max: _Optional[int] = ..., fsyncs: _Optional[int] = ..., commits: _Optional[int] = ..., full: _Optional[bool] = ..., clean_start: _Optional[bool] = ..., durability: _Optional[str] = ..., durability_verified: _Optional[bool] = ..., total_bytes: _Optional[int] = ..., total_bytes_max: _Optional[int] = ...) -> None: ...

class GetConfigRequest(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class GetConfigResponse(_message.Message):
    __slots__ = ("settings",)
    SETTINGS_FIELD_NUMBER: _ClassVar[int]
    settings: _containers.RepeatedCompositeFieldContainer[Setting]
    def __init__(self, settings: _Optional[_Iterable[_Union[Setting, _Mapping]]] = ...) -> None: ...

class Setting(_message.Message):
    __slots__ = ("key", "value", "source", "reloadable")
    KEY_FIELD_NUMBER: _ClassVar[int]
    VALUE_FIELD_NUMBER: _ClassVar[int]
    SOURCE_FIELD_NUMBER: _ClassVar[int]
    RELOADABLE_FIELD_NUMBER: _ClassVar[int]
    key: str
    value: str
    source: str
    reloadable: bool
    def __init__(self, key: _Optional[str] = ..., value: _Optional[str] = ..., source: _Optional[str] = ..., reloadable: _Optional[bool] = ...) -> None: ...

class ReloadConfigRequest(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class ReloadConfigResponse(_message.Message):
    __slots__ = ("applied", "needs_restart")
    APPLIED_FIELD_NUMBER: _ClassVar[int]
    NEEDS_RESTART_FIELD_NUMBER: _ClassVar[int]
    applied: _containers.RepeatedCompositeFieldContainer[SettingChange]
    needs_restart: _containers.RepeatedCompositeFieldContainer[SettingChange]
    def __init__(self, applied: _Optional[_Iterable[_Union[SettingChange, _Mapping]]] = ..., needs_restart: _Optional[_Iterable[_Union[SettingChange, _Mapping]]] = ...) -> None: ...

class SettingChange(_message.Message):
    __slots__ = ("key", "before", "after")
    KEY_FIELD_NUMBER: _ClassVar[int]
    BEFORE_FIELD_NUMBER: _ClassVar[int]
    AFTER_FIELD_NUMBER: _ClassVar[int]
    key: str
    before: str
    after: str
    def __init__(self, key: _Optional[str] = ..., before: _Optional[str] = ..., after: _Optional[str] = ...) -> None: ...

class GetDiagnosticsRequest(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class GetDiagnosticsResponse(_message.Message):
    __slots__ = ("metrics", "log_lines", "runtime", "platform", "architecture", "cores", "memory_bytes")
    class RuntimeEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: str
        def __init__(self, key: _Optional[str] = ..., value: _Optional[str] = ...) -> None: ...
    METRICS_FIELD_NUMBER: _ClassVar[int]
    LOG_LINES_FIELD_NUMBER: _ClassVar[int]
    RUNTIME_FIELD_NUMBER: _ClassVar[int]
    PLATFORM_FIELD_NUMBER: _ClassVar[int]
    ARCHITECTURE_FIELD_NUMBER: _ClassVar[int]
    CORES_FIELD_NUMBER: _ClassVar[int]
    MEMORY_BYTES_FIELD_NUMBER: _ClassVar[int]
    metrics: str
    log_lines: _containers.RepeatedScalarFieldContainer[str]
    runtime: _containers.ScalarMap[str, str]
    platform: str
    architecture: str
    cores: int
    memory_bytes: int
    def __init__(self, metrics: _Optional[str] = ..., log_lines: _Optional[_Iterable[str]] = ..., runtime: _Optional[_Mapping[str, str]] = ..., platform: _Optional[str] = ..., architecture: _Optional[str] = ..., cores: _Optional[int] = ..., memory_bytes: _Optional[int] = ...) -> None: ...

class CreateBackupRequest(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class CreateBackupResponse(_message.Message):
    __slots__ = ("data",)
    DATA_FIELD_NUMBER: _ClassVar[int]
    data: bytes
    def __init__(self, data: _Optional[bytes] = ...) -> None: ...

class GetVersionRequest(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class GetVersionResponse(_message.Message):
    __slots__ = ("version", "api_version", "abi_version", "cluster_version")
    VERSION_FIELD_NUMBER: _ClassVar[int]
    API_VERSION_FIELD_NUMBER: _ClassVar[int]
    ABI_VERSION_FIELD_NUMBER: _ClassVar[int]
    CLUSTER_VERSION_FIELD_NUMBER: _ClassVar[int]
    version: str
    api_version: str
    abi_version: int
    cluster_version: int
    def __init__(self, version: _Optional[str] = ..., api_version: _Optional[str] = ..., abi_version: _Optional[int] = ..., cluster_version: _Optional[int] = ...) -> None: ...

class GetAdviceRequest(_message.Message):
    __slots__ = ("namespace", "agent")
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    AGENT_FIELD_NUMBER: _ClassVar[int]
    namespace: str
    agent: str
    def __init__(self, namespace: _Optional[str] = ..., agent: _Optional[str] = ...) -> None: ...

class GetAdviceResponse(_message.Message):
    __slots__ = ("agents", "server")
    AGENTS_FIELD_NUMBER: _ClassVar[int]
    SERVER_FIELD_NUMBER: _ClassVar[int]
    agents: _containers.RepeatedCompositeFieldContainer[AgentAdvice]
    server: ServerAdvice
    def __init__(self, agents: _Optional[_Iterable[_Union[AgentAdvice, _Mapping]]] = ..., server: _Optional[_Union[ServerAdvice, _Mapping]] = ...) -> None: ...

class AgentAdvice(_message.Message):
    __slots__ = ("namespace", "name", "turns", "observed_ms", "notes", "recommendations", "manifest_lines")
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    TURNS_FIELD_NUMBER: _ClassVar[int]
    OBSERVED_MS_FIELD_NUMBER: _ClassVar[int]
    NOTES_FIELD_NUMBER: _ClassVar[int]
    RECOMMENDATIONS_FIELD_NUMBER: _ClassVar[int]
    MANIFEST_LINES_FIELD_NUMBER: _ClassVar[int]
    namespace: str
    name: str
    turns: int
    observed_ms: int
    notes: _containers.RepeatedScalarFieldContainer[str]
    recommendations: _containers.RepeatedCompositeFieldContainer[Recommendation]
    manifest_lines: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, namespace: _Optional[str] = ..., name: _Optional[str] = ..., turns: _Optional[int] = ..., observed_ms: _Optional[int] = ..., notes: _Optional[_Iterable[str]] = ..., recommendations: _Optional[_Iterable[_Union[Recommendation, _Mapping]]] = ..., manifest_lines: _Optional[_Iterable[str]] = ...) -> None: ...

class ServerAdvice(_message.Message):
    __slots__ = ("turns", "observed_ms", "notes", "recommendations")
    TURNS_FIELD_NUMBER: _ClassVar[int]
    OBSERVED_MS_FIELD_NUMBER: _ClassVar[int]
    NOTES_FIELD_NUMBER: _ClassVar[int]
    RECOMMENDATIONS_FIELD_NUMBER: _ClassVar[int]
    turns: int
    observed_ms: int
    notes: _containers.RepeatedScalarFieldContainer[str]
    recommendations: _containers.RepeatedCompositeFieldContainer[Recommendation]
    def __init__(self, turns: _Optional[int] = ..., observed_ms: _Optional[int] = ..., notes: _Optional[_Iterable[str]] = ..., recommendations: _Optional[_Iterable[_Union[Recommendation, _Mapping]]] = ...) -> None: ...

class Recommendation(_message.Message):
    __slots__ = ("key", "value", "current", "reason")
    KEY_FIELD_NUMBER: _ClassVar[int]
    VALUE_FIELD_NUMBER: _ClassVar[int]
    CURRENT_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    key: str
    value: int
    current: int
    reason: str
    def __init__(self, key: _Optional[str] = ..., value: _Optional[int] = ..., current: _Optional[int] = ..., reason: _Optional[str] = ...) -> None: ...
