/**
 * Makes an actor's new memory in an upgrade, and checks it. The host carries the variables of JavaScript itself. Other upgrades have
 * two halves: the export from an instance of the old code, and the import into a new instance.
 *
 * 1. Both halves have their own fuel, which grows with the actor's size. The export also has its own memory limit.
 * 2. Neither half has effects or changes the actor. But an export may leave the instance that it runs in unusable.
 */
import {
  type AgentRevision,
  carriesTimers,
  hasSameMemory,
  wayBetween,
} from "../../agent/agent-revision.ts";
import {
  changesBetween,
  dropsAfterMigrations,
  type RollbackRecord,
  type VariableChanges,
} from "../../agent/lineage.ts";
import type { VariablesReport } from "../../contract/upgrades.ts";
import { encodeEnvelope } from "../../message/envelope.ts";
import type { Actor } from "../../partition/state/actor.ts";
import { PendingMessage } from "../../partition/state/pending-message.ts";
import type {
  ReplayImport,
  UpgradeFailure,
  UpgradeRequest,
} from "../../partition/turns/turn-batch.ts";
import { canCarry, type Carried, carry, type CarryCode } from "./carry/index.ts";
import { explainFailure, requireGuestFailure } from "../explain-failure.ts";
import { recordedRollbacks, recordRollbacks } from "../heap/rollback-record.ts";
import type { StartInputs } from "../heap/start-record.ts";
import { forgetMarks, hasMarks } from "../heap/write-marks.ts";
import { START_FUEL } from "../host/guest-adapter.ts";
import { HostTrap, type TurnContext } from "../host/turn-context.ts";
import type { WasmInstance } from "../instance.ts";
import { type LoadedModule, templateImage } from "../loaded-module.ts";
import { deltaOf } from "../memory-delta.ts";
import { controlKeysOf } from "./python-control-run.ts";
import { stateForLaterRuntime } from "../quickjs/first-runtime-guest.ts";
import { refuseEarlyDrops } from "./check/early-drops.ts";
import {
  canCheck,
  type CheckSettings,
  checkUpgrade,
  type Reimported,
  type ScriptMemory,
} from "./check/index.ts";
import {
  EXPORT_ALL_VARIABLES,
  EXPORT_JSON,
  EXPORT_VARIABLES,
  type ImportReport,
  isOnlyForPython,
  parseReport,
  changesIn,
  splitInstructions,
  withInstructions,
} from "./upgrade-form.ts";
import { PAGE_BYTES } from "../../../base/quantities/units.ts";

/** The minimum fuel of an export or import. If the agent's `fuelPerMessage` is higher, that is the minimum instead, up to `UpgraderPorts.fuelMax`. */
const FUEL_MIN = 1_000_000_000;
/** Further fuel for each byte of the memory that is exported, and of the state that is imported. */
const FUEL_PER_MEMORY_BYTE = 1000;
const FUEL_PER_STATE_BYTE = 4000;

/** An export's memory limit is this multiple of the actor's memory size, rounded up, and kept between EXPORT_PAGES_MIN and EXPORT_PAGES_MAX. */
const EXPORT_MEMORY_FACTOR = 16;
const EXPORT_PAGES_MIN = 4096;
const EXPORT_PAGES_MAX = 32_768;

/** Returns the memory limit for an export. Rounds up to a power of two, because each distinct limit needs its own compiled module. */
function exportPages(pages: number): number {
  const wanted = 2 ** Math.ceil(Math.log2(EXPORT_MEMORY_FACTOR * pages));
  return Math.min(Math.max(EXPORT_PAGES_MIN, wanted), EXPORT_PAGES_MAX);
}

function addsMigrations(from: AgentRevision, to: AgentRevision): boolean {
  return (to.migrations?.length ?? 0) > (from.migrations?.length ?? 0);
}

export type OldMemory = Pick<ScriptMemory, "loaded" | "bytes">;

export interface UpgraderPorts {
  /** Bounds the share of `fuelPerMessage` in the budget, because upgrades run on the worker's thread. */
  readonly fuelMax: number;
  revision(id: number): AgentRevision;
  /** Returns an instance that is not initialised. Its memory can grow to `pagesMax`. */
  instantiate(revision: AgentRevision, pagesMax: number): WasmInstance;
  /** Returns an instance for `carry`. Its memory can grow to `pagesMax` at least. */
  workbench(revision: AgentRevision, pagesMax: number): WasmInstance;
  module(revision: AgentRevision): LoadedModule;
  mapTrace(revision: AgentRevision, text: string): string;
}

export class Upgrader {
  private readonly turn: TurnContext;
  private readonly ports: UpgraderPorts;
  /** The fuel budget of the latest export or import. */
  private fuel = 0;
  /** The instance in which `carry` runs code. */
  private running: WasmInstance | undefined;

  constructor(turn: TurnContext, ports: UpgraderPorts) {
    this.turn = turn;
    this.ports = ports;
  }

  /** Whether the upgrade needs `carry`, instead of `export` and `import`. */
  carries({ revision: from }: Actor, request: UpgradeRequest): boolean {
    const to = this.ports.revision(request.revision);
    if (!request.mayBeMemory || to.guestKind !== "quickjs" || wayBetween(from, to) !== "variables")
      return false;
    return canCarry(changesBetween(from, to), from.migrations!);
  }

  /**
   * Builds the actor's new memory in a new instance, without changing the actor. Timers that can't be carried are left out of that memory.
   * The returned report includes the losses that the upgrade check finds.
   */
  carry(actor: Actor, request: UpgradeRequest): Carried {
    const [from, to] = [actor.revision, this.ports.revision(request.revision)];
    const before = this.memoryToCheck(actor, true)!;
    const extraFuel = FUEL_PER_MEMORY_BYTE * before.bytes.length;
    const [oldCode, newCode] = [from, to].map((revision) =>
      this.codeOf(actor, revision, extraFuel),
    );
    const carryWithout = (omittedTimers: ReadonlySet<bigint>): Carried =>
      carry({
        ...request,
        ...this.settingsOf(actor, request),
        from: oldCode!,
        to: newCode!,
        bytes: before.bytes,
        hasState: actor.state.size > 0,
        omittedTimers,
        carriesTimers: carriesTimers(to),
      });
    this.turn.revision = to;
    let carried = carryWithout(new Set());
    const { blockedTimers } = carried;
    if (blockedTimers.size > 0)
      carried = carryWithout(new Set(request.wantedTimers?.filter((id) => blockedTimers.has(id))));
    // Only timers in `wantedTimers` can be omitted. So a timer that is still blocked is one that the runtime has not yet reported to the node.
    for (const reason of carried.blockedTimers.values())
      throw new HostTrap("UPGRADE_FAILED", reason);
    const { instance, stages } = carried;
    return {
      instance,
      report: this.check(actor, request, before, instance, carried.report, { stages })!,
      blockedTimers,
    };
  }

  private codeOf(actor: Actor, revision: AgentRevision, extraFuel: number): CarryCode {
    return {
      loaded: this.ports.module(revision),
      migrations: revision.migrations!,
      // Rounds up to a power of two, because each distinct memory limit needs its own compiled module.
      instantiate: (bytes = 0) =>
        this.ports.workbench(revision, 2 ** Math.ceil(Math.log2((2 * bytes) / PAGE_BYTES))),
      run: (instance, { seed, nowMs }, work) => {
        const { turn } = this;
        const outer = this.running;
        this.running = instance;
        try {
          if (outer === undefined)
            this.call(instance, actor, { seed, nowMs, revision: revision.id }, extraFuel, work);
          else {
            // A nested call: a migration's `select` or the control run executes in its own instance, while the call in the actor's new instance waits.
            turn.memory = instance;
            instance.begin(BigInt(this.fuel));
            work();
            turn.memory = outer;
          }
        } finally {
          this.running = outer;
        }
        return turn.usedRandomness;
      },
    };
  }

  /** Returns the rollback record in the actor's memory. It is empty for code whose memory the host can't read, such as compiled code. */
  rollbacksOf({ live }: Actor): RollbackRecord {
    const instance = live as WasmInstance;
    instance.refresh();
    return canCheck(instance.loaded, instance.loaded) ? recordedRollbacks(instance.bytes) : {};
  }

  private settingsOf(actor: Actor, request: UpgradeRequest): Omit<CheckSettings, "way"> {
    const [from, to] = [actor.revision, this.ports.revision(request.revision)];
    const record = this.rollbacksOf(actor);
    const { rolledBackFrom = record.rolledBackFrom ?? [] } = request;
    const all = changesBetween(from, to, { ...record, rolledBackFrom });
    const { isRollback = all.isRollback, keep = all.keep! } = request;
    const isDetour = request.isDetour === true;
    // With `hasSameMemory`, `actor` is a copy at a waypoint that has the same code as the target. An actor that had really run that version
    // would keep its whole memory in this step, so no variable is dropped from the copy either.
    const drop = hasSameMemory(from, to) || isRollback !== all.isRollback ? [] : all.drop;
    const changes = { ...all, drop, keep, isRollback, ...(isDetour && { isDetour }) };
    // A rollback uses the `caches` of both manifests, because the earlier one may not list a package that only the later code uses.
    const listing = changes.isRollback ? [from, to] : [to];
    const caches = listing.flatMap(({ manifest }) => manifest.upgrade.caches ?? []);
    return { changes, caches, checksNames: to.hasHeapUpgrades === true };
  }

  /** Exports the actor's state from the old code, in the form that is logged. With `isRehearsal` (a dry run), the actor's live memory stays as it is. */
  export(actor: Actor, request: UpgradeRequest, isRehearsal: boolean): Buffer {
    const from = (this.turn.revision = actor.revision);
    const to = this.ports.revision(request.revision);
    const way = wayBetween(from, to);
    if (way === undefined || (way === "variables" && request.isLimited)) {
      throw new HostTrap(
        "UPGRADE_FAILED",
        "the two versions have no way to pass the actor's state",
      );
    }
    let exported = this.exportWithSpace(actor, request, way === "variables", isRehearsal);
    const { effectsBytesMax } = from.manifest.limits;
    if (request.isLimited && exported.length > effectsBytesMax) {
      const text = `its state has ${exported.length} of ${effectsBytesMax} bytes`;
      throw new HostTrap("EFFECTS_TOO_LARGE", text);
    }
    const isScript = to.guestKind === "quickjs" || to.guestKind === "python";
    if (from.guestKind === "quickjs-first-runtime" && isScript)
      exported = stateForLaterRuntime(exported);
    if (to.migrations === undefined || request.isLimited) return exported;
    const settings = this.settingsOf(actor, request);
    const { changes } = settings;
    const isPlain =
      way === "hooks" && !isRehearsal && changes.renames.length === 0 && !changes.spentDrops;
    const caches = to.guestKind === "python" ? settings.caches : [];
    const instructions = caches.length > 0 ? { ...changes, caches } : changes;
    if (isPlain) return exported;
    const controlKeys =
      way === "variables" && to.guestKind === "python" && addsMigrations(from, to)
        ? controlKeysOf(this, actor, to, request, instructions)
        : undefined;
    return withInstructions(way, { ...instructions, controlKeys }, exported);
  }

  /** Returns a new instance of the template, with the memory limit for an export of `bytes`. */
  untouched(revision: AgentRevision, bytes = 0): WasmInstance {
    const instance = this.ports.instantiate(revision, exportPages(bytes / PAGE_BYTES));
    instance.advance(this.ports.module(revision).template!);
    return instance;
  }

  /** Exports from the live instance if it probably has enough free memory, and otherwise from a copy with a higher memory limit. */
  private exportWithSpace(
    actor: Actor,
    request: UpgradeRequest,
    asVariables: boolean,
    isRehearsal: boolean,
  ): Buffer {
    const { revision } = actor;
    const live = actor.live as WasmInstance;
    const run = (instance: WasmInstance): Buffer =>
      this.exportFrom(instance, actor, request, asVariables);
    const { template } = live.loaded;
    if (template === undefined) return run(live);
    const pages = live.memoryBytes / PAGE_BYTES;
    const changes = deltaOf(
      templateImage(live.loaded, template).pages,
      live.bytes,
      live.globalValues(),
    );
    if (!isRehearsal && 2 * pages <= revision.manifest.limits.memoryPagesMax) {
      try {
        return run(live);
      } catch (thrown) {
        if (live.fuelLeft() < 0) throw thrown;
      }
    }
    const copy = this.ports.instantiate(revision, exportPages(pages));
    copy.advance(template);
    copy.advance(changes);
    return run(copy);
  }

  exportFrom(
    instance: WasmInstance,
    actor: Actor,
    request: UpgradeRequest,
    asVariables: boolean,
  ): Buffer {
    const extraFuel = FUEL_PER_MEMORY_BYTE * instance.memoryBytes;
    const [from, to] = [actor.revision, this.ports.revision(request.revision)];
    const readsAll =
      addsMigrations(from, to) || (request.keep ?? changesBetween(from, to).keep!).length > 0;
    const asked = readsAll && from.guestKind === "python" ? EXPORT_ALL_VARIABLES : EXPORT_VARIABLES;
    const exported = this.call(
      instance,
      actor,
      { ...request, revision: actor.revision.id },
      extraFuel,
      () => {
        this.turn.wantedTimers = request.wantedTimers;
        const state = instance.adapter.exportState(asVariables ? asked : undefined);
        const leavesPython = from.guestKind === "python" && to.guestKind !== "python";
        return leavesPython && isOnlyForPython(state)
          ? instance.adapter.exportState(EXPORT_JSON)
          : state;
      },
    );
    if (exported === undefined) throw new HostTrap("UPGRADE_FAILED", "it exports no state");
    return exported;
  }

  /** Imports the exported state into a new instance of the new code. Returns the runtime's report if the state begins with upgrade instructions. */
  import(instance: WasmInstance, actor: Actor, imported: ReplayImport): ImportReport | undefined {
    const { state } = imported;
    const hasRuntime = this.ports.revision(imported.revision).migrations !== undefined;
    const split = hasRuntime ? splitInstructions(state) : undefined;
    return this.call(instance, actor, imported, FUEL_PER_STATE_BYTE * state.length, () => {
      if (split !== undefined) {
        this.turn.carried = split.carried;
        const report = parseReport(instance.adapter.importCarried!(split.request));
        instance.refresh();
        recordRollbacks(instance.bytes, changesIn(split.request));
        return report;
      }
      if (instance.adapter.importState(state)) return undefined;
      throw new HostTrap("UPGRADE_FAILED", "the new version does not take the state");
    });
  }

  /**
   * Runs the upgrade check, and returns `report` with the losses that it finds. `before` is the old memory, from `memoryToCheck`.
   * `instance` has the new memory: either it has imported `state`, or the host has built it with `carry`.
   */
  check(
    actor: Actor,
    request: UpgradeRequest,
    before: OldMemory | undefined,
    instance: WasmInstance,
    report: VariablesReport | undefined,
    { state, stages }: Pick<Carried, "stages"> & { readonly state?: Buffer },
  ): VariablesReport | undefined {
    const [from, to] = [actor.revision, this.ports.revision(request.revision)];
    if (before === undefined || !canCheck(before.loaded, instance.loaded)) return report;
    const memoryOf = (revision: AgentRevision, { loaded, bytes }: OldMemory): ScriptMemory => ({
      loaded,
      bytes,
      hasMigrations: (revision.migrations?.length ?? 0) > 0,
      start: (inputs) => this.started(actor, revision, loaded, inputs),
    });
    instance.refresh();
    const way = this.carries(actor, request) ? "host" : wayBetween(from, to)!;
    const common = this.settingsOf(actor, request);
    const reimport = (changes: VariableChanges): Reimported | undefined => {
      const { carried } = splitInstructions(state!)!;
      const again = withInstructions("variables", { ...changes, caches: common.caches }, carried);
      return this.reimport(actor, before, { ...request, revision: from.id, state: again });
    };
    const isExported = way === "variables" && from.guestKind === "python";
    const settings = { ...common, way, stages, ...(isExported && { reimport }) } as const;
    refuseEarlyDrops(dropsAfterMigrations(from, to), settings.changes, report);
    return checkUpgrade(memoryOf(from, before), memoryOf(to, instance), settings, report);
  }

  private reimport(
    actor: Actor,
    { bytes }: OldMemory,
    imported: ReplayImport,
  ): Reimported | undefined {
    const instance = this.untouched(actor.revision, bytes.length);
    try {
      const report = this.import(instance, actor, imported)!;
      return { bytes: instance.bytes, report };
    } catch (thrown) {
      requireGuestFailure(thrown, instance);
      return undefined;
    }
  }

  /** Returns the old memory for the check, or undefined if the host can't read it. Call it before `export`, which may change the live memory. */
  memoryToCheck(actor: Actor, isRehearsal: boolean): OldMemory | undefined {
    const live = actor.live as WasmInstance;
    const { loaded } = live;
    if (!canCheck(loaded, loaded)) return undefined;
    live.refresh();
    // Write marks record the assignments of handlers. But if a node of an earlier release has upgraded this actor, its import has set marks too.
    // They would make the imported values look like writes of handlers, so the marks are ignored for a revision without `hasHeapUpgrades`.
    const hasFalseMarks =
      loaded.guestKind === "quickjs" &&
      actor.revision.hasHeapUpgrades !== true &&
      hasMarks(live.bytes);
    const bytes = isRehearsal && !hasFalseMarks ? live.bytes : Buffer.from(live.bytes);
    if (hasFalseMarks) forgetMarks(bytes);
    return { loaded, bytes };
  }

  /** Returns the memory of a new instance whose top level has run. */
  private started(
    actor: Actor,
    revision: AgentRevision,
    { template }: LoadedModule,
    inputs: StartInputs,
  ): Buffer {
    const instance = this.ports.instantiate(revision, template!.memoryBytes / PAGE_BYTES);
    instance.advance(template!);
    this.call(instance, actor, { ...inputs, revision: revision.id }, 0, () =>
      instance.adapter.start!(START_FUEL),
    );
    instance.refresh();
    return instance.bytes;
  }

  private call<T>(
    instance: WasmInstance,
    actor: Actor,
    { nowMs, seed, revision: id }: Omit<ReplayImport, "state">,
    extraFuel: number,
    work: () => T,
  ): T {
    const { turn } = this;
    const { address } = actor;
    const revision = this.ports.revision(id);
    const fields = { flags: 0, id: "", sender: address, receiver: address };
    const own = encodeEnvelope({ ...fields, content: Buffer.alloc(0) });
    const logLines = turn.logs.length;
    turn.ring.cursor = 0;
    turn.nowMs = nowMs;
    turn.random.reseed(seed);
    turn.begin(actor, new PendingMessage(0, 0, own, 0, own.length, -1, 0), undefined, revision);
    turn.memory = instance;
    instance.isUsed = true;
    // The upgrade that is replayed may have run on a node with a higher bound.
    const fuelMax = turn.replayState === undefined ? this.ports.fuelMax : Infinity;
    const ofTurn = Math.min(revision.manifest.limits.fuelPerMessage, fuelMax);
    this.fuel = Math.max(FUEL_MIN, ofTurn) + extraFuel;
    instance.begin(BigInt(this.fuel));
    try {
      const result = work();
      if (turn.ring.cursor === 0) return result;
      throw new HostTrap(
        "HOST_CALL_INVALID",
        "migrations, and export and import of state, may have no effects",
      );
    } finally {
      turn.carried = undefined;
      turn.wantedTimers = undefined;
      turn.ring.cursor = 0;
      turn.logs.length = logLines;
      actor.dropDrafts();
    }
  }

  /** Converts an error that `export` or `import` has just thrown. Throws a HostFailure if the host has failed. */
  failure(thrown: unknown, isInExport: boolean): UpgradeFailure {
    const { revision, memory, lastWords } = this.turn;
    // This call comes before any use of `revision`, which is still unset if the host has failed to create an instance.
    requireGuestFailure(thrown, memory);
    const { code, reason } = explainFailure(thrown, revision.manifest.limits, memory, lastWords);
    const text = code === "FUEL_EXHAUSTED" ? `it used all of its ${this.fuel} fuel` : reason;
    const side = isInExport ? "the old version's export" : "the new version's import";
    const shown = code === "UPGRADE_FAILED" ? text : `${side} failed: ${code}: ${text}`;
    return { kind: "failed", code, reason: this.ports.mapTrace(revision, shown), isInExport };
  }
}
