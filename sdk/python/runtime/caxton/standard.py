"""Makes modules of the standard library use the host: output becomes log lines, and random numbers differ in each actor."""

import asyncio
import builtins
import errno
import io
import logging
import os
import random
import sys
import threading
import time

import _caxton

from . import shields, task_groups
from .failure import traced
from .upgrade.files import note_draw

_INFO, _WARNING, _ERROR = 1, 2, 3


class _Lines(io.RawIOBase):
    """A stream whose lines become log lines."""

    def __init__(self, level):
        self._level = level
        self._line = b""

    def writable(self):
        return True

    def write(self, data):
        *lines, self._line = (self._line + data).split(b"\n")
        for line in lines:
            _caxton.log(self._level, line)
        return len(data)


def _output(level):
    return io.TextIOWrapper(io.BufferedWriter(_Lines(level)), "utf-8", "replace", line_buffering=True)


class _Handler(logging.Handler):
    def emit(self, record):
        try:
            text = record.getMessage()
        except Exception as error:
            # The program continues after a wrong log line, as everywhere in Python.
            place = f'  File "{record.pathname}", line {record.lineno}, in {record.funcName}'
            text = f"a log line has wrong arguments\n{place}\n{type(error).__name__}: {error}"
        if record.exc_info and record.exc_info[1] is not None:
            text += "\n" + traced(record.exc_info[1])
        level = min(_ERROR, max(0, record.levelno // 10 - 1))
        _caxton.log(level, text.encode("utf-8", "replace"))


class _Random(random.Random):
    """Gets a seed with the first number that it draws in each turn, until the program sets or reads its state. New actors,
    forks and reverted actors start with a copy of a memory, so a seed in that memory would repeat its numbers.
    """

    _is_seeded = False
    _keeps_seed = False

    def seed(self, a=None, version=2):
        self._is_seeded = True
        self._keeps_seed = a is not None
        super().seed(a, version)

    def random(self):
        note_draw()
        if not self._is_seeded:
            self.seed()
        return super().random()

    def getrandbits(self, bits):
        note_draw()
        if not self._is_seeded:
            self.seed()
        return super().getrandbits(bits)

    def getstate(self):
        if not self._is_seeded:
            self.seed()
        self._keeps_seed = True
        return super().getstate()

    def setstate(self, state):
        self._is_seeded = self._keeps_seed = True
        super().setstate(state)


def forget_seed() -> None:
    """Called before each turn."""
    _generator._is_seeded = _generator._keeps_seed


def _replace_generator():
    global _generator
    before = random._inst
    random._inst = _generator = generator = _Random()
    forget_seed()
    for name, value in [*vars(random).items()]:
        if getattr(value, "__self__", None) is before:
            setattr(random, name, getattr(generator, name))


def _wait(*arguments, **options):
    raise RuntimeError("an agent has one thread, which must not wait: use asyncio, such as 'await asyncio.sleep(1)'")


def _find_no_file(path=".", *arguments, **options):
    """Fails as where the file is missing, because programs expect that and go on without it."""
    raise FileNotFoundError(errno.ENOENT, os.strerror(errno.ENOENT), path)


def _run_no_program(*arguments, **options):
    raise OSError("an agent has no processes")


def install():
    # Packages look for their configuration there, and fail if `Path.home()` does.
    os.environ["HOME"] = "/home"
    os.system = _run_no_program
    builtins.open = io.open = _find_no_file
    for name in ("listdir", "lstat", "mkdir", "open", "readlink", "remove", "rename", "scandir", "stat", "unlink"):
        setattr(os, name, _find_no_file)
    time.sleep = threading.Condition.wait = threading.Thread.start = _wait
    # An agent has one loop, which always runs. LangGraph sets it again.
    asyncio.set_event_loop = lambda loop: None
    asyncio.shield = shields.shield
    asyncio.TaskGroup.create_task = task_groups.create_task
    asyncio.TaskGroup.__aenter__ = task_groups.enter_group
    asyncio.TaskGroup.__aexit__ = task_groups.exit_group
    asyncio.TaskGroup._abort = task_groups.abort
    sys.stdout = _output(_INFO)
    sys.stderr = _output(_ERROR)
    logging.basicConfig(level=logging.DEBUG, handlers=[_Handler()])
    logging.getLogger("asyncio").setLevel(logging.WARNING)
    _replace_generator()
