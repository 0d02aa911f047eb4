"""Packs the state of `export_state` and `import_state`, and checks that a new version reads all of it."""

import json
from collections.abc import Callable
from typing import Any

from .classes import Classes
from .reader import Reader
from .records import FORMAT
from .watched import Watched

# The first byte of an exported state tells whether the agent's own state is bytes, JSON or records of `writer`. Then come the
# length of the timers, which only agents in TypeScript have, and the timers.
_AS_BYTES, _AS_JSON, _AS_RECORDS = 0, 1, 3
_NO_TIMERS = b"\x02\x00\x00\x00[]"


def packed(state: Any) -> bytes:
    if isinstance(state, (bytes, bytearray)):
        return bytes((_AS_BYTES,)) + _NO_TIMERS + state
    try:
        return bytes((_AS_JSON,)) + _NO_TIMERS + json.dumps(state, allow_nan=False).encode()
    except (TypeError, ValueError, RecursionError):
        from .writer import Writer

    writer = Writer(bytes((_AS_RECORDS,)) + _NO_TIMERS + bytes((FORMAT,)))
    writer.write([state])
    if writer.missing:
        raise TypeError(f"the result of export_state has {writer.missing[0]}")
    return writer.output.getvalue()


def unpacked(data: bytes, renames: list[tuple[str, str]]) -> Any:
    content = data[5 + int.from_bytes(data[1:5], "little") :]
    if data[0] != _AS_RECORDS:
        return content if data[0] == _AS_BYTES else json.loads(content)
    classes = Classes(renames, [], False)
    reader = Reader(iter((content, None)).__next__, classes)
    (state,) = reader.read()
    for node in reader.nodes:
        for reason, name, text in classes.problems_of(node):
            problem = f"an object of the state{text}" if reason == "value" else f"the state has {name}, but the new code has not"
            raise TypeError(problem)
    return state


def import_checked(agent: Any, request: dict[str, Any], pull: Callable[[], bytes | None]) -> dict[str, list[Any]]:
    """Calls `import_state`. Returns the report for the host, in which keys that nothing has read are lost."""
    renames = [(one["from"], one["to"]) for one in request.get("renames", ())]
    state = unpacked(b"".join(iter(lambda: pull() or b"", b"")), renames)
    report: dict[str, list[Any]] = {key: [] for key in ("kept", "added", "gone", "migrations", "lost", "notes")}
    if type(state) is not dict:
        agent.import_state(state)
        return report
    for old, new in renames:
        if old in state and new not in state:
            state[new] = state.pop(old)
    # Asked first, because the hook may keep the dict and change it.
    has_data = {key: type(value) not in (type(None), list, dict, str, int) or bool(value) for key, value in state.items()}
    Watched.read = set()
    agent.import_state(Watched(state))
    read, Watched.read = Watched.read, None
    try:
        exported = agent.export_state()
    except MemoryError:
        raise
    except Exception:
        # It has no such function, or one that needs a message first. The next upgrade reports that.
        exported = None
    keys = exported if isinstance(exported, dict) else {}
    for key in has_data:
        if key in read or key in keys:
            report["kept"].append(str(key))
        elif has_data[key] and key not in request.get("drop", ()):
            report["lost"].append({"name": str(key), "reason": "gone", "detail": ""})
        else:
            report["gone"].append(str(key))
    report["added"] = [str(key) for key in keys if key not in has_data]
    return report
