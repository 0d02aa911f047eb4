from caxton_client.v1 import quota_pb2 as _quota_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class Namespace(_message.Message):
    __slots__ = ("name", "declared", "description", "agents", "callers", "subscribe_topics", "publish_topics", "shared_secrets", "manifest", "changed_at_ms", "use")
    NAME_FIELD_NUMBER: _ClassVar[int]
    DECLARED_FIELD_NUMBER: _ClassVar[int]
    DESCRIPTION_FIELD_NUMBER: _ClassVar[int]
    AGENTS_FIELD_NUMBER: _ClassVar[int]
    CALLERS_FIELD_NUMBER: _ClassVar[int]
    SUBSCRIBE_TOPICS_FIELD_NUMBER: _ClassVar[int]
    PUBLISH_TOPICS_FIELD_NUMBER: _ClassVar[int]
    SHARED_SECRETS_FIELD_NUMBER: _ClassVar[int]
    MANIFEST_FIELD_NUMBER: _ClassVar[int]
    CHANGED_AT_MS_FIELD_NUMBER: _ClassVar[int]
    USE_FIELD_NUMBER: _ClassVar[int]
    name: str
    declared: bool
    description: str
    agents: int
    callers: _containers.RepeatedScalarFieldContainer[str]
    subscribe_topics: _containers.RepeatedScalarFieldContainer[str]
    publish_topics: _containers.RepeatedScalarFieldContainer[str]
    shared_secrets: _containers.RepeatedScalarFieldContainer[str]
    manifest: str
    changed_at_ms: int
    use: _containers.RepeatedCompositeFieldContainer[_quota_pb2.QuotaUse]
    def __init__(self, name: _Optional[str] = ..., declared: _Optional[bool] = ..., description: _Optional[str] = ..., agents: _Optional[int] = ..., callers: _Optional[_Iterable[str]] = ..., subscribe_topics: _Optional[_Iterable[str]] = ..., publish_topics: _Optional[_Iterable[str]] = ..., shared_secrets: _Optional[_Iterable[str]] = ..., manifest: _Optional[str] = ..., changed_at_ms: _Optional[int] = ..., use: _Optional[_Iterable[_Union[_quota_pb2.QuotaUse, _Mapping]]] = ...) -> None: ...

class SetNamespaceRequest(_message.Message):
    __slots__ = ("manifest", "dry_run", "must_be_new")
    MANIFEST_FIELD_NUMBER: _ClassVar[int]
    DRY_RUN_FIELD_NUMBER: _ClassVar[int]
    MUST_BE_NEW_FIELD_NUMBER: _ClassVar[int]
    manifest: str
    dry_run: bool
    must_be_new: bool
    def __init__(self, manifest: _Optional[str] = ..., dry_run: _Optional[bool] = ..., must_be_new: _Optional[bool] = ...) -> None: ...

class SetNamespaceResponse(_message.Message):
    __slots__ = ("namespace", "changed", "before", "after")
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    CHANGED_FIELD_NUMBER: _ClassVar[int]
    BEFORE_FIELD_NUMBER: _ClassVar[int]
    AFTER_FIELD_NUMBER: _ClassVar[int]
    namespace: Namespace
    changed: bool
    before: str
    after: str
    def __init__(self, namespace: _Optional[_Union[Namespace, _Mapping]] = ..., changed: _Optional[bool] = ..., before: _Optional[str] = ..., after: _Optional[str] = ...) -> None: ...

class GetNamespaceRequest(_message.Message):
    __slots__ = ("name",)
    NAME_FIELD_NUMBER: _ClassVar[int]
    name: str
    def __init__(self, name: _Optional[str] = ...) -> None: ...

class GetNamespaceResponse(_message.Message):
    __slots__ = ("namespace",)
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    namespace: Namespace
    def __init__(self, namespace: _Optional[_Union[Namespace, _Mapping]] = ...) -> None: ...

class ListNamespacesRequest(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class ListNamespacesResponse(_message.Message):
    __slots__ = ("namespaces",)
    NAMESPACES_FIELD_NUMBER: _ClassVar[int]
    namespaces: _containers.RepeatedCompositeFieldContainer[Namespace]
    def __init__(self, namespaces: _Optional[_Iterable[_Union[Namespace, _Mapping]]] = ...) -> None: ...

class DeleteNamespaceRequest(_message.Message):
    __slots__ = ("name", "force")
    NAME_FIELD_NUMBER: _ClassVar[int]
    FORCE_FIELD_NUMBER: _ClassVar[int]
    name: str
    force: bool
    def __init__(self, name: _Optional[str] = ..., force: _Optional[bool] = ...) -> None: ...

class DeleteNamespaceResponse(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...
