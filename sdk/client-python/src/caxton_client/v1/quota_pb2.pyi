from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from typing import ClassVar as _ClassVar, Optional as _Optional

DESCRIPTOR: _descriptor.FileDescriptor

class QuotaUse(_message.Message):
    __slots__ = ("key", "used", "quota", "waited_ms")
    KEY_FIELD_NUMBER: _ClassVar[int]
    USED_FIELD_NUMBER: _ClassVar[int]
    QUOTA_FIELD_NUMBER: _ClassVar[int]
    WAITED_MS_FIELD_NUMBER: _ClassVar[int]
    key: str
    used: float
    quota: float
    waited_ms: int
    def __init__(self, key: _Optional[str] = ..., used: _Optional[float] = ..., quota: _Optional[float] = ..., waited_ms: _Optional[int] = ...) -> None: ...
