/**
 * Finds the edits that an actor misses because a migration has copied, moved or converted the old initial value. The host can't apply
 * such an edit, because it does not know which values of the migration's result come from handlers.
 */
import { TAG } from "../heap/quickjs-layout.ts";
import { holdsNoData } from "../upgrade-check/known-caches.ts";
import {
  CELL,
  hasObjectKey,
  type Held,
  idOf,
  type Item,
  type Plain,
  type Ref,
  slotsById,
} from "./items.ts";
import { distinctiveDigits, type MigrationInputs } from "./migration-inputs.ts";
import type { NewKeys } from "./new-keys.ts";
import type { Objects } from "./objects.ts";
import { type Place, placeIn, type Root, stepName } from "./places.ts";
import { isEqualData } from "./reachable.ts";
import { isRemovedValue } from "./removed-values.ts";
import type { Sides } from "./sides.ts";
import { HEAD } from "./writes.ts";

const NUMBER = /\b\d[\d.]*(e-?\d+)?/g;

/** A place in which the migrated actor differs from the new first state, although no handler seems to be the cause. */
export interface Difference {
  readonly place: Place;
  /** False if the author may intend it, as when a migration gives existing actors another plan than new ones get. */
  readonly isMissedEdit: boolean;
}

/** The values of one place: in the migrated actor, the control run, and the old and new first states. */
interface Values {
  readonly place: Place;
  readonly now: Held | undefined;
  readonly control: Held | undefined;
  /** Undefined if the place is new, or a handler has written it. */
  readonly was: Held | undefined;
  readonly fresh: Held;
  /** Whether the old first state lacks the place. */
  readonly isNew: boolean;
  /** Whether the place is in an object that is new in its own place. */
  readonly isConverted: boolean;
}

export interface MigrationResult {
  /** Reads the actor's new memory. */
  readonly live: Objects;
  /** Reads the memory of the control run. Undefined if that has failed, or has not used the variable. */
  readonly control: Objects | undefined;
  /** The texts of the migrations. */
  readonly code: string;
  readonly newKeys: NewKeys;
  readonly inputs: () => MigrationInputs;
  /** The old first objects that handlers have replaced. */
  readonly replacedFirsts: ReadonlySet<Held>;
}

export class ConvertedEdits {
  readonly #sides: Sides;
  readonly #result: MigrationResult;

  constructor(sides: Sides, result: MigrationResult) {
    this.#sides = sides;
    this.#result = result;
  }

  /** Takes an object or cell of the actor, and the old and new first ones of its place. */
  *differences(root: Root, now: Ref, was: Ref | undefined, fresh: Ref): Generator<Difference> {
    const { live, control } = this.#result;
    const next = this.#sides.next.objects;
    const start = { now, control: control && now, was, fresh };
    const due: Values[] = [
      { ...start, place: { root }, isNew: was === undefined, isConverted: false },
    ];
    const seen = new Set<Ref>();
    for (const values of due) {
      const { now, fresh, place } = values;
      if (this.#sides.names.keptPartOf(place) !== undefined) continue;
      if (typeof now === "object" && typeof fresh === "object")
        yield* this.#compareValues(values, now, fresh);
      if (typeof now !== "number" || typeof fresh !== "number" || seen.has(fresh)) continue;
      seen.add(fresh);
      if (next.isCode(fresh) || holdsNoData(next.originOf(fresh) ?? "")) continue;
      if (live.classId(now) === next.classId(fresh))
        yield* this.#compareObjects(values, live.read(now), fresh, due);
    }
  }

  *#compareValues(values: Values, now: Plain, fresh: Plain): Generator<Difference> {
    const { place, was, isNew, isConverted } = values;
    const { live, control, inputs } = this.#result;
    const [first, next] = [this.#sides.first.objects, this.#sides.next.objects];
    if (live.isSamePlain(now, next, fresh) || first.isSamePlain(was, next, fresh)) return;
    const digits = distinctiveDigits(live, now);
    const areDistinctive = digits !== undefined && distinctiveDigits(next, fresh) !== undefined;
    const isVariable = next.classId(place.holder!) === CELL;
    const isLikeControl = control !== undefined && live.isSamePlain(now, control, values.control);
    // A migration may assign a variable its old initial value on purpose.
    const isOldInPlace = live.isSamePlain(now, first, was)
      ? !isVariable
      : areDistinctive && digits === distinctiveDigits(first, was);
    const name = isVariable ? place.root.key : stepName(place.step);
    const isRemoved = (): boolean =>
      isRemovedValue(this.#sides, live, now, name) ||
      (areDistinctive && isRemovedValue(this.#sides, live, now));
    const isWritten = (): boolean => inputs().isWritten(live, now);
    // In a list that a migration has reordered, an old value may be in its old position by chance.
    const isOld = isOldInPlace
      ? isLikeControl || isRemoved()
      : isNew && (isLikeControl || control === undefined) && isRemoved() && !isWritten();
    if (isOld) yield { place, isMissedEdit: !this.#isInCode(now, name) && !isWritten() };
    // Migrations often give existing actors another flag than new ones get.
    else if (isConverted && isLikeControl && !(now.tag === TAG.bool && this.#isInCode(now, name)))
      yield { place, isMissedEdit: false };
  }

  /** Yields the missing and surplus parts of the actor's object, and adds the other parts to `due`. */
  *#compareObjects(values: Values, now: Item, ref: Ref, due: Values[]): Generator<Difference> {
    const { first, next, pairs, writes } = this.#sides;
    const fresh = next.objects.read(ref);
    const alike = (objects: Objects | undefined, held: Held | undefined): Item | undefined =>
      typeof held === "number" && objects?.classId(held) === fresh.id
        ? objects.read(held)
        : undefined;
    const control = alike(this.#result.control, values.control);
    const isOwn = typeof values.was === "number" && !first.objects.originOf(values.was);
    const was = isOwn ? alike(first.objects, values.was) : undefined;
    const isWritten = (id: string): boolean =>
      was !== undefined && writes.isWritten(first.index.numbers.get(values.was as Ref)!, id);
    // An object that is still in its place gets its edits, also inside a converted one.
    const isConverted =
      fresh.id !== CELL &&
      (!pairs.hasPredecessor(ref) || (values.isConverted && values.control !== ref));
    const isNew = isConverted || (fresh.id === CELL && values.isNew);
    for (const [id, slot] of slotsById(fresh)) {
      if (hasObjectKey(slot) || (slot.kind === "inner" && fresh.id !== CELL)) continue;
      const place = placeIn(values.place, ref, slot);
      const [held, made, old] = [now, control, was].map(
        (item) => item && slotsById(item).get(id)?.value,
      );
      const isMissing = isConverted && control !== undefined && (held ?? made) === undefined;
      if (isMissing && !this.#result.newKeys.hasOmitted(ref, slot))
        yield { place, isMissedEdit: !this.#result.code.includes(stepName(slot)) };
      due.push({
        place,
        now: held,
        control: made,
        was: !isWritten(id) || this.#result.replacedFirsts.has(old!) ? old : undefined,
        fresh: slot.value,
        isNew: old === undefined && (isNew || was !== undefined),
        isConverted,
      });
    }
    if (isConverted && control !== undefined && this.#hasRemovedRow(now, control, fresh))
      yield { place: values.place, isMissedEdit: true };
    const head = isWritten(HEAD) ? undefined : was?.items;
    if (head === undefined && !(isConverted && control !== undefined)) return;
    yield* this.#compareLengths(values.place, now, control, head, fresh);
    for (const [i, item] of fresh.items.entries())
      due.push({
        place: placeIn(values.place, ref, i),
        now: now.items[i],
        control: control?.items[i],
        was: head?.[i],
        fresh: item,
        isNew: head === undefined,
        isConverted,
      });
  }

  /** `head` has the old first items, unless the list is converted or a handler has changed them. */
  *#compareLengths(
    place: Place,
    now: Item,
    control: Item | undefined,
    head: readonly Held[] | undefined,
    { items }: Item,
  ): Generator<Difference> {
    const next = this.#sides.next.objects;
    const { live, control: untouched } = this.#result;
    if ((head ?? control!.items).length >= items.length) return;
    if (items.every((item, i) => isEqualData(live, now.items[i], next, item))) return;
    // A migration may have appended the new items, or assigned a list of its own.
    const isMissedEdit =
      control !== undefined &&
      control.items.length < items.length &&
      ((head?.length === 0 && control.items.length === 0) ||
        items.some((item) => isEqualData(untouched!, control.items[0], next, item)));
    yield { place, isMissedEdit };
  }

  /** Whether the actor and the control still have an initial row that the edit removes. Rows are recognised by their strings. */
  #hasRemovedRow(now: Item, control: Item, fresh: Item): boolean {
    const { live, control: untouched, inputs } = this.#result;
    const expected = textsOfRows(untouched!, control, fresh);
    const remaining = textsOfRows(this.#sides.next.objects, fresh, fresh);
    return textsOfRows(live, now, fresh)
      .entries()
      .some(
        ([text, value]) =>
          expected.has(text) &&
          !remaining.has(text) &&
          isRemovedValue(this.#sides, live, value) &&
          !inputs().isWritten(live, value) &&
          !this.#isInCode(value, ""),
      );
  }

  /** Whether a migration spells the value out. A common value such as `true` counts only directly behind the name of its place. */
  #isInCode(value: Plain, name: string): boolean {
    const { live, code } = this.#result;
    const text = live.text(value);
    const literal =
      text === undefined ? live.show(value).replace(/^\w+:/, "") : JSON.stringify(text);
    if (distinctiveDigits(live, value) === undefined)
      return [": ", " = "].some((sign) => code.includes(name + sign + literal));
    if (text !== undefined) return code.includes(literal);
    // The bundler writes 5000 as 5e3.
    return code.matchAll(NUMBER).some(([digits]) => Number(digits) === Math.abs(Number(literal)));
  }
}

/** Returns the strings in the items of a collection, and in the entries that the new first one lacks. */
function textsOfRows(objects: Objects, { items, slots }: Item, fresh: Item): Map<string, Plain> {
  const surplus = slots
    .filter((slot) => !slotsById(fresh).has(idOf(slot)))
    // A plain field that is left over, such as the source of a conversion, is no row.
    .flatMap(({ kind, key, value }) =>
      kind === "entry" ? key! : typeof value === "number" ? value : [],
    );
  const texts = new Map<string, Plain>();
  for (const row of [...items, ...surplus])
    for (const { value } of typeof row === "number" ? objects.read(row).slots : [{ value: row }]) {
      const text = objects.text(value);
      if (text) texts.set(text, value as Plain);
    }
  return texts;
}
