"""Carries functions that have no name at the top level. They keep what they have captured, and get the new code."""

import opcode
import sys
from binascii import crc32
from collections.abc import Callable
from functools import cache, lru_cache
from itertools import takewhile
from types import CellType, CodeType, FunctionType
from typing import Any, NamedTuple

from .cell_changes import changed_cells
from .code_index import CodeIndex
from .files import files
from .results import CACHED, fill_later
from .shapes import ABSENT, ATTRIBUTE, parameters_of, set_attribute

_LABELS = ("__name__", "__qualname__", "__module__", "__doc__", "__annotations__")
# The arguments of SET_FUNCTION_ATTRIBUTE for positional defaults and for those of keywords.
_DEFAULTS = (1, 2)


class Identity(NamedTuple):
    """Says which code a function has. It is stored as a plain tuple."""

    # "" for a function of a package.
    file: str
    module: str
    name: str
    fingerprint: int
    # The numbers of functions with this name in its file, and of those that also have this fingerprint.
    namesakes: int
    twins: int
    parameters: tuple[str, ...]
    # A fingerprint of the literals in its default arguments, which are in the code around it. None if that is not known.
    literals: int | None = None
    # The result of `changed_cells`.
    changed: tuple[str, ...] = ()


# Follows the bytecode in the recipe `factory`, and precedes the identity.
IDENTITY_MARK = b"\0<identity>"
# That of a function from `functools.lru_cache`. Its labels are the arguments of that.
_OF_CACHE = Identity("", "", "<cache>", 0, 0, 0, ())


class Closure:
    """Stands for a function until the import ends. Its attributes are those of `shapes.attributes_of` for the function."""

    __slots__ = ("__dict__", "__weakref__", "_caxton_parts")
    _caxton_recipe = True

    def __init__(self, identity: Identity, labels: dict[str, Any], codes: "Codes") -> None:
        self._caxton_parts = identity, labels, codes

    def __call__(self, *arguments: Any, **options: Any) -> Any:
        """Lets a migration read what the function has captured."""
        function = rebuilt(self, lambda value: value)
        if isinstance(function, str):
            raise TypeError(f"the migration calls {function}")
        complete(function, self, lambda value: value)
        return function(*arguments, **options)


def class_of(closure: Closure) -> Any:
    return CACHED if closure._caxton_parts[0] == _OF_CACHE else FunctionType


def constant_text(constant: Any) -> str:
    return repr(sorted(map(repr, constant)) if type(constant) is frozenset else constant)


def fingerprint(code: CodeType) -> int:
    """Returns a number that is the same for equal code on other lines."""
    constants = [fingerprint(one) if type(one) is CodeType else constant_text(one) for one in code.co_consts]
    return crc32(ascii((code.co_code, constants, code.co_names, code.co_varnames, code.co_freevars)).encode())


class Codes:
    """Finds the code of functions in this version's files."""

    def __init__(self, renamed: Callable[[str, str], tuple[str, str]] = lambda file, name: (file, name)) -> None:
        """`renamed` gives the new file and name for the old ones."""
        self.renamed = renamed
        self._index = cache(CodeIndex)
        self._fingerprints: dict[int, tuple[int, CodeType]] = {}
        self._identities: dict[CodeType, Identity] = {}
        self._literals: dict[CodeType, int | None] = {}
        self._found: dict[Identity, tuple[CodeType, str] | str] = {}
        # The functions that an earlier release has exported. They show some of their namesakes.
        self.factories: set[Identity] = set()

    def recipe_of(self, function: Any) -> list[Any]:
        if type(function) is CACHED:
            return ["function", tuple(_OF_CACHE), function.cache_parameters()]
        code = function.__code__
        if code not in self._identities:
            module = function.__globals__.get("__name__", "")
            # Code from `exec` is in no file, even if it has the globals of one.
            namesakes = [] if code.co_filename.startswith("<string") else self._index(module).named(code.co_qualname)
            number = fingerprint(code)
            twins = [*map(self._fingerprint, namesakes)].count(number)
            file = code.co_filename if code.co_filename in files else ""
            details = parameters_of(code), self.literals_of(module, code), changed_cells(code)
            self._identities[code] = Identity(file, module, code.co_qualname, number, len(namesakes), twins, *details)
        own = {"__name__": code.co_name, "__qualname__": code.co_qualname, "__module__": self._identities[code].module}
        labels = {name: value for name in _LABELS if (value := getattr(function, name)) and value != own.get(name)}
        if labels.get("__doc__") in code.co_consts[:1]:
            labels.pop("__doc__", None)
        return ["function", tuple(self._identities[code]), labels]

    def find(self, identity: Identity) -> tuple[CodeType, str] | str:
        """Returns the new code with its module, or the end of a sentence that says why there is none."""
        if identity not in self._found:
            self._found[identity] = self._search(identity)
        return self._found[identity]

    def _search(self, old: Identity) -> tuple[CodeType, str] | str:
        if not old.twins:
            return "whose code is in no file"
        file, name = self.renamed(old.file, old.name) if old.file else ("", old.name)
        homes = [old.module] if not file else [files[file].module.__name__] if file in files else []
        found = [(code, module) for module in homes for code in self._index(module).named(name)]
        # A lambda of the top level has nothing by which to recognise it in another file.
        if not found and file and not name.startswith("<"):
            modules = [one.module.__name__ for one in files.values()]
            found = [(code, module) for module in modules for code in self._index(module).named(name)]
        if not found:
            return "which the new code does not have"
        twins = [one for one in found if self._fingerprint(one[0]) == old.fingerprint]
        # If one of several equal functions was edited, it may be this one.
        if len(twins) >= old.twins:
            return next((one for one in twins if self.literals_of(one[1], one[0]) == old.literals), twins[0])
        has_namesake = any(one != old and (one.module, one.name) == (old.module, old.name) for one in self.factories)
        # The compiler repeats some code, such as a `finally` block.
        are_alike = len(found) == old.namesakes == old.twins and len({fingerprint(code) for code, _ in found}) == 1
        if are_alike and not has_namesake:
            return found[0]
        return "which was edited and can't be told from others of that name: leave it as it was, or replace it in a migration"

    def _fingerprint(self, code: CodeType) -> int:
        """Each function is compared with all its namesakes. The entry holds the code, so that its id is not used again."""
        if id(code) not in self._fingerprints:
            self._fingerprints[id(code)] = fingerprint(code), code
        return self._fingerprints[id(code)][0]

    def literals_of(self, module: str, code: CodeType) -> int | None:
        if code not in self._literals:
            texts = sorted({ascii(_default_literals(*site)) for site in self._index(module).sites(code)})
            self._literals[code] = crc32("".join(texts).encode()) if texts else None
        return self._literals[code]


def _default_literals(outer: CodeType, steps: list[tuple[int, str, int]], at: int) -> list[str]:
    """Before its code, the stack gets the defaults, annotations and cells of a function. The steps after it say which it has."""
    literals = []
    for _, _, flag in takewhile(lambda step: step[1] == "SET_FUNCTION_ATTRIBUTE", steps[at + 2 :]):
        depth = 0
        while depth < 1 and at > 0:
            at -= 1
            _, operation, argument = steps[at]
            depth += opcode.stack_effect(opcode.opmap[operation], argument)
            if operation == "LOAD_CONST" and flag in _DEFAULTS and type(outer.co_consts[argument]) is not CodeType:
                literals.append(constant_text(outer.co_consts[argument]))
    return literals


def follow_renames(closure: Closure) -> None:
    """Takes a function that stays parked. The renames of the next upgrade start from this version's names."""
    identity, labels, codes = closure._caxton_parts
    if identity.file:
        file, name = codes.renamed(identity.file, identity.name)
        closure._caxton_parts = identity._replace(file=file, name=name), labels, codes


def has_edited_defaults(closure: Closure) -> bool:
    """Only the enclosing function can compute the new ones, and it does not run again."""
    identity, _, codes = closure._caxton_parts
    found = codes.find(identity) if identity.file and identity.literals is not None else ""
    return not isinstance(found, str) and codes.literals_of(found[1], found[0]) not in (None, identity.literals)


def rebuilt(closure: Closure, final: Callable[[Any], Any]) -> Any:
    """Returns the function with the new code, or a text that says why there is none. `final` gives its new parts."""
    identity, labels, codes = closure._caxton_parts
    if identity == _OF_CACHE:
        inner = final(vars(closure)["function"])
        return lru_cache(**labels)(inner) if callable(inner) else "the cache of a function that the new code does not have"
    found = codes.find(identity)
    start = f"the function {identity.name.replace('.<locals>', '')},"
    if isinstance(found, str):
        return f"{start} {found}"
    code, module = found
    cells = [final(vars(closure).get(name, ABSENT)) for name in code.co_freevars]
    for name, cell in zip(code.co_freevars, cells, strict=True):
        if type(cell) is not CellType:
            return f"{start} whose new code needs the variable {name}, which it has not captured"
    # The defaults of new parameters would be known only if the enclosing function ran again.
    parameters = parameters_of(code)
    has_defaults = not vars(closure).keys().isdisjoint(identity.parameters)
    if len(parameters) > len(identity.parameters) or (has_defaults and parameters != identity.parameters):
        return f"{start} whose new code has other parameters"
    return FunctionType(code, vars(sys.modules[module]), closure=tuple(cells))


def complete(function: Any, closure: Closure, final: Callable[[Any], Any]) -> None:
    """Gives the result of `rebuilt` its default arguments and attributes, or its results."""
    identity, labels, _ = closure._caxton_parts
    if identity == _OF_CACHE:
        fill_later(function, final(vars(closure)["cache"]))
        return
    for name, value in labels.items():
        setattr(function, name, value)
    parts = vars(closure)
    for name in [*reversed(identity.parameters), *(name for name in parts if name.startswith(ATTRIBUTE))]:
        if name in parts:
            set_attribute(function, name, None if final(parts[name]) is ABSENT else final(parts[name]))
