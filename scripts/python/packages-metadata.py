"""Tells importlib.metadata the versions of the packages in the interpreter. library.py fills VERSIONS."""

import re
from importlib.metadata import Distribution
from typing import NoReturn

VERSIONS: dict[str, str] = {}


class BuiltIn(Distribution):
    def __init__(self, name: str) -> None:
        self._name = name

    def read_text(self, filename: str) -> str | None:
        return f"Name: {self._name}\nVersion: {VERSIONS[self._name]}\n" if filename == "METADATA" else None

    def locate_file(self, path: object) -> NoReturn:
        raise FileNotFoundError(path)


def named(name: str | None) -> list[BuiltIn]:
    return [BuiltIn(one) for one in VERSIONS if name is None or re.sub("[-_.]+", "-", name.lower()) == one]
