"""Runs the author's files, and learns from their bytecode which names they declare."""

import marshal
import opcode
import os
import random
import sys
import time
from binascii import crc32
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, nullcontext
from types import CodeType, FrameType, ModuleType
from typing import Any

from .own import OWN

_CLOCKS = ("now", "utcnow", "today", "time", "time_ns", "monotonic")
# Functions whose results are no choice among constants.
_IDS = ("uuid1", "uuid4", "token_bytes")
_STORES = ("STORE_NAME", "STORE_GLOBAL")


class File:
    """One of the author's files."""

    def __init__(self, path: str, module: ModuleType) -> None:
        self.path = path
        self.module = module
        self.checksum = 0
        # Names that the top level assigns, in the order of their last assignments.
        self.declared: dict[str, None] = {}
        # The original name of each name in `from … import …`.
        self.imported: dict[str, str] = {}
        # The module that each of these comes from. The key `*` has those of `from … import *`.
        self.sources: dict[str, tuple[str, ...]] = {}
        # The globals and attributes that the top level uses.
        self.names: tuple[str, ...] = ()
        # Names that functions assign with `global`.
        self.rebound: set[str] = set()
        # Pairs of a global and an attribute that the file assigns.
        self.patched: dict[tuple[str, str], None] = {}
        # Names whose initial values come from random numbers or the clock. True if they may be constants of the code.
        self.by_chance: dict[str, bool] = {}
        # Where the top level has drawn random numbers: offsets in its bytecode.
        self.draws: dict[int, bool] = {}


# By path, each after the files that it imports.
files: dict[str, File] = {}
# Attributes that the author's code assigns on objects other than `self`.
assigned: set[str] = set()
# All globals and attributes that the author's code uses.
mentioned: set[str] = set()
# Hashes of the texts and numbers in the author's code, until the top level has ended.
constants: set[int] = set()
# The code of all functions and classes in each file of the program, by the name of its module.
code_lists: dict[str, list[CodeType]] = {}
_running: dict[str, File] = {}


def install(after_file: Callable[[File], None], around_other: Callable[[str], AbstractContextManager[None]]) -> None:
    """Takes over the import of the program's files. `after_file` is called when the top level of one of the author has ended."""
    program = sys.modules["_caxton_boot"].Program
    run_other = program.exec_module

    def exec_module(module: ModuleType) -> None:
        path, _, marshalled = program.modules[module.__name__]
        if path not in OWN and is_standard(module.__name__):
            run_other(module)
            return
        module.__file__ = path
        code = marshal.loads(marshalled)
        code_lists[module.__name__] = nested_codes(code)
        file = File(path, module)
        if path in OWN:
            _running[path] = file
        try:
            with nullcontext() if path in OWN else around_other(module.__name__):
                exec(code, vars(module))
        finally:
            _running.pop(path, None)
        del program.modules[module.__name__]
        if path not in OWN:
            return
        file.names, file.checksum = code.co_names, crc32(marshalled)
        _read_names(file, code)
        _follow_chance(file, code)
        files[path] = file
        after_file(file)

    def urandom(size: int, /) -> bytes:
        note_draw()
        return draw(size)

    program.exec_module = exec_module
    draw = os.urandom
    os.urandom = vars(random)["_urandom"] = urandom


def is_own(definition: Any) -> bool:
    return getattr(sys.modules.get(definition.__module__), "__file__", None) in OWN


def is_standard(module: str) -> bool:
    top = module.partition(".")[0]
    return top in sys.stdlib_module_names or top == "caxton"


def note_draw() -> None:
    """Remembers which statement of a top level is drawing a random number, if any."""
    if not _running:
        return
    frame: FrameType | None = sys._getframe(1)
    is_choice = True
    while frame is not None:
        code = frame.f_code
        file = _running.get(code.co_filename) or files.get(code.co_filename)
        if code.co_name == "<module>":
            if file is not None:
                file.draws[frame.f_lasti] = is_choice
            return
        if file is not None:
            file.by_chance.update((name, is_choice) for name in rebound_by(code))
        is_choice &= code.co_name not in _IDS
        frame = frame.f_back


def instructions(code: CodeType) -> Iterator[tuple[int, str, int]]:
    """Yields offset, operation and argument. The module `dis` would take ten times as long."""
    data = code.co_code
    high = 0
    for at in range(0, len(data), 2):
        if data[at] == opcode.EXTENDED_ARG:
            high = (high | data[at + 1]) << 8
        elif data[at]:
            yield at, opcode.opname[data[at]], high | data[at + 1]
            high = 0


def steps_of(code: CodeType) -> list[tuple[str, int]]:
    return [step[1:] for step in instructions(code)]


def nested_codes(outer: CodeType) -> list[CodeType]:
    codes = [outer]
    for code in codes:
        codes += [constant for constant in code.co_consts if type(constant) is CodeType]
    return codes[1:]


def own_codes() -> Iterator[CodeType]:
    return (code for file in files.values() for code in code_lists[file.module.__name__])


def locals_of(code: CodeType, operation: str, argument: int) -> tuple[list[str], list[str]]:
    """Returns the names that an instruction stores, and those that it then loads."""
    if "_FAST" not in operation and "_DEREF" not in operation:
        return [], []
    indexes = divmod(argument, 16) if operation.count("FAST") == 2 else [argument]
    names = [code._varname_from_oparg(at) for at in indexes]  # type: ignore[attr-defined]
    stored = operation.count("STORE")
    return names[:stored], names[stored:]


def consumer_of(steps: list[tuple[str, int]], start: int, depth: int) -> int:
    """Returns the index of the step that takes a value. `depth` is 1 for the top of the stack, and 0 for the next value."""
    for at, (operation, argument) in enumerate(steps[start:], start):
        depth += opcode.stack_effect(opcode.opmap[operation], argument)
        if depth <= 1:
            return at
    return start


def rebound_by(code: CodeType) -> list[str]:
    return [code.co_names[argument] for _, operation, argument in instructions(code) if operation == "STORE_GLOBAL"]


def _read_names(file: File, code: CodeType) -> None:
    names = code.co_names
    mentioned.update(names)
    last, last_argument, source = "", 0, ""
    for _, operation, argument in instructions(code):
        if operation == "STORE_ATTR":
            is_local = "FAST" in last or last == "LOAD_DEREF"
            if not (is_local and code.co_varnames[:1] == ("self",)):
                assigned.add(names[argument])
            if last in ("LOAD_GLOBAL", "LOAD_NAME"):
                file.patched[names[last_argument >> (last == "LOAD_GLOBAL")], names[argument]] = None
        elif code.co_name != "<module>":
            if operation == "STORE_GLOBAL":
                file.rebound.add(names[argument])
        elif operation == "IMPORT_NAME":
            source = names[argument]
        elif operation == "CALL_INTRINSIC_1" and last == "IMPORT_NAME":
            file.sources["*"] = (*file.sources.get("*", ()), source)
        elif operation in _STORES:
            if last == "IMPORT_FROM":
                file.sources[names[argument]] = (source,)
                file.imported[names[argument]] = names[last_argument]
            elif last != "IMPORT_NAME":
                file.declared.pop(names[argument], None)
                file.declared[names[argument]] = None
        last, last_argument = operation, argument
    for constant in code.co_consts:
        if type(constant) is CodeType:
            _read_names(file, constant)
        else:
            constants.update(map(hash, constant if type(constant) in (tuple, frozenset) else [constant]))


def _follow_chance(file: File, code: CodeType) -> None:
    """Finds the names that statements assign or change after they have drawn numbers, or read a name that has."""
    names, values = code.co_names, vars(file.module)
    for other in files.values():
        file.by_chance.update(
            (name, other.by_chance[original]) for name, original in file.imported.items() if original in other.by_chance
        )
    # At a deployment the clock stands still. It runs if the top level runs in an actor.
    has_clock = any(name in names for name in _CLOCKS) and time.time() > 1
    if not (file.draws or file.by_chance or has_clock):
        return
    chance: bool | None = None
    has_drawn = has_time = False
    loaded: list[str] = []
    last = ""
    for at, operation, argument in instructions(code):
        has_ended = last in (*_STORES, "STORE_SUBSCR", "STORE_ATTR", "POP_TOP")
        if has_ended and operation not in _STORES:
            chance, has_drawn, has_time, loaded = None, False, False, []
        if at in file.draws:
            chance, has_drawn = chance or file.draws[at], True
        if operation in ("LOAD_NAME", "LOAD_GLOBAL", "LOAD_ATTR"):
            name = names[argument if operation == "LOAD_NAME" else argument >> 1]
            has_time |= has_clock and name in _CLOCKS
            if operation != "LOAD_ATTR":
                loaded.append(name)
                chance = chance or file.by_chance.get(name, chance)
        elif operation in _STORES:
            # A text with a date is more likely a prompt than a record of the start.
            if has_time and type(values.get(names[argument])) is not str:
                file.by_chance[names[argument]] = bool(chance)
            elif chance is not None:
                file.by_chance[names[argument]] = chance
        elif last == "END_FOR":
            # The end of a comprehension has a POP_TOP, which ends no statement.
            operation = ""
        elif has_drawn and operation in ("STORE_SUBSCR", "STORE_ATTR", "POP_TOP"):
            changed = loaded[-1:] if operation != "POP_TOP" else loaded
            file.by_chance.update((name, bool(chance)) for name in changed if not isinstance(values.get(name), str))
        last = operation
