/**
 * Versions of an agent whose files share a few names for their variables. Each version adds a variable, or renames or moves one
 * with a line in its manifest. The test knows which variable is which, and the product has only the lines.
 */
import { expect } from "vitest";
import {
  changesBetween,
  type Descendant,
  lineageAfter,
  type VariableChanges,
} from "../../../src/actors/agent/lineage.ts";
import type { UpgradeSettings } from "../../../src/actors/agent/upgrade-settings.ts";
import { SeededRandom } from "../../../src/base/random.ts";

const NAMES = ["x", "y", "z"];
const VERSIONS = 4;

/** A number for each variable, by `file:name`. It stays the same through renames and moves. */
export type Layout = ReadonlyMap<string, number>;

export interface ListActor {
  append(id: string, value: number): void;
  read(id: string): number[];
  /** Returns false if the upgrade is refused. */
  upgrade(layout: Layout, changes: VariableChanges): Promise<boolean>;
}

export interface Language {
  readonly files: readonly string[];
  /** Returns an actor whose variables are empty lists. */
  start(layout: Layout): Promise<ListActor>;
}

interface Version extends Descendant {
  readonly layout: Layout;
}

export const namesIn = (layout: Layout, file: string): string[] =>
  [...layout.keys()].flatMap((id) => (id.startsWith(`${file}:`) ? id.split(":")[1]! : []));

function versionsOf(random: SeededRandom, files: readonly string[]): Version[] {
  const pick = <T>(all: readonly T[]): T => all[random.below(all.length)]!;
  const all = files.flatMap((file) => NAMES.map((name) => `${file}:${name}`));
  const freeIn = (layout: Layout) => pick(all.filter((id) => !layout.has(id)));
  const count = (layout: Layout, name: string) =>
    [...layout.keys()].filter((id) => id.endsWith(`:${name}`)).length;
  const first = new Map<string, number>();
  for (let left = 1 + random.below(2); left > 0; left--) first.set(freeIn(first), first.size);
  const settings = (rename = {}) => ({ rename }) as UpgradeSettings;
  const versions: Version[] = [{ id: 1, manifest: { upgrade: settings() }, layout: first }];
  while (versions.length < VERSIONS) {
    const before = versions.at(-1)!;
    const old = before.layout;
    const [layout, from, to] = [new Map(old), pick([...old.keys()]), freeIn(old)];
    let upgrade = settings();
    if (random.chance(0.25)) layout.set(to, old.size);
    else {
      layout.set(to, old.get(from)!).delete(from);
      if (random.chance(0.3)) layout.set(from, old.size);
      const [[oldFile, oldName], [file, name]] = [from.split(":"), to.split(":")];
      const isFound = file === oldFile || (count(layout, name!) === 1 && name !== oldName);
      const hasShortFrom = count(old, oldName!) === 1 && random.chance(0.7);
      const hasShortTo = count(old, name!) === 0 && isFound && random.chance(0.7);
      upgrade = settings({ [hasShortFrom ? oldName! : from]: hasShortTo ? name : to });
    }
    const id = before.id + 1;
    versions.push({
      id,
      manifest: { upgrade },
      layout,
      lineage: lineageAfter(before, `${id}`, upgrade),
    });
  }
  return versions;
}

/**
 * Takes an actor from each version to another one and back, and expects its data in the right variables unless that is refused.
 * Returns for each step whether it has passed.
 */
async function passRenames(seed: number, language: Language): Promise<boolean[]> {
  const random = new SeededRandom(seed);
  const versions = versionsOf(random, language.files);
  const outcomes = [];
  for (const start of versions) {
    const other = versions.filter((one) => one !== start)[random.below(VERSIONS - 1)]!;
    const actor = await language.start(start.layout);
    const filled = [...start.layout].filter(() => random.chance(0.7));
    for (const [id, number] of filled) actor.append(id, number);
    const numbers = new Set(filled.map(([, number]) => number));
    for (const [from, to] of [
      [start, other],
      [other, start],
    ] as const) {
      let hasPassed = true;
      // A node takes an actor forward through each version with a rename.
      const route = to.id < from.id ? [to] : versions.slice(from.id, to.id);
      for (const [i, next] of route.entries())
        hasPassed &&= await actor.upgrade(next.layout, changesBetween(route[i - 1] ?? from, next));
      outcomes.push(hasPassed);
      const lines = changesBetween(from, to).renames.map((one) => `${one.from}: ${one.to}`);
      const story = JSON.stringify({
        seed,
        filled,
        from: [...from.layout],
        lines,
        to: [...to.layout],
      });
      if (to.id > from.id) expect(hasPassed, story).toBe(true);
      if (!hasPassed) break;
      expect(
        [...to.layout.keys()].map((id) => actor.read(id)),
        story,
      ).toEqual([...to.layout.values()].map((number) => (numbers.has(number) ? [number] : [])));
    }
  }
  return outcomes;
}

/** Refusals are for names that were reused, so most steps pass. */
export async function expectRenames(language: Language, firstSeed: number, rounds: number) {
  const outcomes = [];
  for (let i = 0; i < rounds; i++) outcomes.push(...(await passRenames(firstSeed + i, language)));
  expect(outcomes.filter(Boolean).length).toBeGreaterThan(0.75 * outcomes.length);
}
