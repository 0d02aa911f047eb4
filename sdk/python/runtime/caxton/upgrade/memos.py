"""Notices when a value that is made on demand may no longer be what the new code would make.

Nothing tells whether such a value is a cache or the only copy of some data, such as an id. So an edit drops it only if it is
a client or a graph of a known package, and holds no data.
"""

from binascii import crc32
from collections.abc import Container, Iterable, Iterator
from functools import cache, cached_property
from itertools import takewhile
from types import CodeType, FunctionType
from typing import Any, cast

from . import initial
from .closures import Closure, constant_text
from .compare import Base, has_parts
from .fields import plain_defaults
from .files import instructions, is_own, own_codes
from .initial_tasks import tasks
from .inner import caches, namespaces
from .packages import is_made_again
from .results import function_of
from .shapes import ATOMS, LEAF, OBJECT, OPAQUE, attributes_of, content_of, parameters_of, shapes, text_of
from .variable import Variable

STALE = "is cached, and the code or a value from which it was computed is edited"
AGAIN = "A migration can change it. To compute it again and delete what handlers have stored in it, list it in dropOnce"
# Follows the name of a variable, for the fingerprint of the functions that order its items.
ORDER = ".<order>"
# Likewise for the function of a top-level task, and for the code that appends to a list while it is empty.
AS_TASK, FIRST_ITEM = ".<task>", ".<first item>"
_ORDERING = ("key", "cmp", "compar", "hash", "sort")
# A flag that the code of a function has, and the body of a class lacks.
_IS_FUNCTION = 1
_READING = ("open", "read_bytes", "read_text")
_TESTS = ("POP_JUMP_IF_NONE", "POP_JUMP_IF_NOT_NONE", "TO_BOOL")

# The operation and the argument of an instruction, with the code that it is of.
Step = tuple[CodeType, str, int]


def fingerprints(paths: list[str]) -> dict[str, int]:
    """Returns one for each cached function (`get_store.cache`) and property (`Chat.prompt`) of the author, and for each global
    or attribute that a function assigns after it has tested it (`graph`). See also `ORDER`. `paths` are those of data files."""
    functions = [code for code in own_codes() if code.co_flags & _IS_FUNCTION]
    steps = {name: _steps(code) for name, function in _cached() if (code := getattr(function, "__code__", None))}
    steps |= {code.co_qualname + AS_TASK: _steps(code) for code, _ in tasks}
    for code in functions:
        for name, making in (*_made_on_demand(code), *_first_items(code)):
            steps[name] = steps.get(name, []) + making
    found = {name: _fingerprint(making, functions, initial.variables, paths) for name, making in steps.items()}
    # In a function that orders items, an attribute is one of an item. So its first value in a class decides nothing.
    of_modules = [one for one in initial.variables if "." not in one.name]
    for variable in initial.variables:
        if ordering := [step for code in _ordering_codes(variable) for step in _steps(code)]:
            found[variable.name + ORDER] = _fingerprint(ordering, functions, of_modules, [])
    return found


def _cached() -> Iterator[tuple[str, Any]]:
    for variable, cached in caches.items():
        if not variable.is_of_package:
            yield variable.name, function_of(cached)
    for file, _, holder in namespaces:
        if file and isinstance(holder, type):
            for name, value in vars(holder).items():
                if type(value) is cached_property:
                    yield f"{holder.__qualname__}.{name}", value.func


def _ordering_codes(variable: Variable) -> Iterator[CodeType]:
    """Finds the author's functions by which objects of packages sort or find their items."""
    for one in variable.objects:
        if shapes[type(one)].package and shapes[type(one)].kind >= OBJECT:
            for name, value in attributes_of(one).items():
                if type(value) is FunctionType and is_own(value) and name.lstrip("_").startswith(_ORDERING):
                    yield value.__code__


def _steps(code: CodeType) -> list[Step]:
    return [(code, operation, argument) for _, operation, argument in instructions(code)]


def _made_on_demand(code: CodeType) -> Iterator[tuple[str, list[Step]]]:
    """Finds `if graph is None: graph = …`. Yields each such name with the steps between its test and its assignment."""
    steps = _steps(code)
    tested: dict[str, int] = {}
    for at, (_, operation, argument) in enumerate(steps):
        if operation in _TESTS:
            _, loading, loaded = steps[at - 1 - (steps[at - 1][1] == "COPY")]
            if loading in ("LOAD_GLOBAL", "LOAD_ATTR"):
                tested.setdefault(code.co_names[loaded >> 1], at)
        elif operation in ("STORE_GLOBAL", "STORE_ATTR") and code.co_names[argument] in tested:
            yield code.co_names[argument], steps[tested[code.co_names[argument]] + 1 : at]


def _first_items(code: CodeType) -> Iterator[tuple[str, list[Step]]]:
    """Finds `if not rows: rows.append(…)`, also with `len(rows) == 0`."""
    steps = _steps(code) if "append" in code.co_names else []
    words = [code.co_names[argument >> 1] if name in ("LOAD_GLOBAL", "LOAD_ATTR") else name for _, name, argument in steps]
    for at in (at for at, word in enumerate(words) if word == "append"):
        name, end = words[at - 1], at - 1 - (words[at - 2] == "LOAD_FAST")
        is_length = words[end - 5 : end] == [name, "CALL", "LOAD_CONST", "COMPARE_OP", "POP_JUMP_IF_FALSE"]
        if code.co_consts[steps[end - 3][2]] == 0 if is_length else words[end - 3 : end] == [name, "TO_BOOL", "POP_JUMP_IF_TRUE"]:
            yield name + FIRST_ITEM, [*takewhile(lambda step: step[1] != "POP_TOP", steps[at:])]


def can_be_made_again(value: Any, base: Base) -> bool:
    """Whether a value that a handler has made is a client or a graph that holds no data, such as checkpoints."""
    if not shapes[type(value)].is_definition or not is_made_again(type(value)):
        return False
    seen = set()
    todo = [value]
    for one in todo:
        shape = shapes[type(one)]
        if id(one) in seen or id(one) in base.objects or shape.kind <= OPAQUE or not has_parts(one):
            continue
        seen.add(id(one))
        is_own_closure = type(one) is Closure and one._caxton_parts[0].file and vars(one)
        if is_own_closure or is_own(type(one)) or (shape.package and type(one).__name__ != "SystemMessage"):
            return False
        todo += [part for part in content_of(one) if type(part) not in ATOMS]
    return True


def stale_names(old: dict[str, int], opened: list[str], keep: Container[str]) -> set[str]:
    """Takes the old version's `fingerprints` and opened files. Returns the names whose code or inputs are edited."""
    initial.opened_files.update(opened)
    return {name for name, number in fingerprints(opened).items() if old.get(name, number) != number and name not in keep}


def cached_properties(value: Any) -> dict[str, str]:
    """Returns the names by which `fingerprints` knows those of an object, by their attributes."""
    return cached_properties_of_class(cast(Any, type(value)))


@cache
def cached_properties_of_class(cls: Any) -> dict[str, str]:
    found = {name: (one, value) for one in reversed(cls.__mro__) for name, value in vars(one).items()}
    return {name: f"{one.__qualname__}.{name}" for name, (one, value) in found.items() if type(value) is cached_property}


def _fingerprint(start: list[Step], functions: list[CodeType], variables: list[Variable], paths: list[str]) -> int:
    """Covers the author's functions that the steps call, the first values of those `variables` that they use, and data files."""
    parts: list[Any] = []
    names: set[str] = set()
    called = {"__init__"}
    todo = [start]
    for steps in todo:
        for code, operation, argument in steps:
            if operation == "LOAD_CONST" and type(inner := code.co_consts[argument]) is CodeType:
                todo.append(_steps(inner))
            elif operation == "LOAD_CONST":
                parts.append(constant_text(code.co_consts[argument]))
            elif operation in ("LOAD_GLOBAL", "LOAD_ATTR"):
                names.add(name := code.co_names[argument >> 1])
                parts.append(name)
                # A function that is only passed on gets its new code wherever it is. A property looks like an attribute.
                if (argument & 1 or operation == "LOAD_ATTR") and name not in called:
                    called.add(name)
                    todo += [_steps(one) for one in functions if name in (one.co_name, one.co_qualname.removesuffix(".__init__"))]
            elif "JUMP" not in operation and operation != "NOP":
                parts.append(_step_text(code, operation, argument))
    # The parameters and the docstring of a tool are in its schema.
    parts += [(parameters_of(one), one.co_consts[:1]) for one in functions if one.co_name in names and _has_docstring(one)]
    for variable in sorted((one for one in variables if one.name.rpartition(".")[2] in names), key=lambda one: one.name):
        if variable.origin is None and variable not in initial.by_chance:
            parts += _first_texts(variable)
    if not names.isdisjoint(_READING):
        text = repr(parts)
        # Code that names no file may have read any.
        parts += map(_checksum, [path for path in paths if path.rpartition("/")[2] in text] or paths)
    return crc32(ascii(parts).encode())


def _checksum(path: str) -> int | None:
    try:
        with open(path, "rb") as file:
            return crc32(file.read())
    except OSError:
        return None


def _step_text(code: CodeType, operation: str, argument: int) -> Any:
    """Leaves out the numbers of names and variables, which change with the rest of the function."""
    if operation == "RETURN_CONST":
        return constant_text(code.co_consts[argument])
    return operation, argument if operation.startswith(("BINARY", "COMPARE", "CONTAINS", "IS_", "CALL", "BUILD")) else 0


def _has_docstring(code: CodeType) -> bool:
    return bool(code.co_consts) and type(code.co_consts[0]) is str


@cache
def _first_texts(variable: Variable) -> Iterable[Any]:
    """The result is from before the import, which makes variables forget the first values that handlers have replaced."""
    first = variable.initial
    if isinstance(first, type):
        return [plain_defaults(first), [*vars(first).get("__annotations__", ())]] if is_own(first) else []
    values = [first, *variable.contents, *(part for link in variable.links for part in link.contents)]
    return [value if type(value) in ATOMS else text_of(value) for value in values if shapes[type(value)].kind == LEAF]
