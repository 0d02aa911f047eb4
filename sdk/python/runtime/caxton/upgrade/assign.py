"""Gives the new code's variables the values of the old ones, and reports what is kept and what is lost."""

from collections.abc import Container, Iterator
from functools import partial
from itertools import islice
from types import FunctionType
from typing import TYPE_CHECKING, Any

from . import initial
from .classes import Classes
from .compare import Base, slots_of
from .constants import edited_step, first_objects
from .enums import EditedMembers
from .files import is_own
from .form_changes import FormChanges
from .hidden_data import is_hidden, left_behind, shadowed, with_new_key_methods
from .indexes import indexed_fields
from .inner import caches, namespaces
from .keys import last_name, name_of, without_file
from .memos import AGAIN, ORDER, STALE
from .merge import INDIVISIBLE, LEFT_TO_CHECK, MISSED, OTHER_OBJECT, Merge
from .old import Old
from .packages import is_known
from .pairs import Pair, Place, Slots
from .parking import Parking
from .removed_rows import find_removed, rejoin
from .report import Report
from .retyped import misfit_of_global
from .row_numbers import RowEdits
from .semaphores import apply_counts
from .shapes import ABSENT, COMPOSITE, MAPPING, NAMED, is_immutable, items_of, shapes
from .shared_dicts import share_again
from .successors import ANY_CLASS, ANY_FUNCTION, guess_new_field, guess_successor, has_only_new_constants, may_have_successor
from .survey import Losses, Survey
from .targets import Field, Targets, is_made_on_demand, names_of
from .variable import Variable, idle, package_in, plain_name
from .written import find_written

if TYPE_CHECKING:
    from .side_effects import Effects

# An edit of a large table would have a note for each row.
_NOTES_MAX = 20
_UNSHARED = "an object shares its __dict__, and only one of the two would change: give both the same values in a migration"
_HIDDEN = " has data, and a new field of that name would hide it in each object. Copy it in a migration"
_HOISTED = "has data, and the new code has a global instead: move the data with spec.upgrade.rename or a migration"


class Assignment:
    def __init__(
        self, request: dict[str, Any], old: dict[str, Old], values: dict[str, Any], base: Base, classes: Classes, report: Report
    ) -> None:
        self._drop: list[str] = request.get("drop", [])
        self._keep: list[str] = request.get("keep", [])
        self._renames: list[dict[str, Any]] = request.get("renames", [])
        self._caches: list[str] = request.get("caches", [])
        self._is_rollback: bool = request.get("isRollback", False)
        self._old = old | {key: Old() for key in values if key not in old}
        self._values = values
        self._kept_parts: dict[str, Any] = {}
        self._kept_slots: set[tuple[int, str]] = set()
        self._base = base
        self._classes = classes
        self._report = report
        self._slots = Slots()
        # The place of each variable that has a value and a successor.
        self._places: dict[str, Place] = {}
        # The dropped variables that still held their first objects.
        self._dropped: list[str] = []
        self._new_globals = sorted({one.name for one in _data_variables()} - {*map(last_name, self._old)})
        self._parking = Parking(self._old, values, base, report, self._is_rollback)

    def run(
        self, replaced: Container[int], stale: Container[str], forms: FormChanges, members: EditedMembers, effects: "Effects"
    ) -> None:
        """`replaced` is as for `Merge`, and `stale` has the cached functions and properties whose code is edited."""
        old, values = self._old, self._values
        for key in old:
            # The drop of a member lets references follow its edit, and keeps its written attributes.
            is_spared = key not in self._drop and key.rpartition(":")[2].rpartition(".")[0] in members.followed
            if self._is_named(key, self._drop) and not is_spared:
                if values.pop(key, None) is old[key].base and id(old[key].base) in self._base.objects:
                    self._dropped.append(key)
                self._report.gone.append(key)
            elif package_in(key) in self._caches or is_known(package_in(key)):
                values.pop(key, None)
        if self._keep:
            # Only `keep` needs this module, so it is not in the initial memory.
            from .kept_parts import kept_names, kept_parts

            names = kept_names(self._keep, self._renames)
            for name, value, slot in kept_parts(names, old, values):
                self._kept_parts[name] = value
                self._kept_slots.add(slot)
            self._keep = [*self._keep, *names, *self._kept_parts]
        changed = {key for key in values if old[key].has_data(values[key], self._base)}
        targets = self._find_targets(changed)
        for key in targets:
            if key in changed and not package_in(key) and key not in self._parking.restored:
                self._judge_stored(key, forms, members)
        self._keep = [*self._keep, *self._indexes_of_kept(targets)]
        merge = self._merge(targets, replaced, stale)
        rows = self._removed_rows(targets, merge)
        if effects:
            # Only migrations need this module, so it is not in the initial memory.
            from .side_effects import refuse_overwritten

            refuse_overwritten(effects, [targets[key] for key in self._written(changed)], merge.pairs.values())
        parked = self._account(targets, changed, merge)
        self._refuse_hidden_data(targets, changed, merge)
        survey = Survey(merge, self._classes, self._drop, self._is_rollback)
        self._settle(merge, survey, effects)
        self._parking.refuse_trimmed(parked, merge, self._classes.trimmed)
        self._parking.park(parked, changed, rows, merge, survey)
        for key in [key for key in self._places if key in changed and targets[key] in caches and targets[key].name in stale]:
            self._check_results(key, merge)
        for key in self._places:
            if key in changed and targets[key].name + ORDER in stale and key not in self._report.migrated:
                self._report.lose(key, "value", f"{key} is ordered by a function that the edit changes")
        for key in self._places if not self._is_rollback else ():
            if key in changed and (text := misfit_of_global(targets[key], values[key], self._classes.retyped.old_annotations)):
                self._report.lose(key, "value", key + text)
        merge.apply()
        survey.redirect()
        for variable in effects:
            variable.put(survey.final(variable.get()))
        self._put(targets, merge, survey)
        self._parking.finish(merge, survey)
        for (reason, name), detail in survey.compute_fields().items():
            self._report.lose(name, reason, detail)
        for owner in islice(share_again(self._base.shared_dicts, survey.final), 1):
            self._report.lose(type(owner).__qualname__, "value", _UNSHARED)
        apply_counts(self._base.permits, survey.final)
        if self._base.converted:
            self._base.converted.report(self._report, merge.is_kept)
        self._list_added({*targets.values()})
        self._list_returned(targets)
        # The check does not follow a variable into an object.
        self._report.migrated += [old[key].first_name for key, target in targets.items() if type(target) is Field]

    def _indexes_of_kept(self, targets: dict[str, Variable]) -> Iterator[str]:
        """A migration may have applied the edit to the rows, so their index then takes it too."""
        both = {key: (self._values[key], target.get()) for key, target in targets.items() if self._keep and key in self._values}
        for table in (key for key in both if self._is_named(key, self._keep) and key not in self._report.migrated):
            yield from (key for key in both if set.intersection(*map(indexed_fields, both[key], both[table])))

    def _written(self, changed: set[str]) -> list[str]:
        return [key for key in self._places if key in changed or key not in self._slots.unwritten]

    def _judge_stored(self, key: str, forms: FormChanges, members: EditedMembers) -> None:
        find = partial(find_written, self._base, key, self._values[key], self._old[key].base)
        is_settled = key in self._report.migrated or self._is_named(key, self._keep)
        if forms.edited and not is_settled and (found := find(forms.judge)):
            fix = f"If it reads both, list {key} in spec.upgrade.keep. If not, convert it in a migration"
            self._report.lose(key, "value", f"{found[0]}{found[1]}. {fix}")
        value, first = self._values[key], self._old[key].base
        # The merge finds such a key if the first value had it.
        for name in self._new_globals if type(value) is type(first) is dict and not is_settled else ():
            if (key, name) in forms.abandoned_keys and name in value and name not in slots_of(first, self._base.content(first)):
                self._report.lose(key, "value", f"{key}[{name!r}] {_HOISTED}")
        if forms.gained and not is_settled and (found := find(forms.missing_keys)):
            text = f"has dicts without {found[1]}, which the new code gives only to new ones. A migration can fill them in"
            self._report.note(key, text)
        if members.edited and (found := find(members.judge)):
            text = f"{found[0]} is {found[1]}, which"
            if self._is_rollback:
                fix = "deploy the earlier code with the member as it is now, or roll back with --restore"
                self._report.lose(key, "value", f"{text} the earlier code defines differently: {fix}")
            else:
                fix = "leave the member as it was and add another, or replace it in the data with a migration"
                self._report.lose(key, "value", f"{text} the new code has edited: {fix}", constant=found[1])

    def _refuse_hidden_data(self, targets: dict[str, Variable], changed: set[str], merge: Merge) -> None:
        """Data may arrive whole, but under an id, in a variable or with a class by which the new code does not find it."""
        judged = {key: one for key, one in self._old.items() if key in targets or not one.is_parked_constant}
        rows = {key: one.rows for key, one in judged.items() if one.rows is not None}
        edits = RowEdits(rows or None, merge, self._report, self._is_rollback)
        edits.refuse_taken_ids()
        edits.refuse_passed_ids(targets, partial(self._is_named, names=self._keep), partial(self._is_named, names=self._drop))
        if self._is_rollback:
            return
        homes = {(target.file, target.name): key for key, target in targets.items()}
        with_data = {home: key for home, key in homes.items() if key in changed}
        found = [("changed", *one) for one in shadowed(self._classes.old_imports, with_data, homes)]
        declared = {key: targets[key] for key in with_data.values() if self._old[key].base is not ABSENT}
        found += [("changed", *one) for one in left_behind(declared, homes)]
        hidden = self._classes.old_hidden
        for key, target in declared.items():
            if hidden is not None and without_file(self._old[key].first_name or key) not in hidden and is_hidden(target):
                found.append(("value", Place(key), _HIDDEN))
        for reason, place, text in [*found, *(("value", *one) for one in with_new_key_methods(merge.pairs.values()))]:
            if place.name not in self._report.migrated and not self._is_named(place.name, self._keep):
                merge.conflicts.append((reason, place, text))

    def _is_named(self, key: str, names: list[str]) -> bool:
        """The variables of a class or function count with it."""
        starts = tuple(f"{name}." for name in names)
        file, _, plain = key.rpartition(":")
        return f"{key}.".startswith(starts) or f"{file or self._old[key].file}:{plain}.".startswith(starts)

    def _find_targets(self, changed: set[str]) -> dict[str, Variable]:
        targets, old = Targets(), self._old
        places = {key: (key.rpartition(":")[0] or one.file, key.rpartition(":")[2]) for key, one in old.items()}
        found = {key: targets.of_wrapper(key, one.label) for key, one in old.items() if not one.first_name}
        # A parked constant or a shadowed variable gets only a variable that no other needs, unless its own version returns.
        last = {key for key, one in old.items() if one.is_parked_constant or one.is_shadowed}
        for key in (key for key in old if key in last and key in self._parking.restored):
            found[key] = found.get(key) or targets.exact(key, old[key].file, places[key][1], old[key].is_imported)
        for key in (key for key in old if key not in last):
            found[key] = found.get(key) or targets.exact(key, *places[key], old[key].is_imported)
        for key in sorted(old, key=lambda key: (key in last, key not in changed)):
            if key in last:
                found[key] = found.get(key) or targets.exact(key, old[key].file, places[key][1], old[key].is_imported)
            if not old[key].is_shadowed:
                found[key] = found[key] or targets.moved(key, *places[key], places[key][1] in self._classes.old_names)
            # An object that a handler has replaced would not get the value.
            owner = key.rpartition(".")[0]
            if old[key].first_name and (owner not in self._values or self._values[owner] is old[owner].base):
                found[key] = found[key] or targets.field(key, places[key][1])
        return {key: target for key, target in found.items() if target is not None}

    def _merge(self, targets: dict[str, Variable], replaced: Container[int], stale: Container[str]) -> Merge:
        merge = Merge(self._base, self._caches, replaced, stale)
        merge.kept_parts = tuple(f"{name}." for name in self._kept_parts)
        merge.kept_slots = self._kept_slots
        if self._keep:
            from .kept_parts import pinned_objects

            kept = self._kept_parts | {key: value for key, value in self._values.items() if self._is_named(key, self._keep)}
            firsts = {key: self._old[key].base for key in self._values}
            merge.pinned = pinned_objects(self._base, kept, firsts, self._first_objects())
        if self._base.inputs:
            self._base.inputs.targets = targets
        for key, target in targets.items():
            old, value = self._old[key], self._values.get(key, ABSENT)
            if key in self._values and (value is not ABSENT or old.base is not ABSENT):
                is_filled = old.is_by_chance or key in self._report.migrated
                place = self._places[key] = Place(key, self._is_named(key, self._keep), is_filled, old.is_by_chance)
                if self._base.converted and is_filled and not old.is_by_chance:
                    self._base.converted.compare(value, old.base, target.get(), place)
                if value is not ABSENT:
                    merge.variable(self._slots, value, old.base, target.get(), place)
        merge.restored = self._parking.restored
        self._follow_dropped(targets, merge)
        self._follow_removed_rows(targets, merge)
        merge.finish()
        merge.conflicts = [one for one in merge.conflicts if one[1].name not in self._dropped]
        return merge

    def _follow_removed_rows(self, targets: dict[str, Variable], merge: Merge) -> None:
        """Pairs the rows that a rollback has taken out of their tables, if the new code has them again."""
        # A table may have been renamed or moved, or have been missing for some versions.
        homes = {(one.file, one.name): (one.name, one) for one in initial.variables if self._base.removed_rows}
        for key, target in targets.items():
            old = self._old[key]
            homes[old.first_file, (old.first_name or key).rpartition(":")[2]] = key, target
        tables: dict[tuple[str, Variable], list[tuple[str, Any]]] = {}
        for row in self._base.removed_rows:
            if home := homes.get((row[0], row[1])):
                row[:2] = home[1].file, home[1].name
                tables.setdefault(home, []).append((row[2], row[3]))
        for (key, target), rows in tables.items():
            # A kept table does not get the rows.
            if key not in self._places or not self._places[key].is_kept:
                merge.later(partial(rejoin, merge, target, rows, Place(key)))

    def _removed_rows(self, targets: dict[str, Variable], merge: Merge) -> list[list[Any]]:
        """Returns the rows that stay out of their tables. Call it before the survey moves further objects."""
        rows = [[*row] for row in self._base.removed_rows if id(row[3]) not in merge.moved]
        for key in self._places if self._is_rollback else ():
            if merge.removed and not package_in(key):
                rows += find_removed(merge, targets[key], self._old[key].base)
        return rows

    def _first_objects(self) -> Iterator[tuple[Any, str, str]]:
        return first_objects(self._base, {key: old.base for key, old in self._old.items() if not old.is_imported})

    def _follow_dropped(self, targets: dict[str, Variable], merge: Merge) -> None:
        """Pairs the objects of dropped constants with the new code's. An object with data stays with those that refer to it."""
        if not self._dropped:
            return
        merge.dropped = {id(value) for value, key, _ in self._first_objects() if key in self._dropped}
        of_others = self._base.objects.keys() - merge.dropped
        for key in self._dropped:
            first = self._old[key].base
            if key in targets and id(first) in merge.dropped and self._base.same(first, first, of_others):
                merge.variable(Slots(), first, first, targets[key].get(), Place(key))

    def _account(self, targets: dict[str, Variable], changed: set[str], merge: Merge) -> list[str]:
        """Lists the variables that are kept, gone or lost. Returns those that wait for a later version."""
        report, parked = self._report, []
        packages = {package_in(start) for _, start, _ in namespaces}
        for key, old in self._old.items():
            if package := package_in(key):
                if key not in self._values or (key not in changed and self._base.is_unwritten(self._values[key], old.base)):
                    continue
                if package not in packages:
                    parked.append(key)
                elif self._is_missing_in_package(key, targets.get(key)):
                    report.lose(package, "package", f"{plain_name(key)} is not in this version of the package")
            elif key in targets:
                report.kept += [key] * (key in changed)
            elif key in changed and (self._is_rollback or old.is_parked or self._is_only_removed(key)):
                parked.append(key)
            elif key in changed and self._values[key] is not ABSENT and old.has_data(self._values[key], self._base, merge.moved):
                if self._values[key] is old.base and shapes[type(old.base)].is_definition:
                    # A tool that was used has caches.
                    report.note(key, LEFT_TO_CHECK)
                    report.gone.append(key)
                elif id(self._values[key]) not in merge.moved:
                    self._lose_variable(key)
            else:
                if key in self._values and old.is_needed and (self._is_rollback or old.is_parked):
                    # Stored references find the objects of a later version only through this variable.
                    parked.append(key)
                if key not in report.gone and not old.is_parked and not old.is_imported:
                    report.gone.append(key)
        return parked

    def _is_missing_in_package(self, key: str, target: Variable | None) -> bool:
        """Takes a changed variable of a package that the new code has. Returns True for a loss that the check can't find."""
        old = self._old[key]
        if target is None:
            # The check sees neither a parked variable nor one of a package that a handler has imported.
            return old.is_parked or old.is_late
        # The value would arrive, as an attribute that no code reads.
        return old.is_declared and target.initial is ABSENT and not is_made_on_demand(key)

    def _is_only_removed(self, key: str) -> bool:
        """A reset such as `dark = False` must not block the removal of its variable, but a rename must take it along.

        A deleted variable waits too, so that a later version does not bring it back."""
        if not self._old[key].is_idle:
            return self._values[key] is ABSENT and self._old[key].base is not ABSENT
        return not may_have_successor(key, self._values[key], self._classes.old_names, self._classes.old_paths)

    def _lose_variable(self, key: str) -> None:
        """A variable of a function or class that seems to be renamed is reported as that, because it follows its rename."""
        names, (owner, dot, _) = self._classes.old_names, key.partition(".")
        is_orphan = dot and ":" not in key and all(one.name != owner for one in initial.variables)
        found = [name for like in (ANY_CLASS, ANY_FUNCTION) if is_orphan and (name := guess_successor(owner, like, names))]
        if len(found) == 1:
            self._report.lose(owner, "gone", "", found[0])
        else:
            old = self._values[key] if self._old[key].base is ABSENT else self._old[key].base
            field = guess_new_field(old, self._classes.old_paths) if self._old[key].is_idle and not dot else None
            no_name = "" if not dot and has_only_new_constants(key, old, names) else None
            self._report.lose(key, "gone", "", guess_successor(key, old, names) or field or no_name)

    def _settle(self, merge: Merge, survey: Survey, effects: "Effects") -> None:
        """Reports what is lost. The state of packages that can't be carried is left out: the check knows the caches."""
        report = self._report
        lost: Losses = {}
        # One refusal names a renamed variable and the renamed classes of its objects.
        for key in [one["name"] for one in report.lost if one["name"] in self._values]:
            lost |= {
                loss: path
                for loss, path in survey.of_value(self._values[key], Place(key)).items()
                if loss[0] in ("class", "function")
            }
        failed: set[str] = set()
        written = [place for key, place in self._places.items() if key not in self._slots.unwritten]
        pairs = [*merge.pairs.values()]
        # Kept variables decide first which objects stay as copies.
        for is_kept in (True, False):
            for place in (place for place in written if place.is_kept == is_kept):
                found = survey.of_value(self._values[place.name], place)
                failed.update([package_in(place.name)] if found else ())
                lost = lost if package_in(place.name) else found | lost
            for pair in (pair for pair in pairs if pair.place.is_kept == is_kept):
                found, place = survey.of_pair(pair), pair.place
                if package_in(place.name) and (found or _is_about_code(pair)):
                    failed.add(package_in(place.name))
                elif found and (place.is_in_definition or place.package in self._caches):
                    report.note(place.path, LEFT_TO_CHECK)
                    merge.leave_out(lambda one: one is pair or one.place.owner is (place.owner or pair))  # noqa: B023
                else:
                    way = f". If {place.package} has only caches, list it in spec.upgrade.caches" * bool(place.package)
                    lost = {loss: path + way * (loss[0] == "value") for loss, path in found.items()} | lost
        for variable in effects:
            lost |= survey.of_value(variable.get(), Place(variable.name))
        lost |= survey.of_unused_cells(self._values.values())
        constants = self._name_constants(merge)
        failed = (failed | {package_in(place.name) for _, place, _ in merge.conflicts}) - {""}
        # The check has no first state of these.
        late = {name.partition(".")[0] for name in initial.late_modules}
        for package in sorted(failed & late):
            report.lose(package, "package", "a handler has imported it, and it has variables that can't be carried")
        for package in sorted(failed & {package_in(key) for key, old in self._old.items() if old.is_parked} - late):
            report.lose(package, "package", "it has variables from an earlier version that can't be carried")
        merge.leave_out(lambda pair: package_in(pair.place.name) in failed)
        self._places = {key: place for key, place in self._places.items() if package_in(key) not in failed}
        for reason, place, text in merge.conflicts:
            if not package_in(place.name):
                lost.setdefault((reason, place.name), place.path + text)
        self._report_orphans(merge, lost)
        for place, text in merge.missed_edits:
            if self._is_rollback or package_in(place.name):
                merge.note_edit(place)
            elif text in (INDIVISIBLE, OTHER_OBJECT) or place.name not in report.migrated:
                lost.setdefault(("changed", place.name), f"{place.path} {text}")
        for (reason, name), detail in lost.items():
            if reason == "parked":
                report.note(name, f"is not in this version. Its objects keep their data for a later one, such as {detail}")
            else:
                like = {"class": ANY_CLASS, "function": ANY_FUNCTION}.get(reason)
                new_name = like and guess_successor(name, like, self._classes.old_names)
                report.lose(name, "class" if like else reason, detail, new_name, constants.get(detail))
                report.added += self._classes.new_fields(name) if reason == "gone" else []
        notes = [(place.path, text) for place, text in merge.notes if not package_in(place.name)]
        # Not limited like the notes: the host refuses a fix for any of these.
        missed = {place.path: place.name for place, text in merge.notes if text == MISSED and not package_in(place.name)}
        report.missedEdits = [{"name": name, "path": path} for path, name in missed.items()]
        for at, (name, text) in enumerate(survey.notes + notes):
            if at < _NOTES_MAX or text == LEFT_TO_CHECK:
                report.note(name, text)

    def _name_constants(self, merge: Merge) -> dict[str, str]:
        """Adds a conflict for each reference to an edited object. Returns the variables to drop, by the details of these."""
        originals = {id(copy): original for copy, original in self._base.detached}
        wanted = {id(originals.get(id(value), value)) for _, value in merge.edited_references.values()}
        homes = {id(value): (key, path) for value, key, path in (self._first_objects() if wanted else ()) if id(value) in wanted}
        constants = {}
        for place, value in merge.edited_references.values():
            text = " refers to a first value that the new code has edited"
            key, path = homes.get(id(originals.get(id(value), value)), ("", ""))
            if key and not package_in(key):
                text += f": {path}{edited_step(self._base, value, merge.moved[id(value)][1])}"
                constants[place.path + text] = key
            merge.conflicts.append(("changed", place, text))
        return constants

    def _report_orphans(self, merge: Merge, lost: Losses) -> None:
        for place, gained in merge.orphans:
            if package_in(place.name):
                continue
            is_hoisted = last_name(name_of(place.path)) in self._new_globals and not place.is_kept
            if is_hoisted and not self._is_rollback:
                lost["value", place.name] = f"{place.path} {_HOISTED}"
            elif gained and not self._is_rollback:
                lost["gone", name_of(place.path)] = place.path
                self._report.added += map(name_of, gained)
            else:
                self._report.hasParked = True
                merge.notes.append((place, "is kept, but the new initial value no longer has it"))

    def _check_results(self, key: str, merge: Merge) -> None:
        """Takes the cache of a function whose code is edited."""
        pair = merge.pairs.get(id(self._values[key]))
        results = [result for key, result in pair.ours.items() if key not in pair.entries.unwritten] if pair else []
        if self._places[key].is_kept or not results:
            return
        if any(map(is_immutable, results)):
            self._report.lose(key, "changed", f"the result of {key.rpartition('.')[0]} {STALE}")
        elif key not in self._report.migrated:
            self._report.note(key, f"keeps an object that {STALE}. {AGAIN}")

    def _put(self, targets: dict[str, Variable], merge: Merge, survey: Survey) -> None:
        choices = merge.choices()
        for variable in (*initial.variables, *initial.of_packages) if choices else ():
            variable.forget(choices)
        for key in self._places:
            value, target = self._values[key], targets[key]
            if key in self._slots.chosen and type(target) is Field:
                for variable in initial.variables:
                    variable.forget({id(target.holder): {target.key}})
            elif key in self._slots.chosen:
                idle.update({target: value} if self._old[key].is_idle else {})
                target.initial = ABSENT
            if key not in self._slots.unwritten and (value is ABSENT or survey.final(value) is not ABSENT):
                target.put(survey.final(value))
        used = {*targets.values()}
        for variable in initial.variables:
            if variable not in used and variable.origin in used:
                variable.put(variable.origin.get())

    def _list_returned(self, targets: dict[str, Variable]) -> None:
        returned = [target for key, target in targets.items() if self._old[key].is_parked and self._parking.is_of_rollback(key)]
        named = [*dict.fromkeys(returned + _data_variables())] if returned else []
        self._report.returned = names_of([(one.file, one.name, one.origin is not None) for one in named])[: len(returned)]

    def _list_added(self, used: set[Variable]) -> None:
        report = self._report
        data = _data_variables()
        names = names_of([(one.file, one.name, False) for one in data])
        report.added += [name for name, one in zip(names, data, strict=True) if one not in used and "." not in one.name]
        report.gone = [key for key in report.gone if "." not in key.rpartition(":")[2] or key in self._drop]
        for listed in (report.added, report.gone):
            # An empty list of migrations can't be told from a variable.
            listed[:] = [name for name in listed if name != "migrations"]


def _data_variables() -> list[Variable]:
    return [one for one in initial.variables if one.origin is None and shapes[type(one.initial)].kind != NAMED]


def _is_about_code(pair: Pair) -> bool:
    """Whether a package has stored something under a class or function of the author. An edit may have made that wrong."""
    keys = [*pair.written_items()] if shapes[type(pair.ours)].kind == MAPPING else []
    del keys[len(keys) // 2 :]
    for key in keys:
        keys += items_of(key) if shapes[type(key)].kind == COMPOSITE else ()
    return any((isinstance(key, type) or type(key) is FunctionType) and is_own(key) for key in keys)
