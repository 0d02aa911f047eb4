"""Finds the data that a function of a handler has captured, and that nothing leads to once the function has its new code.

Such a variable has data if the old code changes it, or if a global seems to take its place. Otherwise it was an input.
"""

import sys
from collections.abc import Container, Iterator
from types import CellType, FunctionType
from typing import Any

from .closures import Closure
from .compare import is_equal
from .files import is_own, nested_codes
from .shapes import OBJECT, attributes_of, shapes

# References to an object that only its cell holds, while `_left_in` looks at it.
_REFERENCES_OF_CELL = 3


class UnusedCells:
    def __init__(self, functions: list[tuple[Any, Closure]], first: Container[int], old_names: Container[str]) -> None:
        """Takes the new functions with what they were made from, the ids of the first objects, and the old variables."""
        self._first, self._old_names = first, old_names
        self._used = {
            id(vars(closure)[name])
            for function, closure in functions
            if type(function) is FunctionType
            for name in function.__code__.co_freevars
        }

    def with_data(self, function: FunctionType, closure: Closure) -> Iterator[str]:
        for name, value in self._left_in(closure):
            if self._is_changed(closure, name, value, set()) or self._has_heir(function, name, value):
                yield name

    def _left_in(self, closure: Closure) -> Iterator[tuple[str, Any]]:
        for name, cell in vars(closure).items():
            if type(cell) is CellType and id(cell) not in self._used and id(cell) not in self._first:
                value = attributes_of(cell).get("cell_contents")
                is_shared = shapes[type(value)].kind >= OBJECT and sys.getrefcount(value) > _REFERENCES_OF_CELL
                if value is not None and not is_shared:
                    yield name, value

    def _is_changed(self, closure: Closure, name: str, value: Any, seen: set[int]) -> bool:
        if type(value) is not Closure or id(value) in seen:
            return name in closure._caxton_parts[0].changed
        seen.add(id(value))
        return any(self._is_changed(value, *inner, seen) for inner in self._left_in(value))

    def _has_heir(self, function: FunctionType, name: str, value: Any) -> bool:
        """Plain values and records are too common to tell anything by their type."""
        code, cls = function.__code__, type(value)
        is_telling = cls is not dict and (shapes[cls].kind > OBJECT or (shapes[cls].kind == OBJECT and is_own(cls)))
        for used in {one for inner in (code, *nested_codes(code)) for one in inner.co_names} if cls is not Closure else ():
            heir = function.__globals__.get(used, value)
            is_alike = is_telling and type(heir) is cls and used not in self._old_names
            if (used == name or is_alike) and heir is not value and not is_equal(value, heir):
                return True
        return False
