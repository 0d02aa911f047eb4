from google.protobuf.internal import containers as _containers
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class SupervisorNodeKind(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    SUPERVISOR_NODE_KIND_UNSPECIFIED: _ClassVar[SupervisorNodeKind]
    SUPERVISOR_NODE_KIND_NODE: _ClassVar[SupervisorNodeKind]
    SUPERVISOR_NODE_KIND_WORKER: _ClassVar[SupervisorNodeKind]
    SUPERVISOR_NODE_KIND_PARTITION: _ClassVar[SupervisorNodeKind]
    SUPERVISOR_NODE_KIND_AGENT: _ClassVar[SupervisorNodeKind]
    SUPERVISOR_NODE_KIND_ACTOR: _ClassVar[SupervisorNodeKind]
    SUPERVISOR_NODE_KIND_CLUSTER: _ClassVar[SupervisorNodeKind]
SUPERVISOR_NODE_KIND_UNSPECIFIED: SupervisorNodeKind
SUPERVISOR_NODE_KIND_NODE: SupervisorNodeKind
SUPERVISOR_NODE_KIND_WORKER: SupervisorNodeKind
SUPERVISOR_NODE_KIND_PARTITION: SupervisorNodeKind
SUPERVISOR_NODE_KIND_AGENT: SupervisorNodeKind
SUPERVISOR_NODE_KIND_ACTOR: SupervisorNodeKind
SUPERVISOR_NODE_KIND_CLUSTER: SupervisorNodeKind

class SupervisorNode(_message.Message):
    __slots__ = ("kind", "name", "status", "strategy", "restarts", "children", "omitted")
    KIND_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    STATUS_FIELD_NUMBER: _ClassVar[int]
    STRATEGY_FIELD_NUMBER: _ClassVar[int]
    RESTARTS_FIELD_NUMBER: _ClassVar[int]
    CHILDREN_FIELD_NUMBER: _ClassVar[int]
    OMITTED_FIELD_NUMBER: _ClassVar[int]
    kind: SupervisorNodeKind
    name: str
    status: str
    strategy: str
    restarts: int
    children: _containers.RepeatedCompositeFieldContainer[SupervisorNode]
    omitted: int
    def __init__(self, kind: _Optional[_Union[SupervisorNodeKind, str]] = ..., name: _Optional[str] = ..., status: _Optional[str] = ..., strategy: _Optional[str] = ..., restarts: _Optional[int] = ..., children: _Optional[_Iterable[_Union[SupervisorNode, _Mapping]]] = ..., omitted: _Optional[int] = ...) -> None: ...

class GetTreeRequest(_message.Message):
    __slots__ = ("actors_max",)
    ACTORS_MAX_FIELD_NUMBER: _ClassVar[int]
    actors_max: int
    def __init__(self, actors_max: _Optional[int] = ...) -> None: ...

class GetTreeResponse(_message.Message):
    __slots__ = ("root",)
    ROOT_FIELD_NUMBER: _ClassVar[int]
    root: SupervisorNode
    def __init__(self, root: _Optional[_Union[SupervisorNode, _Mapping]] = ...) -> None: ...
