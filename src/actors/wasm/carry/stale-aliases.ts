/**
 * Refuses a migration that replaces an object in only one of the variables that share it. With `billing = { rows: orders }` at the top
 * level, assigning `orders` would leave `billing` with the old list, and later orders would never reach it.
 */
import { CLASS } from "../heap/quickjs-layout.ts";
import { type Held, type Ref, refsOf, slotsById } from "./items.ts";
import { keysOf, ownVariablesOf } from "./names.ts";
import type { Objects } from "./objects.ts";
import type { TopVariable } from "./scopes.ts";
import type { Settling } from "./settling.ts";
import type { Sides } from "./sides.ts";
import { sourcesOf } from "./sources.ts";
import { isMergeable } from "./unwritten.ts";

/** An object of the new top level, the first variable that reaches it, and a later one. */
interface Link {
  readonly ref: Ref;
  readonly home: TopVariable;
  readonly alias: TopVariable;
  /** The cell or object in which `alias` has it. */
  readonly holder: Ref;
}

const linksOfVersions = new WeakMap<Objects, readonly Link[]>();

export class StaleAliases {
  readonly #sides: Sides;
  readonly #settling: Settling;
  /** The links whose objects each variable still had when a migration first used it. */
  readonly #watched = new Map<TopVariable, Link[]>();

  constructor(sides: Sides, settling: Settling) {
    this.#sides = sides;
    this.#settling = settling;
  }

  watch(variable: TopVariable): void {
    const all = linksOfVersions.getOrInsertComputed(this.#sides.next.objects, linksIn);
    const links = all.filter(({ home, alias }) => home === variable || alias === variable);
    if (links.length === 0) return;
    this.#settling.refresh();
    const uses = this.#settling.usesFrom([variable.cell]);
    this.#watched.set(
      variable,
      links.filter(({ ref }) => uses.has(ref)),
    );
  }

  /** Returns what an object now has in the slot of each of its first values. */
  #successorsIn(holder: Ref): Map<Held, Held | undefined> {
    const [first, now] = [this.#sides.next.objects.read(holder), this.#settling.live.read(holder)];
    const successors = new Map(first.items.map((item, i) => [item, now.items[i]]));
    for (const [id, { value }] of slotsById(first))
      successors.set(value, slotsById(now).get(id)?.value);
    return successors;
  }

  /** Call it after the migrations. `isReplaced` says whether they have given a variable an object that they have made. */
  refuse(isReplaced: (variable: TopVariable) => boolean): void {
    const { next, names, report, writes, pairs } = this.#sides;
    const keys = keysOf(ownVariablesOf(next.objects));
    const uses = new Map<Ref, ReadonlyMap<Ref, number>>();
    const has = ({ cell }: TopVariable, ref: Ref): boolean =>
      uses.getOrInsertComputed(cell, () => this.#settling.usesFrom([cell])).has(ref);
    const withData = new Set(writes.dirty.values().map((number) => pairs.of(number)));
    const holds = ({ cell }: TopVariable, ref: Ref): boolean =>
      next.objects.cellValue(cell) === ref;
    const successors = new Map<Ref, ReadonlyMap<Held, Held | undefined>>();
    const hasOwnObject = ({ home, alias, holder, ref }: Link): boolean => {
      const value = successors
        .getOrInsertComputed(holder, () => this.#successorsIn(holder))
        .get(ref);
      if (value === ref) return isReplaced(alias);
      return typeof value === "number" && !has(home, value) && !next.index.numbers.has(value);
    };
    // A copy is meant to leave `DEFAULTS` behind, and `here = rooms.hall` may move on to another row.
    const mayLeave = (link: Link): boolean =>
      link.home.name === link.home.name!.toUpperCase() ||
      ((holds(link.alias, link.ref) || !holds(link.home, link.ref)) && !hasOwnObject(link));
    for (const [variable, links] of this.#watched)
      for (const link of links) {
        const other = link.home === variable ? link.alias : link.home;
        const name = keys.get(other)!;
        if (names.isKept(name) || has(variable, link.ref) || !has(other, link.ref)) continue;
        if (!withData.has(link.ref) && !mayGetData(next, link.ref)) continue;
        if (variable === link.alias && mayLeave(link)) continue;
        const detail = `${name} shares an object with ${keys.get(variable)!}, and a migration replaces or removes it only there. Change the object in place, or assign both. If they should differ, keep ${name}`;
        report.lose({ name, reason: "changed", detail });
      }
  }
}

/** Whether a first object is a collection, or has a field that the code assigns. This actor may not have used it yet. */
function mayGetData({ objects, program }: Sides["next"], ref: Ref): boolean {
  const { id, slots } = objects.read(ref);
  const { changedMembers } = sourcesOf(program);
  return (
    id !== CLASS.object || slots.length === 0 || slots.some(({ name }) => changedMembers.has(name))
  );
}

function linksIn(objects: Objects): Link[] {
  const homes = new Map<Ref, TopVariable>();
  const links: Link[] = [];
  for (const alias of ownVariablesOf(objects)) {
    const reached = new Map([[objects.cellValue(alias.cell), alias.cell]]);
    for (const [ref, holder] of reached) {
      if (!isMergeable(objects, ref)) continue;
      const home = homes.getOrInsert(ref, alias);
      if (home !== alias) links.push({ ref, home, alias, holder });
      else for (const child of refsOf(objects.read(ref))) reached.getOrInsert(child, ref);
    }
  }
  return links;
}
