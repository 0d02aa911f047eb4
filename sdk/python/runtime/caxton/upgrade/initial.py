"""Remembers what the variables held after the top level, so that an upgrade can tell what the actor has changed."""

import gc
import sys
from collections.abc import Iterable, Iterator
from contextlib import contextmanager, suppress
from types import FunctionType, ModuleType
from typing import Any

from . import environment
from .assignments import watch
from .files import File, constants, files, is_own, is_standard
from .inner import add_inner, attached_to_loggers, data_names, ignored, namespaces, unlisted, wrapped_by
from .own import OWN
from .packages import caches_in, is_unknown_package
from .results import CACHED, read_all
from .shapes import (
    ABSENT,
    LEAF,
    MAPPING,
    NAMED,
    REMADE,
    content_of,
    shapes,
)
from .variable import PACKAGE_CONTENTS_MAX, Variable

# In the order of their definitions.
variables: list[Variable] = []
# The variables of the packages that the top level has imported, except those that are known to have only caches.
of_packages: list[Variable] = []
# Variables that this version lacks and a later one may have. Those from a rollback have the `checksum` of their version.
# An ordinary upgrade adds only idle and deleted ones and those of packages, with None.
parked: dict[Variable, int | None] = {}
# The parked variables of packages with `Old.is_declared`.
parked_declared: list[Variable] = []
# The modules of the files that this version lacks and parked data comes from, by path. A version that has one imports it.
parked_files: dict[str, str] = {}
# Identifies the code that the top level has run.
checksum = 0
# Variables whose initial values come from random numbers or the clock, so that they count as changed.
by_chance: set[Variable] = set()
# Objects of packages that were made with random numbers. They count as such once the actor has changed them.
drawn: set[Variable] = set()
# The modules of packages that handlers have imported, and those of them whose variables are not recorded yet.
late_modules: list[str] = []
_importing: list[str] = []
# The paths of the data files that the program has opened, in this version or an earlier one.
opened_files: set[str] = set()
# The first values that count as written only because migrations have assigned them, by their paths.
assumed: dict[str, Any] = {}
is_started = False
# The module `startup.record`, if the program has a web application. Other programs lack it in their memory.
startup: Any = None


def start(migrations: Any) -> None:
    """Takes the list of migrations, which is code and no variable, or ABSENT."""
    global is_started, checksum
    is_started = True
    checksum = hash(tuple(file.checksum for file in files.values()))
    ignored.append(migrations)
    homes = _record(files.values())
    attached = attached_to_loggers(homes)
    variables.extend(attached)
    _remember(attached, homes)
    _record_packages([*sys.modules], homes)
    environment.watch()
    constants.clear()


def add_late(file: File) -> None:
    """Records a file that a handler imports."""
    if is_started:
        _record([file])


@contextmanager
def importing(name: str) -> Iterator[None]:
    """Surrounds the top level of a package's module. If a handler imports it, its variables are recorded afterwards."""
    is_late = is_started and is_unknown_package(name)
    is_outermost = not _importing
    _importing.extend([name] * is_late)
    try:
        yield
    except BaseException:
        # Python forgets the module only after this. An upgrade must not import it again.
        _importing[:] = [one for one in _importing if not f"{one}.".startswith(f"{name}.")]
        raise
    finally:
        if is_late and is_outermost:
            names = [one for one in _importing if one in sys.modules]
            _importing.clear()
            late_modules.extend(names)
            # Most actors never need this module in their memory.
            from .unrecorded import watch_unrecorded

            homes: dict[int, Variable] = {}
            watch_unrecorded(names, _record_packages(names, homes), homes, _package_content)


def _record(new_files: Iterable[File]) -> dict[int, Variable]:
    homes: dict[int, Variable] = {}
    first = len(variables)
    for file in new_files:
        _add_globals(file)
        _add_module_attributes(file)
    _remember(variables[first:], homes)
    return homes


def _remember(new: list[Variable], homes: dict[int, Variable]) -> None:
    for variable in new:
        if variable.origin is not None:
            continue
        try:
            variable.remember(homes)
            if variable in by_chance and not files[variable.file].by_chance[variable.name] and variable.forget_computed():
                by_chance.remove(variable)
        except Exception:
            # Such as for lack of memory. The program must run anyway, and the variable then counts as changed.
            variable.initial = ABSENT
    try:
        watch(new)
    except MemoryError:
        for variable in new:
            variable.initial = variable.initial if shapes[type(variable.initial)].kind == NAMED else ABSENT


def _record_packages(names: list[str], homes: dict[int, Variable]) -> list[Variable]:
    """Returns the variables that are too large to record. The check of an upgrade reports a change of what is left out."""
    found: list[Variable] = []
    too_large: list[Variable] = []
    for name in names:
        module = sys.modules.get(name)
        if type(module) is not ModuleType or not is_unknown_package(name) or vars(module).get("__file__") in OWN:
            continue
        values = vars(module)
        namespaces.append(("", f"<{name}>.", values))
        ignored.extend(caches_in(name, values))
        for key in data_names(values):
            # A lazy object may do anything when it is asked for an attribute.
            with suppress(Exception):
                cls = type(values[key])
                is_plain = cls is FunctionType and not _is_decorated(values[key])
                if shapes[cls].kind != NAMED:
                    found.append(Variable("", f"<{name}>.{key}", values, key))
                elif (cls is CACHED or is_plain or issubclass(cls, type)) and values[key].__module__ == name:
                    add_inner("", f"<{name}>.{key}", values[key], found)
    for variable in found:
        try:
            is_constant = type(variable.initial) is tuple and not gc.is_tracked(variable.initial)
            if not is_constant and not _is_decorated(variable.initial):
                variable.remember(homes, _package_content)
        except MemoryError:
            too_large.append(variable)
        except Exception:
            variable.objects = ()
        of_packages.append(variable)
    return too_large


def _is_decorated(value: Any) -> bool:
    """A package may have thousands of such functions, whose contents would take too much memory."""
    return callable(value) and wrapped_by(value) is not None


def _package_content(value: Any) -> list[Any]:
    if value is sys.modules or (type(value) is dict and "__spec__" in value):
        raise TypeError("it leads to the variables of other modules")
    shape = shapes[type(value)]
    if shape.kind >= MAPPING and shape.base.__len__(value) > PACKAGE_CONTENTS_MAX:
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
        add_inner(file.path, name, variable.initial, variables)


def _add_module_attributes(file: File) -> None:
    """Adds the data that the author keeps in standard modules, as in `sys.visits = 0`."""
    for name, key in file.patched:
        module = vars(file.module).get(name)
        if type(module) is ModuleType and is_standard(module.__name__) and vars(module).get("__file__") not in OWN:
            variable = Variable(file.path, f"{module.__name__}.{key}", vars(module), key)
            is_setting = variable.name.startswith(("sys.std", "sys.path")) or shapes[type(variable.initial)].kind in (
                NAMED,
                REMADE,
            )
            if not is_setting and not callable(variable.initial) and all(one.name != variable.name for one in variables):
                variables.append(variable)


def current_variables() -> list[Variable]:
    """Returns the variables to show to the author, and runs no code of the program. sdk/python/script/connect.py calls it."""
    return [one for one in (*own_variables(), *parked) if one not in unlisted]


def own_variables() -> list[Variable]:
    return [*variables, *_made(variables, is_of_author=True)]


def variables_to_export() -> list[Variable]:
    read_all()
    return all_variables()


def all_variables() -> list[Variable]:
    # The functions and classes in the modules of packages are not recorded.
    of_handlers = [one for one in _made(of_packages, is_of_author=False) if shapes[type(one.get())].kind != NAMED]
    return [*own_variables(), *parked, *of_packages, *of_handlers]


def _made(recorded: list[Variable], is_of_author: bool) -> list[Variable]:
    """Returns the variables that the actor has made by assigning them."""
    known = {(id(one.holder), one.key) for one in recorded}
    made = [
        Variable(file, prefix + key, holder, key)
        for file, prefix, holder in namespaces
        if bool(file) == is_of_author
        for key in data_names(holder)
        if (id(holder), key) not in known
    ]
    for variable in made:
        variable.initial = ABSENT
    return made
