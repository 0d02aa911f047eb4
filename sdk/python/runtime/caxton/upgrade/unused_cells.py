"""Finds the data that a function of a handler has captured, and that nothing leads to once the function has its new code.

Such a variable has data if the old code changes it, or if a global seems to take its place. Otherwise it was an input.
"""

import gc
from collections.abc import Container, Iterator
from functools import cached_property
from types import CellType, FunctionType, ModuleType
from typing import Any

from .closures import Closure
from .compare import is_equal
from .files import is_own, nested_codes
from .shapes import OBJECT, REMADE, attributes_of, shapes


class UnusedCells:
    def __init__(self, functions: list[tuple[Any, Closure]], roots: list[Any], old_names: Container[str]) -> None:
        """Takes the new functions with what they were made from, the values of the variables, and the names of the old ones."""
        self._functions = {id(closure): function for function, closure in functions}
        self._roots, self._old_names = roots, old_names

    def with_data(self, function: FunctionType, closure: Closure) -> Iterator[str]:
        for name, value in _captured(closure):
            if name in function.__code__.co_freevars:
                continue
            has_data = self._is_changed(closure, name, value, set())
            if has_data or (self._has_heir(function, name, value) and self._is_left(closure, name, value)):
                yield name

    def _is_changed(self, closure: Closure, name: str, value: Any, seen: set[int]) -> bool:
        if type(value) is not Closure or id(value) in seen:
            return name in closure._caxton_parts[0].changed and self._is_left(closure, name, value)
        seen.add(id(value))
        return any(self._is_changed(value, *inner, seen) for inner in _captured(value))

    def _is_left(self, closure: Closure, name: str, value: Any) -> bool:
        return self._reached.isdisjoint((id(vars(closure)[name]), id(value)))

    @cached_property
    def _reached(self) -> set[int]:
        """Has the ids of all objects that the new code can get to. It is computed only for a suspected loss."""
        found, todo = set(), [*self._roots]
        while todo:
            value = todo.pop()
            if shapes[type(value)].kind > REMADE and id(value) not in found:
                found.add(id(value))
                is_closure = type(value) is Closure
                todo += used_parts(value, self._functions.get(id(value))) if is_closure else gc.get_referents(value)
        return found

    def _has_heir(self, function: FunctionType, name: str, value: Any) -> bool:
        """Plain values and records are too common to tell anything by their type."""
        code, cls = function.__code__, type(value)
        is_telling = cls is not dict and (shapes[cls].kind > OBJECT or (shapes[cls].kind == OBJECT and is_own(cls)))
        for used in {one for inner in (code, *nested_codes(code)) for one in inner.co_names} if cls is not Closure else ():
            heir = function.__globals__.get(used, value)
            is_alike = is_telling and type(heir) is cls and used not in self._old_names and (is_own(cls) or not heir)
            is_namesake = used == name and type(heir) not in (FunctionType, ModuleType)
            if (is_namesake or is_alike) and heir is not value and not is_equal(value, heir):
                return True
        return False


def used_parts(closure: Closure, function: Any) -> Iterator[Any]:
    """Leaves out the cells that the new function does not have."""
    used = function.__code__.co_freevars if type(function) is FunctionType else vars(closure)
    return (part for name, part in vars(closure).items() if name in used or type(part) is not CellType)


def _captured(closure: Closure) -> Iterator[tuple[str, Any]]:
    for name, cell in vars(closure).items():
        if type(cell) is CellType and (value := attributes_of(cell).get("cell_contents")) is not None:
            yield name, value
