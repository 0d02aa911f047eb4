/**
 * Finds out whether an address belongs to a sleeping actor, and wakes that actor. Only the owner of a partition has a waker.
 *
 * 1. An entry may concern an address only while `knows` is true for it. The caller checks that right before it writes the entry.
 * 2. An actor enters the state together with its `wake` entry, and only in `step`, so never in the middle of another entry.
 * 3. An actor that can't be read is never taken for a new one.
 */
import { invariant } from "../../../base/assert.ts";
import { uint32At } from "../../../base/bytes.ts";
import { supports } from "../../../base/cluster-version.ts";
import { Queue } from "../../../base/collections/queue.ts";
import { WAKE_OVERHEAD_BYTES } from "../../../storage/frame-codec.ts";
import { hashAddress } from "../../message/address.ts";
import {
  EFFECT_ASK,
  EFFECT_ASK_HEADER_BYTES,
  EFFECT_AT_KIND,
  EFFECT_AT_NUMBER,
  EFFECT_REPLY,
  EFFECT_SEND,
  EFFECT_SEND_HEADER_BYTES,
} from "../../message/effects.ts";
import { FLAG_CLIENT } from "../../message/envelope-codes.ts";
import { envelopeFlags, envelopeParts } from "../../message/envelope.ts";
import { tellAskers } from "../apply-control.ts";
import type { PartitionProcessor } from "../processor.ts";
import { TRAIT } from "../state/agent-sleepers.ts";
import { type BlobReading, Readings, Unreadable } from "../state/index/reading.ts";
import type { PartitionState } from "../state/partition-state.ts";
import { orDamage } from "./job.ts";
import { PageLoader } from "./page-loader.ts";
import {
  ALL_PIECES,
  type IndexedSleeper,
  isStillListed,
  readSleeper,
  shareWithSleepers,
  type StoredSleeper,
  unlistSleeper,
  wakeSleeper,
} from "./stored-sleeper.ts";

/** Addresses that are remembered as new. An address stays only until its actor is created, so most of these are from refused messages. */
const ABSENT_MAX = 65_536;
/** Time for which a failed read is not repeated, so that each message to a damaged actor does not delay the partition again. */
const DAMAGE_MS = 1000;

type WakerHost = Pick<PartitionProcessor, "state" | "frames" | "clock" | "ports" | "woke" | "tick">;

interface Damaged {
  readonly damage: Unreadable;
  /** Undefined if the damage is in the index. */
  readonly listed: IndexedSleeper | undefined;
}

function* readOrDamage(
  state: PartitionState,
  address: string,
): BlobReading<StoredSleeper | Damaged | undefined> {
  const stored = yield* orDamage(readSleeper(state, address, ALL_PIECES));
  if (!(stored instanceof Unreadable)) return stored;
  const listed = yield* orDamage(readSleeper(state, address, []));
  return { damage: stored, listed: listed instanceof Unreadable ? undefined : listed };
}

export class Waker {
  /** Number of actors woken since the partition was opened. */
  woken = 0;
  readonly readings: Readings;
  readonly pages: PageLoader;
  readonly #host: WakerHost;
  /** Addresses that are being read, or wait in `#read`. */
  readonly #reading = new Set<string>();
  readonly #read = new Queue<StoredSleeper>();
  readonly #absent = new Set<string>();
  readonly #damaged = new Map<string, Damaged & { readonly untilMs: number }>();
  /** Calls of `whenKnown`, by address. */
  readonly #waiting = new Map<string, (() => void)[]>();
  /** Addresses whose reading has ended since the last step. */
  #ended: string[] = [];
  /** Set until the `wake` entries of the actors that the recovery has left in memory are written. */
  #isAnnouncing: boolean;

  constructor(host: WakerHost) {
    const { state, ports } = host;
    this.#host = host;
    this.readings = new Readings((part, done) => ports.fetch(state.id, part, done));
    this.pages = new PageLoader(host, this.readings);
    this.#isAnnouncing = supports(state.clusterVersion, "sleepers") && state.actors.size > 0;
    state.local.lookUps = this;
  }

  /**
   * Writes a `wake` entry for each actor in memory. Called when the partition takes up work. After a restore or `caxton cluster recover`, a
   * checkpoint may exist that this owner has never seen, and in which these actors sleep, or have mail in pages. A recovery from it would take them for new ones.
   */
  announce(): void {
    if (!this.#isAnnouncing) return;
    const { state, frames } = this.#host;
    for (const { address, agent, inbox } of state.actors) {
      if (agent.isEphemeral) continue;
      const wake = { address, mailUpToSeq: inbox.frontEndSeq };
      const write = (): void => frames.writeNeutral(() => frames.writer.wake(wake));
      frames.whenSpace(WAKE_OVERHEAD_BYTES + address.length, write);
    }
    frames.whenSpace(0, () => (this.#isAnnouncing = false));
  }

  /** Like `knowsReceiver`, for a message from another partition. Such messages have their own queue, and must not overtake `announce`. */
  mayRelay(bytes: Buffer, offset: number): boolean {
    return this.knowsReceiver(bytes, offset) && !this.#isAnnouncing;
  }

  /** Whether the actor is in memory, does not exist, or can't be read. Otherwise begins to read it. */
  knows(address: string): boolean {
    const { state } = this.#host;
    if (state.sleepers.count === 0 || state.actorByAddress(address) !== undefined) return true;
    if (this.isLookedUp(address)) return true;
    if (!this.#reading.has(address)) this.#lookUp(address);
    return this.isLookedUp(address);
  }

  /** Like `knows`, for the receiver of the message at `offset`. */
  knowsReceiver(bytes: Buffer, offset: number): boolean {
    const { state } = this.#host;
    if (state.sleepers.count === 0) return true;
    const { receiver, extensions } = envelopeParts(bytes, offset);
    const length = extensions - receiver;
    if (state.actors.find(hashAddress(bytes, receiver, length), bytes, receiver, length))
      return true;
    return this.knows(bytes.toString("latin1", receiver, extensions));
  }

  /** Like `knows`, for all actors of this partition to which a turn's effects send messages. */
  knowsReceivers(effects: Buffer, from: number, to: number): boolean {
    const { state } = this.#host;
    if (state.sleepers.count === 0) return true;
    let knowsAll = true;
    for (let at = from; at < to; at += uint32At(effects, at)) {
      const kind = effects[at + EFFECT_AT_KIND];
      if (kind !== EFFECT_SEND && kind !== EFFECT_ASK && kind !== EFFECT_REPLY) continue;
      if (state.destinationOf(uint32At(effects, at + EFFECT_AT_NUMBER)) !== state.id) continue;
      const envelope =
        at + (kind === EFFECT_ASK ? EFFECT_ASK_HEADER_BYTES : EFFECT_SEND_HEADER_BYTES);
      const isForClient = (envelopeFlags(effects, envelope) & FLAG_CLIENT) !== 0;
      // Goes on after an unknown receiver, so that all are read at the same time.
      if (!isForClient && !this.knowsReceiver(effects, envelope)) knowsAll = false;
    }
    return knowsAll;
  }

  /** For an address without an actor in memory: whether it is known that no readable actor sleeps there. */
  isLookedUp(address: string): boolean {
    if (shareWithSleepers(this.#host.state, address) === undefined) return true;
    return this.#absent.has(address) || this.#damaged.has(address);
  }

  /** Returns the damage if the actor sleeps, or may sleep, and can't be read. Valid while `knows` is true. */
  damageOf(address: string): Unreadable | undefined {
    if (this.#damaged.size === 0) return undefined;
    const { state } = this.#host;
    const maySleep = shareWithSleepers(state, address) && !state.actorByAddress(address);
    return maySleep ? this.#damaged.get(address)?.damage : undefined;
  }

  /** Returns what the index says about an actor for which `damageOf` has an error, if that can be read. */
  listingOf(address: string): IndexedSleeper | undefined {
    const listed = this.#damaged.get(address)?.listed;
    return listed && isStillListed(this.#host.state, listed) ? listed : undefined;
  }

  /** Removes a sleeper without reading its data. The caller has reserved the space, and next writes the entry that removes the actor. */
  unlist(sleeper: IndexedSleeper): void {
    const { state, frames } = this.#host;
    const { address, share } = sleeper;
    frames.writer.wake({ address, isHeadOnly: true });
    unlistSleeper(state, sleeper);
    share.countActor(state.id, -1);
    this.#damaged.delete(address);
  }

  /** Whether the actor is being woken. */
  isWaking(address: string): boolean {
    return this.#reading.has(address);
  }

  get hasDamage(): boolean {
    return this.#damaged.size > 0;
  }

  /** Whether calls of `whenKnown` are waiting. A later message must then use it too, or it could overtake them. */
  get hasWaiting(): boolean {
    return this.#waiting.size > 0;
  }

  /** Calls `then` as soon as `knows` is true, which can be at once. Calls for the same address keep their order. */
  whenKnown(address: string, then: () => void): void {
    if (!this.#waiting.has(address) && this.knows(address)) then();
    else this.#waiting.getOrInsert(address, []).push(then);
  }

  /** Called when an actor is created. */
  created(address: string): void {
    if (this.#absent.size > 0) this.#absent.delete(address);
  }

  /** Called when actors have fallen asleep. */
  forgetAbsent(): void {
    this.#absent.clear();
  }

  #lookUp(address: string): void {
    const { state, clock, ports } = this.#host;
    let isLater = false;
    this.#reading.add(address);
    this.readings.run(readOrDamage(state, address), (result) => {
      invariant(!(result instanceof Unreadable), "the reading returns its damage");
      if (result === undefined) this.#absent.add(address);
      else if ("damage" in result) {
        this.#damaged.set(address, { ...result, untilMs: clock.elapsedMs() + DAMAGE_MS });
        ports.damaged(address, result.damage);
      } else {
        this.#read.push(result);
        ports.schedule();
        return;
      }
      this.#reading.delete(address);
      if (isLater) this.#ended.push(address);
    });
    isLater = true;
  }

  /** Wakes the actors that were read, and continues what has waited for them. Called in each round of the worker's loop. */
  step(isOpen: boolean): void {
    const { frames } = this.#host;
    this.pages.step();
    const wokenBefore = this.woken;
    for (let next = this.#read.peek(); next !== undefined; next = this.#read.peek()) {
      if (!frames.openFrame.reserve(WAKE_OVERHEAD_BYTES + next.address.length)) break;
      this.#wake(this.#read.shift()!);
    }
    // Fires overdue timers before the clients' messages that have woken the actors are accepted.
    if (this.woken > wokenBefore && isOpen) this.#host.tick();
    frames.writeWaiting();
    this.#forgetOld();
    if (this.#ended.length === 0) return;
    const ended = this.#ended;
    this.#ended = [];
    for (const address of ended) {
      const waiting = this.#waiting.get(address) ?? [];
      this.#waiting.delete(address);
      for (const then of waiting) this.whenKnown(address, then);
    }
  }

  #forgetOld(): void {
    if (this.#absent.size > ABSENT_MAX) this.#absent.clear();
    // A waiting turn needs all its receivers to be known at once, however long their reads take together.
    if (this.#damaged.size === 0 || this.#host.frames.hasWaiting) return;
    const nowMs = this.#host.clock.elapsedMs();
    for (const [address, failure] of this.#damaged) {
      // Keeps a failure for one step at least, so that what has waited for it can continue.
      if (failure.untilMs <= nowMs && !this.#ended.includes(address)) this.#damaged.delete(address);
    }
  }

  #wake(stored: StoredSleeper): void {
    const { state, frames, clock } = this.#host;
    const { address, sleepers } = stored;
    this.#reading.delete(address);
    this.#ended.push(address);
    if (!isStillListed(state, stored)) return;
    const isAwaited = (sleepers.cohorts.get(stored.head.cohort)!.flags & TRAIT.awaited) !== 0;
    state.time.entryMs = clock.elapsedMs();
    frames.writer.wake({ address });
    const { actor, follow } = wakeSleeper(state, stored);
    if (isAwaited) tellAskers(state, actor, follow);
    this.woken++;
    this.#host.woke(actor, follow);
  }
}
