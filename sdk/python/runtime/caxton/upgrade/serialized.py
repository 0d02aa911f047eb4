"""Refuses an edit of a class whose objects are stored as bytes, by `pickle` or in the msgpack of a LangGraph checkpointer.

The bytes name the module, the class and the fields. An upgrade can't rewrite them, so the new code must still fit them.
"""

import importlib
from collections.abc import Iterator
from contextlib import contextmanager
from enum import Enum
from functools import partialmethod
from itertools import compress, pairwise, repeat
from operator import contains
from types import FunctionType
from typing import Any

from ..json_values import dataclass_fields
from .fields import REQUIRED, fields_of, is_model
from .files import files, is_own, steps_of
from .old import Old
from .report import Report
from .shapes import ATOMS, REMADE, content_of, follow, shapes, text_of
from .variable import package_in

# The module and name of a class, and whether `pickle` has written it. Then the fields that the bytes may have, each with
# the text of its value for an enum, the fields that all objects have, and whether the fields are stored by position.
Stored = tuple[str, str, bool, dict[str, str], list[str], bool]
_FIX = (
    "A rename does not reach into bytes. Keep the class with its fields under that name (an alias is enough, if your code"
    " imports the old file), convert {0} in a migration, or delete its data with dropOnce: [{0}]"
)
_FIX_IN_ROLLBACK = "Deploy the earlier code with the class as it is now, or roll back with --restore"
_OLD_LAYOUT = (
    "A migration must load the bytes into a class with the old layout, by overriding pickle.Unpickler.find_class."
    " Loading them into the new class, as in pickle.dumps(pickle.loads(data)), fails or destroys the data"
)
_STATE_METHODS = ("__reduce_ex__", "__reduce__", "__getstate__")

# The classes that this version does not fit, as after a rollback. Their bytes wait for a later version.
_waiting: list[Stored] = []


def serialized_classes(buffers: dict[int, list[Any]]) -> list[tuple[int, Stored]]:
    """Call it in an export, with the bytes in each variable by its number."""
    found: list[tuple[int, Stored]] = []
    modules = [(file.module.__name__, [*_classes_in(file.module)]) for file in files.values() if buffers]
    for at, blobs in buffers.items():
        found += [(at, _still_in(one, matches)) for one in _waiting if (matches := _naming(blobs, *one[:3]))]
        for module, classes in modules:
            candidates = _with_module(blobs, module) if classes else []
            for name, cls in classes if candidates else ():
                for is_pickle in (True, False):
                    if matches := _naming(candidates, module, name, is_pickle):
                        found.append((at, (module, name, is_pickle, *_stored_fields(cls, matches, is_pickle))))
    return found


def _classes_in(owner: Any, prefix: str = "") -> Iterator[tuple[str, type]]:
    """Includes aliases, because bytes from an earlier version may name them."""
    for name, cls in vars(owner).items():
        if issubclass(type(cls), type) and is_own(cls) and (not prefix or cls.__qualname__ == f"{owner.__qualname__}.{name}"):
            yield prefix + name, cls
            yield from _classes_in(cls, f"{prefix}{name}.")


def _having(blobs: list[Any], part: bytes) -> list[Any]:
    return [*compress(blobs, map(contains, blobs, repeat(part)))]


def _having_any(blobs: list[Any], parts: list[bytes]) -> list[Any]:
    return [*{id(one): one for part in parts for one in _having(blobs, part)}.values()]


def _framed(text: str, is_pickle: bool) -> bytes:
    """Returns a name as msgpack writes it, or `pickle` from protocol 4 on."""
    data = text.encode()
    if is_pickle:
        return b"\x8c%c%b\x94" % (len(data) & 255, data)
    return bytes([0xA0 + len(data)] if len(data) < 32 else [0xD9, len(data) & 255]) + data


def _with_module(blobs: list[Any], module: str) -> list[Any]:
    return _having_any(blobs, [_framed(module, True), _framed(module, False), b"c%b\n" % module.encode()])


def _with_field(blobs: list[Any], name: str, is_pickle: bool) -> list[Any]:
    # The earlier protocols of `pickle` have the last byte of a length, or a letter, before a text.
    return _having_any(blobs, [_framed(name, is_pickle), *(head + name.encode() for head in (b"\0", b"V") if is_pickle)])


def _naming(blobs: list[Any], module: str, name: str, is_pickle: bool) -> list[Any]:
    """Returns the bytes that have both names with the framing of their format."""
    first, second = _framed(module, is_pickle), _framed(name, is_pickle)
    if not is_pickle:
        return _having(blobs, first + second)
    # From protocol 4 on, a module is named only once for all of its classes.
    return _having(_having(blobs, second + b"\x93"), first) + _having(blobs, f"c{module}\n{name}\n".encode())


def _still_in(stored: Stored, blobs: list[Any]) -> Stored:
    """Leaves out the fields that are no longer in the bytes."""
    module, name, is_pickle, fields, common, is_positional = stored
    left = {key: value for key, value in fields.items() if value or is_positional or _with_field(blobs, key, is_pickle)}
    return module, name, is_pickle, left, common, is_positional


def _stored_fields(cls: Any, blobs: list[Any], is_pickle: bool) -> tuple[dict[str, str], list[str], bool]:
    if issubclass(cls, Enum):
        members = [one for one in cls if type(one._value_) is not str or _having(blobs, one._value_.encode(errors="ignore"))]
        return {one._name_: _value_of(one) for one in members}, [], False
    fields = {name: default for name, default in fields_of(cls).items() if not name.startswith("__")}
    if order := _positional_fields(cls, is_pickle):
        return dict.fromkeys(order, ""), order, True
    if is_pickle and _has_custom_state(cls) and (order := _field_order(cls)):
        # A dict often has the field `_memo` under the key "memo".
        keys = {*fields, *(name.lstrip("_") or name for name in fields)}
        named = {id(one) for key in keys for one in _with_field(blobs, key, True)}
        if not named.issuperset(map(id, blobs)):
            return dict.fromkeys(order, ""), [*fields], True
    counts = {key: len(_with_field(blobs, key, is_pickle)) for name in fields for key in _keys_of(cls, name, is_pickle)}
    common = [key for key, count in counts.items() if count == len(blobs) or fields.get(key) == REQUIRED]
    return {key: "" for key, count in counts.items() if count}, common, False


def _positional_fields(cls: Any, is_pickle: bool) -> list[str]:
    """Returns the fields in their stored order, or none if they are stored by name."""
    if is_pickle and cls.__getstate__.__name__ == "_dataclass_getstate":
        return [field.name for field in dataclass_fields(cls)]
    # Before version 22.2, attrs stores slots as a tuple.
    if is_pickle and cls.__getstate__.__name__ == "slots_getstate" and "tuple" in cls.__getstate__.__code__.co_names:
        return _field_order(cls)
    return [*fields_of(cls)] if issubclass(cls, tuple) else []


def _has_custom_state(cls: Any) -> bool:
    """Whether only the bytes tell if the fields are stored by position. Later versions of attrs read both layouts."""
    return _has_own(cls, *_STATE_METHODS) or cls.__getstate__.__name__ == "slots_getstate"


def _field_order(cls: Any) -> list[str]:
    """Returns the fields in the order in which the author's pickling methods name them, or else in their declared order."""
    fields = [name for name in fields_of(cls) if not name.startswith("__")]

    def named_by(*methods: str) -> list[str]:
        codes = [getattr(cls, one).__code__ for one in methods if _has_own(cls, one)]
        return [*{name: None for code in codes for name in code.co_names if name in fields}]

    declared = [one.name for one in getattr(cls, "__attrs_attrs__", ()) or dataclass_fields(cls)]
    return named_by(*_STATE_METHODS) or declared or named_by("__init__") or fields


def _value_of(member: Enum) -> str:
    parts = member._value_ if type(member._value_) is tuple else (member._value_,)
    return ", ".join(text_of(one) if type(one) in ATOMS else type(one).__name__ for one in parts)


def _keys_of(cls: Any, name: str, is_pickle: bool) -> list[str]:
    """Returns the name of a field, and its aliases in a model of pydantic. `pickle` ignores these."""
    # LangGraph passes the fields to the constructor, and returns a dict if that fails.
    if not is_pickle and any(field.name == name and not field.init for field in dataclass_fields(cls)):
        return []
    alias = getattr(cls.__pydantic_fields__.get(name), "validation_alias", None) if is_model(cls) and not is_pickle else None
    return [name, *(one for one in getattr(alias, "choices", [alias]) if type(one) is str)]


def _class_named(module: str, name: str) -> Any:
    try:
        cls = follow(importlib.import_module(module), name)
    except ImportError:
        return None
    return cls if isinstance(cls, type) else None


def _misfit(stored: Stored, is_rollback: bool) -> str:
    """Returns the end of a sentence about the class, or "" if the new code can read the bytes."""
    module, name, is_pickle, old, common, is_positional = stored
    if (cls := _class_named(module, name)) is None:
        return "has no class of that name in that module"
    if any(old.values()):
        values = {key: _value_of(one) for key, one in getattr(cls, "__members__", {}).items()}
        lost = (key for key, value in old.items() if values.get(key, value) != value or value not in values.values())
        return next((f"lacks its member {key} with the value {old[key]}" for key in lost), "")
    fields = fields_of(cls)
    order = _positional_fields(cls, is_pickle)
    if is_pickle and is_positional and not order and (_has_custom_state(cls) or _has_own(cls, "__setstate__")):
        order = _field_order(cls)
    advice = "" if is_rollback else f". {_OLD_LAYOUT}"
    if is_pickle and is_positional != bool(order) and not _has_own(cls, "__setstate__"):
        return f"changes whether its fields are stored by position, as in a named tuple or a frozen dataclass with slots{advice}"
    if is_positional and (order or [*fields])[: len(old)] != [*old]:
        return f"does not begin its fields with {', '.join(old)}{advice}"
    if is_positional and is_pickle and not is_rollback and _unpacks_only_new_length(cls, len(old), len(order)):
        return f"unpacks {len(order)} fields in __setstate__, and the bytes have {len(old)}. Let it read both"
    keys = {field: _keys_of(cls, field, is_pickle) for field in fields}
    # `pickle` fills the attributes directly, so it keeps a field that a rollback takes from the class.
    for key in old if not (is_pickle and is_rollback and shapes[cls].has_dict) else ():
        if not any(key in found for found in keys.values()):
            return f"lacks its field {key}"
    for field in fields if is_pickle and not is_rollback else ():
        if field not in old and fields[field] != REQUIRED and _stays_unset(cls, field):
            return f"has the field {field}, whose default `pickle` does not set"
    needed = (field for field, default in fields.items() if default == REQUIRED and {*keys[field]}.isdisjoint(common))
    return next((f"requires the field {field}, which they lack" for field in needed), "")


def _has_own(cls: Any, *methods: str) -> bool:
    return any(type(one := getattr(cls, name, None)) is FunctionType and is_own(one) for name in methods)


def _unpacks_only_new_length(cls: Any, old: int, new: int) -> bool:
    """Whether the author's `__setstate__` unpacks the state as it is, and only with the new number of fields."""
    steps = steps_of(cls.__setstate__.__code__) if old < new and _has_own(cls, "__setstate__") else []
    lengths = {size for before, (name, size) in pairwise(steps) if name == "UNPACK_SEQUENCE" and before == ("LOAD_FAST", 1)}
    return lengths == {new} and not any("JUMP" in name or name == "PUSH_EXC_INFO" for name, _ in steps)


def _stays_unset(cls: Any, field: str) -> bool:
    """`pickle` runs no constructor, so only a class attribute or the author's own method can give a field its default."""
    if field.startswith("__") or _has_own(cls, "__setstate__", "__getattr__", *_STATE_METHODS):
        return False
    return field in shapes[cls].slots or not any(field in vars(one) for one in cls.__mro__)


@contextmanager
def guarding_loads(found: list[Stored]) -> Iterator[None]:
    """Surrounds the migrations. A generated `__setstate__` that expects a list would take the keys of a dict for the values."""
    classes = [_class_named(*one[:2]) for one in found]
    generated = [cls for cls in classes if cls and "__setstate__" in vars(cls) and not _has_own(cls, "__setstate__")]
    originals = {cls: cls.__setstate__ for cls in generated if _positional_fields(cls, True)}
    for cls, original in originals.items():
        cls.__setstate__ = partialmethod(_set_positional_state, original)
    yield
    for cls, original in originals.items():
        cls.__setstate__ = original


def _set_positional_state(value: Any, original: FunctionType, state: Any) -> None:
    if type(state) is dict:
        raise TypeError(f"{type(value).__qualname__} reads its fields by position, but the bytes name them. {_OLD_LAYOUT}")
    original(value, state)


def refuse_misfits(
    found: list[tuple[Old, Stored]], old: dict[str, Old], values: dict[str, Any], report: Report, is_rollback: bool
) -> None:
    """Call it in an import, after the variables are assigned. Takes each class with the first variable that has its bytes."""
    others: dict[str, list[Any]] | None = None
    for variable, stored in found:
        if not _misfit(stored, False):
            continue
        if others is None:
            # Variables may share the bytes, as a graph and its checkpointer do.
            others = {key: _bytes_in(values[key]) for key in report.kept if key in values}
        holders = [key for key in values if old.get(key) is variable or _naming(others.get(key, []), *stored[:3])]
        for key in (key for key in holders if key not in report.migrated):
            problem = _misfit(stored, is_rollback)
            text = f"{key} has bytes with serialized objects of {stored[0]}.{stored[1]}, but the new code {problem}"
            if problem and key in report.kept:
                report.lose(key, "value", f"{text}. {_FIX_IN_ROLLBACK if is_rollback else _FIX.format(key)}")
            elif problem and package_in(key) and key not in report.parkedPackages:
                report.lose(package_in(key), "package", text)
            elif stored not in _waiting:
                _waiting.append(stored)


def _bytes_in(start: Any) -> list[Any]:
    found, todo = [], [start]
    seen: dict[int, Any] = {}
    while todo:
        value = todo.pop()
        if type(value) in (bytes, bytearray):
            found.append(value)
        elif shapes[type(value)].kind > REMADE and id(value) not in seen:
            seen[id(value)] = value
            todo += content_of(value)
    return found
