"""Shows the agent's packages and data files as a folder that can only be read, at "/".

The files stay with the host (src/actors/wasm/python/library.ts). Only agents that have such files get this module.
"""

import builtins
import errno
import io
import marshal
import os
import posix
import stat
import sys
import tokenize
from collections.abc import Callable, Iterator, Sequence
from importlib.machinery import FileFinder, ModuleSpec, PathFinder, SourceFileLoader
from types import CodeType, ModuleType
from typing import IO, Any, Self

import _caxton  # type: ignore[import-not-found]

from .upgrade.initial import importing, opened_files

type AnyPath = str | bytes | os.PathLike[str] | int

_boot = sys.modules["_caxton_boot"]
# The paths of the descriptors from `os.open`. Starlette opens files in this way.
_descriptors: dict[int, str] = {}
_FIRST_DESCRIPTOR = 1000


def _inner(path: AnyPath) -> str:
    return _descriptors.get(path, "\0") if isinstance(path, int) else os.path.normpath("/" + os.fsdecode(path)).lstrip("/")


def _ask(kind: str, path: AnyPath) -> bytes | None:
    answer: bytes | None = _caxton.config_get(f"\0{kind}/{_inner(path)}".encode(errors="replace"))
    return answer


def _error(number: int, path: AnyPath) -> OSError:
    return OSError(number, os.strerror(number), path if isinstance(path, int) else os.fspath(path))


def _read(path: AnyPath) -> bytes:
    content = _ask("file", path)
    if content is None:
        raise _error(errno.ENOENT if _ask("size", path) is None else errno.EISDIR, path)
    return content


class _File(io.BytesIO):
    name: AnyPath = ""


def _open(
    file: AnyPath,
    mode: str = "r",
    buffering: int = -1,
    encoding: str | None = None,
    errors: str | None = None,
    newline: str | None = None,
    *others: object,
    **options: object,
) -> IO[Any]:
    if mode.strip("rbt"):
        raise _error(errno.ENOENT if _ask("size", file) is None else errno.EROFS, file)
    opened = _File(_read(file))
    opened.name = file
    opened_files.add("/" + _inner(file))
    if isinstance(file, int):
        # The file has taken over the descriptor, and has its whole content.
        _close(file)
    return opened if "b" in mode else io.TextIOWrapper(opened, encoding or "utf-8", errors, newline)


def _open_descriptor(path: AnyPath, flags: int, *others: object, **options: object) -> int:
    exists = _ask("size", path) is not None
    if not exists or flags & (os.O_WRONLY | os.O_CREAT):
        raise _error(errno.EROFS if exists else errno.ENOENT, path)
    descriptor = max(_descriptors, default=_FIRST_DESCRIPTOR) + 1
    _descriptors[descriptor] = _inner(path)
    return descriptor


def _close(descriptor: int) -> None:
    if _descriptors.pop(descriptor, None) is None:
        raise _error(errno.EBADF, descriptor)


def _stat(path: AnyPath, **options: object) -> os.stat_result:
    size = _ask("size", path)
    if size is None:
        raise _error(errno.ENOENT, path)
    mode = stat.S_IFREG | 0o444 if size else stat.S_IFDIR | 0o555
    # os.path.samefile compares the second number.
    return os.stat_result((mode, hash(_inner(path)), 0, 1, 0, 0, int(size or 0), 0, 0, 0))


def _access(path: AnyPath, mode: int, **options: object) -> bool:
    return not mode & os.W_OK and _ask("size", path) is not None


def _listdir(path: AnyPath | None = None) -> list[str]:
    names = _ask("list", path or ".")
    if names is None:
        raise _error(errno.ENOENT if _ask("size", path or ".") is None else errno.ENOTDIR, path or ".")
    return names.decode().split("/")


class _Entry:
    """An item of `os.scandir`."""

    def __init__(self, folder: str, name: str) -> None:
        self.name = name
        self.path = os.path.join(folder, name)

    def __fspath__(self) -> str:
        return self.path

    def stat(self, **options: object) -> os.stat_result:
        return _stat(self.path)

    def is_dir(self, **options: object) -> bool:
        return os.path.isdir(self.path)

    def is_file(self, **options: object) -> bool:
        return os.path.isfile(self.path)

    def is_symlink(self) -> bool:
        return False

    is_junction = is_symlink


class _Scan(Iterator[_Entry]):
    def __init__(self, path: str | os.PathLike[str] = ".") -> None:
        self._entries = (_Entry(os.fspath(path), name) for name in _listdir(path))

    def __next__(self) -> _Entry:
        return next(self._entries)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *error: object) -> None:
        self.close()

    def close(self) -> None:
        self._entries.close()


class _Loader(SourceFileLoader):
    def exec_module(self, module: ModuleType) -> None:
        with importing(module.__name__):
            super().exec_module(module)

    def get_data(self, path: str) -> bytes:
        return _read(path)

    def get_code(self, fullname: str | None) -> CodeType:
        compiled = _ask("code", self.path)
        code: CodeType = marshal.loads(compiled) if compiled else self.source_to_code(_read(self.path), _inner(self.path))
        return code


class _Finder(PathFinder):
    @classmethod
    def find_spec(cls, name: str, path: Sequence[str] | None = None, target: ModuleType | None = None) -> ModuleSpec | None:
        if name.partition(".")[0] in sys.stdlib_module_names:
            return None
        # The author's packages have no path, but they can share a namespace with installed ones.
        if path is not None and len(path) == 0:
            path = ["/" + name.rpartition(".")[0].replace(".", "/")]
        spec = super().find_spec(name, path, target)
        # A folder without __init__.py does not hide a package of the interpreter.
        return None if spec is not None and spec.origin is None and _boot.Library.find_spec(name) else spec


def why_missing(module: str) -> str | None:
    """Explains why an installed module, such as compiled code, was left out. The command line writes that into the file."""
    reason = _ask("file", module.replace(".", "/") + ".so")
    return None if reason is None else reason.decode() or f"{module} is compiled code, which an agent can't load."


def _own_resources(name: str) -> object:
    from importlib.resources.readers import FileReader

    return FileReader(_Loader(name, sys.modules[name].__file__ or name.replace(".", "/") + "/"))


def install() -> None:
    """Must run after `standard.install`, which makes all files missing."""
    functions: dict[str, Callable[..., object]] = {
        "access": _access,
        "close": _close,
        "fstat": _stat,
        "listdir": _listdir,
        "lstat": _stat,
        "open": _open_descriptor,
        "scandir": _Scan,
        "stat": _stat,
    }
    # Python's import calls the functions of the module posix.
    for module in (os, posix):
        vars(module).update(functions)
    vars(builtins)["open"] = vars(io)["open"] = vars(tokenize)["_builtin_open"] = _open
    _boot.Program.get_data = _read
    _boot.Program.get_resource_reader = _own_resources
    sys.path[:] = ["/"]
    sys.path_hooks[:] = [FileFinder.path_hook((_Loader, [".py"]))]
    sys.path_importer_cache.clear()
    sys.meta_path.remove(PathFinder)
    sys.meta_path.insert(sys.meta_path.index(_boot.Library), _Finder)
