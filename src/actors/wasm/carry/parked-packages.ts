/**
 * Keeps what handlers have written in the variables of a package that the new code lacks, until a version has the package again.
 *
 * 1. The package's own objects can't be kept, so each write is parked with the path of its object.
 * 2. Where a written value references such an object, as an instance does its class, a stand-in with that path takes its place.
 */
import * as z from "zod";
import { packageOf } from "../upgrade-check/known-caches.ts";
import { own, UNDEFINED, type Word } from "./builder.ts";
import type { Copier } from "./copier.ts";
import { parseRecord, setHiddenField } from "./hidden-fields.ts";
import { hasObjectKey, type Held, isOrdered, type Ref, type Slot, slotsById } from "./items.ts";
import type { Objects } from "./objects.ts";
import { isPackage } from "./owners.ts";
import { objectAt, packagePathOf, packagePathSchema } from "./package-paths.ts";
import { parkedMapOf } from "./parking.ts";
import { pathOf, type Place, placeIn } from "./places.ts";
import { setInner } from "./shells.ts";
import type { Sides } from "./sides.ts";
import { removeSlot, setItems } from "./slot-changes.ts";
import { idsInOrder } from "./unwritten.ts";
import { type Change, GLOBAL } from "./writes.ts";

/** Has a list of entries. Each is a list of a record in JSON and its values. */
const FIELD = "<packages>";

/** The values are the key and the value of each slot, and then the items. */
const writesSchema = z.object({
  /** The ids of the first slots that handlers have deleted or moved. */
  removed: z.array(z.string()),
  slots: z.array(
    z.object({ kind: z.enum(["field", "entry", "inner"]), name: z.string(), flags: z.int() }),
  ),
  /** Otherwise the items follow the first ones. */
  replacesItems: z.boolean(),
});
/** A record without writes has a stand-in as its value. */
const recordSchema = z.object({ path: packagePathSchema, writes: writesSchema.optional() });
type ParkedRecord = z.infer<typeof recordSchema>;

interface Entry {
  readonly record: ParkedRecord;
  readonly ref: Ref;
  readonly values: readonly Held[];
}

function entriesIn(actor: Objects): Entry[] {
  const list = actor.field(parkedMapOf(actor), FIELD);
  return (typeof list === "number" ? actor.read(list).items : []).flatMap((ref) => {
    const [json, ...values] = typeof ref === "number" ? actor.read(ref).items : [];
    const record = parseRecord(recordSchema, actor.text(json));
    return record === undefined ? [] : { record, ref: ref as Ref, values };
  });
}

/** Returns the names of the packages with parked writes. */
export function parkedPackagesIn(actor: Objects): Set<string> {
  return new Set(entriesIn(actor).map(({ record }) => packageOf(record.path.origin)));
}

export class ParkedPackages {
  readonly #sides: Sides;
  readonly #copier: Copier;
  readonly #entries: Word[] = [];
  /** By the numbers of the objects that they stand for. */
  readonly #standIns = new Map<number, Word>();
  /** The numbers of the objects whose writes this upgrade parks. */
  readonly #changed: number[] = [];
  #present: ReadonlySet<string> | undefined;

  constructor(sides: Sides, copier: Copier) {
    this.#sides = sides;
    this.#copier = copier;
  }

  isMissing(origin: string): boolean {
    if (!isPackage(origin)) return false;
    const { scopes } = this.#sides.next.objects;
    this.#present ??= new Set(scopes.variables().map((one) => packageOf(one.origin)));
    return !this.#present.has(packageOf(origin));
  }

  /** Makes the parked writes in the packages that are back, and parks the others again. Call it before other data is copied. */
  takeParked(): void {
    const { actor, caches } = this.#sides;
    const entries = entriesIn(actor).filter(
      ({ record }) => !caches.includes(packageOf(record.path.origin)),
    );
    // The writes may reference the stand-ins.
    for (const entry of entries) if (entry.record.writes === undefined) this.#take(entry);
    for (const entry of entries) if (entry.record.writes !== undefined) this.#take(entry);
  }

  #take({ record, ref, values }: Entry): void {
    const { path, writes } = record;
    const place = { root: { key: path.text, origin: path.origin, isWhole: true } };
    const copies = (): Word[] =>
      values.map((held, i) => this.#copier.word(held, placeIn(place, ref, i)));
    if (this.isMissing(path.origin)) {
      this.#add(record, copies());
      return;
    }
    const fresh = objectAt(this.#sides.next.objects, path);
    if (fresh === undefined || (writes !== undefined && !this.#write(fresh, writes, copies())))
      this.#lose(path.origin, `its data needs ${path.text}, which the new code lacks`);
    else if (writes === undefined) this.#copier.made.set(values[0] as Ref, own(fresh));
  }

  /** Returns false if the object is frozen. */
  #write(fresh: Ref, writes: z.infer<typeof writesSchema>, words: readonly Word[]): boolean {
    const { builder, next } = this.#sides;
    const { removed, slots, replacesItems } = writes;
    const [first, target] = [next.objects.read(fresh), own(fresh)];
    for (const slot of removed.flatMap((id) => slotsById(first).get(id) ?? []))
      removeSlot(builder, target, slot);
    const from = replacesItems ? 0 : first.items.length;
    return (
      setItems(builder, target, first, from, words.slice(2 * slots.length)) &&
      slots.every(({ kind, name, flags }, i) => {
        const [key, value] = [words[2 * i]!, words[2 * i + 1]!];
        if (kind === "field") return builder.define(target, name, value, flags);
        if (kind === "entry") builder.change(target, "put", key, value);
        else setInner(builder, target, first, name, () => value);
        return true;
      })
    );
  }

  /** Takes a changed object of a missing package. `ids` has its written slots, without caches. */
  park(number: number, { was, now, hasHead }: Change, ids: readonly string[]): void {
    const [home, ref] = [this.#sides.writes.placeOf(number), this.#sides.writes.refOf(number)];
    const [before, after] = [slotsById(was), slotsById(now)];
    const inOrder = new Set(idsInOrder(was, now));
    const moved = [...after].flatMap(([id, slot]) =>
      before.has(id) && isOrdered(now, slot) && !inOrder.has(id) ? id : [],
    );
    const removed = [...ids.filter((id) => !after.has(id)), ...moved];
    const written = new Set([...ids, ...moved]);
    const slots = [...after].flatMap(([id, slot]) => (written.has(id) ? slot : []));
    const path = packagePathOf(this.#sides, number);
    const hasNames = slots.every(hasName) && !removed.some((id) => hasObjectKey(before.get(id)!));
    if (path === undefined || !hasNames) {
      this.#lose(home.root.origin, `${pathOf(home)} can't be kept without the package`);
      return;
    }
    const place = { ...home, root: { ...home.root, isWhole: true } };
    const copy = (held: Held | undefined, step: Place["step"]): Word =>
      held === undefined ? UNDEFINED : this.#copier.word(held, placeIn(place, ref, step));
    const from = hasHead ? was.items.length : 0;
    this.#changed.push(number);
    this.#add({ path, writes: writesSchema.parse({ removed, slots, replacesItems: !hasHead }) }, [
      ...slots.flatMap((slot) => [copy(slot.key, slot), copy(slot.value, slot)]),
      ...now.items.slice(from).map((item, i) => copy(item, from + i)),
    ]);
  }

  /** Takes an object of a missing package that a parked write references. Returns undefined if it can't be found again. */
  standInFor(number: number): Word | undefined {
    const known = this.#standIns.get(number);
    const path = known === undefined ? packagePathOf(this.#sides, number) : undefined;
    if (path === undefined || path.classId < 0) return known;
    // A function can also be bound, or be the target of a proxy.
    const isCode = this.#sides.actor.isCode(this.#sides.writes.refOf(number));
    const standIn = this.#sides.builder.run(isCode ? "() => function () {}" : "() => ({})");
    this.#add({ path }, [standIn]);
    this.#standIns.set(number, standIn);
    return standIn;
  }

  #add(record: ParkedRecord, values: readonly Word[]): void {
    const { builder, report } = this.#sides;
    report.parkedPackages.add(packageOf(record.path.origin));
    this.#entries.push(builder.list([builder.string(JSON.stringify(record)), ...values]));
  }

  /** Call it after all data is copied. */
  finish(): void {
    const { actor, writes, builder, next, report } = this.#sides;
    // A copy would be apart from the object that gets the writes on the package's return.
    for (const number of this.#changed.filter((one) => this.#copier.made.has(writes.refOf(one)))) {
      const home = writes.placeOf(number);
      this.#lose(home.root.origin, `${pathOf(home)} has data, and a handler has stored it`);
    }
    // An object that a package shares through the global object is carried as a part of that.
    for (const { origin, cell } of actor.scopes.variables()) {
      const value = this.isMissing(origin) ? actor.cellValue(cell) : undefined;
      const number = typeof value === "number" ? writes.numberOf(value) : undefined;
      if (
        number !== undefined &&
        writes.dirty.has(number) &&
        writes.placeOf(number).root === GLOBAL
      )
        report.parkedPackages.add(packageOf(origin));
    }
    if (this.#entries.length > 0)
      setHiddenField(builder, own(parkedMapOf(next.objects)!), FIELD, builder.list(this.#entries));
  }

  #lose(origin: string, detail: string): void {
    this.#sides.report.lose({ name: packageOf(origin), reason: "package", detail });
  }
}

/** Whether the record and the key's copy are enough to write the slot again. */
function hasName({ kind, name, key }: Slot): boolean {
  if (kind === "field") return key === undefined;
  return kind === "entry" || (kind === "inner" && name === "value");
}
