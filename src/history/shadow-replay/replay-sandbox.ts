/** Runs copies of actors on code that is not deployed, in a separate executor. The copies belong to no partition, so their effects go nowhere. */
import { systemClock } from "../../base/clock.ts";
import {
  type AgentRevision,
  changesBetween,
  type Descendant,
  templateKeyOf,
  type wayBetween,
} from "../../actors/agent/index.ts";
import type { TrialCode } from "../../compile/index.ts";
import { EffectRing } from "../../actors/message/index.ts";
import { type Actor, TurnBatch } from "../../actors/partition/index.ts";
import {
  type LoadedModule,
  refuseLosses,
  splitInstructions,
  standIn,
  WasmExecutor,
  type WasmInstance,
  withInstructions,
} from "../../actors/wasm/index.ts";

/** Instance limits that are high enough to never evict: the sandbox holds only one shadow actor and one copy for an export at a time. */
const LIVE_INSTANCES = { actorsMax: 4, bytesMax: 2 ** 34 };
/** Id of the dummy target revision of an export. That revision only selects the export's format. */
const RECEIVER_ID = -1;

export type UpgradeWay = NonNullable<ReturnType<typeof wayBetween>>;

/** The properties of the exporting code that are needed to import its state. */
export type ExportingCode = Descendant & Pick<AgentRevision, "guestKind" | "exportsState">;

export interface SandboxSettings {
  readonly askChainMax: number;
  readonly eventKey: string;
}

/** A state export or import failed. The message says why. */
export class CarryFailure extends Error {}

export class ReplaySandbox {
  readonly batch: TurnBatch;
  readonly executor: WasmExecutor;
  readonly #revisions = new Map<number, AgentRevision>();
  readonly #modules = new Map<string, LoadedModule>();

  constructor({ askChainMax, eventKey }: SandboxSettings) {
    this.batch = new TurnBatch(new EffectRing());
    const host = {
      revision: (id: number) => this.#revisions.get(id)!,
      module: (revision: AgentRevision) => this.#modules.get(templateKeyOf(revision))!,
      leaving: () => undefined,
      schedulePump: () => undefined,
    };
    const options = { askChainMax, eventKey, liveInstances: LIVE_INSTANCES };
    this.executor = new WasmExecutor(this.batch, systemClock, host, options);
  }

  actorFor(
    address: string,
    { revision, module }: TrialCode,
    state: ReadonlyMap<string, Buffer>,
  ): Actor {
    this.#revisions.set(revision.id, revision);
    this.#modules.set(templateKeyOf(revision), module);
    return standIn(address, revision, state);
  }

  /** Returns the state that the real actor would export in an upgrade. Leaves `memory` as is. Throws CarryFailure. */
  export(real: Actor, memory: WasmInstance, way: UpgradeWay, nowMs: number): Buffer {
    const { revision } = real;
    const copy = this.actorFor(real.address, { revision, module: memory.loaded }, real.state);
    copy.live = memory;
    const guestKind = revision.guestKind?.replace("-first-runtime", "") ?? "";
    const hooks = { importsState: true, migrations: undefined, guestKind };
    const form = way === "hooks" ? hooks : { importsState: false };
    this.#revisions.set(RECEIVER_ID, { ...revision, ...form, id: RECEIVER_ID });
    const request = { revision: RECEIVER_ID, nowMs, seed: 0, isLimited: false, mayBeMemory: false };
    const state = this.#carrying(true, () => this.executor.upgrader.export(copy, request, true));
    return way === "hooks" ? state : splitInstructions(state)!.carried;
  }

  /** Returns the state after an upgrade in which the host copies variables directly between QuickJS memories. Undefined if the caller must use `export`. */
  carry(real: Actor, memory: WasmInstance, code: TrialCode, nowMs: number): Buffer | undefined {
    const copy = this.actorFor(
      real.address,
      { revision: real.revision, module: memory.loaded },
      real.state,
    );
    copy.live = memory;
    const { revision } = this.actorFor(real.address, code, new Map());
    const wantedTimers = [...real.timers.keys()];
    const request = {
      revision: revision.id,
      nowMs,
      seed: 0,
      isLimited: false,
      mayBeMemory: true,
      wantedTimers,
    };
    if (!this.executor.upgrader.carries(copy, request)) return undefined;
    return this.#carrying(false, () =>
      this.executor.upgrades.stateOf(this.executor.upgrader.carry(copy, request), request),
    );
  }

  /** Imports exported state into the actor's memory. Throws CarryFailure on failure, or if data would be lost. */
  import(actor: Actor, from: ExportingCode, way: UpgradeWay, bytes: Buffer, nowMs: number): void {
    const to = actor.revision;
    const state =
      to.migrations === undefined ? bytes : withInstructions(way, changesBetween(from, to), bytes);
    this.#carrying(false, () => {
      const imported = { revision: to.id, nowMs, seed: 0, state };
      refuseLosses(this.executor.upgrades.importState(actor, imported));
    });
  }

  #carrying<T>(isExport: boolean, work: () => T): T {
    try {
      return work();
    } catch (thrown) {
      throw new CarryFailure(this.executor.upgrader.failure(thrown, isExport).reason);
    }
  }
}
