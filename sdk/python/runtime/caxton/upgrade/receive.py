"""Imports the variables of an actor into a new instance, whose top level has just run."""

import gc
import importlib
import sys
from collections.abc import Callable
from typing import Any

from . import initial
from .classes import Classes
from .compare import Base
from .initial import Variable
from .keys import is_one_value, move_key, name_of
from .merge import Merge, Place
from .migrations import Migration, check_order, run
from .own import OWN
from .reader import Reader
from .shapes import ABSENT, COMPOSITE, NAMED, OPAQUE, shapes, split
from .survey import Survey
from .targets import Targets, names_of


class _Old:
    """A variable of the old code, or one that a migration has made."""

    def __init__(self, file: str = "", is_imported: bool = False, is_parked: bool = False) -> None:
        self.file = file
        self.is_imported = is_imported
        self.is_parked = is_parked
        self.base = ABSENT


class Import:
    def __init__(self, request: dict[str, Any], migrations: dict[str, Migration]) -> None:
        self._renames: list[dict[str, Any]] = request.get("renames", [])
        self._drop: list[str] = request.get("drop", [])
        self._is_rollback: bool = request.get("isRollback", False)
        self._migrations = migrations
        self._classes = Classes([(one["from"], one["to"]) for one in self._renames], self._drop, self._is_rollback)
        self._old: dict[str, _Old] = {}
        # The values by name. A variable that the actor has no part in is here only if there are migrations to run.
        self._values: dict[str, Any] = {}
        self._report: dict[str, list[Any]] = {key: [] for key in ("kept", "added", "gone", "migrations", "lost", "notes")}

    def run(self, pull: Callable[[], bytes | None]) -> dict[str, list[Any]]:
        """Returns the report for the host. If that lists a loss, the host throws this instance away."""
        gc.disable()
        reader = Reader(pull, self._classes)
        (header,) = reader.read()
        check_order(header["migrations"], [*self._migrations], self._is_rollback)
        self._import_late_files(header["files"])
        self._classes.old_names = {*header["names"]}
        self._classes.old_assigned = {*header.get("assigned", ())}
        self._classes.retyped.old_types = header.get("types", {})
        base = self._read(reader, header)
        del reader
        self._migrate(len(header["migrations"]), base)
        self._assign(base)
        for name, text in header["notes"]:
            self._note(name, text)
        gc.enable()
        return self._report

    def _note(self, name: str, text: str) -> None:
        self._report["notes"].append({"name": name, "text": text})

    def _lose(self, name: str, reason: str, detail: str) -> None:
        self._report["lost"].append({"name": name, "reason": reason, "detail": detail})

    def _import_late_files(self, old_files: dict[str, str]) -> None:
        """A handler of the old code has imported these."""
        for path, module in old_files.items():
            if path in OWN and module not in sys.modules:
                importlib.import_module(module)

    def _read(self, reader: Reader, header: dict[str, Any]) -> Base:
        listed = header["variables"]
        names = names_of([entry[:3] for entry in listed])
        self._old = {name: _Old(file, *flags) for name, (file, _, *flags) in zip(names, listed, strict=True)}
        changed: dict[int, list[Any]] = {}
        has_migrations = len(header["migrations"]) < len(self._migrations)
        for _ in range(2 if has_migrations else 1):
            while entry := reader.read():
                name = names[entry[0]]
                self._values[name], self._old[name].base = entry[1:3]
                for value, content in zip(entry[3::2], entry[4::2], strict=True):
                    changed.setdefault(id(value), self._adapted(value, content))
        base = Base([old.base for old in self._old.values()], changed, has_migrations)
        for value in [*self._classes.judge_removed(base.objects, base.same)]:
            # A field that the object lacks makes it count as changed.
            count, *rest = base.content(value)
            base.replace(value, [count + 1, " ", *rest[:count], None, *rest[count:]])
        return base

    def _adapted(self, value: Any, content: list[Any]) -> list[Any]:
        if shapes[type(value)].kind <= OPAQUE:
            return content
        attributes, items = split(content)
        attributes = self._classes.initial_attributes(value, attributes)
        return [len(attributes), *attributes, *attributes.values(), *items]

    def _migrate(self, done: int, base: Base) -> None:
        renames = [*self._renames]
        for at, (name, migration) in [*enumerate(self._migrations.items())][done:]:
            while renames and renames[0]["beforeMigration"] <= at:
                self._rename(renames.pop(0), base)
            if at == done:
                self._add_large_constants()
            deleted = {key: self._values.pop(key) for key, value in [*self._values.items()] if value is ABSENT}
            before = dict(self._values)
            with self._classes.showing_removed_fields():
                used = run(name, migration, self._values)
            self._report.setdefault("migrated", []).extend(sorted(map(str, used)))
            made = {id(value): key for key, value in self._values.items() if key not in self._old}
            for key in [key for key in before if key not in self._values]:
                # An object that has only got another name keeps its old initial value.
                new = made.pop(id(before[key]), None) if shapes[type(before[key])].kind > COMPOSITE else None
                self._old = {new if one == key and new else one: old for one, old in self._old.items() if one != key or new}
                self._report["gone"].append(key)
            self._values = deleted | self._values
            self._report["migrations"].append(name)
        for rename in renames:
            self._rename(rename, base)

    def _add_large_constants(self) -> None:
        """They were not exported, so migrations get the new code's."""
        for variable in initial.variables:
            if variable.origin is None and variable.name in self._old and variable.name not in self._values:
                self._values[variable.name] = self._old[variable.name].base = variable.get()

    def _rename(self, rename: dict[str, Any], base: Base) -> None:
        """The variables of a class or function follow it."""
        old, new = rename["from"], rename["to"]
        if not self._move_key(base, old, new):
            self._classes.refuse_reused_name(old, new)
        for key in [*(self._old | self._values)]:
            qualified = f"{self._old[key].file}:{key}" if key in self._old and ":" in old and ":" not in key else key
            if qualified == old or qualified.startswith(f"{old}."):
                name = new + qualified[len(old) :]
                if name not in self._old and name not in self._values:
                    self._old = {name if one == key else one: value for one, value in self._old.items()}
                    if key in self._values:
                        self._values[name] = self._values.pop(key)
                elif self._is_rollback and not is_one_value(self._values.get(key), self._values.get(name)):
                    if self._has_data(base, key) or self._has_data(base, name):
                        self._classes.refuse_reused_name(old, new)

    def _has_data(self, base: Base, key: str) -> bool:
        first = self._old.get(key, _Old()).base
        return key in self._values and (first is ABSENT or not base.same(self._values[key], first))

    def _move_key(self, base: Base, old: str, new: str | None) -> bool:
        moved = True
        for key in self._old.keys() & self._values.keys():
            start = f"{key}."
            if old.startswith(start) and (new or old).startswith(start):
                names = old.removeprefix(start), new and new.removeprefix(start)
                moved &= move_key(base, self._values[key], self._old[key].base, *names)
        return moved

    def _assign(self, base: Base) -> None:
        for name in self._drop:
            self._move_key(base, name, None)
        values, report = self._values, self._report
        old = self._old | {key: _Old() for key in values if key not in self._old}
        dropped = tuple(f"{name}." for name in self._drop)
        for key in [key for key in old if f"{key}.".startswith(dropped) or f"{old[key].file}:{key}.".startswith(dropped)]:
            values.pop(key, None)
            report["gone"].append(key)
        changed = {key for key in values if self._has_data(base, key)}
        targets = self._find_targets(old, changed)
        merge = Merge(base)
        results = {
            key: merge.variable(key, values[key], old[key].base, target.get())
            for key, target in targets.items()
            if key in values and (values[key] is not ABSENT or old[key].base is not ABSENT)
        }
        merge.finish()
        parked: dict[str, Variable] = {}
        for key in old:
            if key in targets:
                report["kept"] += [key] * (key in changed)
            elif key in changed and (self._is_rollback or old[key].is_parked):
                parked[key] = self._park(key, old[key], base)
            elif key in changed and values[key] is not ABSENT and id(values[key]) not in merge.pairs:
                self._lose(key, "gone", "")
            elif key not in report["gone"] and not old[key].is_parked and not old[key].is_imported:
                report["gone"].append(key)
        survey = self._settle(merge, results, parked)
        for variable in initial.variables if merge.choices else ():
            variable.forget(merge.choices)
        for key, value in results.items():
            if merge.is_choice(values[key], old[key].base, targets[key].initial):
                targets[key].initial = ABSENT
            if value is ABSENT or survey.final(value) is not ABSENT:
                targets[key].put(survey.final(value))
        for key, variable in parked.items():
            variable.put(survey.final(values[key]))
        used = {*targets.values()}
        for variable in initial.variables:
            if variable not in used and variable.origin in used:
                variable.put(variable.origin.get())
        data = [one for one in initial.variables if one.origin is None and shapes[type(one.initial)].kind != NAMED]
        names = names_of([(one.file, one.name, False) for one in data])
        report["added"] += [name for name, one in zip(names, data, strict=True) if one not in used and "." not in one.name]
        report["gone"] = [key for key in report["gone"] if "." not in key.rpartition(":")[2] or key in self._drop]
        for listed in (report["added"], report["gone"]):
            # An empty list of migrations can't be told from a variable.
            listed[:] = [name for name in listed if name != "migrations"]

    def _find_targets(self, old: dict[str, _Old], changed: set[str]) -> dict[str, Variable]:
        targets = Targets()
        places = {key: (key.rpartition(":")[0] or one.file, key.rpartition(":")[2]) for key, one in old.items()}
        found = {key: targets.exact(key, *places[key], one.is_imported) for key, one in old.items()}
        for key in sorted(old, key=lambda key: key not in changed):
            found[key] = found[key] or targets.moved(key, *places[key])
        return {key: target for key, target in found.items() if target is not None}

    def _park(self, key: str, old: _Old, base: Base) -> Variable:
        variable = Variable(old.file, key.rpartition(":")[2], {key: old.base}, key)
        variable.remember({}, base.content)
        initial.parked.append(variable)
        return variable

    def _settle(self, merge: Merge, results: dict[str, Any], parked: dict[str, Variable]) -> Survey:
        """Carries out the merge, and reports what is lost."""
        merge.edit()
        survey = Survey(merge, self._classes, self._drop, self._is_rollback)
        for key, value in results.items():
            survey.walk(value, Place(key, key))
        for pair in merge.pairs.values():
            survey.walk(pair.ours, pair.place, is_pair=True)
        lost = {("value", place.name): place.path + text for place, text in merge.conflicts} | survey.lost
        for path, gained in merge.orphans.items():
            if gained and not self._is_rollback:
                lost["gone", name_of(path)] = path
                self._report["added"] += map(name_of, gained)
            else:
                self._note(path, "is kept, but the new initial value no longer has it")
        for key in parked:
            survey.walk(self._values[key], Place(key, key))
        for (reason, name), detail in lost.items():
            if reason == "parked":
                self._note(name, f"is not in this version. Its objects keep their data for a later one, such as {detail}")
            else:
                self._lose(name, reason, detail)
                self._report["added"] += self._classes.new_fields(name) if reason == "gone" else []
        for name, text in merge.notes + survey.notes:
            self._note(name, text)
        merge.adopt()
        survey.redirect()
        return survey
