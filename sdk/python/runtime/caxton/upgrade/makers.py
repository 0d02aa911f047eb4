"""Follows the recipes of `recipes`. Their names and arguments are part of the stored format."""

import asyncio
import marshal
import sys
import weakref
from enum import Flag
from types import CellType, FunctionType
from typing import Any

from .classes import Classes, Missing, is_stand_in
from .closures import IDENTITY_MARK, Closure, Identity, fingerprint
from .files import files
from .shapes import ABSENT, defaults_of, parameters_of, set_attribute


def make(classes: Classes, recipe: list[Any]) -> Any:
    """Returns a `Missing` if this code can't make the object."""
    maker, *arguments = recipe
    if maker == "absent":
        return ABSENT
    if maker == "missing":
        return Missing(recipe, arguments[0])
    if maker == "class":
        return classes.find_class(recipe)
    if maker == "name":
        found = classes.find(*arguments)
        name = arguments[2] or arguments[1]
        return Missing(recipe, f"{name}, which the new code does not have", name) if found is ABSENT else found
    if maker == "function":
        return Closure(Identity(*arguments[0]), arguments[1], classes.codes)
    if maker == "cell":
        variable = classes.find_variable(*arguments)
        is_found = variable is not None and type(variable.holder) is CellType
        return variable.holder if variable and is_found else Missing(recipe, f"{arguments[1]}, which the new code does not have")
    if maker == "member":
        return _member(classes, recipe)
    if maker in ("call", "new") and (type(arguments[0]) is Missing or is_stand_in(arguments[0])):
        name = arguments[0].__name__ if type(arguments[0]) is Missing else arguments[0].__qualname__
        return Missing(recipe, f"made by {name}, which the new code does not have", name)
    if maker == "call" and arguments[0] is getattr:
        owner = arguments[1] if isinstance(arguments[1], type) else type(arguments[1])
        arguments[2] = classes.renamed_field(owner, arguments[2], vars(owner))
    try:
        if maker in ("composite", "long"):
            return classes.compose(arguments[0], arguments[1:] if maker == "composite" else arguments[1])
        return _factory(classes, *arguments) if maker == "factory" else _MAKERS[maker](*arguments)
    except MemoryError:
        raise
    except Exception as error:
        return Missing(recipe, f"an object that the new code can't make again ({type(error).__name__}: {error})")


def restore(
    target: Any, state: Any, items: list[Any] | None, pairs: list[Any] | None, added: dict[str, Any] | None = None
) -> None:
    """Does what `pickle` does with the rest of the result of `__reduce__`, and sets the attributes that it omits."""
    for name, value in (added or {}).items():
        set_attribute(target, name, value)
    for item in items or ():
        target.append(item)
    for key, value in pairs or ():
        target[key] = value
    if state is None:
        return
    if not has_plain_state(target):
        target.__setstate__(state)
        return
    for attributes in state if type(state) is tuple else [state]:
        for name, value in (attributes or {}).items():
            set_attribute(target, name, value)


def has_plain_state(target: Any) -> bool:
    """Whether the state in a recipe is the attributes. That of an exception is, unless its class is built in."""
    is_reduced = not isinstance(target, BaseException) or type(target).__module__ == "builtins"
    return not (hasattr(target, "__setstate__") and is_reduced)


def _member(classes: Classes, recipe: list[Any]) -> Any:
    _, cls, key = recipe
    if is_stand_in(cls):
        return Missing(recipe, "", cls.__qualname__, is_class=True)
    name = f"{cls.__qualname__}.{key}"
    try:
        return cls(key) if issubclass(cls, Flag) else cls[classes.renamed_field(cls, key, cls.__members__)]
    except (KeyError, TypeError, ValueError):
        return Missing(recipe, "", name, is_class=True)


def _future(*outcome: Any) -> asyncio.Future[Any]:
    future = asyncio.get_running_loop().create_future()
    if not outcome:
        future.cancel()
    elif outcome[0] is None:
        future.set_result(outcome[1])
    else:
        future.set_exception(outcome[0])
        # Marks it as seen: otherwise asyncio logs it.
        future.exception()
    return future


def _factory(classes: Classes, module: str, interpreter: str, marshalled: bytes, defaults: tuple[Any, ...] | None) -> Closure:
    """Earlier releases have exported the bytecode of a defaultdict's lambda, and nothing about its namesakes."""
    if IDENTITY_MARK in marshalled:
        return Closure(Identity(*marshal.loads(marshalled.rpartition(IDENTITY_MARK)[2])), {}, classes.codes)
    if interpreter != sys.implementation.cache_tag:
        raise ValueError("its lambda is from another version of Python")
    code = marshal.loads(marshalled)
    file, twins = code.co_filename if code.co_filename in files else "", int(code.co_filename != "<string>")
    identity = Identity(file, module, code.co_qualname, fingerprint(code), 1, twins, parameters_of(code))
    classes.codes.factories.add(identity)
    closure = Closure(identity, {}, classes.codes)
    vars(closure).update(defaults_of(FunctionType(code, {}, None, defaults)))
    return closure


_MAKERS: dict[str, Any] = {
    "call": lambda function, *arguments: function(*arguments),
    "new": lambda cls, *arguments: cls.__new__(cls, *arguments),
    "reference": lambda target: weakref.ref(set() if target is None else target),
    "future": _future,
}
