"""Finds stored values whose form the new code no longer gives to their place, such as a string where it now stores a dict."""

from collections import Counter
from collections.abc import Iterator
from typing import Any

from .files import is_own
from .shapes import NAMED, shapes
from .stored_forms import AWARE, PASSED, Site, Sites, form_of, read_uses, tuple_form
from .written import ATTRIBUTE, ENTRY, ITEM, KEY, VARIABLE, Slot


class FormChanges:
    def __init__(self, old: Sites, renames: list[tuple[str, str]]) -> None:
        """Takes the old code's `Uses.sites`, and renames without their files and owners."""
        new = read_uses().sites if old else {}
        self._old = old
        # The old and the new sites of each place that has lost a site, and gained one whose form is known.
        self.edited: dict[str, tuple[list[Site], list[Site]]] = {}
        for place, sites in old.items():
            name, *items = place[1:].partition("[")
            for before, after in renames:
                name = after if name == before else name
            for one in {place, place[0] + name + "".join(items)} & new.keys():
                lost, gained = Counter(sites) - Counter(new[one]), Counter(new[one]) - Counter(sites)
                if lost and any(site[0] for site in gained):
                    self.edited[one] = sites, new[one]
        before_keys, keys_now = (
            {(site[1], place[1:]) for place in one if place[0] == ":" for site in one[place]} for one in (old, new)
        )
        # The name of a dict and a key, for each that only the old code assigns.
        self.abandoned_keys = before_keys - keys_now
        literals, now = ({frozenset(site[2]) for sites in one.values() for site in sites} for one in (old, new))
        larger = sorted(now - literals, key=sorted)
        # By the keys of each dict literal that the new code lacks: those that it has gained.
        self.gained = {keys: one - keys for keys in literals - now for one in larger if keys and one > keys}

    def missing_keys(self, slot: Slot) -> str:
        is_alike = type(slot.value) is dict and any(len(keys) == len(slot.value) for keys in self.gained)
        return ", ".join(sorted(self.gained.get(frozenset(slot.value), ()))) if is_alike else ""

    def judge(self, slot: Slot) -> str:
        """Returns the end of a sentence if another form has taken the place of the value's, or else ""."""
        cls = type(slot.value)
        for place, old, new in self._forms_for(slot):
            # `False` is a usual value of a variable that is empty.
            form = "" if shapes[cls].kind == NAMED or (cls is bool and slot.kind == VARIABLE) else form_of(cls)
            # A named tuple serves as a plain one too.
            also: tuple[str, ...] = ("a tuple", tuple_form(len(slot.value))) if isinstance(slot.value, tuple) else ()
            also += (AWARE,) if form == "a date" and getattr(slot.value, "tzinfo", None) else ()
            # A collection may have items of several forms, and a site of unknown form may have made another one all along.
            is_still_made = place[0] == "*" and 0 < old.count(form) <= new.count(form)
            if slot.kind == KEY and not self._is_key_dropped(slot, {form, *also}, old, new):
                continue
            if form and not is_still_made and (other := _replacing_form(("", form, *also), old, new)):
                verb = "has a key that is" if slot.kind == KEY else "is"
                return f" {verb} {tuple_form(len(slot.value)) if cls is tuple else form}, but the new code stores {other} there"
        return ""

    def _forms_for(self, slot: Slot) -> Iterator[tuple[str, list[str], list[str]]]:
        """Yields the old and new forms without the arguments of calls, then with them, unless the old calls passed several."""
        for place in filter(self.edited.__contains__, _places_of(slot)):
            old, new = ([site[0] for site in sites if _fits(site, slot)] for sites in self.edited[place])
            yield place, [one for one in old if one[:1] != PASSED], [one for one in new if one[:1] != PASSED]
            if len({one for one in old if one[:1] == PASSED} - {PASSED}) < 2:
                yield place, [one.lstrip(PASSED) for one in old], [one.lstrip(PASSED) for one in new]

    def _is_key_dropped(self, slot: Slot, forms: set[str], old: list[str], new: list[str]) -> bool:
        """Whether only the old code computes keys of these forms. A dict may have a record's fields beside computed keys."""
        is_field = type(slot.key) is str and any(_fits(site, slot) for site in self._old.get(f":{slot.key}", ()))
        was_made = not forms.isdisjoint(old) or ("" in old and "" not in new)
        return not is_field and was_made and forms.isdisjoint(new)


def _places_of(slot: Slot) -> list[str]:
    if slot.kind == VARIABLE:
        return [f".{slot.key}" if slot.names == ("state",) else f"={slot.key}"]
    if slot.kind == ATTRIBUTE:
        return [f".{slot.key}"] * is_own(type(slot.holder))
    if slot.kind == KEY:
        return [f"#{name}" for name in slot.names]
    places = [f"*{name}" for name in slot.names if slot.kind in (ENTRY, ITEM)]
    return [*places, f":{slot.key}"] if slot.kind == ENTRY and type(slot.key) is str and slot.names else places


def _fits(site: Site, slot: Slot) -> bool:
    """Many kinds of dicts share a key. A literal counts if the tags match, and the keys of one include those of the other."""
    _, owner, keys, tag = site
    holder: Any = slot.holder
    if owner:
        return owner in ([one.__name__ for one in type(holder).__mro__] if slot.kind == ATTRIBUTE else slot.names)
    if not keys:
        return True
    has_tag = not tag or (isinstance(text := dict.get(holder, tag[0]), str) and text == tag[1])
    return has_tag and (dict.keys(holder) >= {*keys} or dict.keys(holder) <= {*keys})


def _replacing_form(alike: tuple[str, ...], old: list[str], new: list[str]) -> str:
    """Returns the form that has taken the place of these: fewer sites may make these, and more make another."""
    old_others, others = ([one for one in forms if one not in alike] for forms in (old, new))
    is_replaced = len(new) - len(others) < len(old) - len(old_others) and len(others) > len(old_others)
    return next((one for one in others if one not in old), others[0]) if is_replaced else ""
