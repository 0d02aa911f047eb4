"""Carries the environment variables that handlers have set, such as API keys."""

import os
import sys
from collections.abc import Callable
from types import FrameType
from typing import Any

_written: set[str] = set()


def watch() -> None:
    """Call it after the top level. `os.environ` calls these two functions for each change."""
    for name in ("putenv", "unsetenv"):
        setattr(os, name, _noting(getattr(os, name)))


def _noting(change: Callable[..., None]) -> Callable[..., None]:
    def note(key: Any, *value: Any) -> None:
        change(key, *value)
        frame: FrameType | None = sys._getframe()
        while frame is not None and frame.f_code.co_name != "_find_and_load":
            frame = frame.f_back
        # What an import sets belongs to the code, and the new code sets it again.
        if frame is None:
            _written.add(os.fsdecode(key))

    return note


def written() -> dict[str, str | None]:
    return {key: os.environ.get(key) for key in sorted(_written)}


def restore(values: dict[str, str | None]) -> None:
    _written.update(values)
    for key, value in values.items():
        if value is None:
            os.environ.pop(key, None)
        else:
            os.environ[key] = value
