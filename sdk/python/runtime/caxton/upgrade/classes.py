"""Finds the new code's classes and functions for those of the old code, and gives old objects the new classes' fields."""

import importlib
import threading
from collections import namedtuple
from collections.abc import Callable, Container, Iterable, Iterator
from contextlib import contextmanager, suppress
from functools import partial
from typing import Any, NoReturn, cast

from . import initial
from .arguments import Parameters
from .closures import Codes
from .fields import (
    COMPUTED,
    OPTIONAL,
    REQUIRED,
    Default,
    complete_model,
    computed_privates,
    declare_extras,
    fields_of,
    has_side_values,
    is_model,
    private_prefix,
    set_afterwards,
)
from .files import assigned, files, is_own, mentioned
from .formulas import formula_of
from .retyped import Retyped
from .shapes import ABSENT, ATOMS, OBJECT, attributes_of, compose, follow, is_immutable, set_attribute, shapes
from .variable import Variable

# Reason, name and the end of the sentence, as in the report for the host.
Problem = tuple[str, str, str]
# In a name such as `*.cents`, stands for all dicts and all classes of the author.
ANY = "*"
# Among the fields in the recipe of a class, says that the hash of an object depends on its contents.
HASHED = "__hash__"


class Missing:
    """Stands for an object that could not be carried. After a rollback it is exported again as it came."""

    _caxton_recipe = True

    def __init__(self, recipe: list[Any], what: str, name: str = "", is_class: bool = False) -> None:
        self.recipe = recipe
        # The state, items and pairs that follow the recipe.
        self.rest: list[Any] = []
        self.what = what
        # A migration reads this as the name of an enum's member.
        self.name = name.rpartition(".")[2]
        self.is_class = is_class
        # Lets a migration tell which function this was.
        self.__name__ = name
        if recipe[:1] == ["missing"] and len(recipe) > 2:
            # A hash can't be continued, but a migration can read its result so far.
            self.digest, self.hexdigest = recipe[2].__bytes__, recipe[2].hex


def is_stand_in(cls: Any) -> bool:
    """Whether this stands for a class that the new code lacks. Migrations can read the attributes of its objects."""
    return isinstance(cls, type) and "_caxton_class" in vars(cls)


def _is_of_author(cls: type) -> bool:
    return bool(vars(cls)["_caxton_class"][1]) if is_stand_in(cls) else is_own(cls)


def _is_shadowed(cls: type, name: str) -> bool:
    """Whether a property of the author hides the attribute of this name, so that no code would see its value."""
    descriptor = next((vars(one)[name] for one in cls.__mro__ if name in vars(one)), None)
    if not hasattr(type(descriptor), "__set__"):
        return False
    code = getattr(
        descriptor.fget if isinstance(descriptor, property) else getattr(descriptor, "__get__", None), "__code__", None
    )
    return code is not None and code.co_filename in files and {"__dict__", "vars"}.isdisjoint(code.co_names)


class _Plan:
    """What becomes of the attributes of those objects of a class that have the same ones."""

    def __init__(self) -> None:
        # The new name of each attribute. None if the class has no place for it.
        self.names: list[str | None] = []
        # The new names of these, by their positions.
        self.removed: dict[int, str] = {}
        self.defaults: dict[str, Default] = {}
        # The new fields that these objects have already, as after a rollback.
        self.present: set[str] = set()
        self.is_plain = False
        # For a model of pydantic 2: the new name of each field that has lost its own.
        self.renamed: dict[str, str | None] | None = None


class Classes:
    def __init__(self, renames: list[tuple[str, str]], drop: list[str], is_rollback: bool, keep: Container[str] = ()) -> None:
        self.keep = keep
        self._renames = renames
        self._drop = drop
        self._is_rollback = is_rollback
        # The names of the old code's top level.
        self.old_names: Container[str] = ()
        # The keys of `successors.first_fields` for the old code. Known only if a variable was just assigned its first value.
        self.old_paths: Container[str] = ()
        # The attributes that the old code assigns from outside of their classes.
        self.old_assigned: Container[str] = ()
        # The result of `arguments.own_parameters` for the old code.
        self.old_parameters: Parameters = {}
        # The result of `hidden_data.imported_variables` for the old code.
        self.old_imports: dict[tuple[str, str], tuple[str, str]] = {}
        # The old code's changed or linked variables for which `hidden_data.is_hidden` is true. None for earlier runtimes.
        self.old_hidden: Container[str] | None = None
        # The partials that the old code has made, by their ids.
        self.old_partials: dict[int, Any] = {}
        # The old name of each class, and its old fields with their defaults.
        self._before: dict[type, tuple[str, dict[str, Any]]] = {}
        self._models: list[tuple[Any, dict[str, str | None]]] = []
        # The models with a field that was an extra, each with its name.
        self.declared_extras: list[tuple[Any, str]] = []
        self._plans: dict[tuple[type, tuple[str, ...]], _Plan] = {}
        # By the id of an object: the object, and its values in fields that its class no longer has. A space in front of a
        # name marks a value that is no loss.
        self.removed: dict[int, tuple[Any, dict[str, Any]]] = {}
        # By the id of an initial object: such a field whose unwritten value was not the default, as in `Plan.price`.
        self.trimmed: dict[int, str] = {}
        # By the id of an initial object that the actor has changed: the initial values of these fields.
        self._removed_initial: dict[int, dict[str, Any]] = {}
        # By the id of an object: `present` of its plan.
        self._present: dict[int, set[str]] = {}
        # The old default of each field that is gone.
        self._removed_defaults: dict[tuple[type, str], Any] = {}
        # New fields without a default, which each object of a class needs.
        self._needed: dict[type, dict[str, str]] = {}
        # The classes whose objects can have a problem.
        self.doubtful: set[type] = {Missing}
        # The files of the old code whose classes and functions were looked up.
        self.used_files: set[str] = set()
        self.retyped = Retyped()
        self.codes = Codes(self._renamed)

    def find(self, file: str, module: str, name: str) -> Any:
        """Returns ABSENT if there is no such definition. One of the author's may have moved to another file."""
        if not file:
            try:
                return follow(importlib.import_module(module), name)
            except ImportError:
                return ABSENT
        variable = self.find_variable(file, name)
        file, name = self._renamed(file, name)
        top = name.partition(".")[0]
        homes = [one for one in files.values() if top in vars(one.module)]
        homes = [one for one in homes if one.path == file] or [one for one in homes if top in one.declared] or homes
        found = {id(value): value for value in (follow(one.module, name) for one in homes)}
        value = found.popitem()[1] if len(found) == 1 else ABSENT
        # No attribute leads to a function that a decorator has captured.
        return variable.initial if value is ABSENT and variable is not None and "." in name else value

    def find_variable(self, file: str, name: str) -> Variable | None:
        file, name = self._renamed(file, name)
        found = [one for one in (initial.variables if file else initial.of_packages) if one.name == name]
        found = [one for one in found if one.file == file] or found
        return found[0] if len(found) == 1 else None

    def _renamed(self, file: str, name: str) -> tuple[str, str]:
        self.used_files.add(file)
        first = name
        for old, new in self._renames:
            old = old.removeprefix(f"{file}:")
            # A fix may undo a rename and repeat it, which leads back to the first name.
            if f"{name}.".startswith(f"{old}.") and (new not in self.old_names or f"{first}.".startswith(f"{new}.")):
                file, _, new = new.rpartition(":") if ":" in new else (file, "", new)
                name = new + name[len(old) :]
        return file, name

    def find_class(self, recipe: list[Any]) -> type:
        _, file, module, name, base, fields, *arguments = recipe
        cls = self.find(file, module, name)
        if arguments and not any(is_stand_in(one) or type(one) is Missing for one in arguments):
            # The class may no longer be generic.
            with suppress(TypeError):
                cls = cls[*arguments]
        if isinstance(cls, type):
            shape = shapes[cls]
            if shape.base is base or (base is tuple and fields and shape.kind == OBJECT):
                self._before[cls] = (name, fields)
                self.doubtful.update([cls] if computed_privates(cls) else ())
                if self.retyped.compare(cls, f"{module}:{name}", partial(self.renamed_field, cls)):
                    self.doubtful.add(cls)
                return cls
        return self._stand_in(recipe)

    def _stand_in(self, recipe: list[Any]) -> type:
        _, _, module, name, base, fields, *_ = recipe
        if base is tuple and fields:
            base = cast(Any, namedtuple)("Old", fields, rename=True)
        values = {"_caxton_class": recipe, "__module__": module, "__qualname__": name}
        if HASHED in fields:
            # The real class computes its hash from the fields, so the next export must fill the object before a set gets it.
            values["__hash__"] = lambda self: id(self)
        cls = type(name.rpartition(".")[2], (base if isinstance(base, type) else object,), values)
        self.doubtful.add(cls)
        return cls

    def refuse_reused_name(self, old: str, new: str) -> None:
        """Called if both names of a rename are in use. Fails a rollback, whose old code would take the data of a version that has
        reused its name for its own. Renames that cancel out do no harm."""
        if self._is_rollback and self._renames.count((old, new)) != self._renames.count((new, old)):
            fail_undoing(old, new, f"the newer code uses {new} for other data")

    def renamed_field(self, cls: type, name: str, present: Container[str]) -> str:
        """Follows renames such as `Cart.items: Cart.lines` or `*.items: *.lines`, and that of a class in its private names."""
        owners = {one.__qualname__ for one in cls.__mro__} | {self._before.get(cls, ("",))[0]}
        if _is_of_author(cls):
            owners.add(ANY)
        for old, new in self._renames:
            (owner, _, field), new_field = old.rpartition("."), new.rpartition(".")[2]
            if owner and owner in owners and name == field and name not in present:
                name = new_field
            elif new in owners and name.startswith(private_prefix(field)):
                name = private_prefix(new_field) + name.removeprefix(private_prefix(field))
        return name

    def reserve(self, first: Any, names: tuple[str, ...]) -> None:
        """Python stores attributes compactly only if the first objects of their class have had them."""
        if names and "__dict__" not in names:
            plan = self._plan(type(first), names)
            for value in (None, ABSENT):
                for name in filter(None, (*plan.names, *plan.defaults)):
                    set_attribute(first, name, value)

    def fill(self, target: Any, names: tuple[str, ...], values: list[Any]) -> None:
        plan = self._plans.get((type(target), names)) or self._plan(type(target), names)
        if plan.is_plain:
            any(map(partial(object.__setattr__, target), names, values))
        else:
            for name, value in self._adapted(target, plan, values).items():
                set_attribute(target, name, value)
            for name, default in plan.defaults.items():
                set_attribute(target, name, default(target))
        if plan.present:
            self._present[id(target)] = plan.present
        if plan.renamed is not None:
            self._models.append((target, plan.renamed))

    def complete_models(self) -> None:
        """Call it when all objects are filled."""
        while self._models:
            model, renamed = self._models.pop()
            if attributes_of(model).get("__pydantic_extra__"):
                for name in declare_extras(model, self.added_fields(type(model))):
                    self.declared_extras.append((model, name))
                    self.retyped.add(type(model), name)
                    self.doubtful.add(type(model))
            complete_model(model, renamed)

    def initial_attributes(self, target: Any, before: dict[str, Any]) -> dict[str, Any]:
        """Adapts the attributes that an object had after the old top level. New fields with defaults count as unchanged."""
        plan = self._plan(type(target), tuple(before))
        found = {name: value for name, value in zip(plan.names, before.values(), strict=True) if name is not None}
        self._removed_initial[id(target)] = {
            plan.removed[at]: one for at, one in enumerate(before.values()) if at in plan.removed
        }
        # An attribute that a handler has deleted stays deleted, whether the class loses that field or gains it.
        with_values = self.removed.get(id(target), (None, {}))[1]
        found |= {name: None for name in plan.removed.values() if name not in with_values}
        for name in (plan.present - self._present.get(id(target), set())) & attributes_of(target).keys():
            set_attribute(target, name, ABSENT)
        new = plan.defaults.keys() - self._before.get(type(target), ("", {}))[1].keys() - self._present.get(id(target), set())
        return found | {name: value for name, value in attributes_of(target).items() if name in new}

    def judge_removed(self, initial: Container[int], same: Callable[[Any, Any], bool]) -> Iterator[Any]:
        """Call it when all objects are filled. Takes the ids of the initial objects, and yields those that would lose data."""
        for key, (target, found) in self.removed.items():
            for name, value in [*found.items()]:
                default = self._removed_defaults[type(target), name]
                is_plain = type(value) in (*ATOMS, list, dict, set, tuple)
                is_data = is_set = not is_plain or (bool(value) if default is None else value != default)
                if key in initial:
                    is_data = not same(value, self._removed_initial.get(key, found).get(name, ABSENT))
                    if is_set and not is_data and not self._is_dropped(type(target), name):
                        self.trimmed[key] = f"{type(target).__qualname__}.{name}"
                if not is_data or self._is_dropped(type(target), name):
                    found[f" {name}"] = found.pop(name)
                elif key in initial:
                    yield target

    def _is_dropped(self, cls: type, name: str) -> bool:
        return f"{cls.__qualname__}.{name}" in self._drop or (f"{ANY}.{name}" in self._drop and _is_of_author(cls))

    def carried(self) -> Iterable[Any]:
        """Returns the new classes of the objects that have been read."""
        return self._before

    def old_name(self, cls: type) -> str:
        return self._before[cls][0]

    def new_fields(self, lost: str) -> list[str]:
        """Returns the names that a field such as `Cart.items` may have got."""
        owner = lost.rpartition(".")[0]
        return [f"{owner}.{name}" for cls in self._before if cls.__qualname__ == owner for name in self.added_fields(cls)]

    def added_fields(self, cls: type) -> list[str]:
        return [name for name in fields_of(cls) if name not in self._before[cls][1]] if cls in self._before else []

    def compose(self, cls: Any, items: list[Any]) -> Any:
        """Matches the items of a named tuple by their names."""
        names = tuple(self._before.get(cls, ("", {}))[1])
        if not names or names == getattr(cls, "_fields", None):
            made = compose(cls, items)
            return self.old_partials.setdefault(id(made), made) if cls is partial else made
        if shapes[cls].kind == OBJECT:
            target = object.__new__(cls)
            self.fill(target, names, items)
            return target
        plan = self._plan(cls, names)
        found = dict(zip(plan.names, items, strict=True)) | {name: make(None) for name, make in plan.defaults.items()}
        target = compose(cls, [found.get(name, _UNSET) for name in cls._fields])
        self._adapted(target, plan, items)
        return target

    def _adapted(self, target: Any, plan: _Plan, values: list[Any]) -> dict[str, Any]:
        for at, name in plan.removed.items():
            self.removed.setdefault(id(target), (target, {}))[1][name] = values[at]
        return {name: value for name, value in zip(plan.names, values, strict=True) if name is not None}

    def _plan(self, cls: Any, names: tuple[str, ...]) -> _Plan:
        if (cls, names) in self._plans:
            return self._plans[cls, names]
        plan = self._plans[cls, names] = _Plan()
        shape = shapes[cls]
        old_fields = self._before.get(cls, ("", {}))[1]
        fields = fields_of(cls) if cls in self._before else {}
        fields = {name: default for name, default in fields.items() if not _is_shadowed(cls, name)}
        has_new_fields = not fields.keys() <= old_fields.keys()
        for at, old in enumerate(names):
            name = self.renamed_field(cls, old, fields)
            if name != old and name in names and self.renamed_field(cls, name, fields) == name:
                self.refuse_reused_name(f"{cls.__qualname__}.{old}", f"{cls.__qualname__}.{name}")
                # Two fields can't get one name.
                name = name if self._is_rollback else old
            has_place = name in fields or name in shape.slots or (shape.has_dict and shape.base is not tuple)
            is_unused = old in self.old_assigned and name not in mentioned and is_own(cls) and not is_stand_in(cls)
            # An assignment such as `other.name = …` may be meant for another class, if this one has a new field instead.
            is_assigned = (name in assigned and not has_new_fields) or any(
                f"{one}.{name}" in self.keep for one in (cls.__qualname__, ANY)
            )
            is_assigned |= name != old and name in mentioned
            is_gone = (old in old_fields or is_unused) and name not in fields and not is_assigned and not self._is_rollback
            if has_place and not is_gone and not self._is_dropped(cls, name) and not _is_shadowed(cls, name):
                plan.names.append(name)
                continue
            plan.names.append(None)
            if name not in fields:
                plan.removed[at] = name
                self._removed_defaults[cls, name] = old_fields.get(old, ABSENT)
                self.doubtful.add(cls)
        for name, default in fields.items():
            is_new = name not in old_fields or name in names
            if name in plan.names or not is_new:
                continue
            # The default of a parameter says nothing if old objects have got an argument for it.
            if (formula := formula_of(cls, name)) and not old_fields.keys().isdisjoint(formula.arguments.values()):
                default = COMPUTED
            if name in set_afterwards(cls) and (default != OPTIONAL or name in getattr(cls, "__dataclass_fields__", ())):
                self._needed.setdefault(cls, {})[name] = REQUIRED if default == REQUIRED else COMPUTED
                self.doubtful.add(cls)
            elif callable(default):
                plan.defaults[name] = default
            elif default in (REQUIRED, COMPUTED) and (default == REQUIRED or not hasattr(cls, name) or name in shape.slots):
                self._needed.setdefault(cls, {})[name] = default
                self.doubtful.add(cls)
        plan.present = (fields.keys() - old_fields.keys()) & {*names}
        is_described = any(hasattr(type(getattr(cls, name, None)), "__set__") for name in set(names) - shape.slots.keys())
        plan.is_plain = plan.names == list(names) and not plan.defaults and not is_described and "__dict__" not in names
        plan.is_plain &= shape.base is not threading.local
        if is_model(cls) and (not plan.is_plain or has_side_values(cls) or "__pydantic_fields_set__" not in names):
            plan.renamed = {old: new for old, new in zip(names, plan.names, strict=True) if old != new}
        return plan

    @contextmanager
    def showing_removed_fields(self) -> Iterator[None]:
        """Lets migrations read the fields that classes no longer have. What they have read is no loss."""

        def read(name: str, target: Any) -> Any:
            found = self.removed.get(id(target), (None, {}))[1]
            if name in found:
                found[f" {name}"] = found.pop(name)
            if f" {name}" not in found:
                raise AttributeError(f"{type(target).__name__} has no attribute {name}")
            return found[f" {name}"]

        shown = [(cls, name, vars(cls).get(name, ABSENT)) for cls, name in self._removed_defaults]
        for cls, name, _ in shown:
            type.__setattr__(cls, name, property(partial(read, name), None, partial(read, name)))
        yield
        for cls, name, before in shown:
            type.__delattr__(cls, name) if before is ABSENT else type.__setattr__(cls, name, before)

    def problems_of(self, value: Any) -> Iterator[Problem]:
        """Takes an object of a class in `doubtful`. The name is empty if it is that of the variable.

        The reason "function" says that one of the author is gone. The host gets it as "class"."""
        cls = type(value)
        if cls is Missing and value.recipe[0] == "name" and value.recipe[1] and not self._is_rollback:
            yield "function", value.__name__, ""
        elif cls is Missing:
            yield ("class", value.__name__, "") if value.is_class else ("value", "", f" is {value.what}")
        elif is_stand_in(cls):
            yield "class", cls.__qualname__, ""
        for name, data in self.removed.get(id(value), (None, {}))[1].items():
            # An alias has no new name that `rename` could give it.
            is_alias = not is_immutable(data) and id(data) in map(id, attributes_of(value).values())
            if is_alias and _is_shadowed(cls, name) and not self._is_rollback:
                text = "is hidden by a property. Another field has the same object, so `del` this one in a migration"
                yield "value", f"{cls.__qualname__}.{name}", f".{name} {text}"
            elif not name.startswith(" "):
                yield "gone", f"{cls.__qualname__}.{name}", f".{name}"
        for name in self._needed.get(cls, ()):
            if (getattr(value, name) if isinstance(value, tuple) else attributes_of(value).get(name, _UNSET)) is _UNSET:
                if name not in self.fields_to_compute(value):
                    yield "value", "", lacks_field(cls, name)
        for name in computed_privates(cls):
            if name not in (attributes_of(value).get("__pydantic_private__") or ()):
                yield "value", "", lacks_field(cls, name)

    def fields_to_compute(self, value: Any) -> list[str]:
        """Returns the new fields for which the class of an object has a formula."""
        cls: Any = type(value)
        return [name for name, default in self._needed.get(cls, {}).items() if default == COMPUTED and formula_of(cls, name)]


def lacks_field(cls: type, name: str) -> str:
    fix = ", which its constructor computes:" if name in set_afterwards(cls) else ": give the field a default, or"
    return f" lacks the new field {name} of {cls.__qualname__}{fix} set it in a migration"


# In a named tuple, in place of a new field that has no default.
_UNSET = Missing(["missing", "a field without a value"], "a new field without a default")


def fail_undoing(old: str, new: str, why: str) -> NoReturn:
    raise TypeError(f"the rename of {new} to {old} can't be undone, because {why}. Deploy a fix, or roll back with --restore")
