"""Learns which keys of a dict the author's code reads."""

from collections.abc import Iterator
from typing import Any


class Watched(dict[Any, Any]):
    """A dict that records which of its keys are read."""

    read: set[Any] | None = None
    assigned: frozenset[Any] = frozenset()

    def _note(self, *keys: Any) -> None:
        if Watched.read is not None:
            Watched.read.update(keys)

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
