"""Goes through all carried objects once: finds what the new code can't use, and the references to objects that have moved."""

import gc
import sys
from collections.abc import Callable, Iterable, Iterator
from functools import cache
from itertools import batched, chain
from typing import Any

from .classes import Classes, Missing, is_stand_in
from .fields import fields_of, is_model
from .files import is_own, mentioned
from .merge import Merge, Place, is_package_object
from .shapes import (
    ABSENT,
    COMPOSITE,
    MAPPING,
    OBJECT,
    REMADE,
    SEQUENCE,
    add_items,
    attributes_of,
    compose,
    content_of,
    items_of,
    set_attribute,
    shapes,
)

# References to an object with one holder, while `Survey.walk` looks at it.
_REFERENCES_OF_ONE_HOLDER = 4
_ITEMS_MAX = 512
_STEPS_SHOWN = 12


class Survey:
    def __init__(self, merge: Merge, classes: Classes, drop: list[str], is_rollback: bool) -> None:
        self._merge = merge
        self._classes = classes
        self._drop = drop
        self._is_rollback = is_rollback
        self._fields: Callable[[type], Iterable[str]] = cache(fields_of)
        self._seen: set[int] = set()
        self._holders: dict[int, Any] = {}
        # The walk skips what the garbage collector does not track, unless that is true of an object that has moved.
        self._skips_plain = all(_track(old) for old, _ in merge.moved.values())
        # The first path of each loss, by reason and name. The reason "parked" is no loss: see `_can_wait`.
        self.lost: dict[tuple[str, str], str] = {}
        self.notes: list[tuple[str, str]] = []
        self._misfits: set[str] = set()

    def walk(self, root: Any, place: Place, is_pair: bool = False) -> None:
        """Stops at the objects of other pairs, and at those of the new code."""
        moved, pairs, taken, doubtful = self._merge.moved, self._merge.pairs, self._merge.taken, self._classes.doubtful
        path: list[Any] = [root] if is_pair else []
        iterators = [iter(content_of(root) if is_pair and _is_small(root) else self._parts(root) if is_pair else [root])]
        if is_pair and type(root) in doubtful:
            self._check(path, place)
        while iterators:
            for value in iterators[-1]:
                key = id(value)
                if key in moved or key in pairs:
                    self._hold(path, key)
                elif shapes[type(value)].kind > REMADE and key not in taken and key not in self._seen:
                    if sys.getrefcount(value) > _REFERENCES_OF_ONE_HOLDER and type(value) is not Missing:
                        self._seen.add(key)
                    path.append(value)
                    is_usable = type(value) not in doubtful or self._check(path, place)
                    iterators.append(iter(self._parts(value) if is_usable else ()))
                    break
            else:
                iterators.pop()
                if iterators:
                    self._leave(path)

    def _parts(self, value: Any) -> Iterable[Any]:
        parts: Iterable[Any]
        if _is_small(value):
            parts = gc.get_referents(value)
        else:
            parts = chain(attributes_of(value).values(), chain.from_iterable(batched(items_of(value), _ITEMS_MAX, strict=False)))
        return filter(gc.is_tracked, parts) if self._skips_plain else parts

    def _hold(self, path: list[Any], key: int) -> None:
        if path and key in self._merge.moved:
            self._holders[id(path[-1])] = path[-1]

    def _leave(self, path: list[Any]) -> None:
        value = path.pop()
        if id(value) in self._holders and shapes[type(value)].kind == COMPOSITE:
            del self._holders[id(value)]
            items = [None if item is ABSENT else item for item in map(self.final, items_of(value))]
            self._merge.moved[id(value)] = (value, compose(type(value), items))
        self._hold(path, id(value))

    def _check(self, path: list[Any], place: Place) -> bool:
        """Records the problems of the last object of a path. Returns False if its parts do not matter."""
        value = path[-1]
        for reason, name, text in self._classes.problems_of(value):
            if reason == "class" and name in self._drop:
                self._merge.moved[id(value)] = (value, ABSENT)
                return False
            if reason == "class" and self._is_rollback and self._can_wait(path):
                reason = "parked"
            is_foreign = reason == "value" or is_package_object(value)
            client = next((one for one in path[:2] if is_package_object(one)), None) if is_foreign else None
            if is_foreign and place.owner is not None:
                owner = place.owner
                if not owner.is_remade:
                    self._note_remade(owner.place.path, _path_text(place, path) + text)
                owner.is_remade = True
                self._merge.moved[id(owner.ours)] = (owner.ours, owner.theirs)
            elif client is not None and client is not value and client is path[0] and place.path == place.name:
                if id(client) not in self._merge.moved:
                    self._note_remade(place.name, _path_text(place, path) + text)
                self._merge.moved[id(client)] = (client, ABSENT)
            elif (reason, name or place.name) not in self.lost:
                self.lost[reason, name or place.name] = _path_text(place, path) + text
        for field, text in self._classes.retyped.misfits_of(value, self._to_judge):
            self._note_misfit(f"{type(value).__qualname__}.{field}", text, path, place)
        return type(value) is not Missing

    def _to_judge(self, value: Any) -> Any:
        """What lacks its class is reported as that."""
        is_reported = type(value) is Missing or (is_stand_in(type(value)) and not self._is_rollback)
        return ABSENT if is_reported else self.final(value)

    def _note_misfit(self, name: str, text: str, path: list[Any], place: Place) -> None:
        if name in self._misfits:
            return
        self._misfits.add(name)
        if is_model(type(path[-1])):
            self.lost["value", name] = _path_text(place, path) + text
        else:
            # Nothing enforces the types of a dataclass, and earlier releases have deployed such changes.
            self.notes.append((name, f"is kept as it is, but {_path_text(place, path)}{text}"))

    def _can_wait(self, path: list[Any]) -> bool:
        """Whether an object whose class this version lacks can stay for a later one. Code fails with a `Missing` or a model."""
        cls = type(path[-1])
        if cls is not Missing and "__pydantic_fields_set__" not in vars(cls)["_caxton_class"][5]:
            return True
        for at, holder in enumerate(path[:-1]):
            cls = type(holder)
            if shapes[cls].kind == OBJECT and (is_own(cls) or is_stand_in(cls)):
                child = path[at + 2] if _is_dict_of(holder, path[at + 1]) else path[at + 1]
                names = {name for name, value in attributes_of(holder).items() if value is child}
                # This version does not look at a field that a later one has added.
                if names and names.isdisjoint(mentioned) and names.isdisjoint(self._fields(cls)):
                    return True
        return False

    def _note_remade(self, path: str, why: str) -> None:
        self.notes.append((path, f"is an object of a package and starts anew, without its data: {why}"))

    def final(self, value: Any) -> Any:
        """Returns what takes the place of a value. That is ABSENT if it is dropped."""
        return self._merge.moved[id(value)][1] if id(value) in self._merge.moved else value

    def redirect(self) -> None:
        """Changes all references to objects that have moved. Call it after `Merge.adopt`."""
        for holder in self._holders.values():
            pair = self._merge.pairs.get(id(holder))
            if pair is not None and pair.place.owner is not None and pair.place.owner.is_remade:
                continue
            holder = self.final(holder)
            shape = shapes[type(holder)]
            if holder is ABSENT or shape.kind <= REMADE:
                continue
            for name, value in [*attributes_of(holder).items()]:
                if (new := self.final(value)) is not value:
                    set_attribute(holder, name, None if new is ABSENT else new)
            if shape.kind > OBJECT:
                self._redirect_items(holder)

    def _redirect_items(self, holder: Any) -> None:
        moved, shape = self._merge.moved, shapes[type(holder)]
        keys = shape.base.keys(holder) if shape.kind == MAPPING else items_of(holder)
        if shape.kind == SEQUENCE or (shape.kind == MAPPING and moved.keys().isdisjoint(map(id, keys))):
            entries = shape.base.items(holder) if shape.kind == MAPPING else enumerate(items_of(holder))
            for key, value in reversed([(key, self.final(value)) for key, value in entries if id(value) in moved]):
                shape.base.__delitem__(holder, key) if value is ABSENT else shape.base.__setitem__(holder, key, value)
            return
        # A dict finds no key whose hash has changed, so this does not look any up.
        rows = [*dict.items(holder)] if shape.kind == MAPPING else [(item,) for item in items_of(holder)]
        shape.base.clear(holder)
        for row in rows:
            items = [*map(self.final, row)]
            if not any(item is ABSENT for item in items):
                add_items(holder, items)


def _track(value: Any) -> bool:
    if type(value) is dict and not gc.is_tracked(value):
        # The collector tracks a dict from the moment at which it holds a list.
        key, held = next(iter(value.items()), (None, ABSENT))
        value[key] = []
        value.clear() if held is ABSENT else value.update({key: held})
    return gc.is_tracked(value)


def _is_small(value: Any) -> bool:
    shape = shapes[type(value)]
    return shape.kind <= OBJECT or shape.base.__len__(value) <= _ITEMS_MAX


def _is_dict_of(holder: Any, value: Any) -> bool:
    return type(value) is dict and shapes[type(holder)].has_dict and object.__getattribute__(holder, "__dict__") is value


def _path_text(place: Place, path: list[Any]) -> str:
    steps = [*_steps(path[:_STEPS_SHOWN])]
    return place.path + "".join(steps) + ("…" if len(path) > _STEPS_SHOWN else "")


def _steps(path: list[Any]) -> Iterator[str]:
    for at, (parent, child) in enumerate(zip(path, path[1:], strict=False)):
        kind = shapes[type(parent)].kind
        is_attributes = at > 0 and _is_dict_of(path[at - 1], parent)
        names = (f".{name}" for name, value in (parent if is_attributes else attributes_of(parent)).items() if value is child)
        if kind == MAPPING:
            keys = (f"[{key!r:.60}]" for key, value in dict.items(parent) if value is child)
        else:
            has_order = kind == SEQUENCE or isinstance(parent, tuple)
            keys = (f"[{at}]" for at, item in enumerate(items_of(parent) if has_order else ()) if item is child)
        yield next(chain(names, keys), "")
