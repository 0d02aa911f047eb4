"""Compiles Python's standard library, and the packages that come with it, for the interpreter of agents.

Usage: python3.13 library.py LIB PACKAGES ZONES OUT. ZONES is like /usr/share/zoneinfo. Writes two files to OUT: frozen.h
has the modules that Python needs before it can import others, and `library` has all others, in the format that
interpreter.c reads. Runs on the same version of Python as the interpreter, because the format of compiled code changes with
each version.
"""

import marshal
import os
import re
import sys

HERE = os.path.dirname(os.path.abspath(__file__))
FROZEN = ("encodings", "encodings.aliases", "encodings.utf_8")
# Modules that need what an agent does not have: files, processes, threads, a terminal, or code in C that is left out.
LEFT_OUT = re.compile(
    r"(test|idlelib|turtledemo|turtle|tkinter|lib2to3|ensurepip|pip|pydoc_data|curses|dbm|sqlite3|venv|multiprocessing"
    r"|_pyrepl|__phello__|_ios_support|_android_support|_apple_support|site-packages|ctypes|wsgiref|xmlrpc|socketserver)"
    r"(\.|$)|.*\.tests?(\.|$)"
)
# Replacements for modules that others import but hardly use.
ABSENT = {
    "_bz2": ("bz2-codec.py", False),
    "_interpqueues": ("interpreters.py", False),
    "_interpreters": ("interpreters.py", False),
    "asyncio": ("asyncio.py", True),
    "meteorjson": ("meteorjson.py", False),
    "multiprocessing": ("multiprocessing.py", True),
    "multiprocessing.context": ("multiprocessing.py", False),
    "select": ("socket.py", False),
    "socket": ("socket.py", False),
    "_socket": ("socket-types.py", False),
    "socketserver": ("socketserver.py", False),
    "ssl": ("ssl.py", False),
    "subprocess": ("subprocess.py", False),
    "_sysconfigdata__wasi_wasm32-wasi": ("sysconfigdata.py", False),
}
# Files whose code is added to the end of a module.
ADDED = {"zoneinfo._common": "time-zones.py", "zoneinfo._tzpath": "time-zones.py"}


def code_of(path, name):
    with open(path, "rb") as file:
        source = file.read()
    if name in ADDED:
        with open(os.path.join(HERE, ADDED[name]), "rb") as file:
            source += b"\n" + file.read()
    if name == "_caxton_packages":
        with open(os.path.join(HERE, "packages", "requirements.txt")) as file:
            source += f"VERSIONS = {dict(re.findall(r'(?m)^(\S+)==(\S+)', file.read()))}".encode()
    shown = "/lib/" + name.replace(".", "/") + ".py"
    return marshal.dumps(compile(source, shown, "exec", dont_inherit=True, optimize=2))


def modules_in(folder):
    for root, folders, files in os.walk(folder):
        folders[:] = sorted(name for name in folders if name.isidentifier() and name != "__pycache__")
        above = os.path.relpath(root, folder).replace(os.sep, ".").strip(".")
        for file in sorted(files):
            if not file.endswith(".py"):
                continue
            name = f"{above}.{file[:-3]}".strip(".")
            is_package = name.endswith(".__init__")
            name = name.removesuffix(".__init__")
            if not LEFT_OUT.match(name) and name not in ABSENT:
                yield name, (os.path.join(root, file), is_package)


def write_frozen(modules, path):
    table = []
    with open(path, "w") as out:
        for name, (file, is_package) in modules:
            code = code_of(file, name)
            symbol = "code_" + name.replace(".", "_")
            out.write(f"static const unsigned char {symbol}[] = {{{','.join(map(str, code))}}};\n")
            table.append(f'{{"{name}", {symbol}, {len(code)}, {int(is_package)}}}')
        out.write(f"static const struct _frozen boot_modules[] = {{{', '.join(table)}, {{0}}}};\n")


def time_zones(root):
    """Returns the data of all time zones by their names, and a list of the names."""
    zones = {}
    for folder, folders, files in os.walk(root):
        folders[:] = [name for name in folders if name not in ("posix", "right")]
        for file in (os.path.join(folder, name) for name in files if name != "localtime"):
            with open(file, "rb") as opened:
                data = opened.read()
            if data.startswith(b"TZif"):
                # Python reads only the second part. The first one repeats it with fewer bits.
                second = data[:20] + bytes(24) + data[data.index(b"TZif", 4) :]
                zones["zoneinfo/" + os.path.relpath(file, root)] = marshal.dumps(second)
    if not zones:
        sys.exit(f"{root} has no time zones")
    zones["zoneinfo/"] = marshal.dumps([name.partition("/")[2] for name in sorted(zones)])
    return zones


def write_library(modules, zones, path):
    entries = {name: (code_of(file, name), is_package) for name, (file, is_package) in modules.items()}
    entries.update((name, (data, False)) for name, data in time_zones(zones).items())
    # Sorted as the interpreter compares them: by bytes.
    table = sorted((name.encode(), code, is_package) for name, (code, is_package) in entries.items())
    names = [name for name, _, _ in table]
    codes = [code for _, code, _ in table]
    name_at = 4 + 16 * len(table)
    code_at = name_at + sum(map(len, names))
    with open(path, "wb") as out:
        out.write(len(table).to_bytes(4, "little"))
        for name, code, is_package in table:
            fields = ((name_at, 4), (code_at, 4), (len(code), 4), (int(is_package), 2), (len(name), 2))
            out.write(b"".join(value.to_bytes(size, "little") for value, size in fields))
            name_at += len(name)
            code_at += len(code)
        out.write(b"".join(names + codes))


def main():
    lib, packages, zones, out = sys.argv[1:]
    modules = dict([*modules_in(lib), *modules_in(packages)])
    modules["_caxton_packages"] = (os.path.join(HERE, "packages-metadata.py"), False)
    boot = [(name, modules[name]) for name in FROZEN]
    write_frozen([*boot, ("_caxton_boot", (os.path.join(HERE, "boot.py"), False))], os.path.join(out, "frozen.h"))
    for name, (file, is_package) in ABSENT.items():
        modules[name] = (os.path.join(HERE, "absent", file), is_package)
    write_library(modules, zones, os.path.join(out, "library"))
    print(len(modules), "modules")


main()
