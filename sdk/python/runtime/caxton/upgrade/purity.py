"""Tells whether an expression gives the same value at any time, and changes nothing."""

import builtins
from collections.abc import Sequence
from functools import cache
from types import CodeType, FunctionType, ModuleType
from typing import Any

from . import initial
from .files import instructions, is_own, is_standard
from .shapes import ABSENT, is_immutable
from .variable import Variable

# The functions and classes of the standard library that read only their arguments.
_FUNCTIONS = frozenset(
    """abs all any bool bytearray bytes dict divmod float format frozenset int len list max min range repr round set sorted str
    sum tuple ceil floor sqrt Counter OrderedDict defaultdict deque Decimal Fraction date timedelta
    Condition Event Lock RLock lock Queue Semaphore""".split()
)
# The attributes of immutable values that do so. A date has `today`, and an enum may have any method.
_ATTRIBUTES = {name for cls in (str, bytes, int, float, tuple, frozenset) for name in vars(cls) if name[0] != "_"}
_ATTRIBUTES |= {"name", "value", "year", "month", "day", "isoformat"}


def is_constant(value: Any) -> bool:
    """A class is none, because the expression could call it."""
    return all(map(is_constant, value)) if type(value) is tuple else is_immutable(value) and not isinstance(value, type)


def is_pure(function: FunctionType, fields: Sequence[str]) -> bool:
    """Takes a function without branches, and the fields that it reads. Call it when the globals have the actor's values."""
    code = function.__code__
    # The module or class whose attribute the next instruction must load.
    holder: Any = None
    for _, operation, argument in instructions(code):
        if operation == "LOAD_GLOBAL" or (operation == "LOAD_ATTR" and holder is not None):
            name = code.co_names[argument >> 1]
            if operation == "LOAD_GLOBAL":
                holder = function.__globals__ if name in function.__globals__ else builtins
            value = holder.get(name) if type(holder) is dict else vars(holder).get(name, ABSENT)
            if not (is_constant(value) or _is_namespace(value) or _is_pure_function(value)) or _is_written(holder, name):
                return False
            holder = value if _is_namespace(value) else None
        elif holder is not None:
            return False
        elif operation == "LOAD_ATTR" and (name := code.co_names[argument >> 1]) not in _ATTRIBUTES and name not in fields:
            return False
        elif operation == "LOAD_CONST" and type(inner := code.co_consts[argument]) is CodeType:
            if not _FUNCTIONS.issuperset(inner.co_names):
                return False
    return True


def _is_pure_function(value: Any) -> bool:
    return callable(value) and getattr(value, "__name__", "") in _FUNCTIONS and is_standard(value.__module__ or "")


def _is_namespace(value: Any) -> bool:
    return type(value) is ModuleType or (isinstance(value, type) and is_own(value))


def _is_written(holder: Any, name: str) -> bool:
    return (id(vars(holder) if type(holder) is ModuleType else holder), name) in _written()


@cache
def _written() -> set[tuple[int, str]]:
    """Returns the variables that the actor has a part in, each as the id of its holder with its key."""
    return {
        (id(variable.holder), variable.key)
        for variable in initial.all_variables()
        for one in (variable, variable.origin)
        if isinstance(one, Variable) and (one.get() is not one.initial or one in initial.by_chance)
    }
