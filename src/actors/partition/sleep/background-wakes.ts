/**
 * Wakes sleepers without a message: when a timer or deadline is due, when a change of their agent gives them work, and when their pack must be
 * replaced. All this follows from the state, so the next owner of the partition continues it.
 */
import { minOf, sum } from "../../../base/collections/long-lists.ts";
import { Queue } from "../../../base/collections/queue.ts";
import { escapeAddress } from "../../message/address.ts";
import type { Control } from "../control.ts";
import type { PartitionProcessor } from "../processor.ts";
import type { AgentShare } from "../state/agent-share.ts";
import { type AgentSleepers, type StandIn, TRAIT } from "../state/agent-sleepers.ts";
import type { Unreadable } from "../state/index/reading.ts";
import { mustRestore } from "../state/pending-restore.ts";
import { type ControlDone, endsMailboxes, endsWorkOf } from "../write-control.ts";
import { Job, type Steps } from "./job.ts";
import { awaitsUpgrade } from "./sleep-rules.ts";
import { lacksExamples, type ScanPorts, SleeperScan, type Wanted } from "./sleeper-scans.ts";
import { standInsOf } from "./stand-ins.ts";

/** Time after which a scan is repeated that has seen damage. */
const RETRY_MS = 10_000;
/** Time between two scans that only look for examples. */
const EXAMPLES_EVERY_MS = 60_000;

/** The running scans of an agent, and the times before which the next ones don't begin. */
interface Scans {
  due?: Job | undefined;
  byKey?: Job | undefined;
  dueFromMs: number;
  byKeyFromMs: number;
  examplesFromMs: number;
}

export interface BackgroundPorts extends ScanPorts {
  readonly aheadMs: number;
  /** Numbers of the packs that must be emptied. */
  readonly condemned: ReadonlySet<number>;
}

export class BackgroundWakes {
  readonly #host: PartitionProcessor;
  readonly #ports: BackgroundPorts;
  readonly #scans = new WeakMap<AgentSleepers, Scans>();
  readonly #jobs = new Set<Job>();
  /** Time of the next search for work, on the `elapsedMs` clock. */
  #lookAtMs = 0;
  /** Agents whose sleepers must be searched before that time. */
  readonly #changed = new Set<string>();
  /** Controls that wait for an earlier one, whose sleepers are being woken. */
  readonly #controls = new Queue<() => void>();
  #isWakingFirst = false;

  constructor(host: PartitionProcessor, ports: BackgroundPorts) {
    this.#host = host;
    this.#ports = ports;
  }

  get hasWork(): boolean {
    return this.#jobs.size > 0 && this.#jobs.values().some(({ hasWork }) => hasWork);
  }

  get isScanning(): boolean {
    return this.#jobs.size > 0;
  }

  get tickInMs(): number {
    const atMs = this.#changed.size > 0 ? 0 : this.#lookAtMs;
    const isIdle = atMs === Infinity || this.#host.state.sleepers.count === 0;
    return isIdle ? Infinity : atMs - this.#host.clock.elapsedMs();
  }

  /** Called when sleepers may have got work, with their agent if it is only one. */
  review(agent?: string): void {
    if (agent === undefined) this.#lookAtMs = 0;
    else if (this.#host.state.sleepers.count > 0) this.#changed.add(agent);
  }

  /** Called in each round of the worker's loop while the partition is open. */
  step(): void {
    for (const job of this.#jobs) {
      job.step();
      if (job.isDone && this.#jobs.delete(job)) this.review();
    }
    if (this.tickInMs > 0) return;
    const { state, clock } = this.#host;
    const shares = [...state.agents.values()].filter(({ sleepers }) => sleepers?.count);
    state.sleepers.hasDeadlines = shares.some(
      ({ sleepers }) => sleepers!.nextDueMs < Infinity && sleepers!.has(TRAIT.asks),
    );
    const isAll = this.#lookAtMs <= clock.elapsedMs();
    const chosen = isAll ? shares : shares.filter(({ name }) => this.#changed.has(name));
    this.#changed.clear();
    const nextMs = minOf(chosen.map((share) => this.#look(share)));
    this.#lookAtMs = isAll ? nextMs : Math.min(nextMs, this.#lookAtMs);
  }

  /**
   * Like `PartitionProcessor.control`, for an operator's change. If the entry ends the open work of an agent's actors, loads that work first, because
   * dead letters must be the same in every recovery. The partition continues meanwhile, but later changes wait.
   */
  control(control: Control, done: ControlDone): void {
    if (this.#isWakingFirst) {
      this.#controls.push(() => this.control(control, done));
      return;
    }
    const share = endsWorkOf(this.#host, control);
    const needsPages = share !== undefined && endsMailboxes(this.#host, control) && hasPages(share);
    if (share === undefined || (!needsPages && share.sleepers?.has(OPEN_WORK) !== true)) {
      this.#host.control(control, done);
      return;
    }
    this.#isWakingFirst = share.keepsAwake = true;
    this.#start(this.#wakeFirst(share, control, done));
  }

  *#wakeFirst(share: AgentShare, control: Control, done: ControlDone): Steps {
    const wakeDamage = yield* this.#wakeOpenWork(share);
    const isRefused = wakeDamage !== undefined && control.kind !== "remove";
    const needsPages = !isRefused && endsMailboxes(this.#host, control);
    const damage = (needsPages ? yield* this.#loadPages(share) : undefined) ?? wakeDamage;
    // A deletion goes ahead, because it is the only way to get rid of actors whose blobs are lost for good.
    if (damage !== undefined && control.kind === "remove") {
      const pages = [...share.actors].flatMap(({ inbox }) => inbox.pages);
      const messages = sum(
        [share.sleepers?.totals ?? [], pages].flat().map((each) => each.messages),
      );
      const text = `deleted unreadable actors, whose open handlers and ${messages} messages leave no dead letters`;
      this.#host.ports.logError(escapeAddress(share.name), text);
    }
    if (damage === undefined || control.kind === "remove") this.#host.control(control, done);
    else done(damage);
    this.#isWakingFirst = share.keepsAwake = false;
    this.#runWaitingControls();
  }

  *#wakeOpenWork(share: AgentShare): Steps<Unreadable | undefined> {
    const { sleepers } = share;
    if (sleepers === undefined) return undefined;
    const cohorts = sleepers.cohorts.values().filter(({ flags }) => flags & OPEN_WORK);
    const wanted = { cohorts: new Set(cohorts.map(({ id }) => id)), packs: new Set<number>() };
    // Ignores the bound on memory, because none of these actors can sleep again.
    const scan = new SleeperScan(this.#host, share, { ...this.#ports, mayWake: () => true });
    yield* scan.byKey(wanted);
    return sleepers.has(OPEN_WORK) ? scan.damage : undefined;
  }

  *#loadPages(share: AgentShare): Steps<Unreadable | undefined> {
    let found: Unreadable | undefined;
    for (const actor of share.actors) {
      const read: { isDone: boolean; damage?: Unreadable | undefined } = { isDone: true };
      while (actor.inbox.pages.length > 0 && read.damage === undefined) {
        read.isDone = false;
        this.#host.waker.pages.load(actor, (damage) =>
          Object.assign(read, { isDone: true, damage }),
        );
        yield () => read.isDone;
      }
      found ??= read.damage;
    }
    return found;
  }

  #runWaitingControls(): void {
    while (this.#controls.length > 0 && !this.#isWakingFirst) this.#controls.shift()!();
  }

  #start(steps: Steps): Job {
    const job = new Job(steps, this.#host.waker.readings);
    this.#jobs.add(job);
    return job;
  }

  /** Starts the scans that the agent needs now. Returns when to look again. The end of a scan causes another look. */
  #look(share: AgentShare): number {
    const { clock, oldWork, state } = this.#host;
    const sleepers = share.sleepers!;
    const nowMs = clock.elapsedMs();
    const none = { dueFromMs: 0, byKeyFromMs: 0, examplesFromMs: 0 };
    const scans = this.#scans.getOrInsert(sleepers, none);
    const times = [share.drainUntilMs + state.time.pausedMs];
    if (scans.due?.isDone !== false && share.suspended === undefined && !oldWork.isPaused) {
      const dueMs = Math.max(scans.dueFromMs, sleepers.nextDueMs - this.#ports.aheadMs);
      if (dueMs <= nowMs) scans.due = this.#start(this.#due(share, scans));
      times.push(dueMs);
    }
    if (scans.byKey?.isDone !== false) {
      const wanted = this.#wanted(share);
      const isWanted = wanted.cohorts.size + wanted.packs.size > 0;
      const examplesMs = sleepers.cohorts.values().some(lacksExamples)
        ? scans.examplesFromMs
        : Infinity;
      const byKeyMs = isWanted ? scans.byKeyFromMs : examplesMs;
      if (byKeyMs <= nowMs) scans.byKey = this.#start(this.#byKey(share, wanted, scans));
      times.push(byKeyMs);
    }
    return minOf(times.filter((ms) => ms > nowMs));
  }

  *#due(share: AgentShare, scans: Scans): Steps {
    const { clock } = this.#host;
    const { aheadMs } = this.#ports;
    const sleepers = share.sleepers!;
    const scan = new SleeperScan(this.#host, share, this.#ports);
    sleepers.addedDueMs = Infinity;
    const nextMs = yield* scan.due(() => clock.elapsedMs() + aheadMs);
    // An unreadable actor stays ahead of `nextDueMs`, so that its timer fires when its blob is back.
    if (scan.damage === undefined) sleepers.nextDueMs = Math.min(nextMs, sleepers.addedDueMs);
    const retryMs = Math.min(nextMs - aheadMs, clock.elapsedMs() + RETRY_MS);
    // Waits for a part of `aheadMs`, so that one scan finds many actors.
    scans.dueFromMs = Math.max(clock.elapsedMs() + aheadMs / 2, scan.damage ? retryMs : 0);
  }

  *#byKey(share: AgentShare, wanted: Wanted, scans: Scans): Steps {
    const scan = new SleeperScan(this.#host, share, this.#ports);
    yield* scan.byKey(wanted);
    const nowMs = this.#host.clock.elapsedMs();
    scans.byKeyFromMs = scan.damage ? nowMs + RETRY_MS : 0;
    scans.examplesFromMs = nowMs + EXAMPLES_EVERY_MS;
  }

  #wanted(share: AgentShare): Wanted {
    const { state, clock } = this.#host;
    const standIns = standInsOf(state, share).filter((each) =>
      needsWaking(share, each, clock.servedMs()),
    );
    return {
      cohorts: new Set(standIns.map(({ cohort }) => cohort.id)),
      packs: this.#ports.condemned.intersection(share.sleepers!.packBytes),
    };
  }
}

const OPEN_WORK = TRAIT.handlers | TRAIT.mail;
const BUSY = TRAIT.handlers | TRAIT.promises | TRAIT.timers;

function hasPages({ actors }: AgentShare): boolean {
  return actors.values().some(({ inbox }) => inbox.pages.length > 0);
}

/** Whether a change of the agent has given sleepers something to do. An actor for which this holds must not be allowed to sleep again unchanged. */
function needsWaking(share: AgentShare, { cohort, actor }: StandIn, servedMs: number): boolean {
  const has = (trait: number): boolean => (cohort.flags & trait) !== 0;
  // A reset has made the snapshot garbage, which still counts against quotas.
  if (has(TRAIT.memory) && !actor.hasMemory) return true;
  if (share.suspended !== undefined) return has(TRAIT.awaited);
  if (has(TRAIT.mail) && (actor.handlers.size === 0 || actor.revision.manifest.reentrant))
    return true;
  // The stand-ins don't cover all combinations of canaries, because each rollout selects other keys.
  const mayBeInCanary =
    share.canary !== undefined && cohort.deployment < share.sleepers!.newestDeployment;
  if (mayBeInCanary && has(BUSY) && share.drainUntilMs <= servedMs) return true;
  return mustRestore(actor) || awaitsUpgrade(actor, share, servedMs);
}
