"""Says how the new version can find or make an object that it can't just fill. `makers` is the other side."""

import asyncio
import copyreg
import logging
import marshal
import re
import sys
import threading
import weakref
from collections import defaultdict
from collections.abc import Container
from enum import Enum, Flag
from functools import partial
from types import BuiltinFunctionType, CellType, FunctionType, MethodType, ModuleType
from typing import Any

from ..context import Context, State
from . import initial
from .classes import HASHED, Missing
from .closures import IDENTITY_MARK, Closure, Codes
from .exceptions import chain_of, native_fields
from .fields import plain_defaults
from .files import files, is_own
from .packages import is_cache
from .semaphores import SEMAPHORES, has_lasting_count
from .shapes import (
    ABSENT,
    COMPOSITE,
    FUNCTIONS,
    LOCKS,
    NAMED,
    OBJECT,
    added_attributes,
    attributes_of,
    follow,
    is_hashed,
    items_of,
    shapes,
)
from .variable import cells

# The name of a maker, and its arguments.
Recipe = list[Any]
_ITEMS_MAX = 256
_HASHES = ("_md5", "_sha1", "_sha2", "_sha3", "_blake2")


class Recipes:
    def __init__(self, changed: Container[int]) -> None:
        self._changed = changed
        self._codes = Codes()
        # File and name of the first variable that held each function, class or `object()`.
        self._bound = {
            id(one.initial): (one.file, one.name)
            for one in reversed(initial.variables)
            if one.origin is None and (shapes[type(one.initial)].kind == NAMED or type(one.initial) is object)
        }
        self._globals: dict[str, dict[int, str]] = {}
        self._factories: set[int] = set()
        self._own: dict[type, bool] = {}

    def is_fillable(self, value: Any) -> bool:
        cls = type(value)
        kind = shapes[cls].kind
        if isinstance(value, defaultdict):
            self._factories.add(id(attributes_of(value).get("default_factory")))
        if kind != OBJECT:
            return kind > OBJECT
        if cls is CellType:
            return id(value) not in cells
        if cls not in self._own:
            self._own[cls] = is_own(cls)
        return self._own[cls] or not (cls in (object, Context, State) or "_caxton_recipe" in vars(cls) or self._global(value))

    def of(self, value: Any) -> tuple[Recipe, list[Any]]:
        """Also returns what `__reduce__` adds afterwards: state, items and pairs. That is empty if there is nothing."""
        try:
            recipe = self._special(value)
            if recipe and recipe[0] == "function":
                return recipe, [dict(attributes_of(value)), None, None]
            if recipe and type(value) is Missing:
                return recipe, value.rest
            if recipe and has_lasting_count(value):
                return recipe, [{"_value": value._value}, None, None]
            if recipe and recipe[0] not in ("composite", "long"):
                return recipe, []
            recipe, rest = (recipe, []) if recipe else self._reduced(value)
            return recipe, _with_attributes(value, rest)
        except MemoryError:
            raise
        except Exception:
            return ["missing", _describe(value)], []

    def _special(self, value: Any) -> Recipe | None:
        cls = type(value)
        shape = shapes[cls]
        if value is ABSENT:
            return ["absent"]
        if cls is Closure:
            return ["function", tuple(value._caxton_parts[0]), value._caxton_parts[1]]
        if cls is CellType:
            return ["cell", cells[id(value)].file, cells[id(value)].name]
        if "_caxton_recipe" in vars(cls):
            return list(value.recipe)
        if isinstance(value, Enum):
            return ["member", cls, value._value_ if isinstance(value, Flag) else value._name_]
        # A class that extends a Protocol has its metaclass from `typing`, and so the kind LEAF.
        if (
            shape.kind == NAMED
            or isinstance(value, type)
            or (cls is BuiltinFunctionType and isinstance(value.__self__, ModuleType))
        ):
            return self._named(value)
        if cls is BuiltinFunctionType:
            name = value.__name__
            return ["call", getattr, value.__self__, name] if getattr(value.__self__, name) == value else None
        if cls is MethodType and _is_of_class(value):
            return ["call", getattr, value.__self__, value.__name__]
        if cls is weakref.ref and value.__callback__ is None:
            return ["reference", value()]
        if shape.kind == COMPOSITE:
            items = [*items_of(value)]
            return ["composite", cls, *items] if len(items) <= _ITEMS_MAX else ["long", cls, items]
        if is_cache(cls):
            return ["call", cls.__base__, value.capacity]
        if isinstance(value, logging.Logger):
            return ["call", logging.getLogger, value.name]
        if isinstance(value, asyncio.AbstractEventLoop):
            return ["call", asyncio.get_running_loop]
        if isinstance(value, SEMAPHORES):
            return ["call", cls, getattr(value, "_bound_value", None) or getattr(value, "_initial_value", value._value)]
        if cls in (asyncio.Condition, threading.Condition):
            # The conditions of a queue share its lock.
            return ["call", cls, vars(value)["_lock"]]
        if isinstance(value, LOCKS):
            return ["call", {"lock": threading.Lock, "RLock": threading.RLock}.get(cls.__name__, cls)]
        if isinstance(value, asyncio.Future) and value.done():
            if value.cancelled():
                return ["future"]
            return ["future", value.exception(), None if value.exception() else value.result()]
        if id(value) in self._bound:
            return self._named(value)
        if found := self._global(value):
            return ["name", "", *found]
        if cls is re.Match:
            return _matching(value)
        if cls.__module__ in _HASHES and value.digest_size:
            return ["missing", "a running hash, of which only digest() and hexdigest() can be read", value.digest()]
        if cls in (Context, State):
            raise TypeError
        return None

    def _reduced(self, value: Any) -> tuple[Recipe, list[Any]]:
        cls = type(value)
        if isinstance(value, BaseException) and cls.__module__ != "builtins" and not _has_native_reducer(cls):
            # Their constructors rarely take their own `args`.
            return ["new", cls, *value.args], [attributes_of(value) | native_fields(value) | chain_of(value), None, None]
        reducer = copyreg.dispatch_table.get(cls)
        reduced: Any = reducer(value) if reducer else value.__reduce_ex__(4)
        if isinstance(reduced, str):
            return ["name", "", getattr(value, "__module__", "builtins"), reduced], []
        function, arguments = reduced[:2]
        state, items, pairs = [*reduced, None, None, None][2:5]
        if isinstance(value, BaseException) and (chain := chain_of(value)):
            state = (state or {}) | chain
        is_new = function is vars(copyreg)["__newobj__"]
        recipe: Recipe = ["new", *arguments] if is_new else ["call", function, *arguments]
        rest = [dict(state) if type(state) is dict else state, items and list(items), pairs and list(pairs)]
        return recipe, rest if any(part is not None for part in rest) else []

    def _named(self, value: Any) -> Recipe:
        if isinstance(value, ModuleType):
            return ["name", "", value.__name__, ""]
        if isinstance(value, type) and "_caxton_class" in vars(value):
            return list(vars(value)["_caxton_class"])
        if value is type(None):
            return ["call", type, None]
        generic = vars(value).get("__pydantic_generic_metadata__") if isinstance(value, type) else None
        if generic and generic["origin"]:
            # A class such as `Page[Item]` exists only after some code has asked for it.
            return [*self._named(generic["origin"]), *generic["args"]]
        module = getattr(value, "__module__", None) or getattr(value, "__objclass__", object).__module__
        name = getattr(value, "__qualname__", "")
        path = getattr(sys.modules.get(module), "__file__", "")
        if not name or follow(sys.modules.get(module), name) is not value:
            if id(value) in self._bound:
                path, name = self._bound[id(value)]
                module = files[path].module.__name__
            elif type(value) in FUNCTIONS:
                return self._function(value)
            elif not isinstance(value, type):
                raise TypeError
            elif module == "builtins":
                module, name = "types", self._globals_of("types")[id(value)]
        path = path if path in files else ""
        if isinstance(value, type) and shapes[value].base is not value:
            marks = {HASHED: None} if shapes[value].kind >= OBJECT and is_hashed(value) else {}
            return ["class", path, module, name, shapes[value].base, plain_defaults(value) | marks]
        return ["name", path, module, name]

    def _function(self, function: Any) -> Recipe:
        """Releases before cluster version 8 read only the bytecode of a defaultdict's lambda. A rollback to them needs that."""
        recipe = self._codes.recipe_of(function)
        if id(function) not in self._factories or type(function) is not FunctionType or attributes_of(function) or recipe[2]:
            return recipe
        data = marshal.dumps(function.__code__) + IDENTITY_MARK + marshal.dumps(recipe[1], 4)
        return ["factory", function.__module__, sys.implementation.cache_tag, data, None]

    def _global(self, value: Any) -> tuple[str, str] | None:
        """Finds an object that a package has only once, such as a marker for missing values."""
        if id(value) in self._changed:
            return None
        for module in [*sys.modules] if type(value) is object else [type(value).__module__]:
            if name := self._globals_of(module).get(id(value)):
                return module, name
        return None

    def _globals_of(self, module: str) -> dict[int, str]:
        if module not in self._globals:
            values = getattr(sys.modules.get(module), "__dict__", {})
            values = {} if values.get("__file__") in files else values
            self._globals[module] = dict(zip(map(id, values.values()), values, strict=True))
        return self._globals[module]


def _matching(match: re.Match[Any]) -> Recipe | None:
    """Returns the search that finds it again."""
    for start in (match.pos, match.start()):
        for search in (match.re.search, match.re.fullmatch):
            if (found := search(match.string, start, match.endpos)) and found.regs == match.regs:
                return ["call", search, match.string, start, match.endpos]
    return None


def _with_attributes(value: Any, rest: list[Any]) -> list[Any]:
    """Adds the attributes that the state lacks. Only those of a `Random` need a fourth part, which earlier releases refuse."""
    attributes = dict(added_attributes(value))
    state, *others = rest or (None, None, None)
    if not attributes or isinstance(value, weakref.ref):
        return rest
    if isinstance(value, partial):
        return [(*items_of(value), attributes), *others]
    if state is None and not hasattr(value, "__setstate__"):
        return [attributes, *others]
    is_omitted = shapes[type(value)].base.__name__ == "Random" and attributes.keys() != {"gauss_next"}
    return [state, *others, attributes] if is_omitted else rest


def _has_native_reducer(cls: type) -> bool:
    """Only that can make some exceptions of packages in C or Rust, such as pydantic's `ValidationError`."""
    return shapes[cls].base is cls and "__reduce__" in vars(cls)


def _is_of_class(method: MethodType) -> bool:
    """Whether its name gives the method even while its object is still empty."""
    name, owner = getattr(method, "__name__", ""), method.__self__
    return (hasattr(type(owner), name) or isinstance(owner, type)) and bool(getattr(owner, name, None) == method)


def _describe(value: Any) -> str:
    if isinstance(value, asyncio.Future):
        return f"a {'task' if isinstance(value, asyncio.Task) else 'future'} that is not done"
    if isinstance(value, (Context, State)):
        return "the context of a handler"
    if type(value).__name__ in ("generator", "async_generator", "coroutine"):
        return f"a {type(value).__name__.removeprefix('async_')}"
    return f"an object of the class {type(value).__name__}, which does not give out its state"
