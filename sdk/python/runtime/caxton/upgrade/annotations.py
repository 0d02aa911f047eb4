"""Finds the fields of models and dataclasses whose declared types have changed, and the values that no longer fit them."""

import sys
from collections.abc import Callable, Iterable
from enum import Enum
from types import NoneType, SimpleNamespace, UnionType
from typing import Annotated, Any, ForwardRef, Literal, NewType, TypeAliasType, Union, get_args, get_origin

from ..json_values import dataclass_fields
from .fields import is_model
from .files import files, is_own, is_standard
from .shapes import ABSENT, MAPPING, SEQUENCE, SET, shapes

# One side of a union: a class with the types of its parts, or `Literal` with one value. `object` takes all values.
Option = tuple[Any, Any]
_ANY: list[Option] = [(object, ())]
# Ends recursive aliases.
_LEVELS_MAX = 6


def types_of(cls: Any) -> dict[str, list[Option]]:
    """Returns the options of each field. Classes of packages have none: their authors can't write a migration."""
    cls = vars(cls).get("__pydantic_generic_metadata__", {}).get("origin") or cls
    if not is_own(cls):
        return {}
    if is_model(cls):
        declared = {name: field.annotation for name, field in cls.__pydantic_fields__.items()}
    else:
        declared = {field.name: field.type for field in dataclass_fields(cls)}
    return {name: _options(one, cls, 0) for name, one in declared.items()}


def annotations_of(path: str) -> dict[str, Any]:
    """Returns the declared types of the globals of a file."""
    return vars(files[path].module).get("__annotations__", {}) if path in files else {}


def own_classes_of(path: str, name: str) -> list[Option]:
    """Returns the options of a global. They take any value wherever the code declares no class of the author."""
    return _only_own(_options(annotations_of(path)[name], SimpleNamespace(__module__=files[path].module.__name__), 0))


def _only_own(options: list[Option]) -> list[Option]:
    narrowed = [(cls, parts if cls is Literal else [part and _only_own(part) for part in parts]) for cls, parts in options]
    # A plain value may well stand in for an object of a subclass, as a text does for a member of a `StrEnum`.
    has_own = any(
        (is_own(cls) and not issubclass(cls, (str, int, dict, list))) or any(part and part is not _ANY for part in parts)
        for cls, parts in narrowed
        if cls is not Literal
    )
    return narrowed if has_own else _ANY


def texts_of(options: list[Option]) -> list[str]:
    """Returns what two versions compare."""
    texts = []
    for cls, parts in options:
        inner = repr(parts) if cls is Literal else ", ".join(" | ".join(texts_of(part)) or "..." for part in parts)
        texts.append(("None" if cls is NoneType else cls.__name__) + (inner and f"[{inner}]"))
    return texts


def _options(declared: Any, owner: Any, level: int) -> list[Option]:
    origin, arguments = get_origin(declared) or declared, get_args(declared)
    if level > _LEVELS_MAX or declared is Any:
        return _ANY
    if declared is ...:
        return []
    if isinstance(declared, (str, ForwardRef, TypeAliasType, NewType)):
        return _options(_resolved(declared, owner), owner, level + 1)
    if origin is Literal:
        return [(Literal, one) for one in arguments]
    if origin in (Union, UnionType, Annotated):
        return [option for one in arguments[: 1 if origin is Annotated else None] for option in _options(one, owner, level)]
    cls = NoneType if origin is None else origin
    if not isinstance(cls, type) or getattr(cls, "_is_protocol", False):
        return _ANY
    if issubclass(cls, dict) and hasattr(cls, "__total__"):
        return [(dict, ())]
    if is_model(cls):
        return [(vars(cls).get("__pydantic_generic_metadata__", {}).get("origin") or cls, ())]
    if not is_own(cls) and not is_standard(cls.__module__):
        # The values of a type such as `EmailStr` have another class.
        return _ANY
    return [(cls, [_options(one, owner, level + 1) for one in arguments])]


def _resolved(declared: Any, owner: Any) -> Any:
    try:
        if isinstance(declared, (TypeAliasType, NewType)):
            return declared.__value__ if isinstance(declared, TypeAliasType) else declared.__supertype__
        return eval(getattr(declared, "__forward_arg__", declared), vars(sys.modules[owner.__module__]))
    except MemoryError:
        raise
    except Exception:
        # The name may be imported only for a type checker.
        return Any


def fits(value: Any, options: list[Option], final: Callable[[Any], Any], has_enum_values: bool) -> bool:
    """Converts nothing, unlike a validation. `final` gives what takes the place of a value, or ABSENT if that is no matter."""

    def fits_any(value: Any, options: list[Option]) -> bool:
        new = final(value)
        return new is ABSENT or any(fits_one(value, new, *option) for option in options)

    def fits_one(value: Any, new: Any, cls: Any, parts: Any) -> bool:
        if cls is Literal:
            return bool(new == parts)
        if type(new) in (int, bool) and cls.__name__ in ("float", "complex", "Decimal", "Fraction"):
            return True
        if has_enum_values and issubclass(cls, Enum) and any(new == member.value for member in cls):
            return True
        # A text is a sequence of texts for Python, but not for the author.
        if not isinstance(new, cls) or (parts and type(new) is str):
            return False
        return not parts or all(fits_any(*pair) for pair in _typed_parts(value, cls, parts))

    return fits_any(value, options)


def _typed_parts(value: Any, cls: type, parts: list[list[Option]]) -> Iterable[tuple[Any, list[Option]]]:
    kind = shapes[type(value)].kind
    if not is_standard(cls.__module__):
        return ()
    if kind == MAPPING:
        return (pair for entry in dict.items(value) for pair in zip(entry, parts, strict=False))
    if cls is tuple and parts[-1]:
        return zip(value, parts, strict=True) if len(value) == len(parts) else [(value, [])]
    return ((item, parts[0]) for item in value) if kind in (SEQUENCE, SET) or isinstance(value, (tuple, frozenset)) else ()
