"""Finds edits after which data arrives whole, but where the new code would not find it."""

from collections.abc import Container, Iterable, Iterator

from . import initial
from .fields import OPTIONAL, fields_of
from .files import is_own
from .pairs import Pair, Place
from .shapes import ABSENT, MAPPING, SET, shapes
from .variable import Variable

# The file and the name of a variable.
Home = tuple[str, str]

_KEY_METHODS = {MAPPING: ("__getitem__", "__contains__", "__setitem__", "get"), SET: ("__contains__", "add")}


def imported_variables() -> dict[Home, Home]:
    """Returns for each name that a file imports the variable that it is from."""
    found = ((one, one.origin) for one in initial.variables)
    return {(one.file, one.name): (origin.file, origin.name) for one, origin in found if isinstance(origin, Variable)}


def shadowed(old: dict[Home, Home], with_data: dict[Home, str], used: Container[Home]) -> Iterator[tuple[Place, str]]:
    """A variable stays in its file if that still has the name. But a file may now import a new one with that name.

    `with_data` has the old names of the new variables that get data, and `used` all that have an old one."""
    for name, home in imported_variables().items():
        if (was := old.get(name)) in with_data and was != home and was[1] == home[1] and home not in used:
            line = f'rename: {{ "{":".join(was)}": "{":".join(home)}" }}'
            text = f" has data, but {name[0]} now imports a new variable of that name"
            yield Place(with_data[was]), f"{text}. To move the data there, add to spec.upgrade: {line}"


def left_behind(declared: dict[str, Variable], used: Container[Home]) -> Iterator[tuple[Place, str]]:
    """Takes the successors of the declared variables with data. A class may have passed its attribute on, as to its base."""
    for key, target in declared.items():
        for new in initial.variables if target.initial is ABSENT and isinstance(target.holder, type) else ():
            if new.name.endswith(f".{target.key}") and new.origin is None and (new.file, new.name) not in used:
                line = f"rename: {{ {key}: {new.name} }}"
                yield (
                    Place(key),
                    f" has data, but the new code declares {new.name}. If it uses only that one, add to spec.upgrade: {line}",
                )


def is_hidden(variable: Variable) -> bool:
    """Whether the variable is an attribute of a class that gives each object a field of that name."""
    return isinstance(variable.holder, type) and fields_of(variable.holder).get(variable.key, OPTIONAL) != OPTIONAL


def with_new_key_methods(pairs: Iterable[Pair]) -> Iterator[tuple[Place, str]]:
    """The entries of a collection are put into the new one as they are, without its methods. These may change keys."""
    for pair in pairs:
        if type(pair.ours) is not type(pair.theirs) and (methods := _KEY_METHODS.get(shapes[type(pair.ours)].kind)):
            own = {name for cls in type(pair.theirs).__mro__ if is_own(cls) for name in vars(cls)}
            if method := next((name for name in methods if name in own), None):
                fix = "Put the entries into an object of that class in a migration"
                yield pair.place, f" has data, and its new class has its own {method}, which may change keys. {fix}"
