"""Turns pydantic models into JSON values, and refuses those of which pydantic would lose a part without an error.

In fields without a precise type, pydantic writes `inf` and `nan` as null. In any dict, it merges keys that are the same as texts.
Its result is never changed here, only compared with the same model in Python values.
"""

import json
import sys
from collections import deque
from typing import Any

_SEQUENCES = (list, tuple, set, frozenset, deque)
_SAME_KEYS = 'A dict has two keys that are the same in JSON, such as 1 and "1"'


def unique_keys(pairs: list[tuple[str, Any]]) -> dict[str, Any]:
    """Serves as `object_pairs_hook` of `json.loads`."""
    result = dict(pairs)
    if len(result) < len(pairs):
        raise ValueError(_SAME_KEYS)
    return result


def model_value(model: Any) -> Any:
    """Takes a model or a dataclass of pydantic 2. Fields get their aliases, so that the model can read the result."""
    if hasattr(model, "model_dump"):
        result = model.model_dump(mode="json", by_alias=True)
    else:
        result = model.__pydantic_serializer__.to_python(model, mode="json", by_alias=True)
    serializer = model.__pydantic_serializer__
    try:
        plain = serializer.to_python(model, by_alias=True, warnings=False)
    except Exception:
        # A set of models has no such form, for example. The text of JSON still has both of two equal keys.
        json.loads(serializer.to_json(model, by_alias=True, warnings=False), object_pairs_hook=unique_keys)
        _check_floats(model, {})
    else:
        if _compare(plain, result):
            _check_floats(model, {})
    return result


def _compare(plain: Any, result: Any) -> bool:
    """Raises ValueError if keys were lost. Returns whether `inf` or `nan` has become null."""
    if isinstance(plain, float):
        return result is None and plain - plain != 0
    if isinstance(plain, dict) and isinstance(result, dict):
        if _is_equal(plain, result):
            return False
        if not all(isinstance(key, str) for key in plain):
            plain = _with_text_keys(plain, result)
        return any([_compare(value, result[key]) for key, value in plain.items() if key in result])
    if isinstance(plain, _SEQUENCES) and isinstance(result, list) and not _is_equal(plain, result):
        if isinstance(plain, (set, frozenset)):
            # The two may differ in their order.
            return _has_inf_or_nan(plain)
        return any([_compare(*pair) for pair in zip(plain, result, strict=False)])
    return False


def _is_equal(plain: Any, result: Any) -> bool:
    try:
        return bool(plain == result)
    except Exception:
        # The `__eq__` of an author's class may expect an object of the same class.
        return False


def _has_inf_or_nan(value: Any) -> bool:
    if isinstance(value, float):
        return value - value != 0
    return isinstance(value, _SEQUENCES) and any(_has_inf_or_nan(item) for item in value)


def _with_text_keys(plain: dict[Any, Any], result: dict[str, Any]) -> dict[str, Any]:
    if "None" in result and any(isinstance(key, float) and key - key != 0 for key in plain):
        raise ValueError("A dict has inf or nan as a key")
    if len(plain) == len(result):
        return dict(zip(result, plain.values(), strict=True))
    # The author's serializer may have left out keys.
    texts = sys.modules["pydantic_core"].to_jsonable_python(dict.fromkeys(plain), serialize_unknown=True)
    if len(texts) < len(plain):
        raise ValueError(_SAME_KEYS)
    return dict(zip(texts, plain.values(), strict=True))


def _check_floats(value: Any, seen: dict[int, Any]) -> None:
    """Raises ValueError if a model in the value has `inf` or `nan`, unless its author's serializer or setting replaces them."""
    if value is None or isinstance(value, (str, int, float)) or id(value) in seen:
        return
    seen[id(value)] = value
    inner: Any = ()
    if hasattr(type(value), "__pydantic_fields__"):
        config = getattr(value, "model_config", None) or getattr(value, "__pydantic_config__", {})
        if "ser_json_inf_nan" in config:
            return
        json.dumps(_with_floats(value), allow_nan=False)
        # A model in a field of the type Any is written with its own settings.
        names = [name for name, field in type(value).__pydantic_fields__.items() if not field.exclude]
        names += getattr(type(value), "__pydantic_computed_fields__", ())
        inner = [getattr(value, name, None) for name in names] + [getattr(value, "__pydantic_extra__", None)]
    elif isinstance(value, dict):
        inner = value.values()
    elif isinstance(value, _SEQUENCES):
        inner = value
    elif hasattr(type(value), "__dataclass_fields__"):
        inner = [getattr(value, name, None) for name in value.__dataclass_fields__]
    for each in inner:
        _check_floats(each, seen)


def _with_floats(model: Any) -> Any:
    """Returns JSON values in which pydantic has kept `inf` and `nan`, or None if only an outer model can write this one."""
    config = {"ser_json_inf_nan": "constants", "ser_json_bytes": "base64"}
    try:
        serializer = sys.modules["pydantic_core"].SchemaSerializer(model.__pydantic_core_schema__, config)
        return serializer.to_python(model, mode="json", warnings=False)
    except Exception:
        return None
