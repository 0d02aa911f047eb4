"""Keeps the variables that this version lacks, with their first values, so that a later version can merge them as usual."""

from types import FunctionType
from typing import Any

from .closures import Closure
from .compare import Base
from .merge import Merge
from .results import CACHED
from .variable import Variable


def parked_variable(file: str, name: str, value: Any, first: Any, base: Base) -> Variable:
    """Call it before the merge changes any object."""
    # An equal number that is another object would count as assigned.
    variable = Variable(file, name, {name: value if base.is_unwritten(value, first) else first}, name)
    variable.remember({}, base.content_to_keep)
    variable.put(value)
    return variable


def follow_moves(variable: Variable, merge: Merge) -> None:
    """Lets the first value refer to this version's objects, as the value does. Otherwise such slots would count as written."""

    def final(value: Any) -> Any:
        new = merge.moved.get(id(value), (None, value))[1]
        # A cache that is built again has other parts, so its slot has to count as written.
        return value if type(new) is CACHED and not merge.is_claimed(new) else new

    objects: list[Any] = []
    contents: list[Any] = []
    for value, start, end in variable.spans():
        new = final(value)
        # A variable of this version has the first contents of a paired object.
        if new is value or (type(value) is Closure and type(new) is FunctionType and not merge.is_claimed(new)):
            objects.append(new)
            contents += (end - start, *map(final, variable.contents[start:end]))
    variable.initial, variable.objects, variable.contents = final(variable.initial), tuple(objects), contents
