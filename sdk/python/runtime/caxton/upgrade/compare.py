"""Compares the old code's first values with what the actor has now, and with the new code's."""

from collections import Counter, deque
from collections.abc import Callable, Container, Iterable, Iterator
from functools import cached_property
from itertools import islice
from operator import is_
from typing import TYPE_CHECKING, Any

from . import initial
from .classes import Missing
from .closures import Closure, class_of
from .shapes import (
    ABSENT,
    ATOMS,
    COMPOSITE,
    FUNCTIONS,
    LEAF,
    MAPPING,
    NAMED,
    OBJECT,
    OPAQUE,
    REMADE,
    SEQUENCE,
    SET,
    attributes_of,
    content_of,
    entries_of,
    is_buffer,
    is_element,
    is_hashed,
    items_of,
    shapes,
    split,
    text_of,
)
from .variable import Variable

if TYPE_CHECKING:
    from .converted_edits import ConvertedEdits
    from .migration_inputs import MigrationInputs

# An object with more parts is compared only once, because each row of a table may reference it.
_SMALL_PARTS_MAX = 32
# The large objects that were found equal, by the ids of both. Holding them keeps the ids valid.
Equals = dict[tuple[int, int], tuple[Any, Any]]


class Base:
    """The old first values. Their objects are the actor's, so this keeps the contents that they had."""

    def __init__(self, values: Iterable[Any], changed: dict[int, list[Any]], may_change: bool, has_copies: bool = False) -> None:
        """`changed` has the first contents by the ids of the objects. With `may_change`, the others are copied.

        With `has_copies`, a migration of an earlier release may have left equal copies in place of first values."""
        self._changed = changed
        self._has_copies = has_copies
        # Gives the fields that the new code has added to a class. The old objects have got their defaults.
        self.added_fields: Callable[[Any], Iterable[str]] = lambda cls: ()
        # The result of `overlap.tested_names` for the old code.
        self.tested: set[str] = set()
        # The names of the lists that the old code assigns only to extend them, and of those that it keeps in order. See `Uses`.
        self.extended: set[str] = set()
        self.ordered: set[str] = set()
        # By the id of a list: its first items, also those that `content` has as ABSENT because a handler has assigned them.
        self.first_items: dict[int, list[Any]] = {}
        self._copies: dict[int, list[Any]] = {}
        # Ids of the objects that migrations have changed, and no handler.
        self.migrated: set[int] = set()
        # Ids of the first lists that handlers have changed other than by appending. Known only if migrations run.
        self.rewritten: set[int] = set()
        # Ids of the first dicts whose keys handlers have moved: in an earlier version, and in this one if migrations run.
        self.reordered: set[int] = set()
        # The result of `shared_dicts.find_shared`.
        self.shared_dicts: list[tuple[Any, Any]] = []
        # The result of `semaphores.changed_counts`.
        self.permits: list[tuple[Any, int]] = []
        # The `Merge.detached` of the last upgrade.
        self.detached: list[tuple[Any, Any]] = []
        # The results of `removed_rows.find_removed` in earlier rollbacks, if data refers to any of these rows.
        self.removed_rows: list[list[Any]] = []
        # Ids of the objects that count as written although they have their first contents: see `variable.written_objects`.
        self.written: set[int] = set()
        # The `variable.written_slots` of the objects that have no other change.
        self.written_slots: dict[int, dict[Any, bool]] = {}
        # Ids of the buffers with their first bytes that functions may have written to.
        self.buffers: set[int] = set()
        # Values that count as written only because a migration has assigned them, now or earlier, by their paths.
        self.assumed: dict[str, Any] = {}
        # Both are set if migrations run.
        self.inputs: MigrationInputs | None = None
        self.converted: ConvertedEdits | None = None
        # The results of each kind of comparison. Set only while the merge plans, because no first object changes then.
        self.equals: dict[str, Equals] | None = None
        self.objects: dict[int, Any] = {}
        self._parts = todo = [*values]
        for value in todo:
            if id(value) in changed and id(value) not in self.objects:
                self._note_written(value, changed[id(value)])
            if shapes[type(value)].kind >= COMPOSITE and id(value) not in self.objects and has_parts(value):
                content = changed.get(id(value)) or content_of(value)
                self.objects[id(value)] = value
                if may_change and id(value) not in changed:
                    self._copies[id(value)] = content
                todo += [part for part in content if type(part) not in ATOMS]

    @cached_property
    def shared(self) -> set[int]:
        return _shared_among(self._parts)

    @cached_property
    def shared_in_new(self) -> set[int]:
        return shared_in(initial.variables)

    def _note_written(self, value: Any, first: list[Any]) -> None:
        now = content_of(value) if shapes[type(value)].kind >= OBJECT or is_buffer(value) else []
        if is_buffer(value) and now == first:
            # Only the code suggests a write, so comparisons must still see an edit.
            del self._changed[id(value)]
            self.buffers.add(id(value))
        elif now and len(now) == len(first):
            # The names of attributes lose their identity in the export.
            at = 1 + first[0]
            if now[:at] == first[:at] and all(map(self.is_unwritten, now[at:], first[at:])):
                self.written.add(id(value))

    def narrow_to_slots(self, slots: dict[int, dict[Any, bool]], may_change: bool) -> None:
        """Takes the old code's `variable.written_slots`. An object with no other change still takes edits of its other slots."""
        self.written_slots = {key: keys for key, keys in slots.items() if key in self.written or key not in self._changed}
        for key in slots.keys() & self.written:
            del self._changed[key]
            self._copies.update({key: content_of(self.objects[key])} if may_change else {})

    def edits_written_slot(self, old: Any, new: Any) -> bool:
        """Whether the new first value changes one of the `written_slots` of an object, or removes one that is data."""
        if id(old) not in self.written_slots:
            return False
        keys, first, after = self.written_slots[id(old)], slots_of(old, self.content(old)), slots_of(new, content_of(new))
        counted = (key for key, is_data in keys.items() if is_data or (key in first and key in after))
        return any(key not in first or self.is_edited(first[key], after.get(key, ABSENT)) for key in counted)

    def content(self, value: Any) -> list[Any]:
        return self._changed.get(id(value)) or self._copies.get(id(value)) or content_of(value)

    def content_to_keep(self, value: Any) -> list[Any]:
        """Like `content`, but each unwritten number is the object that the value has. The next export compares by identity."""
        if not self.has_changed(value) or shapes[type(value)].kind < OBJECT:
            return self.content(value)
        (attributes, items), (now, now_items) = split(self.content(value)), split(content_of(value))

        def kept(first: dict[Any, Any], present: dict[Any, Any]) -> list[Any]:
            pairs = ((one, present.get(key, one)) for key, one in first.items())
            return [held if self.is_unwritten(held, one) else one for one, held in pairs]

        if shapes[type(value)].kind == MAPPING:
            items = [*entries_of(items), *kept(entries_of(items), entries_of(now_items))]
        elif shapes[type(value)].kind == SEQUENCE:
            items = kept(dict(enumerate(items)), dict(enumerate(now_items[: len(items)])))
        return [len(attributes), *attributes, *kept(attributes, now), *items]

    def replace(self, value: Any, content: list[Any]) -> None:
        self._changed[id(value)] = content

    def note_rewritten(self, variables: list[tuple[Any, Any]], is_prompt: Callable[[Any], bool]) -> None:
        """Takes values with their first ones, before the migrations. A migration may hide the change of a list or an order."""
        for value, first in variables + [(self.objects[key],) * 2 for key in self._changed.keys() & self.objects.keys()]:
            if shapes[type(value)].kind == shapes[type(first)].kind == SEQUENCE:
                items = split(self.content(first))[1]
                start = [*islice(items_of(value), len(items))]
                is_refilled = value is first and not self._has_copies and copied_rows(start, items) and not is_prompt(start[0])
                if is_refilled or not self.has_head(start, items):
                    self.rewritten.add(id(first))
            elif value is first and shapes[type(value)].kind == MAPPING and self.has_changed(value):
                if order_of(value, entries_of(split(self.content(value))[1]))[1]:
                    self.reordered.add(id(value))

    def notice_changes(self) -> None:
        """Call it after the migrations."""
        while self._copies:
            key, before = self._copies.popitem()
            now = content_of(self.objects[key])
            if shapes[type(self.objects[key])].kind > COMPOSITE and (len(now) != len(before) or not all(map(is_, now, before))):
                self._changed.setdefault(key, before)
                self.migrated.add(key)

    def has_changed(self, value: Any) -> bool:
        """Whether the direct contents of a first object may differ from its first ones."""
        return id(value) in self._changed

    def replacements(self) -> Iterator[Any]:
        """Yields the values that handlers have put in place of first values in first objects."""
        for key, before in self._changed.items():
            value: Any = self.objects.get(key)
            kind = shapes[type(value)].kind
            if kind in (OBJECT, MAPPING):
                attributes, items = split(before)
                now = split(content_of(value))[0] if attributes else {}
                yield from (now.get(name) for name, first in attributes.items() if now.get(name) is not first)
                yield from (one for name, first in entries_of(items).items() if (one := dict.get(value, name)) is not first)

    def is_unwritten(self, value: Any, first: Any) -> bool:
        """Whether a slot still has its first value. Texts keep their identity in the export, and numbers don't."""
        if value is first:
            return True
        return type(value) is type(first) and (self._has_copies or type(value) in (int, float)) and is_equal_leaf(value, first)

    def same(self, value: Any, base: Any, ignored: Container[int] = ()) -> bool:
        """Whether a value is what a first value was, or a copy with the same texts. `ignored` has ids of objects."""
        seen = set()
        todo = [(value, base)]
        while todo:
            one, other = todo.pop()
            shape = shapes[type(one)]
            if type(one) is not type(other):
                return False
            if one is other and id(one) in ignored:
                continue
            if one is other and id(one) in self.written:
                return False
            if shape.kind <= OPAQUE or not has_parts(one):
                if id(other) in self._changed or not self.is_unwritten(one, other):
                    return False
            elif (id(one), id(other)) not in seen:
                seen.add((id(one), id(other)))
                before = self.content(other)
                if shape.kind > OBJECT and len(before) < shape.base.__len__(one):
                    return False
                parts = _paired(_is_set(one), content_of(one), before)
                if parts is None:
                    return False
                todo += parts
        return True

    def is_edited(self, old: Any, new: Any) -> bool:
        """Whether the new code's first value differs from the old code's, apart from the code of functions."""
        return _differs(old, new, self._first_parts, self._equals_of("edits"))

    def _equals_of(self, kind: str) -> Equals | None:
        return None if self.equals is None else self.equals.setdefault(kind, {})

    def is_edited_beside(self, old: Any, new: Any, name: str | None) -> bool:
        """Like `is_edited`, but this attribute may get another number, or further keys that the actor lacks."""
        if name is None:
            return self.is_edited(old, new)
        first, after = split(self.content(old))[0].get(name), attributes_of(new).get(name)

        def parts_of(one: Any, other: Any) -> list[tuple[Any, Any]] | None:
            if one is first and type(one) is dict:
                entries = entries_of(split(self.content(one))[1])
                is_taken = any(key in one and key not in entries for key in other)
                return None if is_taken else [(value, other.get(key, ABSENT)) for key, value in entries.items()]
            parts = self._first_parts(one, other)
            if parts and one is old and type(first) in (int, float) and type(after) in (int, float):
                del parts[[*split(self.content(old))[0]].index(name)]
            return parts

        return _differs(old, new, parts_of)

    def would_change(self, old: Any, new: Any, may_gain: bool) -> bool:
        """Whether the merge would change the data of a first object. Ignores new attributes, and new keys with `may_gain`."""
        equals = self._equals_of("old keys" if may_gain else "all keys")
        return _differs(old, new, lambda one, other: self._unwritten_parts(one, other, may_gain), equals)

    def _first_parts(self, old: Any, new: Any) -> list[tuple[Any, Any]] | None:
        if shapes[type(old)].kind == OPAQUE and self.has_changed(old) and not is_indivisible(old):
            return []
        return _paired(_is_set(old), self.content(old), content_of(new))

    def _unwritten_parts(self, old: Any, new: Any, may_gain: bool) -> list[tuple[Any, Any]] | None:
        shape = shapes[type(old)]
        if type(old) is Closure or shapes[type(old)].is_definition:
            return []
        if shape.kind < OBJECT:
            return self._first_parts(old, new)
        first, now, after = split(self.content(old)), split(content_of(old)), split(content_of(new))
        for name in ("__pydantic_fields_set__", *self.added_fields(type(old))):
            first[0].pop(name, None)
        parts = self._unwritten_fields(first[0], now[0], after[0])
        if shape.kind == MAPPING and not any(map(has_parts, first[1][: len(first[1]) // 2])):
            entries = entries_of(first[1]), entries_of(now[1]), entries_of(after[1])
            if not may_gain and any(key not in entries[0] and key not in entries[1] for key in entries[2]):
                return None
            return parts + self._unwritten_fields(*entries)
        if shape.kind not in (MAPPING, SET) and not self.has_head(now[1], first[1]):
            return parts
        items = _paired(shape.kind == SET, [0, *first[1]], [0, *after[1]])
        return None if items is None else parts + items

    def _unwritten_fields(self, first: dict[Any, Any], now: dict[Any, Any], new: dict[Any, Any]) -> list[tuple[Any, Any]]:
        return [(value, new.get(key, ABSENT)) for key, value in first.items() if self.is_unwritten(now.get(key, ABSENT), value)]

    def has_head(self, items: list[Any], first: list[Any]) -> bool:
        """Whether a list begins with its first items, or with copies of them. Handlers have at most appended then."""
        pairs = zip(items, first, strict=False)
        return len(items) >= len(first) and all(one is other or self.same(one, other) for one, other in pairs)


def copied_rows(items: list[Any], first: list[Any]) -> list[Any]:
    """Returns the first rows of a list in whose positions it now has other objects."""
    return [row for item, row in zip(items, first, strict=False) if item is not row and has_parts(row)]


def shared_in(variables: Iterable[Variable]) -> set[int]:
    """Returns the ids of the objects that this version's top level has put in several places."""
    return _shared_among(part for one in variables if one.origin is None for part in (one.initial, *one.contents))


def _shared_among(parts: Iterable[Any]) -> set[int]:
    """Takes the first values and their parts. Returns the ids of the objects that are in several places."""
    return {key for key, count in Counter(id(part) for part in parts if type(part) not in ATOMS).items() if count > 1}


def order_of(mapping: Any, first_keys: Iterable[Any]) -> tuple[int, bool]:
    """Returns the number of first keys that are left, and whether any of them has moved."""
    left = [key for key in first_keys if dict.__contains__(mapping, key)]
    return len(left), [*islice(shapes[type(mapping)].base.keys(mapping), len(left))] != left


def has_parts(value: Any) -> bool:
    cls = type(value)
    return cls in FUNCTIONS or (shapes[cls].kind > REMADE and cls is not Missing and cls is not object)


def is_indivisible(value: Any) -> bool:
    """Whether an edit shows in the digest of an opaque object, but can't be merged with a change. Streams are iterators too."""
    shape = shapes[type(value)]
    return shape.kind == OPAQUE and (hasattr(type(value), "__next__") or is_buffer(value) or is_element(value))


def is_equal(value: Any, new: Any) -> bool:
    """Whether a value, as it is now, equals a first value of the new code."""
    return not _differs(value, new, lambda one, other: _paired(_is_set(one), content_of(one), content_of(other)))


def slots_of(value: Any, content: list[Any]) -> dict[Any, Any]:
    (attributes, items), kind = split(content), shapes[type(value)].kind
    entries = entries_of(items) if kind == MAPPING else dict.fromkeys(items) if kind == SET else {}
    return attributes | entries


def _is_set(value: Any) -> bool:
    return shapes[type(value)].base in (set, frozenset)


def is_equal_leaf(one: Any, other: Any) -> bool:
    if type(one) is not type(other) or shapes[type(one)].kind != LEAF:
        return False
    return bool(one == other) if type(one) in ATOMS and type(one) is not float else text_of(one) == text_of(other)


def _differs(
    old: Any, new: Any, parts_of: Callable[[Any, Any], list[tuple[Any, Any]] | None], equals: Equals | None = None
) -> bool:
    seen = set()
    large: Equals = {}
    todo = [(old, new)]
    while todo:
        one, other = todo.pop()
        kind = shapes[type(one)].kind
        if one is other or one is ABSENT or (id(one), id(other)) in seen:
            continue
        if type(one) is Missing:
            # Nothing is known about it, except that it was no plain value.
            if other is ABSENT or shapes[type(other)].kind == LEAF:
                return True
        elif (class_of(one) if type(one) is Closure else type(one)) is not type(other) or kind == NAMED:
            return True
        elif kind == LEAF:
            if not is_equal_leaf(one, other):
                return True
        elif has_parts(one) and not (equals and (id(one), id(other)) in equals):
            seen.add((id(one), id(other)))
            parts = parts_of(one, other)
            if parts is None or (_limit_of(one) != _limit_of(other)):
                return True
            if len(parts) > _SMALL_PARTS_MAX and one is not old:
                large[id(one), id(other)] = one, other
            todo += parts
    if equals is not None:
        equals |= large
    return False


def _limit_of(value: Any) -> int | None:
    limit: int | None = value.maxlen if shapes[type(value)].base is deque else None
    return limit


def _paired(is_set: bool, one: list[Any], other: list[Any]) -> list[tuple[Any, Any]] | None:
    """Takes two contents. Returns the parts to compare, or None if they differ anyway."""
    (attributes, items), (other_attributes, other_items) = split(one), split(other)
    if attributes.keys() != other_attributes.keys() or len(items) != len(other_items):
        return None
    parts = [(value, other_attributes[name]) for name, value in attributes.items()]
    if not is_set:
        return parts + [*zip(items, other_items, strict=True)]
    # Members without a value of their own are other objects in each version, so only their number is compared.
    rest = {*items} ^ {*other_items}
    return parts if not any(is_hashed(type(member)) for member in rest) else None
