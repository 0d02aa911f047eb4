"""Guesses from the code which objects handlers may change."""

from typing import Any

from .fields import AFTER_INIT
from .files import instructions, own_codes
from .shapes import MAPPING, OBJECT, attributes_of, shapes

_MUTATORS = ("add", "append", "appendleft", "clear", "discard", "extend", "insert", "pop", "popleft", "remove", "update")


def changed_names() -> set[Any]:
    """Returns the attributes and keys that functions assign or change in place, as in `row["items"].append(item)`."""
    found: set[Any] = set()
    for code in own_codes():
        steps = [step[1:] for step in instructions(code)] if code.co_name not in ("<module>", "__init__", *AFTER_INIT) else []
        for (operation, argument), (second, name), (third, loaded) in zip(steps, steps[1:], [*steps[2:], ("", 0)], strict=False):
            is_mutated = third == "LOAD_ATTR" and code.co_names[loaded >> 1] in _MUTATORS
            if operation == "STORE_ATTR":
                found.add(code.co_names[argument])
            elif operation == "LOAD_CONST" and (second == "STORE_SUBSCR" or second == third == "COPY"):
                found.add(code.co_consts[argument])
            elif operation == "LOAD_CONST" and second == "BINARY_SUBSCR" and is_mutated:
                found.add(code.co_consts[argument])
            elif second == "LOAD_ATTR" and is_mutated:
                found.add(code.co_names[name >> 1])
    return found


def has_field_among(value: Any, names: set[Any]) -> bool:
    kind = shapes[type(value)].kind
    return kind in (MAPPING, OBJECT) and not names.isdisjoint(dict.keys(value) if kind == MAPPING else attributes_of(value))
