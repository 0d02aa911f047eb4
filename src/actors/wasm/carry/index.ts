/**
 * Carries the memory of an actor in JavaScript to a new version of its code. The host reads the old memory, and makes in a new one
 * what handlers have written and stored. See docs/adr/0021-upgrades-by-the-heap.md.
 *
 * The old memory does not change, and none of the old code runs in it.
 */
import type { VariableChanges } from "../../agent/lineage.ts";
import type { VariablesReport } from "../../contract/upgrades.ts";
import { UnreadableMemory } from "../heap/bounded-memory.ts";
import { outlineOf } from "../heap/program-outline.ts";
import { recordedStart, type StartInputs } from "../heap/start-record.ts";
import type { WasmInstance } from "../instance.ts";
import { Builder, failUpgrade } from "./builder.ts";
import { CacheWrites } from "./cache-writes.ts";
import { Copier } from "./copier.ts";
import { Edits } from "./edits.ts";
import {
  type CarryCode,
  filesWith,
  type FirstState,
  firstStateOf,
  loadersOf,
} from "./first-states.ts";
import { Losses } from "./losses.ts";
import { Manifests } from "./manifests.ts";
import { type MigrationParts, Migrations, requirePrefix } from "./migrations.ts";
import { isOwn, Names } from "./names.ts";
import { Objects } from "./objects.ts";
import { OldView } from "./old-view.ts";
import { Owners } from "./owners.ts";
import { parkedIn } from "./parking.ts";
import { Placer } from "./placer.ts";
import type { Root } from "./places.ts";
import { Replacements } from "./replacements.ts";
import { Report } from "./report.ts";
import type { Sides } from "./sides.ts";
import { carryTimers } from "./timers.ts";
import { rootsOf, Variables } from "./variables.ts";
import { answerCalls } from "./workbench.ts";
import { Writes } from "./writes.ts";

export type { CarryCode } from "./first-states.ts";
export { workbenchOf } from "./workbench.ts";

export interface CarryRequest extends StartInputs {
  readonly from: CarryCode;
  readonly to: CarryCode;
  /** The actor's memory. */
  readonly bytes: Buffer;
  readonly changes: VariableChanges;
  /** The packages in `spec.upgrade.caches`. */
  readonly caches: readonly string[];
  /** Ids of the timers that the node still has. By default, all. */
  readonly wantedTimers?: readonly bigint[] | undefined;
}

export interface Carried {
  /** Has the new memory. That is incomplete if the report has losses. */
  readonly instance: WasmInstance;
  readonly report: VariablesReport;
}

/** False if a migration that has yet to run needs a field under the name that it had before a later rename. */
export function canCarry({ renames }: VariableChanges, ran: readonly string[]): boolean {
  return !renames.some(
    ({ from, beforeMigration }) => /\.[^.:]*$/.test(from) && beforeMigration > ran.length,
  );
}

/** Throws what a turn would throw if the new code fails, and UPGRADE_FAILED. */
export function carry(request: CarryRequest): Carried {
  const { from, to, bytes, changes, caches } = request;
  requirePrefix(from.migrations, to.migrations, changes.isRollback);
  try {
    const [actor, names] = [new Objects(bytes, from.loaded.program!), new Names(changes)];
    const [first, next] = firstStatesOf(request, actor, names);
    const roots = rootsOf(actor, names);
    const hasAddresses = !first.isPerActor || recordedStart(bytes) !== undefined;
    const writes = new Writes(first, hasAddresses, actor, roots);
    const [pairs, report, instance] = [
      first.pairsWith(next, names),
      new Report(),
      to.instantiate(),
    ];
    if (next.image !== undefined) instance.restore(next.image);
    to.run(instance, request, () => {
      const sides = {
        first,
        next,
        actor,
        writes,
        pairs,
        names,
        caches,
        report,
        builder: new Builder(instance),
      };
      build(request, sides, roots.flat(), instance);
    });
    return { instance, report: report.result() };
  } catch (error) {
    if (error instanceof UnreadableMemory)
      failUpgrade(`the actor's memory can't be read: ${error.message}`);
    throw error;
  }
}

function firstStatesOf(
  request: CarryRequest,
  actor: Objects,
  names: Names,
): [FirstState, FirstState] {
  const { from, to, bytes } = request;
  const recorded = recordedStart(bytes);
  const ran = loadersOf(actor, true);
  const ids = new Set(ran.map(({ id }) => id));
  const first = firstStateOf(from, recorded ?? request, ({ id }) => ids.has(id));
  const waiting = new Set(loadersOf(actor, false).map(({ file }) => file));
  const own = [
    ...actor.scopes.variables().filter((one) => isOwn(one) && !waiting.has(one.file)),
    ...parkedIn(actor),
  ];
  const files = filesWith(to.loaded.program!, new Set(own.map(({ name }) => names.renamed(name!))));
  // With the same numbers, what the top level has computed from them stays the same. A further draw would repeat an earlier one.
  const [before, after] = [from, to].map(({ loaded }) =>
    [...outlineOf(loaded.program!).chance.values()].flat(),
  );
  const isSameChance =
    String(before!.map((one) => one[2])) === String(after!.map((one) => one[2])) &&
    !before!.some(([name]) => names.isDropped(name));
  const inputs = isSameChance && first.isPerActor ? (recorded ?? request) : request;
  const unloaded = new Set([...waiting].map(({ path }) => path));
  const isWanted = ({ id, file }: { id: string; file: { path: string } }): boolean =>
    ids.has(id) || (files.has(file as never) && !unloaded.has(file.path));
  return [first, firstStateOf(to, inputs, isWanted)];
}

function build(
  request: CarryRequest,
  sides: Sides,
  roots: readonly Root[],
  instance: WasmInstance,
): void {
  const { from, to } = request;
  const { builder, report, writes, names } = sides;
  const parts = partsOf(request, sides);
  const { placer, copier, oldView, manifests, losses } = parts;
  const variables = new Variables(sides, parts, roots);
  const migrations = new Migrations(sides, parts, variables.all);
  answerCalls(instance, (args) =>
    builder.boxed(migrations.answer(args.map((at) => builder.load(at)))),
  );
  variables.keepChance();
  placer.run();
  copier.finish();
  variables.takeParked();
  for (const ref of manifests.random) oldView.restore(writes.numberOf(ref)!, false);
  for (const { number, root } of variables.all)
    if (number !== undefined && names.isKept(root.key)) oldView.restore(number, false);
  // Restoring an object can store references to further ones.
  for (const [name, { heldBack }] of report.conflicts) {
    if (!names.isKept(name)) continue;
    for (const number of heldBack) oldView.restore(number, false);
    report.conflicts.delete(name);
  }
  placer.takeWeakEntries();
  const isMigrating = to.migrations.length > from.migrations.length;
  if (isMigrating) {
    migrations.run(to.migrations, from.migrations.length);
    losses.forgetRemovedFields();
  }
  variables.settle(migrations.bindings);
  if (!isMigrating && report.kept.size > 0) variables.requireSameEnums();
  builder.allowCollection();
  copier.instances.finish();
  carryTimers(sides, copier, request.wantedTimers);
  copier.instances.finish();
  builder.runJobs();
  builder.release();
  losses.settle();
}

function partsOf({ from, bytes }: CarryRequest, sides: Sides): MigrationParts {
  const owners = new Owners(sides);
  const edits = new Edits(sides, owners);
  const replacements = new Replacements(sides, edits);
  const shared = {
    owners,
    edits,
    replacements,
    manifests: new Manifests(sides, owners, edits),
    cacheWrites: new CacheWrites(sides, owners),
    losses: new Losses(sides),
  };
  let old: WasmInstance | undefined;
  const saveBytecode = (bytecode: number): string => {
    if (old === undefined) {
      old = from.instantiate(bytes.length);
      old.restore({ pages: bytes, globals: old.globalValues() });
      old.begin(BigInt(Number.MAX_SAFE_INTEGER));
    }
    return new Builder(old).saveBytecode(bytecode);
  };
  const parts = {
    ...shared,
    copier: new Copier(sides, { ...shared, arrivals: replacements.arrivals, saveBytecode }),
  };
  return { ...parts, placer: new Placer(sides, parts), oldView: new OldView(sides, parts) };
}
