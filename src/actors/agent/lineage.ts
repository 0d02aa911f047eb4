/**
 * Remembers the renamed and dropped variables of all versions that led to a revision. An actor that has slept through
 * several versions needs the changes of each, and a rollback needs them in reverse.
 */
import { crc32 } from "node:zlib";
import type { UpgradeSettings } from "./upgrade-settings.ts";

/** The lines of `spec.upgrade` that were new in one deployment. */
export interface LineageStep {
  /** Identifies the step. */
  readonly id: string;
  readonly rename: readonly (readonly [from: string, to: string])[];
  readonly drop: readonly string[];
  readonly keep?: readonly string[];
  /** Number of migrations that the version before the step had. These use the old names. */
  readonly migrationsBefore: number;
  /** The revisions whose actors have kept their whole memory in the deployment. Its `drop` and `keep` do not apply to these, also if they sleep. */
  readonly spared?: readonly number[];
  /** The names in `drop` that a rolled-back version has dropped too, with the checksums of those drops. */
  readonly repeats?: readonly (readonly [name: string, checksum: number])[];
}

/** The parts of a revision that this file reads. */
export interface Descendant {
  readonly id: number;
  readonly manifest: { readonly upgrade: UpgradeSettings };
  readonly lineage?: readonly LineageStep[] | undefined;
  /** Names of the code's migrations, in order. */
  readonly migrations?: readonly string[] | undefined;
}

export interface Rename {
  readonly from: string;
  readonly to: string;
  /** Index of the first migration that uses the new name. */
  readonly beforeMigration: number;
}

/** The actor's memory keeps these lists from upgrade to upgrade. Empty ones are absent. */
export interface RollbackRecord {
  /** The checksums of the drops that the actor has had, and has gone back over. */
  readonly spentDrops?: readonly number[];
  /** The revisions that the actor was rolled back from, and may still have data of. */
  readonly rolledBackFrom?: readonly number[];
}

/** Instructions for the runtime that imports an actor's variables. */
export interface VariableChanges extends RollbackRecord {
  readonly renames: readonly Rename[];
  readonly drop: readonly string[];
  /** Absent in the instructions that earlier releases have logged. */
  readonly keep?: readonly string[];
  readonly isRollback: boolean;
  /** Set if a copy only passes a rolled-back version, on its way to the fix. */
  readonly isDetour?: true;
}

/** A name that moves there from `drop` has had its deployment. */
export function newDropOnce(before: UpgradeSettings, { dropOnce = [] }: UpgradeSettings): string[] {
  return dropOnce.filter((name) => ![before.dropOnce, before.drop].flat().includes(name));
}

/** Returns the lineage of a version that is deployed over `before`. `rolledBack` has the agent's versions that were taken back. */
export function lineageAfter(
  before: Descendant,
  version: string,
  settings: UpgradeSettings,
  {
    spared = [],
    rolledBack = [],
  }: { spared?: readonly number[]; rolledBack?: readonly Descendant[] } = {},
): readonly LineageStep[] {
  const { lineage = [], manifest, migrations = [] } = before;
  const { rename = {}, drop = [] } = settings;
  const { rename: renamed = {}, drop: dropped = [] } = manifest.upgrade;
  const newDrops = [
    ...drop.filter((name) => !dropped.includes(name)),
    ...newDropOnce(manifest.upgrade, settings),
  ];
  const repeats = [...undoneDrops(before, rolledBack)].filter(([name]) => newDrops.includes(name));
  const step: LineageStep = {
    id: `${before.id} ${version}`,
    rename: Object.entries(rename).filter(([from, to]) => renamed[from] !== to),
    drop: newDrops,
    migrationsBefore: migrations.length,
    ...(spared.length > 0 && { spared }),
    ...(repeats.length > 0 && { repeats }),
  };
  const keep = (settings.keep ?? []).filter(
    (name) => manifest.upgrade.keep?.includes(name) !== true,
  );
  if (keep.length > 0) return [...lineage, { ...step, keep }];
  return step.rename.length + step.drop.length === 0 ? lineage : [...lineage, step];
}

/** The new name of a field such as `Cart.items` may lack its owner. Only the program tells it from the name of a variable. */
function spellings(name: string, old: string): string[] {
  const owner = ownerOf(old);
  return owner === "" || /[.:]/.test(name) ? [name] : [name, owner + name];
}

/** Returns a name of a manifest without its file. */
export const nameIn = (key: string): string => key.slice(key.lastIndexOf(":") + 1);

export const isField = (name: string): boolean => /\.[^.:]*$/.test(name);

/** Returns `Cart.` for `Cart.items`, and "" for a variable. */
export const ownerOf = (name: string): string => /^(.*\.)[^.:]*$/.exec(name)?.[1] ?? "";

/** Returns the variable or class with which a name of a manifest begins. */
export const variableIn = (name: string): string => /^(?:.*:)?([^.[]*)/.exec(name)![1]!;

/** Whether the order of two lines can matter. */
export function shareName(a: Rename, b: Rename): boolean {
  return [a.from, a.to].some((name) => [b.from, b.to].map(variableIn).includes(variableIn(name)));
}

/** Leaves out the renames of variables that cancel out, as in a rollback to another branch that has the same line. */
function withoutRoundTrips(renames: readonly Rename[]): Rename[] {
  const remaining: Rename[] = [];
  for (const one of renames) {
    const at = remaining.findLastIndex((earlier) => shareName(earlier, one));
    const isInverse = remaining[at]?.from === one.to && remaining[at].to === one.from;
    if (isInverse && ![one.from, one.to].some(isField)) remaining.splice(at, 1);
    else remaining.push(one);
  }
  return remaining;
}

function only(one: Descendant, other: Descendant): LineageStep[] {
  return (one.lineage ?? [])
    .filter(({ id }) => other.lineage?.some((step) => step.id === id) !== true)
    .map((step) => (step.spared?.includes(other.id) ? { ...step, drop: [], keep: [] } : step));
}

/** Identifies a drop. The fix that follows a rollback has the same checksum for it. */
function checksumOf({ id, repeats = [] }: LineageStep, name: string): number {
  return new Map(repeats).get(name) ?? crc32(`${id.split(" ", 1)[0]!} ${name}`);
}

/** Returns the checksums of the drops in rolled-back versions that the stable one has not repeated, by their names. */
function undoneDrops(stable: Descendant, rolledBack: readonly Descendant[]): Map<string, number> {
  const dropsOf = ({ lineage = [] }: Descendant): [string, number][] =>
    lineage.flatMap((step) =>
      step.drop.map((name): [string, number] => [name, checksumOf(step, name)]),
    );
  const done = new Set(dropsOf(stable).map(([, checksum]) => checksum));
  const undone = rolledBack.flatMap(dropsOf).filter(([, checksum]) => !done.has(checksum));
  // The first drop of a name wins, because each actor that has had a later one has had it too.
  return new Map(undone.toReversed());
}

/** Returns the names that `to` itself drops once, and those dropped after a migration that an actor of `from` has yet to run. */
export function dropsAfterMigrations(
  from: Descendant,
  to: Descendant & { readonly version: string },
): string[] {
  const { dropOnce = [] } = to.manifest.upgrade;
  return only(to, from).flatMap(({ id, drop, migrationsBefore }) => {
    if (migrationsBefore > (from.migrations?.length ?? 0)) return drop;
    return id.endsWith(` ${to.version}`) ? drop.filter((name) => dropOnce.includes(name)) : [];
  });
}

/** Returns the `keep` lines that shield values from the edits of `to`. Returns none for a rollback. */
export function shieldingKeeps(from: Descendant, to: Descendant): string[] {
  const lines = to.id < from.id ? [] : [...only(to, from), to.manifest.upgrade];
  return lines.flatMap(({ keep = [] }) => keep);
}

/** Undoes the steps that only `from` has, and then takes those that only `to` has. `record` is that of the actor. */
export function changesBetween(
  from: Descendant,
  to: Descendant,
  record: RollbackRecord = {},
): VariableChanges {
  const undone = only(from, to)
    // The line came without an edit, so the names are the same as in the code of such a revision.
    .filter(({ spared }) => spared?.includes(to.id) !== true)
    .flatMap(({ rename }) =>
      rename.flatMap(([to, name]) =>
        spellings(name, to).map((from) => ({ from, to, beforeMigration: 0 })),
      ),
    )
    .toReversed();
  const steps = only(to, from);
  const taken = steps.flatMap(({ rename, migrationsBefore: beforeMigration }) =>
    rename.map(([from, to]) => ({ from, to, beforeMigration })),
  );
  const isRollback = to.id < from.id;
  // A line that stays in the manifest drops its variable in each deployment, but a rollback must lose nothing.
  const listed = isRollback ? [] : (to.manifest.upgrade.drop ?? []);
  const left = only(from, to).flatMap((step) => step.drop.map((name) => checksumOf(step, name)));
  const spentDrops = [...new Set([...(record.spentDrops ?? []), ...left])];
  const rolledBackFrom = [
    ...new Set([...(record.rolledBackFrom ?? []), ...(isRollback ? [from.id] : [])]),
  ];
  const drop = new Set([
    ...steps.flatMap((step) =>
      step.drop.filter((name) => !spentDrops.includes(checksumOf(step, name))),
    ),
    ...listed,
  ]);
  // The data that a deployment has kept from an edit is kept from the undoing of the edit too.
  const kept = [...steps, ...only(from, to), to.manifest.upgrade].flatMap(({ keep = [] }) => keep);
  return {
    renames: isRollback ? withoutRoundTrips([...undone, ...taken]) : [...undone, ...taken],
    drop: [...drop],
    keep: [...new Set(kept)],
    isRollback,
    ...(spentDrops.length > 0 && { spentDrops }),
    ...(rolledBackFrom.length > 0 && { rolledBackFrom }),
  };
}
