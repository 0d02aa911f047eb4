/**
 * Gives the variables that a rollback has parked to the code that has them again. The new first value replaces a parked object of the
 * top level, and receives its written parts. So the other parts have the edits, and all references lead to one object.
 */
import { CLASS, IS_EXTENSIBLE, PROPERTY_FLAG } from "../heap/quickjs-layout.ts";
import { setMark } from "../heap/write-marks.ts";
import { failUpgrade, own } from "./builder.ts";
import type { Copier } from "./copier.ts";
import {
  hasObjectKey,
  type Held,
  isOrdered,
  type Item,
  type Ref,
  type Slot,
  slotAddressOf,
  slotsById,
  SYMBOL,
} from "./items.ts";
import { Objects } from "./objects.ts";
import { pathOf, type Place, placeIn } from "./places.ts";
import type { Sides } from "./sides.ts";
import { removeSlot, setItems } from "./slot-changes.ts";
import { CONSTANT, DEPTH_MAX, isMergeable, type Unwritten } from "./unwritten.ts";
import type { OldVariable } from "./variables.ts";

/** A parked object with data, and the new first value that takes its place. */
interface Merge {
  readonly ref: Ref;
  readonly fresh: Ref;
  readonly place: Place;
  readonly unwritten: Unwritten;
  /** The ids of the slots that keep the new code's values. */
  readonly skipped: Set<string>;
}

export class Unparking {
  readonly #sides: Sides;
  readonly #copier: Copier;
  readonly #variables: readonly OldVariable[];
  readonly #merges: Merge[] = [];
  /** The new first values that stand for an object of the actor. */
  readonly #taken = new Set<Ref>();
  readonly #tried = new Set<Ref>();

  /** Called before anything is copied, because other variables may reference the parked objects. */
  constructor(sides: Sides, copier: Copier, variables: readonly OldVariable[]) {
    this.#sides = sides;
    this.#copier = copier;
    this.#variables = variables.filter(({ parked }) => parked!.unwritten !== CONSTANT);
    if (variables.length === 0) return;
    const { first, next, pairs } = sides;
    for (const number of first.index.refs.keys()) this.#taken.add(pairs.of(number));
    const freshOf = ({ successor }: OldVariable): Held => next.objects.cellValue(successor!.cell);
    for (const one of variables) {
      const { unwritten } = one.parked!;
      if (typeof unwritten === "object")
        this.#pair(one.value, freshOf(one), unwritten, one.wholePlace);
    }
    for (const one of variables)
      if (one.parked!.unwritten === CONSTANT) this.#pairEqual(one.value, freshOf(one));
  }

  run(): void {
    const { next, builder, report } = this.#sides;
    for (const { value, successor, wholePlace, root } of this.#variables) {
      const [slot, word] = [
        builder.slotOfCell(own(successor!.cell)),
        this.#copier.word(value, wholePlace),
      ];
      if (typeof value !== "number" || builder.load(slot) !== word) builder.store(slot, word);
      report.kept.add(root.key);
    }
    for (const merge of this.#merges) this.#write(merge);
    this.#copier.finish();
    if (this.#merges.length === 0) return;
    // Marks the written slots as assigned, because their values may equal the new first ones.
    const live = new Objects(builder.bytes, next.program);
    for (const { ref, fresh, skipped, unwritten } of this.#merges) {
      const [parked, now] = [slotsById(this.#sides.actor.read(ref)), live.read(fresh)];
      for (const [id, { at }] of slotsById(now))
        if (parked.has(id) && !skipped.has(id)) setMark(builder.bytes, at, false);
      for (const item of unwritten.head === null ? now.items : [])
        setMark(builder.bytes, slotAddressOf(item), false);
    }
  }

  /** Whether a new first value can stand for a parked object. */
  #fits(ref: Held | undefined, fresh: Held | undefined): boolean {
    const { actor, next, names } = this.#sides;
    if (!isMergeable(actor, ref) || !isMergeable(next.objects, fresh)) return false;
    const name = actor.classOf(actor.prototypeOf(ref)).name;
    return (
      this.#isFree(ref, fresh) &&
      actor.classId(ref) === next.objects.classId(fresh) &&
      [name, names.renamed(name)].includes(
        next.objects.classOf(next.objects.prototypeOf(fresh)).name,
      )
    );
  }

  #isFree(ref: Ref, fresh: Ref): boolean {
    return (
      this.#sides.writes.numberOf(ref) === undefined &&
      !this.#copier.made.has(ref) &&
      !this.#taken.has(fresh)
    );
  }

  #take(ref: Ref, fresh: Ref): void {
    this.#copier.made.set(ref, own(fresh));
    this.#taken.add(fresh);
  }

  /** Lets a new first value replace a parked object, and does the same for the objects in it. Returns false if the object itself has to be copied. */
  #pair(
    held: Held | undefined,
    freshHeld: Held | undefined,
    unwritten: Unwritten,
    place: Place,
  ): boolean {
    const { actor, next, names } = this.#sides;
    if (!this.#fits(held, freshHeld)) return false;
    const [ref, fresh] = [held as Ref, freshHeld as Ref];
    const [item, first] = [actor.read(ref), next.objects.read(fresh)];
    const [slots, firsts, paired] = [slotsById(item), slotsById(first), [] as string[]];
    const isLocked = (item.bits & IS_EXTENSIBLE) === 0;
    const isMerged = acceptsWrites(first, isLocked ? [] : unwritten.slots);
    const skipped = new Set<string>();
    if (isMerged) {
      this.#take(ref, fresh);
      this.#merges.push({ ref, fresh, place, unwritten, skipped });
    }
    for (const [id, inner] of unwritten.inner) {
      const slot = slots.get(id);
      // The manifest may rename or drop the slot.
      if (slot === undefined || names.mentions(slot.name)) continue;
      if (this.#pair(slot.value, firsts.get(id)?.value, inner, placeIn(place, ref, slot)))
        paired.push(id);
    }
    // Freezing or sealing has changed each slot.
    if (!isLocked) for (const id of [...unwritten.slots, ...paired]) skipped.add(id);
    for (const id of unwritten.slots) this.#pairEqual(slots.get(id)?.value, firsts.get(id)?.value);
    for (const [i, one] of item.items.slice(0, unwritten.head ?? 0).entries())
      this.#pairEqual(one, first.items[i]);
    return isMerged;
  }

  /** Pairs the objects without data that the edit has not changed. A stored reference to another one gets a copy with the old values. */
  #pairEqual(held: Held | undefined, freshHeld: Held | undefined, depth = 0): boolean {
    const { actor, next } = this.#sides;
    if (typeof held !== "number" || typeof freshHeld !== "number")
      return (
        typeof held === "object" &&
        typeof freshHeld === "object" &&
        actor.show(held) === next.objects.show(freshHeld)
      );
    if (this.#copier.made.get(held) === own(freshHeld)) return true;
    // A closure may have changed its own variables since the rollback.
    if (actor.isCode(held) && next.objects.isCode(freshHeld))
      return actor
        .read(held)
        .slots.every(
          ({ kind, value }) =>
            kind !== "cell" || this.#sides.writes.numberOf(value as Ref) !== undefined,
        );
    if (actor.classId(held) === SYMBOL && next.objects.classId(freshHeld) === SYMBOL) {
      if (this.#isFree(held, freshHeld)) this.#take(held, freshHeld);
      return true;
    }
    if (depth > DEPTH_MAX || this.#tried.has(held) || !this.#fits(held, freshHeld)) return false;
    this.#tried.add(held);
    const [item, first] = [actor.read(held), next.objects.read(freshHeld)];
    const results = [
      shapeOf(item) === shapeOf(first),
      ...[...slotsById(item)].map(([id, { value }]) =>
        this.#pairEqual(value, slotsById(first).get(id)?.value, depth + 1),
      ),
      ...item.items.map((one, i) => this.#pairEqual(one, first.items[i], depth + 1)),
    ];
    const isEqual = !results.includes(false);
    if (isEqual) this.#take(held, freshHeld);
    return isEqual;
  }

  #write({ ref, fresh, place, unwritten, skipped }: Merge): void {
    const { actor, next, builder } = this.#sides;
    const [item, first, target] = [actor.read(ref), next.objects.read(fresh), own(fresh)];
    const deleted = new Set(unwritten.deleted);
    // An entry whose key is an object has another id in each memory, so the parked one counts as written.
    for (const [id, slot] of slotsById(first))
      if (deleted.has(id) || hasObjectKey(slot)) removeSlot(builder, target, slot);
    const refuse = (at: Place): never =>
      failUpgrade(`${pathOf(at)} has data, but is read-only in the new code. Make it configurable`);
    if (item.id === CLASS.array) {
      const from = unwritten.head ?? 0;
      const items = item.items
        .slice(from)
        .map((one, i) => builder.hold(this.#copier.word(one, placeIn(place, ref, from + i))));
      if (
        !setItems(builder, target, first, unwritten.head === null ? 0 : first.items.length, items)
      )
        refuse(place);
    }
    const keyOf = this.#copier.instances.keysFor(ref, item, target, place);
    const inOrder = new Set(unwritten.inOrder);
    for (const [id, slot] of slotsById(item)) {
      const [present, inner] = [slotsById(first).get(id), placeIn(place, ref, slot)];
      if (item.id === CLASS.array && slot.name === "length") continue;
      const key = slot.kind === "field" && !skipped.has(id) ? keyOf(slot, inner) : slot;
      if (key === undefined) continue;
      const isMoved = isOrdered(item, slot) && !inOrder.has(id) && key.name === present?.name;
      if (isMoved) removeSlot(builder, target, present);
      if (!skipped.has(id)) {
        if (!this.#copier.put(target, item, key, inner)) refuse(inner);
      } else if (isMoved) this.#copier.putFresh(target, present, first);
    }
    if ((item.bits & IS_EXTENSIBLE) === 0) this.#copier.instances.lock(target, item);
  }
}

/** Whether an object is extensible, and all its fields except the unwritten ones are configurable. */
function acceptsWrites(item: Item, unwritten: readonly string[]): boolean {
  const isFixed = ([id, { kind, name, flags }]: [string, Slot]): boolean =>
    kind === "field" &&
    (flags & PROPERTY_FLAG.configurable) === 0 &&
    !(item.id === CLASS.array && name === "length") &&
    !unwritten.includes(id);
  return (item.bits & IS_EXTENSIBLE) !== 0 && !slotsById(item).entries().some(isFixed);
}

/** Returns a text that is equal for objects that differ only in their values. */
function shapeOf(item: Item): string {
  return JSON.stringify([item.bits & IS_EXTENSIBLE, item.items.length, ...slotsById(item).keys()]);
}
