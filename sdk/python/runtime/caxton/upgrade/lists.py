"""The part of the merge that decides whether a list gets the new first items, called its head, or stays whole."""

from collections import ChainMap, deque
from functools import partial
from itertools import islice, zip_longest
from typing import TYPE_CHECKING, Any

from .compare import copied_rows, has_parts, is_equal
from .forms import fits, is_code
from .mutations import names_in
from .overlap import is_prompt, may_repeat, repeats_text, takes_id
from .pairs import Pair, Place, Slots
from .rows import is_other_row, match_rows
from .shapes import (
    ABSENT,
    ATOMS,
    MAPPING,
    OBJECT,
    SEQUENCE,
    attributes_of,
    entries_of,
    is_hashed,
    is_immutable,
    items_of,
    shapes,
    split,
)
from .tombstones import remember_items

if TYPE_CHECKING:
    from .merge import Merge

_REWRITTEN = "is a list that handlers have changed other than by appending, and the new code has edited its first items"
_REPEATED = "was empty and handlers have filled it, perhaps with their own version of the first item that the new code adds"
_SAME_ID = "has a row that a handler has appended, and the new code adds a first row with the same id"
_SAME_TEXT = "has a string that a handler has appended, and the new code adds the same string to its first items"
_ORDERED = "is a heap or a sorted list that handlers have added to, and the edit of its first items may break its order"


class Lists:
    def __init__(self, merge: "Merge") -> None:
        self._merge = merge
        self._base = merge.base
        # By the id of a list that a handler has put in a slot: the plan of that slot, and its key.
        self.slots: dict[int, tuple[Slots, Any]] = {}

    def plan(self, pair: Pair, base: list[Any], theirs: list[Any]) -> None:
        place = pair.place
        start = [*islice(items_of(pair.ours), len(base))]
        is_appended = pair.base is not ABSENT and not place.is_whole and self.has_head(start, base)
        is_appended &= id(pair.base) not in self._base.rewritten
        is_appended = is_appended and not (pair.ours is pair.base and self._is_refilled(pair.ours, start, base))
        inputs = self._merge.inputs(place)
        is_written = inputs and (inputs.has_written_head(pair) or inputs.has_rows_apart(pair, theirs))
        may_become = place.is_filled and not is_written and not (inputs and inputs.has_data_in(pair, theirs))
        has_become = pair.base is not ABSENT and self._has_become(pair.ours, theirs, place)
        # The rows that a migration has copied are paired one by one below, because data may reference them.
        has_copies = inputs and may_become and copied_rows(start, base) and self._begins_with(pair.ours, theirs)
        is_appended = is_appended and not (is_written or has_become or (has_copies and len(base) == len(theirs)))
        if has_become and may_become:
            pair.head = len(theirs)
        elif is_appended and self.takes_head(pair.ours, base, theirs, place):
            pair.head = len(base)
            for at, item, row in self.copies_in(pair.ours, base, theirs):
                is_table_row = not is_prompt(base[0], self._base.content) and not is_other_row(self._base, row, theirs[at])
                if inputs and is_table_row and not inputs.stays_apart(item, theirs[at], place):
                    self._merge.fill(item, row, theirs[at], place.at(f"[{at}]"))
                self._merge.last(partial(self._keep_row, pair, at, item, row, theirs[at]))
            self.pair_rows(base, theirs, place)
        elif may_become and (pair.base is ABSENT or (inputs and not is_appended)) and self._begins_with(pair.ours, theirs):
            pair.head = len(theirs)
            firsts = {other: base[at] for at, other in match_rows(self._base, base, theirs).items()}
            for at, (row, new) in enumerate(zip(items_of(pair.ours), theirs if inputs else (), strict=False)):
                if row is firsts.get(at):
                    self._merge.follow(row, new, place.at(f"[{at}]"), None)
                else:
                    self._merge.fill(row, firsts.get(at, ABSENT), new, place.at(f"[{at}]"))
                    self._merge.last(partial(self._keep_row, pair, at, row, ABSENT, new))
        else:
            self.write_list(pair.ours, base, theirs, place, pair.base is not ABSENT and not is_appended)
            if theirs:
                # The next version must not take the start of the list for its first items.
                pair.entries.chosen.add(0)
            else:
                self.stay_written(pair.ours, inputs.first_of(pair) if inputs else pair.base, pair.theirs, place)
        limit = pair.theirs.maxlen if isinstance(pair.theirs, deque) else None
        if limit is not None and pair.length() > limit:
            self._merge.conflicts.append(("changed", place, f" would have more items than the {limit} that the new code allows"))

    def copies_in(self, ours: Any, base: list[Any], theirs: list[Any]) -> list[tuple[int, Any, Any]]:
        """For each copy of a first row at the start of a list, returns the row's new position, the copy and the old row."""
        start = [*islice(items_of(ours), len(base))]
        if not copied_rows(start, base):
            return []
        matches = match_rows(self._base, base, theirs)
        if len(base) == len(theirs):
            # An edit may change what tells a row from the others. A constant in that position still needs a copy.
            free = {*range(len(base))} - matches.keys() - {*matches.values()}
            matches |= {at: at for at in free if has_parts(base[at]) and id(theirs[at]) in self._base.shared_in_new}
        return [(other, start[at], base[at]) for at, other in matches.items() if start[at] is not base[at]]

    def kept_copy(self, item: Any, row: Any, new: Any) -> Any:
        """Returns the successor of a copy of a first row. Data may reference it, and writes to it must reach no constant."""
        # Few actors need this module, so it is not in the initial memory.
        from .row_copies import copy_like, share_texts

        if self._base.is_edited(row, new):
            item = copy_like(item, new, self._base.objects)
            self._merge.taken.add(id(item))
        elif isinstance(item, tuple):
            return share_texts(item, new, self._base.objects)
        else:
            # The survey rebuilds a tuple with a first object, and must still find it in its slot.
            self._merge.edits.append(partial(share_texts, item, new, ChainMap(self._base.objects, self._merge.moved)))
        return item

    def _keep_row(self, pair: Pair, at: int, item: Any, row: Any, new: Any) -> None:
        """Leaves an item in the head of its list if it and the new first row stand for two different objects."""
        merge = self._merge
        has_other_place = merge.is_claimed(new) or (row is not ABSENT and id(new) in self._base.shared_in_new)
        is_apart = merge.moved[id(item)][1] is not new if id(item) in merge.moved else has_other_place
        if is_apart and shapes[type(item)].kind >= OBJECT and not is_hashed(type(item)):
            # Another first object is a stored reference, which takes no edit of this row unless that is a prompt.
            is_reference = id(item) in self._base.objects and not is_prompt(item)
            pair.rows[at] = item if is_reference else self.kept_copy(item, row, new)

    def _is_refilled(self, ours: Any, start: list[Any], base: list[Any]) -> bool:
        """Whether a handler has replaced rows of a first list with equal ones, unless the list begins with a prompt."""
        is_replaced = bool(copied_rows(start, base))
        return is_replaced and id(ours) not in self._base.migrated and not is_prompt(base[0], self._base.content)

    def may_be_chosen(self, ours: Any, base: Any, theirs: list[Any], place: Place) -> bool:
        """Whether a list that a handler has assigned may begin with its first items by chance, and the edit changes these."""
        first = split(self._base.content(base))[1]
        if ours is base or self._merge.is_from_migration(ours, place) or not self._base.is_edited(first, theirs):
            return False
        names = {f":{name}" if place.path.endswith("]") and not name.endswith("[]") else name for name in names_in(place.path)}
        if is_prompt(first[0], self._base.content) or not self._base.extended.isdisjoint(names):
            return False
        rows = [*zip(first, items_of(ours), strict=False)]
        if len(first) == len(theirs) and all(self._is_same_row(*row, new) for row, new in zip(rows, theirs, strict=True)):
            return False
        # A mutable row that only this list had must come from this list.
        return any(row is not item or shapes[type(row)].kind < OBJECT or id(row) in self._base.shared for row, item in rows)

    def _is_same_row(self, row: Any, item: Any, new: Any) -> bool:
        """Whether the edit leaves a chosen item in its position. An edit inside a mutable row does not change the choice."""
        is_paired = (
            row is item
            and shapes[type(row)].kind >= OBJECT
            and id(row) in self._merge.moved
            and self._merge.moved[id(row)][1] is new
        )
        return is_paired or not self._base.is_edited(row, new)

    def takes_head(self, ours: Any, base: list[Any], theirs: list[Any], place: Place) -> bool:
        """Takes a list that handlers have at most appended to. Returns False if it must stay without the new first items."""
        if not theirs or shapes[type(ours)].base.__len__(ours) == len(base):
            return True
        if not base and self._begins_with(ours, theirs):
            return False
        if takes_id(self._base, islice(items_of(ours), len(base), None), base, theirs):
            self._merge.missed_edits.append((place, _SAME_ID))
        elif not base and may_repeat(next(iter(items_of(ours))), theirs[0], place.path, self._base.tested):
            self._merge.missed_edits.append((place, _REPEATED))
        elif repeats_text(islice(items_of(ours), len(base), None), base, theirs):
            self._merge.missed_edits.append((place, _SAME_TEXT))
        elif not self._base.ordered.isdisjoint(names_in(place.path)) and self._base.is_edited(base, theirs):
            self._merge.missed_edits.append((place, _ORDERED))
        else:
            return True
        return False

    def _has_become(self, ours: Any, theirs: list[Any], place: Place) -> bool:
        """Whether a migration has given a list the very items with which the new code begins it."""
        is_flat = shapes[type(ours)].base.__len__(ours) == len(theirs) and not any(map(has_parts, theirs))
        return is_flat and not place.is_whole and self._merge.is_from_migration(ours, place) and self._begins_with(ours, theirs)

    def _begins_with(self, ours: Any, theirs: list[Any]) -> bool:
        return is_equal([*islice(items_of(ours), len(theirs))], theirs)

    def has_head(self, start: list[Any], base: list[Any]) -> bool:
        # A copy of a first row can't stand for that row once a handler has changed the original.
        if not self._base.has_head(start, base) or not all(self._base.same(row, row) for row in copied_rows(start, base)):
            return False
        return not any(self._merge.is_stuck(item) for item in start if type(item) not in ATOMS)

    def has_first_items(self, ours: Any, base: Any) -> bool:
        items = split(self._base.content(base))[1] if shapes[type(ours)].kind == shapes[type(base)].kind == SEQUENCE else []
        return not items or self.has_head([*islice(items_of(ours), len(items))], items)

    def pair_rows(self, base: list[Any], theirs: list[Any], place: Place) -> None:
        matches = match_rows(self._base, base, theirs)
        for at, row in enumerate(base):
            if at in matches or has_parts(row):
                self._merge.follow(row, theirs[matches[at]] if at in matches else ABSENT, place.at(f"[{at}]"), None)
        if self._base.buffers and len(matches) < len(base):
            self._merge.last(partial(self._merge.refuse_replaced_buffer, base, theirs, place))
        if len(base) == len(theirs) and any(is_code(row) and not has_parts(row) for row in base):
            # Locks and the like have nothing to tell them apart, so they are paired only in a list without edits.
            for row, other in zip(base, theirs, strict=True) if not self._base.is_edited(base, theirs) else ():
                self._merge.follow(row, other, place, None)

    def write_list(self, ours: Any, base: list[Any], theirs: list[Any], place: Place, has_base: bool) -> None:
        for at, other in match_rows(self._base, base, theirs).items():
            self._merge.later(partial(self._merge.reunite, base[at], theirs[other], place.at(f"[{at}]")))
        if not theirs and all(item is ABSENT for item in base):
            # No first item is left that the edit could remove.
            return
        first = self._base.first_items.get(id(ours), base)
        if len(first) != len(base) or all(item is not ABSENT for item in base):
            # A migration has moved the list to a place with other first items.
            first = base
        if first is not base:
            # A mutable row that a handler has chosen is still in the list, so an edit of its position is refused until `keep`.
            base = [old if place.is_kept or is_immutable(row) else row for row, old in zip(first, base, strict=True)]
            # An immutable first object that a handler has put there is a stored reference, which the survey judges.
            rows = zip_longest(first, islice(items_of(ours), len(first)))
            first = [ABSENT if row is item and has_parts(row) and is_immutable(row) else row for row, item in rows]
        if has_base and not place.is_whole and place.owner is None and self._base.is_edited(first, theirs):
            has_edit = len(theirs) >= len(base) and self._begins_with(ours, theirs)
            has_old_head = (
                bool(base)
                and (self._begins_with(ours, base) or _extends(next(iter(items_of(ours)), None), base[0]))
                and not has_edit
            )
            if self._concerns(ours, base, theirs):
                self._merge.missed_edits.append((place, _REWRITTEN))
            elif has_old_head or not self._merge.is_from_migration(ours, place):
                self._merge.note_edit(place)

    def _concerns(self, ours: Any, base: list[Any], theirs: list[Any]) -> bool:
        """Whether the edit of a written list adds items to a list that began with the first ones, or changes one that is left."""
        items = [*items_of(ours)]
        if is_equal(items, theirs):
            return False
        present = {*map(id, items)}
        is_left = [id(item) in present for item in base]
        if len(theirs) > len(base):
            return any(is_left) or id(ours) in self._base.objects
        rows = zip_longest(is_left, base, theirs, fillvalue=ABSENT)
        return any(left and self._base.is_edited(old, new) for left, old, new in rows)

    def mark_lists_in(self, ours: Any, base: Any, theirs: Any, place: Place) -> None:
        """Takes a value that is kept whole without a merge. Calls `stay_written` for its lists."""
        seen: set[int] = set()
        todo = [(ours, base, theirs)]
        for one, first, new in todo:
            shape = shapes[type(one)]
            if id(one) in self._merge.moved or id(one) in seen or shape.kind < OBJECT or shape.package or not fits(one, new):
                continue
            seen.add(id(one))
            if shape.kind == SEQUENCE:
                if self._merge.may_be_edited(first, new) or not self.has_first_items(one, first):
                    self.stay_written(one, first, new, place)
            elif has_parts(one):
                attributes, items = split(self._base.content(first) if type(first) is type(one) else [0])
                levels = [(attributes_of(one), attributes, attributes_of(new))]
                levels += [(one, entries_of(items), new)] if shape.kind == MAPPING else []
                for now, before, after in levels:
                    todo += [(dict.get(now, key), before.get(key, ABSENT), part) for key, part in dict.items(after)]

    def stay_written(self, ours: Any, base: Any, theirs: Any, place: Place) -> None:
        """Takes a list that is kept whole. The next version must not take its start for its first items."""
        if place.owner is None and (id(base) in self._base.rewritten or not self._merge.is_from_migration(ours, place)):
            self._merge.last(partial(self._mark_list, ours, base, theirs))

    def _mark_list(self, ours: Any, base: Any, theirs: Any) -> None:
        items = [*items_of(theirs)]
        start = [self._merge.moved.get(id(item), (None, item))[1] for item in islice(items_of(ours), len(items))]
        if not is_equal(start, items):
            return
        is_shared = self._merge.is_claimed(theirs) and self._merge.moved.get(id(ours), (None, None))[1] is not theirs
        if is_shared or (base is ABSENT and id(ours) in self.slots):
            # Marks the slot instead. Another one may have this first list, as after `rows = DEFAULTS`, and must take its edits.
            if items and id(ours) in self.slots:
                slots, key = self.slots[id(ours)]
                slots.chosen.add(key)
        elif items:
            self._merge.marks[id(theirs)] = {0}
        elif shapes[type(base)].kind == SEQUENCE:
            remember_items(theirs, self._base.first_items.get(id(base)) or split(self._base.content(base))[1])


def _extends(row: Any, first: Any) -> bool:
    """Whether a row is a copy of a first one with further keys, as a migration's `{**row, "at": 0}` is."""
    return type(row) is type(first) is dict and all(is_equal(value, row.get(key, ABSENT)) for key, value in first.items())
