"""Carries the fields that an exception has besides its attributes. Its traceback has frames of the old code, and is not kept."""

from types import MemberDescriptorType
from typing import Any

from .classes import Missing
from .records import NATIVE
from .shapes import shapes


def native_state(error: BaseException) -> dict[str, Any]:
    """Returns what `__reduce__` leaves out. The object that an `AttributeError` was about counts with the traceback."""
    base = shapes[type(error)].base
    members = (name for cls in base.__mro__ for name, one in vars(cls).items() if type(one) is MemberDescriptorType)
    names = [name for name in members if name not in ("obj", "__suppress_context__")]
    # A class with its own constructor may have got other arguments from `__new__`.
    names += ["args"] * bool(names) + ["__cause__", "__context__"]
    found = {name: value for name in names if (value := getattr(base, name).__get__(error)) is not None}
    # Last, because an assignment of `__cause__` sets it.
    if error.__suppress_context__ or "__cause__" in found:
        found["__suppress_context__"] = error.__suppress_context__
    return {NATIVE + name: value for name, value in found.items()}


def take_native_state(error: BaseException, state: dict[str, Any]) -> None:
    """Removes the result of `native_state` from the state."""
    for key in [key for key in state if key.startswith(NATIVE)]:
        name, value = key.removeprefix(NATIVE), state.pop(key)
        if type(value) is not Missing or name not in ("__cause__", "__context__"):
            getattr(shapes[type(error)].base, name).__set__(error, value)
        elif name == "__cause__":
            # Among the attributes, it is found and refused. Python has added the context for the traceback, so that is not.
            vars(error)[name] = value
