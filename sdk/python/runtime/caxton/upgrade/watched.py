"""Learns which keys of a dict the author's code reads, and fails a migration that uses an old name of a `rename`."""

from collections.abc import Container, Iterator, Mapping
from types import CodeType
from typing import Any

from .files import consumer_of, own_codes, steps_of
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


def refuse_old_fields(codes: list[CodeType], renamed: Mapping[str, str], variables: Container[str]) -> None:
    """Takes the code of a migration. Other objects may have a field of the same name, if other code uses that."""
    optional = {key for code in codes if renamed for key in _optional_keys(code)}
    for old, new in renamed.items():
        field = last_name(old)
        if "." in old and field in optional and field not in variables:
            # No rename reaches the keys in a JSON text.
            is_gone = old.startswith("*.") and all("loads" not in code.co_names for code in codes)
            others = () if is_gone else (code for code in own_codes() if code not in codes)
            if not any(field in (*code.co_consts, *code.co_names) for code in others):
                raise _old_name_error(field, last_name(new))


def _optional_keys(code: CodeType) -> Iterator[Any]:
    """Yields the keys whose absence raises nothing, as in `row.get("a")`, `getattr(row, "a", 0)` and `"a" in row`."""
    steps = steps_of(code)
    words = [code.co_names[argument >> 1] if name in ("LOAD_ATTR", "LOAD_GLOBAL") else name for name, argument in steps]
    calls = [range(at, consumer_of(steps, at, 0)) for at, word in enumerate(words) if word in ("getattr", "hasattr")]

    def is_key(at: int) -> bool:
        is_read = words[at - 1] in ("get", "pop", "setdefault") or any(at in call for call in calls)
        return is_read or words[consumer_of(steps, at + 1, 1)] == "CONTAINS_OP"

    # A local may hold the key, as in `for key in ("a", "b")`.
    has_local_key = any(
        word in ("LOAD_FAST", "LOAD_DEREF") and words[at + 1] != "CONTAINS_OP" and is_key(at) for at, word in enumerate(words)
    )
    for at in (at for at, word in enumerate(words) if word == "LOAD_CONST"):
        key = code.co_consts[steps[at][1]]
        if is_key(at):
            yield key
        elif has_local_key and words[at + 1].startswith(("STORE_FAST", "STORE_DEREF", "GET_ITER")):
            yield from key if type(key) is tuple else [key]


def _old_name_error(old: str, new: str) -> NameError:
    return NameError(f"it uses {old}, but spec.upgrade.rename applies first. Use {new} in the migration, or remove the rename")
