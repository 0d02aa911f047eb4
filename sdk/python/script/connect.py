"""Answers the requests of src/history/scripts/script-run.ts in a throwaway copy of an actor.

This file is no part of any program: the host loads it in place of caxton/upgrade/export.py. So it must work with the stored
runtimes of all releases.
"""

import builtins
import gc
import json
import sys
from collections import Counter
from types import FunctionType, SimpleNamespace
from typing import Any

import _caxton  # type: ignore[import-not-found]

# The number of the function for exports, as in src/actors/wasm/python/python-guest.ts.
_EXPORT_STATE = 5

_kept: list[Any] = []


def export_variables(*_: object) -> bytes:
    """Takes the place of the program's function for exports."""
    # A collection would be repeated in each copy, and would run finalizers of the author.
    gc.disable()
    _caxton.serve(_EXPORT_STATE, _answer)
    return b"connected"


def _answer(data: bytes) -> bytes:
    request = json.loads(data)
    if request["kind"] == "show":
        text = __import__("_caxton_value_text").ValueText(request["lengthMax"])
        shown = text.of(_kept[request["index"]])
        return f"{text.is_cut:d}{shown}".encode("utf-8", "backslashreplace")
    return json.dumps(_list() if request["kind"] == "list" else _evaluate(request)).encode()


def _list() -> list[tuple[str, str, bool]]:
    """Leaves out imported names, and functions and classes that are as the top level has made them."""
    initial = sys.modules["caxton.upgrade.initial"]
    found = []
    for variable in initial.current_variables():
        value = variable.get()
        is_code = issubclass(type(value), (type, FunctionType)) or type(value).__module__ in ("typing", "types", "functools")
        is_code &= type(value) is not SimpleNamespace
        # pydantic gives each model this attribute.
        is_code |= variable.name.endswith(".model_config")
        is_declaration = value is variable.initial and (is_code or variable.origin is not None)
        if value is not initial.ABSENT and not is_declaration and variable not in initial.parked:
            is_of_package = not (initial.is_own(type(value)) or initial.is_standard(type(value).__module__))
            found.append((variable.name, variable.file, value is variable.initial and is_of_package))
            _kept.append(value)
    counts = Counter(name for name, _, _ in found)
    return [(name if counts[name] == 1 else f"{file}:{name}", file, is_brief) for name, file, is_brief in found]


class _Actor:
    def __init__(self, request: dict[str, str], files: dict[str, dict[str, Any]]) -> None:
        self.address = request["address"]
        self.key = request["key"]
        # The host refuses changes.
        self.state = sys.modules["caxton.context"].State(SimpleNamespace(failed=False))
        self._files = files

    @property
    def variables(self) -> dict[str, Any]:
        files = self._files.items()
        return {f"{path}:{name}": value for path, values in files for name, value in values.items() if name[:2] != "__"}


def _evaluate(request: dict[str, str]) -> tuple[bool, int | None] | str:
    """Returns whether the value is true, and the value if it is simple. Returns a text if the expression is not valid."""
    try:
        code = compile(request["expression"].strip(), "<expression>", "eval", dont_inherit=True)
    except (SyntaxError, ValueError, RecursionError, MemoryError) as error:
        return f"{type(error).__name__}: {getattr(error, 'msg', error)}"
    files = {path: vars(file.module) for path, file in sys.modules["caxton.upgrade.files"].files.items()}
    scope: dict[str, Any] = {}
    ambiguous = set()
    for values in files.values():
        for name, value in values.items():
            if name not in vars(builtins) and scope.setdefault(name, value) is not value:
                ambiguous.add(name)
    for name in ambiguous:
        del scope[name]
    scope.update(vars(sys.modules["caxton.runtime"]._agent), __actor__=_Actor(request, files))
    try:
        result = eval(code, scope)
    except NameError as error:
        if error.name in ambiguous:
            choices = [f'__actor__.variables["{path}:{error.name}"]' for path, values in files.items() if error.name in values]
            error.add_note(f"(Several files have {error.name}: write {' or '.join(choices)})")
        raise
    _kept.append(result)
    return bool(result), result if type(result) in (bool, int) and abs(result) < 2**53 else None
