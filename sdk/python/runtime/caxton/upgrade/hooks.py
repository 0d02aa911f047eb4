"""Packs the state of `export_state` and `import_state`, and checks that a new version reads all of it."""

import json
from collections.abc import Callable
from contextlib import suppress
from typing import Any

from .classes import Classes
from .compare import Base
from .merge import Merge
from .pairs import Place
from .reader import Reader
from .records import FORMAT
from .report import Report
from .survey import Survey
from .watched import Watched

# The first byte of an exported state tells whether the agent's own state is bytes, JSON or records of `writer`. Then come the
# length of the timers, which only agents in TypeScript have, and the timers.
_AS_BYTES, _AS_JSON, _AS_RECORDS = 0, 1, 3
_NO_TIMERS = b"\x02\x00\x00\x00[]"
_PLAIN = frozenset((type(None), bool, int, float, str))


def packed(state: Any, is_for_python: bool) -> bytes:
    """Prefers the forms that agents in other languages can read. For these, tuples become lists and keys become texts."""
    if type(state) is bytes or (isinstance(state, (bytes, bytearray)) and not is_for_python):
        return bytes((_AS_BYTES,)) + _NO_TIMERS + state
    if not is_for_python or _is_json(state):
        with suppress(TypeError, ValueError, RecursionError):
            return bytes((_AS_JSON,)) + _NO_TIMERS + json.dumps(state, allow_nan=False).encode()
    from .writer import Writer

    writer = Writer(bytes((_AS_RECORDS,)) + _NO_TIMERS + bytes((FORMAT,)))
    writer.write([state])
    if writer.missing:
        raise TypeError(f"the result of export_state has {writer.missing[0]}")
    return writer.output.getvalue()


def _is_json(state: Any) -> bool:
    """Whether JSON keeps all keys and types, and which lists and dicts are one object."""
    seen = set()
    todo = [state]
    while todo:
        value = todo.pop()
        is_dict = type(value) in (dict, Watched)
        if type(value) in _PLAIN:
            continue
        if id(value) in seen or not (type(value) is list or (is_dict and {str}.issuperset(map(type, value)))):
            return False
        seen.add(id(value))
        todo += [part for part in (dict.values(value) if is_dict else value) if type(part) not in _PLAIN]
    return True


def unpacked(data: bytes, renames: list[tuple[str, str]]) -> Any:
    content = data[5 + int.from_bytes(data[1:5], "little") :]
    if data[0] != _AS_RECORDS:
        return content if data[0] == _AS_BYTES else json.loads(content)
    classes = Classes(renames, [], False)
    reader = Reader(iter((content, None)).__next__, classes)
    (state,) = reader.read()
    survey = Survey(Merge(Base((), {}, False)), classes)
    # In a list, so that an object of a package is not left out.
    for (reason, name), path in survey.of_value(box := [state], Place("state")).items():
        raise TypeError(path.replace("[0]", "", 1) if reason == "value" else f"the state has {name}, but the new code has not")
    survey.redirect()
    for path in survey.compute_fields().values():
        raise TypeError(path.replace("[0]", "", 1))
    return box[0]


def import_checked(agent: Any, request: dict[str, Any], pull: Callable[[], bytes | None]) -> Report:
    """Calls `import_state`. Returns the report for the host, in which keys that nothing has read are lost."""
    renames = [(one["from"], one["to"]) for one in request.get("renames", ())]
    state = unpacked(b"".join(iter(lambda: pull() or b"", b"")), renames)
    report = Report()
    for old, new in renames if isinstance(state, dict) else ():
        if old in state and new not in state:
            state[new] = state.pop(old)
    if type(state) not in (dict, Watched):
        agent.import_state(state)
        return report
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
            report.kept.append(str(key))
        elif has_data[key] and key not in request.get("drop", ()):
            report.lose(str(key), "gone")
        else:
            report.gone.append(str(key))
    report.added = [str(key) for key in keys if key not in has_data]
    return report
