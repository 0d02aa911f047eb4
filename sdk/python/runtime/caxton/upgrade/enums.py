"""Refuses an edit that gives the value of an enum's member another meaning.

Members are carried by their names. But data and key-value state may have their bare values, which look like any number or text.
"""

from collections.abc import Iterator
from enum import Enum, EnumType, Flag
from typing import Any

from . import initial
from .classes import Classes
from .compare import has_parts
from .files import code_lists, files, instructions, is_own, mentioned
from .report import Report
from .shapes import ATOMS, content_of, is_immutable, text_of

# The file, module and name of a class, the name of a member, and the text of its value.
Member = tuple[str, str, str, str, str]
# Code with one of these names may turn members into their values.
_CONVERTING = ("value", "_value_", "model_dump", "model_dump_json", "model_validate", "model_validate_json")
_CHANGES_SHOWN = 3

# The members that earlier versions had. A later version must not reuse their values.
_removed: list[Member] = []


def members_with_values() -> list[Member]:
    """Call it before an export. Returns the members whose values the program may have stored."""
    found = [*_removed]
    classes: list[Any] = [Enum]
    for cls in classes:
        classes += cls.__subclasses__()
        if is_own(cls) and _gives_values(cls):
            path = next((path for path, file in files.items() if file.module.__name__ == cls.__module__), "")
            found += [(path, cls.__module__, cls.__qualname__, *member) for member in _values_of(cls).items()]
    return [*dict.fromkeys(found)]


def _gives_values(cls: Any) -> bool:
    if issubclass(cls, (int, float, str, bytes, Flag)) or not mentioned.isdisjoint(_CONVERTING):
        return True
    codes = (code for file in files.values() for code in code_lists[file.module.__name__] if cls.__name__ in code.co_names)
    # The lowest bit says that the code calls it, as in `Status(text)`.
    return any(
        operation in ("LOAD_GLOBAL", "LOAD_ATTR") and argument & 1 and code.co_names[argument >> 1] == cls.__name__
        for code in codes
        for _, operation, argument in instructions(code)
    )


def _values_of(cls: Any) -> dict[str, str]:
    return {name: text_of(member._value_) for name, member in cls.__members__.items() if is_immutable(member._value_)}


def refuse_changed_values(old: list[Member], classes: Classes, report: Report, is_rollback: bool) -> None:
    """Takes the old version's `members_with_values`. Call it after the variables are assigned."""
    changes = [*_changes(old, classes)]
    if report.migrations or report.lost:
        return
    texts = [text for value, text in changes if _may_be_stored(value, report.kept)]
    if texts:
        shown = "; ".join(texts[:_CHANGES_SHOWN]) + "; …" * (len(texts) > _CHANGES_SHOWN)
        fix = "Roll back with --restore, or deploy" if is_rollback else "Leave each value to its member, or add"
        raise ValueError(
            f"an enum has changed ({shown}), so stored values may get another meaning. {fix} a migration that converts them"
        )


def _changes(old: list[Member], classes: Classes) -> Iterator[tuple[str, str]]:
    """Yields each value whose meaning changes, with a text. Remembers the removed members."""
    known: dict[tuple[str, str], tuple[Any, dict[str, str]]] = {}
    for file, module, owner, name, value in old:
        if (file, owner) not in known:
            cls = classes.find(file, module, owner)
            known[file, owner] = cls, _values_of(cls) if isinstance(cls, EnumType) else {}
        cls, values = known[file, owner]
        new = classes.renamed_field(cls, name, values) if values else name
        if new in values:
            if values[new] != value:
                yield value, f"{owner}.{name} from {value} to {values[new]}"
        elif heir := next((one for one in values if values[one] == value), None):
            yield value, f"{value} is now {heir}. If that is a new name, write rename: {{ {owner}.{name}: {owner}.{heir} }}"
        elif values:
            _removed.append((file, module, cls.__qualname__, new, value))


def _may_be_stored(value: str, kept: list[str]) -> bool:
    """Key-value state is out of sight here, and any data may have a number. Only a text can be ruled out."""
    if "state" in mentioned or (kept and value[0] not in "'\""):
        return True
    names = {key.rpartition(":")[2] for key in kept}
    todo = [one.get() for one in initial.all_variables() if one.name in names or one in initial.parked]
    seen: dict[int, Any] = {}
    while todo:
        one = todo.pop()
        # The second form is that in a text of JSON.
        if type(one) in ATOMS and (repr(one) == value or f'"{value[1:-1]}"' in repr(one)):
            return True
        if has_parts(one) and id(one) not in seen:
            seen[id(one)] = one
            todo += content_of(one)
    return False
