"""Follows the recipes of `recipes`. Their names and arguments are part of the stored format."""

import asyncio
import builtins
import marshal
import sys
import weakref
from enum import Flag
from types import CodeType, FunctionType
from typing import Any

from .classes import Classes, Missing, is_stand_in
from .files import instructions
from .shapes import ABSENT, set_attribute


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
    if maker == "member":
        return _member(classes, recipe)
    if maker in ("call", "new") and (type(arguments[0]) is Missing or is_stand_in(arguments[0])):
        name = arguments[0].name if type(arguments[0]) is Missing else arguments[0].__qualname__
        return Missing(recipe, f"made by {name}, which the new code does not have", name)
    try:
        if maker in ("composite", "long"):
            return classes.compose(arguments[0], arguments[1:] if maker == "composite" else arguments[1])
        return _MAKERS[maker](*arguments)
    except MemoryError:
        raise
    except Exception as error:
        return Missing(recipe, f"an object that the new code can't make again ({type(error).__name__}: {error})")


def restore(target: Any, state: Any, items: list[Any] | None, pairs: list[Any] | None) -> None:
    """Does what `pickle` does with the rest of the result of `__reduce__`."""
    for item in items or ():
        target.append(item)
    for key, value in pairs or ():
        target[key] = value
    if state is None:
        return
    # The recipe of an exception uses `__reduce__` only if its class is built in.
    is_reduced = not isinstance(target, BaseException) or type(target).__module__ == "builtins"
    if hasattr(target, "__setstate__") and is_reduced:
        target.__setstate__(state)
        return
    for attributes in state if type(state) is tuple else [state]:
        for name, value in (attributes or {}).items():
            set_attribute(target, name, value)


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


def _factory(module: str, interpreter: str, marshalled: bytes, defaults: tuple[Any, ...] | None) -> FunctionType:
    """A lambda of a defaultdict that a handler has made has no place in the new code. So it keeps its bytecode."""
    if interpreter != sys.implementation.cache_tag:
        raise ValueError("its lambda is from another version of Python")
    values = vars(sys.modules[module])
    codes = [marshal.loads(marshalled)]
    for code in codes:
        codes += [constant for constant in code.co_consts if type(constant) is CodeType]
        for _, operation, argument in instructions(code):
            name = code.co_names[argument >> 1] if operation == "LOAD_GLOBAL" else "object"
            if name not in values and not hasattr(builtins, name):
                raise NameError(f"its lambda needs {name}")
    return FunctionType(codes[0], values, None, defaults)


_MAKERS: dict[str, Any] = {
    "call": lambda function, *arguments: function(*arguments),
    "new": lambda cls, *arguments: cls.__new__(cls, *arguments),
    "reference": lambda target: weakref.ref(set() if target is None else target),
    "future": _future,
    "factory": _factory,
}
