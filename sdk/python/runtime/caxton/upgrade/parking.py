"""Keeps the variables that this version lacks, with their first values, so that a later version can merge them as usual."""

from types import FunctionType
from typing import Any

from . import initial
from .closures import Closure
from .compare import Base
from .constants import first_objects
from .merge import Merge
from .old import Old
from .pairs import Place
from .report import Report
from .results import CACHED
from .shapes import ABSENT, COMPOSITE, shapes
from .survey import Survey
from .tombstones import remember_order
from .variable import Variable, idle, package_in
from .written import Slot, find_written

# The parked variable that carries `Merge.detached`: its first value lists the copies, and its value the objects they stand for.
# Earlier releases take it for a variable of a package that is gone.
DETACHED = "<parked>.detached"
# The parked constant that carries `Base.removed_rows`. Like any other, it is released when no data refers to its objects.
REMOVED = "<parked>.removed"


class Parking:
    def __init__(self, old: dict[str, Old], values: dict[str, Any], base: Base, report: Report, is_rollback: bool) -> None:
        self._old = old
        self._values = values
        self._base = base
        self._report = report
        self._is_rollback = is_rollback
        self._variables: list[Variable] = []
        # The parked variables that return to their own version. Its differences from the present code are no edits for them.
        self.restored = {key for key, one in old.items() if is_rollback and one.is_parked and one.checksum == initial.checksum}

    def is_of_rollback(self, key: str) -> bool:
        """Takes a parked variable. An ordinary upgrade parks only idle and deleted ones, which the host need not check."""
        if key not in self._values or package_in(key):
            return False
        return self._checksum(key) is not None or not (self._old[key].is_idle or self._values[key] is ABSENT)

    def _checksum(self, key: str) -> int | None:
        return self._old[key].checksum if self._is_rollback or self._old[key].is_parked else None

    def refuse_trimmed(self, keys: list[str], merge: Merge, trimmed: dict[int, str]) -> None:
        """Takes `Classes.trimmed`. A stored first object gets such a field back only if it is paired again on its return.

        A hotfix may remove an object of this version, and a stored tuple stays a copy in a fix."""
        stored: dict[str, Any] = {}

        def note(slot: Slot) -> str:
            if shapes[type(slot.value)].kind == COMPOSITE or id(slot.value) in merge.moved:
                stored[str(id(slot.value))] = slot.value
            return ""

        for key in keys if trimmed else ():
            stored.clear()
            find_written(self._base, key, self._values[key], self._old[key].base, note)
            for field in {trimmed[id(one)]: None for one, _, _ in first_objects(self._base, stored) if id(one) in trimmed}:
                self._report.lose(field, "gone", key)

    def park(self, keys: list[str], changed: set[str], rows: list[list[Any]], merge: Merge, survey: Survey) -> None:
        """Call it after the other walks of the survey, and before the merge changes any object."""
        self._report.hasParked |= any(map(self.is_of_rollback, keys))
        with_data = {
            key for key in keys if key in changed and self._old[key].has_data(self._values[key], self._base, merge.moved)
        }
        # A loss counts only in a variable with data, so these must reach a shared object before a constant does.
        for key in sorted(keys, key=lambda key: key not in with_data):
            old, value = self._old[key], self._values[key]
            # The fix that follows a rollback has the newest name, with or without the line that renames it.
            file, name = (old.first_file, old.first_name or key) if self._is_rollback else (old.file, key)
            variable = self._add(file, name.rpartition(":")[2], value, old.base, self._checksum(key))
            variable.origin = ABSENT if old.is_imported else None
            if old.is_by_chance:
                initial.by_chance.add(variable)
            if old.is_declared:
                initial.parked_declared.append(variable)
            if old.is_idle:
                idle[variable] = value
            elif key in with_data and value is not ABSENT and not package_in(key):
                self._report.parked.append(name)
            for (reason, field), path in survey.of_parked(value, Place(key), key in with_data).items():
                self._report.lose(field, reason, path)
        self._report.parkedPackages += filter(package_in, keys)
        if rows:
            self._add("", REMOVED, rows, rows, None)
        for value in (rows, *survey.contexts):
            survey.of_parked(value, Place(""), False)
        if merge.detached:
            copies, originals = map(list, zip(*merge.detached, strict=True))
            self._add("", DETACHED, originals, copies, None)

    def _add(self, file: str, name: str, value: Any, first: Any, checksum: int | None) -> Variable:
        # An equal number that is another object would count as assigned.
        variable = Variable(file, "", {name: value if self._base.is_unwritten(value, first) else first}, name)
        variable.remember({}, self._base.content_to_keep)
        for one in variable.objects:
            if id(one) in self._base.reordered:
                remember_order(one)
        # It gets its name last, because `remember` limits the size of a package's variable.
        variable.name = name
        variable.put(value)
        initial.parked[variable] = checksum
        self._variables.append(variable)
        return variable

    def finish(self, merge: Merge, survey: Survey) -> None:
        """Call it after `Survey.redirect`."""
        for variable in self._variables:
            variable.put(survey.final(variable.get()))
            follow_moves(variable, merge)


def follow_moves(variable: Variable, merge: Merge) -> None:
    """Lets the first value refer to this version's objects, as the value does. Otherwise such slots would count as written."""

    def final(value: Any) -> Any:
        new = merge.moved.get(id(value), (None, value))[1]
        # A cache that is built again has other parts, so its slot has to count as written.
        return value if type(new) is CACHED and not merge.is_claimed(new) else new

    objects: list[Any] = []
    contents: list[Any] = []
    for value, start, end in variable.spans():
        new = final(value)
        # A variable of this version has the first contents of a paired object.
        if new is value or (type(value) is Closure and type(new) is FunctionType and not merge.is_claimed(new)):
            objects.append(new)
            contents += (end - start, *map(final, variable.contents[start:end]))
    variable.initial, variable.objects, variable.contents = final(variable.initial), tuple(objects), contents
