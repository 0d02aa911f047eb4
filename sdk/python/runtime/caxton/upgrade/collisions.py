"""Notices stored keys and members that the new code takes for equal, so that a dict or set gets only one of them."""

import gc
from _pickle import loads
from collections.abc import Callable
from typing import Any

from .files import is_own
from .shapes import ATOMS, COMPOSITE, is_hashed, shapes

# Begins the tuple that stands for a named one.
_NAMED_TUPLE = object()


def load(data: bytes, nodes: list[Any], compose: Callable[..., Any]) -> tuple[Any, bool]:
    """Returns the items of a pickled record, and whether a dict or set in them has lost a key. `compose` is node 0."""
    if not any(map(_may_collide, {*map(type, nodes)})):
        return loads(data, buffers=nodes), False
    made: list[Any] = []
    originals: dict[object, Any] = {}

    def record(*arguments: Any) -> Any:
        made.append(compose(*arguments))
        return made[-1]

    def stand_in(node: Any) -> Any:
        # A date needs its real time zone.
        if type(node) in ATOMS or hasattr(type(node), "utcoffset"):
            return node
        originals[new := object()] = node
        return new

    def replay(_: Any, parts: list[Any]) -> Any:
        return _NAMED_TUPLE, stand_in(made.pop()), *parts

    items = loads(data, buffers=[record if node is compose else node for node in nodes])
    made.reverse()
    # Stand-ins differ from each other, so this copy has all keys.
    level = [loads(data, buffers=[replay if node is compose else stand_in(node) for node in nodes])]
    while level := [one for one in level if type(one) in (dict, list, tuple, set)]:
        keyed = (one for one in level if type(one) in (dict, set) and not ATOMS.issuperset(map(type, one)))
        if any(len({_original(key, originals) for key in one}) < len(one) for one in keyed):
            return items, True
        level = gc.get_referents(*level)
    return items, False


def _original(key: Any, originals: dict[object, Any]) -> Any:
    if type(key) is tuple:
        return originals[key[1]] if key and key[0] is _NAMED_TUPLE else tuple(_original(one, originals) for one in key)
    return originals[key] if type(key) is object else key


def _may_collide(cls: type) -> bool:
    return is_hashed(cls) and (is_own(cls) or shapes[cls].kind == COMPOSITE)
