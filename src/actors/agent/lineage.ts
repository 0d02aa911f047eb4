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
}

/** The parts of a revision that this file reads. */
export interface Descendant {
  readonly id: number;
  readonly manifest: { readonly upgrade: UpgradeSettings };
  readonly lineage?: readonly LineageStep[] | undefined;
  /** Names of the code's migrations, in order. */
  readonly migrations?: readonly string[] | undefined;
}

/** Instructions for the runtime that imports an actor's variables. */
export interface VariableChanges {
  readonly renames: readonly { from: string; to: string; beforeMigration: number }[];
  readonly drop: readonly string[];
  /** Absent in the instructions that earlier releases have logged. */
  readonly keep?: readonly string[];
  readonly isRollback: boolean;
  /** The checksums of the drops that the actor has had, and has gone back over. Absent if there are none. */
  readonly spentDrops?: readonly number[];
}

/** A name that moves there from `drop` has had its deployment. */
export function newDropOnce(before: UpgradeSettings, { dropOnce = [] }: UpgradeSettings): string[] {
  return dropOnce.filter((name) => ![before.dropOnce, before.drop].flat().includes(name));
}

/** Returns the lineage of a version that is deployed over `before`. */
export function lineageAfter(
  before: Descendant,
  version: string,
  settings: UpgradeSettings,
  spared: readonly number[] = [],
): readonly LineageStep[] {
  const { lineage = [], manifest, migrations = [] } = before;
  const { rename = {}, drop = [] } = settings;
  const { rename: renamed = {}, drop: dropped = [] } = manifest.upgrade;
  const step: LineageStep = {
    id: `${before.id} ${version}`,
    rename: Object.entries(rename).filter(([from, to]) => renamed[from] !== to),
    drop: [
      ...drop.filter((name) => !dropped.includes(name)),
      ...newDropOnce(manifest.upgrade, settings),
    ],
    migrationsBefore: migrations.length,
    ...(spared.length > 0 && { spared }),
  };
  const keep = (settings.keep ?? []).filter(
    (name) => manifest.upgrade.keep?.includes(name) !== true,
  );
  if (keep.length > 0) return [...lineage, { ...step, keep }];
  return step.rename.length + step.drop.length === 0 ? lineage : [...lineage, step];
}

/** The new name of a field such as `Cart.items` may lack its owner. Only the program tells it from the name of a variable. */
function spellings(name: string, old: string): string[] {
  const owner = /^(.*\.)[^.:]*$/.exec(old)?.[1];
  return owner === undefined || /[.:]/.test(name) ? [name] : [name, owner + name];
}

function only(one: Descendant, other: Descendant): LineageStep[] {
  return (one.lineage ?? [])
    .filter(({ id }) => other.lineage?.some((step) => step.id === id) !== true)
    .map((step) => (step.spared?.includes(other.id) ? { ...step, drop: [], keep: [] } : step));
}

/** The fix that follows a rollback is deployed over the same version, so its drop of the same name has the same checksum. */
function checksumOf({ id }: LineageStep, name: string): number {
  return crc32(`${id.split(" ", 1)[0]!} ${name}`);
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

/** Undoes the steps that only `from` has, and then takes those that only `to` has. `spent` has the `spentDrops` of the actor's last upgrade. */
export function changesBetween(
  from: Descendant,
  to: Descendant,
  spent: readonly number[] = [],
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
  const spentDrops = [...new Set([...spent, ...left])];
  const drop = new Set([
    ...steps.flatMap((step) =>
      step.drop.filter((name) => !spentDrops.includes(checksumOf(step, name))),
    ),
    ...listed,
  ]);
  // The data that a deployment has kept from an edit is kept from the undoing of the edit too.
  const kept = [...steps, ...only(from, to), to.manifest.upgrade].flatMap(({ keep = [] }) => keep);
  return {
    renames: [...undone, ...taken],
    drop: [...drop],
    keep: [...new Set(kept)],
    isRollback,
    ...(spentDrops.length > 0 && { spentDrops }),
  };
}
