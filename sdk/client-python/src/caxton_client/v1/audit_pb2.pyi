from google.protobuf.internal import containers as _containers
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class AuditRecord(_message.Message):
    __slots__ = ("time_ms", "started_ms", "node", "caller", "address", "protocol", "method", "namespace", "target", "result", "grant", "detail", "trace_id", "count", "chain", "sequence", "previous_hash", "hash")
    TIME_MS_FIELD_NUMBER: _ClassVar[int]
    STARTED_MS_FIELD_NUMBER: _ClassVar[int]
    NODE_FIELD_NUMBER: _ClassVar[int]
    CALLER_FIELD_NUMBER: _ClassVar[int]
    ADDRESS_FIELD_NUMBER: _ClassVar[int]
    PROTOCOL_FIELD_NUMBER: _ClassVar[int]
    METHOD_FIELD_NUMBER: _ClassVar[int]
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    TARGET_FIELD_NUMBER: _ClassVar[int]
    RESULT_FIELD_NUMBER: _ClassVar[int]
    GRANT_FIELD_NUMBER: _ClassVar[int]
    DETAIL_FIELD_NUMBER: _ClassVar[int]
    TRACE_ID_FIELD_NUMBER: _ClassVar[int]
    COUNT_FIELD_NUMBER: _ClassVar[int]
    CHAIN_FIELD_NUMBER: _ClassVar[int]
    SEQUENCE_FIELD_NUMBER: _ClassVar[int]
    PREVIOUS_HASH_FIELD_NUMBER: _ClassVar[int]
    HASH_FIELD_NUMBER: _ClassVar[int]
    time_ms: int
    started_ms: int
    node: str
    caller: str
    address: str
    protocol: str
    method: str
    namespace: str
    target: str
    result: str
    grant: str
    detail: str
    trace_id: str
    count: int
    chain: str
    sequence: int
    previous_hash: str
    hash: str
    def __init__(self, time_ms: _Optional[int] = ..., started_ms: _Optional[int] = ..., node: _Optional[str] = ..., caller: _Optional[str] = ..., address: _Optional[str] = ..., protocol: _Optional[str] = ..., method: _Optional[str] = ..., namespace: _Optional[str] = ..., target: _Optional[str] = ..., result: _Optional[str] = ..., grant: _Optional[str] = ..., detail: _Optional[str] = ..., trace_id: _Optional[str] = ..., count: _Optional[int] = ..., chain: _Optional[str] = ..., sequence: _Optional[int] = ..., previous_hash: _Optional[str] = ..., hash: _Optional[str] = ...) -> None: ...

class ListAuditRecordsRequest(_message.Message):
    __slots__ = ("since_ms", "until_ms", "caller", "namespace", "result", "refused", "newest_first", "page_size", "page_token")
    SINCE_MS_FIELD_NUMBER: _ClassVar[int]
    UNTIL_MS_FIELD_NUMBER: _ClassVar[int]
    CALLER_FIELD_NUMBER: _ClassVar[int]
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    RESULT_FIELD_NUMBER: _ClassVar[int]
    REFUSED_FIELD_NUMBER: _ClassVar[int]
    NEWEST_FIRST_FIELD_NUMBER: _ClassVar[int]
    PAGE_SIZE_FIELD_NUMBER: _ClassVar[int]
    PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    since_ms: int
    until_ms: int
    caller: str
    namespace: str
    result: str
    refused: bool
    newest_first: bool
    page_size: int
    page_token: str
    def __init__(self, since_ms: _Optional[int] = ..., until_ms: _Optional[int] = ..., caller: _Optional[str] = ..., namespace: _Optional[str] = ..., result: _Optional[str] = ..., refused: _Optional[bool] = ..., newest_first: _Optional[bool] = ..., page_size: _Optional[int] = ..., page_token: _Optional[str] = ...) -> None: ...

class ListAuditRecordsResponse(_message.Message):
    __slots__ = ("records", "next_page_token", "resume_token")
    RECORDS_FIELD_NUMBER: _ClassVar[int]
    NEXT_PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    RESUME_TOKEN_FIELD_NUMBER: _ClassVar[int]
    records: _containers.RepeatedCompositeFieldContainer[AuditRecord]
    next_page_token: str
    resume_token: str
    def __init__(self, records: _Optional[_Iterable[_Union[AuditRecord, _Mapping]]] = ..., next_page_token: _Optional[str] = ..., resume_token: _Optional[str] = ...) -> None: ...

class StreamAuditRecordsRequest(_message.Message):
    __slots__ = ("caller", "namespace", "result", "refused", "resume_token")
    CALLER_FIELD_NUMBER: _ClassVar[int]
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    RESULT_FIELD_NUMBER: _ClassVar[int]
    REFUSED_FIELD_NUMBER: _ClassVar[int]
    RESUME_TOKEN_FIELD_NUMBER: _ClassVar[int]
    caller: str
    namespace: str
    result: str
    refused: bool
    resume_token: str
    def __init__(self, caller: _Optional[str] = ..., namespace: _Optional[str] = ..., result: _Optional[str] = ..., refused: _Optional[bool] = ..., resume_token: _Optional[str] = ...) -> None: ...

class StreamAuditRecordsResponse(_message.Message):
    __slots__ = ("record", "resume_token")
    RECORD_FIELD_NUMBER: _ClassVar[int]
    RESUME_TOKEN_FIELD_NUMBER: _ClassVar[int]
    record: AuditRecord
    resume_token: str
    def __init__(self, record: _Optional[_Union[AuditRecord, _Mapping]] = ..., resume_token: _Optional[str] = ...) -> None: ...

class AuditHead(_message.Message):
    __slots__ = ("chain", "sequence", "hash")
    CHAIN_FIELD_NUMBER: _ClassVar[int]
    SEQUENCE_FIELD_NUMBER: _ClassVar[int]
    HASH_FIELD_NUMBER: _ClassVar[int]
    chain: str
    sequence: int
    hash: str
    def __init__(self, chain: _Optional[str] = ..., sequence: _Optional[int] = ..., hash: _Optional[str] = ...) -> None: ...

class AuditProblem(_message.Message):
    __slots__ = ("chain", "sequence", "message")
    CHAIN_FIELD_NUMBER: _ClassVar[int]
    SEQUENCE_FIELD_NUMBER: _ClassVar[int]
    MESSAGE_FIELD_NUMBER: _ClassVar[int]
    chain: str
    sequence: int
    message: str
    def __init__(self, chain: _Optional[str] = ..., sequence: _Optional[int] = ..., message: _Optional[str] = ...) -> None: ...

class VerifyAuditRequest(_message.Message):
    __slots__ = ("heads",)
    HEADS_FIELD_NUMBER: _ClassVar[int]
    heads: _containers.RepeatedCompositeFieldContainer[AuditHead]
    def __init__(self, heads: _Optional[_Iterable[_Union[AuditHead, _Mapping]]] = ...) -> None: ...

class VerifyAuditResponse(_message.Message):
    __slots__ = ("records", "heads", "problems", "problem_count", "expired_heads")
    RECORDS_FIELD_NUMBER: _ClassVar[int]
    HEADS_FIELD_NUMBER: _ClassVar[int]
    PROBLEMS_FIELD_NUMBER: _ClassVar[int]
    PROBLEM_COUNT_FIELD_NUMBER: _ClassVar[int]
    EXPIRED_HEADS_FIELD_NUMBER: _ClassVar[int]
    records: int
    heads: _containers.RepeatedCompositeFieldContainer[AuditHead]
    problems: _containers.RepeatedCompositeFieldContainer[AuditProblem]
    problem_count: int
    expired_heads: _containers.RepeatedCompositeFieldContainer[AuditHead]
    def __init__(self, records: _Optional[int] = ..., heads: _Optional[_Iterable[_Union[AuditHead, _Mapping]]] = ..., problems: _Optional[_Iterable[_Union[AuditProblem, _Mapping]]] = ..., problem_count: _Optional[int] = ..., expired_heads: _Optional[_Iterable[_Union[AuditHead, _Mapping]]] = ...) -> None: ...
