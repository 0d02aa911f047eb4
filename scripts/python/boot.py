"""The first module of the interpreter: imports the library, compiles programs, and loads compiled ones.

The programs themselves, and the runtime in sdk/python/runtime, come with each deployment.
"""

import marshal
import sys

import _caxton

# Numbers of the functions that the node calls, as in src/actors/wasm/python/python-guest.ts.
FAILED, COMPILE, PREPARE = 0, 1, 2


def spec_of(name, loader, is_package):
    from _frozen_importlib import ModuleSpec

    spec = ModuleSpec(name, loader, is_package=is_package)
    spec.has_location = False
    return spec


class Library:
    """Imports modules of the standard library and of built-in packages. Their code takes no memory of an actor until then."""

    @staticmethod
    def find_spec(name, path=None, target=None):
        found = _caxton.library_module(name)
        if found is None:
            return None
        spec = spec_of(name, Library, found[1])
        spec.loader_state = found[0]
        return spec

    @staticmethod
    def create_module(spec):
        return None

    @staticmethod
    def exec_module(module):
        spec = module.__spec__
        # Some packages load a module twice, to change the second copy.
        code = spec.loader_state or _caxton.library_module(spec.name)[0]
        spec.loader_state = None
        exec(code, module.__dict__)

    @staticmethod
    def find_distributions(context: object) -> list:
        import _caxton_packages

        return _caxton_packages.named(context.name)


class Program:
    """Imports the files of the agent. `modules` has the path, kind and code of those that were not imported yet."""

    modules = {}
    entry = ""

    @staticmethod
    def find_spec(name, path=None, target=None):
        if name not in Program.modules:
            return None
        path, is_package, code = Program.modules[name]
        if code is None:
            raise ModuleNotFoundError(f"{name} is compiled code, which an agent can't load", name=name, path=path)
        return spec_of(name, Program, is_package)

    @staticmethod
    def create_module(spec):
        return None

    @staticmethod
    def exec_module(module):
        module.__file__, _, code = Program.modules[module.__name__]
        exec(marshal.loads(code), module.__dict__)
        # The functions of the module have their code now.
        del Program.modules[module.__name__]


def without_built_in(modules: dict) -> dict:
    """Leaves out installed packages with compiled code that the interpreter has itself, perhaps in another version."""
    compiled = {name.partition(".")[0] for name, (_, _, code) in modules.items() if code is None and "." in name}
    built_in = {name for name in compiled if name not in sys.stdlib_module_names and _caxton.library_module(name)}
    if "pydantic_core" in built_in:
        built_in |= {"pydantic", "annotated_types", "typing_extensions", "typing_inspection"}
    return {name: module for name, module in modules.items() if name.partition(".")[0] not in built_in}


def compile_program(files):
    """Compiles files. A line with path and length precedes each. The first is the entry. Returns marshalled modules."""
    modules = {}
    at = 0
    while at < len(files):
        end = files.index(b"\n", at)
        path, length = files[at:end].decode().rsplit(" ", 1)
        at = end + 1 + int(length)
        name, _, kind = path.replace("/", ".").rpartition(".")
        is_package = name.endswith(".__init__")
        code = compile(files[end + 1 : at], path, "exec", dont_inherit=True) if kind == "py" else None
        modules[name.removesuffix(".__init__")] = (path, is_package, code and marshal.dumps(code))
    modules = without_built_in(modules)
    nothing = marshal.dumps(compile("", "", "exec"))
    for name in [*modules]:
        # A folder without __init__.py is a package too.
        while "." in name:
            name = name.rpartition(".")[0]
            modules.setdefault(name, ("", True, nothing))
    return marshal.dumps(modules)


def prepare(program):
    """Loads a compiled program and starts the runtime, but runs nothing of the agent yet."""
    Program.modules.update(marshal.loads(program))
    Program.entry = next(iter(Program.modules))
    import caxton.runtime


def describe(error):
    """Fails the turn, until the runtime has a better way to describe an error."""
    text = f"{type(error).__name__}: {error}"
    if isinstance(error, SyntaxError) and error.filename:
        place = f'  File "{error.filename}", line {error.lineno}\n    {(error.text or "").strip()}'
        text = f"{type(error).__name__}: {error.msg}\n{place}"
    _caxton.fail(text.encode())


sys.meta_path.append(Program)
sys.meta_path.append(Library)
for number, function in ((FAILED, describe), (COMPILE, compile_program), (PREPARE, prepare)):
    _caxton.serve(number, function)
