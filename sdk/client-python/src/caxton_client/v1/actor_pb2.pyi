from caxton_client.v1 import past_point_pb2 as _past_point_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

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

class ActorOrder(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    ACTOR_ORDER_UNSPECIFIED: _ClassVar[ActorOrder]
    ACTOR_ORDER_NEWEST: _ClassVar[ActorOrder]
    ACTOR_ORDER_OLDEST: _ClassVar[ActorOrder]

class WaitKind(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    WAIT_KIND_UNSPECIFIED: _ClassVar[WaitKind]
    WAIT_KIND_HANDLER: _ClassVar[WaitKind]
    WAIT_KIND_REPLY: _ClassVar[WaitKind]
    WAIT_KIND_HTTP: _ClassVar[WaitKind]
    WAIT_KIND_TIMER: _ClassVar[WaitKind]
    WAIT_KIND_RETRY: _ClassVar[WaitKind]
    WAIT_KIND_MAILBOX: _ClassVar[WaitKind]
    WAIT_KIND_TASK: _ClassVar[WaitKind]

class LastingEffectKind(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    LASTING_EFFECT_KIND_UNSPECIFIED: _ClassVar[LastingEffectKind]
    LASTING_EFFECT_KIND_SEND: _ClassVar[LastingEffectKind]
    LASTING_EFFECT_KIND_EVENT: _ClassVar[LastingEffectKind]
    LASTING_EFFECT_KIND_HTTP: _ClassVar[LastingEffectKind]
    LASTING_EFFECT_KIND_TASK: _ClassVar[LastingEffectKind]
ACTOR_STATUS_UNSPECIFIED: ActorStatus
ACTOR_STATUS_IDLE: ActorStatus
ACTOR_STATUS_READY: ActorStatus
ACTOR_STATUS_OPEN: ActorStatus
ACTOR_STATUS_BACKOFF: ActorStatus
ACTOR_STATUS_QUARANTINED: ActorStatus
ACTOR_STATUS_HELD: ActorStatus
ACTOR_STATUS_RECOVERING: ActorStatus
ACTOR_ORDER_UNSPECIFIED: ActorOrder
ACTOR_ORDER_NEWEST: ActorOrder
ACTOR_ORDER_OLDEST: ActorOrder
WAIT_KIND_UNSPECIFIED: WaitKind
WAIT_KIND_HANDLER: WaitKind
WAIT_KIND_REPLY: WaitKind
WAIT_KIND_HTTP: WaitKind
WAIT_KIND_TIMER: WaitKind
WAIT_KIND_RETRY: WaitKind
WAIT_KIND_MAILBOX: WaitKind
WAIT_KIND_TASK: WaitKind
LASTING_EFFECT_KIND_UNSPECIFIED: LastingEffectKind
LASTING_EFFECT_KIND_SEND: LastingEffectKind
LASTING_EFFECT_KIND_EVENT: LastingEffectKind
LASTING_EFFECT_KIND_HTTP: LastingEffectKind
LASTING_EFFECT_KIND_TASK: LastingEffectKind

class Actor(_message.Message):
    __slots__ = ("address", "partition", "status", "reason", "turns", "mailbox_messages", "state_keys", "state_bytes", "timers", "attempts", "restarts", "memory_bytes", "frame", "version", "pinned", "upgrade_failure", "restorable_until_ms", "upgrade_waits_for", "turn_frame", "last_active_ms", "incarnation", "near_memory_limit")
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
    UPGRADE_WAITS_FOR_FIELD_NUMBER: _ClassVar[int]
    TURN_FRAME_FIELD_NUMBER: _ClassVar[int]
    LAST_ACTIVE_MS_FIELD_NUMBER: _ClassVar[int]
    INCARNATION_FIELD_NUMBER: _ClassVar[int]
    NEAR_MEMORY_LIMIT_FIELD_NUMBER: _ClassVar[int]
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
    upgrade_waits_for: str
    turn_frame: int
    last_active_ms: int
    incarnation: int
    near_memory_limit: bool
    def __init__(self, address: _Optional[str] = ..., partition: _Optional[int] = ..., status: _Optional[_Union[ActorStatus, str]] = ..., reason: _Optional[str] = ..., turns: _Optional[int] = ..., mailbox_messages: _Optional[int] = ..., state_keys: _Optional[int] = ..., state_bytes: _Optional[int] = ..., timers: _Optional[int] = ..., attempts: _Optional[int] = ..., restarts: _Optional[int] = ..., memory_bytes: _Optional[int] = ..., frame: _Optional[int] = ..., version: _Optional[str] = ..., pinned: _Optional[bool] = ..., upgrade_failure: _Optional[str] = ..., restorable_until_ms: _Optional[int] = ..., upgrade_waits_for: _Optional[str] = ..., turn_frame: _Optional[int] = ..., last_active_ms: _Optional[int] = ..., incarnation: _Optional[int] = ..., near_memory_limit: _Optional[bool] = ...) -> None: ...

class ListActorsRequest(_message.Message):
    __slots__ = ("namespace", "agent", "status", "page_size", "page_token", "key_prefix", "upgrade_failed", "sorted", "order", "near_memory_limit")
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    AGENT_FIELD_NUMBER: _ClassVar[int]
    STATUS_FIELD_NUMBER: _ClassVar[int]
    PAGE_SIZE_FIELD_NUMBER: _ClassVar[int]
    PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    KEY_PREFIX_FIELD_NUMBER: _ClassVar[int]
    UPGRADE_FAILED_FIELD_NUMBER: _ClassVar[int]
    SORTED_FIELD_NUMBER: _ClassVar[int]
    ORDER_FIELD_NUMBER: _ClassVar[int]
    NEAR_MEMORY_LIMIT_FIELD_NUMBER: _ClassVar[int]
    namespace: str
    agent: str
    status: ActorStatus
    page_size: int
    page_token: str
    key_prefix: str
    upgrade_failed: bool
    sorted: bool
    order: ActorOrder
    near_memory_limit: bool
    def __init__(self, namespace: _Optional[str] = ..., agent: _Optional[str] = ..., status: _Optional[_Union[ActorStatus, str]] = ..., page_size: _Optional[int] = ..., page_token: _Optional[str] = ..., key_prefix: _Optional[str] = ..., upgrade_failed: _Optional[bool] = ..., sorted: _Optional[bool] = ..., order: _Optional[_Union[ActorOrder, str]] = ..., near_memory_limit: _Optional[bool] = ...) -> None: ...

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
    __slots__ = ("actor", "waits")
    ACTOR_FIELD_NUMBER: _ClassVar[int]
    WAITS_FIELD_NUMBER: _ClassVar[int]
    actor: Actor
    waits: _containers.RepeatedCompositeFieldContainer[Wait]
    def __init__(self, actor: _Optional[_Union[Actor, _Mapping]] = ..., waits: _Optional[_Iterable[_Union[Wait, _Mapping]]] = ...) -> None: ...

class Wait(_message.Message):
    __slots__ = ("kind", "name", "message_id", "until_ms")
    KIND_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    MESSAGE_ID_FIELD_NUMBER: _ClassVar[int]
    UNTIL_MS_FIELD_NUMBER: _ClassVar[int]
    kind: WaitKind
    name: str
    message_id: str
    until_ms: int
    def __init__(self, kind: _Optional[_Union[WaitKind, str]] = ..., name: _Optional[str] = ..., message_id: _Optional[str] = ..., until_ms: _Optional[int] = ...) -> None: ...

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

class DeleteActorRequest(_message.Message):
    __slots__ = ("address",)
    ADDRESS_FIELD_NUMBER: _ClassVar[int]
    address: str
    def __init__(self, address: _Optional[str] = ...) -> None: ...

class DeleteActorResponse(_message.Message):
    __slots__ = ("existed", "erased_by_ms", "archive_erased_by_ms")
    EXISTED_FIELD_NUMBER: _ClassVar[int]
    ERASED_BY_MS_FIELD_NUMBER: _ClassVar[int]
    ARCHIVE_ERASED_BY_MS_FIELD_NUMBER: _ClassVar[int]
    existed: bool
    erased_by_ms: int
    archive_erased_by_ms: int
    def __init__(self, existed: _Optional[bool] = ..., erased_by_ms: _Optional[int] = ..., archive_erased_by_ms: _Optional[int] = ...) -> None: ...

class DeleteActorsRequest(_message.Message):
    __slots__ = ("namespace", "agent", "key_prefix", "dry_run", "page_size", "page_token")
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    AGENT_FIELD_NUMBER: _ClassVar[int]
    KEY_PREFIX_FIELD_NUMBER: _ClassVar[int]
    DRY_RUN_FIELD_NUMBER: _ClassVar[int]
    PAGE_SIZE_FIELD_NUMBER: _ClassVar[int]
    PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    namespace: str
    agent: str
    key_prefix: str
    dry_run: bool
    page_size: int
    page_token: str
    def __init__(self, namespace: _Optional[str] = ..., agent: _Optional[str] = ..., key_prefix: _Optional[str] = ..., dry_run: _Optional[bool] = ..., page_size: _Optional[int] = ..., page_token: _Optional[str] = ...) -> None: ...

class DeleteActorsResponse(_message.Message):
    __slots__ = ("addresses", "next_page_token", "erased_by_ms", "archive_erased_by_ms")
    ADDRESSES_FIELD_NUMBER: _ClassVar[int]
    NEXT_PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    ERASED_BY_MS_FIELD_NUMBER: _ClassVar[int]
    ARCHIVE_ERASED_BY_MS_FIELD_NUMBER: _ClassVar[int]
    addresses: _containers.RepeatedScalarFieldContainer[str]
    next_page_token: str
    erased_by_ms: int
    archive_erased_by_ms: int
    def __init__(self, addresses: _Optional[_Iterable[str]] = ..., next_page_token: _Optional[str] = ..., erased_by_ms: _Optional[int] = ..., archive_erased_by_ms: _Optional[int] = ...) -> None: ...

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

class RevertActorRequest(_message.Message):
    __slots__ = ("address", "to", "dry_run", "if_turn", "if_incarnation")
    ADDRESS_FIELD_NUMBER: _ClassVar[int]
    TO_FIELD_NUMBER: _ClassVar[int]
    DRY_RUN_FIELD_NUMBER: _ClassVar[int]
    IF_TURN_FIELD_NUMBER: _ClassVar[int]
    IF_INCARNATION_FIELD_NUMBER: _ClassVar[int]
    address: str
    to: _past_point_pb2.PastPoint
    dry_run: bool
    if_turn: int
    if_incarnation: int
    def __init__(self, address: _Optional[str] = ..., to: _Optional[_Union[_past_point_pb2.PastPoint, _Mapping]] = ..., dry_run: _Optional[bool] = ..., if_turn: _Optional[int] = ..., if_incarnation: _Optional[int] = ...) -> None: ...

class RevertActorResponse(_message.Message):
    __slots__ = ("actor", "copied", "duplicate", "newest_turn", "undo_turn", "sends", "events", "http_calls", "replies", "effects", "open_handlers", "open_asks", "undo_at_ms", "tasks")
    ACTOR_FIELD_NUMBER: _ClassVar[int]
    COPIED_FIELD_NUMBER: _ClassVar[int]
    DUPLICATE_FIELD_NUMBER: _ClassVar[int]
    NEWEST_TURN_FIELD_NUMBER: _ClassVar[int]
    UNDO_TURN_FIELD_NUMBER: _ClassVar[int]
    SENDS_FIELD_NUMBER: _ClassVar[int]
    EVENTS_FIELD_NUMBER: _ClassVar[int]
    HTTP_CALLS_FIELD_NUMBER: _ClassVar[int]
    REPLIES_FIELD_NUMBER: _ClassVar[int]
    EFFECTS_FIELD_NUMBER: _ClassVar[int]
    OPEN_HANDLERS_FIELD_NUMBER: _ClassVar[int]
    OPEN_ASKS_FIELD_NUMBER: _ClassVar[int]
    UNDO_AT_MS_FIELD_NUMBER: _ClassVar[int]
    TASKS_FIELD_NUMBER: _ClassVar[int]
    actor: Actor
    copied: CopiedState
    duplicate: bool
    newest_turn: int
    undo_turn: int
    sends: int
    events: int
    http_calls: int
    replies: int
    effects: _containers.RepeatedCompositeFieldContainer[LastingEffect]
    open_handlers: int
    open_asks: int
    undo_at_ms: int
    tasks: int
    def __init__(self, actor: _Optional[_Union[Actor, _Mapping]] = ..., copied: _Optional[_Union[CopiedState, _Mapping]] = ..., duplicate: _Optional[bool] = ..., newest_turn: _Optional[int] = ..., undo_turn: _Optional[int] = ..., sends: _Optional[int] = ..., events: _Optional[int] = ..., http_calls: _Optional[int] = ..., replies: _Optional[int] = ..., effects: _Optional[_Iterable[_Union[LastingEffect, _Mapping]]] = ..., open_handlers: _Optional[int] = ..., open_asks: _Optional[int] = ..., undo_at_ms: _Optional[int] = ..., tasks: _Optional[int] = ...) -> None: ...

class CopiedState(_message.Message):
    __slots__ = ("turn", "at_ms", "upgraded_from", "state_keys", "timers", "overdue_timers")
    TURN_FIELD_NUMBER: _ClassVar[int]
    AT_MS_FIELD_NUMBER: _ClassVar[int]
    UPGRADED_FROM_FIELD_NUMBER: _ClassVar[int]
    STATE_KEYS_FIELD_NUMBER: _ClassVar[int]
    TIMERS_FIELD_NUMBER: _ClassVar[int]
    OVERDUE_TIMERS_FIELD_NUMBER: _ClassVar[int]
    turn: int
    at_ms: int
    upgraded_from: str
    state_keys: int
    timers: int
    overdue_timers: int
    def __init__(self, turn: _Optional[int] = ..., at_ms: _Optional[int] = ..., upgraded_from: _Optional[str] = ..., state_keys: _Optional[int] = ..., timers: _Optional[int] = ..., overdue_timers: _Optional[int] = ...) -> None: ...

class LastingEffect(_message.Message):
    __slots__ = ("kind", "turn", "at_ms", "target", "message_id")
    KIND_FIELD_NUMBER: _ClassVar[int]
    TURN_FIELD_NUMBER: _ClassVar[int]
    AT_MS_FIELD_NUMBER: _ClassVar[int]
    TARGET_FIELD_NUMBER: _ClassVar[int]
    MESSAGE_ID_FIELD_NUMBER: _ClassVar[int]
    kind: LastingEffectKind
    turn: int
    at_ms: int
    target: str
    message_id: str
    def __init__(self, kind: _Optional[_Union[LastingEffectKind, str]] = ..., turn: _Optional[int] = ..., at_ms: _Optional[int] = ..., target: _Optional[str] = ..., message_id: _Optional[str] = ...) -> None: ...

class ForkActorRequest(_message.Message):
    __slots__ = ("address", "key", "at", "release")
    ADDRESS_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    AT_FIELD_NUMBER: _ClassVar[int]
    RELEASE_FIELD_NUMBER: _ClassVar[int]
    address: str
    key: str
    at: _past_point_pb2.PastPoint
    release: bool
    def __init__(self, address: _Optional[str] = ..., key: _Optional[str] = ..., at: _Optional[_Union[_past_point_pb2.PastPoint, _Mapping]] = ..., release: _Optional[bool] = ...) -> None: ...

class ForkActorResponse(_message.Message):
    __slots__ = ("actor", "copied", "duplicate")
    ACTOR_FIELD_NUMBER: _ClassVar[int]
    COPIED_FIELD_NUMBER: _ClassVar[int]
    DUPLICATE_FIELD_NUMBER: _ClassVar[int]
    actor: Actor
    copied: CopiedState
    duplicate: bool
    def __init__(self, actor: _Optional[_Union[Actor, _Mapping]] = ..., copied: _Optional[_Union[CopiedState, _Mapping]] = ..., duplicate: _Optional[bool] = ...) -> None: ...
