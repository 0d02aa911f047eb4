"""Tells from its bytecode whether a function uses a dict as a memo."""

from types import CodeType

from .branches import conditional_offsets
from .files import consumer_of, instructions, locals_of

_STORES = ("STORE_SUBSCR", "setdefault")
_BY_KEY = ("CONTAINS_OP", "BINARY_SUBSCR", "get", *_STORES)


def is_memo(code: CodeType, name: str) -> bool:
    """Whether the function only stores a value and returns it. A counter also computes with the value that it finds."""
    steps, uses = [*instructions(code)], _uses(code, name)
    operations = [operation for _, operation, _ in steps]
    stores = [at for at, use in uses.items() if use in _STORES]
    # Further entries would make a difference to `len(ids)`.
    if not all(use in _BY_KEY for use in uses.values()):
        return False
    # A swap precedes the store of `+=`.
    if len(stores) != 1 or operations[(store := stores[0]) - 1] == "SWAP":
        return False
    end = next((at for at in range(store, len(steps)) if operations[at].startswith("RETURN_")), len(steps))
    return {"LOAD_ATTR", "STORE_ATTR", "STORE_SUBSCR", "BINARY_OP"}.isdisjoint(operations[store + 1 : end]) and all(
        use in ("CONTAINS_OP", "STORE_SUBSCR")
        or operations[at + 1] == "RETURN_VALUE"
        or (use == "get" and "POP_JUMP_IF_NOT_NONE" in operations[at:store] and steps[store][0] in conditional_offsets(code))
        or (use == "get" and {"POP_JUMP_IF_NONE", "RETURN_VALUE"} <= {*operations[at:store]})
        for at, use in uses.items()
    )


def _uses(code: CodeType, name: str) -> dict[int, str]:
    """Returns the operations and methods that take the value of this name, by the index of their instruction."""
    steps = [step[1:] for step in instructions(code)]
    found: dict[int, str] = {}
    for at, (operation, argument) in enumerate(steps):
        is_named = operation in ("LOAD_GLOBAL", "LOAD_ATTR")
        loaded = [code.co_names[argument >> 1]] if is_named else locals_of(code, operation, argument)[1]
        if name in loaded:
            end = consumer_of(steps, at + 1, len(loaded) - loaded.index(name))
            is_method = loaded[-1] == name and steps[at + 1][0] == "LOAD_ATTR"
            found[end] = code.co_names[steps[at + 1][1] >> 1] if is_method else steps[end][0]
    return found
