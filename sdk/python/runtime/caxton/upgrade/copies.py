"""Lets `dataclasses.replace` pass on the fields that a rollback has left in an object whose class lacks them."""

import sys
from typing import Any

from ..json_values import dataclass_fields
from . import initial
from .classes import Classes

# The names of these fields, by class.
_left: dict[Any, list[str]] = {}


def copied_fields() -> dict[str, tuple[list[str], list[str]]]:
    """Returns the fields that `replace` passes on for each dataclass: its own, and the left ones. Others may be computed."""
    classes = (one.initial for one in initial.variables if one.origin is None and isinstance(one.initial, type))
    return {
        cls.__qualname__: ([field.name for field in dataclass_fields(cls) if field.init], _left.get(cls, []))
        for cls in classes
        if hasattr(cls, "__dataclass_fields__")
    }


def pass_on(classes: Classes, copied: dict[str, tuple[list[str], list[str]]], is_rollback: bool) -> None:
    """Takes the result of `copied_fields` for the old code."""
    for cls in (one for one in classes.carried() if hasattr(one, "__dataclass_fields__")):
        own, left = copied.get(classes.old_name(cls), ([], []))
        if names := [name for name in left + own * is_rollback if name not in cls.__dataclass_fields__]:
            _left[cls] = names
    if _left:
        # The author's files have imported `replace` by now, but it calls this function by name.
        module = vars(sys.modules["dataclasses"])
        plain = module["_replace"]

        def replace(old: Any, /, **changes: Any) -> Any:
            new = plain(old, **changes)
            for name in _left.get(type(old), ()):
                if name in getattr(old, "__dict__", ()):
                    vars(new).setdefault(name, vars(old)[name])
            return new

        module["_replace"] = replace
        for cls in (one for one in _left if getattr(one, "__replace__", None) is plain):
            cls.__replace__ = replace
