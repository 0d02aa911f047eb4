/**
 * Divides a worker's time and its space in each commit fairly: first among namespaces, then among the agents of each.
 * Manifests and the numbers of agents and actors make no difference.
 *
 * 1. The namespaces that have used the least time run first, and so do the agents within each (start-time fair queuing).
 *    Only a little unused time can be saved up: after a pause, an account's used time is raised to just below that of the others. So an agent
 *    that has little to do does not wait for the batches of a busy one.
 * 2. Answers are sent only when they are durable, so the backlog for the disk must stay small while several agents have work. When the
 *    unsaved (not yet durable) bytes reach a limit, the agents or namespaces that wrote a large part of them must wait.
 * 3. The thread for long turns goes to the namespace that has used it least. A turn that runs for more than a second **overruns**: it goes on,
 *    and the next long turn starts on a further thread.
 * 4. A medium turn takes some milliseconds, which would delay other namespaces. So a busy namespace runs its medium turns on a separate thread.
 */
import type { Clock } from "../../../base/clock.ts";
import { namespaceOf } from "../../message/address.ts";
import type { Written } from "../frames/open-frame.ts";
import { LongTurnForecast } from "./long-turn-forecast.ts";

/** Time after which a batch starts no further turn, so that other work is not delayed. */
const SLICE_MS = 4;
/** Replaces SLICE_MS while several agents have turns, because each agent waits for the batches of the others. */
const SHARED_SLICE_MS = 1;
/** Head start that an agent has after a pause. It is longer than SHARED_SLICE_MS, so that the agent's turns come first. */
const SAVED_MS = 2;
/** Number of small turns in a row after which an agent no longer counts as one with medium turns. */
const TINY_TURNS = 1000;
/** Fuel that is used up in about SHARED_SLICE_MS. A turn that uses at least this much is a medium turn, unless copying its actor would cost more. */
const MEDIUM_TURN_FUEL = 5_000_000;
/** Cost, expressed in fuel, of copying one byte of an actor for a turn on another thread. */
const COPY_FUEL_PER_BYTE = 3;
/** A namespace counts as busy when it has had ready actors for this many batches in a row. */
const BUSY_BATCHES = 16;
/** Fixed time that is charged for each turn in addition to the turn's duration. */
const TURN_OVERHEAD_MS = 0.005;
/** Share of the unsaved bytes that an agent or a namespace may write without having to wait. */
const SMALL_PART = 1 / 8;
/** Limit of unsaved bytes while several agents have turns. Once it is reached, agents may have to wait. */
const SHARED_UNSAVED_BYTES = 256 * 1024;
/** An agent or a namespace counts as alone on the worker when no other one has had a turn for this many durable frames. */
const ALONE_FRAMES = 500;

/** Time after which a long turn overruns. */
const OVERRUN_MS = 1000;
/** Overruns at a time. An agent or a namespace with its number of them starts no long turn, so that it leaves some for the others. */
const OVERRUNS_MAX = { agent: 2, namespace: 3, worker: 4 };
const THREADS = ["long", "medium"] as const;

/** Tracks the lowest used time among the agents or namespaces that compete for a thread. */
class Lowest {
  /** Lowest used time for the next batch. */
  ms = Infinity;
  /** Highest value that `ms` has had at the end of a batch, so it never decreases. */
  private floorMs = 0;

  /** Used time that an agent or a namespace starts with after a long pause. */
  get startMs(): number {
    return this.floorMs - SAVED_MS;
  }

  /** Begins a new search for the lowest used time. Called before each batch. */
  reset(): void {
    if (this.ms !== Infinity) this.floorMs = Math.max(this.floorMs, this.ms);
    this.ms = Infinity;
  }

  /** Enters a competitor's used time into the search. Returns that time, raised to at least `startMs` so that little time can be saved up. */
  compete(usedMs: number): number {
    const raised = Math.max(usedMs, this.startMs);
    if (raised < this.ms) this.ms = raised;
    return raised;
  }
}

class NamespaceAccount {
  usedMs = -Infinity;
  /** Time used on the thread for long turns. */
  longMs = -Infinity;
  overruns = 0;
  unsavedBytes = 0;
  readonly agents = new Lowest();
  /** Number of the newest batch for which the namespace had ready actors. */
  readyBatch = -1;
  /** First and newest batch of the latest unbroken run of batches in which the namespace had ready actors of agents without long turns. */
  firstBatch = 0;
  lastBatch = -1;
}

export interface Account {
  readonly namespace: NamespaceAccount;
  usedMs: number;
  /** Bytes that the agent's turns have written and that are not durable yet. */
  unsavedBytes: number;
  /** Size of the agent's deferred turns (see deferred-turns.ts). */
  deferredBytes: number;
  readonly forecast: LongTurnForecast;
  /** Countdown: a medium turn sets it to TINY_TURNS, and each smaller turn subtracts 1. Above 0, the agent is expected to have more medium turns. */
  tinyTurnsLeft: number;
  overruns: number;
}

/** A turn on another thread. */
interface MovedTurn {
  readonly account: Account;
  readonly beganMs: number;
}

export class FairShares {
  private readonly accounts = new Map<string, Account>();
  private readonly namespaces = new Map<string, NamespaceAccount>();
  private readonly lowest = new Lowest();
  private readonly lowestLong = new Lowest();
  private batch = 0;
  private readonly unsavedBytesMax: number;
  private readonly clock: Pick<Clock, "monotonicMs">;
  private unsavedBytes = 0;
  private savedFrames = 0;
  /** Account of the agent whose turn was charged last. */
  private last: Account | undefined;
  /** Values of `savedFrames` when `last` most recently changed to another agent, and to an agent of another namespace. */
  private sharedAtFrame = -ALONE_FRAMES;
  private mixedAtFrame = -ALONE_FRAMES;
  /** Until this turn ends or overruns, the agents that compute for a long time must wait. */
  private long: MovedTurn | undefined;
  /** The thread for medium turns is separate, so they wait for long ones only at OVERRUNS_MAX. */
  private medium: MovedTurn | undefined;
  private overruns = 0;

  /** `unsavedBytesMax` is the number of bytes that turns may write before they wait for the disk. */
  constructor(unsavedBytesMax: number, clock: Pick<Clock, "monotonicMs">) {
    this.clock = clock;
    this.unsavedBytesMax = unsavedBytesMax;
  }

  /** Returns the account of an agent, which records the agent's used time. */
  accountOf(agent: string): Account {
    let account = this.accounts.get(agent);
    if (account !== undefined) return account;
    const namespace = this.namespaces.get(namespaceOf(agent)) ?? new NamespaceAccount();
    this.namespaces.set(namespaceOf(agent), namespace);
    const usedMs = namespace.agents.startMs;
    const forecast = new LongTurnForecast();
    account = {
      namespace,
      usedMs,
      unsavedBytes: 0,
      deferredBytes: 0,
      forecast,
      tinyTurnsLeft: 0,
      overruns: 0,
    };
    this.accounts.set(agent, account);
    return account;
  }

  /**
   * Charges the time for which a turn has used the worker's thread. `copiedBytes` is the amount that must be copied to run the actor on the
   * other thread. A turn that `continues` an open handler has its own forecast.
   */
  charge(
    agent: string,
    turnMs: number,
    fuel: number,
    copiedBytes: number,
    continues = false,
  ): Account {
    const account = this.accountOf(agent);
    const { namespace } = account;
    this.noteTurn(account);
    account.usedMs += turnMs + TURN_OVERHEAD_MS;
    namespace.usedMs += turnMs + TURN_OVERHEAD_MS;
    // Some long turns can't move to the other thread. Charges `longMs` here too, or their namespace would always stay first in line for that thread.
    if (account.forecast.hasLongTurns) namespace.longMs += turnMs + TURN_OVERHEAD_MS;
    const isMedium = fuel >= MEDIUM_TURN_FUEL && fuel >= copiedBytes * COPY_FUEL_PER_BYTE;
    account.forecast.note(continues, fuel, isMedium, copiedBytes);
    if (isMedium) account.tinyTurnsLeft = TINY_TURNS;
    else if (account.tinyTurnsLeft > 0) account.tinyTurnsLeft--;
    return account;
  }

  private noteTurn(account: Account): void {
    const { last } = this;
    if (account === last) return;
    this.last = account;
    if (last === undefined) return;
    this.sharedAtFrame = this.savedFrames;
    if (last.namespace !== account.namespace) this.mixedAtFrame = this.savedFrames;
  }

  /**
   * Charges the bytes that a turn writes to the log. They are added to `written`, the list of the open frame. When this
   * frame is durable, the caller passes the list to `saved`.
   */
  wrote(account: Account, bytes: number, written: Written[]): void {
    if (bytes === 0) return;
    account.unsavedBytes += bytes;
    account.namespace.unsavedBytes += bytes;
    this.unsavedBytes += bytes;
    const last = written.at(-1);
    if (last?.account === account) last.bytes += bytes;
    else written.push({ account, bytes });
  }

  /** Called when a frame is durable, or when its partition was closed. */
  saved(written: readonly Written[]): void {
    this.savedFrames++;
    for (const { account, bytes } of written) {
      account.unsavedBytes -= bytes;
      account.namespace.unsavedBytes -= bytes;
      this.unsavedBytes -= bytes;
    }
  }

  /** Called when a turn starts on another thread. Returns the function to call with its duration when it has ended. */
  beginLong(account: Account): (turnMs: number) => void {
    const thread = account.forecast.hasLongTurns ? "long" : "medium";
    const turn = (this[thread] = { account, beganMs: this.clock.monotonicMs() });
    return (turnMs) => {
      if (this[thread] === turn) this[thread] = undefined;
      else this.countOverrun(account, -1);
      account.usedMs += turnMs;
      // Long turns are charged to `longMs`, so that they don't reduce the namespace's share of the worker's own thread.
      account.namespace[thread === "long" ? "longMs" : "usedMs"] += turnMs + TURN_OVERHEAD_MS;
    };
  }

  /** Time until `noteOverruns` has something to do. A turn that was expected to be a medium one may overrun too. */
  get overrunInMs(): number {
    return Math.min(this.timeLeftOf(this.long), this.timeLeftOf(this.medium));
  }

  private timeLeftOf(turn: MovedTurn | undefined): number {
    if (turn === undefined || this.overruns >= OVERRUNS_MAX.worker) return Infinity;
    return turn.beganMs + OVERRUN_MS - this.clock.monotonicMs();
  }

  /** Called before each batch. */
  noteOverruns(): void {
    for (const thread of THREADS) {
      if (this.timeLeftOf(this[thread]) > 0) continue;
      this.countOverrun(this[thread]!.account, 1);
      this[thread] = undefined;
    }
  }

  private countOverrun(account: Account, sign: 1 | -1): void {
    this.overruns += sign;
    account.overruns += sign;
    account.namespace.overruns += sign;
  }

  /** Whether several agents have had turns recently. */
  get isShared(): boolean {
    return this.savedFrames < this.sharedAtFrame + ALONE_FRAMES;
  }

  /** Whether several namespaces have had turns recently. */
  private get isMixed(): boolean {
    return this.savedFrames < this.mixedAtFrame + ALONE_FRAMES;
  }

  /** Time after which a batch starts no further turn. */
  get sliceMs(): number {
    return this.isShared ? SHARED_SLICE_MS : SLICE_MS;
  }

  /** Number of bytes that turns may write before agents must wait. */
  get writtenBytesMax(): number {
    const { isShared, unsavedBytesMax } = this;
    return isShared ? Math.min(unsavedBytesMax, SHARED_UNSAVED_BYTES) : unsavedBytesMax;
  }

  /**
   * Whether turns of the agent run on another thread (see long-turns.ts), because it has had long turns recently, or
   * medium ones while its namespace is busy and shares the worker with another namespace.
   */
  computesLong({ forecast, tinyTurnsLeft, namespace }: Account): boolean {
    if (forecast.hasLongTurns) return true;
    if (tinyTurnsLeft === 0 || !this.isMixed) return false;
    return namespace.lastBatch - namespace.firstBatch >= BUSY_BATCHES;
  }

  /** Whether the agent's next turn runs on another thread. */
  movesTurn(account: Account, continues: boolean): boolean {
    const { forecast } = account;
    return forecast.hasLongTurns ? forecast.isLong(continues) : this.computesLong(account);
  }

  /** Whether a turn of the agent could start on another thread now. */
  hasThread({ forecast, overruns, namespace }: Account): boolean {
    const running = forecast.hasLongTurns ? this.long : this.medium;
    const mayOverrun = overruns < OVERRUNS_MAX.agent && namespace.overruns < OVERRUNS_MAX.namespace;
    return running === undefined && mayOverrun;
  }

  /**
   * Whether the agent must wait for the end of another long turn, or for the disk because a large part of the unsaved
   * bytes are its own or those of its namespace.
   */
  isWaiting(account: Account): boolean {
    if (this.computesLong(account) && !this.hasThread(account)) return true;
    const bytesMax = this.writtenBytesMax;
    if (this.unsavedBytes < bytesMax) return false;
    return (this.isMixed ? account.namespace : account).unsavedBytes >= bytesMax * SMALL_PART;
  }

  /**
   * Decides which agents `mayRun` in the next batch. `ready` has the agents with ready actors, and `held` those whose
   * ready actors wait for a quota or for the outboxes. An agent may occur several times.
   */
  choose(ready: readonly Account[], held: readonly Account[]): void {
    this.batch++;
    this.lowest.reset();
    this.lowestLong.reset();
    for (const account of held) this.noteReady(account);
    for (const account of ready) this.noteReady(account);
    for (const account of ready) {
      if (!account.forecast.hasLongTurns || this.isWaiting(account)) continue;
      account.namespace.longMs = this.lowestLong.compete(account.namespace.longMs);
    }
    for (const account of ready) {
      if (!this.isEligible(account)) continue;
      const { namespace } = account;
      namespace.usedMs = this.lowest.compete(namespace.usedMs);
      account.usedMs = namespace.agents.compete(account.usedMs);
    }
  }

  private noteReady({ namespace, forecast }: Account): void {
    if (namespace.readyBatch !== this.batch) namespace.agents.reset();
    namespace.readyBatch = this.batch;
    if (forecast.hasLongTurns) return;
    if (namespace.lastBatch < this.batch - 1) namespace.firstBatch = this.batch;
    namespace.lastBatch = this.batch;
  }

  private isEligible(account: Account): boolean {
    if (this.isWaiting(account)) return false;
    return !account.forecast.hasLongTurns || account.namespace.longMs <= this.lowestLong.ms;
  }

  /**
   * Whether the agent may run in this batch. Its used time and that of its namespace may exceed the lowest ones by the
   * duration of a batch, so that busy agents can fill a whole batch.
   */
  mayRun(account: Account): boolean {
    const { namespace, usedMs } = account;
    const { sliceMs } = this;
    if (namespace.usedMs > this.lowest.ms + sliceMs) return false;
    return usedMs <= namespace.agents.ms + sliceMs && this.isEligible(account);
  }
}
