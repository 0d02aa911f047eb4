"""Finds the fields that the objects of a class have, and their defaults."""

from collections.abc import Callable, Iterator
from functools import cache, partial
from types import CodeType
from typing import Any

from ..json_values import dataclass_fields
from .branches import conditional_offsets
from .files import instructions, is_own, locals_of, steps_of
from .shapes import ATOMS, attributes_of, defaults_of, shapes

# Makes the default of a field for an object.
Default = Callable[[Any], Any]
# In place of a default: every object must have the field.
REQUIRED = "required"
# In place of a default: methods assign the field, so an object may lack it.
OPTIONAL = "optional"
# In place of a default: `__init__` computes the field.
COMPUTED = "computed"
# The methods that a generated constructor calls at its end.
AFTER_INIT = ("__post_init__", "__attrs_post_init__", "model_post_init")
INITIALIZERS = ("__init__", *AFTER_INIT)


def fields_of(cls: Any) -> dict[str, Default | str]:
    """Knows dataclasses, named tuples, attrs, pydantic, and what `__init__` assigns."""
    if issubclass(cls, tuple):
        defaults = getattr(cls, "_field_defaults", {})
        return {name: _constant(defaults[name]) if name in defaults else REQUIRED for name in getattr(cls, "_fields", ())}
    if is_model(cls):
        declared = {name: _model_default(field) for name, field in cls.__pydantic_fields__.items()}
        return dict.fromkeys(shapes[cls].slots, OPTIONAL) | declared
    if not is_own(cls):
        return {}
    fields: dict[str, Default | str] = dict.fromkeys(shapes[cls].slots, OPTIONAL)
    for one in filter(is_own, reversed(cls.__mro__)):
        for name in vars(one).get("__static_attributes__", ()):
            is_private = name.startswith("__") and not name.endswith("__")
            fields.setdefault(private_prefix(one.__name__) + name[2:] if is_private else name, OPTIONAL)
        for method in INITIALIZERS:
            fields.update(_assigned_by(vars(one).get(method)))
    for field in dataclass_fields(cls):
        from dataclasses import MISSING

        if field.name in getattr(cls, "__pydantic_fields__", ()) and field.init:
            fields[field.name] = _model_default(cls.__pydantic_fields__[field.name])
        elif field.default is not MISSING:
            fields[field.name] = _constant(field.default)
        elif field.default_factory is not MISSING:
            fields[field.name] = partial(_call, field.default_factory)
        elif field.init or field.name not in fields:
            fields[field.name] = REQUIRED if field.init else OPTIONAL
    for attribute in getattr(cls, "__attrs_attrs__", ()):
        default = attribute.default
        if hasattr(default, "takes_self"):
            fields[attribute.name] = default.factory if default.takes_self else partial(_call, default.factory)
        elif repr(default) != "NOTHING":
            fields[attribute.name] = _constant(default)
        elif attribute.init:
            fields[attribute.name] = REQUIRED
    if hasattr(cls, "__private_attributes__"):
        for name, model_field in {**cls.__fields__, **cls.__private_attributes__}.items():
            is_required = getattr(model_field, "required", False)
            fields[name] = REQUIRED if is_required else partial(_call, model_field.get_default)
    return fields


@cache
def set_afterwards(cls: Any) -> set[str]:
    """Returns the attributes that are assigned after a generated constructor. Their defaults are only placeholders."""
    validators = getattr(getattr(cls, "__pydantic_decorators__", None), "model_validators", ())
    names = [*AFTER_INIT, *validators]
    found: set[str] = set()
    for name in names:
        for method in (vars(one).get(name) for one in cls.__mro__ if is_own(one)):
            code = getattr(getattr(method, "__wrapped__", method), "__code__", None) if callable(method) else None
            if type(code) is CodeType:
                found.update(code.co_names[argument] for _, step, argument in instructions(code) if step == "STORE_ATTR")
                if not {"setattr", "__setattr__"}.isdisjoint(code.co_names):
                    found.update(one for one in code.co_consts if type(one) is str)
                names += [one for one in _called_on_self(code, cls) if one not in names]
    return found


def _called_on_self(code: CodeType, cls: Any) -> Iterator[str]:
    """Yields `name` for `self.name(…)`, `super().name(…)` and `Class.name(self)`."""
    steps = steps_of(code)
    for (before, loaded), (operation, argument), (after, _) in zip(steps, steps[1:], steps[2:], strict=False):
        if operation == "LOAD_SUPER_ATTR":
            yield code.co_names[argument >> 2]
        elif operation == "LOAD_ATTR" and (argument & 1 or after == "PUSH_NULL"):
            is_self = locals_of(code, before, loaded)[1][-1:] == [*code.co_varnames[:1]]
            if is_self or (before == "LOAD_GLOBAL" and any(one.__name__ == code.co_names[loaded >> 1] for one in cls.__mro__)):
                yield code.co_names[argument >> 1]


def computed_privates(cls: Any) -> list[str]:
    """Returns the private attributes of a model whose defaults are only placeholders."""
    privates = cls.__private_attributes__ if is_model(cls) else {}
    return [name for name, attribute in privates.items() if name in set_afterwards(cls) and _has_default(attribute)]


def _has_default(private: Any) -> bool:
    return bool(private.default_factory) or repr(private.default) != "PydanticUndefined"


def is_model(cls: Any) -> bool:
    """Whether a class is a model of pydantic 2. Those of packages count, because a new release of an SDK adds fields."""
    return hasattr(cls, "__pydantic_fields__") and "__pydantic_fields_set__" in shapes[cls].slots


def has_side_values(model_class: Any) -> bool:
    return bool(model_class.__private_attributes__) or model_class.model_config.get("extra") == "allow"


def complete_model(model: Any, renamed: dict[str, str | None]) -> None:
    """Updates what pydantic 2 keeps beside the fields. `renamed` has the new name of each field that has lost its own."""
    cls: Any = type(model)
    values = vars(model)
    # The order of the attributes is that of `repr` and of the keys in JSON.
    values.update({name: values.pop(name) for name in cls.__pydantic_fields__ if name in values})
    # An object of a dataclass that has become a model has none of these.
    first = {"__pydantic_fields_set__": {*values}, "__pydantic_extra__": None, "__pydantic_private__": None}
    for name in first.keys() - attributes_of(model).keys():
        object.__setattr__(model, name, first[name])
    given = attributes_of(model).get("__pydantic_fields_set__") or set()
    for old in given & renamed.keys():
        given.remove(old)
        given.update(filter(None, [renamed[old]]))
    if cls.model_config.get("extra") == "allow" and attributes_of(model).get("__pydantic_extra__") is None:
        object.__setattr__(model, "__pydantic_extra__", {})
    if cls.__private_attributes__:
        private = attributes_of(model).get("__pydantic_private__")
        object.__setattr__(model, "__pydantic_private__", private := {} if private is None else private)
        for name, attribute in cls.__private_attributes__.items():
            if name not in private and _has_default(attribute) and name not in set_afterwards(cls):
                private[name] = _default_for(attribute, model)


def declare_extras(model: Any, added: list[str]) -> list[str]:
    """Moves the extras of a model to the added fields of the same names, and returns these."""
    extra = model.__pydantic_extra__
    names = [name for name in extra if name in added]
    vars(model).update({name: extra.pop(name) for name in names})
    return names


def _model_default(field: Any) -> Default | str:
    if field.is_required():
        return REQUIRED
    return _constant(field.default) if type(field.default) in ATOMS else partial(_default_for, field)


def _default_for(field: Any, model: Any) -> Any:
    return field.get_default(call_default_factory=True, validated_data=attributes_of(model))


def plain_defaults(cls: Any) -> dict[str, Any]:
    """Returns all fields, each with its default if that is a number or text, and otherwise with None."""
    return {
        name: default.args[0] if _is_constant(default) and type(default.args[0]) in ATOMS else None  # type: ignore[union-attr]
        for name, default in fields_of(cls).items()
    }


def private_prefix(class_name: str) -> str:
    return f"_{class_name.lstrip('_')}__"


def _call(factory: Callable[[], Any], _: Any) -> Any:
    return factory()


def _give(value: Any, _: Any) -> Any:
    return value


def _constant(value: Any) -> Default:
    return partial(_give, value)


def _is_constant(default: Default | str) -> bool:
    return type(default) is partial and default.func is _give


def _assigned_by(method: Any) -> dict[str, Default | str]:
    """Finds `self.name = …`. A constant, an empty collection or a parameter with a default gives the field a default."""
    code = getattr(method, "__code__", None)
    if code is None or not code.co_argcount or code.co_filename.startswith("<"):
        return {}
    defaults = defaults_of(method)
    steps = [(operation, argument) for _, operation, argument in instructions(code)]
    conditional = conditional_offsets(code)
    fields: dict[str, Default | str] = {}
    is_straight = True
    for at, (offset, operation, argument) in enumerate(instructions(code)):
        # After a branch or another assignment of a parameter, the instruction before need not have given the value.
        is_straight &= "JUMP" not in operation and not operation.startswith("STORE_FAST")
        if operation != "STORE_ATTR":
            continue
        (making, made), (loading, loaded) = steps[at - 2], steps[at - 1]
        name = code.co_names[argument]
        default: Default | str = COMPUTED
        if loading == "LOAD_FAST_LOAD_FAST" and loaded & 15 == 0:
            parameter = code.co_varnames[loaded >> 4]
            if is_straight and parameter in defaults:
                default = _constant(defaults[parameter])
        elif loading not in ("LOAD_FAST", "LOAD_DEREF") or loaded != 0:
            continue
        elif steps[at - 3][0] not in ("RESUME", "STORE_ATTR", "POP_TOP", "STORE_FAST") and making != "CALL":
            pass
        elif making == "LOAD_CONST":
            default = _constant(code.co_consts[made])
        elif making in ("BUILD_LIST", "BUILD_MAP") and made == 0:
            default = partial(_call, list if making == "BUILD_LIST" else dict)
        elif (making, made, steps[at - 3][0]) == ("CALL", 0, "LOAD_GLOBAL"):
            factory = method.__globals__.get(called := code.co_names[steps[at - 3][1] >> 1], set if called == "set" else None)
            if isinstance(factory, type):
                default = partial(_call, factory)
        fields[name] = COMPUTED if name in fields or offset in conditional else default
    return fields
