"""Keeps a `__dict__` shared, as after `self.__dict__ = Config.state` or `rows.append(vars(row))`."""

from collections.abc import Callable, Iterator, Sequence
from typing import Any

from .compare import is_equal_leaf
from .files import is_own
from .shapes import OBJECT, dict_of, shapes


def find_shared(nodes: Sequence[Any], numbers: dict[int, int]) -> list[tuple[Any, Any]]:
    """Takes the nodes of an export, and their numbers by id. Returns objects with their dicts."""
    classes = {cls for cls in {*map(type, nodes)} if _is_plain(cls)}
    return [(node, dict_of(node)) for node in nodes if type(node) in classes and id(dict_of(node)) in numbers]


def share_again(pairs: list[tuple[Any, Any]], final: Callable[[Any], Any]) -> Iterator[Any]:
    """Yields the objects to which an edit or a migration has given another value than to their dict."""
    for pair in pairs:
        owner, shared = map(final, pair)
        if _is_plain(type(owner)) and type(shared) is dict:
            values = ((value, shared.setdefault(name, value)) for name, value in dict_of(owner).items())
            if all(final(own) is final(other) or is_equal_leaf(own, other) for own, other in values):
                object.__setattr__(owner, "__dict__", shared)
            else:
                yield owner


def _is_plain(cls: type) -> bool:
    return shapes[cls].base is object and shapes[cls].kind == OBJECT and shapes[cls].has_dict and is_own(cls)
