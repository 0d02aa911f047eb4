"""Decides whether an object of the new code can stand for one of the actor."""

from io import BytesIO, StringIO
from types import FunctionType, NoneType
from typing import Any

from .classes import Missing, is_stand_in
from .closures import Closure, class_of
from .files import is_own, is_standard
from .shapes import ABSENT, ATOMS, NAMED, OBJECT, REMADE, attributes_of, shapes


def is_code(value: Any) -> bool:
    return type(value) in (Missing, Closure, FunctionType) or shapes[type(value)].kind == REMADE


def fits(ours: Any, theirs: Any) -> bool:
    """Whether the new code's object can stand for the actor's. A collection may get another class, such as a deque."""
    if type(ours) is Closure:
        return type(theirs) is class_of(ours)
    kind = shapes[type(ours)].kind
    is_converted = kind > OBJECT and kind == shapes[type(theirs)].kind and not shapes[type(theirs)].package
    return theirs is not ABSENT and (type(ours) is type(theirs) or (is_converted and is_standard(type(ours).__module__)))


def has_related_class(ours: Any, theirs: Any) -> bool:
    classes = type(ours), type(theirs)
    return classes[0] is not classes[1] and object not in classes and (issubclass(*classes) or issubclass(*classes[::-1]))


def takes_class(ours: Any, theirs: Any) -> bool:
    """Whether a first object can become one of a subclass or base class. A package's base class may depend on the fields."""
    classes = (*type(ours).__mro__[:-1], *type(theirs).__mro__[:-1])
    is_plain = all(is_own(cls) or cls.__module__ in ("abc", "typing") for cls in classes)
    if not (is_plain and has_related_class(ours, theirs) and shapes[type(theirs)].has_dict):
        return False
    # A wrapper would delegate to an empty object.
    if any(type(one) is type(ours) for one in attributes_of(theirs).values()):
        return False
    # A property would hide the attribute of its name.
    return not any(hasattr(getattr(type(theirs), name, None), "__set__") for name in attributes_of(ours))


def has_other_form(ours: Any, theirs: Any) -> bool:
    """Whether code that expects the new value would fail with the actor's. None says nothing about the form."""
    classes = type(ours), type(theirs)
    if any(cls in (NoneType, object, Missing, Closure) or is_stand_in(cls) or shapes[cls].kind == NAMED for cls in classes):
        return False
    are_numbers = isinstance(ours, (int, float)) and classes[1] in (bool, int, float)
    is_exact = classes[0] is int and classes[1].__name__ in ("Decimal", "Fraction")
    return not (are_numbers or is_exact or issubclass(*classes) or (issubclass(*classes[::-1]) and classes[0] not in ATOMS))


def mixes_bool(ours: Any, theirs: Any) -> bool:
    """Python computes with both, but a count is no flag, unless it is 0 or 1."""
    return {type(ours), type(theirs)} in ({bool, int}, {bool, float}) and ours not in (0, 1)


def takes_state(value: Any) -> bool:
    return type(value) in (bytearray, BytesIO, StringIO) or (type(value).__module__, type(value).__name__) == (
        "random",
        "Random",
    )


def give_state(ours: Any, theirs: Any) -> None:
    if type(ours) is bytearray:
        theirs[:] = ours
    else:
        theirs.__setstate__(ours.__getstate__())
