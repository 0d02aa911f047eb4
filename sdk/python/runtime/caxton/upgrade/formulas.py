"""Gives an old object a new field that `__init__` computes, by running only the statement that assigns it."""

import opcode
from collections import Counter
from collections.abc import Container, Iterator
from functools import cache
from types import CodeType, FunctionType
from typing import Any, NamedTuple

from .branches import conditional_offsets
from .fields import INITIALIZERS
from .files import assigned, files, instructions, is_own, mentioned, own_codes
from .purity import is_constant, is_pure
from .shapes import ABSENT, attributes_of, parameters_of, set_attribute

_ENDS = ("RESUME", "STORE_ATTR", "STORE_FAST", "STORE_GLOBAL", "STORE_SUBSCR", "POP_TOP", "RAISE_VARARGS")
# With these, a program can assign any field.
_REFLECTION = ("setattr", "__setattr__", "vars", "__dict__")
# The operations of an expression that has no branch and captures no variable.
_PLAIN = (
    *("LOAD_CONST", "LOAD_GLOBAL", "LOAD_ATTR", "LOAD_FAST", "PUSH_NULL", "CALL", "BUILD_", "BINARY_", "UNARY_", "TO_BOOL"),
    *("COMPARE_OP", "CONTAINS_OP", "IS_OP", "FORMAT_", "CONVERT_VALUE", "LIST_", "SET_UPDATE", "DICT_", "MAKE_FUNCTION", "NOP"),
)
_RETURN = bytes((opcode.opmap["POP_TOP"], 0, opcode.opmap["RETURN_VALUE"], 0))

# Offset, operation and argument.
Step = tuple[int, str, int]


class Formula(NamedTuple):
    """Has the parameters of `__init__`."""

    function: Any
    # The fields that it reads from `self`.
    fields: list[str]
    # For each parameter that it reads: the field that `__init__` stores it in.
    arguments: dict[str, str]


@cache
def formula_of(cls: Any, name: str) -> Formula | None:
    """Returns None unless one `__init__` assigns the field, once and without a condition."""
    found = [method for method in _initializers(cls) for stored in _stored_by(method.__code__) if stored == name]
    return _formula(found[0], name) if len(found) == 1 else None


def compute(target: Any, name: str, old_assigned: Container[str]) -> bool:
    """Call it when the globals have the actor's values. Returns False if it is not known what `__init__` would have read."""
    cls: Any = type(target)
    formula = formula_of(cls, name)
    if formula is None or not _is_repeatable(cls, name):
        return False
    values = attributes_of(target)
    for field in (*formula.fields, *formula.arguments.values()):
        if field in old_assigned or not _is_stored_once(cls, field) or not is_constant(values.get(field, ABSENT)):
            return False
    arguments = {key: values[field] for key, field in formula.arguments.items()}
    try:
        value = formula.function(target, *map(arguments.get, parameters_of(formula.function.__code__)[1:]))
    except MemoryError:
        raise
    except Exception:
        return False
    set_attribute(target, name, value)
    return True


def _stored_by(code: CodeType) -> list[str]:
    return [code.co_names[argument] for _, operation, argument in instructions(code) if operation == "STORE_ATTR"]


def _initializers(cls: Any) -> list[FunctionType]:
    methods = (vars(one).get(method) for one in cls.__mro__ if is_own(one) for method in INITIALIZERS)
    return [one for one in methods if type(one) is FunctionType]


@cache
def _is_repeatable(cls: Any, name: str) -> bool:
    formula = formula_of(cls, name)
    return formula is not None and is_pure(formula.function, formula.fields)


@cache
def _is_stored_once(cls: Any, field: str) -> bool:
    """Whether a field still has the value that the constructor gave it first. A generated `__init__` is in no file."""
    codes = [method.__code__ for method in _initializers(cls) if method.__code__.co_filename in files]
    in_files = sum(_stored_by(code).count(field) for code in codes)
    is_generated = field in getattr(cls, "__dataclass_fields__", ()) or any(
        one.name == field for one in getattr(cls, "__attrs_attrs__", ())
    )
    is_hidden = field in assigned or not mentioned.isdisjoint(_REFLECTION)
    return not is_hidden and _store_counts()[field] == in_files == (0 if is_generated else 1)


@cache
def _store_counts() -> Counter[str]:
    return Counter(name for code in own_codes() for name in _stored_by(code))


def _formula(method: FunctionType, name: str) -> Formula | None:
    code = method.__code__
    statements = dict(_unconditional_stores(code))
    # A parameter that is assigned has more than one value.
    rebound = {one for step in instructions(code) if step[1].startswith("STORE_FAST") for one in _locals_of(code, step)}
    sources: dict[str, str] = {}
    for field, steps in statements.items():
        read = _locals_of(code, steps[0]) if len(steps) == 2 and steps[0][1] == "LOAD_FAST_LOAD_FAST" else ["", ""]
        if field != name and read[1] == code.co_varnames[0] and read[0] not in rebound:
            sources.setdefault(read[0], field)
    return _of_statement(method, statements[name][:-1], statements[name][-1][0], sources) if name in statements else None


def _unconditional_stores(code: CodeType) -> Iterator[tuple[str, list[Step]]]:
    """Yields the attributes that are assigned outside of all branches, each with the steps of its statement."""
    steps = [*instructions(code)]
    conditional = conditional_offsets(code)
    start = 0
    for end, (offset, operation, argument) in enumerate(steps):
        if operation == "STORE_ATTR" and conditional.isdisjoint((steps[start][0], offset)):
            yield code.co_names[argument], steps[start : end + 1]
        start = end + 1 if operation in _ENDS else start


def _locals_of(code: CodeType, step: Step) -> list[str]:
    _, operation, argument = step
    if operation.count("FAST") == 2:
        return [code.co_varnames[argument >> 4], code.co_varnames[argument & 15]]
    return [*code.co_varnames[argument : argument + 1]] if "FAST" in operation else []


def _of_statement(method: FunctionType, steps: list[Step], end: int, sources: dict[str, str]) -> Formula | None:
    """Takes the steps that load the value and then the object."""
    code = method.__code__
    own = code.co_varnames[0]
    fields = []
    arguments: dict[str, str] = {}
    depth = 0
    for at, step in enumerate(steps):
        _, operation, argument = step
        depth += opcode.stack_effect(opcode.opmap[operation], argument)
        if depth < 1 or not operation.startswith(_PLAIN):
            return None
        read = _locals_of(code, step)
        if read[-1:] == [own] and at + 1 < len(steps) and steps[at + 1][1] == "LOAD_ATTR":
            fields.append(code.co_names[steps[at + 1][2] >> 1])
            read.pop()
        elif at + 1 == len(steps) and (not read or read.pop() != own):
            return None
        if not sources.keys() >= {*read}:
            return None
        arguments.update((name, sources[name]) for name in read)
    if depth != 2:
        return None
    start = steps[0][0]
    while code.co_code[start - 2] == opcode.EXTENDED_ARG:
        start -= 2
    short = code.replace(
        co_code=bytes((opcode.opmap["RESUME"], 0)) + code.co_code[start:end] + _RETURN,
        co_exceptiontable=b"",
        co_argcount=len(parameters_of(code)),
        co_kwonlyargcount=0,
    )
    return Formula(FunctionType(short, method.__globals__, closure=method.__closure__), fields, arguments)
