"""Gives an old object a new field that `__init__` computes, by running only the statement that assigns it."""

import opcode
from collections.abc import Iterator
from functools import cache
from types import CodeType, FunctionType
from typing import Any, NamedTuple

from .files import code_lists, files, instructions, is_own
from .shapes import ABSENT, attributes_of, is_immutable, parameters_of, set_attribute

_INITIALIZERS = ("__init__", "__post_init__", "__attrs_post_init__")
_ENDS = ("RESUME", "STORE_ATTR", "STORE_FAST", "STORE_GLOBAL", "STORE_SUBSCR", "POP_TOP")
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

    function: FunctionType
    # The fields that it reads from `self`.
    fields: list[str]
    # For each parameter that it reads: the field that `__init__` stores it in.
    arguments: dict[str, str]


@cache
def formula_of(cls: Any, name: str) -> Formula | None:
    """Returns None unless one `__init__` assigns the field, once and without a condition."""
    methods = [vars(one).get(method) for one in cls.__mro__ if is_own(one) for method in _INITIALIZERS]
    methods = [one for one in methods if type(one) is FunctionType]
    found = [method for method in methods for stored in _stored_by(method.__code__) if stored == name]
    return _formula(found[0], name) if len(found) == 1 else None


def compute(target: Any, name: str) -> bool:
    """Call it when the globals have the actor's values. Returns False if it is not known what `__init__` would have read."""
    cls: Any = type(target)
    formula = formula_of(cls, name)
    if formula is None:
        return False
    values = attributes_of(target)
    for field in (*formula.fields, *formula.arguments.values()):
        if field in _reassigned() or not is_immutable(values.get(field, ABSENT)):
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


@cache
def _reassigned() -> set[str]:
    codes = (code for file in files.values() for code in code_lists[file.module.__name__])
    return {name for code in codes if code.co_name not in _INITIALIZERS for name in _stored_by(code)}


def _formula(method: FunctionType, name: str) -> Formula | None:
    code = method.__code__
    statements = dict(_unconditional_stores(code))
    # A parameter that is assigned has more than one value.
    assigned = {one for step in instructions(code) if step[1].startswith("STORE_FAST") for one in _locals_of(code, step)}
    sources: dict[str, str] = {}
    for field, steps in statements.items():
        read = _locals_of(code, steps[0]) if len(steps) == 2 and steps[0][1] == "LOAD_FAST_LOAD_FAST" else ["", ""]
        if field != name and read[1] == code.co_varnames[0] and read[0] not in assigned:
            sources.setdefault(read[0], field)
    return _of_statement(method, statements[name][:-1], statements[name][-1][0], sources) if name in statements else None


def _unconditional_stores(code: CodeType) -> Iterator[tuple[str, list[Step]]]:
    """Yields the attributes that are assigned outside of all branches, each with the steps of its statement."""
    steps = [*instructions(code)]
    start = branch_end = 0
    for end, (_, operation, argument) in enumerate(steps):
        if operation.startswith(("POP_JUMP", "FOR_ITER", "JUMP_FORWARD")):
            # The distance counts from the next instruction.
            branch_end = max(branch_end, steps[end + 1][0] + 2 * argument)
        if operation == "STORE_ATTR" and steps[start][0] >= branch_end:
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
