from google.protobuf.internal import containers as _containers
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class RehearsalFindingKind(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    REHEARSAL_FINDING_KIND_UNSPECIFIED: _ClassVar[RehearsalFindingKind]
    REHEARSAL_FINDING_KIND_NEW_FAILURE: _ClassVar[RehearsalFindingKind]
    REHEARSAL_FINDING_KIND_FIXED: _ClassVar[RehearsalFindingKind]
    REHEARSAL_FINDING_KIND_DIFFERENT: _ClassVar[RehearsalFindingKind]
    REHEARSAL_FINDING_KIND_ENDED: _ClassVar[RehearsalFindingKind]
REHEARSAL_FINDING_KIND_UNSPECIFIED: RehearsalFindingKind
REHEARSAL_FINDING_KIND_NEW_FAILURE: RehearsalFindingKind
REHEARSAL_FINDING_KIND_FIXED: RehearsalFindingKind
REHEARSAL_FINDING_KIND_DIFFERENT: RehearsalFindingKind
REHEARSAL_FINDING_KIND_ENDED: RehearsalFindingKind

class RehearsalReport(_message.Message):
    __slots__ = ("done", "actors", "turns_compared", "turns_not_compared", "new_failures", "fixed_failures", "different_turns", "ends", "restarts", "actors_without_memory", "fuel_before", "fuel_after", "out_of_time", "reach_ms", "findings")
    DONE_FIELD_NUMBER: _ClassVar[int]
    ACTORS_FIELD_NUMBER: _ClassVar[int]
    TURNS_COMPARED_FIELD_NUMBER: _ClassVar[int]
    TURNS_NOT_COMPARED_FIELD_NUMBER: _ClassVar[int]
    NEW_FAILURES_FIELD_NUMBER: _ClassVar[int]
    FIXED_FAILURES_FIELD_NUMBER: _ClassVar[int]
    DIFFERENT_TURNS_FIELD_NUMBER: _ClassVar[int]
    ENDS_FIELD_NUMBER: _ClassVar[int]
    RESTARTS_FIELD_NUMBER: _ClassVar[int]
    ACTORS_WITHOUT_MEMORY_FIELD_NUMBER: _ClassVar[int]
    FUEL_BEFORE_FIELD_NUMBER: _ClassVar[int]
    FUEL_AFTER_FIELD_NUMBER: _ClassVar[int]
    OUT_OF_TIME_FIELD_NUMBER: _ClassVar[int]
    REACH_MS_FIELD_NUMBER: _ClassVar[int]
    FINDINGS_FIELD_NUMBER: _ClassVar[int]
    done: bool
    actors: int
    turns_compared: int
    turns_not_compared: int
    new_failures: int
    fixed_failures: int
    different_turns: int
    ends: int
    restarts: int
    actors_without_memory: int
    fuel_before: int
    fuel_after: int
    out_of_time: bool
    reach_ms: int
    findings: _containers.RepeatedCompositeFieldContainer[RehearsalFinding]
    def __init__(self, done: _Optional[bool] = ..., actors: _Optional[int] = ..., turns_compared: _Optional[int] = ..., turns_not_compared: _Optional[int] = ..., new_failures: _Optional[int] = ..., fixed_failures: _Optional[int] = ..., different_turns: _Optional[int] = ..., ends: _Optional[int] = ..., restarts: _Optional[int] = ..., actors_without_memory: _Optional[int] = ..., fuel_before: _Optional[int] = ..., fuel_after: _Optional[int] = ..., out_of_time: _Optional[bool] = ..., reach_ms: _Optional[int] = ..., findings: _Optional[_Iterable[_Union[RehearsalFinding, _Mapping]]] = ...) -> None: ...

class RehearsalFinding(_message.Message):
    __slots__ = ("kind", "address", "turn", "input", "text", "changes")
    KIND_FIELD_NUMBER: _ClassVar[int]
    ADDRESS_FIELD_NUMBER: _ClassVar[int]
    TURN_FIELD_NUMBER: _ClassVar[int]
    INPUT_FIELD_NUMBER: _ClassVar[int]
    TEXT_FIELD_NUMBER: _ClassVar[int]
    CHANGES_FIELD_NUMBER: _ClassVar[int]
    kind: RehearsalFindingKind
    address: str
    turn: int
    input: str
    text: str
    changes: _containers.RepeatedCompositeFieldContainer[EffectChange]
    def __init__(self, kind: _Optional[_Union[RehearsalFindingKind, str]] = ..., address: _Optional[str] = ..., turn: _Optional[int] = ..., input: _Optional[str] = ..., text: _Optional[str] = ..., changes: _Optional[_Iterable[_Union[EffectChange, _Mapping]]] = ...) -> None: ...

class EffectChange(_message.Message):
    __slots__ = ("name", "before", "after")
    NAME_FIELD_NUMBER: _ClassVar[int]
    BEFORE_FIELD_NUMBER: _ClassVar[int]
    AFTER_FIELD_NUMBER: _ClassVar[int]
    name: str
    before: str
    after: str
    def __init__(self, name: _Optional[str] = ..., before: _Optional[str] = ..., after: _Optional[str] = ...) -> None: ...
