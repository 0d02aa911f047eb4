"""Carries the fields that an exception has besides its attributes. Its traceback and `AttributeError.obj` are not kept."""

from types import MemberDescriptorType
from typing import Any

from .classes import Missing
from .records import NATIVE
from .shapes import shapes

_CAUSE, _CONTEXT, _SUPPRESS = "__cause__", "__context__", "__suppress_context__"


class MissingContext(Exception):
    """Stands for a context that this version can't make, until a later one can. Python takes only an exception there."""

    def __init__(self, missing: Missing) -> None:
        super().__init__(f"the context is {missing.what}")
        self.missing = missing


def chain_of(error: BaseException) -> dict[str, Any]:
    """Returns what `__reduce__` leaves out."""
    found = {name: value for name in (_CAUSE, _CONTEXT) if (value := getattr(error, name)) is not None}
    if type(found.get(_CONTEXT)) is MissingContext:
        found[_CONTEXT] = found[_CONTEXT].missing
    # Last, because an assignment of the cause sets it.
    return found | {_SUPPRESS: error.__suppress_context__} if error.__suppress_context__ or _CAUSE in found else found


def native_fields(error: BaseException) -> dict[str, Any]:
    """Returns the fields that a built-in base, such as `OSError`, sets in its constructor. That does not run for a subclass."""
    base = shapes[type(error)].base
    members = (name for cls in base.__mro__ for name, one in vars(cls).items() if type(one) is MemberDescriptorType)
    names = [name for name in members if name not in ("obj", _SUPPRESS)]
    if not names or isinstance(error, BaseExceptionGroup):
        return {}
    return {NATIVE + name: value for name in (*names, "args") if (value := getattr(base, name).__get__(error)) is not None}


def take_native_state(error: BaseException, state: dict[str, Any]) -> None:
    """Removes the results of `chain_of` and `native_fields` from the state."""
    for key in [key for key in state if key.startswith(NATIVE) or key in (_CAUSE, _CONTEXT, _SUPPRESS)]:
        name, value = key.removeprefix(NATIVE), state.pop(key)
        if type(value) is not Missing or name not in (_CAUSE, _CONTEXT):
            getattr(shapes[type(error)].base, name).__set__(error, value)
        elif name == _CAUSE:
            # A missing cause becomes an attribute, so the survey refuses it.
            vars(error)[name] = value
        else:
            error.__context__ = MissingContext(value)
