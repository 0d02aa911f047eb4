"""Puts what handlers have written into the new code's first values.

A value has three versions: the actor's (`ours`), the old first one (`base`) and the new first one (`theirs`).

1. The merge follows the slots that no handler has written, and pairs the first objects in them with the new code's.
2. It only plans until `apply`, so that all comparisons see the objects as they came.
3. `apply` writes into the new code's objects, because closures and packages may hold these.
"""

from collections import deque
from collections.abc import Callable, Container, Iterable
from functools import partial
from itertools import islice
from types import FunctionType, NoneType
from typing import Any

from .classes import Missing, is_stand_in
from .closures import Closure
from .compare import Base, has_parts, is_equal_leaf
from .files import is_own, is_standard
from .memos import cached_properties, can_be_made_again
from .pairs import Pair, Place, Slots
from .rows import match_rows
from .shapes import (
    ABSENT,
    ATOMS,
    COMPOSITE,
    LEAF,
    MAPPING,
    NAMED,
    OBJECT,
    OPAQUE,
    REMADE,
    SEQUENCE,
    SET,
    add_items,
    attributes_of,
    content_of,
    entries_of,
    is_hashed,
    items_of,
    set_attribute,
    shapes,
    split,
)

# Replaced values are compared with the first ones to this depth.
_LEVELS_MAX = 30
# The host drops a note with these words, and its check decides whether the object held more than a cache.
LEFT_TO_CHECK = "is an object of a package and starts anew"
_BUILT = "was built by a handler and has data, so only its functions get edits. Create its checkpointer or store at the top level"


class Merge:
    def __init__(
        self, base: Base, caches: Container[str] = (), replaced: Container[int] = (), stale: Container[str] = ()
    ) -> None:
        """`caches` are the packages whose state is no data. `replaced` has the ids of the objects that handlers, and not
        migrations, have put in place of first values. `stale` is the result of `memos.stale_names`."""
        self.stale = stale
        self._base = base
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
        # Slots in which the actor has written what is now the first value, by the id of the new code's object.
        self.choices: dict[int, set[Any]] = {}
        self._claimed: set[int] = set()
        # Ids of the objects whose references need no further comparison, and of the written ones that have got their new fields.
        self._judged: set[int] = set()
        self._extended: set[int] = set()
        self._owners: dict[int, Pair] = {}
        # An object is paired where the top level has put it first. So packages and functions wait, which may hold the author's
        # objects, then values that handlers have replaced, and last what needs to know all pairs.
        self._queues: tuple[deque[Callable[[], None]], ...] = (deque(), deque(), deque(), deque())
        self._edits: list[Callable[[], None]] = []

    def variable(self, slots: Slots, ours: Any, base: Any, theirs: Any, place: Place) -> None:
        """Adds the variable's name to `slots.unwritten` if it takes the new code's value."""
        if place.is_whole:
            self._keep(slots, ours, base, theirs, place)
        else:
            self._slot(slots, place.name, ours, base, theirs, place)
        while self._queues[0]:
            self._queues[0].popleft()()

    def finish(self) -> None:
        while queue := next(filter(None, self._queues), None):
            queue.popleft()()
        for owner in self._owners.values():
            if self._base.is_edited(owner.base, owner.theirs):
                self._refuse_whole(owner)

    def follows(self, value: Any, place: Callable[[], Place], is_kept: bool) -> bool:
        """Takes an object in `moved` that the actor has stored. Returns False if the reference keeps it as a copy."""
        theirs = self.moved[id(value)][1]
        if id(value) not in self._base.objects or id(theirs) not in self._claimed or id(value) in self._judged:
            return True
        self._judged.add(id(value))
        is_edited = self._base.would_change(value, theirs, may_gain=not is_kept)
        if is_edited and (is_kept or shapes[type(value)].kind == COMPOSITE):
            del self.moved[id(value)]
            return False
        if is_edited:
            self.conflicts.append(("changed", place(), " refers to a first value that the new code has edited"))
        return True

    def is_edited(self, pair: Pair) -> bool:
        """Whether an edit arrives in the object."""
        return pair.ours is pair.base and self._base.would_change(pair.ours, pair.theirs, may_gain=True)

    def leave_out(self, is_unwanted: Callable[[Pair], bool]) -> None:
        """Lets objects stay as the new code has made them."""
        self.pairs = {key: pair for key, pair in self.pairs.items() if not is_unwanted(pair)}

    def apply(self) -> None:
        for edit in self._edits:
            edit()
        for pair in self.pairs.values():
            pair.write()

    def _slot(self, slots: Slots, key: Any, ours: Any, base: Any, theirs: Any, place: Place) -> None:
        """Takes a slot that the actor has. Each of the other two values may be ABSENT."""
        is_unwritten = self._base.is_unwritten(ours, base) and not self._is_stuck(ours)
        if is_unwritten and not (place.is_whole and self._base.is_edited(base, theirs)):
            slots.unwritten.add(key)
            self._follow(ours, theirs, place.released(), partial(slots.unwritten.discard, key))
        elif place.is_filled and not place.is_whole and self._fill(ours, base, theirs, place):
            slots.unwritten.add(key)
        elif shapes[type(ours)].is_definition and not place.is_kept and base is theirs is None and self._is_stale(key):
            if can_be_made_again(ours, self._base):
                slots.unwritten.add(key)
            else:
                self.notes.append((place, _BUILT))
        elif ours is theirs:
            slots.chosen.add(key)
        elif theirs is not ABSENT and not place.is_whole:
            if type(ours) is type(base) and _has_other_form(ours, theirs) and not _fits(ours, theirs):
                self._refuse_form(ours, theirs, place)
            elif has_parts(ours) and base is not ABSENT:
                self._queues[2].append(partial(self._replace, ours, base, theirs, place))

    def _is_stale(self, key: Any) -> bool:
        """Whether the code fills a variable or attribute on demand, and that code is edited."""
        return type(key) is str and key.rpartition(":")[2].rpartition(".")[2] in self.stale

    def _is_stuck(self, value: Any) -> bool:
        """Whether a first value has changed in a way that can't be written into another object, as a counter does."""
        if shapes[type(value)].kind == COMPOSITE:
            return any(self._is_stuck(item) for item in items_of(value) if type(item) not in ATOMS)
        is_closed = type(value) is Missing or shapes[type(value)].kind == OPAQUE
        return is_closed and self._base.has_changed(value) and not _takes_state(value)

    def _follow(self, ours: Any, theirs: Any, place: Place, keep: Callable[[], None] | None) -> None:
        """Takes the first value in an unwritten slot. `keep` leaves the actor's object in that slot."""
        kind = shapes[type(ours)].kind
        if ours is theirs or kind <= NAMED:
            return
        if not has_parts(ours):
            if theirs is not ABSENT and shapes[type(theirs)].kind != LEAF:
                self.moved.setdefault(id(ours), (ours, theirs))
        elif id(ours) not in self.moved and id(theirs) not in self._claimed and _fits(ours, theirs):
            self._pair(ours, ours, theirs, place)
        elif self.moved.get(id(ours), (None, None))[1] is not theirs:
            self._queues[3].append(partial(self._settle, ours, theirs, place, keep))

    def _settle(self, ours: Any, theirs: Any, place: Place, keep: Callable[[], None] | None) -> None:
        """Decides about a first object that the new code does not have in its slot."""
        if id(ours) in self.moved:
            if _fits(ours, theirs) and id(theirs) not in self._claimed and not self._base.same(ours, ours):
                self.conflicts.append(("changed", place, " has data, and the new code no longer shares it with another place"))
        elif self._base.same(ours, ours, self.moved):
            return
        elif (
            shapes[type(ours)].is_definition
            or place.is_in_definition
            or (place.package or shapes[type(ours)].package) in self.caches
        ):
            self.notes.append((place, LEFT_TO_CHECK))
        elif theirs is not ABSENT and _has_other_form(ours, theirs):
            self._refuse_form(ours, theirs, place)
        elif keep is None or place.owner is not None or id(theirs) in self._claimed:
            self.conflicts.append(("changed", place, " has data, but the new first value has nothing that is clearly the same"))
        else:
            keep()

    def _fill(self, ours: Any, base: Any, theirs: Any, place: Place) -> bool:
        """Lets a value from a migration or from random numbers become the new code's. Returns False if it stays as it is."""
        if base is ABSENT and is_equal_leaf(ours, theirs):
            return True
        if id(ours) in self._replaced or id(ours) in self.moved or id(theirs) in self._claimed:
            return False
        if base is ABSENT and place.is_by_chance and _is_code(ours) and _is_code(theirs):
            self.moved[id(ours)] = (ours, theirs)
            return True
        if shapes[type(ours)].kind < OBJECT or not has_parts(ours) or is_hashed(type(ours)) or not _fits(ours, theirs):
            return False
        # A first object that has only got another place is paired there, if at all.
        if id(ours) in self._base.objects:
            return False
        self._pair(ours, base if shapes[type(base)].kind == shapes[type(ours)].kind else ABSENT, theirs, place)
        return True

    def _keep(self, slots: Slots, ours: Any, base: Any, theirs: Any, place: Place) -> None:
        is_free = id(ours) not in self.moved and id(theirs) not in self._claimed and (ours is base or base is ABSENT)
        is_alike = type(ours) is type(theirs) and (not isinstance(ours, deque) or ours.maxlen == theirs.maxlen)
        if is_free and is_alike and shapes[type(ours)].kind >= OBJECT and has_parts(ours) and self._is_edited(base, theirs):
            slots.unwritten.add(place.name)
            self._judged.add(id(ours))
            self._pair(ours, base, theirs, place)
        else:
            self._slot(slots, place.name, ours, base, theirs, place)

    def _is_edited(self, base: Any, theirs: Any) -> bool:
        return base is ABSENT or self._base.is_edited(base, theirs)

    def _pair(self, ours: Any, base: Any, theirs: Any, place: Place) -> None:
        self.moved[id(ours)] = (ours, theirs)
        self._claimed.add(id(theirs))
        kind = shapes[type(ours)].kind
        is_changed = ours is not base or place.is_whole or self._base.has_changed(ours)
        if kind == OPAQUE:
            if is_changed:
                self._edits.append(partial(_give_state, ours, theirs))
        elif is_changed or not ATOMS.issuperset(map(type, content_of(ours))):
            waits = (
                type(ours) is Closure or kind == COMPOSITE or shapes[type(ours)].is_definition or bool(shapes[type(ours)].package)
            )
            self._queues[waits].append(partial(self._plan, Pair(ours, base, theirs, place), is_changed))

    def _plan(self, pair: Pair, is_changed: bool) -> None:
        ours, theirs = pair.ours, pair.theirs
        if pair.place.owner is None and ours is pair.base and shapes[type(ours)].package and not pair.place.is_whole:
            pair.place = pair.place.within(pair, shapes[type(ours)].package)
        elif shapes[type(ours)].is_definition or is_own(type(ours)):
            pair.place = pair.place.at("")
            pair.place.is_in_definition = shapes[type(ours)].is_definition and pair.place.owner is None
        place, shape = pair.place, shapes[type(ours)]
        self.pairs[id(ours)] = pair
        attributes, items = split([0] if pair.base is ABSENT else self._base.content(pair.base))
        their_attributes, their_items = split(content_of(theirs))
        self._fields(pair, pair.attributes, attributes_of(ours), attributes, their_attributes)
        if shape.kind in (MAPPING, SET):
            self._entries(pair, items, their_items)
        elif shape.kind == SEQUENCE:
            self._sequence(pair, items, their_items)
        elif (shape.base is tuple and not hasattr(ours, "_fields")) or shape.base is frozenset:
            self._rows(items, their_items, place)
        elif shape.kind == COMPOSITE:
            for at, (item, other) in enumerate(zip(items, their_items, strict=False)):
                self._follow(item, other, place.at(f".{ours._fields[at]}" if shape.base is tuple else ""), None)
        if shape.kind == COMPOSITE:
            del self.pairs[id(ours)]
        elif is_changed and place.owner is not None:
            self._owners[id(place.owner)] = place.owner
        if chosen := pair.attributes.chosen | pair.entries.chosen:
            self.choices[id(theirs)] = chosen

    def _fields(self, pair: Pair, slots: Slots, ours: Any, base: dict[Any, Any], theirs: dict[Any, Any]) -> None:
        """`ours` has the actor's attributes, entries or members."""
        place = pair.place
        step = _attribute_step if slots is pair.attributes else _entry_step
        read = _reader(ours)
        gained = [key for key in theirs if key not in base and read(key) is ABSENT]
        for key, first in (dict.fromkeys(theirs, ABSENT) | base).items():
            value = read(key)
            if value is not ABSENT:
                self._slot(slots, key, value, first, theirs.get(key, ABSENT), place.at(step(key)))
            elif key in base or (place.is_whole and slots is pair.entries):
                slots.deleted.append(key)
            if value is not ABSENT and key not in theirs and not place.is_whole and place.owner is None:
                names = [place.path + step(one) for one in gained if type(one) is type(key) is str]
                self._queues[3].append(partial(self._note_orphan, slots, key, place.at(step(key)), names))
        if place.path.endswith(".cache") and place.path in self.stale and slots is pair.entries and not place.is_kept:
            # The results of a cached function.
            made = [key for key, result in ours.items() if key not in base and can_be_made_again(result, self._base)]
            slots.unwritten.update(made)
        cached = cached_properties(pair.ours).keys() & ours.keys() - base.keys() if slots is pair.attributes else ()
        if cached and shapes[type(pair.ours)].is_definition and self._is_edited(pair.base, pair.theirs):
            # What a client or a tool has computed from its settings would hide an edit of these.
            slots.unwritten.update(cached)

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
            for at, other in match_rows(self._base, objects, new).items():
                if not is_hashed(type(objects[at])):
                    self._follow(objects[at], new[other], pair.place.at("[…]"), None)
            old_keys = {id(self.moved[id(key)][1]): key for key in objects if id(key) in self.moved}
            pair.entries.new_keys = {old_keys[id(key)]: key for key in theirs if id(key) in old_keys}
            theirs = {old_keys.get(id(key), key): value for key, value in theirs.items()}
        self._fields(pair, pair.entries, pair.ours, base, theirs)
        if not is_set:
            pair.plan_order([*base])

    def _sequence(self, pair: Pair, base: list[Any], theirs: list[Any]) -> None:
        place = pair.place
        start = [*islice(items_of(pair.ours), len(base))]
        if pair.base is not ABSENT and not place.is_whole and self._has_head(start, base):
            pair.head = len(base)
            self._rows(base, theirs, place)
        elif pair.base is ABSENT and place.is_filled and self._begins_with(pair.ours, theirs):
            pair.head = len(theirs)
        else:
            self._whole_list(base, theirs, place, pair.base is not ABSENT)
            if theirs:
                # The next version must not take the start of the list for its first items.
                pair.entries.chosen.add(0)
        limit = pair.theirs.maxlen if isinstance(pair.theirs, deque) else None
        if limit is not None and pair.length() > limit:
            self.conflicts.append(("changed", place, f" would have more items than the {limit} that the new code allows"))

    def _begins_with(self, ours: Any, theirs: list[Any]) -> bool:
        return not self._base.is_edited([*islice(items_of(ours), len(theirs))], theirs)

    def _has_head(self, start: list[Any], base: list[Any]) -> bool:
        return self._base.has_head(start, base) and not any(self._is_stuck(item) for item in start if type(item) not in ATOMS)

    def _rows(self, base: list[Any], theirs: list[Any], place: Place) -> None:
        matches = match_rows(self._base, base, theirs)
        for at, row in enumerate(base):
            if at in matches or has_parts(row):
                self._follow(row, theirs[matches[at]] if at in matches else ABSENT, place.at(f"[{at}]"), None)
        if len(base) == len(theirs) and any(_is_code(row) and not has_parts(row) for row in base):
            # Locks and the like have nothing to tell them apart, so they are paired only in a list without edits.
            for row, other in zip(base, theirs, strict=True) if not self._base.is_edited(base, theirs) else ():
                self._follow(row, other, place, None)

    def _whole_list(self, base: list[Any], theirs: list[Any], place: Place, has_base: bool) -> None:
        for at, other in match_rows(self._base, base, theirs).items():
            self._queues[2].append(partial(self._reunite, base[at], theirs[other], place.at(f"[{at}]")))
        if has_base and not place.is_whole and place.owner is None and self._base.is_edited(base, theirs):
            self._note_edit(place)

    def _reunite(self, ours: Any, theirs: Any, place: Place) -> None:
        """Takes a first value inside a written one. It is the new code's object if that makes no difference."""
        if id(ours) not in self.moved and id(theirs) not in self._claimed and not self._is_stuck(ours):
            if type(ours) is Closure or shapes[type(ours)].is_definition or not self._base.is_edited(ours, theirs):
                self._follow(ours, theirs, place.released(), lambda: None)

    def _replace(self, ours: Any, base: Any, theirs: Any, place: Place, level: int = 0) -> None:
        """Takes a value that a handler has put in place of a first one. Only new fields and the head of a list arrive in it."""
        kind = shapes[type(ours)].kind
        if ours is base:
            self._reunite(ours, theirs, place)
        is_alike = type(ours) is type(base) and _fits(ours, theirs) and has_parts(ours) and type(ours) is not Closure
        is_reference = ours is not base and id(ours) in self._base.objects
        if is_reference or id(ours) in self.moved or id(ours) in self._extended or level > _LEVELS_MAX:
            return
        self._extended.add(id(ours))
        if is_alike and type(ours) is not type(theirs):
            # Only the new code's object has the class that the new code expects.
            if id(theirs) in self._claimed:
                self._refuse_form(ours, theirs, place)
            else:
                self._pair(ours, base, theirs, place)
            return
        if not is_alike or kind in (OPAQUE, COMPOSITE, SET) or shapes[type(ours)].package or shapes[type(ours)].is_definition:
            if (is_alike or self._base.same(ours, base)) and self._base.is_edited(base, theirs):
                self._note_edit(place)
            return
        (attributes, items), (their_attributes, their_items) = split(self._base.content(base)), split(content_of(theirs))
        put: Callable[[Any, Any], None] = partial(set_attribute, ours)
        self._replace_fields(attributes_of(ours), attributes, their_attributes, put, _attribute_step, place, level)
        if kind == MAPPING:
            put = partial(shapes[type(ours)].base.__setitem__, ours)
            self._replace_fields(ours, entries_of(items), entries_of(their_items), put, _entry_step, place, level)
        elif kind == SEQUENCE and items and self._has_head([*islice(items_of(ours), len(items))], items):
            self._rows(items, their_items, place)
            self.taken.update(map(id, their_items))
            # The survey must not take the first items for stored references.
            _replace_start(ours, len(items), their_items)
        elif kind == SEQUENCE:
            self._whole_list(items, their_items, place, True)

    def _replace_fields(
        self,
        ours: Any,
        base: dict[Any, Any],
        theirs: dict[Any, Any],
        put: Callable[[Any, Any], None],
        step: Callable[[Any], str],
        place: Place,
        level: int,
    ) -> None:
        read = _reader(ours)
        gained = [key for key in theirs if key not in base and read(key) is ABSENT and not has_parts(key)]
        for key in gained:
            self.taken.add(id(theirs[key]))
            self._edits.append(partial(put, key, theirs[key]))
        for key, first in base.items():
            value, inner = read(key), place.at(step(key))
            if value is ABSENT or has_parts(key) or key == "__pydantic_fields_set__":
                continue
            if key not in theirs:
                self.orphans.append((inner, [place.path + step(one) for one in gained if type(one) is type(key) is str]))
            elif shapes[type(value)].kind > NAMED:
                self._replace(value, first, theirs[key], inner, level + 1)
            elif (value is first or is_equal_leaf(value, first)) and self._base.is_edited(first, theirs[key]):
                self._note_edit(inner)

    def _note_edit(self, place: Place) -> None:
        self.notes.append((place, "keeps what a handler has written, so the edit of its first value reaches only new actors"))

    def _refuse_form(self, ours: Any, theirs: Any, place: Place) -> None:
        text = f" has the type {type(ours).__name__}, but the new code has {type(theirs).__name__} there"
        self.conflicts.append(("value", place, f"{text}: convert it in a migration"))

    def _refuse_whole(self, owner: Pair) -> None:
        package = owner.place.package
        if package in self.caches:
            self.leave_out(lambda pair: pair.place.owner is owner)
        else:
            text = f" is an object of the package {package} that has data, and the new code has edited its first value"
            self.conflicts.append(("changed", owner.place, text))


def _reader(holder: Any) -> Callable[[Any], Any]:
    """Takes a dict, or a set, whose members have the value None."""
    if shapes[type(holder)].kind == SET:
        return lambda key: None if set.__contains__(holder, key) else ABSENT
    return lambda key: dict.get(holder, key, ABSENT)


def _attribute_step(name: str) -> str:
    return "" if name == "cell_contents" else f".{name.removeprefix('.')}"


def _entry_step(key: Any) -> str:
    return f"[{key!r:.60}]" if type(key) in ATOMS or shapes[type(key)].kind == LEAF else "[…]"


def _is_code(value: Any) -> bool:
    return type(value) in (Missing, Closure, FunctionType) or shapes[type(value)].kind == REMADE


def _fits(ours: Any, theirs: Any) -> bool:
    """Whether the new code's object can stand for the actor's. A collection may get another class, such as a deque."""
    if type(ours) is Closure:
        return type(theirs) is FunctionType
    kind = shapes[type(ours)].kind
    is_converted = kind > OBJECT and kind == shapes[type(theirs)].kind and not shapes[type(theirs)].package
    return theirs is not ABSENT and (type(ours) is type(theirs) or (is_converted and is_standard(type(ours).__module__)))


def _has_other_form(ours: Any, theirs: Any) -> bool:
    """Whether code that expects the new value would fail with the actor's. None says nothing about the form."""
    classes = type(ours), type(theirs)
    if any(cls in (NoneType, object, Missing, Closure) or is_stand_in(cls) or shapes[cls].kind == NAMED for cls in classes):
        return False
    are_numbers = isinstance(ours, (int, float)) and classes[1] in (bool, int, float)
    is_exact = classes[0] is int and classes[1].__name__ in ("Decimal", "Fraction")
    return not (are_numbers or is_exact or issubclass(*classes) or (issubclass(*classes[::-1]) and classes[0] not in ATOMS))


def _takes_state(value: Any) -> bool:
    return type(value) is bytearray or (type(value).__module__, type(value).__name__) == ("random", "Random")


def _give_state(ours: Any, theirs: Any) -> None:
    theirs.setstate(ours.getstate()) if hasattr(ours, "getstate") else theirs.__init__(ours)


def _replace_start(sequence: Any, count: int, items: Iterable[Any]) -> None:
    if isinstance(sequence, list):
        list.__setitem__(sequence, slice(count), items)
    else:
        items = [*items, *islice(deque.__iter__(sequence), count, None)]
        deque.clear(sequence)
        add_items(sequence, items)
