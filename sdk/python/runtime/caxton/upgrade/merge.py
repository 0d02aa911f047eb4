"""Puts what handlers have written into the new code's first values.

A value has three versions: the actor's (`ours`), the old first one (`base`) and the new first one (`theirs`).

1. The merge follows the slots that no handler has written, and pairs the first objects in them with the new code's.
2. It changes no first object until `apply`, so that all comparisons see these as they came.
3. `apply` writes into the new code's objects, because closures and packages may hold these.
"""

from collections import deque
from collections.abc import Callable, Collection, Container
from functools import partial
from itertools import islice
from typing import TYPE_CHECKING, Any

from . import initial
from .classes import Missing
from .closures import Closure
from .compare import Base, has_parts, is_equal_leaf, is_indivisible, order_of, slots_of
from .constants import first_objects
from .files import is_own
from .forms import fits, give_state, has_other_form, has_related_class, is_code, mixes_bool, takes_class, takes_state
from .keys import is_within, last_name, name_of
from .lists import Lists
from .memos import AGAIN, FIRST_ITEM, cached_properties, can_be_made_again
from .overlap import hides
from .packages import editable_attribute
from .pairs import Pair, Place, Slots, attribute_step, entry_step, reader_of
from .replacements import Replacements
from .rows import is_other_row, is_wrapped, match_rows
from .shapes import (
    ABSENT,
    ATOMS,
    COMPOSITE,
    LEAF,
    MAPPING,
    NAMED,
    OBJECT,
    OPAQUE,
    SEQUENCE,
    SET,
    attributes_of,
    content_of,
    entries_of,
    is_buffer,
    is_hashed,
    items_of,
    shapes,
    split,
)
from .tombstones import remember_deleted, remember_order
from .variable import package_in, written_objects, written_slots

if TYPE_CHECKING:
    from .migration_inputs import MigrationInputs

# The queues of steps. An object is paired where the top level has put it first. So aliases of rows wait for their tables, and
# packages and functions, which may hold the author's objects, wait for all variables. Then come the values that handlers have
# written, and last the steps that need to know all pairs.
_OWN, _ALIASES, _FOREIGN, _WRITTEN, _LAST = range(5)
# The host drops a note with these words, and its check decides whether the object held more than a cache.
LEFT_TO_CHECK = "is an object of a package and starts anew"
MISSED = "keeps what a handler has written, so the edit of its first value reaches only new actors"
_ASSUMED = "counts as written because a migration has assigned it, so its edit reaches only new actors"
_BUILT = "was built by a handler and has data, so only its functions get edits. Create its checkpointer or store at the top level"
_STALE_ALIAS = " and another place have two objects, where the new code has one. In a migration, assign one object to both"
_BUFFER = " is a buffer that handlers may have written to, and the new code has edited its first bytes"
_OTHER_BUFFER = " has a buffer that handlers may have written to, and the new code has another one in its place"
_WRAPPED = " has data, and the new code wraps it in another object: convert it in a migration"
_FIRST_ITEM = "keeps the first item that a handler has appended, so its edit reaches only new actors. A migration can change it"
_HIDDEN = "is a collection that a handler has added, so it would lack the first items that the new code gives it"
_PINNED = (
    "stays without its edit, because a kept variable refers to it and handlers may change it there. "
    "To apply the edit, let a migration store copies instead"
)
INDIVISIBLE = "has an iterator, buffer or XML element that a handler has changed, and its first value is edited"
OTHER_OBJECT = "is another object in the new code, so it can only be kept whole"
_ON_DEMAND = f"was made on demand and is kept, but the code or a value from which it was made is edited. {AGAIN}"


class Merge:
    def __init__(
        self, base: Base, caches: Container[str] = (), replaced: Container[int] = (), stale: Container[str] = ()
    ) -> None:
        """`caches` are the packages whose state is no data. `replaced` has the ids of the objects that handlers, and not
        migrations, have put in place of first values. `stale` is the result of `memos.stale_names`."""
        self.stale = stale
        self.base = base
        base.equals = {}
        self.caches = caches
        self._replaced = replaced
        # The pairs that have something to write, by the id of the actor's object.
        self.pairs: dict[int, Pair] = {}
        # By the id of an object of the actor: the object, and what takes its place everywhere.
        self.moved: dict[int, tuple[Any, Any]] = {}
        # Ids of the new code's objects that have got into the actor's.
        self.taken: set[int] = set()
        # Reason, place and the end of a sentence.
        self.conflicts: list[tuple[str, Place, str]] = []
        self.notes: list[tuple[Place, str]] = []
        # Written fields that the new first value lacks, each with the paths of those that it has gained.
        self.orphans: list[tuple[Place, list[str]]] = []
        # Lists that stay as handlers have left them, because an edit has no clear position there. The text says why.
        self.missed_edits: list[tuple[Place, str]] = []
        # The places of numbers that both handlers and the edit have raised, with their old and new first values.
        self.counters: list[tuple[Place, int, int]] = []
        # By the name of a variable: the place of its first reference to an edited first object, and that object.
        self.edited_references: dict[str, tuple[Place, Any]] = {}
        # Ids of the first objects of dropped variables. Stored references follow their edits.
        self.dropped: set[int] = set()
        # Ids of the first objects that `keep` leaves without their edits in all places, because a copy would miss later changes.
        self.pinned: Container[int] = ()
        # The parts of variables that `keep` names, each with a final dot, as in `state.items.`.
        self.kept_parts: tuple[str, ...] = ()
        # The same parts as the id of the holder and a step such as `.items`, because a shared holder has several paths.
        self.kept_slots: Container[tuple[int, str]] = ()
        # The parked variables that return to the version they come from. Their references follow its first objects unchecked.
        self.restored: Container[str] = ()
        # The edited first objects that parked data keeps as copies, each with the new code's object that it stands for.
        self.detached: list[tuple[Any, Any]] = []
        # Ids of the first objects without data that the new code does not have in their slots.
        self.removed: set[int] = set()
        self._claimed: set[int] = set()
        # Ids of the objects whose references need no further comparison.
        self._judged: set[int] = set()
        # The objects from which no unpaired buffer is reachable, by their ids.
        self._searched: dict[int, Any] = {}
        # The `choices` for the new code's objects that have no `Pair`.
        self.marks: dict[int, set[Any]] = {}
        self.lists = Lists(self)
        # By the id of a first collection that a migration has moved: the keys of the old first value in its new place.
        self._old_keys: dict[int, Collection[Any]] = {}
        self._replacements = Replacements(self)
        self._owners: dict[int, Pair] = {}
        self._queues: tuple[deque[Callable[[], None]], ...] = (deque(), deque(), deque(), deque(), deque([self._rejoin]))
        self.edits: list[Callable[[], None]] = []

    def variable(self, slots: Slots, ours: Any, base: Any, theirs: Any, place: Place) -> None:
        """Adds the variable's name to `slots.unwritten` if it takes the new code's value."""
        (self._keep if place.is_whole else self._slot)(slots, place.name, ours, base, theirs, place)
        while queue := self._queues[_OWN] or self._queues[_ALIASES]:
            queue.popleft()()

    def is_kept(self, place: Place) -> bool:
        return place.is_kept or any(is_within(place.path, part) for part in self.kept_parts)

    def _is_kept_slot(self, pair: Pair, step: str) -> bool:
        return (id(pair.ours), name_of(step)) in self.kept_slots or self.is_kept(pair.place.at(step))

    def _refuse_stale_alias(self, ours: Any, base: Any, theirs: Any, place: Place) -> None:
        is_made = fits(ours, theirs) and id(ours) not in self.base.objects and self.is_from_migration(ours, place)
        if is_made and id(base) in self.moved and self.moved[id(base)][1] is theirs:
            self.conflicts.append(("value", place, _STALE_ALIAS))

    def finish(self) -> None:
        while queue := next(filter(None, self._queues), None):
            queue.popleft()()
        for owner in self._owners.values():
            if self.base.is_edited_beside(owner.base, owner.theirs, editable_attribute(type(owner.base))):
                self._refuse_whole(owner)

    def _rejoin(self) -> None:
        """Moves each copy in parked data with the object that it stands for. `follows` then judges the references to it."""
        migrated = self.base.migrated
        for copy, original in self.base.detached:
            # With `keep`, the new code's object gets the contents of the original, which differ from those of the copy.
            if id(original) not in self.moved or id(original) in self._judged:
                continue
            if not migrated or all(id(one) not in migrated for one, _, _ in first_objects(self.base, {"": copy})):
                self.moved.setdefault(id(copy), (copy, self.moved[id(original)][1]))
                self.dropped.update([id(copy)] if id(original) in self.dropped else ())

    def follows(self, value: Any, start: Place, place: Callable[[], Place], is_parked: bool = False) -> bool:
        """Takes an object in `moved` that is stored under `start`. Returns False if the reference keeps it as a copy."""
        theirs = self.moved[id(value)][1]
        if id(value) not in self.base.objects or id(theirs) not in self._claimed or id(value) in self._judged:
            return True
        # Finding the place scans its holders.
        has_kept_part = any(part.startswith(f"{start.name}.") for part in self.kept_parts)
        is_kept = start.is_kept or (has_kept_part and self.base.is_edited(value, theirs) and self.is_kept(place()))
        if (id(value) in self.dropped and not is_kept) or start.name in self.restored:
            return True
        self._judged.add(id(value))
        is_kept |= is_parked
        is_edited = self.base.would_change(value, theirs, may_gain=not is_kept)
        if is_edited and (is_kept or shapes[type(value)].kind == COMPOSITE):
            del self.moved[id(value)]
            self.detached += [(value, theirs)] if is_parked else []
            return False
        if is_edited and start.name not in self.edited_references:
            self.edited_references[start.name] = (place(), value)
        return True

    def is_edited(self, pair: Pair) -> bool:
        """Whether an edit arrives in the object."""
        return pair.ours is pair.base and self.base.would_change(pair.ours, pair.theirs, may_gain=True)

    def leave_out(self, is_unwanted: Callable[[Pair], bool]) -> None:
        """Lets objects stay as the new code has made them."""
        self.pairs = {key: pair for key, pair in self.pairs.items() if not is_unwanted(pair)}

    def apply(self) -> None:
        self.base.equals = None
        for edit in self.edits:
            edit()
        for pair in self.pairs.values():
            pair.write()
            # The data of a package's object may equal the new first value.
            if pair.place.owner is not None and not package_in(pair.place.name):
                written_objects.add(id(pair.theirs))

    def is_free(self, ours: Any, theirs: Any) -> bool:
        return id(ours) not in self.moved and id(theirs) not in self._claimed

    def is_claimed(self, theirs: Any) -> bool:
        """Whether an object of the new code is paired with one of the actor."""
        return id(theirs) in self._claimed

    def later(self, step: Callable[[], None]) -> None:
        """Runs a step when all objects in unwritten slots are paired."""
        self._queues[_WRITTEN].append(step)

    def last(self, step: Callable[[], None]) -> None:
        """Runs a step when all pairs are known."""
        self._queues[_LAST].append(step)

    def inputs(self, place: Place) -> "MigrationInputs | None":
        """Returns None unless migrations may have computed the value of the place."""
        is_migrated = place.is_filled and not (place.is_by_chance or place.is_whole or place.owner)
        return self.base.inputs if is_migrated else None

    def _slot(self, slots: Slots, key: Any, ours: Any, base: Any, theirs: Any, place: Place, holder: Pair | None = None) -> None:
        """Takes a slot that the actor has. Each of the other two values may be ABSENT."""
        self.note_counter(ours, base, theirs, place)
        inputs = self.inputs(place)
        is_data = inputs and shapes[type(ours)].kind == LEAF and inputs.is_data(holder, key, ours, base, theirs, place)
        if inputs and ours is not base and inputs.is_alias_of_data(base, theirs, place):
            self.last(partial(self._refuse_stale_alias, ours, base, theirs, place))
        if inputs and id(ours) in inputs.chosen and ours is not base:
            self.last(partial(self._note_choice, slots, key, ours, theirs))
        is_unwritten = self.base.is_unwritten(ours, base) and not self.is_stuck(ours) and not is_data
        if not is_unwritten and theirs is not ABSENT and is_equal_leaf(ours, self.base.assumed.get(place.path, ABSENT)):
            if is_equal_leaf(ours, theirs):
                initial.assumed[place.path] = ours
            else:
                self.notes.append((place, _ASSUMED))
        may_fill = not is_data and not (
            inputs and (inputs.has_other_places(base, theirs) or inputs.stays_apart(ours, theirs, place))
        )
        if is_unwritten and not (place.is_whole and self.base.is_edited(base, theirs)):
            slots.unwritten.add(key)
            follow = partial(self.follow, ours, theirs, place.released(), partial(self._leave_in_slot, slots, key, holder))
            self._queues[_ALIASES].append(follow) if holder and self._is_alias(ours, theirs) else follow()
        elif place.is_filled and not place.is_whole and may_fill and self.fill(ours, base, theirs, place):
            slots.unwritten.add(key)
        elif theirs is None and ours is not None and (base is None or base is ABSENT) and self._is_stale(key, place):
            if can_be_made_again(ours, self.base):
                slots.unwritten.add(key)
            else:
                self.notes.append((place, _BUILT if type(ours).__module__.startswith("langgraph.") else _ON_DEMAND))
        elif ours is theirs:
            slots.chosen.add(key)
        elif place.is_whole:
            self.last(partial(self.lists.mark_lists_in, ours, base, theirs, place))
        elif theirs is not ABSENT:
            if base is ABSENT and not place.is_filled and has_parts(ours):
                self.last(partial(self.lists.mark_lists_in, ours, base, theirs, place))
                self.last(partial(self._note_choice, slots, key, ours, theirs))
            is_plain_choice = base is ABSENT and type(ours) in ATOMS and not place.is_filled
            becomes_collection = base is None and type(ours) in ATOMS and type(theirs) in (list, dict, set)
            has_changed_form = (type(ours) is type(base) or is_plain_choice or becomes_collection) and has_other_form(
                ours, theirs
            )
            if (has_changed_form and not fits(ours, theirs)) or (type(ours) is type(base) and mixes_bool(ours, theirs)):
                self.refuse_form(ours, theirs, place)
            elif _has_indivisible(base) and _has_indivisible(ours) and self.base.is_edited(base, theirs):
                self.missed_edits += [] if self.is_from_migration(ours, place) else [(place, INDIVISIBLE)]
            elif has_parts(ours) and base is not ABSENT:
                self.later(partial(self._replacements.extend, ours, base, theirs, place))
            elif type(ours) is type(base) is type(theirs) is str and base not in ("", ours, theirs) and ours.startswith(base):
                self.notes += [] if place.is_filled else [(place, MISSED)]
        if type(ours) is list and ours and not place.is_filled and self._is_stale(key, place, FIRST_ITEM):
            self.notes.append((place, _FIRST_ITEM))
        if not is_unwritten and shapes[type(theirs)].kind == SEQUENCE:
            self.lists.slots[id(ours)] = slots, key

    def _is_alias(self, ours: Any, theirs: Any) -> bool:
        """Whether a slot shares its object with another place, such as a table, and seems to get another row."""
        is_row = shapes[type(ours)].kind in (OBJECT, MAPPING) and id(ours) not in self.moved and fits(ours, theirs)
        return is_row and id(ours) in self.base.shared and is_other_row(self.base, ours, theirs)

    def note_counter(self, ours: Any, base: Any, theirs: Any, place: Place) -> None:
        if type(ours) is type(base) is type(theirs) is int and -1 <= base < min(ours, theirs) and not place.is_kept:
            self.counters.append((place, base, theirs))

    def _note_choice(self, slots: Slots, key: Any, ours: Any, theirs: Any) -> None:
        """Takes a written slot. It may refer to the object of the top level that the new code has there anyway."""
        if id(ours) in self.moved and self.moved[id(ours)][1] is theirs:
            slots.chosen.add(key)

    def choices(self) -> dict[int, set[Any]]:
        """Returns the slots in which the actor has written what is now the first value, by the id of the new code's object."""
        found = {id(pair.theirs): keys for pair in self.pairs.values() if (keys := pair.attributes.chosen | pair.entries.chosen)}
        return found | self.marks

    def _leave_in_slot(self, slots: Slots, key: Any, holder: Pair | None) -> None:
        slots.unwritten.discard(key)
        if holder is not None:
            self._add(holder)

    def _is_stale(self, key: Any, place: Place, part: str = "") -> bool:
        """Whether the code fills a variable or attribute on demand, and that code is edited."""
        return not place.is_kept and type(key) is str and last_name(key) + part in self.stale

    def is_stuck(self, value: Any) -> bool:
        """Whether a first value has changed in a way that can't be written into another object, as a counter does."""
        if shapes[type(value)].kind == COMPOSITE:
            return any(self.is_stuck(item) for item in items_of(value) if type(item) not in ATOMS)
        is_closed = type(value) is Missing or shapes[type(value)].kind == OPAQUE
        return is_closed and self.base.has_changed(value) and not takes_state(value)

    def follow(self, ours: Any, theirs: Any, place: Place, keep: Callable[[], None] | None) -> None:
        """Takes the first value in an unwritten slot. `keep` leaves the actor's object in that slot."""
        kind = shapes[type(ours)].kind
        if ours is theirs or kind <= NAMED:
            return
        if not has_parts(ours):
            if theirs is not ABSENT and shapes[type(theirs)].kind != LEAF:
                self.moved.setdefault(id(ours), (ours, theirs))
        elif self.is_free(ours, theirs) and (fits(ours, theirs) or takes_class(ours, theirs)):
            if not place.is_kept and not place.is_filled and is_wrapped(self.base, ours, theirs):
                self.conflicts.append(("value", place, _WRAPPED))
            self.pair(ours, ours, theirs, place)
        elif id(ours) not in self.moved or self.moved[id(ours)][1] is not theirs:
            self.last(partial(self._settle, ours, theirs, place, keep))

    def _settle(self, ours: Any, theirs: Any, place: Place, keep: Callable[[], None] | None) -> None:
        """Decides about a first object that the new code does not have in its slot."""
        for part in self.kept_parts if not place.is_kept else ():
            if part.startswith(f"{name_of(place.path)}.") and theirs is not ABSENT and self.base.is_edited(ours, theirs):
                self.missed_edits.append((place, OTHER_OBJECT))
        if id(ours) in self.moved:
            if fits(ours, theirs) and id(theirs) not in self._claimed and not self.base.same(ours, ours):
                self.conflicts.append(("changed", place, " has data, and the new code no longer shares it with another place"))
        elif self.base.same(ours, ours, self.moved):
            self.removed.add(id(ours))
            self.refuse_replaced_buffer(ours, theirs, place)
        elif (
            shapes[type(ours)].is_definition
            or place.is_in_definition
            or (place.package or shapes[type(ours)].package) in self.caches
        ):
            self.notes.append((place, LEFT_TO_CHECK))
        elif theirs is not ABSENT and has_other_form(ours, theirs):
            self.refuse_form(ours, theirs, place)
        elif self.base.inputs and id(theirs) in self._claimed:
            self.conflicts.append(("value", place, _STALE_ALIAS))
        elif has_related_class(ours, theirs) and not place.is_kept:
            self.conflicts.append(("changed", place, f" has data, and the edit makes it a {type(theirs).__name__}"))
        elif keep is None or place.owner is not None or id(theirs) in self._claimed:
            self.conflicts.append(("changed", place, " has data, but the new first value has nothing that is clearly the same"))
        else:
            keep()

    def refuse_replaced_buffer(self, ours: Any, theirs: Any, place: Place) -> None:
        """Only the code suggests a write to a buffer, so an unpaired one counts only if the new value has an unpaired one too."""
        if self.base.buffers and self._has_buffer(ours, lambda one: id(one) in self.base.buffers and id(one) not in self.moved):
            if self._has_buffer(theirs, lambda one: not self.is_claimed(one)):
                self.conflicts.append(("changed", place, _OTHER_BUFFER))

    def _has_buffer(self, value: Any, is_unpaired: Callable[[Any], bool]) -> bool:
        seen: dict[int, Any] = {}
        todo = [value]
        for one in todo:
            if is_buffer(one) and is_unpaired(one):
                return True
            if id(one) not in seen and id(one) not in self._searched and shapes[type(one)].kind >= COMPOSITE and has_parts(one):
                seen[id(one)] = one
                todo += content_of(one)
        # Only a search without a result is cached, because each place that reaches a buffer must be judged.
        self._searched |= seen
        return False

    def fill(self, ours: Any, base: Any, theirs: Any, place: Place) -> bool:
        """Lets a value from a migration or from random numbers become the new code's. Returns False if it stays as it is."""
        if (base is ABSENT or self.inputs(place)) and is_equal_leaf(ours, theirs):
            return True
        if id(ours) in self._replaced or not self.is_free(ours, theirs):
            return False
        if base is ABSENT and place.is_by_chance and is_code(ours) and is_code(theirs):
            self.moved[id(ours)] = (ours, theirs)
            return True
        if shapes[type(ours)].kind < OBJECT or not has_parts(ours) or is_hashed(type(ours)) or not fits(ours, theirs):
            return False
        if type(ours) is not type(theirs) and type(theirs) is type(base) and type(base) in (dict, list, set):
            # A migration's `defaultdict` must not become the plain dict that both versions declare.
            return False
        if id(ours) in self.base.objects:
            # A migration has put a first object here. It may still be in its old place too.
            self.later(partial(self._fill_with_first, ours, base, theirs, place))
            return False
        self.pair(ours, base if shapes[type(base)].kind == shapes[type(ours)].kind else ABSENT, theirs, place)
        return True

    def _fill_with_first(self, ours: Any, base: Any, theirs: Any, place: Place) -> None:
        if self.is_free(ours, theirs) and not shapes[type(ours)].package:
            self._judged.add(id(ours))
            if shapes[type(ours)].kind == shapes[type(base)].kind in (MAPPING, SET):
                self._old_keys[id(ours)] = slots_of(base, self.base.content(base))
            self.pair(ours, ABSENT, theirs, place)

    def _keep(self, slots: Slots, key: Any, ours: Any, base: Any, theirs: Any, place: Place, holder: Pair | None = None) -> None:
        is_free = self.is_free(ours, theirs) and (ours is base or base is ABSENT)
        is_alike = type(ours) is type(theirs) and (not isinstance(ours, deque) or ours.maxlen == theirs.maxlen)
        if is_free and is_alike and shapes[type(ours)].kind >= OBJECT and has_parts(ours) and self.may_be_edited(base, theirs):
            slots.unwritten.add(key)
            self._judged.add(id(ours))
            self.pair(ours, base, theirs, place)
        else:
            self._slot(slots, key, ours, base, theirs, place, holder)

    def may_be_edited(self, base: Any, theirs: Any) -> bool:
        return base is ABSENT or self.base.is_edited(base, theirs)

    def pair(self, ours: Any, base: Any, theirs: Any, place: Place) -> None:
        self.moved[id(ours)] = (ours, theirs)
        self._claimed.add(id(theirs))
        kind = shapes[type(ours)].kind
        if id(ours) in self.pinned and kind >= OBJECT and ours is base and not place.is_whole and place.owner is None:
            if self.base.would_change(ours, theirs, may_gain=False):
                self._judged.add(id(ours))
                self.notes.append((place, _PINNED))
                place = place.at("")
                place.is_kept = place.is_whole = True
        is_changed = ours is not base or place.is_whole or self.base.has_changed(ours)
        is_changed = is_changed or self.base.edits_written_slot(ours, theirs)
        is_changed = is_changed or bool(self.base.inputs and self.base.inputs.control.has_keys_in(place))
        if not is_changed and id(ours) in self.base.written_slots:
            self.edits.append(partial(written_slots.update, {id(theirs): self.base.written_slots[id(ours)]}))
        if kind == OPAQUE:
            if is_changed:
                if is_indivisible(ours) and ours is base and not place.is_kept and self.base.is_edited(ours, theirs):
                    self.missed_edits += [] if self.is_from_migration(ours, place) else [(place, INDIVISIBLE)]
                self.edits.append(partial(give_state, ours, theirs))
                # The state may equal the new first one, whose digest is the only item of the object.
                if not is_indivisible(ours):
                    self.marks[id(theirs)] = {*content_of(theirs)[1:]}
                else:
                    self.edits.append(partial(written_objects.add, id(theirs)))
                self._note_written(place)
            elif id(ours) in self.base.buffers:
                self.conflicts += [("changed", place, _BUFFER)] if self.base.is_edited(ours, theirs) else []
                self.edits.append(partial(written_objects.add, id(theirs)))
        elif is_changed or self.kept_parts or not ATOMS.issuperset(map(type, content_of(ours))):
            waits = (
                type(ours) is Closure or kind == COMPOSITE or shapes[type(ours)].is_definition or bool(shapes[type(ours)].package)
            )
            self._queues[_FOREIGN if waits else _OWN].append(partial(self._plan, ours, base, theirs, place, is_changed))

    def _plan(self, ours: Any, base: Any, theirs: Any, place: Place, is_changed: bool) -> None:
        pair, shape = Pair(ours, base, theirs, place), shapes[type(ours)]
        if place.owner is None and ours is base and shape.package and not place.is_whole:
            place = pair.place = place.within(pair, shape.package)
        elif shape.is_definition or is_own(type(ours)):
            place = pair.place = place.at("")
            place.is_in_definition = shape.is_definition and place.owner is None
        attributes, items = split([0] if pair.base is ABSENT else self.base.content(pair.base))
        their_attributes, their_items = split(content_of(theirs))
        if shape.has_dict or shape.slots:
            self._fields(pair, pair.attributes, attributes_of(ours), attributes, their_attributes)
            self._forget_cached_properties(pair, attributes)
            if inputs := self.inputs(place):
                inputs.unset_fields(pair)
        if shape.kind in (MAPPING, SET):
            self._entries(pair, items, their_items)
        elif shape.kind == SEQUENCE:
            self.lists.plan(pair, items, their_items)
        elif (shape.base is tuple and not hasattr(ours, "_fields")) or shape.base is frozenset:
            self.lists.pair_rows(items, their_items, place)
        elif shape.kind == COMPOSITE:
            for at, (item, other) in enumerate(zip(items, their_items, strict=False)):
                self.follow(item, other, place.at(f".{ours._fields[at]}" if shape.base is tuple else ""), None)
        # An unchanged object counts as written if it holds one that can't be paired.
        if shape.kind != COMPOSITE and (is_changed or pair.written_attributes() or [*islice(pair.written_items(), 1)]):
            self._add(pair)

    def _add(self, pair: Pair) -> None:
        self.pairs[id(pair.ours)] = pair
        self._note_written(pair.place)

    def _note_written(self, place: Place) -> None:
        if place.owner is not None:
            self._owners[id(place.owner)] = place.owner

    def _fields(self, pair: Pair, slots: Slots, ours: Any, base: dict[Any, Any], theirs: dict[Any, Any]) -> None:
        """`ours` has the actor's attributes, entries or members."""
        place = pair.place
        step = attribute_step if slots is pair.attributes else entry_step
        read, inputs = reader_of(ours), self.inputs(place)
        old_keys = self._old_keys.get(id(ours), base) if slots is pair.entries else base
        left_out = self.left_out(ours, old_keys, theirs, place) if slots is pair.entries else ()
        gained = [key for key in theirs if key not in base and read(key) is ABSENT]
        for key, first in (dict.fromkeys(theirs, ABSENT) | base).items():
            value = read(key)
            if self.kept_parts and value is not ABSENT and not place.is_kept and self._is_kept_slot(pair, step(key)):
                part = place.at(step(key))
                part.is_kept = part.is_whole = True
                self._keep(slots, key, value, first, theirs.get(key, ABSENT), part, pair)
                continue
            if value is first and type(value) in ATOMS and not place.is_whole and not inputs:
                slots.unwritten.add(key)
                continue
            if key not in base and slots is pair.entries and pair.base is not ABSENT and hides(value, theirs[key]):
                self.missed_edits += [] if place.is_whole or place.owner else [(place.at(step(key)), _HIDDEN)]
            if value is not ABSENT:
                self._slot(slots, key, value, first, theirs.get(key, ABSENT), place.at(step(key)), pair)
            elif key in old_keys or key in left_out or (place.is_whole and slots is pair.entries):
                slots.deleted.append(key)
                if key not in theirs and place.owner is None and id(pair.ours) not in self.base.migrated:
                    remember_deleted(pair.theirs, key, slots is pair.attributes)
            if value is not ABSENT and key not in theirs and not place.is_whole and place.owner is None:
                names = [place.path + step(one) for one in gained if type(one) is type(key) is str]
                self.last(partial(self._note_orphan, slots, key, place.at(step(key)), names))

    def left_out(self, ours: Any, base: Collection[Any], theirs: dict[Any, Any], place: Place) -> Container[Any]:
        """Returns the new keys that a dict or set must not gain, because they belong to the migrations."""
        return self.base.inputs.control.left_out(self, ours, base, theirs, place) if self.base.inputs else ()

    def _forget_cached_properties(self, pair: Pair, first: dict[str, Any]) -> None:
        """The values that a client or a tool has computed from its settings would hide an edit of these."""
        if shapes[type(pair.ours)].is_definition:
            cached = cached_properties(pair.ours).keys() & attributes_of(pair.ours).keys() - first.keys()
            pair.attributes.unwritten.update(cached if cached and self.may_be_edited(pair.base, pair.theirs) else ())

    def _note_orphan(self, slots: Slots, key: Any, place: Place, gained: list[str]) -> None:
        if key not in slots.unwritten:
            self.orphans.append((place, gained))

    def _entries(self, pair: Pair, items: list[Any], their_items: list[Any]) -> None:
        is_set = shapes[type(pair.ours)].kind == SET
        base, theirs = (dict.fromkeys(one) if is_set else entries_of(one) for one in (items, their_items))
        # A key without a value of its own, such as an object of the top level, is another object in the new code.
        objects = [key for key in base if key not in theirs and has_parts(key)]
        if objects:
            new = [key for key in theirs if key not in base and has_parts(key)]
            for at, other in match_rows(self.base, objects, new).items():
                if not is_hashed(type(objects[at])):
                    self.follow(objects[at], new[other], pair.place.at("[…]"), None)
            old_keys = {id(self.moved[id(key)][1]): key for key in objects if id(key) in self.moved}
            pair.entries.new_keys = {old_keys[id(key)]: key for key in theirs if id(key) in old_keys}
            theirs = {old_keys.get(id(key), key): value for key, value in theirs.items()}
        self._fields(pair, pair.entries, pair.ours, base, theirs)
        if pair.place.path.endswith(".cache") and pair.place.path in self.stale and not pair.place.is_kept and not is_set:
            results = {key: result for key, result in pair.ours.items() if key not in base}
            pair.entries.unwritten.update(key for key in results if can_be_made_again(results[key], self.base))
        if not is_set:
            self._order(pair, [*base])
            # A kept key that the edit removes would otherwise move behind all first keys.
            for at, key in enumerate(islice(dict.keys(pair.ours), pair.head)) if self.kept_parts else ():
                if key not in theirs and self._is_kept_slot(pair, entry_step(key)):
                    pair.head = at
                    break

    def _order(self, pair: Pair, first_keys: list[Any]) -> None:
        """A dict keeps the actor's order of keys, unless handlers have only added and deleted some."""
        pair.head, is_moved = order_of(pair.ours, first_keys)
        is_known = id(pair.ours if pair.base is ABSENT else pair.base) in self.base.reordered
        pair.is_reordered = is_moved or is_known or pair.place.is_whole
        if pair.place.owner is None and (is_known or (is_moved and not self.is_from_migration(pair.ours, pair.place))):
            self.edits.append(partial(remember_order, pair.theirs))

    def is_from_migration(self, ours: Any, place: Place) -> bool:
        is_new = id(ours) not in self.base.objects and id(ours) not in self._replaced
        return id(ours) in self.base.migrated or (is_new and place.is_filled and not place.is_by_chance)

    def reunite(self, ours: Any, theirs: Any, place: Place) -> None:
        """Takes a first value inside a written one. It is the new code's object if that makes no difference."""
        if self.is_free(ours, theirs) and not self.is_stuck(ours):
            if type(ours) is Closure or shapes[type(ours)].is_definition or not self.base.is_edited(ours, theirs):
                self.follow(ours, theirs, place.released(), lambda: None)

    def note_edit(self, place: Place) -> None:
        self.notes.append((place, MISSED))

    def refuse_form(self, ours: Any, theirs: Any, place: Place) -> None:
        text = f" has the type {type(ours).__name__}, but the new code has {type(theirs).__name__} there"
        self.conflicts.append(("value", place, f"{text}: convert it in a migration"))

    def _refuse_whole(self, owner: Pair) -> None:
        package = owner.place.package
        if package in self.caches:
            self.leave_out(lambda pair: pair.place.owner is owner)
        else:
            text = f" is an object of the package {package} that has data, and the new code has edited its first value"
            self.conflicts.append(("changed", owner.place, text))


def _has_indivisible(value: Any) -> bool:
    return is_indivisible(value) or (isinstance(value, tuple) and any(map(is_indivisible, items_of(value))))
