"""Finds the variable that a rename means when a rollback undoes it.

Only the newest and the oldest program are known, and a line may omit its files. So a line can fit several variables, or lead to a
name that a newer variable has taken."""

from functools import cached_property
from typing import Any

from . import initial
from .assign import Old
from .classes import fail_undoing
from .compare import Base
from .keys import is_one_value, last_name


class UndoneRenames:
    """A variable's id is `file:name`. It also stands for the variables of a class or function of that name."""

    def __init__(self, lines: list[tuple[str, str]]) -> None:
        self._lines = lines
        # The ids whose file is only assumed, because the last line has named none.
        self._assumed: set[str] = set()

    @cached_property
    def _older(self) -> set[str]:
        """The ids in the program that the rollback leads to, with the files that handlers had imported."""
        return {f"{one.file}:{one.name}" for one in initial.variables if one.origin is None}

    def source(self, old: str, new: str, olds: dict[str, Old], values: dict[str, Any], base: Base) -> str | None:
        """Returns the name under which to find the variable, or None if the line has no effect.

        Removes the variables that the line leaves without a counterpart. Fails if one has data that the source lacks."""
        keys = _keys_by_id(olds)
        sources = [one for one in keys if self._fits(one, old)]
        holders = [one for one in keys if self._fits(one, new) and one not in sources]
        if holders and self._has_no_effect(old, new, sources + holders):
            return None
        source = sources[0] if len(sources) == 1 else None
        # Without a source, the variable may have moved on to another file, which needs no line.
        moved = [one for one in keys if self._fits(one, last_name(old)) and (one in self._assumed or one not in self._older)]
        if not sources and not moved:
            return old
        surplus = holders if source else {*holders, *(sources or moved)}
        removed = [key for one in keys if one in surplus for key in keys[one]]
        with_data = [key for key in removed if key in values and olds[key].has_data(values[key], base)]
        rivals = {_member(key): values.get(key) for key in keys[source]} if source else {}
        for key in with_data:
            if _member(key) not in rivals or not is_one_value(rivals[_member(key)], values[key]):
                fail_undoing(old, new, key.rpartition(":")[2])
        if with_data:
            return None
        for key in removed:
            del olds[key]
            values.pop(key, None)
        if source:
            self._assumed -= {source, new}
            if ":" not in new:
                self._assumed.add(f"{source.rpartition(':')[0]}:{new}")
        return source

    def _fits(self, variable: str, key: str) -> bool:
        may_be_in_any_file = ":" not in key or (variable in self._assumed and variable not in self._older)
        return last_name(variable) == last_name(key) if may_be_in_any_file else variable == key

    def _has_no_effect(self, old: str, new: str, variables: list[str]) -> bool:
        """A rollback to another branch may take the same line again. And a line that found its new name in use was ignored."""
        names = {last_name(old), last_name(new)}
        lines = [line for line in self._lines if names & {*map(last_name, line)}]
        return lines.count((old, new)) == lines.count((new, old)) or (len(lines) == 1 and self._older.issuperset(variables))


def _keys_by_id(olds: dict[str, Old]) -> dict[str, list[str]]:
    keys: dict[str, list[str]] = {}
    for key, one in olds.items():
        if not one.is_imported:
            file, _, name = key.rpartition(":")
            keys.setdefault(f"{file or one.file}:{name.partition('.')[0]}", []).append(key)
    return keys


def _member(key: str) -> str:
    """Returns `turns` for `chat.py:Chat.turns`, and "" for `chat.py:turns`."""
    return key.rpartition(":")[2].partition(".")[2]
