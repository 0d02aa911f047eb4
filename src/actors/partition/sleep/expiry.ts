/**
 * Removes the actors that have been idle for `spec.expireAfterIdleMs`. Only the owner of a partition decides that, and logs each removal.
 * A sleeper is found in the index by its last activity, and only the head of its record is read.
 */
import { minOf } from "../../../base/collections/long-lists.ts";
import { WAKE_OVERHEAD_BYTES } from "../../../storage/frame-codec.ts";
import { scheduledActor } from "../../agent/scheduled-message.ts";
import type { DeliveredTimes } from "../../contract/ingress.ts";
import { encodeControl } from "../control.ts";
import type { PartitionProcessor } from "../processor.ts";
import type { Actor } from "../state/actor.ts";
import type { AgentShare } from "../state/agent-share.ts";
import {
  addressIn,
  AFTER_ALL,
  BY_ACTIVITY,
  prefixOf,
  timeIn,
  timePrefixOf,
} from "../state/index/index-keys.ts";
import type { IndexPage } from "../state/index/sleeper-index.ts";
import { Unreadable } from "../state/index/reading.ts";
import { CONTROL_OVERHEAD_BYTES } from "../write-control.ts";
import { Job, type Steps } from "./job.ts";
import { HAS_WORK } from "./sleep-batch.ts";
import { hasNoWork } from "./sleep-rules.ts";
import type { ScanPorts } from "./sleeper-scans.ts";
import { type IndexedSleeper, isStillListed, readSleeper } from "./stored-sleeper.ts";

/** An agent's actors are checked at this share of its `expireAfterIdleMs`, and at least this often. */
const CHECK_SHARE = 0.1;
const CHECK_MS_MAX = 60_000;
/** Time after a start, a suspension or a refusal of messages in which nothing expires, so that messages that have waited elsewhere can arrive. */
const GRACE_MS_MAX = 60_000;
/** Actors that one step removes. */
const STEP_ACTORS = 256;

export class Expiry {
  /** Undefined if the node has no NATS gateway. */
  delivered: DeliveredTimes | undefined;
  readonly #host: PartitionProcessor;
  readonly #ports: Pick<ScanPorts, "mayWake" | "damaged">;
  /** Difference between the agents' clock and `elapsedMs` when the partition was opened. */
  readonly #offsetMs: number;
  /** The agents' next checks, on the `elapsedMs` clock. Nothing expires before the first one. */
  #checks = new WeakMap<AgentShare, { readonly atMs: number; readonly isGrace: boolean }>();
  #nextCheckMs = 0;
  #job: Job | undefined;

  constructor(host: PartitionProcessor, ports: Pick<ScanPorts, "mayWake" | "damaged">) {
    this.#host = host;
    this.#ports = ports;
    this.#offsetMs = host.clock.nowMs() - host.clock.elapsedMs();
  }

  get hasWork(): boolean {
    return this.#job?.hasWork === true;
  }

  get isChecking(): boolean {
    return this.#job !== undefined;
  }

  get tickInMs(): number {
    const isIdle = this.#nextCheckMs === Infinity || this.#job !== undefined;
    return isIdle ? Infinity : this.#nextCheckMs - this.#host.clock.elapsedMs();
  }

  /** Called when an agent was deployed, suspended or resumed. */
  review(): void {
    this.#nextCheckMs = 0;
  }

  /** Called when the partition accepts messages again, after its log was full. */
  resumed(): void {
    this.#checks = new WeakMap();
    this.review();
  }

  /** Called when the node begins or ceases to refuse messages. Acts at once, because the refusal may end before the next step. */
  refusalsChanged(): void {
    for (const share of this.#host.state.agents.values())
      if (this.#isRefused(share)) this.#checks.delete(share);
    this.review();
  }

  /** Called in each round of the worker's loop while the partition is open. */
  step(): void {
    if (this.tickInMs <= 0) this.#begin();
    this.#job?.step();
    if (this.#job?.isDone === true) this.#job = undefined;
  }

  #begin(): void {
    const { state, clock, waker } = this.#host;
    const nowMs = clock.elapsedMs();
    const due: AgentShare[] = [];
    const times = Array.from(state.agents.values(), (share) => {
      const idleMs = idleLimitOf(share);
      const wasRunning = this.#checks.has(share);
      if (!this.#isRunning(share)) this.#checks.delete(share);
      else if (!wasRunning)
        this.#checks.set(share, { atMs: nowMs + Math.min(idleMs, GRACE_MS_MAX), isGrace: true });
      else if (this.#checks.get(share)!.atMs <= nowMs) {
        due.push(share);
        this.#checks.set(share, {
          atMs: nowMs + Math.min(idleMs * CHECK_SHARE, CHECK_MS_MAX),
          isGrace: false,
        });
      }
      // The end of the pause after a restore causes no review.
      return (
        this.#checks.get(share)?.atMs ?? (idleMs === Infinity ? Infinity : nowMs + CHECK_MS_MAX)
      );
    });
    this.#nextCheckMs = minOf(times);
    if (due.length > 0) this.#job = new Job(this.#check(due), waker.readings);
  }

  #isRunning(share: AgentShare): boolean {
    const { oldWork } = this.#host;
    if (this.#isRefused(share)) return false;
    return idleLimitOf(share) < Infinity && share.suspended === undefined && !oldWork.isPaused;
  }

  /** Whether the node keeps messages from the agent's existing actors. Otherwise expiry continues in a shortage, which it may end. */
  #isRefused(share: AgentShare): boolean {
    const { refusesAll, durableSend } = this.#host.state.local.growthRefusals;
    if (this.#mustFreeMemory(share)) return false;
    return refusesAll !== undefined || (durableSend !== undefined && !share.isEphemeral);
  }

  /** Whether the actors expire although their messages may be held up. Otherwise a node that they have filled would stay full. */
  #mustFreeMemory({ isEphemeral }: AgentShare): boolean {
    const { refusesAll, newActor } = this.#host.state.local.growthRefusals;
    return isEphemeral && (refusesAll === "memory" || newActor?.code === "MEMORY_FULL");
  }

  /** Returns the time from which NATS may hold up messages for the agent's actors. */
  #backlogFromMs(share: AgentShare): number {
    if (this.delivered === undefined || this.#mustFreeMemory(share)) return Infinity;
    const { sendsMs, topicsMs } = this.delivered;
    // Only the actor `default` gets topic messages, but it often passes them on to the others.
    const isSubscriber = !!share.revision.manifest.subscribe?.length;
    return Math.min(sendsMs.get(this.#host.id) ?? -Infinity, isSubscriber ? topicsMs : Infinity);
  }

  /** Returns the time of the last activity up to which the agent's actors expire now. */
  #untilMs(share: AgentShare): number {
    const { clock } = this.#host;
    // Also ends a check that is still running when a new grace period has begun.
    if (!this.#isRunning(share) || (this.#checks.get(share)?.isGrace ?? true)) return -Infinity;
    // A wall clock that is set forward by mistake must not remove all actors.
    const nowMs = Math.min(clock.nowMs(), clock.elapsedMs() + this.#offsetMs);
    return Math.min(nowMs, this.#backlogFromMs(share)) - idleLimitOf(share);
  }

  *#check(shares: readonly AgentShare[]): Steps {
    for (const share of shares) {
      yield* this.#expireAwake(share);
      yield* this.#expireSleepers(share);
    }
  }

  *#expireAwake(share: AgentShare): Steps {
    const untilMs = this.#untilMs(share);
    const idle = [...share.actors].filter((actor) => this.#hasExpired(actor, untilMs));
    for (const [i, actor] of idle.entries()) {
      const mayWrite = (): boolean => this.#mayWrite(actor.address);
      if (i % STEP_ACTORS === 0 || !mayWrite()) yield mayWrite;
      if (this.#hasExpired(actor, this.#untilMs(share)))
        this.#host.control({ kind: "expire", actor: actor.address });
    }
  }

  #hasExpired(actor: Actor, untilMs: number): boolean {
    const { state, clock, replacements, rehearsals } = this.#host;
    const { activeMs, agent, phase, unwritten } = actor;
    if (activeMs > untilMs || !agent.actors.has(actor) || !hasNoWork(state, actor)) return false;
    if (phase.kind !== "idle" || unwritten > 0 || this.#expectsMessage(agent, actor.address))
      return false;
    // Its crashes still count towards a suspension of the agent.
    const { windowMs } = actor.revision.manifest.supervision;
    if (actor.restartTimesMs.some((atMs) => atMs + windowMs > clock.servedMs())) return false;
    return !replacements.isPrepared(actor) && !rehearsals.keepsAwake(actor);
  }

  /** Whether the entries are written at once, so that no message can come between the decision and them. */
  #mayWrite(actor: string): boolean {
    const bytes = WAKE_OVERHEAD_BYTES + actor.length + CONTROL_OVERHEAD_BYTES;
    const { length } = encodeControl({ kind: "expire", actor });
    const { frames } = this.#host;
    return !frames.isQuiescing && frames.hasSpace(bytes + length);
  }

  *#expireSleepers(share: AgentShare): Steps {
    const { sleepers } = share;
    if (!sleepers?.count || sleepers.expiryFromMs > this.#untilMs(share)) return;
    const { index } = this.#host.state.sleepers;
    const to = prefixOf(sleepers.number, BY_ACTIVITY) + AFTER_ALL;
    const startMs = sleepers.expiryFromMs;
    let from: string | undefined = timePrefixOf(sleepers.number, BY_ACTIVITY, startMs);
    // Actors that fall asleep from now on lower this again.
    sleepers.expiryFromMs = Infinity;
    const checkAgainFrom = (ms: number): void => {
      sleepers.expiryFromMs = Math.min(sleepers.expiryFromMs, ms);
    };
    const skipDamage = (damage: Unreadable): void => {
      this.#ports.damaged(damage);
      checkAgainFrom(startMs);
    };
    while (from !== undefined && share.sleepers === sleepers) {
      // The keys of the removed sleepers take memory until the next checkpoint.
      yield () => this.#ports.mayWake();
      const page: IndexPage = yield* index.page({ from, to, skipDamage }, STEP_ACTORS);
      const untilMs = this.#untilMs(share);
      const later = page.entries.find(({ key }) => timeIn(key) > untilMs);
      const due = page.entries.filter(
        ({ key, value }) => timeIn(key) <= untilMs && !value.equals(HAS_WORK),
      );
      const left = yield* this.#remove(
        share,
        due.map(({ key }) => key),
      );
      if (left !== undefined) checkAgainFrom(timeIn(left));
      if (later !== undefined) checkAgainFrom(timeIn(later.key));
      from = later === undefined ? page.next : undefined;
    }
  }

  /** Removes the sleepers with these keys by activity. Returns the first key whose actor has to be checked again. */
  *#remove(share: AgentShare, keys: readonly string[]): Steps<string | undefined> {
    const { state, waker } = this.#host;
    const { index } = state.sleepers;
    const { runs } = index;
    const found = new Map<string, IndexedSleeper | Unreadable | undefined>();
    for (const key of keys)
      waker.readings.run(readSleeper(state, addressIn(key, share.name), []), (result) =>
        found.set(key, result),
      );
    yield () => found.size === keys.length;
    let left: string | undefined;
    for (const key of keys) {
      const sleeper = found.get(key);
      if (sleeper === undefined) continue;
      if (sleeper instanceof Unreadable) this.#ports.damaged(sleeper);
      else {
        const mayWrite = (): boolean => this.#mayWrite(sleeper.address);
        if (!mayWrite()) yield mayWrite;
        // With other runs, the actor may have woken and fallen asleep again since the read.
        if (runs === index.runs && this.#end(sleeper)) continue;
      }
      left ??= key;
    }
    return left;
  }

  /** Returns false if the actor stays. */
  #end(sleeper: IndexedSleeper): boolean {
    const { state, waker } = this.#host;
    const { address, share, head } = sleeper;
    if (!isStillListed(state, sleeper) || waker.isWaking(address)) return false;
    if (head.activeMs > this.#untilMs(share) || this.#expectsMessage(share, address)) return false;
    waker.unlist(sleeper);
    this.#host.control({ kind: "expire", actor: address });
    return true;
  }

  #expectsMessage({ name, revision }: AgentShare, address: string): boolean {
    if (this.#host.streamed.waitsFor(address)) return true;
    return revision.manifest.schedules.some((each) => scheduledActor(name, each) === address);
  }
}

/** During a rollout, the longer time of the two versions counts. */
function idleLimitOf({ revision, newest }: AgentShare): number {
  const limits = [revision, newest].map(({ manifest }) => manifest.expireAfterIdleMs ?? Infinity);
  return Math.max(limits[0]!, limits[1]!);
}
