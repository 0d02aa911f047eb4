/** Finds what the new memory has in the places of the old top level: by names, and in a table by the label of the row. */
import type { Content, Heap, Scalar, Value } from "../heap/heap.ts";
import { indexOfKeys, labelKeyOf } from "./contents.ts";
import type { DeclaredChanges } from "./declared-changes.ts";
import type { Change, FirstState } from "./first-state.ts";
import type { Place } from "./place.ts";

/** The memories of an upgrade, and what its manifests say. */
export interface Sides {
  readonly first: FirstState;
  readonly old: Heap;
  readonly next: Heap;
  readonly declared: DeclaredChanges;
}

/** Stands for a place that a manifest drops. */
export const DROPPED = Symbol("dropped");
type Counterpart = Value | undefined | typeof DROPPED;

/** The indices of a table's rows, by their label. */
type Rows = ReadonlyMap<Scalar["value"], readonly number[]>;

export class Counterparts {
  readonly #sides: Sides;
  readonly #known = new Map<Place, Counterpart>();
  readonly #holders = new Map<number, { content: Content; keys: Map<string, Value> }>();
  readonly #rows = new Map<Content, Map<string, Rows>>();
  /** The first content of each object that has changed, by its address in the actor. */
  readonly #firstAddresses: ReadonlyMap<Value, Value | undefined>;

  constructor(sides: Sides, changes: readonly Change[]) {
    this.#sides = sides;
    this.#firstAddresses = new Map(changes.map(({ now, was }) => [now, was]));
  }

  of(target: Place): Counterpart {
    const way: Place[] = [];
    for (let at: Place | undefined = target; at && !this.#known.has(at); at = at.parent)
      way.push(at);
    for (const place of way.toReversed()) this.#known.set(place, this.#find(place));
    return this.#known.get(target);
  }

  #find(place: Place): Counterpart {
    const { declared, next } = this.#sides;
    const { variable, parent, holder, step } = place;
    if (parent === undefined)
      return declared.isDroppedVariable(variable) ? DROPPED : declared.successorOf(variable)?.value;
    const above = this.#known.get(parent);
    if (above === DROPPED || declared.isDropped(place)) return DROPPED;
    if (typeof above !== "number") return undefined;
    const { content, keys } = this.#holders.getOrInsertComputed(above, () => {
      const read = next.read(above);
      return { content: read, keys: indexOfKeys(read) };
    });
    return typeof step === "string"
      ? declared.valueIn(keys, step, holder!)
      : this.#row(holder!, step, content);
  }

  /** A label is a field that no handler has written. Only a row without one is found by its position. */
  #row(table: Content, index: number, newTable: Content): Value | undefined {
    const { first, old, next } = this.#sides;
    const address = table.items[index] as number;
    const row = old.read(address);
    const was = this.#firstAddresses.get(address);
    const keys = indexOfKeys(row);
    const firstKeys = typeof was === "number" ? indexOfKeys(first.read(was)) : keys;
    const key = labelKeyOf(row, (one) => first.isSame(firstKeys.get(one), keys.get(one)));
    if (key === undefined) return newTable.items[index];
    const label = (keys.get(key) as Scalar).value;
    const rank = this.#rowsOf(old, table, key, row).get(label)?.indexOf(index) ?? 0;
    return newTable.items[this.#rowsOf(next, newTable, key, row).get(label)?.[rank] ?? -1];
  }

  #rowsOf(heap: Heap, table: Content, key: string, sample: Content): Rows {
    const labelAt = (index: number): Scalar["value"] => {
      const item = table.items[index]!;
      if (typeof item !== "number") return undefined;
      const label = this.#sides.declared.valueIn(indexOfKeys(heap.read(item)), key, sample);
      return typeof label === "object" ? label.value : undefined;
    };
    return this.#rows
      .getOrInsert(table, new Map())
      .getOrInsertComputed(key, () => Map.groupBy(table.items.keys(), labelAt));
  }
}
