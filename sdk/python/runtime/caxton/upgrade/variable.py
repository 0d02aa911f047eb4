"""A variable, with what it held after the top level.

It keeps each object with a list of its direct contents, and copies no object. Ordinary turns touch none of this.
"""

import sys
from collections.abc import Callable, Iterator
from enum import Enum
from operator import is_
from types import CellType
from typing import Any

from .files import constants, is_own
from .semaphores import SEMAPHORES, initial_counts
from .shapes import (
    ABSENT,
    ATOMS,
    COMPOSITE,
    FUNCTIONS,
    LEAF,
    MAPPING,
    REMADE,
    SEQUENCE,
    content_of,
    defaults_of,
    follow,
    is_buffer,
    set_attribute,
    shapes,
)

# References to an object that has one holder, while `Variable.remember` looks at it.
_REFERENCES_OF_ONE_HOLDER = 4
# A larger variable of a package is a table. It would take too much memory to record it.
PACKAGE_CONTENTS_MAX = 5000


class Variable:
    """A global, an attribute of a class or function (`Cart.made`), a variable of a closure (`next_id.count`), a default
    argument (`add.seen`), or the results of a cached function (`get_store.cache`).

    Those of packages have names such as `<lib.db>.rows`."""

    __slots__ = ("contents", "file", "holder", "initial", "key", "links", "name", "objects", "origin")

    def __init__(self, file: str, name: str, holder: Any, key: str) -> None:
        self.file = file
        self.name = name
        # A dict, a class or a cell.
        self.holder = holder
        self.key = key
        self.initial = self.get()
        # For a name that the file only imports: the variable that it copies, or ABSENT if a package has it.
        self.origin: Variable | None = None
        # The objects that this variable is the first to reach, and their contents in a row.
        self.objects: tuple[Any, ...] = ()
        self.contents: Any = ()
        # Earlier variables whose objects it reaches.
        self.links: tuple[Variable, ...] = ()

    @property
    def is_of_package(self) -> bool:
        return self.name.startswith("<")

    @property
    def package(self) -> str:
        return package_in(self.name)

    def get(self) -> Any:
        if type(self.holder) is not CellType:
            return (self.holder if type(self.holder) is dict else vars(self.holder)).get(self.key, ABSENT)
        try:
            return self.holder.cell_contents
        except ValueError:
            return ABSENT

    def put(self, value: Any) -> None:
        if value is self.get():
            return
        if type(self.holder) is not dict:
            delattr(self.holder, self.key) if value is ABSENT else setattr(self.holder, self.key, value)
        elif value is ABSENT:
            del self.holder[self.key]
        else:
            self.holder[self.key] = value

    def remember(self, homes: dict[int, "Variable"], content: Callable[[Any], list[Any]] = content_of) -> None:
        """Records the objects of the initial value that are not in `homes` yet."""
        objects, contents = [], []
        links: dict[Variable, None] = {}
        todo = [self.initial]
        while todo:
            value = todo.pop()
            kind = shapes[type(value)].kind
            if kind == REMADE:
                # Only its place tells which object of the new code this is.
                objects.append(value)
                contents.append(0)
                if isinstance(value, SEMAPHORES) and not self.is_of_package:
                    initial_counts[id(value)] = value, value._value
            is_nameless = type(value) in FUNCTIONS and not has_name(value)
            if (kind <= REMADE and not is_nameless) or value is ABSENT or id(value) in cells:
                continue
            if sys.getrefcount(value) > _REFERENCES_OF_ONE_HOLDER:
                if id(value) in homes:
                    links[homes[id(value)]] = None
                    continue
                homes[id(value)] = self
            elif kind < COMPOSITE and is_buffer(value):
                sole_buffers.add(id(value))
            parts = content(value)
            objects.append(value)
            contents.append(len(parts))
            contents += parts
            todo += [part for part in parts if type(part) not in ATOMS]
            del parts
            if len(contents) > PACKAGE_CONTENTS_MAX and self.is_of_package:
                raise MemoryError
        links.pop(self, None)
        self.objects, self.contents, self.links = tuple(objects), contents or (), tuple(links)

    def spans(self) -> Iterator[tuple[Any, int, int]]:
        """Yields each object with the start and the end of its part of `contents`."""
        end = 0
        for value in self.objects:
            start, end = end + 1, end + 1 + self.contents[end]
            yield value, start, end

    def changed_objects(self) -> Iterator[tuple[Any, list[Any]]]:
        """Yields the objects whose direct contents differ from the initial ones or count as written, with the initial ones."""
        for value, start, end in self.spans():
            before = list(self.contents[start:end])
            if before and shapes[type(value)].kind != COMPOSITE:
                now = content_of(value)
                is_written = id(value) in written_objects or id(value) in written_slots
                if is_written or len(now) != len(before) or not all(map(is_, now, before)):
                    yield value, before

    def forget(self, choices: dict[int, set[Any]]) -> None:
        """Makes slots count as changed. Takes their names, keys, members or indexes by the ids of their objects."""
        for value, start, end in self.spans():
            # A tuple or a lock has no slots. The items of a tuple may have no hash, and a lock has no contents.
            if choices.get(id(value)):
                kind, count = shapes[type(value)].kind, self.contents[start]
                items_at = start + 1 + 2 * count
                items = self.contents[items_at:end]
                keys = items[: len(items) // 2] if kind == MAPPING else range(len(items)) if kind == SEQUENCE else items
                for names, last in ((self.contents[start + 1 : start + 1 + count], items_at), (keys, end)):
                    for at, name in enumerate(names, last - len(names)):
                        if name in choices[id(value)]:
                            is_item = kind == SEQUENCE and at >= items_at
                            self.contents[at] = as_assigned(self.contents[at]) if is_item else ABSENT

    def forget_computed(self) -> bool:
        """Makes all fields count as changed whose values the code does not spell out, such as ids. False if that fails."""
        for value, start, at in self.spans():
            kind = shapes[type(value)].kind
            count = self.contents[start] if start < at else 0
            items = start + 1 + 2 * count
            keys = range(items, (items + at) // 2 if kind == MAPPING else items if kind == SEQUENCE else at)
            for position in range(start + 1 + count, at):
                part = self.contents[position]
                if shapes[type(part)].kind == LEAF and not isinstance(part, Enum) and hash(part) not in constants:
                    if position in keys:
                        return False
                    self.contents[position] = ABSENT
        return bool(self.objects)


class DefaultArgument(Variable):
    __slots__ = ("_function",)

    def __init__(self, file: str, name: str, function: Any, key: str) -> None:
        super().__init__(file, name, defaults_of(function), key)
        self._function = function

    def put(self, value: Any) -> None:
        super().put(value)
        if value is not ABSENT:
            set_attribute(self._function, self.key, value)


# The variables of closures, by the ids of their cells.
cells: dict[int, Variable] = {}
# The first values that handlers have assigned to their variables, whose `initial` is ABSENT for that reason.
idle: dict[Variable, Any] = {}
# Ids of the buffers, reordered dicts and parts of packages' objects that count as written, even with their first contents.
# `Variable.forget` would discard first values, which the merge needs to refuse an edit of such an object.
written_objects: set[int] = set()
# The same for single slots in the parts of packages' objects: their names, keys or members, by the ids of the parts.
# Each has True if it is data, and False for an attribute that only the package's own code has reset.
written_slots: dict[int, dict[Any, bool]] = {}
# Ids of the buffers that only one place referred to after the top level.
sole_buffers: set[int] = set()
# Ids of the functions and classes whose variables are recorded.
visited: set[int] = set()


def as_assigned(first: Any) -> Any:
    """Returns what stands for a first item of a list that a handler has assigned. The merge needs its value to name an edit."""
    return first if is_assigned(first) or first is ABSENT else (ABSENT, first)


def is_assigned(item: Any) -> bool:
    return type(item) is tuple and len(item) == 2 and item[0] is ABSENT


def package_in(name: str) -> str:
    """Takes the name of a variable. Returns "" for one of the author."""
    return name[1:].partition(">")[0].partition(".")[0] if name.startswith("<") else ""


def plain_name(path: str) -> str:
    """Takes a path that begins with the variable of a package. Returns it as the author would write it."""
    return path[1:].replace(">", "", 1)


def has_name(function: Any) -> bool:
    """Whether a name leads to the function, and not only a place in some value."""
    module = sys.modules.get(getattr(function, "__module__", ""))
    top, _, rest = getattr(function, "__qualname__", "").partition(".")
    if id(function) in visited or "<" in rest:
        return id(function) in visited
    start, (path, _, name) = getattr(module, "__dict__", {}).get(top), rest.rpartition(".")
    owner = follow(start, path)
    # Looking up a descriptor of the author would run their code.
    return not (isinstance(owner, type) and is_own(type(vars(owner).get(name)))) and follow(owner, name) is function
