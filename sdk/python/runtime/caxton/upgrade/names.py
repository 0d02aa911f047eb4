"""Renames the keys of variables and of exported states."""

from typing import Any


def name_taken(old: str, new: str) -> TypeError:
    return TypeError(f"{old} can't be renamed to {new}, because the actor has both. Use a migration, or roll back with --restore")


def rename_key(values: dict[str, Any], old: str, new: str) -> None:
    """The value that has the new name gets the old one. So a version that reuses a renamed name can be rolled back."""
    swapped = {old: new, new: old}
    items = [(swapped.get(key, key), value) for key, value in values.items()]
    values.clear()
    values.update(items)
