"""Remembers what the variables held after the top level, so that an upgrade can tell what the actor has changed.

It keeps each object with a list of its direct contents, and copies no object. Ordinary turns touch none of this.
"""

import sys
from collections.abc import Callable, Iterable, Iterator
from enum import Enum, EnumType
from itertools import chain
from operator import is_
from types import CellType, FunctionType, ModuleType
from typing import Any

from .files import File, assigned, constants, files, is_own, is_standard
from .own import OWN
from .shapes import ABSENT, ATOMS, COMPOSITE, LEAF, MAPPING, NAMED, REMADE, SEQUENCE, attributes_of, content_of, is_app, shapes

# References to an object that has one holder, while `Variable.remember` looks at it.
_REFERENCES_OF_ONE_HOLDER = 4
# Attributes of a web application that are not carried as a whole, even if the author assigns them.
_APP_ATTRIBUTES = ("state", "openapi_schema")
_LIBRARY_ATTRIBUTES = ("_abc_impl", "_is_protocol", "_is_runtime_protocol", "_fields", "_field_defaults")


class Variable:
    """A global, an attribute of a class or function (`Cart.made`), or a variable of a closure (`next_id.count`)."""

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

    def remember(self, homes: dict[int, "Variable"], content: Callable[[Any], list[Any]] = content_of) -> list[FunctionType]:
        """Records the objects of the initial value that are not in `homes` yet. Returns the functions that it has met."""
        objects, contents, functions = [], [], []
        links: dict[Variable, None] = {}
        todo = [self.initial]
        while todo:
            value = todo.pop()
            kind = shapes[type(value)].kind
            if type(value) is FunctionType:
                functions.append(value)
            if kind <= REMADE or value is ABSENT:
                # Only their places tell which objects of the new code these are.
                if kind == REMADE or (type(value) is FunctionType and "<" in value.__qualname__):
                    objects.append(value)
                    contents.append(0)
                continue
            if sys.getrefcount(value) > _REFERENCES_OF_ONE_HOLDER:
                if id(value) in homes:
                    links[homes[id(value)]] = None
                    continue
                homes[id(value)] = self
                captured.add(id(value))
            parts = content(value)
            objects.append(value)
            contents.append(len(parts))
            contents += parts
            todo += [part for part in parts if type(part) not in ATOMS]
            del parts
        links.pop(self, None)
        self.objects, self.contents, self.links = tuple(objects), contents or (), tuple(links)
        return functions

    def changed_objects(self) -> Iterator[tuple[Any, list[Any]]]:
        """Yields the objects whose direct contents differ from the initial ones, with the initial ones."""
        at = 0
        for value in self.objects:
            end = at + 1 + self.contents[at]
            before, at = list(self.contents[at + 1 : end]), end
            if before and shapes[type(value)].kind != COMPOSITE:
                now = content_of(value)
                if len(now) != len(before) or not all(map(is_, now, before)):
                    yield value, before

    def forget(self, choices: dict[int, set[Any]]) -> None:
        """Makes fields count as changed. Takes their names or keys by the ids of their objects."""
        at = 0
        for value in self.objects:
            start, at = at + 1, at + 1 + self.contents[at]
            if id(value) in choices:
                count = self.contents[start]
                entries = start + 1 + 2 * count
                for first, length in ((start + 1, count), (entries, (at - entries) // 2)):
                    for key_at in range(first, first + length):
                        if self.contents[key_at] in choices[id(value)]:
                            self.contents[key_at + length] = ABSENT

    def forget_computed(self) -> bool:
        """Makes all fields count as changed whose values the code does not spell out, such as ids. False if that fails."""
        at = 0
        for value in self.objects:
            start, at = at + 1, at + 1 + self.contents[at]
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


# In the order of their definitions.
variables: list[Variable] = []
# Closures and default arguments that no name leads to. An upgrade can only report that it has not carried them.
watched: list[Variable] = []
# Variables of other versions, which a rollback keeps for later.
parked: list[Variable] = []
# Variables whose initial values come from random numbers or the clock, so that they count as changed.
by_chance: set[Variable] = set()
# The modules, classes and functions that have variables: file, start of the variables' names, and holder.
namespaces: list[tuple[str, str, Any]] = []
# Ids of the initial objects that have several holders.
captured: set[int] = set()
is_started = False
_migrations: Any = ABSENT


def start(migrations: Any) -> None:
    """Takes the list of migrations, which is code and no variable, or ABSENT."""
    global is_started, _migrations
    is_started = True
    _migrations = migrations
    _record(files.values())
    constants.clear()


def add_late(file: File) -> None:
    """Records a file that a handler imports."""
    if is_started:
        _record([file])


def data_names(holder: Any) -> list[str]:
    """Returns the names in a namespace that can be variables."""
    if type(holder) is dict:
        return [
            name
            for name, value in holder.items()
            if not _is_special(name) and type(value) is not ModuleType and value is not _migrations
        ]
    return [
        name
        for name, value in vars(holder).items()
        if not _is_special(name) and name not in _LIBRARY_ATTRIBUTES and not hasattr(type(value), "__get__")
    ]


def _is_special(name: Any) -> bool:
    return type(name) is not str or (name.startswith("__") and name.endswith("__"))


def _record(new_files: Iterable[File]) -> None:
    homes: dict[int, Variable] = {}
    visited: set[int] = set()
    first = len(variables)
    for file in new_files:
        _add_globals(file, visited)
    functions: list[tuple[Variable, FunctionType]] = []
    for variable in variables[first:]:
        if variable.origin is not None:
            continue
        try:
            functions += [(variable, function) for function in variable.remember(homes)]
            if variable in by_chance and not files[variable.file].by_chance[variable.name] and variable.forget_computed():
                by_chance.remove(variable)
        except Exception:
            # Such as for lack of memory. The program must run anyway, and the variable then counts as changed.
            variable.initial = ABSENT
    for owner, function in functions:
        if function.__code__.co_filename in OWN:
            holders = [cell for cell in function.__closure__ or () if id(cell) not in visited]
            visited.update(map(id, holders))
            defaults = (*(function.__defaults__ or ()), *(function.__kwdefaults__ or {}).values())
            holders += [CellType(value) for value in defaults if shapes[type(value)].kind > COMPOSITE]
            for holder in holders:
                watched.append(Variable(owner.file, owner.name, holder, "cell_contents"))
                functions += [(owner, inner) for inner in watched[-1].remember(homes) if inner is not function]


def _add_globals(file: File, visited: set[int]) -> None:
    values = vars(file.module)
    names = dict.fromkeys(data_names(values))
    namespaces.append((file.path, "", values))
    earlier = {(one.file, one.name): one for one in variables}
    for name in {**{name: None for name in file.declared if name in names}, **names}:
        variable = Variable(file.path, name, values, name)
        variables.append(variable)
        if name not in file.declared:
            sources = file.sources.get(name) or file.sources.get("*", ())
            paths = [path for path, other in files.items() if other.module.__name__.endswith(sources)]
            found = (earlier.get((path, file.imported.get(name, name))) for path in paths)
            origin = next((one.origin or one for one in found if one and one.initial is variable.initial), None)
            if origin is not None or (name in file.imported and name not in file.rebound):
                variable.origin = origin or ABSENT
                variable.links = (origin,) if origin and origin is not ABSENT else ()
                continue
        cls = type(variable.initial)
        kind = shapes[cls].kind
        is_data = kind not in (NAMED, REMADE) and (is_own(cls) or is_standard(cls.__module__))
        if name in file.by_chance and (kind == LEAF or is_data):
            by_chance.add(variable)
        _add_inner(file.path, name, variable.initial, visited)


def _add_inner(file: str, name: str, definition: Any, visited: set[int]) -> None:
    """Adds the variables of a class, a function or a web application."""
    if id(definition) in visited:
        return
    inner: list[Variable] = []
    if issubclass(type(definition), type) and is_own(definition) and not isinstance(definition, EnumType):
        visited.add(id(definition))
        namespaces.append((file, f"{name}.", definition))
        inner = [Variable(file, f"{name}.{key}", definition, key) for key in data_names(definition)]
        for key, method in vars(definition).items():
            _add_inner(file, f"{name}.{key}", method, visited)
    elif type(definition) is FunctionType and definition.__code__.co_filename in OWN:
        visited.add(id(definition))
        values = vars(definition)
        namespaces.append((file, f"{name}.", values))
        inner = [Variable(file, f"{name}.{key}", values, key) for key in data_names(values)]
        for key, cell in zip(definition.__code__.co_freevars, definition.__closure__ or (), strict=True):
            if id(cell) not in visited and key != "__class__":
                visited.add(id(cell))
                inner.append(Variable(file, f"{name}.{key}", cell, "cell_contents"))
    elif is_app(type(definition)):
        visited.add(id(definition))
        values = attributes_of(definition)
        inner = [Variable(file, f"{name}.{key}", values, key) for key in values if key in assigned and key not in _APP_ATTRIBUTES]
        state = getattr(values.get("state"), "_state", None)
        if type(state) is dict:
            namespaces.append((file, f"{name}.state.", state))
            inner += [Variable(file, f"{name}.state.{key}", state, key) for key in data_names(state)]
        if is_app(type(values.get("app"))):
            # Middleware has wrapped the application.
            _add_inner(file, name, values["app"], visited)
    elif shapes[type(definition)].kind == NAMED and not isinstance(definition, (type, ModuleType)):
        _add_inner(file, name, getattr(definition, "__wrapped__", None), visited)
    variables.extend(inner)
    for variable in inner:
        _add_inner(file, variable.name, variable.initial, visited)


def current_variables() -> list[Variable]:
    """Returns all variables, also those that the actor has made by assigning them."""
    known = {(id(one.holder), one.key) for one in variables}
    made = [
        Variable(file, prefix + key, holder, key)
        for file, prefix, holder in namespaces
        for key in data_names(holder)
        if (id(holder), key) not in known
    ]
    for variable in made:
        variable.initial = ABSENT
    return list(chain(variables, made, parked))
