/**
 * Enforces the quotas of agents and namespaces on one worker. Each has a `Meter` with its usage in all partitions of the worker.
 * src/control/quotas/quota-keeper.ts polls that usage, and answers with grants: the part of each quota that this worker may use. If no
 * grants arrive, the worker continues with the last ones.
 */
import { isDeepStrictEqual } from "node:util";
import type { Clock } from "../../../base/clock.ts";
import { supports } from "../../../base/cluster-version.ts";
import type { Quota } from "../../agent/quota.ts";
import type {
  Backlog,
  NamedGrant,
  QuotaGrants,
  ReportedUse,
  WorkerReport,
} from "../../partition/quota-reports.ts";
import type { Actor } from "../../partition/state/actor.ts";
import { MailCredits } from "../../partition/state/mail-credits.ts";
import { Meter, NO_QUOTA, ownGrant, SAVED_FUEL_SECONDS } from "../../partition/state/meter.ts";
import type { PartitionState } from "../../partition/state/partition-state.ts";
import type { HostedPartition } from "../hosted-partition.ts";
import type { WorkerStart } from "../worker-protocol.ts";
import { ActorCounts } from "./actor-counts.ts";
import { MemoryGate } from "./memory-gate.ts";

/** The reported fuel per second is an average over a period between once and twice this duration. */
const RATE_WINDOW_MS = 3000;
/** The value in `limited` until the first grant for a quota arrives. */
const NO_GRANT = -1;

export interface WorkerQuotasPorts {
  /** Random id of this worker, unique in the cluster. */
  readonly seed: number;
  readonly clock: Clock;
  readonly partitions: ReadonlyMap<number, HostedPartition>;
  /** Takes a snapshot of the actor and drops its live memory. */
  unload(actor: Actor): void;
}

/** The total fuel that each agent and namespace had used at `atMs`. */
interface FuelMark {
  readonly atMs: number;
  readonly fuel: ReadonlyMap<Meter<Actor>, number>;
}

export class WorkerQuotas {
  readonly memory: MemoryGate;
  readonly credits = new MailCredits();
  private readonly ports: WorkerQuotasPorts;
  private readonly counts: ActorCounts;
  private readonly meters = new Map<string, Meter<Actor>>();
  /** Maps each meter that has a quota to the total fuel that it had used at its last grant. If `meter.fuel` differs, turns have run since then. */
  private readonly limited = new Map<Meter<Actor>, number>();
  private nowMs = 0;
  private marks: readonly [older: FuelMark, newer: FuelMark];

  constructor(start: WorkerStart, ports: WorkerQuotasPorts) {
    this.counts = new ActorCounts(start.actorCounts, start.partitions);
    this.ports = ports;
    this.memory = new MemoryGate((actor) => ports.unload(actor));
    this.marks = [this.markAt(-Infinity), this.markAt(-Infinity)];
  }

  /** Reads the quotas from the partition's manifests. Called after its recovery, and when its agents or namespaces have changed. */
  review(state: PartitionState): void {
    this.advance();
    const counts = new Map<string, number>();
    for (const share of state.agents.values()) {
      share.meters = [this.meterOf(share.name), this.meterOf(share.namespace)];
      for (const { name } of share.meters)
        counts.set(name, (counts.get(name) ?? 0) + share.actorCount);
    }
    state.local.limitsNewActors = false;
    for (const [name, meter] of this.meters) {
      const { quota = NO_QUOTA } =
        state.agents.get(name)?.revision.manifest ?? state.namespaces.get(name) ?? {};
      if (quota !== meter.quota) this.setQuota(meter, quota);
      if (meter.actors !== undefined) meter.actors[state.id] = counts.get(name) ?? 0;
      state.local.limitsNewActors ||= (quota.actorsMax ?? quota.storedBytesMax) !== undefined;
    }
  }

  closed(partition: number): void {
    this.counts.clear(partition);
  }

  private meterOf(name: string): Meter<Actor> {
    return this.meters.getOrInsertComputed(name, () => new Meter(name));
  }

  private setQuota(meter: Meter<Actor>, quota: Quota): void {
    const isSame = isDeepStrictEqual(quota, meter.quota);
    meter.quota = quota;
    if (isSame) return;
    const own = ownGrant(quota);
    const { storedBytes, dataBytes, heldBytes } =
      quota.storedBytesMax === undefined ? own : meter.grant;
    const { actors } = quota.actorsMax === undefined ? own : meter.grant;
    meter.grant = { ...own, actors, storedBytes, dataBytes, heldBytes };
    meter.fuelLeft = own.fuel === Infinity ? Infinity : Math.min(meter.fuelLeft, own.fuel);
    meter.actors = quota.actorsMax === undefined ? undefined : this.counts.rowOf(meter.name);
    if (Object.keys(quota).length > 0) this.limited.set(meter, NO_GRANT);
    else this.limited.delete(meter);
  }

  /** Refills each quota's fuel for the time that has passed. Called before each batch. */
  advance(): void {
    const nowMs = this.ports.clock.monotonicMs();
    const passedMs = nowMs - this.nowMs;
    this.nowMs = nowMs;
    const [, newer] = this.marks;
    if (nowMs - newer.atMs >= RATE_WINDOW_MS) {
      const isOld = nowMs - newer.atMs >= 2 * RATE_WINDOW_MS;
      this.marks = [isOld ? this.markAt(nowMs - RATE_WINDOW_MS) : newer, this.markAt(nowMs)];
    }
    this.memory.advance(passedMs);
    for (const meter of this.limited.keys()) {
      if (meter.lacksFuel) meter.waitedForFuelMs += passedMs;
      meter.lacksFuel = false;
      const { fuelPerSecond } = meter.grant;
      if (fuelPerSecond === Infinity) continue;
      const refilled = meter.fuelLeft + (fuelPerSecond * passedMs) / 1000;
      meter.fuelLeft = Math.min(refilled, meter.quota.fuelPerSecond! * SAVED_FUEL_SECONDS);
    }
  }

  private markAt(atMs: number): FuelMark {
    return { atMs, fuel: new Map(this.meters.values().map((meter) => [meter, meter.fuel])) };
  }

  /** Time until the first exhausted fuel quota has refilled enough for its ready actors to run. Infinity if no actor waits for fuel. */
  get wakeInMs(): number {
    let soonest = Infinity;
    for (const { lacksFuel, fuelLeft, grant } of this.limited.keys()) {
      if (lacksFuel) soonest = Math.min(soonest, (-fuelLeft / grant.fuelPerSecond) * 1000);
    }
    return soonest;
  }

  use(isAll: boolean): WorkerReport {
    this.advance();
    return this.report(isAll);
  }

  takeGrants({ worker, grants, mail }: QuotaGrants): void {
    this.advance();
    if (worker !== this.ports.seed) return;
    for (const grant of grants) this.take(grant);
    if (mail !== undefined) this.credits.take(mail);
  }

  private take(grant: NamedGrant): void {
    const meter = this.meters.get(grant.name);
    if (meter === undefined || !isDeepStrictEqual(grant.quota, meter.quota)) return;
    meter.grant = grant;
    meter.fuelLeft = grant.fuel - (meter.fuel - grant.reportedFuel);
    // If turns have run since the last grant, the `free` call below keeps the most recently used actor, even if that actor alone exceeds the quota.
    const isBusy = this.limited.get(meter) !== meter.fuel;
    this.limited.set(meter, meter.fuel);
    if (meter.memoryBytes <= grant.memoryBytes) return;
    this.memory.free(meter, grant.memoryBytes, isBusy ? [...meter.live].at(-1) : undefined);
  }

  private report(isAll: boolean): WorkerReport {
    const states = Array.from(this.ports.partitions.values(), ({ processor }) => processor.state);
    const meters = isAll ? this.meters.values() : this.limited.keys();
    const uses = new Map(meters.map((meter) => [meter.name, this.useOf(meter, states)]));
    for (const [i, { agents }] of states.entries()) {
      for (const share of agents.values()) {
        for (const { name } of share.meters) {
          const use = uses.get(name);
          if (use === undefined) continue;
          use.actors[i]! += share.actorCount;
          if (share.isEphemeral) continue;
          use.dataBytes[i]! += share.dataBytes;
          use.heldBytes[i]! += share.heldBytes;
          use.storedBytes[i]! += share.dataBytes + share.heldBytes;
        }
      }
    }
    const partitions = states.map(({ id }) => id);
    return { worker: this.ports.seed, partitions, uses: [...uses.values()], ...this.mail(states) };
  }

  private mail(states: readonly PartitionState[]): Pick<WorkerReport, "backlogs" | "waits"> {
    const backlogs: Backlog[] = [];
    const waits = new Map<string, [string, string]>();
    for (const { id: partition, agents, clusterVersion } of states) {
      if (!supports(clusterVersion, "mailCredits")) continue;
      for (const { name, pendingBytes: bytes, revision, sent } of agents.values()) {
        const bytesMax = revision.manifest.limits.mailboxBytesMax;
        if (bytes > 0 || this.credits.has(name))
          backlogs.push({ agent: name, partition, bytes, bytesMax });
        if (this.credits.isEmpty) continue;
        for (const { agent, mayWait } of sent.receivers) {
          if (mayWait || this.credits.has(agent)) waits.set(`${name} ${agent}`, [name, agent]);
        }
      }
    }
    return this.credits.isEmpty ? { backlogs } : { backlogs, waits: [...waits.values()] };
  }

  private ungrantedFuelOf(meter: Meter<Actor>): number {
    const { grant, fuelLeft } = meter;
    return this.limited.get(meter) === NO_GRANT && fuelLeft < grant.fuel
      ? grant.fuel - fuelLeft
      : 0;
  }

  /** Returns the usage of an agent or namespace. The caller adds the actors and their bytes to the per-partition arrays. */
  private useOf(meter: Meter<Actor>, states: readonly PartitionState[]) {
    const { name, quota, fuel, memoryBytes, memoryShortages } = meter;
    const { waitedForFuelMs, waitedForMemoryMs } = meter;
    const [since] = this.marks;
    const fuelPerSecond =
      ((fuel - (since.fuel.get(meter) ?? 0)) * 1000) / (this.nowMs - since.atMs);
    return {
      name,
      quota,
      fuel,
      fuelPerSecond,
      ungrantedFuel: this.ungrantedFuelOf(meter),
      memoryBytes,
      memoryShortages,
      waitedForFuelMs,
      waitedForMemoryMs,
      actors: states.map(() => 0),
      dataBytes: states.map(() => 0),
      heldBytes: states.map(() => 0),
      storedBytes: states.map(({ deadLetters }) => deadLetters.bytesOf(name)),
    } satisfies ReportedUse;
  }
}
