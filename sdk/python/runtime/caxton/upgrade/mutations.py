"""Guesses from the code which objects handlers may change."""

from typing import Any

from .fields import INITIALIZERS
from .files import own_codes, steps_of
from .keys import last_name, name_of
from .shapes import MAPPING, OBJECT, SEQUENCE, attributes_of, is_immutable, shapes
from .stored_forms import ANY_FIELD, ANY_KEY, read_uses


def changed_names() -> set[Any]:
    """Returns the attributes and keys that functions assign or change in place, as in `row["items"].append(item)`.

    Also returns `Uses.changed`."""
    found: set[Any] = read_uses().changed
    for code in own_codes():
        steps = steps_of(code) if code.co_name not in INITIALIZERS else []
        for (operation, argument), (second, _), (third, _) in zip(steps, steps[1:], [*steps[2:], ("", 0)], strict=False):
            if operation == "STORE_ATTR":
                found.add(code.co_names[argument])
            elif operation == "LOAD_CONST" and (second == "STORE_SUBSCR" or second == third == "COPY"):
                found.add(code.co_consts[argument])
    return found


def names_in(path: str) -> set[str]:
    """Returns the names under which code may reach a first object, such as `rooms[]` for `rooms['a']`."""
    return {last_name(step) + "[]" * depth for depth, step in enumerate(name_of(path).split(".")[:-4:-1])}


def may_be_changed(value: Any, names: set[str], changed: set[Any]) -> bool:
    """Takes an object with the names under which code may reach it, and the result of `changed_names`."""
    is_frozen = getattr(getattr(type(value), "__dataclass_params__", None), "frozen", False)
    if is_frozen and all(map(is_immutable, attributes_of(value).values())):
        return False
    kind = shapes[type(value)].kind
    fields = dict.keys(value) if kind == MAPPING else attributes_of(value) if kind == OBJECT else ()
    unknown = [ANY_FIELD] if kind == OBJECT else [ANY_KEY] if kind in (MAPPING, SEQUENCE) else []
    return not changed.isdisjoint((*names, *fields, *unknown))
