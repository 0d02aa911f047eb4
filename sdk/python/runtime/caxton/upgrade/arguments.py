"""Notices when the stored arguments of a `functools.partial` would reach other parameters in the new code."""

from types import FunctionType, MethodType
from typing import Any

from .files import own_codes

# The names of the positional parameters, by the file and the qualified name of a function.
Parameters = dict[str, tuple[str, ...]]


def own_parameters() -> Parameters:
    codes = (code for code in own_codes() if "<" not in code.co_qualname and code.co_argcount)
    return {f"{code.co_filename}:{code.co_qualname}": code.co_varnames[: code.co_argcount] for code in codes}


def moved_parameter(call: Any, old: Parameters) -> str | None:
    """Returns a parameter that moves from or to the position of a stored argument."""
    is_bound = type(call.func) is MethodType
    function = call.func.__func__ if is_bound else call.func
    while type(function) is FunctionType and type(vars(function).get("__wrapped__")) is FunctionType:
        function = vars(function)["__wrapped__"]
    if type(function) is not FunctionType:
        return None
    code = function.__code__
    names = code.co_varnames[: code.co_argcount]
    before = old.get(f"{code.co_filename}:{code.co_qualname}", ())
    count = len(call.args) + is_bound
    moved = (name for at, name in enumerate(before) if name in names and names.index(name) != at)
    return next((name for name in moved if min(before.index(name), names.index(name)) < count), None)
