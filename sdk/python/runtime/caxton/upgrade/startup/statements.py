"""Reads from the author's code what a comparison of values can't tell about a startup."""

import sys
from functools import cache
from types import CodeType
from typing import Any

from ..files import instructions, locals_of, own_codes

# An id for `sys.monitoring` that Python reserves for no kind of tool.
_TOOL = 4


def watch_clearing(cleared: set[int] | None) -> None:
    """Collects the ids of the collections that a function clears without having read them. None ends that."""

    def called(code: CodeType, offset: int, function: Any, receiver: Any) -> None:
        if cleared is not None and offset in calls[code]:
            cleared.add(id(receiver))

    calls = {code: {*_resets(code, "CALL")} for code in own_codes() if "clear" in code.co_names}
    monitoring, event = sys.monitoring, sys.monitoring.events.CALL
    if monitoring.get_tool(_TOOL) is None:
        monitoring.use_tool_id(_TOOL, "caxton")
    monitoring.register_callback(_TOOL, event, None if cleared is None else called)
    for code in calls:
        monitoring.set_local_events(_TOOL, code, 0 if cleared is None else event)


def is_overwritten(name: Any) -> bool:
    """Whether a function has `name[:] = …` or `del name[:]` without having read the list."""
    return any(name in _resets(code, "STORE_SLICE", "BUILD_SLICE").values() for code in own_codes() if name in code.co_names)


def _resets(code: CodeType, *operations: str) -> dict[int, Any]:
    """Returns the names of the collections, by the offsets of the instructions."""
    found, loaded = {}, list[Any]()
    for offset, operation, argument in instructions(code):
        end = ["clear"] if operation == "CALL" else [None, None]
        if operation in operations and loaded[-len(end) :] == end and len(loaded) > len(end):
            if loaded.count(name := loaded[-len(end) - 1]) == 1:
                found[offset] = name
        elif operation in ("LOAD_GLOBAL", "LOAD_ATTR"):
            loaded.append(code.co_names[argument >> 1])
        else:
            loaded += [code.co_consts[argument]] if operation == "LOAD_CONST" else locals_of(code, operation, argument)[1]
    return found


def has_second_writer(key: Any, holder: Any) -> bool:
    """Whether two functions may assign a slot, so that one is not the startup. Takes the name of its holder, if it has one."""
    codes = (code for code in own_codes() if key in code.co_names or key in code.co_consts or holder in code.co_names)
    return sum(code.co_name != "__init__" and _may_assign(code, key) for code in codes) > 1


def _may_assign(code: CodeType, key: Any) -> bool:
    names, has_keys = _stores(code)
    return key in names or has_keys or "update" in code.co_names or "setattr" in code.co_names


@cache
def _stores(code: CodeType) -> tuple[set[str], bool]:
    steps = [step for step in instructions(code) if step[1] in ("STORE_GLOBAL", "STORE_ATTR", "STORE_SUBSCR")]
    names = [code.co_names[argument] for _, operation, argument in steps if operation != "STORE_SUBSCR"]
    return {*names}, len(names) < len(steps)
