from caxton_client.v1 import actor_pb2 as _actor_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class AgentVersion(_message.Message):
    __slots__ = ("version", "role", "deployed_at_ms", "actors", "pinned_actors", "reason")
    VERSION_FIELD_NUMBER: _ClassVar[int]
    ROLE_FIELD_NUMBER: _ClassVar[int]
    DEPLOYED_AT_MS_FIELD_NUMBER: _ClassVar[int]
    ACTORS_FIELD_NUMBER: _ClassVar[int]
    PINNED_ACTORS_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    version: str
    role: str
    deployed_at_ms: int
    actors: int
    pinned_actors: int
    reason: str
    def __init__(self, version: _Optional[str] = ..., role: _Optional[str] = ..., deployed_at_ms: _Optional[int] = ..., actors: _Optional[int] = ..., pinned_actors: _Optional[int] = ..., reason: _Optional[str] = ...) -> None: ...

class Rollout(_message.Message):
    __slots__ = ("namespace", "name", "state", "version", "previous_version", "step", "steps", "percent", "started_at_ms", "hold_until_ms", "reason", "stable", "canary")
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    STATE_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    PREVIOUS_VERSION_FIELD_NUMBER: _ClassVar[int]
    STEP_FIELD_NUMBER: _ClassVar[int]
    STEPS_FIELD_NUMBER: _ClassVar[int]
    PERCENT_FIELD_NUMBER: _ClassVar[int]
    STARTED_AT_MS_FIELD_NUMBER: _ClassVar[int]
    HOLD_UNTIL_MS_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    STABLE_FIELD_NUMBER: _ClassVar[int]
    CANARY_FIELD_NUMBER: _ClassVar[int]
    namespace: str
    name: str
    state: str
    version: str
    previous_version: str
    step: int
    steps: int
    percent: float
    started_at_ms: int
    hold_until_ms: int
    reason: str
    stable: VersionUsage
    canary: VersionUsage
    def __init__(self, namespace: _Optional[str] = ..., name: _Optional[str] = ..., state: _Optional[str] = ..., version: _Optional[str] = ..., previous_version: _Optional[str] = ..., step: _Optional[int] = ..., steps: _Optional[int] = ..., percent: _Optional[float] = ..., started_at_ms: _Optional[int] = ..., hold_until_ms: _Optional[int] = ..., reason: _Optional[str] = ..., stable: _Optional[_Union[VersionUsage, _Mapping]] = ..., canary: _Optional[_Union[VersionUsage, _Mapping]] = ...) -> None: ...

class VersionUsage(_message.Message):
    __slots__ = ("messages", "failures", "fuel")
    MESSAGES_FIELD_NUMBER: _ClassVar[int]
    FAILURES_FIELD_NUMBER: _ClassVar[int]
    FUEL_FIELD_NUMBER: _ClassVar[int]
    messages: int
    failures: int
    fuel: float
    def __init__(self, messages: _Optional[int] = ..., failures: _Optional[int] = ..., fuel: _Optional[float] = ...) -> None: ...

class StayingActors(_message.Message):
    __slots__ = ("version", "reason", "actors", "examples", "detail", "wait_ms_max")
    VERSION_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    ACTORS_FIELD_NUMBER: _ClassVar[int]
    EXAMPLES_FIELD_NUMBER: _ClassVar[int]
    DETAIL_FIELD_NUMBER: _ClassVar[int]
    WAIT_MS_MAX_FIELD_NUMBER: _ClassVar[int]
    version: str
    reason: str
    actors: int
    examples: _containers.RepeatedScalarFieldContainer[str]
    detail: str
    wait_ms_max: int
    def __init__(self, version: _Optional[str] = ..., reason: _Optional[str] = ..., actors: _Optional[int] = ..., examples: _Optional[_Iterable[str]] = ..., detail: _Optional[str] = ..., wait_ms_max: _Optional[int] = ...) -> None: ...

class RestoredActors(_message.Message):
    __slots__ = ("restored", "unrestored", "unrestored_examples", "restored_at_unpin")
    RESTORED_FIELD_NUMBER: _ClassVar[int]
    UNRESTORED_FIELD_NUMBER: _ClassVar[int]
    UNRESTORED_EXAMPLES_FIELD_NUMBER: _ClassVar[int]
    RESTORED_AT_UNPIN_FIELD_NUMBER: _ClassVar[int]
    restored: int
    unrestored: int
    unrestored_examples: _containers.RepeatedScalarFieldContainer[str]
    restored_at_unpin: int
    def __init__(self, restored: _Optional[int] = ..., unrestored: _Optional[int] = ..., unrestored_examples: _Optional[_Iterable[str]] = ..., restored_at_unpin: _Optional[int] = ...) -> None: ...

class ListVersionsRequest(_message.Message):
    __slots__ = ("namespace", "name")
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    namespace: str
    name: str
    def __init__(self, namespace: _Optional[str] = ..., name: _Optional[str] = ...) -> None: ...

class ListVersionsResponse(_message.Message):
    __slots__ = ("versions",)
    VERSIONS_FIELD_NUMBER: _ClassVar[int]
    versions: _containers.RepeatedCompositeFieldContainer[AgentVersion]
    def __init__(self, versions: _Optional[_Iterable[_Union[AgentVersion, _Mapping]]] = ...) -> None: ...

class RollBackAgentRequest(_message.Message):
    __slots__ = ("namespace", "name", "to", "restore", "allow_expiry")
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    TO_FIELD_NUMBER: _ClassVar[int]
    RESTORE_FIELD_NUMBER: _ClassVar[int]
    ALLOW_EXPIRY_FIELD_NUMBER: _ClassVar[int]
    namespace: str
    name: str
    to: str
    restore: bool
    allow_expiry: bool
    def __init__(self, namespace: _Optional[str] = ..., name: _Optional[str] = ..., to: _Optional[str] = ..., restore: _Optional[bool] = ..., allow_expiry: _Optional[bool] = ...) -> None: ...

class RollBackAgentResponse(_message.Message):
    __slots__ = ("version", "previous_version", "changed", "actors_returning", "staying", "restore")
    VERSION_FIELD_NUMBER: _ClassVar[int]
    PREVIOUS_VERSION_FIELD_NUMBER: _ClassVar[int]
    CHANGED_FIELD_NUMBER: _ClassVar[int]
    ACTORS_RETURNING_FIELD_NUMBER: _ClassVar[int]
    STAYING_FIELD_NUMBER: _ClassVar[int]
    RESTORE_FIELD_NUMBER: _ClassVar[int]
    version: str
    previous_version: str
    changed: bool
    actors_returning: int
    staying: _containers.RepeatedCompositeFieldContainer[StayingActors]
    restore: RestoredActors
    def __init__(self, version: _Optional[str] = ..., previous_version: _Optional[str] = ..., changed: _Optional[bool] = ..., actors_returning: _Optional[int] = ..., staying: _Optional[_Iterable[_Union[StayingActors, _Mapping]]] = ..., restore: _Optional[_Union[RestoredActors, _Mapping]] = ...) -> None: ...

class GetRolloutRequest(_message.Message):
    __slots__ = ("namespace", "name")
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    namespace: str
    name: str
    def __init__(self, namespace: _Optional[str] = ..., name: _Optional[str] = ...) -> None: ...

class GetRolloutResponse(_message.Message):
    __slots__ = ("rollout",)
    ROLLOUT_FIELD_NUMBER: _ClassVar[int]
    rollout: Rollout
    def __init__(self, rollout: _Optional[_Union[Rollout, _Mapping]] = ...) -> None: ...

class PauseRolloutRequest(_message.Message):
    __slots__ = ("namespace", "name")
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    namespace: str
    name: str
    def __init__(self, namespace: _Optional[str] = ..., name: _Optional[str] = ...) -> None: ...

class PauseRolloutResponse(_message.Message):
    __slots__ = ("rollout",)
    ROLLOUT_FIELD_NUMBER: _ClassVar[int]
    rollout: Rollout
    def __init__(self, rollout: _Optional[_Union[Rollout, _Mapping]] = ...) -> None: ...

class ResumeRolloutRequest(_message.Message):
    __slots__ = ("namespace", "name")
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    namespace: str
    name: str
    def __init__(self, namespace: _Optional[str] = ..., name: _Optional[str] = ...) -> None: ...

class ResumeRolloutResponse(_message.Message):
    __slots__ = ("rollout",)
    ROLLOUT_FIELD_NUMBER: _ClassVar[int]
    rollout: Rollout
    def __init__(self, rollout: _Optional[_Union[Rollout, _Mapping]] = ...) -> None: ...

class PromoteRolloutRequest(_message.Message):
    __slots__ = ("namespace", "name")
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    namespace: str
    name: str
    def __init__(self, namespace: _Optional[str] = ..., name: _Optional[str] = ...) -> None: ...

class PromoteRolloutResponse(_message.Message):
    __slots__ = ("rollout",)
    ROLLOUT_FIELD_NUMBER: _ClassVar[int]
    rollout: Rollout
    def __init__(self, rollout: _Optional[_Union[Rollout, _Mapping]] = ...) -> None: ...

class AbortRolloutRequest(_message.Message):
    __slots__ = ("namespace", "name")
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    namespace: str
    name: str
    def __init__(self, namespace: _Optional[str] = ..., name: _Optional[str] = ...) -> None: ...

class AbortRolloutResponse(_message.Message):
    __slots__ = ("rollout", "staying")
    ROLLOUT_FIELD_NUMBER: _ClassVar[int]
    STAYING_FIELD_NUMBER: _ClassVar[int]
    rollout: Rollout
    staying: _containers.RepeatedCompositeFieldContainer[StayingActors]
    def __init__(self, rollout: _Optional[_Union[Rollout, _Mapping]] = ..., staying: _Optional[_Iterable[_Union[StayingActors, _Mapping]]] = ...) -> None: ...

class PinActorRequest(_message.Message):
    __slots__ = ("address", "version")
    ADDRESS_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    address: str
    version: str
    def __init__(self, address: _Optional[str] = ..., version: _Optional[str] = ...) -> None: ...

class PinActorResponse(_message.Message):
    __slots__ = ("actor", "restores")
    ACTOR_FIELD_NUMBER: _ClassVar[int]
    RESTORES_FIELD_NUMBER: _ClassVar[int]
    actor: _actor_pb2.Actor
    restores: bool
    def __init__(self, actor: _Optional[_Union[_actor_pb2.Actor, _Mapping]] = ..., restores: _Optional[bool] = ...) -> None: ...

class UnpinActorRequest(_message.Message):
    __slots__ = ("address",)
    ADDRESS_FIELD_NUMBER: _ClassVar[int]
    address: str
    def __init__(self, address: _Optional[str] = ...) -> None: ...

class UnpinActorResponse(_message.Message):
    __slots__ = ("actor", "restores")
    ACTOR_FIELD_NUMBER: _ClassVar[int]
    RESTORES_FIELD_NUMBER: _ClassVar[int]
    actor: _actor_pb2.Actor
    restores: bool
    def __init__(self, actor: _Optional[_Union[_actor_pb2.Actor, _Mapping]] = ..., restores: _Optional[bool] = ...) -> None: ...
