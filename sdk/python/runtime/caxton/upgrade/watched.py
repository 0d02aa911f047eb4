"""Learns which keys of a dict the author's code reads, and fails a migration that uses an old name of a `rename`."""

from collections.abc import Iterator, Mapping
from types import CodeType
from typing import Any

from .files import own_codes
from .keys import last_name


class Watched(dict[Any, Any]):
    """A dict that records which of its keys are read."""

    read: set[Any] | None = None
    assigned: frozenset[Any] = frozenset()
    # The new names of the variables that were renamed before the migration, by their old ones.
    renamed: Mapping[str, str] = {}

    def _note(self, *keys: Any) -> None:
        if Watched.read is not None:
            Watched.read.update(keys)
            for key in keys:
                self._refuse_old_name(key)

    def _refuse_old_name(self, key: Any) -> None:
        if Watched.read is not None and key in self.renamed and not super().__contains__(key):
            raise _old_name_error(key, self.renamed[key])

    def __contains__(self, key: Any) -> bool:
        self._refuse_old_name(key)
        return super().__contains__(key)

    def __getitem__(self, key: Any) -> Any:
        self._note(key)
        return super().__getitem__(key)

    def __setitem__(self, key: Any, value: Any) -> None:
        self.assigned |= {key} if Watched.read is not None else set()
        super().__setitem__(key, value)

    def update(self, *others: Any, **named: Any) -> None:
        for key, value in dict(*others, **named).items():
            self[key] = value

    def __ior__(self, other: Any) -> "Watched":  # type: ignore[misc]
        self.update(other)
        return self

    def get(self, key: Any, default: Any = None) -> Any:
        self._note(key)
        return super().get(key, default)

    def pop(self, key: Any, *default: Any) -> Any:
        self._note(key)
        return super().pop(key, *default)

    def setdefault(self, key: Any, default: Any = None) -> Any:
        self._note(key)
        return super().setdefault(key, default)

    # With this, `update`, `copy` and `**` read key by key.
    def __iter__(self) -> Iterator[Any]:
        return super().__iter__()

    def items(self) -> Any:
        self._note(*self)
        return super().items()

    def values(self) -> Any:
        self._note(*self)
        return super().values()


def refuse_old_fields(codes: list[CodeType], renamed: Mapping[str, str]) -> None:
    """Takes the code of a migration. `row.get("old", 0)` would not fail, so this looks for a string that no other code has."""
    for old, new in renamed.items():
        field = last_name(old)
        if "." in old and any(field in code.co_consts for code in codes):
            if not any(field in (*code.co_consts, *code.co_names) for code in own_codes() if code not in codes):
                raise _old_name_error(field, last_name(new))


def _old_name_error(old: str, new: str) -> NameError:
    return NameError(f"it uses {old}, but spec.upgrade.rename applies first. Use {new} in the migration, or remove the rename")
