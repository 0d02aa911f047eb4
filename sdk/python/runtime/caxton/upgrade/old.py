"""Describes the variables that an import has read."""

from collections.abc import Container
from typing import Any

from .compare import Base
from .row_numbers import Row
from .shapes import ABSENT


class Old:
    """A variable of the old code, or one that a migration has made."""

    def __init__(self, file: str = "", is_imported: bool = False, is_parked: bool = False) -> None:
        self.file = self.first_file = file
        self.is_imported = is_imported
        self.is_parked = is_parked
        # True if it is parked only because data refers to its objects.
        self.is_parked_constant = False
        # True if it is parked, and another variable has since got its file and name.
        self.is_shadowed = False
        # The `initial.checksum` of the last version that had it. None if an earlier release or an ordinary upgrade has parked it.
        self.checksum: int | None = None
        # True if handlers have changed it, or data refers to its objects.
        self.is_needed = False
        self.is_by_chance = False
        # Says what in it depends on addresses, which differ in the new version.
        self.addresses = ""
        # True if handlers have only assigned it its first value.
        self.is_idle = False
        # Its name in the old code, if `rename` has changed that.
        self.first_name = ""
        # Its entry in `inner.wrapper_labels`, if it has one.
        self.label = ""
        # The result of `row_numbers.numbered_rows`, if the old code has exported it.
        self.rows: list[Row] | None = None
        # True if the code of its package has it, with a first value or through `global`.
        self.is_declared = False
        # True if a handler has imported its module, which is that of a package.
        self.is_late = False
        self.base = ABSENT

    def has_data(self, value: Any, base: Base, ignored: Container[int] = ()) -> bool:
        return self.base is ABSENT or not base.same(value, self.base, ignored)
