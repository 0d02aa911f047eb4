from google.protobuf.internal import containers as _containers
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from typing import ClassVar as _ClassVar, Iterable as _Iterable, Mapping as _Mapping, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class ActorStatus(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    ACTOR_STATUS_UNSPECIFIED: _ClassVar[ActorStatus]
    ACTOR_STATUS_IDLE: _ClassVar[ActorStatus]
    ACTOR_STATUS_READY: _ClassVar[ActorStatus]
    ACTOR_STATUS_OPEN: _ClassVar[ActorStatus]
    ACTOR_STATUS_BACKOFF: _ClassVar[ActorStatus]
    ACTOR_STATUS_QUARANTINED: _ClassVar[ActorStatus]
    ACTOR_STATUS_HELD: _ClassVar[ActorStatus]
    ACTOR_STATUS_RECOVERING: _ClassVar[ActorStatus]
ACTOR_STATUS_UNSPECIFIED: ActorStatus
ACTOR_STATUS_IDLE: ActorStatus
ACTOR_STATUS_READY: ActorStatus
ACTOR_STATUS_OPEN: ActorStatus
ACTOR_STATUS_BACKOFF: ActorStatus
ACTOR_STATUS_QUARANTINED: ActorStatus
ACTOR_STATUS_HELD: ActorStatus
ACTOR_STATUS_RECOVERING: ActorStatus

class Actor(_message.Message):
    __slots__ = ("address", "partition", "status", "reason", "turns", "mailbox_messages", "state_keys", "state_bytes", "timers", "attempts", "restarts", "memory_bytes", "frame", "version", "pinned", "upgrade_failure", "restorable_until_ms")
    ADDRESS_FIELD_NUMBER: _ClassVar[int]
    PARTITION_FIELD_NUMBER: _ClassVar[int]
    STATUS_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    TURNS_FIELD_NUMBER: _ClassVar[int]
    MAILBOX_MESSAGES_FIELD_NUMBER: _ClassVar[int]
    STATE_KEYS_FIELD_NUMBER: _ClassVar[int]
    STATE_BYTES_FIELD_NUMBER: _ClassVar[int]
    TIMERS_FIELD_NUMBER: _ClassVar[int]
    ATTEMPTS_FIELD_NUMBER: _ClassVar[int]
    RESTARTS_FIELD_NUMBER: _ClassVar[int]
    MEMORY_BYTES_FIELD_NUMBER: _ClassVar[int]
    FRAME_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    PINNED_FIELD_NUMBER: _ClassVar[int]
    UPGRADE_FAILURE_FIELD_NUMBER: _ClassVar[int]
    RESTORABLE_UNTIL_MS_FIELD_NUMBER: _ClassVar[int]
    address: str
    partition: int
    status: ActorStatus
    reason: str
    turns: int
    mailbox_messages: int
    state_keys: int
    state_bytes: int
    timers: int
    attempts: int
    restarts: int
    memory_bytes: int
    frame: int
    version: str
    pinned: bool
    upgrade_failure: str
    restorable_until_ms: int
    def __init__(self, address: _Optional[str] = ..., partition: _Optional[int] = ..., status: _Optional[_Union[ActorStatus, str]] = ..., reason: _Optional[str] = ..., turns: _Optional[int] = ..., mailbox_messages: _Optional[int] = ..., state_keys: _Optional[int] = ..., state_bytes: _Optional[int] = ..., timers: _Optional[int] = ..., attempts: _Optional[int] = ..., restarts: _Optional[int] = ..., memory_bytes: _Optional[int] = ..., frame: _Optional[int] = ..., version: _Optional[str] = ..., pinned: bool = ..., upgrade_failure: _Optional[str] = ..., restorable_until_ms: _Optional[int] = ...) -> None: ...

class ListActorsRequest(_message.Message):
    __slots__ = ("namespace", "agent", "status", "page_size", "page_token")
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    AGENT_FIELD_NUMBER: _ClassVar[int]
    STATUS_FIELD_NUMBER: _ClassVar[int]
    PAGE_SIZE_FIELD_NUMBER: _ClassVar[int]
    PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    namespace: str
    agent: str
    status: ActorStatus
    page_size: int
    page_token: str
    def __init__(self, namespace: _Optional[str] = ..., agent: _Optional[str] = ..., status: _Optional[_Union[ActorStatus, str]] = ..., page_size: _Optional[int] = ..., page_token: _Optional[str] = ...) -> None: ...

class ListActorsResponse(_message.Message):
    __slots__ = ("actors", "next_page_token")
    ACTORS_FIELD_NUMBER: _ClassVar[int]
    NEXT_PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    actors: _containers.RepeatedCompositeFieldContainer[Actor]
    next_page_token: str
    def __init__(self, actors: _Optional[_Iterable[_Union[Actor, _Mapping]]] = ..., next_page_token: _Optional[str] = ...) -> None: ...

class GetActorRequest(_message.Message):
    __slots__ = ("address",)
    ADDRESS_FIELD_NUMBER: _ClassVar[int]
    address: str
    def __init__(self, address: _Optional[str] = ...) -> None: ...

class GetActorResponse(_message.Message):
    __slots__ = ("actor",)
    ACTOR_FIELD_NUMBER: _ClassVar[int]
    actor: Actor
    def __init__(self, actor: _Optional[_Union[Actor, _Mapping]] = ...) -> None: ...

class ReleaseActorRequest(_message.Message):
    __slots__ = ("address",)
    ADDRESS_FIELD_NUMBER: _ClassVar[int]
    address: str
    def __init__(self, address: _Optional[str] = ...) -> None: ...

class ReleaseActorResponse(_message.Message):
    __slots__ = ("actor",)
    ACTOR_FIELD_NUMBER: _ClassVar[int]
    actor: Actor
    def __init__(self, actor: _Optional[_Union[Actor, _Mapping]] = ...) -> None: ...

class ResetActorRequest(_message.Message):
    __slots__ = ("address",)
    ADDRESS_FIELD_NUMBER: _ClassVar[int]
    address: str
    def __init__(self, address: _Optional[str] = ...) -> None: ...

class ResetActorResponse(_message.Message):
    __slots__ = ("actor",)
    ACTOR_FIELD_NUMBER: _ClassVar[int]
    actor: Actor
    def __init__(self, actor: _Optional[_Union[Actor, _Mapping]] = ...) -> None: ...
