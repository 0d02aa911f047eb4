"""Remembers what the variables held after the top level, so that an upgrade can tell what the actor has changed.

It keeps each object with a list of its direct contents, and copies no object. Ordinary turns touch none of this.
"""

import gc
import sys
from collections.abc import Callable, Iterable, Iterator
from contextlib import suppress
from enum import Enum, EnumType
from itertools import chain
from operator import is_
from types import CellType, FunctionType, ModuleType
from typing import Any

from .files import File, assigned, constants, files, is_own, is_standard
from .own import OWN
from .packages import is_unknown_package
from .results import CACHED, results_of
from .shapes import (
    ABSENT,
    ATOMS,
    COMPOSITE,
    LEAF,
    MAPPING,
    NAMED,
    OBJECT,
    REMADE,
    SEQUENCE,
    attributes_of,
    content_of,
    defaults_of,
    follow,
    is_app,
    shapes,
)

# References to an object that has one holder, while `Variable.remember` looks at it.
_REFERENCES_OF_ONE_HOLDER = 4
# Attributes of a web application that are not carried as a whole, even if the author assigns them.
_APP_ATTRIBUTES = ("state", "openapi_schema")
_LIBRARY_ATTRIBUTES = ("_abc_impl", "_is_protocol", "_is_runtime_protocol", "_fields", "_field_defaults")
# A larger variable of a package is a table. It would take too much memory to record it.
_PACKAGE_CONTENTS_MAX = 5000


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
            is_nameless = type(value) is FunctionType and not has_name(value)
            if (kind <= REMADE and not is_nameless) or value is ABSENT or id(value) in cells:
                continue
            if sys.getrefcount(value) > _REFERENCES_OF_ONE_HOLDER:
                if id(value) in homes:
                    links[homes[id(value)]] = None
                    continue
                homes[id(value)] = self
            parts = content(value)
            objects.append(value)
            contents.append(len(parts))
            contents += parts
            todo += [part for part in parts if type(part) not in ATOMS]
            del parts
            if len(contents) > _PACKAGE_CONTENTS_MAX and self.is_of_package:
                raise MemoryError
        links.pop(self, None)
        self.objects, self.contents, self.links = tuple(objects), contents or (), tuple(links)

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
        """Makes fields count as changed. Takes their names or keys by the ids of their objects, and 0 for a whole list."""
        at = 0
        for value in self.objects:
            start, at = at + 1, at + 1 + self.contents[at]
            if id(value) in choices:
                count = self.contents[start]
                entries = start + 1 + 2 * count
                if shapes[type(value)].kind == SEQUENCE and 0 in choices[id(value)]:
                    self.contents[entries] = ABSENT
                    continue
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
# The variables of the packages that the top level has imported, except those that are known to have only caches.
of_packages: list[Variable] = []
# The function of each variable with cached results. The variable has a dict, which only an upgrade updates.
caches: dict[Variable, Any] = {}
# The variables of closures, by the ids of their cells.
cells: dict[int, Variable] = {}
# Variables of other versions, which a rollback keeps for later.
parked: list[Variable] = []
# Variables whose initial values come from random numbers or the clock, so that they count as changed.
by_chance: set[Variable] = set()
# Objects of packages that were made with random numbers. They count as such once the actor has changed them.
drawn: set[Variable] = set()
# The modules, classes and functions that have variables: file, start of the variables' names, and holder.
namespaces: list[tuple[str, str, Any]] = []
# Ids of the functions and classes whose variables are recorded.
_visited: set[int] = set()
is_started = False
_migrations: Any = ABSENT


def start(migrations: Any) -> None:
    """Takes the list of migrations, which is code and no variable, or ABSENT."""
    global is_started, _migrations
    is_started = True
    _migrations = migrations
    homes = _record(files.values())
    _record_packages(homes)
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


def has_name(function: FunctionType) -> bool:
    """Whether a name leads to the function, and not only a place in some value."""
    module = sys.modules.get(function.__module__)
    top, _, rest = function.__qualname__.partition(".")
    return id(function) in _visited or ("<" not in rest and follow(getattr(module, "__dict__", {}).get(top), rest) is function)


def _is_special(name: Any) -> bool:
    return type(name) is not str or (name.startswith("__") and name.endswith("__"))


def _record(new_files: Iterable[File]) -> dict[int, Variable]:
    homes: dict[int, Variable] = {}
    first = len(variables)
    for file in new_files:
        _add_globals(file)
    for variable in variables[first:]:
        if variable.origin is not None:
            continue
        try:
            variable.remember(homes)
            if variable in by_chance and not files[variable.file].by_chance[variable.name] and variable.forget_computed():
                by_chance.remove(variable)
        except Exception:
            # Such as for lack of memory. The program must run anyway, and the variable then counts as changed.
            variable.initial = ABSENT
    return homes


def _record_packages(homes: dict[int, Variable]) -> None:
    """Leaves out what it can't record. The check of an upgrade reports a change of that."""
    found: list[Variable] = []
    for name, module in [*sys.modules.items()]:
        if type(module) is not ModuleType or not is_unknown_package(name) or vars(module).get("__file__") in OWN:
            continue
        values = vars(module)
        namespaces.append(("", f"<{name}>.", values))
        for key in data_names(values):
            # A lazy object may do anything when it is asked for an attribute.
            with suppress(Exception):
                cls = type(values[key])
                if shapes[cls].kind != NAMED:
                    found.append(Variable("", f"<{name}>.{key}", values, key))
                elif (cls in (FunctionType, CACHED) or issubclass(cls, type)) and values[key].__module__ == name:
                    _add_inner("", f"<{name}>.{key}", values[key], found)
    for variable in found:
        try:
            if type(variable.initial) is not tuple or gc.is_tracked(variable.initial):
                variable.remember(homes, _package_content)
        except Exception:
            variable.objects = ()
        of_packages.append(variable)


def _package_content(value: Any) -> list[Any]:
    if value is sys.modules or (type(value) is dict and "__spec__" in value):
        raise TypeError("it leads to the variables of other modules")
    shape = shapes[type(value)]
    if shape.kind >= MAPPING and shape.base.__len__(value) > _PACKAGE_CONTENTS_MAX:
        raise MemoryError
    return content_of(value)


def _add_globals(file: File) -> None:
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
        elif name in file.by_chance and shapes[cls].package:
            drawn.add(variable)
        _add_inner(file.path, name, variable.initial, variables)


def _add_inner(file: str, name: str, definition: Any, found: list[Variable]) -> None:
    """Adds the variables of a class, a function or a web application. `file` is "" for those of a package."""
    if id(definition) in _visited:
        return
    inner: list[Variable] = []
    if issubclass(type(definition), type):
        is_wanted = is_own(definition) if file else name.startswith(f"<{definition.__module__}>")
        if is_wanted and not isinstance(definition, EnumType):
            _visited.add(id(definition))
            namespaces.append((file, f"{name}.", definition))
            inner = [Variable(file, f"{name}.{key}", definition, key) for key in data_names(definition)]
            for key, method in vars(definition).items():
                if hasattr(type(method), "__get__") or _is_special(key):
                    _add_inner(file, f"{name}.{key}", method, found)
    elif type(definition) is FunctionType and _is_recorded(definition, file):
        _visited.add(id(definition))
        inner = _function_variables(file, name, definition)
    elif is_app(type(definition)):
        _visited.add(id(definition))
        values = attributes_of(definition)
        inner = [Variable(file, f"{name}.{key}", values, key) for key in values if key in assigned and key not in _APP_ATTRIBUTES]
        state = getattr(values.get("state"), "_state", None)
        if type(state) is dict:
            namespaces.append((file, f"{name}.state.", state))
            inner += [Variable(file, f"{name}.state.{key}", state, key) for key in data_names(state)]
        if is_app(type(values.get("app"))):
            # Middleware has wrapped the application.
            _add_inner(file, name, values["app"], found)
    elif shapes[type(definition)].kind == NAMED and not issubclass(type(definition), ModuleType):
        if type(definition) is CACHED:
            _visited.add(id(definition))
            inner = [Variable(file, f"{name}.cache", {"cache": results_of(definition)}, "cache")]
            caches[inner[0]] = definition
        elif file and is_unknown_package(type(definition).__module__) and shapes[type(definition)].has_dict:
            # A decorator that is an object.
            _visited.add(id(definition))
            values = object.__getattribute__(definition, "__dict__")
            inner = [Variable(file, f"{name}.{key}", values, key) for key in data_names(values)]
        _add_inner(file, name, _wrapped_by(definition), found)
    found.extend(inner)
    for variable in inner:
        _add_inner(file, variable.name, variable.initial, found)


def _wrapped_by(wrapper: Any) -> Any:
    """Runs no `__getattr__`."""
    try:
        return object.__getattribute__(wrapper, "__wrapped__")
    except AttributeError:
        return None


def _is_recorded(function: FunctionType, file: str) -> bool:
    """A decorator of a package counts, because it may keep data in its closure. Most of its other functions have no state."""
    if function.__code__.co_filename in OWN:
        return bool(file)
    is_nested = "<locals>" in function.__code__.co_qualname
    has_defaults = not file and any(shapes[type(value)].kind > OBJECT for value in defaults_of(function).values())
    return (is_nested or has_defaults) and is_unknown_package(function.__globals__.get("__name__"))


def _function_variables(file: str, name: str, function: FunctionType) -> list[Variable]:
    values = vars(function)
    namespaces.append((file, f"{name}.", values))
    found = {key: Variable(file, f"{name}.{key}", values, key) for key in data_names(values)}
    others = [(key, {key: value}, key) for key, value in defaults_of(function).items() if shapes[type(value)].kind > REMADE] + [
        (key, cell, "cell_contents")
        for key, cell in zip(function.__code__.co_freevars, function.__closure__ or (), strict=True)
        if id(cell) not in cells and key != "__class__"
    ]
    for key, holder, slot in others:
        # An attribute may have the name of a captured variable.
        key += "_" * (key in found)
        found[key] = Variable(file, f"{name}.{key}", holder, slot)
        if type(holder) is CellType:
            cells[id(holder)] = found[key]
    return [*found.values()]


def current_variables() -> list[Variable]:
    """Returns all variables, also those that the actor has made by assigning them. Call it only in an export."""
    for variable, cached in caches.items():
        results = results_of(cached)
        if results.keys() != variable.initial.keys() or any(results[key] is not variable.initial[key] for key in results):
            variable.initial.clear()
            variable.initial.update(results)
    known = {(id(one.holder), one.key) for one in chain(variables, of_packages)}
    made = [
        Variable(file, prefix + key, holder, key)
        for file, prefix, holder in namespaces
        for key in data_names(holder)
        if (id(holder), key) not in known
    ]
    # The functions and classes in the modules of packages are not recorded.
    made = [one for one in made if one.file or shapes[type(one.initial)].kind != NAMED]
    for variable in made:
        variable.initial = ABSENT
    return list(chain(variables, made, parked, of_packages))
