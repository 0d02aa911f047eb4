"""A value that a handler has put in place of a first one is written as a whole. Only new fields and the head of a list arrive."""

from collections import deque
from collections.abc import Callable, Iterable
from functools import cached_property, partial
from itertools import islice
from typing import TYPE_CHECKING, Any

from .closures import Closure
from .compare import has_parts, is_equal_leaf
from .files import files, own_codes
from .forms import fits
from .pairs import Place, attribute_step, entry_step, reader_of
from .shapes import (
    ABSENT,
    COMPOSITE,
    MAPPING,
    NAMED,
    OPAQUE,
    SEQUENCE,
    SET,
    add_items,
    attributes_of,
    content_of,
    entries_of,
    set_attribute,
    shapes,
    split,
)
from .stored_forms import OF_FUNCTION
from .tombstones import remember_deleted

if TYPE_CHECKING:
    from .merge import Merge

# Written values are compared with the first ones to this depth.
_LEVELS_MAX = 30


class Replacements:
    def __init__(self, merge: "Merge") -> None:
        self._merge = merge
        # Ids of the objects that have got their new fields.
        self._extended: set[int] = set()
        # The new first values on the way to the one that `extend` is at.
        self._ancestors: list[Any] = []

    @cached_property
    def _named_keys(self) -> set[str]:
        """The strings in the functions of the new code, and the fields of its format strings."""
        constants = [one for code in own_codes() if code.co_flags & OF_FUNCTION for one in code.co_consts]
        parts = [part for one in constants for part in (one if type(one) in (tuple, frozenset) else (one,))]
        keys = {part for part in parts if type(part) is str}
        texts = [*keys, *(one for file in files.values() for one in vars(file.module).values() if type(one) is str)]
        return keys | {field.partition("}")[0].partition(":")[0] for text in texts for field in text.split("{")[1:]}

    def extend(self, ours: Any, base: Any, theirs: Any, place: Place, level: int = 0) -> None:
        """Takes the written value, and the old and the new first one."""
        merge, kind = self._merge, shapes[type(ours)].kind
        if ours is base:
            merge.reunite(ours, theirs, place)
        is_plain = type(base) is type(theirs) and type(base) in (dict, list)
        is_alike = (is_plain or type(ours) is type(base)) and fits(ours, theirs) and has_parts(ours) and type(ours) is not Closure
        is_reference = ours is not base and id(ours) in merge.base.objects
        is_reference = is_reference or (merge.base.inputs is not None and id(ours) in merge.base.inputs.homes)
        if is_reference or id(ours) in merge.moved or id(ours) in self._extended or level > _LEVELS_MAX:
            return
        self._extended.add(id(ours))
        self._ancestors[level:] = [theirs]
        if is_alike and type(base) is not type(theirs):
            # Only the new code's object has the class that the new code expects. Its other places must not get the data.
            if not merge.is_free(ours, theirs) or not merge.base.shared_in_new.isdisjoint(map(id, self._ancestors)):
                merge.refuse_form(ours, theirs, place)
            else:
                merge.pair(ours, base, theirs, place)
            return
        if not is_alike or kind in (OPAQUE, COMPOSITE, SET) or shapes[type(ours)].package or shapes[type(ours)].is_definition:
            if (is_alike or merge.base.same(ours, base)) and merge.base.is_edited(base, theirs):
                merge.note_edit(place)
            return
        (attributes, items), (their_attributes, their_items) = split(merge.base.content(base)), split(content_of(theirs))
        put: Callable[[Any, Any], None] = partial(set_attribute, ours)
        self._fields(attributes_of(ours), attributes, their_attributes, put, attribute_step, place, level)
        for name in attributes:
            if name not in their_attributes and name not in attributes_of(ours):
                remember_deleted(theirs, name, is_attribute=True)
        if kind == MAPPING:
            put = partial(shapes[type(ours)].base.__setitem__, ours)
            first, new = entries_of(items), entries_of(their_items)
            self._fields(ours, first, new, put, entry_step, place, level)
            for key in first:
                if key not in new and not dict.__contains__(ours, key):
                    remember_deleted(theirs, key)
        elif kind == SEQUENCE:
            is_appended = bool(items) and id(base) not in merge.base.rewritten and merge.lists.has_first_items(ours, base)
            # More first items would push others out of a full deque.
            if isinstance(ours, deque) and ours.maxlen is not None:
                is_appended &= len(ours) + len(their_items) - len(items) <= ours.maxlen
            is_appended = is_appended and not merge.lists.may_be_chosen(ours, base, their_items, place)
            if is_appended and merge.lists.takes_head(ours, items, their_items, place):
                merge.lists.pair_rows(items, their_items, place)
                merge.taken.update(map(id, their_items))
                for at, item, row in merge.lists.copies_in(ours, items, their_items):
                    their_items[at] = merge.lists.kept_copy(item, row, their_items[at])
                # The survey must not take the first items for stored references.
                _replace_start(ours, len(items), their_items)
            else:
                merge.lists.write_list(ours, items, their_items, place, not is_appended)
                merge.lists.stay_written(ours, base, theirs, place)

    def _fields(
        self,
        ours: Any,
        base: dict[Any, Any],
        theirs: dict[Any, Any],
        put: Callable[[Any, Any], None],
        step: Callable[[Any], str],
        place: Place,
        level: int,
    ) -> None:
        merge, read = self._merge, reader_of(ours)
        left_out = merge.left_out(ours, base, theirs, place) if step is entry_step else ()
        gained = [key for key in theirs if key not in base and read(key) is ABSENT and not has_parts(key) and key not in left_out]
        # A dict without any first key is the handler's own, such as a cart. A new key would be an entry that no user has made.
        # The dict and its old first value are both empty if the manifest has dropped their only key.
        if gained and step is entry_step and (base or dict.__len__(ours)) and all(read(key) is ABSENT for key in base):
            if not self._named_keys.issuperset(gained):
                merge.note_edit(place)
            gained = [key for key in gained if key in self._named_keys]
        for key in gained:
            merge.taken.add(id(theirs[key]))
            merge.edits.append(partial(put, key, theirs[key]))
        for key, first in base.items():
            value, inner = read(key), place.at(step(key))
            if value is ABSENT or has_parts(key) or key == "__pydantic_fields_set__":
                continue
            if merge.is_kept(inner) and not place.is_kept:
                merge.last(partial(merge.lists.mark_lists_in, value, first, theirs.get(key, ABSENT), inner))
                continue
            merge.note_counter(value, first, theirs.get(key), inner)
            if key not in theirs:
                merge.orphans.append((inner, [place.path + step(one) for one in gained if type(one) is type(key) is str]))
            elif shapes[type(value)].kind > NAMED:
                self.extend(value, first, theirs[key], inner, level + 1)
            elif (value is first or is_equal_leaf(value, first)) and merge.base.is_edited(first, theirs[key]):
                merge.note_edit(inner)


def _replace_start(sequence: Any, count: int, items: Iterable[Any]) -> None:
    if isinstance(sequence, list):
        list.__setitem__(sequence, slice(count), items)
    else:
        items = [*items, *islice(deque.__iter__(sequence), count, None)]
        deque.clear(sequence)
        add_items(sequence, items)
