from google.protobuf.internal import containers as _containers
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class ClusterStatus(_message.Message):
    __slots__ = ("enabled", "answered_by", "leader", "term", "nodes", "partitions", "mode", "incomplete_copies", "storage_unavailable", "cluster_version")
    ENABLED_FIELD_NUMBER: _ClassVar[int]
    ANSWERED_BY_FIELD_NUMBER: _ClassVar[int]
    LEADER_FIELD_NUMBER: _ClassVar[int]
    TERM_FIELD_NUMBER: _ClassVar[int]
    NODES_FIELD_NUMBER: _ClassVar[int]
    PARTITIONS_FIELD_NUMBER: _ClassVar[int]
    MODE_FIELD_NUMBER: _ClassVar[int]
    INCOMPLETE_COPIES_FIELD_NUMBER: _ClassVar[int]
    STORAGE_UNAVAILABLE_FIELD_NUMBER: _ClassVar[int]
    CLUSTER_VERSION_FIELD_NUMBER: _ClassVar[int]
    enabled: bool
    answered_by: str
    leader: str
    term: int
    nodes: _containers.RepeatedCompositeFieldContainer[ClusterMember]
    partitions: _containers.RepeatedCompositeFieldContainer[ClusterPartition]
    mode: str
    incomplete_copies: _containers.RepeatedScalarFieldContainer[str]
    storage_unavailable: bool
    cluster_version: int
    def __init__(self, enabled: _Optional[bool] = ..., answered_by: _Optional[str] = ..., leader: _Optional[str] = ..., term: _Optional[int] = ..., nodes: _Optional[_Iterable[_Union[ClusterMember, _Mapping]]] = ..., partitions: _Optional[_Iterable[_Union[ClusterPartition, _Mapping]]] = ..., mode: _Optional[str] = ..., incomplete_copies: _Optional[_Iterable[str]] = ..., storage_unavailable: _Optional[bool] = ..., cluster_version: _Optional[int] = ...) -> None: ...

class ClusterMember(_message.Message):
    __slots__ = ("id", "reachable", "leader", "voter", "draining", "partitions", "zone", "version", "cluster_version_max", "trouble", "cut_from")
    ID_FIELD_NUMBER: _ClassVar[int]
    REACHABLE_FIELD_NUMBER: _ClassVar[int]
    LEADER_FIELD_NUMBER: _ClassVar[int]
    VOTER_FIELD_NUMBER: _ClassVar[int]
    DRAINING_FIELD_NUMBER: _ClassVar[int]
    PARTITIONS_FIELD_NUMBER: _ClassVar[int]
    ZONE_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    CLUSTER_VERSION_MAX_FIELD_NUMBER: _ClassVar[int]
    TROUBLE_FIELD_NUMBER: _ClassVar[int]
    CUT_FROM_FIELD_NUMBER: _ClassVar[int]
    id: str
    reachable: bool
    leader: bool
    voter: bool
    draining: bool
    partitions: int
    zone: str
    version: str
    cluster_version_max: int
    trouble: str
    cut_from: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, id: _Optional[str] = ..., reachable: _Optional[bool] = ..., leader: _Optional[bool] = ..., voter: _Optional[bool] = ..., draining: _Optional[bool] = ..., partitions: _Optional[int] = ..., zone: _Optional[str] = ..., version: _Optional[str] = ..., cluster_version_max: _Optional[int] = ..., trouble: _Optional[str] = ..., cut_from: _Optional[_Iterable[str]] = ...) -> None: ...

class ClusterPartition(_message.Message):
    __slots__ = ("partition", "owner", "open", "next_owner", "standbys")
    PARTITION_FIELD_NUMBER: _ClassVar[int]
    OWNER_FIELD_NUMBER: _ClassVar[int]
    OPEN_FIELD_NUMBER: _ClassVar[int]
    NEXT_OWNER_FIELD_NUMBER: _ClassVar[int]
    STANDBYS_FIELD_NUMBER: _ClassVar[int]
    partition: int
    owner: str
    open: bool
    next_owner: str
    standbys: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, partition: _Optional[int] = ..., owner: _Optional[str] = ..., open: _Optional[bool] = ..., next_owner: _Optional[str] = ..., standbys: _Optional[_Iterable[str]] = ...) -> None: ...

class GetClusterRequest(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class GetClusterResponse(_message.Message):
    __slots__ = ("cluster",)
    CLUSTER_FIELD_NUMBER: _ClassVar[int]
    cluster: ClusterStatus
    def __init__(self, cluster: _Optional[_Union[ClusterStatus, _Mapping]] = ...) -> None: ...

class DrainNodeRequest(_message.Message):
    __slots__ = ("node",)
    NODE_FIELD_NUMBER: _ClassVar[int]
    node: str
    def __init__(self, node: _Optional[str] = ...) -> None: ...

class DrainNodeResponse(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class UndrainNodeRequest(_message.Message):
    __slots__ = ("node",)
    NODE_FIELD_NUMBER: _ClassVar[int]
    node: str
    def __init__(self, node: _Optional[str] = ...) -> None: ...

class UndrainNodeResponse(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class RemoveNodeRequest(_message.Message):
    __slots__ = ("node",)
    NODE_FIELD_NUMBER: _ClassVar[int]
    node: str
    def __init__(self, node: _Optional[str] = ...) -> None: ...

class RemoveNodeResponse(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class TransferLeadershipRequest(_message.Message):
    __slots__ = ("node",)
    NODE_FIELD_NUMBER: _ClassVar[int]
    node: str
    def __init__(self, node: _Optional[str] = ...) -> None: ...

class TransferLeadershipResponse(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...
