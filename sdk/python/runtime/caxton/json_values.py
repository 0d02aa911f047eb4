"""Turns the objects in the content of a message or request into JSON values."""

import json
import sys
from enum import Enum
from typing import Any

from .model_json import model_value, unique_keys


def json_value(value: Any) -> Any:
    """Serves as `default` of `json.dumps`. A model's fields get their aliases, so that the model can read the result."""
    cls = type(value)
    if hasattr(cls, "__pydantic_serializer__"):
        return model_value(value)
    if hasattr(cls, "__fields_set__"):
        # A model of pydantic 1.
        return json.loads(value.json(by_alias=True), object_pairs_hook=unique_keys)
    if hasattr(cls, "__dataclass_fields__"):
        return {field.name: getattr(value, field.name) for field in dataclass_fields(cls)}
    if isinstance(value, Enum):
        return value.value
    if isinstance(value, (set, frozenset)):
        return [*value]
    if _is_a(value, "datetime", "date") or _is_a(value, "datetime", "time"):
        return value.isoformat()
    if _is_a(value, "decimal", "Decimal") or _is_a(value, "uuid", "UUID"):
        return str(value)
    raise TypeError(f"Object of type {cls.__name__} is not JSON serializable")


def _is_a(value: Any, module: str, name: str) -> bool:
    """Imports nothing, because that would take memory in each actor."""
    return module in sys.modules and isinstance(value, getattr(sys.modules[module], name))


def dataclass_fields(cls: type) -> tuple[Any, ...]:
    """Returns an empty tuple for another class. Only an agent with a dataclass has `dataclasses` in its memory."""
    if not hasattr(cls, "__dataclass_fields__"):
        return ()
    import dataclasses

    return dataclasses.fields(cls)
