from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from typing import ClassVar as _ClassVar, Optional as _Optional

DESCRIPTOR: _descriptor.FileDescriptor

class PastPoint(_message.Message):
    __slots__ = ("turn", "time_ms", "message_id", "earliest")
    TURN_FIELD_NUMBER: _ClassVar[int]
    TIME_MS_FIELD_NUMBER: _ClassVar[int]
    MESSAGE_ID_FIELD_NUMBER: _ClassVar[int]
    EARLIEST_FIELD_NUMBER: _ClassVar[int]
    turn: int
    time_ms: int
    message_id: str
    earliest: bool
    def __init__(self, turn: _Optional[int] = ..., time_ms: _Optional[int] = ..., message_id: _Optional[str] = ..., earliest: _Optional[bool] = ...) -> None: ...
