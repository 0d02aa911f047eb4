from google.protobuf.internal import containers as _containers
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class Issuer(_message.Message):
    __slots__ = ("name", "url", "audience", "client_id", "scopes", "has_default_scopes", "public_client_secret")
    NAME_FIELD_NUMBER: _ClassVar[int]
    URL_FIELD_NUMBER: _ClassVar[int]
    AUDIENCE_FIELD_NUMBER: _ClassVar[int]
    CLIENT_ID_FIELD_NUMBER: _ClassVar[int]
    SCOPES_FIELD_NUMBER: _ClassVar[int]
    HAS_DEFAULT_SCOPES_FIELD_NUMBER: _ClassVar[int]
    PUBLIC_CLIENT_SECRET_FIELD_NUMBER: _ClassVar[int]
    name: str
    url: str
    audience: str
    client_id: str
    scopes: str
    has_default_scopes: bool
    public_client_secret: str
    def __init__(self, name: _Optional[str] = ..., url: _Optional[str] = ..., audience: _Optional[str] = ..., client_id: _Optional[str] = ..., scopes: _Optional[str] = ..., has_default_scopes: _Optional[bool] = ..., public_client_secret: _Optional[str] = ...) -> None: ...

class ListIssuersRequest(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class ListIssuersResponse(_message.Message):
    __slots__ = ("issuers",)
    ISSUERS_FIELD_NUMBER: _ClassVar[int]
    issuers: _containers.RepeatedCompositeFieldContainer[Issuer]
    def __init__(self, issuers: _Optional[_Iterable[_Union[Issuer, _Mapping]]] = ...) -> None: ...
