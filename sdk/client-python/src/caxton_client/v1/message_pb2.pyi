from caxton_client.v1 import error_pb2 as _error_pb2
from caxton_client.v1 import http_message_pb2 as _http_message_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class CancelOutcome(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    CANCEL_OUTCOME_UNSPECIFIED: _ClassVar[CancelOutcome]
    CANCEL_OUTCOME_REMOVED: _ClassVar[CancelOutcome]
    CANCEL_OUTCOME_STOPPING: _ClassVar[CancelOutcome]
    CANCEL_OUTCOME_FINISHED: _ClassVar[CancelOutcome]
    CANCEL_OUTCOME_NOT_FOUND: _ClassVar[CancelOutcome]

class TraceEventKind(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    TRACE_EVENT_KIND_UNSPECIFIED: _ClassVar[TraceEventKind]
    TRACE_EVENT_KIND_ARRIVED: _ClassVar[TraceEventKind]
    TRACE_EVENT_KIND_HANDLED: _ClassVar[TraceEventKind]
    TRACE_EVENT_KIND_FAILED: _ClassVar[TraceEventKind]
    TRACE_EVENT_KIND_DEAD_LETTERED: _ClassVar[TraceEventKind]

class TraceEffectKind(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    TRACE_EFFECT_KIND_UNSPECIFIED: _ClassVar[TraceEffectKind]
    TRACE_EFFECT_KIND_SEND: _ClassVar[TraceEffectKind]
    TRACE_EFFECT_KIND_ASK: _ClassVar[TraceEffectKind]
    TRACE_EFFECT_KIND_REPLY: _ClassVar[TraceEffectKind]
    TRACE_EFFECT_KIND_STATE_PUT: _ClassVar[TraceEffectKind]
    TRACE_EFFECT_KIND_STATE_DELETE: _ClassVar[TraceEffectKind]
    TRACE_EFFECT_KIND_EVENT: _ClassVar[TraceEffectKind]
    TRACE_EFFECT_KIND_TIMER_SET: _ClassVar[TraceEffectKind]
    TRACE_EFFECT_KIND_TIMER_CANCEL: _ClassVar[TraceEffectKind]
    TRACE_EFFECT_KIND_DESTROY: _ClassVar[TraceEffectKind]
CANCEL_OUTCOME_UNSPECIFIED: CancelOutcome
CANCEL_OUTCOME_REMOVED: CancelOutcome
CANCEL_OUTCOME_STOPPING: CancelOutcome
CANCEL_OUTCOME_FINISHED: CancelOutcome
CANCEL_OUTCOME_NOT_FOUND: CancelOutcome
TRACE_EVENT_KIND_UNSPECIFIED: TraceEventKind
TRACE_EVENT_KIND_ARRIVED: TraceEventKind
TRACE_EVENT_KIND_HANDLED: TraceEventKind
TRACE_EVENT_KIND_FAILED: TraceEventKind
TRACE_EVENT_KIND_DEAD_LETTERED: TraceEventKind
TRACE_EFFECT_KIND_UNSPECIFIED: TraceEffectKind
TRACE_EFFECT_KIND_SEND: TraceEffectKind
TRACE_EFFECT_KIND_ASK: TraceEffectKind
TRACE_EFFECT_KIND_REPLY: TraceEffectKind
TRACE_EFFECT_KIND_STATE_PUT: TraceEffectKind
TRACE_EFFECT_KIND_STATE_DELETE: TraceEffectKind
TRACE_EFFECT_KIND_EVENT: TraceEffectKind
TRACE_EFFECT_KIND_TIMER_SET: TraceEffectKind
TRACE_EFFECT_KIND_TIMER_CANCEL: TraceEffectKind
TRACE_EFFECT_KIND_DESTROY: TraceEffectKind

class Message(_message.Message):
    __slots__ = ("id", "sender", "receiver", "performative", "content_type", "content", "conversation_id", "reply_with", "in_reply_to", "reply_by_ms", "ontology", "language", "protocol", "headers")
    class HeadersEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: str
        def __init__(self, key: _Optional[str] = ..., value: _Optional[str] = ...) -> None: ...
    ID_FIELD_NUMBER: _ClassVar[int]
    SENDER_FIELD_NUMBER: _ClassVar[int]
    RECEIVER_FIELD_NUMBER: _ClassVar[int]
    PERFORMATIVE_FIELD_NUMBER: _ClassVar[int]
    CONTENT_TYPE_FIELD_NUMBER: _ClassVar[int]
    CONTENT_FIELD_NUMBER: _ClassVar[int]
    CONVERSATION_ID_FIELD_NUMBER: _ClassVar[int]
    REPLY_WITH_FIELD_NUMBER: _ClassVar[int]
    IN_REPLY_TO_FIELD_NUMBER: _ClassVar[int]
    REPLY_BY_MS_FIELD_NUMBER: _ClassVar[int]
    ONTOLOGY_FIELD_NUMBER: _ClassVar[int]
    LANGUAGE_FIELD_NUMBER: _ClassVar[int]
    PROTOCOL_FIELD_NUMBER: _ClassVar[int]
    HEADERS_FIELD_NUMBER: _ClassVar[int]
    id: str
    sender: str
    receiver: str
    performative: str
    content_type: str
    content: bytes
    conversation_id: str
    reply_with: str
    in_reply_to: str
    reply_by_ms: int
    ontology: str
    language: str
    protocol: str
    headers: _containers.ScalarMap[str, str]
    def __init__(self, id: _Optional[str] = ..., sender: _Optional[str] = ..., receiver: _Optional[str] = ..., performative: _Optional[str] = ..., content_type: _Optional[str] = ..., content: _Optional[bytes] = ..., conversation_id: _Optional[str] = ..., reply_with: _Optional[str] = ..., in_reply_to: _Optional[str] = ..., reply_by_ms: _Optional[int] = ..., ontology: _Optional[str] = ..., language: _Optional[str] = ..., protocol: _Optional[str] = ..., headers: _Optional[_Mapping[str, str]] = ...) -> None: ...

class OutgoingMessage(_message.Message):
    __slots__ = ("receiver", "id", "performative", "content_type", "content", "conversation_id", "reply_with", "in_reply_to", "ontology", "language", "protocol", "headers", "client", "retry_age_ms", "subscription_token")
    class HeadersEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: str
        def __init__(self, key: _Optional[str] = ..., value: _Optional[str] = ...) -> None: ...
    RECEIVER_FIELD_NUMBER: _ClassVar[int]
    ID_FIELD_NUMBER: _ClassVar[int]
    PERFORMATIVE_FIELD_NUMBER: _ClassVar[int]
    CONTENT_TYPE_FIELD_NUMBER: _ClassVar[int]
    CONTENT_FIELD_NUMBER: _ClassVar[int]
    CONVERSATION_ID_FIELD_NUMBER: _ClassVar[int]
    REPLY_WITH_FIELD_NUMBER: _ClassVar[int]
    IN_REPLY_TO_FIELD_NUMBER: _ClassVar[int]
    ONTOLOGY_FIELD_NUMBER: _ClassVar[int]
    LANGUAGE_FIELD_NUMBER: _ClassVar[int]
    PROTOCOL_FIELD_NUMBER: _ClassVar[int]
    HEADERS_FIELD_NUMBER: _ClassVar[int]
    CLIENT_FIELD_NUMBER: _ClassVar[int]
    RETRY_AGE_MS_FIELD_NUMBER: _ClassVar[int]
    SUBSCRIPTION_TOKEN_FIELD_NUMBER: _ClassVar[int]
    receiver: str
    id: str
    performative: str
    content_type: str
    content: bytes
    conversation_id: str
    reply_with: str
    in_reply_to: str
    ontology: str
    language: str
    protocol: str
    headers: _containers.ScalarMap[str, str]
    client: str
    retry_age_ms: int
    subscription_token: str
    def __init__(self, receiver: _Optional[str] = ..., id: _Optional[str] = ..., performative: _Optional[str] = ..., content_type: _Optional[str] = ..., content: _Optional[bytes] = ..., conversation_id: _Optional[str] = ..., reply_with: _Optional[str] = ..., in_reply_to: _Optional[str] = ..., ontology: _Optional[str] = ..., language: _Optional[str] = ..., protocol: _Optional[str] = ..., headers: _Optional[_Mapping[str, str]] = ..., client: _Optional[str] = ..., retry_age_ms: _Optional[int] = ..., subscription_token: _Optional[str] = ...) -> None: ...

class SendMessageRequest(_message.Message):
    __slots__ = ("message",)
    MESSAGE_FIELD_NUMBER: _ClassVar[int]
    message: OutgoingMessage
    def __init__(self, message: _Optional[_Union[OutgoingMessage, _Mapping]] = ...) -> None: ...

class SendMessageResponse(_message.Message):
    __slots__ = ("id", "duplicate", "partition", "frame")
    ID_FIELD_NUMBER: _ClassVar[int]
    DUPLICATE_FIELD_NUMBER: _ClassVar[int]
    PARTITION_FIELD_NUMBER: _ClassVar[int]
    FRAME_FIELD_NUMBER: _ClassVar[int]
    id: str
    duplicate: bool
    partition: int
    frame: int
    def __init__(self, id: _Optional[str] = ..., duplicate: _Optional[bool] = ..., partition: _Optional[int] = ..., frame: _Optional[int] = ...) -> None: ...

class AskRequest(_message.Message):
    __slots__ = ("message", "timeout_ms")
    MESSAGE_FIELD_NUMBER: _ClassVar[int]
    TIMEOUT_MS_FIELD_NUMBER: _ClassVar[int]
    message: OutgoingMessage
    timeout_ms: int
    def __init__(self, message: _Optional[_Union[OutgoingMessage, _Mapping]] = ..., timeout_ms: _Optional[int] = ...) -> None: ...

class AskResponse(_message.Message):
    __slots__ = ("id", "duplicate", "reply", "reply_follows")
    ID_FIELD_NUMBER: _ClassVar[int]
    DUPLICATE_FIELD_NUMBER: _ClassVar[int]
    REPLY_FIELD_NUMBER: _ClassVar[int]
    REPLY_FOLLOWS_FIELD_NUMBER: _ClassVar[int]
    id: str
    duplicate: bool
    reply: Message
    reply_follows: bool
    def __init__(self, id: _Optional[str] = ..., duplicate: _Optional[bool] = ..., reply: _Optional[_Union[Message, _Mapping]] = ..., reply_follows: _Optional[bool] = ...) -> None: ...

class MessageCall(_message.Message):
    __slots__ = ("call_id", "message", "ask", "timeout_ms", "traceparent")
    CALL_ID_FIELD_NUMBER: _ClassVar[int]
    MESSAGE_FIELD_NUMBER: _ClassVar[int]
    ASK_FIELD_NUMBER: _ClassVar[int]
    TIMEOUT_MS_FIELD_NUMBER: _ClassVar[int]
    TRACEPARENT_FIELD_NUMBER: _ClassVar[int]
    call_id: int
    message: OutgoingMessage
    ask: bool
    timeout_ms: int
    traceparent: str
    def __init__(self, call_id: _Optional[int] = ..., message: _Optional[_Union[OutgoingMessage, _Mapping]] = ..., ask: _Optional[bool] = ..., timeout_ms: _Optional[int] = ..., traceparent: _Optional[str] = ...) -> None: ...

class MessageAnswer(_message.Message):
    __slots__ = ("call_id", "sent", "replied", "failure")
    CALL_ID_FIELD_NUMBER: _ClassVar[int]
    SENT_FIELD_NUMBER: _ClassVar[int]
    REPLIED_FIELD_NUMBER: _ClassVar[int]
    FAILURE_FIELD_NUMBER: _ClassVar[int]
    call_id: int
    sent: SendMessageResponse
    replied: AskResponse
    failure: CallFailure
    def __init__(self, call_id: _Optional[int] = ..., sent: _Optional[_Union[SendMessageResponse, _Mapping]] = ..., replied: _Optional[_Union[AskResponse, _Mapping]] = ..., failure: _Optional[_Union[CallFailure, _Mapping]] = ...) -> None: ...

class CallFailure(_message.Message):
    __slots__ = ("grpc_status", "error")
    GRPC_STATUS_FIELD_NUMBER: _ClassVar[int]
    ERROR_FIELD_NUMBER: _ClassVar[int]
    grpc_status: int
    error: _error_pb2.ErrorDetail
    def __init__(self, grpc_status: _Optional[int] = ..., error: _Optional[_Union[_error_pb2.ErrorDetail, _Mapping]] = ...) -> None: ...

class CancelMessageRequest(_message.Message):
    __slots__ = ("receiver", "id", "client", "sender")
    RECEIVER_FIELD_NUMBER: _ClassVar[int]
    ID_FIELD_NUMBER: _ClassVar[int]
    CLIENT_FIELD_NUMBER: _ClassVar[int]
    SENDER_FIELD_NUMBER: _ClassVar[int]
    receiver: str
    id: str
    client: str
    sender: str
    def __init__(self, receiver: _Optional[str] = ..., id: _Optional[str] = ..., client: _Optional[str] = ..., sender: _Optional[str] = ...) -> None: ...

class CancelMessageResponse(_message.Message):
    __slots__ = ("outcome",)
    OUTCOME_FIELD_NUMBER: _ClassVar[int]
    outcome: CancelOutcome
    def __init__(self, outcome: _Optional[_Union[CancelOutcome, str]] = ...) -> None: ...

class BatchMessagesRequest(_message.Message):
    __slots__ = ("calls",)
    CALLS_FIELD_NUMBER: _ClassVar[int]
    calls: _containers.RepeatedCompositeFieldContainer[MessageCall]
    def __init__(self, calls: _Optional[_Iterable[_Union[MessageCall, _Mapping]]] = ...) -> None: ...

class BatchMessagesResponse(_message.Message):
    __slots__ = ("answers",)
    ANSWERS_FIELD_NUMBER: _ClassVar[int]
    answers: _containers.RepeatedCompositeFieldContainer[MessageAnswer]
    def __init__(self, answers: _Optional[_Iterable[_Union[MessageAnswer, _Mapping]]] = ...) -> None: ...

class ExchangeMessagesRequest(_message.Message):
    __slots__ = ("calls",)
    CALLS_FIELD_NUMBER: _ClassVar[int]
    calls: _containers.RepeatedCompositeFieldContainer[MessageCall]
    def __init__(self, calls: _Optional[_Iterable[_Union[MessageCall, _Mapping]]] = ...) -> None: ...

class ExchangeMessagesResponse(_message.Message):
    __slots__ = ("answers", "limits")
    ANSWERS_FIELD_NUMBER: _ClassVar[int]
    LIMITS_FIELD_NUMBER: _ClassVar[int]
    answers: _containers.RepeatedCompositeFieldContainer[MessageAnswer]
    limits: ExchangeLimits
    def __init__(self, answers: _Optional[_Iterable[_Union[MessageAnswer, _Mapping]]] = ..., limits: _Optional[_Union[ExchangeLimits, _Mapping]] = ...) -> None: ...

class ExchangeLimits(_message.Message):
    __slots__ = ("calls_max", "batch_calls_max", "batch_bytes_max")
    CALLS_MAX_FIELD_NUMBER: _ClassVar[int]
    BATCH_CALLS_MAX_FIELD_NUMBER: _ClassVar[int]
    BATCH_BYTES_MAX_FIELD_NUMBER: _ClassVar[int]
    calls_max: int
    batch_calls_max: int
    batch_bytes_max: int
    def __init__(self, calls_max: _Optional[int] = ..., batch_calls_max: _Optional[int] = ..., batch_bytes_max: _Optional[int] = ...) -> None: ...

class SubscribeMessagesRequest(_message.Message):
    __slots__ = ("address", "performatives", "conversation_id", "resume_token", "replies_from", "client")
    ADDRESS_FIELD_NUMBER: _ClassVar[int]
    PERFORMATIVES_FIELD_NUMBER: _ClassVar[int]
    CONVERSATION_ID_FIELD_NUMBER: _ClassVar[int]
    RESUME_TOKEN_FIELD_NUMBER: _ClassVar[int]
    REPLIES_FROM_FIELD_NUMBER: _ClassVar[int]
    CLIENT_FIELD_NUMBER: _ClassVar[int]
    address: str
    performatives: _containers.RepeatedScalarFieldContainer[str]
    conversation_id: str
    resume_token: str
    replies_from: str
    client: str
    def __init__(self, address: _Optional[str] = ..., performatives: _Optional[_Iterable[str]] = ..., conversation_id: _Optional[str] = ..., resume_token: _Optional[str] = ..., replies_from: _Optional[str] = ..., client: _Optional[str] = ...) -> None: ...

class SubscribeMessagesResponse(_message.Message):
    __slots__ = ("message", "partition", "frame", "resume_token")
    MESSAGE_FIELD_NUMBER: _ClassVar[int]
    PARTITION_FIELD_NUMBER: _ClassVar[int]
    FRAME_FIELD_NUMBER: _ClassVar[int]
    RESUME_TOKEN_FIELD_NUMBER: _ClassVar[int]
    message: Message
    partition: int
    frame: int
    resume_token: str
    def __init__(self, message: _Optional[_Union[Message, _Mapping]] = ..., partition: _Optional[int] = ..., frame: _Optional[int] = ..., resume_token: _Optional[str] = ...) -> None: ...

class TraceMessageRequest(_message.Message):
    __slots__ = ("conversation_id", "message_id", "timeout_ms", "any_id", "newest_first")
    CONVERSATION_ID_FIELD_NUMBER: _ClassVar[int]
    MESSAGE_ID_FIELD_NUMBER: _ClassVar[int]
    TIMEOUT_MS_FIELD_NUMBER: _ClassVar[int]
    ANY_ID_FIELD_NUMBER: _ClassVar[int]
    NEWEST_FIRST_FIELD_NUMBER: _ClassVar[int]
    conversation_id: str
    message_id: str
    timeout_ms: int
    any_id: str
    newest_first: bool
    def __init__(self, conversation_id: _Optional[str] = ..., message_id: _Optional[str] = ..., timeout_ms: _Optional[int] = ..., any_id: _Optional[str] = ..., newest_first: _Optional[bool] = ...) -> None: ...

class TraceMessageResponse(_message.Message):
    __slots__ = ("events", "complete", "replay_failure", "reach_ms", "searched_from_ms")
    EVENTS_FIELD_NUMBER: _ClassVar[int]
    COMPLETE_FIELD_NUMBER: _ClassVar[int]
    REPLAY_FAILURE_FIELD_NUMBER: _ClassVar[int]
    REACH_MS_FIELD_NUMBER: _ClassVar[int]
    SEARCHED_FROM_MS_FIELD_NUMBER: _ClassVar[int]
    events: _containers.RepeatedCompositeFieldContainer[TraceEvent]
    complete: bool
    replay_failure: str
    reach_ms: int
    searched_from_ms: int
    def __init__(self, events: _Optional[_Iterable[_Union[TraceEvent, _Mapping]]] = ..., complete: _Optional[bool] = ..., replay_failure: _Optional[str] = ..., reach_ms: _Optional[int] = ..., searched_from_ms: _Optional[int] = ...) -> None: ...

class TraceEvent(_message.Message):
    __slots__ = ("kind", "at_ms", "partition", "frame", "message_id", "receiver", "message", "content_bytes", "cause_id", "effects", "open", "code", "reason", "attempts", "retry_at_ms", "version")
    KIND_FIELD_NUMBER: _ClassVar[int]
    AT_MS_FIELD_NUMBER: _ClassVar[int]
    PARTITION_FIELD_NUMBER: _ClassVar[int]
    FRAME_FIELD_NUMBER: _ClassVar[int]
    MESSAGE_ID_FIELD_NUMBER: _ClassVar[int]
    RECEIVER_FIELD_NUMBER: _ClassVar[int]
    MESSAGE_FIELD_NUMBER: _ClassVar[int]
    CONTENT_BYTES_FIELD_NUMBER: _ClassVar[int]
    CAUSE_ID_FIELD_NUMBER: _ClassVar[int]
    EFFECTS_FIELD_NUMBER: _ClassVar[int]
    OPEN_FIELD_NUMBER: _ClassVar[int]
    CODE_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    ATTEMPTS_FIELD_NUMBER: _ClassVar[int]
    RETRY_AT_MS_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    kind: TraceEventKind
    at_ms: int
    partition: int
    frame: int
    message_id: str
    receiver: str
    message: Message
    content_bytes: int
    cause_id: str
    effects: _containers.RepeatedCompositeFieldContainer[TraceEffect]
    open: bool
    code: str
    reason: str
    attempts: int
    retry_at_ms: int
    version: str
    def __init__(self, kind: _Optional[_Union[TraceEventKind, str]] = ..., at_ms: _Optional[int] = ..., partition: _Optional[int] = ..., frame: _Optional[int] = ..., message_id: _Optional[str] = ..., receiver: _Optional[str] = ..., message: _Optional[_Union[Message, _Mapping]] = ..., content_bytes: _Optional[int] = ..., cause_id: _Optional[str] = ..., effects: _Optional[_Iterable[_Union[TraceEffect, _Mapping]]] = ..., open: _Optional[bool] = ..., code: _Optional[str] = ..., reason: _Optional[str] = ..., attempts: _Optional[int] = ..., retry_at_ms: _Optional[int] = ..., version: _Optional[str] = ...) -> None: ...

class TraceEffect(_message.Message):
    __slots__ = ("kind", "name", "message_id", "bytes", "request")
    KIND_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    MESSAGE_ID_FIELD_NUMBER: _ClassVar[int]
    BYTES_FIELD_NUMBER: _ClassVar[int]
    REQUEST_FIELD_NUMBER: _ClassVar[int]
    kind: TraceEffectKind
    name: str
    message_id: str
    bytes: int
    request: _http_message_pb2.HttpMessage
    def __init__(self, kind: _Optional[_Union[TraceEffectKind, str]] = ..., name: _Optional[str] = ..., message_id: _Optional[str] = ..., bytes: _Optional[int] = ..., request: _Optional[_Union[_http_message_pb2.HttpMessage, _Mapping]] = ...) -> None: ...
