"""Finds the variable that a rename means when a rollback undoes it.

Only the newest and the oldest program are known, and a line may omit its files. So a line can fit several variables, or lead to a
name that a newer variable has taken."""

from functools import cached_property
from typing import Any

from . import initial
from .classes import fail_undoing
from .compare import Base
from .keys import is_one_value, last_name
from .old import Old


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

    def clear_way(self, old: str, new: str, olds: dict[str, Old], values: dict[str, Any], base: Base) -> str | None:
        """Removes the variables that a line may confuse. Fails for one with data, unless the renamed variable has the same.

        Returns the name under which to find that variable, or None if the line has no effect."""
        if _member_in(old) or _member_in(new):
            return old
        keys = _keys_by_id(olds)
        sources = [one for one in keys if self._fits(one, old)]
        occupants = [one for one in keys if self._fits(one, new) and one not in sources]
        if occupants and self._was_ignored(old, new, sources + occupants):
            return None
        source = sources[0] if len(sources) == 1 else None
        # Without a source, the variable may have moved on to another file, which needs no line.
        moved = [one for one in keys if self._fits(one, last_name(old)) and (one in self._assumed or one not in self._older)]
        if (not sources and not moved) or (old in olds and olds[old].is_imported):
            return old
        confusable = occupants if source else {*occupants, *(sources or moved)}
        meant = {_member_in(key): values.get(key) for key in keys[source]} if source else {}
        for variable, key in [(one, key) for one in keys if one in confusable for key in keys[one]]:
            if key not in values or not olds[key].has_data(values[key], base):
                del olds[key]
                values.pop(key, None)
            elif _member_in(key) not in meant or not is_one_value(meant[_member_in(key)], values[key]):
                fail_undoing(old, new, f"{variable} has data, and another variable has or had its name")
        if source:
            self._assumed -= {source, new}
            if ":" not in new:
                self._assumed.add(f"{source.rpartition(':')[0]}:{new}")
        return source

    def _fits(self, variable: str, key: str) -> bool:
        may_be_in_any_file = ":" not in key or (variable in self._assumed and variable not in self._older)
        return last_name(variable) == last_name(key) if may_be_in_any_file else variable == key

    def _was_ignored(self, old: str, new: str, variables: list[str]) -> bool:
        """A line that found its new name in use has had no effect."""
        names = {last_name(old), last_name(new)}
        return sum(not names.isdisjoint(map(last_name, line)) for line in self._lines) == 1 and self._older.issuperset(variables)


def _keys_by_id(olds: dict[str, Old]) -> dict[str, list[str]]:
    keys: dict[str, list[str]] = {}
    for key, one in olds.items():
        if not one.is_imported:
            file, _, name = key.rpartition(":")
            keys.setdefault(f"{file or one.file}:{name.partition('.')[0]}", []).append(key)
    return keys


def _member_in(key: str) -> str:
    """Returns `turns` for `chat.py:Chat.turns`, and "" for `chat.py:turns`."""
    return key.rpartition(":")[2].partition(".")[2]
