"""Imports the variables of an actor into a new instance, whose top level has just run."""

import gc
import importlib
import sys
from collections.abc import Callable
from contextlib import AbstractContextManager, nullcontext, suppress
from functools import cache
from itertools import chain
from typing import Any

from . import environment, initial
from .assign import Assignment
from .assignments import unwatched
from .classes import ANY, Classes
from .compare import Base
from .enums import EditedMembers, refuse_changed_values
from .form_changes import FormChanges
from .initial_tasks import cancel_tasks
from .keys import is_one_value, last_name, move_everywhere, move_key, without_file
from .memos import AS_TASK, stale_names
from .migrations import Migration, check_order, run
from .old import Old
from .overlap import is_prompt
from .own import OWN
from .parking import DETACHED, REMOVED
from .reader import Reader
from .report import Report
from .results import forget_computed
from .shapes import ABSENT, COMPOSITE, MAPPING, OPAQUE, SEQUENCE, entries_of, shapes, split
from .stored_forms import read_uses
from .targets import field_in, names_of
from .variable import Variable, is_assigned, package_in

_ADDRESSES = {
    "ids": "has id() of objects as keys: give it other keys in a migration",
    "hashes": "has objects that store the hash of their class: hash its name instead, and build the objects again in a migration",
}
_COLLISION = (
    "has keys or members that are equal in the new code, so only one of them would be left. If the edit makes them equal, a"
    " migration in the same deployment comes too late: first deploy one that keeps them apart, without the edit. Then deploy the"
    " edit with a further migration, which may do nothing, so that sleeping actors pass the version between. If a handler has"
    " changed a key after storing it, a handler of the running version must first make the keys differ, or remove one"
)


class Import:
    """Reads the variables, and applies the manifest and the migrations. `Assignment` does the rest."""

    def __init__(self, request: dict[str, Any], migrations: dict[str, Migration]) -> None:
        self._request = request
        self._renames: list[dict[str, Any]] = request.get("renames", [])
        self._drop: list[str] = request.get("drop", [])
        self._keep: list[str] = request.get("keep", [])
        self._is_rollback: bool = request.get("isRollback", False)
        self._migrations = migrations
        self._renamed_names = [(last_name(one["from"]), last_name(one["to"])) for one in self._renames]
        lines = [(one["from"], one["to"]) for one in self._renames]
        self._classes = Classes(lines, self._drop, self._is_rollback, self._keep)
        if self._is_rollback and lines:
            # Few actors need this module, so it is not in the initial memory.
            from .undone_renames import UndoneRenames

            self._undone = UndoneRenames(lines)
        self._old: dict[str, Old] = {}
        # The same variables, by their numbers in the header.
        self._listed: list[Old] = []
        # The values by name. A variable that handlers neither change nor refer to is here only for migrations and `keep`.
        self._values: dict[str, Any] = {}
        # The variables from which `rename` or a migration has taken a field.
        self._emptied: list[str] = []
        # The variables in which the new code takes two keys for equal.
        self._collided: list[str] = []
        self._first_items: dict[int, list[Any]] = {}
        self._report = Report()

    def run(self, pull: Callable[[], bytes | None]) -> Report:
        """If the report lists a loss, the host throws this instance away."""
        gc.disable()
        reader = Reader(pull, self._classes)
        (header,) = reader.read()
        check_order(header["migrations"], [*self._migrations], self._is_rollback)
        # Restores the environment before the imports, which may read it, and after them, because they may overwrite it.
        environment.restore(header.get("environment", {}))
        left_out = self._import_late_files(header["files"], header.get("parked_files", {}))
        # Only a handler of the new code may import a package that has variables here.
        skipped = {"", package_in(DETACHED), *self._request.get("caches", ())}
        modules = [name[1:].partition(">")[0] for _, name, *_ in header["variables"] if package_in(name) not in skipped]
        for module in (*header.get("packages", ()), *modules):
            # The new code may no longer have the package.
            with suppress(ImportError):
                importlib.import_module(module)
        environment.restore(header.get("environment", {}))
        stale = stale_names(header.get("cached", {}), header.get("opened", []), self._keep)
        self._classes.old_names = {*header["names"]}
        self._classes.old_paths = {*header.get("paths", ())}
        self._classes.old_parameters = header.get("parameters", {})
        self._classes.old_imports = header.get("imports", {})
        self._classes.old_hidden = header.get("hidden")
        self._classes.old_assigned = {*header.get("assigned", ())}
        self._classes.retyped.old_types = header.get("types", {})
        self._classes.retyped.old_annotations = header.get("annotations", {})
        base = self._read(reader, header)
        del reader
        for name in self._collided:
            if name[0] != "<" and name not in self._drop and self._has_data(base, name):
                self._report.lose(name, "value", f"{name} {_COLLISION}")
        members = EditedMembers(header.get("constants", []), self._classes, self._drop)
        has_migrations = len(header["migrations"]) < len(self._migrations)
        if has_migrations and members.edited:
            members.forget_unstored(base, [(key, value, self._old[key].base) for key, value in self._values.items()])
        replaced = self._replacements(base) if has_migrations else {}
        with_data = {without_file(key) for key in self._values if has_migrations and self._has_data(base, key)}
        guard: AbstractContextManager[None] = nullcontext()
        if serialized := [(self._listed[at], stored) for at, stored in header.get("serialized", ())]:
            # Few actors need this module, so it is not in the initial memory.
            from .serialized import guarding_loads, refuse_misfits

            guard = guarding_loads([stored for _, stored in serialized if has_migrations])
        with guard:
            effects = self._migrate(len(header["migrations"]), base, with_data)
        for name in self._drop:
            self._move_key(base, name, None)
        base.notice_changes()
        forms = FormChanges({} if self._is_rollback else header.pop("forms", {}), self._renamed_names)
        with unwatched():
            assignment = Assignment(self._request, self._old, self._values, base, self._classes, self._report)
            assignment.run(replaced, stale, forms, members, effects)
        if any(self._is_rollback or left for _, left in header.get("copied", {}).values()):
            # Few actors need this module, so it is not in the initial memory.
            from .copies import pass_on

            pass_on(self._classes, header["copied"], self._is_rollback)
        if serialized:
            refuse_misfits(serialized, self._old, self._values, self._report, self._is_rollback)
        used = self._classes.used_files | {one.file for one in initial.parked}
        initial.parked_files.update({path: module for path, module in left_out.items() if path in used})
        for name, old in self._old.items():
            if old.addresses and name in self._values and name not in self._report.migrated:
                self._report.lose(name, "value", f"{name} {old.addresses}")
        ran = [self._migrations[name] for name in self._report.migrations]
        refuse_changed_values(header.get("members", []), self._classes, self._report, self._is_rollback, members.followed, ran)
        for name, text in header.get("unrecorded", ()):
            if package_in(name) not in skipped:
                self._report.lose(package_in(name), "package", text)
        parked = {*map(package_in, self._report.parkedPackages)}
        self._report.parkedPackages += [name for name in header.get("aliases", ()) if package_in(name) in parked]
        # The check does not follow a field out of its object.
        self._report.migrated += self._emptied
        for name, text in header["notes"]:
            self._report.note(name, text)
        renames = dict(self._renamed_names)
        ended = [renames.get(name, name) for name in header.get("tasks", ())]
        for name in cancel_tasks(ended, self._drop, self._report):
            if name + AS_TASK in stale:
                self._report.note(name, "has run as a task of the top level. Its edit reaches only new actors, or needs dropOnce")
        if initial.startup:
            initial.startup.import_slots(header.get("startup"), renames, self._drop, self._report)
        gc.enable()
        return self._report

    def _replacements(self, base: Base) -> dict[int, Any]:
        """Returns the values that handlers have put in place of first values, by their ids."""
        of_variables = (
            value for key, value in self._values.items() if not self._old[key].is_by_chance and value is not self._old[key].base
        )
        return {id(value): value for value in chain(of_variables, base.replacements())}

    def _import_late_files(self, old_files: dict[str, str], parked: dict[str, str]) -> dict[str, str]:
        """A handler of the old code, or of a version that was rolled back, has imported these.

        Returns those that this version lacks and that parked data may come from."""
        for path, module in (old_files | parked).items():
            if path in OWN and module not in sys.modules:
                importlib.import_module(module)
        return {path: module for path, module in ((old_files if self._is_rollback else {}) | parked).items() if path not in OWN}

    def _list_old(self, header: dict[str, Any]) -> list[str]:
        """Returns the keys of the variables, in the order of the header."""
        listed = header["variables"]
        olds = self._listed = [Old(file, *flags) for file, _, *flags in listed]
        # Parked variables follow the others.
        homes: dict[tuple[str, str], Old] = {}
        for one, (file, name, *_) in zip(olds, listed, strict=True):
            one.is_shadowed = homes.setdefault((file, name), one) is not one and one.is_parked
            one.checksum = None if one.is_parked else header.get("checksum")
        for at, checksum, is_constant in header.get("parked", ()):
            olds[at].checksum, olds[at].is_parked_constant = checksum, is_constant
        # Like an imported name, these must not put a file in front of another variable's name.
        yields = [one.is_imported or one.is_parked_constant or one.is_shadowed for one in olds]
        names = names_of([(file, name, flag) for (file, name, *_), flag in zip(listed, yields, strict=True)])
        for at, one in enumerate(olds):
            if one.is_shadowed and names[at] in self._old:
                names[at] = f"{at}:{names[at]}"
            self._old[names[at]] = one
        return names

    def _read(self, reader: Reader, header: dict[str, Any]) -> Base:
        names = self._list_old(header)
        for key, text in _ADDRESSES.items():
            for at in header.get(key, ()):
                self._old[names[at]].addresses = text
        for at, label in header.get("wrappers", ()):
            self._old[names[at]].label = label
        for name, rows in zip(names, header.get("rows", ()), strict=False):
            self._old[name].rows = rows
        late = {f"<{module}>" for module in header.get("packages", ())}
        for name in names:
            self._old[name].is_late = name[: name.find(">") + 1] in late
        for at in header.get("declared", ()):
            self._old[names[at]].is_declared = True
        for at in header.get("idle", ()):
            self._old[names[at]].is_idle = True
        for at in header.get("drawn", ()):
            self._old[names[at]].is_by_chance = True
        changed: dict[int, list[Any]] = {}
        slots: dict[int, dict[Any, bool]] = {}
        resets = {*header.get("resets", ())}
        reordered = dict.fromkeys(header.get("reordered", ()), 0)
        has_migrations = len(header["migrations"]) < len(self._migrations)
        for part in range(2 if has_migrations or self._keep else 1):
            while entry := reader.read():
                name = names[entry[0]]
                self._old[name].is_needed = part == 0
                self._collided += [name] * reader.has_collision
                self._values[name], self._old[name].base = entry[1:3]
                if "drawn" not in header and entry[2] is ABSENT:
                    self._old[name].is_by_chance = True
                for at, (value, content) in enumerate(zip(entry[3::2], entry[4::2], strict=True)):
                    if (entry[0], at) not in resets:
                        changed.setdefault(id(value), self._adapted(value, content))
                    if (entry[0], at) in reordered:
                        reordered[entry[0], at] = id(value)
                    if keys := header.get("slots", {}).get((entry[0], at)):
                        # Earlier releases write a list.
                        slots[id(value)] = keys if type(keys) is dict else dict.fromkeys(keys, True)
        for name in [name for name, one in self._old.items() if one.is_parked_constant and not one.is_needed]:
            del self._old[name]
            self._values.pop(name, None)
        # Earlier releases write no such key.
        has_copies = bool(header["migrations"]) and "drawn" not in header
        base = Base([old.base for old in self._old.values()], changed, has_migrations, has_copies)
        base.narrow_to_slots(slots, has_migrations)
        base.reordered.update(reordered.values())
        if DETACHED in self._values:
            base.detached = [*zip(self._old.pop(DETACHED).base, self._values.pop(DETACHED), strict=True)]
        if REMOVED in self._values:
            del self._old[REMOVED]
            base.removed_rows = self._values.pop(REMOVED)
        # Earlier releases don't export these names. The new code most likely uses its lists as the old code did.
        lists = header if "extended" in header else read_uses().list_names()
        base.tested, base.extended, base.ordered = {*header.get("tested", ())}, {*lists["extended"]}, {*lists["ordered"]}
        for old, new in self._renamed_names:
            for found in (base.tested, base.extended, base.ordered):
                found.update([prefix + new for prefix in ("", ":") if prefix + old in found])
        if has_migrations:
            base.note_rewritten([(value, self._old[key].base) for key, value in self._values.items()], is_prompt)
        base.shared_dicts = header.get("shared", [])
        base.permits = header.get("permits", [])
        base.assumed = header.get("assumed", {})
        base.first_items = self._first_items
        base.added_fields = cache(self._classes.added_fields)
        for value in [*self._classes.judge_removed(base.objects, base.same)]:
            # A field that the object lacks makes it count as changed.
            count, *rest = base.content(value)
            base.replace(value, [count + 1, " ", *rest[:count], None, *rest[count:]])
        for model, name in self._classes.declared_extras:
            _note_written_extra(base, model, name)
        return base

    def _adapted(self, value: Any, content: list[Any]) -> list[Any]:
        if shapes[type(value)].kind <= OPAQUE:
            return content
        attributes, items = split(content)
        if shapes[type(value)].kind == SEQUENCE and any(map(is_assigned, items)):
            self._first_items[id(value)] = [item[1] if is_assigned(item) else item for item in items]
            items = [ABSENT if is_assigned(item) else item for item in items]
        attributes = self._classes.initial_attributes(value, attributes)
        return [len(attributes), *attributes, *attributes.values(), *items]

    def _migrate(self, done: int, base: Base, with_data: set[str]) -> dict[Variable, str]:
        """Also applies the renames. Returns `SideEffects.changed`."""
        renames = [*self._renames]
        used_variables: dict[Old, str] = {}
        assigned_variables: set[Old] = set()
        for at, (name, migration) in [*enumerate(self._migrations.items())][done:]:
            while renames and renames[0]["beforeMigration"] <= at:
                self._rename(renames.pop(0), base)
            if at == done:
                # Only migrations need these modules, so they are not in the initial memory.
                from .control_run import ControlRun
                from .converted_edits import ConvertedEdits
                from .migration_inputs import MigrationInputs
                from .side_effects import SideEffects

                effects = SideEffects(self._drop, with_data)
                self._add_large_constants()
                variables = [(self._old[key], one) for key, one in self._values.items() if key[0] != "<"]
                base.inputs = MigrationInputs(base, variables, ControlRun(self._request, self._report))
            hidden = {key: self._values.pop(key) for key, value in [*self._values.items()] if value is ABSENT or key[0] == "<"}
            before = dict(self._values)
            renamed = {without_file(one["from"]): one["to"] for one in self._renames if one["beforeMigration"] <= at}
            # The new code may use a name again that an earlier or undone rename has freed.
            renamed = {old: new for old, new in renamed.items() if all(one.name != old for one in initial.variables)}
            with self._classes.showing_removed_fields():
                used, assigned = run(name, migration, self._values, effects, renamed)
            self._report.migrated += sorted(map(str, used))
            # For the check, `app.state.rows` is a part of `app`.
            self._emptied += sorted({key.partition(".state.")[0] for key in map(str, used) if ".state." in key})
            used_variables |= {self._old[key]: last_name(key) for key in used if key in self._old}
            assigned_variables.update(self._old[key] for key in assigned if key in self._old)
            made = {id(value): key for key, value in self._values.items() if key not in self._old}
            for key in [key for key in before if key not in self._values]:
                # An object that has only got another name keeps its old initial value.
                new = made.pop(id(before[key]), None) if shapes[type(before[key])].kind > COMPOSITE else None
                self._old = {new if one == key and new else one: old for one, old in self._old.items() if one != key or new}
                self._report.gone.append(key)
                # For the check, `Chat.turns` is no variable, but a field of `Chat`.
                owner, dot, _ = key.rpartition(":")[2].partition(".")
                self._emptied += [owner] * bool(dot)
            self._values = hidden | self._values
            self._report.migrations.append(name)
        if done < len(self._migrations):
            # Migrations may have computed results from globals that lack the actor's data.
            forget_computed()
        for rename in renames:
            self._rename(rename, base)
        if not base.inputs:
            return {}
        base.inputs.finish(self._old, used_variables, assigned_variables)
        base.converted = ConvertedEdits(base, base.inputs, [*self._migrations.values()][done:])
        for name, reader in sorted(effects.unseen.items()):
            self._report.note(name, f"is read as a global in the migration {reader}, where it lacks the actor's data")
        return effects.changed

    def _add_large_constants(self) -> None:
        """Unless the host has asked for them, they were not exported. Migrations then get the new code's."""
        for variable in initial.variables:
            if variable.origin is None and variable.name in self._old and variable.name not in self._values:
                self._values[variable.name] = self._old[variable.name].base = variable.get()

    def _rename(self, rename: dict[str, Any], base: Base) -> None:
        """The variables of a class or function follow it."""
        old, new = rename["from"], rename["to"]
        self._free_name(base, old, new)
        self._take_out(base, old, new)
        if not self._move_key(base, old, new):
            self._classes.refuse_reused_name(old, new)
        if self._is_rollback:
            if (old := self._undone.clear_way(old, new, self._old, self._values, base)) is None:
                return
        for key in [*(self._old | self._values)]:
            qualified = f"{self._old[key].file}:{key}" if key in self._old and ":" in old and ":" not in key else key
            if qualified == old or qualified.startswith(f"{old}."):
                name = new + qualified[len(old) :]
                if name not in self._old and name not in self._values:
                    self._old = {name if one == key else one: value for one, value in self._old.items()}
                    if name in self._old:
                        self._old[name].first_name = self._old[name].first_name or key
                        self._old[name].file = name.rpartition(":")[0] or key.rpartition(":")[0] or self._old[name].file
                    if key in self._values:
                        self._values[name] = self._values.pop(key)
                    owner, new_owner = (without_file(one).rpartition(".")[0] for one in (old, new))
                    self._emptied += [owner] * bool(owner and new_owner and owner != new_owner)
                elif self._is_rollback and not is_one_value(self._values.get(key), self._values.get(name)):
                    if self._has_data(base, key) or self._has_data(base, name):
                        self._classes.refuse_reused_name(old, new)

    def _free_name(self, base: Base, old: str, new: str) -> None:
        """Discards a parked variable without data if a rename gives its name to one that is in use."""
        parked = self._old.get(new)
        if not parked or not parked.is_parked or (not parked.is_parked_constant and self._has_data(base, new)):
            return
        in_use = {without_file(key) for key, one in self._old.items() if not one.is_parked}
        if without_file(old).partition(".")[0] in in_use:
            del self._old[new]
            self._values.pop(new, None)

    def _take_out(self, base: Base, old: str, new: str) -> None:
        """Makes a variable of a field, as the rollback of `rename: {items: state.items}` does."""
        owner, _, field = old.rpartition(".")
        is_new = "." not in new and new not in self._old and any(one.name == new for one in initial.variables)
        if not is_new or owner not in self._old or (value := field_in(self._values.get(owner), field)) is ABSENT:
            return
        first = self._old[owner].base
        self._old[new], self._values[new] = Old(self._old[owner].file), value
        if self._values[owner] is first:
            attributes, items = split(base.content(first))
            self._old[new].base = (entries_of(items) if shapes[type(first)].kind == MAPPING else attributes).get(field, ABSENT)
        self._move_key(base, old, None)
        self._emptied.append(owner)

    def _has_data(self, base: Base, key: str) -> bool:
        return key in self._values and self._old.get(key, Old()).has_data(self._values[key], base)

    def _move_key(self, base: Base, old: str, new: str | None) -> bool:
        if old.startswith(f"{ANY}."):
            self._move_everywhere(base, old.partition(".")[2], new and new.rpartition(".")[2])
            return True
        moved = True
        for key in self._old.keys() & self._values.keys():
            start = f"{key}."
            if old.startswith(start) and (new or old).startswith(start):
                names = old.removeprefix(start), new and new.removeprefix(start)
                moved &= move_key(base, self._values[key], self._old[key].base, *names)
        return moved

    def _move_everywhere(self, base: Base, old: str, new: str | None) -> None:
        """`Classes` does the same for the fields of objects."""
        roots = {key: [value, self._old.get(key, Old()).base] for key, value in self._values.items() if key[0] != "<"}
        # The keys of the dict literals that the edit has left with the old name. A fix may undo a rename and repeat it.
        literals: list[set[str]] = []
        if new and not self._is_rollback and all(before != new for before, _ in self._renamed_names):
            sites = read_uses().sites
            before, after = ({frozenset(site[2]) for site in sites.get(f":{key}", ())} for key in (old, new))
            literals = [{*keys} for keys in before if keys and keys - {old} | {new} not in after]
        for key, problem in move_everywhere(base, roots, old, new, literals).items():
            self._report.lose(key, "value", f"{key} has a dict {problem}: convert it in a migration")


def _note_written_extra(base: Base, model: Any, name: str) -> None:
    """Takes a field that was an extra of a model. If a handler has written that extra, the field counts as written."""
    extra = model.__pydantic_extra__
    if id(model) in base.objects and (base.has_changed(extra) or id(extra) not in base.objects):
        if not base.is_unwritten(vars(model)[name], entries_of(split(base.content(extra))[1]).get(name, ABSENT)):
            first = split(base.content(model))[0] | {name: ABSENT}
            base.replace(model, [len(first), *first, *first.values()])
