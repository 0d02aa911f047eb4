"""Tells from the bytecode of a function which of its captured variables it changes."""

import re
from collections.abc import Iterator
from types import CodeType

from .files import instructions, nested_codes

# These find `rows.append`, `rows[key] = `, `user.name = ` and the like in the result of `_words`.
_KEY = r"(?:value|@\w+)(?: \.\w+(?:\( CALL)?| FORMAT_SIMPLE)*"
_METHOD = r"\.(?:add|append|appendleft|discard|extend|insert|pop|popleft|put|remove|set|setdefault|update)(?:_\w+)?\("
_CHANGE = rf"@(\w+)(?=(?: \.\w+| {_KEY} BINARY_SUBSCR)* (?:{_METHOD}|STORE_ATTR|COPY \.|{_KEY} (?:STORE_SUBSCR|COPY COPY)))"


def changed_cells(code: CodeType) -> tuple[str, ...]:
    """Leaves out the context of a handler, because that holds no data itself."""
    text = " ".join(word for one in (code, *nested_codes(code)) for word in _words(one)) if code.co_freevars else ""
    found = {*re.findall(_CHANGE, text), *re.findall(r"=(\w+)", text)}
    return tuple(name for name in code.co_freevars if name in found and name != "ctx")


def _words(code: CodeType) -> Iterator[str]:
    for _, operation, argument in instructions(code):
        if operation in ("LOAD_DEREF", "STORE_DEREF"):
            yield "@="[operation == "STORE_DEREF"] + code._varname_from_oparg(argument)  # type: ignore[attr-defined]
        elif operation == "LOAD_ATTR":
            yield f".{code.co_names[argument >> 1]}{'(' * (argument & 1)}"
        else:
            yield "value" if operation in ("LOAD_CONST", "LOAD_FAST", "LOAD_GLOBAL") else operation
