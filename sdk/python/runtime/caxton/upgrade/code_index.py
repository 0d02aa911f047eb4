"""Finds the code of a module's functions by their names, and the instructions that make functions of it."""

import importlib
import sys
from types import CodeType

from .files import code_lists, instructions, nested_codes

# A function, its instructions, and the index of the one that loads some code.
Site = tuple[CodeType, list[tuple[int, str, int]], int]


class CodeIndex:
    def __init__(self, module: str) -> None:
        self._by_name: dict[str, list[CodeType]] = {}
        # By the id of some code: the functions that have it as a constant.
        self._outers: dict[int, list[CodeType]] = {}
        # By the id of a function, and then by that of the code which it loads. Filled on demand, because packages are large.
        self._sites: dict[int, dict[int, list[Site]]] = {}
        self._named: dict[str, list[CodeType]] = {}
        for code in _codes_of(module):
            self._by_name.setdefault(code.co_qualname, []).append(code)
            for part in code.co_consts:
                if type(part) is CodeType:
                    self._outers.setdefault(id(part), []).append(code)

    def named(self, name: str) -> list[CodeType]:
        """Lists code once for each expression that makes a function of it. Equal lambdas on one line share their code."""
        if name not in self._named:
            self._named[name] = [code for code in self._by_name.get(name, ()) for _ in range(max(1, len(self.sites(code))))]
        return self._named[name]

    def sites(self, code: CodeType) -> list[Site]:
        return [site for outer in self._outers.get(id(code), ()) for site in self._sites_in(outer).get(id(code), ())]

    def _sites_in(self, outer: CodeType) -> dict[int, list[Site]]:
        if id(outer) not in self._sites:
            found = self._sites[id(outer)] = {}
            steps = [*instructions(outer)]
            for at, (_, operation, argument) in enumerate(steps):
                if operation == "LOAD_CONST":
                    found.setdefault(id(outer.co_consts[argument]), []).append((outer, steps, at))
        return self._sites[id(outer)]


def _codes_of(name: str) -> list[CodeType]:
    try:
        module = importlib.import_module(name)
    except (ImportError, ValueError):
        return []
    if name in code_lists:
        return code_lists[name]
    read = getattr(getattr(module.__spec__, "loader", None), "get_code", None)
    code = read(name) if read else (sys.modules["_caxton"].library_module(name) or [None])[0]
    return [] if code is None else nested_codes(code)
