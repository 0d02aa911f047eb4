"""Tells from its bytecode how a function uses a global, such as a dict that may be a memo."""

import opcode
from collections.abc import Iterator
from itertools import accumulate, takewhile
from types import CodeType
from typing import NamedTuple

from .branches import conditional_offsets
from .files import consumer_of, instructions, locals_of, steps_of

_STORES = ("STORE_SUBSCR", "setdefault")
_BY_KEY = ("CONTAINS_OP", "BINARY_SUBSCR", "get", *_STORES)


# A step, or the name of a local variable that is loaded, with its effect on the depth of the stack.
Part = tuple[object, int]


class _Use(NamedTuple):
    # The operation or method that takes the dict.
    kind: str
    # The steps of the key.
    key: list[Part]
    # The index of the step that loads the dict.
    start: int


def globals_read_by(code: CodeType) -> set[str]:
    return {code.co_names[argument >> 1] for _, operation, argument in instructions(code) if operation == "LOAD_GLOBAL"}


def are_keys_stored(codes: list[CodeType], name: str) -> bool:
    """Whether each function uses one key of the dict, and stores it or calls a function that does."""
    storing = {code.co_name for code in codes if any(use.kind in _STORES for use in _uses(code, name).values())}
    return bool(codes) and all(_uses_one_key(code, name) and storing & {code.co_name, *code.co_names} for code in codes)


def _uses_one_key(code: CodeType, name: str) -> bool:
    """Whether other entries would make no difference to the function, as they would to `len(ids)` or `a[x] = a[y]`."""
    uses = _uses(code, name).values()
    return all(use.kind in _BY_KEY and use.key for use in uses) and len({(*use.key,) for use in uses}) <= 1


def is_memo(code: CodeType, name: str) -> bool:
    """Whether the function only stores a value and returns it. A counter also computes with the value that it finds."""
    steps, found = [*instructions(code)], _uses(code, name)
    uses = {at: use.kind for at, use in found.items()}
    operations = [operation for _, operation, _ in steps]
    stores = [at for at, use in uses.items() if use in _STORES]
    # A swap precedes the store of `+=`.
    if len(stores) != 1 or not _uses_one_key(code, name) or operations[(store := stores[0]) - 1] == "SWAP":
        return False
    end = next((at for at in range(store, len(steps)) if operations[at].startswith("RETURN_")), len(steps))
    # The key of a last lookup may be computed.
    end = next((use.start for at, use in found.items() if at + 1 == end and use.start > store), end)
    return {"LOAD_ATTR", "STORE_ATTR", "STORE_SUBSCR", "BINARY_OP"}.isdisjoint(operations[store + 1 : end]) and all(
        use in ("CONTAINS_OP", "STORE_SUBSCR")
        or operations[at + 1] == "RETURN_VALUE"
        or (use == "get" and "POP_JUMP_IF_NOT_NONE" in operations[at:store] and steps[store][0] in conditional_offsets(code))
        or (use == "get" and {"POP_JUMP_IF_NONE", "RETURN_VALUE"} <= {*operations[at:store]})
        for at, use in uses.items()
    )


def _uses(code: CodeType, name: str) -> dict[int, _Use]:
    """Returns the uses of the value of this name, by the index of the step that takes it."""
    steps = steps_of(code)
    found: dict[int, _Use] = {}
    for at, (operation, argument) in enumerate(steps):
        is_named = operation in ("LOAD_GLOBAL", "LOAD_ATTR")
        loaded = [code.co_names[argument >> 1]] if is_named else locals_of(code, operation, argument)[1]
        if name in loaded:
            end = consumer_of(steps, at + 1, len(loaded) - loaded.index(name))
            is_method = loaded[-1] == name and steps[at + 1][0] == "LOAD_ATTR"
            use = code.co_names[steps[at + 1][1] >> 1] if is_method else steps[end][0]
            # One instruction may load the dict together with its key.
            names: list[Part] = [(one, 1) for one in loaded]
            if use == "CONTAINS_OP":
                count = 1 + (operation == "LOAD_ATTR")
                start = _start_of_operands(steps, at, count) if loaded[0] == name else at
                parts = [*_parts(code, steps[start:at]), *names[:-1]]
                # The first instruction may also load a value of the expression before.
                del parts[: max(0, sum(effect for _, effect in parts) - count)]
            else:
                parts = [*names[loaded.index(name) + 1 :], *_parts(code, steps[at + 1 + is_method : end])]
            found[end] = _Use(use, _first_value(parts), at)
    return found


def _parts(code: CodeType, steps: list[tuple[str, int]]) -> Iterator[Part]:
    """Stops at `COPY`, which begins a `+=`."""
    for step in takewhile(lambda step: step[0] != "COPY", steps):
        names = locals_of(code, *step)[1]
        yield from ((name, 1) for name in names) if names else [(step, _effect(step))]


def _first_value(parts: list[Part]) -> list[Part]:
    """Leaves out further arguments, and the owner of the dict."""
    depths = accumulate(effect for _, effect in parts)
    # A jump that takes its condition from the stack is in the middle of a later argument.
    ends = (at + 1 for at, depth in enumerate(depths) if depth == 1 and "POP_JUMP" not in str(parts[at][0]))
    return parts[: max(ends, default=0)]


def _start_of_operands(steps: list[tuple[str, int]], end: int, count: int) -> int:
    """Returns the index of the first step of the `count` expressions that end before `end`."""
    depth = 0
    for at in range(end - 1, 0, -1):
        depth += _effect(steps[at])
        if depth >= count or steps[at][0].startswith("STORE_"):
            return at
    return 0


def _effect(step: tuple[str, int]) -> int:
    return opcode.stack_effect(opcode.opmap[step[0]], step[1])
