"""Turns pydantic models into JSON values, and refuses those of which pydantic would lose a part without an error.

In fields without a precise type, pydantic writes `inf` and `nan` as null. In any dict, it merges keys that are the same as texts.
Its result is never changed here, only compared with the same model in Python values.
"""

import json
import sys
from collections import deque
from collections.abc import Iterator
from itertools import islice
from typing import Any

_SEQUENCES = (list, tuple, set, frozenset, deque)
_SCALARS = frozenset((str, int, float, bool, type(None)))
_PLAIN_ITERATORS = ("builtins", "itertools", "pydantic_core._pydantic_core")
_SAME_KEYS = 'A dict has two keys that are the same in JSON, such as 1 and "1"'


def unique_keys(pairs: list[tuple[str, Any]]) -> dict[str, Any]:
    """Serves as `object_pairs_hook` of `json.loads`."""
    result = dict(pairs)
    if len(result) < len(pairs):
        raise ValueError(_SAME_KEYS)
    return result


class _LossError(ValueError):
    """Pydantic would lose a part of the model."""


def model_value(model: Any) -> Any:
    """Takes a model or a dataclass of pydantic 2. Fields get their aliases, so that the model can read the result."""
    iterators = _Iterators()
    try:
        if _has_iterator(model):
            iterators.record(model)
        result = _dump(model)
        iterators.rewind()
        serializer = model.__pydantic_serializer__
        try:
            may_lack_floats = _compare(serializer.to_python(model, by_alias=True, warnings=False), result)
        except _LossError:
            raise
        except Exception:
            # A set of models has no Python form, for example. The text of JSON still has both of two equal keys.
            iterators.rewind()
            json.loads(serializer.to_json(model, by_alias=True, warnings=False), object_pairs_hook=unique_keys)
            may_lack_floats = True
        if may_lack_floats:
            iterators.rewind()
            _check_floats(model)
        return result
    finally:
        iterators.restore()


def _dump(model: Any) -> Any:
    if hasattr(model, "model_dump"):
        return model.model_dump(mode="json", by_alias=True)
    return model.__pydantic_serializer__.to_python(model, mode="json", by_alias=True)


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
    if isinstance(result, list) and hasattr(type(plain), "__next__"):
        items = [*islice(plain, len(result))]
        if not items and _has_null(result):
            raise _LossError("An iterator has given null, which may have been inf or nan. Use a list")
        return _compare(items, result)
    return False


def _is_equal(plain: Any, result: Any) -> bool:
    try:
        return bool(plain == result)
    except Exception:
        # The `__eq__` of an author's class may expect an object of the same class.
        return False


def _has_null(value: Any) -> bool:
    parts = value.values() if isinstance(value, dict) else value if isinstance(value, list) else ()
    return value is None or any(_has_null(part) for part in parts)


def _has_inf_or_nan(value: Any) -> bool:
    if isinstance(value, float):
        return value - value != 0
    return isinstance(value, _SEQUENCES) and any(_has_inf_or_nan(item) for item in value)


def _with_text_keys(plain: dict[Any, Any], result: dict[str, Any]) -> dict[str, Any]:
    if "None" in result and any(isinstance(key, float) and key - key != 0 for key in plain):
        raise _LossError("A dict has inf or nan as a key")
    if len(plain) == len(result):
        return dict(zip(result, plain.values(), strict=True))
    # The author's serializer may have left out keys.
    texts = sys.modules["pydantic_core"].to_jsonable_python(dict.fromkeys(plain), serialize_unknown=True)
    if len(texts) < len(plain):
        raise _LossError(_SAME_KEYS)
    return dict(zip(texts, plain.values(), strict=True))


def _check_floats(model: Any) -> None:
    """Raises ValueError if pydantic writes `inf` or `nan`, unless the author's serializer or setting replaces them.

    Dumps the model again with serializers that keep these numbers. A model in a field of the type Any is written by the
    serializer of its class, so each class gets such a serializer meanwhile.
    """
    if _has_setting(type(model)):
        return
    kind = sys.modules["pydantic_core"].SchemaSerializer
    classes = {cls for _, value in _objects_in(model, is_computing=True) for cls in type(value).__mro__}
    own = {cls: vars(cls).get("__pydantic_serializer__") for cls in classes if not _has_setting(cls)}
    # A class that pydantic has not needed yet may have a placeholder.
    replaced: dict[Any, Any] = {cls: serializer for cls, serializer in own.items() if type(serializer) is kind}
    try:
        for cls, serializer in replaced.items():
            schema, config = serializer.__reduce__()[1][:2]
            cls.__pydantic_serializer__ = kind(schema, {**(config or {}), "ser_json_inf_nan": "constants"})
        json.dumps(_dump(model), allow_nan=False)
    finally:
        for cls, serializer in replaced.items():
            cls.__pydantic_serializer__ = serializer


def _has_setting(cls: type) -> bool:
    return "ser_json_inf_nan" in (getattr(cls, "model_config", None) or getattr(cls, "__pydantic_config__", ()))


def _has_iterator(root: Any) -> bool:
    """May also find one that pydantic does not write. Takes a small part of the time of `_objects_in`."""
    seen: set[int] = set()
    values = [root]
    for value in values:
        cls = type(value)
        if cls in _SCALARS or id(value) in seen:
            continue
        seen.add(id(value))
        if isinstance(value, dict):
            values += value.values()
        elif isinstance(value, _SEQUENCES):
            values += value
        elif hasattr(cls, "__pydantic_extra__"):
            values += value.__dict__.values()
            values.append(getattr(value, "__pydantic_extra__", None))
        elif hasattr(cls, "__next__"):
            return True
        else:
            values += [getattr(value, name, None) for name in getattr(cls, "__dataclass_fields__", ())]
    return False


def _objects_in(root: Any, *, is_computing: bool = False) -> Iterator[tuple[Any, Any]]:
    """Yields the root and the objects that pydantic may write with it, each as a pair of its parent and itself."""
    seen: dict[int, Any] = {}
    left = [(None, root)]
    while left:
        parent, value = left.pop()
        if id(value) not in seen:
            seen[id(value)] = value
            yield parent, value
            left += [(value, part) for part in _parts_of(value, is_computing) if type(part) not in _SCALARS]


def _parts_of(value: Any, is_computing: bool) -> Any:
    cls = type(value)
    if (known := getattr(cls, "__pydantic_fields__", None)) is not None:
        # Reading a deprecated field as an attribute would warn.
        own = getattr(value, "__dict__", {})
        parts = [own[name] if name in own else getattr(value, name, None) for name, field in known.items() if not field.exclude]
        if is_computing:
            parts += [getattr(value, name, None) for name in getattr(cls, "__pydantic_computed_fields__", ())]
        return [*parts, getattr(value, "__pydantic_extra__", None)]
    if isinstance(value, dict):
        return value.values()
    if isinstance(value, _SEQUENCES):
        return value
    if cls is _Recording:
        return value.items
    return [getattr(value, name, None) for name in getattr(cls, "__dataclass_fields__", ())]


class _Iterators:
    """Puts recordings in the place of a model's iterators, whose items only the first dump would get."""

    def __init__(self) -> None:
        self.replaced: list[tuple[Any, Any, _Recording]] = []

    def record(self, root: Any) -> None:
        for parent, value in _objects_in(root):
            # The author's serializer may need the methods of another class, such as those of a file.
            if type(value).__module__ not in _PLAIN_ITERATORS or not hasattr(value, "__next__"):
                continue
            holder = parent if isinstance(parent, (dict, list, deque)) else getattr(parent, "__dict__", {})
            pairs = holder.items() if isinstance(holder, dict) else enumerate(holder)
            for key in [key for key, each in pairs if each is value]:
                holder[key] = _Recording(value, self)
                self.replaced.append((holder, key, holder[key]))

    def rewind(self) -> None:
        for _, _, recording in self.replaced:
            recording.position = 0

    def restore(self) -> None:
        for holder, key, recording in self.replaced:
            holder[key] = recording.source


class _Recording:
    """Takes an item from its source only when a dump asks for it, because the source may have no end."""

    def __init__(self, source: Iterator[Any], iterators: _Iterators) -> None:
        self.source = source
        self.iterators = iterators
        self.items: list[Any] = []
        self.position = 0

    def __iter__(self) -> "_Recording":
        return self

    def __next__(self) -> Any:
        if self.position == len(self.items):
            taken = [next(self.source)]
            self.iterators.record(taken)
            self.items += taken
        self.position += 1
        return self.items[self.position - 1]
