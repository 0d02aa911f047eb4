"""Finds the variable of the new code that gets the value of an old one."""

from collections import Counter
from typing import Any

from . import initial
from .files import assigned, code_lists, files, rebound_by
from .inner import is_of_member, namespaces, wrapper_labels
from .shapes import ABSENT, MAPPING, OBJECT, fields_in, set_attribute, shapes
from .variable import Variable


def names_of(variables: list[tuple[str, str, bool]]) -> list[str]:
    """Takes file, name and whether the file only imports it. A name has its file in front if it would be ambiguous."""
    declared = Counter(name for _, name, is_imported in variables if not is_imported)
    everywhere = Counter(name for _, name, _ in variables)
    return [
        name if (everywhere if is_imported else declared)[name] == 1 else f"{file}:{name}"
        for file, name, is_imported in variables
    ]


def field_in(holder: Any, name: str) -> Any:
    """Returns ABSENT unless this is a dict with the key, or an object with the attribute that no package has made."""
    shape = shapes[type(holder)]
    if shape.package or shape.is_definition or shape.kind not in (MAPPING, OBJECT):
        return ABSENT
    return dict.get(fields_in(holder), name, ABSENT)


def is_made_on_demand(name: str) -> bool:
    """Takes the variable of a package. Returns whether a function of its module assigns it with `global`."""
    module, _, key = name[1:].partition(">.")
    return any(key in rebound_by(code) for code in code_lists.get(module, ()) if key in code.co_names)


class Field(Variable):
    """A field of a first object, to which `rename` moves a variable."""

    __slots__ = ()

    def get(self) -> Any:
        return field_in(self.holder, self.key)

    def put(self, value: Any) -> None:
        if shapes[type(self.holder)].kind != MAPPING:
            set_attribute(self.holder, self.key, value)
        elif value is ABSENT:
            shapes[type(self.holder)].base.__delitem__(self.holder, self.key)
        else:
            shapes[type(self.holder)].base.__setitem__(self.holder, self.key, value)


class Targets:
    def __init__(self) -> None:
        self._by_name: dict[str, list[Variable]] = {}
        for variable in (*initial.variables, *initial.of_packages):
            self._by_name.setdefault(variable.name, []).append(variable)
        self.used: dict[Variable, str] = {}
        self._by_label = {label: variable for variable, label in wrapper_labels().items()}

    def of_wrapper(self, key: str, label: str) -> Variable | None:
        """Finds a variable of a decorator, wherever that now is among the decorators of its function."""
        return self._use(key, [self._by_label[label]] if label in self._by_label else [])

    def exact(self, key: str, file: str, name: str, is_imported: bool) -> Variable | None:
        """Finds a variable that has stayed in its file."""
        found = [one for one in self._by_name.get(name, ()) if one.file == file and (is_imported or one.origin is None)]
        return self._use(key, found)

    def moved(self, key: str, file: str, name: str, was_declared: bool) -> Variable | None:
        """Finds a variable in another file, or one that exists only after a function has assigned it."""
        named = [one for one in self._by_name.get(name, ()) if one not in self.used]
        # A file that imports the name says where it has moved to.
        origins = [one.origin for one in named if one.file == file and one.origin not in (None, ABSENT)]
        declared = [one for one in origins if one is not None and one not in self.used]
        declared = declared or [one for one in named if one.origin is None]
        # A file may have gained or lost outer folders.
        declared = [one for one in declared if one.file.endswith(f"/{file}") or file.endswith(f"/{one.file}")] or declared
        return self._use(key, declared or [one for one in named if one.file == file] or _unassigned(file, name, was_declared))

    def field(self, key: str, name: str) -> Variable | None:
        owner, _, field = name.rpartition(".")
        owners = [one for one in self._by_name.get(owner, ()) if one.origin is None and field_in(one.get(), field) is not ABSENT]
        return self._use(key, [Field(one.file, name, one.get(), field) for one in owners])

    def _use(self, key: str, found: list[Variable]) -> Variable | None:
        if len(found) != 1 or found[0] in self.used:
            return None
        self.used[found[0]] = key
        return found[0]


def _unassigned(file: str, name: str, was_declared: bool) -> list[Variable]:
    """`other.total = …` may assign a global. If the top level no longer declares that, it more likely has become a field."""
    prefix, dot, key = name.rpartition(".")
    found = [
        Variable(path, name, holder, key)
        for path, start, holder in namespaces
        if start == prefix + dot
        and (
            key in assigned or not path or is_of_member(holder)
            if dot
            else key in files[path].rebound or (path == file and key in assigned and not was_declared)
        )
    ]
    found = [one for one in found if one.initial is ABSENT]
    return [one for one in found if one.file == file] or found
