"""Takes objects apart and fills them, without running code of their classes."""

import asyncio
import gc
import logging
import re
import sys
import threading
import weakref
from collections import OrderedDict, defaultdict, deque
from collections.abc import Iterable
from enum import Enum
from functools import partial
from itertools import chain
from types import (
    BuiltinFunctionType,
    CellType,
    CodeType,
    FunctionType,
    GeneratorType,
    MappingProxyType,
    MemberDescriptorType,
    MethodType,
    ModuleType,
    NoneType,
    SimpleNamespace,
)
from typing import Any

from .files import is_own, is_standard
from .packages import holds_cache, is_cache, is_definition, mark_cache, package_of
from .results import CACHED, function_of, results_of

# The kinds of objects:
# - LEAF is immutable and compared by value.
# - NAMED is found by its name: classes, functions, modules and web applications. `closures` has the functions without one.
# - REMADE has no state that outlasts a handler, such as a lock.
# - OPAQUE has state that only its class can give out.
# - COMPOSITE is immutable and made of other objects: tuples, bound methods, weak references.
# - The others can be made empty, and filled later. Each may have attributes.
LEAF, NAMED, REMADE, OPAQUE, COMPOSITE, OBJECT, MAPPING, SEQUENCE, SET = range(9)

# Stands for a variable or field that does not exist, and for an initial value that is not known.
ABSENT: Any = object()
ATOMS = frozenset((NoneType, bool, int, float, str, bytes))
# Precedes the attributes of a function, which may have the names of its captured variables.
ATTRIBUTE = "."
FUNCTIONS = (FunctionType, CACHED)

_FILLABLE: dict[type, int] = {
    **dict.fromkeys((object, SimpleNamespace, CellType, threading.local), OBJECT),
    **dict.fromkeys((dict, OrderedDict, defaultdict), MAPPING),
    **dict.fromkeys((list, deque), SEQUENCE),
    set: SET,
}
_COMPOSITES = (tuple, frozenset, MethodType, BuiltinFunctionType, partial, MappingProxyType, weakref.ref)
_LEAF_MODULES = ("datetime", "decimal", "uuid", "zoneinfo", "re", "typing", "fractions", "ipaddress", "pathlib")
LOCKS = (
    *(asyncio.Lock, asyncio.Condition, asyncio.Semaphore),
    *(type(threading.Lock()), type(threading.RLock()), threading.Condition, threading.Semaphore),
)
_app_classes = {("starlette.applications", "Starlette"), ("starlette.routing", "Router")}
# Flags of classes: those that are written in Python have the last one alone.
_NO_INSTANCES, _IMMUTABLE, _BASE = 1 << 7, 1 << 8, 1 << 10


class Shape:
    """What all objects of one class have in common."""

    __slots__ = ("base", "has_dict", "holds_cache", "is_definition", "kind", "package", "slots")

    def __init__(self, cls: type) -> None:
        # The nearest class that is written in C.
        self.base: Any = next(filter(_is_native, cls.__mro__))
        self.kind = _kind_of(cls, self.base)
        self.is_definition = self.kind > REMADE and is_definition(cls)
        self.package = package_of(cls) if self.kind > REMADE else ""
        self.holds_cache = bool(self.package) and holds_cache(cls)
        self.has_dict = cls.__dictoffset__ != 0 or self.base is threading.local
        self.slots: dict[str, Any] = {
            name: member
            for one in reversed(cls.__mro__)
            if one is defaultdict or not _is_native(one)
            for name, member in vars(one).items()
            if type(member) is MemberDescriptorType and member.__objclass__ is one and not name.startswith("_caxton")
        }
        if cls is CellType:
            self.slots["cell_contents"] = vars(cls)["cell_contents"]


class _Shapes(dict[type, Shape]):
    def __missing__(self, cls: type) -> Shape:
        return self.setdefault(cls, Shape(cls))


shapes = _Shapes()


def _is_native(cls: type) -> bool:
    has_own_new = type(vars(cls).get("__new__")) is BuiltinFunctionType
    return has_own_new or cls.__flags__ & (_NO_INSTANCES | _IMMUTABLE | _BASE) != _BASE


def _kind_of(cls: type, base: type) -> int:
    if cls in ATOMS or cls in (complex, range) or issubclass(cls, Enum) or cls.__module__.partition(".")[0] in _LEAF_MODULES:
        return LEAF
    if base in _COMPOSITES:
        return COMPOSITE
    if is_app(cls) or issubclass(cls, (type, ModuleType)) or (not is_own(cls) and hasattr(cls, "__get__")):
        return NAMED
    # The author's locks and log handlers, and those that buffer, have fields with data.
    has_data = is_own(cls) or cls.__name__ in ("BufferingHandler", "MemoryHandler")
    if has_data and base is object and issubclass(cls, (*LOCKS, logging.Handler)):
        return OBJECT
    if issubclass(cls, (*LOCKS, logging.Logger, logging.Handler, asyncio.AbstractEventLoop)) or is_cache(cls):
        return REMADE
    kind = _FILLABLE.get(base, OPAQUE)
    reducers = [one for one in cls.__mro__[:-1] if "__reduce__" in vars(one) or "__reduce_ex__" in vars(one)]
    return OPAQUE if base is object and is_standard(cls.__module__) and reducers else kind


def is_app(cls: type) -> bool:
    """Whether objects of the class are web applications or their routers. They count as code: each version makes its own."""
    return any((one.__module__, one.__name__) in _app_classes for one in cls.__mro__)


def note_app(app: Any) -> None:
    """Makes the agent's application count as code, whichever package it is of."""
    cls = type(app)
    if not is_own(cls) and not is_standard(cls.__module__):
        _app_classes.add((cls.__module__, cls.__name__))


def is_hashed(cls: Any) -> bool:
    """Whether the hash of an object depends on its contents."""
    return cls.__hash__ not in (None, object.__hash__)


def is_buffer(value: Any) -> bool:
    base = shapes[type(value)].base
    return base is bytearray or base.__module__ == "array"


def is_element(value: Any) -> bool:
    return bool(shapes[type(value)].base.__name__ == "Element")


def is_immutable(value: Any) -> bool:
    if type(value) in (tuple, frozenset):
        return all(map(is_immutable, value))
    return shapes[type(value)].kind == LEAF or isinstance(value, type)


def follow(start: Any, path: str) -> Any:
    """Returns the attribute with this dotted name, or ABSENT."""
    for name in filter(None, path.split(".")):
        start = getattr(start, name, ABSENT)
    return start


def dict_of(value: Any) -> dict[str, Any]:
    """Like `vars`, but runs no code of the class."""
    base: Any = threading.local if shapes[type(value)].base is threading.local else object
    found: dict[str, Any] = base.__getattribute__(value, "__dict__")
    return found


def attributes_of(value: Any) -> dict[str, Any]:
    """Returns a dict that the caller must not change."""
    if type(value) is FunctionType:
        return _parts_of(value)
    if type(value) is CACHED:
        return {"function": function_of(value), "cache": results_of(value)}
    shape = shapes[type(value)]
    found = dict_of(value) if shape.has_dict else {}
    if found is value:
        # A dict that is its own `__dict__`.
        return {"__dict__": None}
    if shape.holds_cache:
        mark_cache(found.get("cache"))
    if shape.slots:
        found = dict(found)
        for name, member in shape.slots.items():
            try:
                found[name] = member.__get__(value)
            except (AttributeError, ValueError):
                continue
    return found


def fields_in(holder: Any) -> dict[Any, Any]:
    fields: dict[Any, Any] = holder if shapes[type(holder)].kind == MAPPING else attributes_of(holder)
    return fields


def added_attributes(value: Any) -> dict[str, Any]:
    """Returns the attributes of an object with a native base, which its `__reduce__` may omit. A package knows what it needs."""
    cls = type(value)
    return attributes_of(value) if shapes[cls].base is not object and (is_own(cls) or cls is partial) else {}


def parameters_of(code: CodeType) -> tuple[str, ...]:
    return code.co_varnames[: code.co_argcount + code.co_kwonlyargcount]


def defaults_of(function: FunctionType) -> dict[str, Any]:
    positional = reversed(function.__code__.co_varnames[: function.__code__.co_argcount])
    return dict(zip(positional, reversed(function.__defaults__ or ()), strict=False)) | (function.__kwdefaults__ or {})


def _parts_of(function: FunctionType) -> dict[str, Any]:
    """Returns its cells, default arguments and attributes."""
    cells = dict(zip(function.__code__.co_freevars, function.__closure__ or (), strict=True))
    return cells | defaults_of(function) | {sys.intern(ATTRIBUTE + name): value for name, value in vars(function).items()}


def _set_part(function: FunctionType, name: str, value: Any) -> None:
    code = function.__code__
    if name.startswith(ATTRIBUTE):
        delattr(function, name[1:]) if value is ABSENT else setattr(function, name[1:], value)
    elif name in code.co_varnames[: code.co_argcount]:
        defaults = defaults_of(function) | {name: value}
        function.__defaults__ = tuple(defaults[one] for one in code.co_varnames[: code.co_argcount] if one in defaults)
    elif name in parameters_of(code):
        function.__kwdefaults__ = (function.__kwdefaults__ or {}) | {name: value}


def set_attribute(target: Any, name: str, value: Any) -> None:
    """Deletes the attribute if the value is ABSENT."""
    cls = type(target)
    member = shapes[cls].slots.get(name)
    if cls is FunctionType:
        _set_part(target, name, value)
    elif member is not None:
        member.__delete__(target) if value is ABSENT else member.__set__(target, value)
    elif value is ABSENT:
        del vars(target)[name]
    elif name == "__dict__":
        object.__setattr__(target, name, target)
    elif shapes[cls].base is threading.local or any(hasattr(type(vars(one).get(name)), "__set__") for one in cls.__mro__):
        vars(target)[name] = value
    else:
        object.__setattr__(target, name, value)


def items_of(value: Any) -> Iterable[Any]:
    """A mapping gives all its keys, and then its values."""
    shape = shapes[type(value)]
    if shape.kind == MAPPING:
        return chain(shape.base.keys(value), shape.base.values(value))
    if shape.kind == OBJECT or type(value) in FUNCTIONS:
        return ()
    if shape.base is weakref.ref:
        found = attributes_of(value)
        return weakref.ref.__call__(value), value.__callback__, *found, *found.values()
    if type(value) is MethodType or type(value) is BuiltinFunctionType:
        return value.__self__, value.__func__ if type(value) is MethodType else value.__name__
    if shape.base is partial:
        return value.func, value.args, value.keywords
    items: Iterable[Any] = gc.get_referents(value) if shape.base is MappingProxyType else shape.base.__iter__(value)
    return items


def add_items(target: Any, items: list[Any]) -> None:
    """Takes the items in the order of `items_of`."""
    shape = shapes[type(target)]
    if shape.kind == MAPPING:
        pairs = zip(items, items[len(items) // 2 :], strict=False)
        if shape.base is OrderedDict:
            for key, value in pairs:
                OrderedDict.__setitem__(target, key, value)
        else:
            dict.update(target, pairs)
    elif shape.kind == SEQUENCE:
        shape.base.extend(target, items)
    elif shape.kind == SET:
        set.update(target, items)


def compose(cls: Any, items: list[Any]) -> Any:
    """Makes an object of the kind COMPOSITE."""
    base = shapes[cls].base
    if base is MethodType:
        return MethodType(items[1], items[0])
    if base is BuiltinFunctionType:
        return getattr(*items)
    if base is partial:
        return cls(items[0], *items[1], **items[2])
    if base is weakref.ref:
        reference = base.__new__(cls, set() if items[0] is None else items[0], None if items[0] is None else items[1])
        for name, value in entries_of(items[2:]).items():
            set_attribute(reference, name, value)
        return reference
    return MappingProxyType(items[0]) if base is MappingProxyType else base.__new__(cls, items)


def content_of(value: Any) -> list[Any]:
    """Returns the number of attributes, their names, their values, and the items. Takes a function, or a kind after REMADE."""
    if type(value) is dict:
        return [0, *value, *value.values()]
    shape = shapes[type(value)]
    if shape.kind == OPAQUE:
        # Interned, because contents are compared by identity.
        return [0, sys.intern(str(_digest(value)))]
    found = {} if shape.kind == COMPOSITE else attributes_of(value)
    return [len(found), *found, *found.values(), *items_of(value)]


def split(content: list[Any]) -> tuple[dict[str, Any], list[Any]]:
    """Returns the attributes and the items."""
    count = content[0]
    return dict(zip(content[1 : 1 + count], content[1 + count :], strict=False)), content[1 + 2 * count :]


def entries_of(items: list[Any]) -> dict[Any, Any]:
    """Takes the items of a mapping."""
    return dict(zip(items, items[len(items) // 2 :], strict=False))


def text_of(leaf: Any) -> str:
    """Tells 1.0 from 1.00, and two time zones apart. A type may have a function in it, whose address differs in each version."""
    if type(leaf) is re.Pattern:
        # The `repr` of a long pattern is cut off.
        return repr((leaf.pattern, leaf.flags))
    has_address = type(leaf).__module__ == "typing" or isinstance(leaf, Enum)
    return re.sub(" at 0x[0-9a-f]+", "", repr(leaf)) if has_address else repr(leaf)


def _digest(opaque: Any) -> int:
    """Returns a number that changes with the state of an object of the kind OPAQUE."""
    digest = 0
    seen: dict[int, Any] = {}
    todo = [opaque]
    while todo:
        value = todo.pop()
        kind = shapes[type(value)].kind
        if type(value) in ATOMS:
            digest = hash((digest, value))
        elif kind == LEAF:
            digest = hash((digest, text_of(value)))
        elif kind > REMADE and id(value) not in seen and "_caxton_recipe" not in vars(type(value)):
            seen[id(value)] = value
            # The attributes come first, because reading them may create a `__dict__`, which is part of the state.
            todo += [*added_attributes(value).items(), *_state_of(value)] if kind == OPAQUE else content_of(value)
    return digest


def _state_of(value: Any) -> list[Any]:
    if type(value) is GeneratorType:
        frame: Any = value.gi_frame
        return [frame.f_lasti, *gc.get_referents(value)] if frame else []
    if isinstance(value, asyncio.Future):
        return [value.done()]
    if shapes[type(value)].base.__module__ in ("builtins", "array") and hasattr(value, "__buffer__"):
        import binascii

        return [binascii.crc32(value)]
    try:
        if hasattr(value, "hexdigest"):
            # A SHAKE has no length of its own.
            return [value.digest() if value.digest_size else value.digest(16)]
        return [value.__reduce_ex__(4)]
    except MemoryError:
        raise
    except Exception:
        return []
