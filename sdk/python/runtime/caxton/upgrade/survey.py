"""Goes through all that handlers have written: finds what the new code can't use, and the references to moved objects."""

import gc
import sys
import weakref
from collections.abc import Callable, Container, Iterable, Iterator
from functools import cache, partial
from itertools import chain
from types import CellType, FunctionType, MethodWrapperType
from typing import Any

from .arguments import moved_parameter
from .classes import Classes, Missing, is_stand_in, lacks_field
from .closures import Closure, class_of, complete, follow_renames, has_edited_defaults, rebuilt
from .exceptions import MissingContext
from .fields import fields_of, is_model
from .files import is_own, mentioned
from .formulas import compute
from .memos import AGAIN, STALE, cached_properties, cached_properties_of_class
from .merge import LEFT_TO_CHECK, Merge
from .pairs import Pair, Place
from .report import IN_ROLLBACK
from .results import CACHED, write_all
from .shapes import (
    ABSENT,
    ATTRIBUTE,
    COMPOSITE,
    MAPPING,
    OBJECT,
    REMADE,
    SEQUENCE,
    add_items,
    added_attributes,
    attributes_of,
    compose,
    dict_of,
    is_element,
    is_hashed,
    is_immutable,
    items_of,
    set_attribute,
    shapes,
)
from .unused_cells import UnusedCells, used_parts
from .variable import package_in, plain_name

# References to an object with one holder, while `Survey._walk` looks at it.
_REFERENCES_OF_ONE_HOLDER = 4
_ITEMS_MAX = 512
_STEPS_SHOWN = 12
_IF_MOVED = "Add parameters at the end, or create the partial again in a migration"
_UNUSED = " is a function whose new code no longer uses the data behind its variable {}"
_IF_UNUSED = "A migration can move that data: it is the function's attribute {}.cell_contents. Or list the variable in dropOnce"

# The first path of each loss, by reason and name. The reason "parked" is no loss: see `_can_wait`.
Losses = dict[tuple[str, str], str]

# Replaced objects whose end would call the callback of a weak reference, which would then remove their successors.
_watched: list[Any] = []


class Survey:
    def __init__(self, merge: Merge, classes: Classes, drop: Container[str] = (), is_rollback: bool = False) -> None:
        self._merge = merge
        self._classes = classes
        self._drop = drop
        self._is_rollback = is_rollback
        self._walks_parked = False
        self._fields: Callable[[type], Iterable[str]] = cache(fields_of)
        self._seen: set[int] = set()
        self._holders: dict[int, Any] = {}
        # The iterators that were made again for a moved source. They get their states once that has its items.
        self._positions: list[tuple[Any, Any]] = []
        self._functions: list[tuple[Any, Closure]] = []
        # The functions that may have cells which their new code does not use, with their places and paths.
        self._with_unused_cells: list[tuple[FunctionType, Closure, Place, list[Any]]] = []
        # The walk skips what the garbage collector does not track, unless that is true of an object that has moved.
        self._skips_plain = all(_track(old) for old, _ in merge.moved.values())
        self._lost: Losses = {}
        # Objects that lack a new field, each with that field, its variable and its path.
        self._to_compute: list[tuple[Any, str, str, str]] = []
        self.notes: list[tuple[str, str]] = []
        # The exceptions of missing classes that are only the context of another. No code needs them, so they are parked.
        self.contexts: list[Missing] = []
        self._reported: set[str] = set()
        for cls in classes.carried():
            if any(name in merge.stale for name in cached_properties_of_class(cls).values()):
                classes.doubtful.add(cls)

    def of_value(self, value: Any, place: Place) -> Losses:
        """Takes the written value of a variable. Stops at the objects that have moved, and at those of the new code."""
        self._walk([], [value], place)
        if self._lost and (shapes[type(value)].is_definition or shapes[type(value)].package in self._merge.caches):
            self._merge.moved[id(value)] = (value, ABSENT)
            self.notes.append((place.path, LEFT_TO_CHECK))
            self._losses()
        return self._losses()

    def of_parked(self, value: Any, place: Place, has_data: bool) -> Losses:
        """Call it after the other walks. No code uses a parked value, so only what can't be exported again is a loss."""
        self._walks_parked, count = True, len(self._to_compute)
        self._walk([], [value], place)
        if not has_data:
            del self._to_compute[count:]
        return {loss: path for loss, path in self._losses().items() if has_data and loss[0] in ("gone", "package")}

    def of_pair(self, pair: Pair) -> Losses:
        """Takes a first object, and goes through its written slots."""
        path, attributes = [pair.ours], pair.written_attributes()
        if type(pair.ours) in self._classes.doubtful:
            self._check(path, pair.place, attributes)
        cached = attributes.keys() & cached_properties(pair.ours).keys()
        if cached and is_own(type(pair.ours)) and self._merge.is_edited(pair):
            self._check_cached(path, pair.place, cached)
        self._walk(path, self._tracked(chain(attributes.values(), pair.rows.values(), pair.written_items())), pair.place)
        return self._losses()

    def _losses(self) -> Losses:
        lost, self._lost = self._lost, {}
        if lost:
            # The caller may leave this value out. Its objects then count again where another value has them.
            self._seen.clear()
        return lost

    def _walk(self, path: list[Any], parts: Iterable[Any], place: Place) -> None:
        merge, moved, doubtful = self._merge, self._merge.moved, self._classes.doubtful
        iterators = [iter(parts)]
        while iterators:
            for value in iterators[-1]:
                key = id(value)
                if key in moved and merge.follows(value, place, partial(_place_of, place, path, value), self._walks_parked):
                    self._hold(path, key)
                elif shapes[type(value)].kind > REMADE and key not in merge.taken and key not in self._seen:
                    if sys.getrefcount(value) > _REFERENCES_OF_ONE_HOLDER and (type(value) is not Missing or self._walks_parked):
                        self._seen.add(key)
                    path.append(value)
                    if type(value) is Closure and class_of(value) is CACHED:
                        # A cache needs its new function, so it is made last. A cycle must see that it moves.
                        moved[key] = (value, value)
                    elif type(value) is Closure:
                        self._rebuild(path, place)
                    elif key in self._classes.old_partials and (name := moved_parameter(value, self._classes.old_parameters)):
                        fix = IN_ROLLBACK if self._is_rollback else _IF_MOVED
                        self._lose("value", "", path, place, f" has a stored argument, and the new code moves {name}. {fix}")
                    is_usable = type(value) not in doubtful or self._check(path, place)
                    iterators.append(iter(self._parts(value) if is_usable else ()))
                    break
            else:
                iterators.pop()
                if iterators:
                    self._leave(path, place)

    def _parts(self, value: Any) -> Iterable[Any]:
        if type(value) is Closure:
            return self._tracked(used_parts(value, self.final(value)))
        if type(value) is MissingContext and not self._walks_parked:
            self.contexts.append(value.missing)
            return ()
        is_plain = _is_small(value) and shapes[type(value)].base is not weakref.ref
        return self._tracked(gc.get_referents(value) if is_plain else chain(attributes_of(value).values(), items_of(value)))

    def _tracked(self, parts: Iterable[Any]) -> Iterable[Any]:
        return filter(gc.is_tracked, parts) if self._skips_plain else parts

    def _hold(self, path: list[Any], key: int) -> None:
        if path and key in self._merge.moved:
            self._holders[id(path[-1])] = path[-1]

    def _leave(self, path: list[Any], place: Place) -> None:
        if type(path[-1]) is Closure and class_of(path[-1]) is CACHED:
            self._rebuild(path, place)
        value = path.pop()
        if id(value) in self._holders and shapes[type(value)].kind == COMPOSITE:
            del self._holders[id(value)]
            if shapes[type(value)].base is weakref.ref and id(target := weakref.ref.__call__(value)) in self._merge.moved:
                _watched.extend([target] if value.__callback__ else ())
            items = [None if item is ABSENT else item for item in map(self.final, items_of(value))]
            self._merge.moved[id(value)] = (value, new := compose(type(value), items))
            for name, part in added_attributes(value).items():
                set_attribute(new, name, self.final(part))
        elif id(value) in self._holders and _is_cursor(value):
            del self._holders[id(value)]
            make, arguments, *state = value.__reduce__()[:3]
            new = make(*map(self.final, arguments))
            self._merge.moved[id(value)] = (value, new)
            self._positions += [(new, one) for one in state if one is not None]
        elif id(value) in self._holders and is_hashed(type(value)):
            # Sets must hash it again.
            self._merge.moved[id(value)] = (value, value)
        self._hold(path, id(value))

    def _rebuild(self, path: list[Any], place: Place) -> None:
        if self._walks_parked:
            # This version's code for the function may lack some of its variables.
            follow_renames(path[-1])
            return
        closure = path[-1]
        for part in vars(closure).values():
            # The function needs its cells at once, so this can't wait for the walk.
            if id(part) in self._merge.moved:
                self._merge.follows(part, place, partial(_place_of, place, path, part))
        function = rebuilt(closure, self.final)
        if isinstance(function, str):
            self._lose("value", "", path, place, f" is {function}")
        elif has_edited_defaults(closure) and not place.is_kept:
            self._lose("changed", "", path, place, " is a function that a handler has made, and its default arguments are edited")
        else:
            self._merge.moved[id(closure)] = (closure, function)
            self._functions.append((function, closure))
            if type(function) is FunctionType and len(vars(closure)) > len(function.__code__.co_freevars):
                self._with_unused_cells.append((function, closure, place, [*path]))

    def of_unused_cells(self, values: Iterable[Any]) -> Losses:
        """Call it after the walks, with the values of the variables."""
        lost: Losses = {}
        cells = UnusedCells(self._functions, [*values, *self._merge.base.objects.values()], self._classes.old_names)
        for function, closure, place, path in self._with_unused_cells:
            for name in cells.with_data(function, closure) if closure._caxton_parts[0].file else ():
                if (key := f"{place.name}.{name}") not in self._drop and ("value", key) not in lost:
                    fix = IN_ROLLBACK if self._is_rollback else _IF_UNUSED.format(name)
                    lost["value", key] = f"{_path_text(place, path)}{_UNUSED.format(name)}. {fix}"
        return lost

    def _lose(self, reason: str, name: str, path: list[Any], place: Place, text: str) -> None:
        if (reason, name or place.name) not in self._lost:
            self._lost[reason, name or place.name] = _path_text(place, path) + text

    def _check(self, path: list[Any], place: Place, written: dict[str, Any] | None = None) -> bool:
        """Records the problems of the last object of a path. Returns False if its parts do not matter.

        A first object takes all but its `written` attributes from the new code."""
        value = path[-1]
        if self._walks_parked and type(value) is Missing and value.recipe[0] == "missing" and package_in(place.name):
            self._lost.setdefault(("package", package_in(place.name)), f"{plain_name(_path_text(place, path))} is {value.what}")
        for reason, name, text in self._classes.problems_of(value):
            if reason == "class" and name in self._drop:
                self._merge.moved[id(value)] = (value, ABSENT)
                return False
            if reason == "class" and self._is_rollback and self._can_wait(path):
                reason = "parked"
            if written is None or reason != "value" or name:
                self._lose(reason, name, path, place, text)
        for name in self._classes.fields_to_compute(value) if written is None else ():
            self._to_compute.append((value, name, place.name, _path_text(place, path)))
        for field, text in self._classes.retyped.misfits_of(value, self._to_judge):
            if written is None or field in written:
                self._note_misfit(f"{type(value).__qualname__}.{field}", text, path, place)
        cached = cached_properties(value)
        names = attributes_of(value) if written is None and cached else written or ()
        self._check_cached(path, place, [name for name in names if cached.get(name, "") in self._merge.stale])
        return type(value) is not Missing or self._walks_parked

    def _check_cached(self, path: list[Any], place: Place, attributes: Iterable[str]) -> None:
        for attribute in attributes:
            name = f"{type(path[-1]).__qualname__}.{attribute}"
            if place.is_kept or name in self._reported or name in self._classes.keep:
                continue
            if is_immutable(attributes_of(path[-1])[attribute]):
                self._lose("changed", name, path, place, f".{attribute} {STALE}")
            else:
                self._reported.add(name)
                self.notes.append((name, f"keeps its object, which {STALE}. {AGAIN}"))

    def _to_judge(self, value: Any) -> Any:
        """What lacks its class is reported as that."""
        is_reported = type(value) is Missing or (is_stand_in(type(value)) and not self._is_rollback)
        return ABSENT if is_reported else self.final(value)

    def _note_misfit(self, name: str, text: str, path: list[Any], place: Place) -> None:
        if is_model(type(path[-1])):
            self._lose("value", name, path, place, text)
        elif name not in self._reported:
            self._reported.add(name)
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

    def final(self, value: Any) -> Any:
        """Returns what takes the place of a value. That is ABSENT if it is dropped."""
        return self._merge.moved[id(value)][1] if id(value) in self._merge.moved else value

    def redirect(self) -> None:
        """Changes all references to objects that have moved. Call it after `Merge.apply`."""
        for key, holder in self._holders.items():
            if key in self._merge.pairs:
                self._redirect(self._merge.pairs[key].theirs)
            if self.final(holder) is holder:
                self._redirect(holder)
        for iterator, state in self._positions:
            iterator.__setstate__(tuple(map(self.final, state)) if type(state) is tuple else self.final(state))
        for function, closure in self._functions:
            complete(function, closure, self.final)
        # Last, because the hashes of their arguments may depend on all else.
        write_all()

    def compute_fields(self) -> Losses:
        """Call it last, because `__init__` may read globals."""
        lost: Losses = {}
        for value, field, name, path in self._to_compute:
            if field not in attributes_of(value) and not compute(value, field, self._classes.old_assigned):
                lost.setdefault(("value", name), path + lacks_field(type(value), field))
        return lost

    def _redirect(self, holder: Any) -> None:
        for name, value in [*attributes_of(holder).items()]:
            if (new := self.final(value)) is not value:
                set_attribute(holder, name, None if new is ABSENT else new)
        if shapes[type(holder)].kind > OBJECT:
            self._redirect_items(holder)
        elif isinstance(holder, BaseException) and id(holder.args) in self._merge.moved:
            holder.args = self.final(holder.args)
        elif is_element(holder):
            holder[:] = [child for child in map(self.final, holder) if child is not ABSENT]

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


def _is_cursor(value: Any) -> bool:
    """Whether it is a built-in iterator, or a method such as `rows.__setitem__`. Neither can get another source."""
    cls = type(value)
    is_iterator = cls.__module__ in ("builtins", "itertools") and "__next__" in vars(cls)
    return (is_iterator or cls is MethodWrapperType) and "__reduce__" in vars(cls)


def _is_small(value: Any) -> bool:
    shape = shapes[type(value)]
    return shape.kind <= OBJECT or shape.base.__len__(value) <= _ITEMS_MAX


def _is_dict_of(holder: Any, value: Any) -> bool:
    return type(value) is dict and shapes[type(holder)].has_dict and dict_of(holder) is value


def _place_of(start: Place, path: list[Any], value: Any) -> Place:
    place = Place(start.name)
    place.path = _path_text(start, [*path, value])
    return place


def _path_text(place: Place, path: list[Any]) -> str:
    steps = [*_steps(path[:_STEPS_SHOWN])]
    return place.path + "".join(steps) + ("…" if len(path) > _STEPS_SHOWN else "")


def _steps(path: list[Any]) -> Iterator[str]:
    for at, (parent, child) in enumerate(zip(path, path[1:], strict=False)):
        kind = shapes[type(parent)].kind
        is_attributes = at > 0 and _is_dict_of(path[at - 1], parent)
        attributes = parent if is_attributes else {} if type(parent) is CellType else attributes_of(parent)
        names = (f".{name.removeprefix(ATTRIBUTE)}" for name, value in attributes.items() if value is child)
        if kind == MAPPING:
            keys = (f"[{key!r:.60}]" for key, value in dict.items(parent) if value is child)
        else:
            has_order = kind == SEQUENCE or isinstance(parent, tuple)
            keys = (f"[{at}]" for at, item in enumerate(items_of(parent) if has_order else ()) if item is child)
        yield next(chain(names, keys), "")
