"""Carries a handler's `self.__class__ = Open` on an initial object. The class is exported as an attribute."""

from collections.abc import Callable, Iterable
from typing import Any

from .files import is_own, mentioned
from .shapes import OBJECT, dict_of, shapes

_ATTRIBUTE = "_caxton_assigned_class"

_initial: list[tuple[Any, type]] = []


def remember_class(value: Any) -> None:
    if "__class__" in mentioned and _has_dict(value) and is_own(type(value)):
        _initial.append((value, type(value)))


def store_classes() -> None:
    for value, cls in _initial:
        if type(value) is not cls:
            dict_of(value)[_ATTRIBUTE] = type(value)
            object.__setattr__(value, "__class__", cls)


def restore_classes(objects: Iterable[Any], final: Callable[[Any], Any]) -> None:
    """Takes the old initial objects."""
    for old in filter(_has_dict, objects):
        value = final(old)
        if _has_dict(value) and _ATTRIBUTE in dict_of(value):
            _initial.extend([(value, type(value))] if value is not old else [])
            object.__setattr__(value, "__class__", dict_of(value).pop(_ATTRIBUTE))


def _has_dict(value: Any) -> bool:
    shape = shapes[type(value)]
    return shape.kind == OBJECT and shape.has_dict
