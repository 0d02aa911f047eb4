"""Puts data back in place of the values that a startup has assigned, also in the objects that it has built around these."""

import gc
import sys
from collections.abc import Callable, Iterator
from itertools import islice
from typing import Any

from .. import initial
from ..shapes import ABSENT, ATOMS, OBJECT, add_items, attributes_of, fields_in, items_of, set_attribute, shapes
from ..targets import field_in
from ..variable import Variable

# A value from before the startup, and the one that the startup has put in its place.
Pair = tuple[Any, Any]

_PAIRS_MAX = 2000
# The search for holders compares each reference in the memory with each of these.
_REDIRECTED_MAX = 100
# References to an old value without another holder, while `Restorer.restore` looks at it.
_REFERENCES_OF_NO_HOLDER = 3


class Restorer:
    def __init__(self, unchanged: list[Pair], discarded: list[Pair]) -> None:
        """Takes the slots that keep the startup's values, and those that already have their data back."""
        self._discarded = discarded
        # After `current = plans["free"]`, a new value also stands for another old one. By their ids.
        self._predecessors = {
            id(new): id(old) for old, new in _with_parts(unchanged, _fields_and_items) if old is not ABSENT and old is not None
        }
        self._staying = {id(new) for old, new in unchanged if old is not ABSENT and old is not None}
        for variable in initial.variables:
            self._staying.update(map(id, variable.objects))

    def _stands_for(self, old: Any, new: Any) -> bool:
        is_alike = type(old) is type(new) and old is not new and shapes[type(new)].kind >= OBJECT
        return is_alike and id(new) not in self._staying and self._predecessors.get(id(new), id(old)) == id(old)

    def restore(self, slot: Variable, old: Any, new: Any) -> None:
        """Fills the new object if nothing else has the old one, because the startup may have given it to a task."""
        is_copy = self._stands_for(old, new)
        if not is_copy or sys.getrefcount(old) > _REFERENCES_OF_NO_HOLDER:
            self._discarded += [(old, new)] if is_copy else []
            slot.put(old)
            return
        self._discarded += islice(_fields(old, new), _PAIRS_MAX)
        for name, value in attributes_of(old).items():
            set_attribute(new, name, value)
        if shapes[type(old)].kind > OBJECT:
            shapes[type(old)].base.clear(new)
            add_items(new, [*items_of(old)])

    def redirect(self, slots: list[Variable]) -> None:
        """Gives the data to the holders of discarded values, such as a new `Search(store.rows)`.

        Takes the other slots of the startup, because the garbage collector does not search the objects of the top level."""
        pairs = [pair for pair in _with_parts(self._discarded, _fields) if self._stands_for(*pair)][:_REDIRECTED_MAX]
        kept = {id(new): old for old, new in pairs}
        for slot in slots:
            if id(value := slot.get()) in kept:
                slot.put(kept[id(value)])
        for holder in gc.get_referrers(*(new for _, new in pairs)) if pairs else ():
            if type(holder) is list:
                holder[:] = [kept.get(id(item), item) for item in holder]
            elif type(holder) is dict:
                holder.update({key: kept[id(value)] for key, value in holder.items() if id(value) in kept})
            elif shapes[type(holder)].kind == OBJECT:
                for name, value in [*attributes_of(holder).items()]:
                    if id(value) in kept:
                        set_attribute(holder, name, kept[id(value)])


def _with_parts(start: list[Pair], parts_of: Callable[[Any, Any], Iterator[Pair]]) -> list[Pair]:
    """Adds the outermost parts first."""
    pairs, seen = [*start], set()
    for old, new in pairs:
        if id(new) not in seen and len(pairs) < _PAIRS_MAX:
            seen.add(id(new))
            pairs += islice(parts_of(old, new), _PAIRS_MAX - len(pairs))
    return pairs


def _fields(old: Any, new: Any) -> Iterator[Pair]:
    """Clients and graphs have none."""
    if shapes[type(new)].kind >= OBJECT and not shapes[type(new)].is_definition:
        yield from ((field_in(old, key), part) for key, part in dict.items(fields_in(new)) if type(part) not in ATOMS)


def _fields_and_items(old: Any, new: Any) -> Iterator[Pair]:
    """Only in a list that no handler has changed does the position tell the row."""
    return zip(old, new, strict=False) if type(old) is type(new) in (list, tuple) else _fields(old, new)
