"""Finds the variables inside a class, a function or a web application."""

import logging
import sys
from collections import Counter
from collections.abc import Container
from contextlib import suppress
from contextvars import Context, ContextVar
from enum import EnumType
from functools import cached_property
from io import StringIO
from types import CellType, FunctionType, ModuleType
from typing import Any

from .files import assigned, files, is_own, mentioned
from .own import OWN
from .packages import is_unknown_package
from .results import CACHED, results_of
from .shapes import (
    FUNCTIONS,
    NAMED,
    OBJECT,
    REMADE,
    attributes_of,
    defaults_of,
    dict_of,
    is_app,
    is_immutable,
    shapes,
)
from .variable import DefaultArgument, Variable, cells, visited

# Attributes of a web application that are not carried as a whole, even if the author assigns them.
_APP_ATTRIBUTES = ("state", "openapi_schema")
_LIBRARY_ATTRIBUTES = ("_abc_impl", "_is_protocol", "_is_runtime_protocol", "_fields", "_field_defaults")
_SPECIAL_STEMS = (
    *("all_", "annotations_", "builtins_", "cached_", "file_", "path_", "slot", "wrapped_", "signature_", "match_args_"),
    *("firstlineno_", "static_attributes_", "objclass_", "orig_", "parameters_", "attrs_", "dataclass_", "pydantic_"),
)

# The modules, classes and functions that have variables: file, start of the variables' names, and holder.
namespaces: list[tuple[str, str, Any]] = []
# The function of each variable with cached results.
caches: dict[Variable, Any] = {}
# The variables that an inspection does not list: default arguments, caches, and those of a package's decorator.
unlisted: set[Variable] = set()
# The decorated functions with their names. A wrapper precedes the functions that it wraps.
_decorated: list[tuple[str, FunctionType]] = []
# Values that are code, although they look like variables.
ignored: list[Any] = []


def data_names(holder: Any) -> list[str]:
    """Returns the names in a namespace that can be variables."""
    if type(holder) is dict:
        return [
            name
            for name, value in holder.items()
            if not _is_special(name) and type(value) is not ModuleType and not any(value is one for one in ignored)
            if not is_of_member(holder) or not _is_derived(holder, name)
        ]
    return [
        name
        for name, value in vars(holder).items()
        if not _is_special(name) and name not in _LIBRARY_ATTRIBUTES
        if not hasattr(type(value), "__get__") or _is_own_field(type(value))
    ]


def _is_own_field(cls: type) -> bool:
    """Whether it is a descriptor of the author that may store what is assigned to it."""
    return is_own(cls) and hasattr(cls, "__set__") and shapes[cls].kind >= OBJECT


def is_of_member(holder: Any) -> bool:
    """Whether a namespace has the attributes of an enum's member."""
    return type(holder) is dict and isinstance(holder.get("__objclass__"), EnumType)


def _is_derived(attributes: dict[str, Any], name: str) -> bool:
    """Whether `enum` has set an attribute of a member, or `cached_property` can compute it again."""
    is_cached = isinstance(getattr(attributes["__objclass__"], name, None), cached_property)
    return name[0] == name[-1] == "_" or (is_cached and is_immutable(attributes[name]))


def _member_variables(file: str, name: str, values: dict[str, Any]) -> list[Variable]:
    namespaces.append((file, f"{name}.", values))
    found = [Variable(file, f"{name}.{key}", values, key) for key in data_names(values)]
    return found if is_immutable(values["_value_"]) else [*found, Variable(file, f"{name}.value", values, "_value_")]


def _is_special(name: Any) -> bool:
    """A name such as `__registry__` is the author's if their code uses it, and Python gives it no meaning."""
    if type(name) is not str or not (name.startswith("__") and name.endswith("__")):
        return type(name) is not str
    return name not in mentioned or name[2:].startswith(_SPECIAL_STEMS) or hasattr(type, name) or hasattr(sys, name)


def add_inner(file: str, name: str, definition: Any, found: list[Variable]) -> None:
    """Adds the variables of a class, an enum's members, a function or a web application. `file` is "" for those of a package."""
    if id(definition) in visited:
        return
    inner: list[Variable] = []
    if issubclass(type(definition), type):
        is_wanted = is_own(definition) if file else name.startswith(f"<{definition.__module__}>")
        if is_wanted and not isinstance(definition, EnumType):
            visited.add(id(definition))
            namespaces.append((file, f"{name}.", definition))
            inner = [Variable(file, f"{name}.{key}", definition, key) for key in data_names(definition)]
            for key, method in vars(definition).items():
                if hasattr(type(method), "__get__") or _is_special(key):
                    add_inner(file, f"{name}.{key}", method, found)
        elif is_wanted and file:
            visited.add(id(definition))
            for member in {one._name_: one for one in definition.__members__.values()}.values():
                inner += _member_variables(file, f"{name}.{member._name_}", vars(member))
            unlisted.update(inner)
    elif type(definition) is FunctionType and _is_recorded(definition, file):
        visited.add(id(definition))
        _decorated.extend([(name, definition)] if file and inner_function(definition) is not None else ())
        inner = _function_variables(file, name, definition)
        unlisted.update(inner if file and definition.__code__.co_filename not in OWN else ())
    elif type(definition) is ContextVar and file:
        visited.add(id(definition))
        with suppress(LookupError):
            default = Context().run(definition.get)
            inner = [Variable(file, f"{name}.default", {"": default}, "")] if _may_hold_data(default) else []
            unlisted.update(inner)
    elif is_app(type(definition)):
        visited.add(id(definition))
        values = attributes_of(definition)
        inner = [Variable(file, f"{name}.{key}", values, key) for key in values if key in assigned and key not in _APP_ATTRIBUTES]
        state = getattr(values.get("state"), "_state", None)
        if type(state) is dict:
            namespaces.append((file, f"{name}.state.", state))
            inner += [Variable(file, f"{name}.state.{key}", state, key) for key in data_names(state)]
        if is_app(type(values.get("app"))):
            # Middleware has wrapped the application.
            add_inner(file, name, values["app"], found)
    elif shapes[type(definition)].kind == NAMED and not issubclass(type(definition), ModuleType):
        if type(definition) is CACHED:
            visited.add(id(definition))
            inner = [Variable(file, f"{name}.cache", {"cache": results_of(definition)}, "cache")]
            caches[inner[0]] = definition
        elif file and is_unknown_package(type(definition).__module__) and shapes[type(definition)].has_dict:
            # A decorator that is an object.
            visited.add(id(definition))
            values = dict_of(definition)
            inner = [Variable(file, f"{name}.{key}", values, key) for key in data_names(values)]
        unlisted.update(inner)
        add_inner(file, name, wrapped_by(definition), found)
    found.extend(inner)
    for variable in inner:
        add_inner(file, variable.name, variable.initial, found)


def attached_to_loggers(reached: Container[int]) -> list[Variable]:
    """Returns variables such as `Audit.attached` for the log handlers, filters and streams that no global leads to."""
    loggers = [logging.root, *(one for one in logging.root.manager.loggerDict.values() if isinstance(one, logging.Logger))]
    by_class: dict[type, dict[str, Any]] = {}
    for logger in loggers:
        parts: list[Any] = [*logger.filters, *logger.handlers]
        for handler in map(attributes_of, logger.handlers):
            parts += (*(handler.get("filters") or ()), handler.get("stream"))
        for part in parts:
            if id(part) not in reached and (is_own(type(part)) or type(part) is StringIO):
                objects = by_class.setdefault(type(part), {})
                objects[f"{logger.name} {len(objects)}" if logger.name in objects else logger.name] = part
    found = [Variable(min(files), f"{cls.__name__}.attached", {"": value}, "") for cls, value in by_class.items()]
    unlisted.update(found)
    return found


def wrapped_by(wrapper: Any) -> Any:
    """Runs no `__getattr__`."""
    if type(wrapper) is property:
        return wrapper.fget
    try:
        return object.__getattribute__(wrapper, "__wrapped__")
    except AttributeError:
        return None


def inner_function(wrapper: Any) -> Any:
    """Without `functools.wraps`, this is the only function that a wrapper has captured, or None."""
    if (wrapped := wrapped_by(wrapper)) is not None or type(wrapper) is not FunctionType:
        return wrapped
    found = [one for cell in wrapper.__closure__ or () for one in attributes_of(cell).values() if callable(one)]
    found = [one for one in found if one is not wrapper]
    return found[0] if len(found) == 1 else None


def wrapper_labels() -> dict[Variable, str]:
    """Labels the variables in the closures of decorators. Unlike a name, a label does not depend on the other decorators."""
    labels: dict[Variable, str] = {}
    seen: set[int] = set()
    for name, function in _decorated:
        while type(function) in FUNCTIONS and id(function) not in seen and (inner := inner_function(function)) is not None:
            seen.add(id(function))
            for key, cell in attributes_of(function).items():
                if id(cell) in cells:
                    labels.setdefault(cells[id(cell)], f"{name} {function.__code__.co_qualname} {key}")
            function = inner
    counts = Counter(labels.values())
    return {variable: label for variable, label in labels.items() if counts[label] == 1}


def _is_recorded(function: FunctionType, file: str) -> bool:
    """A decorator of a package counts, because it may keep data in its closure. Most of its other functions have no state."""
    if function.__code__.co_filename in OWN:
        return bool(file)
    is_nested = "<locals>" in function.__code__.co_qualname
    has_defaults = not file and any(shapes[type(value)].kind > OBJECT for value in defaults_of(function).values())
    return (is_nested or has_defaults) and is_unknown_package(function.__globals__.get("__name__"))


def _may_hold_data(default: Any) -> bool:
    """A default such as FastAPI's `Depends` is a declaration."""
    return shapes[type(default)].kind > REMADE and not type(default).__module__.startswith(("fastapi.", "pydantic."))


def _function_variables(file: str, name: str, function: FunctionType) -> list[Variable]:
    values = vars(function)
    namespaces.append((file, f"{name}.", values))
    found = {key: Variable(file, f"{name}.{key}", values, key) for key in data_names(values)}
    others: list[tuple[str, Any, str]] = [
        (key, function, key) for key, value in defaults_of(function).items() if _may_hold_data(value)
    ]
    others += [
        (key, cell, "cell_contents")
        for key, cell in zip(function.__code__.co_freevars, function.__closure__ or (), strict=True)
        if id(cell) not in cells and key != "__class__"
    ]
    for key, holder, slot in others:
        # An attribute may have the name of a captured variable.
        key += "_" * (key in found)
        found[key] = (DefaultArgument if holder is function else Variable)(file, f"{name}.{key}", holder, slot)
        if type(holder) is CellType:
            cells[id(holder)] = found[key]
        elif file:
            unlisted.add(found[key])
    return [*found.values()]
