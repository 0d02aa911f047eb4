/**
 * Removes the actors that have been idle for `spec.expireAfterIdleMs`. Only the owner of a partition decides that, and logs each removal.
 * A sleeper is found in the index by its last activity, and only the head of its record is read.
 */
import { minOf } from "../../../base/collections/long-lists.ts";
import { WAKE_OVERHEAD_BYTES } from "../../../storage/frame-codec.ts";
import { encodeControl } from "../control.ts";
import type { PartitionProcessor } from "../processor.ts";
import type { Actor } from "../state/actor.ts";
import type { AgentShare } from "../state/agent-share.ts";
import { TRAIT } from "../state/agent-sleepers.ts";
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
/** Time after a start or a suspension in which nothing expires, so that messages that have waited elsewhere can arrive. */
const GRACE_MS_MAX = 60_000;
/** Actors that one step removes. */
const STEP_ACTORS = 256;

export class Expiry {
  readonly #host: PartitionProcessor;
  readonly #ports: Pick<ScanPorts, "mayWake" | "damaged">;
  /** Difference between the agents' clock and `elapsedMs` when the partition was opened. */
  readonly #offsetMs: number;
  /** Times of the agents' next checks, on the `elapsedMs` clock. */
  readonly #checks = new WeakMap<AgentShare, number>();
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

  get tickInMs(): number {
    const isIdle = this.#nextCheckMs === Infinity || this.#job !== undefined;
    return isIdle ? Infinity : this.#nextCheckMs - this.#host.clock.elapsedMs();
  }

  /** Called when an agent was deployed, suspended or resumed. */
  review(): void {
    this.#nextCheckMs = 0;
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
      else if (!wasRunning) this.#checks.set(share, nowMs + Math.min(idleMs, GRACE_MS_MAX));
      else if (this.#checks.get(share)! <= nowMs) {
        due.push(share);
        this.#checks.set(share, nowMs + Math.min(idleMs * CHECK_SHARE, CHECK_MS_MAX));
      }
      // The end of the pause after a restore causes no review.
      return this.#checks.get(share) ?? (idleMs === Infinity ? Infinity : nowMs + CHECK_MS_MAX);
    });
    this.#nextCheckMs = minOf(times);
    if (due.length > 0) this.#job = new Job(this.#check(due), waker.readings);
  }

  #isRunning(share: AgentShare): boolean {
    const { oldWork } = this.#host;
    return idleLimitOf(share) < Infinity && share.suspended === undefined && !oldWork.isPaused;
  }

  /** Returns the time of the last activity up to which the agent's actors expire now. */
  #untilMs(share: AgentShare): number {
    const { clock } = this.#host;
    if (!this.#isRunning(share)) return -Infinity;
    // A wall clock that is set forward by mistake must not remove all actors.
    return Math.min(clock.nowMs(), clock.elapsedMs() + this.#offsetMs) - idleLimitOf(share);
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
    const { state, replacements, rehearsals } = this.#host;
    const { activeMs, agent, phase, unwritten } = actor;
    if (activeMs > untilMs || !agent.actors.has(actor) || !hasNoWork(state, actor)) return false;
    if (phase.kind !== "idle" || unwritten > 0) return false;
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
        if (runs === index.runs && this.#end(sleeper, timeIn(key))) continue;
      }
      left ??= key;
    }
    return left;
  }

  /** `activeMs` is the time in the key by which the sleeper was found. Returns false if the actor stays. */
  #end(sleeper: IndexedSleeper, activeMs: number): boolean {
    const { state, waker } = this.#host;
    const { address, share, head } = sleeper;
    const isSame = Math.floor(head.activeMs) === activeMs && isStillListed(state, sleeper);
    if (!isSame || activeMs > this.#untilMs(share) || waker.isWaking(address)) return false;
    if (sleeper.sleepers.cohorts.get(head.cohort)!.flags & WORK) return false;
    waker.unlist(sleeper);
    this.#host.control({ kind: "expire", actor: address });
    return true;
  }
}

const WORK = TRAIT.mail | TRAIT.handlers | TRAIT.asks | TRAIT.promises | TRAIT.timers;

/** During a rollout, the longer time of the two versions counts. */
function idleLimitOf({ revision, newest }: AgentShare): number {
  const limits = [revision, newest].map(({ manifest }) => manifest.expireAfterIdleMs ?? Infinity);
  return Math.max(limits[0]!, limits[1]!);
}
