"""Judges the values in fields whose declared types a new version has changed."""

from collections.abc import Callable, Container, Iterator
from typing import Any

from .annotations import Option, annotations_of, fits, own_classes_of, texts_of, types_of
from .fields import is_model
from .shapes import ABSENT, attributes_of
from .variable import Variable


class Retyped:
    """Leaves all other fields alone: Python lets them hold values that have never fitted."""

    def __init__(self) -> None:
        # By module and name of each class, the texts of each field. Exports of earlier releases have none.
        self.old_types: dict[str, dict[str, list[str]]] = {}
        # By file and name of each global, the text of its annotation. They have none of these either.
        self.old_annotations: dict[str, dict[str, str]] = {}
        self._fields: dict[type, dict[str, list[Option]]] = {}

    def compare(self, cls: Any, old_name: str, renamed: Callable[[str, Container[str]], str]) -> bool:
        """Returns whether the objects of the class must be judged."""
        types = types_of(cls) if old_name in self.old_types else {}
        for old, texts in self.old_types.get(old_name, {}).items():
            name = renamed(old, types)
            if name in types and not {*texts} <= {*texts_of(types[name])}:
                self._fields.setdefault(cls, {})[name] = types[name]
        return cls in self._fields

    def add(self, cls: Any, name: str) -> None:
        """Takes a field whose values had no declared type."""
        if name not in self._fields.get(cls, ()) and name in (types := types_of(cls)):
            self._fields.setdefault(cls, {})[name] = types[name]

    def misfits_of(self, target: Any, final: Callable[[Any], Any]) -> Iterator[tuple[str, str]]:
        """Yields the name of each such field with the end of a sentence. `final` is as for `fits`."""
        cls = type(target)
        has_enum_values = getattr(cls, "model_config", {}).get("use_enum_values", False) if cls in self._fields else False
        for name, options in self._fields.get(cls, {}).items():
            value = attributes_of(target).get(name, ABSENT)
            if (value is None and _has_default_none(cls, name)) or fits(value, options, final, has_enum_values):
                continue
            text = f" holds a value of the type {type(value).__name__} that does not fit {' | '.join(texts_of(options))}"
            yield name, f".{name}{text}, which the new code declares: convert it in a migration"


def misfit_of_global(target: Variable, value: Any, old_annotations: dict[str, dict[str, str]]) -> str:
    """Returns the end of a sentence if plain values are where a new annotation declares a class of the author, or else ""."""
    declared = annotations_of(target.file).get(target.name)
    if declared is None or target.file not in old_annotations or old_annotations[target.file].get(target.name) == str(declared):
        return ""
    options = own_classes_of(target.file, target.name)
    # The merge converts or refuses a value of another class than the first one.
    is_converted = type(value) is not type(target.get()) and target.get() is not None
    # An annotation that the new first value breaks says nothing.
    if is_converted or fits(value, options, _if_plain, False) or not fits(target.get(), options, _if_plain, False):
        return ""
    return f" holds plain values where the new code declares {' | '.join(texts_of(options))}: convert it in a migration"


def _if_plain(value: Any) -> Any:
    """Objects have their own rules."""
    return value if type(value) in (str, dict, list, tuple) else ABSENT


def _has_default_none(cls: Any, name: str) -> bool:
    """Whether the field is such as `note: str = None`."""
    fields = cls.__pydantic_fields__ if is_model(cls) else cls.__dataclass_fields__
    return fields[name].default is None
