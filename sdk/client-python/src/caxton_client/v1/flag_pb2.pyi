from google.protobuf.internal import containers as _containers
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class FlagVerdict(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    FLAG_VERDICT_UNSPECIFIED: _ClassVar[FlagVerdict]
    FLAG_VERDICT_TOO_LITTLE_DATA: _ClassVar[FlagVerdict]
    FLAG_VERDICT_COULD_BE_CHANCE: _ClassVar[FlagVerdict]
    FLAG_VERDICT_SIGNIFICANT: _ClassVar[FlagVerdict]
FLAG_VERDICT_UNSPECIFIED: FlagVerdict
FLAG_VERDICT_TOO_LITTLE_DATA: FlagVerdict
FLAG_VERDICT_COULD_BE_CHANCE: FlagVerdict
FLAG_VERDICT_SIGNIFICANT: FlagVerdict

class Flag(_message.Message):
    __slots__ = ("namespace", "agent", "name", "split", "keys", "set", "in_manifest")
    class KeysEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: str
        def __init__(self, key: _Optional[str] = ..., value: _Optional[str] = ...) -> None: ...
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    AGENT_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    SPLIT_FIELD_NUMBER: _ClassVar[int]
    KEYS_FIELD_NUMBER: _ClassVar[int]
    SET_FIELD_NUMBER: _ClassVar[int]
    IN_MANIFEST_FIELD_NUMBER: _ClassVar[int]
    namespace: str
    agent: str
    name: str
    split: _containers.RepeatedCompositeFieldContainer[WeightedVariant]
    keys: _containers.ScalarMap[str, str]
    set: bool
    in_manifest: bool
    def __init__(self, namespace: _Optional[str] = ..., agent: _Optional[str] = ..., name: _Optional[str] = ..., split: _Optional[_Iterable[_Union[WeightedVariant, _Mapping]]] = ..., keys: _Optional[_Mapping[str, str]] = ..., set: _Optional[bool] = ..., in_manifest: _Optional[bool] = ...) -> None: ...

class WeightedVariant(_message.Message):
    __slots__ = ("name", "weight")
    NAME_FIELD_NUMBER: _ClassVar[int]
    WEIGHT_FIELD_NUMBER: _ClassVar[int]
    name: str
    weight: float
    def __init__(self, name: _Optional[str] = ..., weight: _Optional[float] = ...) -> None: ...

class ListFlagsRequest(_message.Message):
    __slots__ = ("namespace", "agent")
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    AGENT_FIELD_NUMBER: _ClassVar[int]
    namespace: str
    agent: str
    def __init__(self, namespace: _Optional[str] = ..., agent: _Optional[str] = ...) -> None: ...

class ListFlagsResponse(_message.Message):
    __slots__ = ("flags",)
    FLAGS_FIELD_NUMBER: _ClassVar[int]
    flags: _containers.RepeatedCompositeFieldContainer[Flag]
    def __init__(self, flags: _Optional[_Iterable[_Union[Flag, _Mapping]]] = ...) -> None: ...

class SetFlagRequest(_message.Message):
    __slots__ = ("namespace", "agent", "name", "split", "variant", "keys", "restart")
    class KeysEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: str
        def __init__(self, key: _Optional[str] = ..., value: _Optional[str] = ...) -> None: ...
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    AGENT_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    SPLIT_FIELD_NUMBER: _ClassVar[int]
    VARIANT_FIELD_NUMBER: _ClassVar[int]
    KEYS_FIELD_NUMBER: _ClassVar[int]
    RESTART_FIELD_NUMBER: _ClassVar[int]
    namespace: str
    agent: str
    name: str
    split: _containers.RepeatedCompositeFieldContainer[WeightedVariant]
    variant: str
    keys: _containers.ScalarMap[str, str]
    restart: bool
    def __init__(self, namespace: _Optional[str] = ..., agent: _Optional[str] = ..., name: _Optional[str] = ..., split: _Optional[_Iterable[_Union[WeightedVariant, _Mapping]]] = ..., variant: _Optional[str] = ..., keys: _Optional[_Mapping[str, str]] = ..., restart: _Optional[bool] = ...) -> None: ...

class SetFlagResponse(_message.Message):
    __slots__ = ("flag",)
    FLAG_FIELD_NUMBER: _ClassVar[int]
    flag: Flag
    def __init__(self, flag: _Optional[_Union[Flag, _Mapping]] = ...) -> None: ...

class RemoveFlagRequest(_message.Message):
    __slots__ = ("namespace", "agent", "name")
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    AGENT_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    namespace: str
    agent: str
    name: str
    def __init__(self, namespace: _Optional[str] = ..., agent: _Optional[str] = ..., name: _Optional[str] = ...) -> None: ...

class RemoveFlagResponse(_message.Message):
    __slots__ = ("flag",)
    FLAG_FIELD_NUMBER: _ClassVar[int]
    flag: Flag
    def __init__(self, flag: _Optional[_Union[Flag, _Mapping]] = ...) -> None: ...

class GetFlagReportRequest(_message.Message):
    __slots__ = ("namespace", "agent", "name")
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    AGENT_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    namespace: str
    agent: str
    name: str
    def __init__(self, namespace: _Optional[str] = ..., agent: _Optional[str] = ..., name: _Optional[str] = ...) -> None: ...

class GetFlagReportResponse(_message.Message):
    __slots__ = ("variants", "comparisons", "outcomes_ignored")
    VARIANTS_FIELD_NUMBER: _ClassVar[int]
    COMPARISONS_FIELD_NUMBER: _ClassVar[int]
    OUTCOMES_IGNORED_FIELD_NUMBER: _ClassVar[int]
    variants: _containers.RepeatedCompositeFieldContainer[VariantReport]
    comparisons: _containers.RepeatedCompositeFieldContainer[FlagComparison]
    outcomes_ignored: int
    def __init__(self, variants: _Optional[_Iterable[_Union[VariantReport, _Mapping]]] = ..., comparisons: _Optional[_Iterable[_Union[FlagComparison, _Mapping]]] = ..., outcomes_ignored: _Optional[int] = ...) -> None: ...

class VariantReport(_message.Message):
    __slots__ = ("name", "weight", "actors", "messages", "failures", "fuel", "model_tokens", "outcomes")
    NAME_FIELD_NUMBER: _ClassVar[int]
    WEIGHT_FIELD_NUMBER: _ClassVar[int]
    ACTORS_FIELD_NUMBER: _ClassVar[int]
    MESSAGES_FIELD_NUMBER: _ClassVar[int]
    FAILURES_FIELD_NUMBER: _ClassVar[int]
    FUEL_FIELD_NUMBER: _ClassVar[int]
    MODEL_TOKENS_FIELD_NUMBER: _ClassVar[int]
    OUTCOMES_FIELD_NUMBER: _ClassVar[int]
    name: str
    weight: float
    actors: int
    messages: int
    failures: int
    fuel: float
    model_tokens: int
    outcomes: _containers.RepeatedCompositeFieldContainer[OutcomeCount]
    def __init__(self, name: _Optional[str] = ..., weight: _Optional[float] = ..., actors: _Optional[int] = ..., messages: _Optional[int] = ..., failures: _Optional[int] = ..., fuel: _Optional[float] = ..., model_tokens: _Optional[int] = ..., outcomes: _Optional[_Iterable[_Union[OutcomeCount, _Mapping]]] = ...) -> None: ...

class OutcomeCount(_message.Message):
    __slots__ = ("name", "count", "actors")
    NAME_FIELD_NUMBER: _ClassVar[int]
    COUNT_FIELD_NUMBER: _ClassVar[int]
    ACTORS_FIELD_NUMBER: _ClassVar[int]
    name: str
    count: int
    actors: int
    def __init__(self, name: _Optional[str] = ..., count: _Optional[int] = ..., actors: _Optional[int] = ...) -> None: ...

class FlagComparison(_message.Message):
    __slots__ = ("variant", "baseline", "measure", "outcome", "actors", "baseline_actors", "mean", "baseline_mean", "p_value", "verdict")
    VARIANT_FIELD_NUMBER: _ClassVar[int]
    BASELINE_FIELD_NUMBER: _ClassVar[int]
    MEASURE_FIELD_NUMBER: _ClassVar[int]
    OUTCOME_FIELD_NUMBER: _ClassVar[int]
    ACTORS_FIELD_NUMBER: _ClassVar[int]
    BASELINE_ACTORS_FIELD_NUMBER: _ClassVar[int]
    MEAN_FIELD_NUMBER: _ClassVar[int]
    BASELINE_MEAN_FIELD_NUMBER: _ClassVar[int]
    P_VALUE_FIELD_NUMBER: _ClassVar[int]
    VERDICT_FIELD_NUMBER: _ClassVar[int]
    variant: str
    baseline: str
    measure: str
    outcome: bool
    actors: int
    baseline_actors: int
    mean: float
    baseline_mean: float
    p_value: float
    verdict: FlagVerdict
    def __init__(self, variant: _Optional[str] = ..., baseline: _Optional[str] = ..., measure: _Optional[str] = ..., outcome: _Optional[bool] = ..., actors: _Optional[int] = ..., baseline_actors: _Optional[int] = ..., mean: _Optional[float] = ..., baseline_mean: _Optional[float] = ..., p_value: _Optional[float] = ..., verdict: _Optional[_Union[FlagVerdict, str]] = ...) -> None: ...
