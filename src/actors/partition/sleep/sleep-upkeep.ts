/**
 * Keeps a partition's memory bounded: chooses the actors that a checkpoint puts to sleep, and runs the background work on sleepers.
 *
 * Owns the estimate of the memory that the awake actors use, and the set of packs that must be emptied.
 */
import { supports } from "../../../base/cluster-version.ts";
import { sum } from "../../../base/collections/long-lists.ts";
import type { ActorImages } from "../checkpoint/actor-images.ts";
import type { BlobPorts } from "../state/blob-ports.ts";
import type { PartitionProcessor } from "../processor.ts";
import type { Actor } from "../state/actor.ts";
import { ACTOR_BYTES } from "../state/counters-and-settings.ts";
import type { Pack, PackIdentity } from "../state/image-packs.ts";
import type { MailPage } from "../state/message-queue.ts";
import { sleeperPacksOf } from "../state/sleepers.ts";
import { BackgroundWakes } from "./background-wakes.ts";
import { Expiry } from "./expiry.ts";
import { IndexRewriter, type RewriteSlot } from "./index-rewriter.ts";
import type { Unreadable } from "../state/index/reading.ts";
import type { RunPorts } from "./run-writer.ts";
import { Job } from "./job.ts";
import { fullPagesOf, storePages } from "./mail-pages.ts";
import { SleepBatch } from "./sleep-batch.ts";
import { dataBytesOf, maySleep, wakeAheadMs } from "./sleep-rules.ts";

/** An actor with this much data loses its live memory early, because each checkpoint would write that data again. */
const HEAVY_BYTES = 4096;
/** Size of an actor without data in a checkpoint. */
const STORED_ACTOR_BYTES = 100;
/** Idle actors that take less than this in a checkpoint are not worth a blob of their own. */
const BATCH_BYTES_MIN = 4096;
/** Memory of the messages in one page of a long mailbox. With little memory, it is this share of the partition's. */
const PAGE_BYTES_MAX = 128 * 1024;
const PAGE_SHARE = 1 / 16;
/** Size of the pages that one checkpoint copies out of packs. */
const MOVED_BYTES_MAX = 16 * 1024 * 1024;
/** A record must fit into a pack. */
const DATA_BYTES_MAX = 1024 * 1024 * 1024;
/** Share of their memory that awake actors keep while the process is short of memory. */
const SCARCE_SHARE = 0.25;
/** Time between two checkpoints while the process is short of memory. It doubles after each one that frees nothing. */
const SCARCE_SPACING_MS = 2000;
const SCARCE_SPACING_MS_MAX = 64_000;
/** The index's deleted keys get a run of their own from this number on. */
const DELETED_KEYS_MAX = 256;

/** A pack with sleepers is emptied if at most this share of it is in use, or if it is one of many small ones. */
const USED_SHARE_MIN = 0.4;
/** A larger pack stays: its entry adds about a thousandth of its size to a checkpoint, while emptying it wakes all its sleepers. */
const SMALL_PACK_BYTES = 64 * 1024;
const SMALL_PACKS_MAX = 64;
/** Finding a pack's sleepers takes a scan of the index. So the garbage must exceed the size of the index, and this size. */
const GARBAGE_BYTES_MIN = 1024 * 1024;

export interface UpkeepPorts extends BlobPorts {
  readonly images: ActorImages;
  readonly identity: PackIdentity;
  readonly slot: RewriteSlot;
  readonly intervalMs: number;
}

export class SleepUpkeep {
  readonly background: BackgroundWakes;
  readonly rewriter: IndexRewriter;
  readonly expiry: Expiry;
  /** Numbers of the packs that must be emptied. No actor falls asleep with its snapshot in one of them. */
  readonly condemned = new Set<number>();
  /** False if time alone can't make the awake actors worth a batch. */
  mayFindSleepers = true;
  readonly #host: PartitionProcessor;
  readonly #ports: UpkeepPorts & RunPorts;
  /** Value of `counters.grownBytes` when actors were last chosen. */
  #grownBefore = 0;
  /** Estimated memory of the awake actors, without `grownBytes`. */
  #keptBytes = 0;
  /** Time on the agents' clock at which actors were last chosen for a checkpoint. */
  #chosenAtMs = 0;
  #scarceSpacingMs = SCARCE_SPACING_MS;
  /** Number of small packs that emptying them has left. Undefined while that is in progress. */
  #smallPacksLeft: number | undefined = 0;
  #batch: SleepBatch | undefined;

  constructor(host: PartitionProcessor, ports: UpkeepPorts) {
    const { state, clock, waker } = host;
    const { index } = state.sleepers;
    const damaged = (damage: Unreadable): void => host.ports.damaged(undefined, damage);
    this.#host = host;
    this.#ports = { ...ports, index, packs: state.images };
    const mayWake = (): boolean =>
      this.grownBytes <= 2 * this.#bytesMax && !host.frames.isQuiescing;
    this.expiry = new Expiry(host, { damaged, mayWake });
    this.background = new BackgroundWakes(host, {
      ...ports,
      damaged,
      aheadMs: wakeAheadMs(ports.intervalMs),
      condemned: this.condemned,
      mayWake,
    });
    this.rewriter = new IndexRewriter({
      ...this.#ports,
      damaged,
      readings: waker.readings,
      nowMs: () => clock.elapsedMs(),
      isRunAdded: () => this.#batch !== undefined,
      sleepers: () => state.sleepers.count,
      agents: () =>
        new Map(
          state.agents
            .values()
            .flatMap(({ sleepers, name }) => (sleepers ? [[sleepers.number, name] as const] : [])),
        ),
    });
    host.onChange = (agent) => {
      this.background.review(agent);
      this.rewriter.review();
      this.expiry.review();
    };
  }

  get hasWork(): boolean {
    return this.background.hasWork || this.rewriter.hasWork || this.expiry.hasWork;
  }

  get tickInMs(): number {
    return Math.min(this.background.tickInMs, this.expiry.tickInMs);
  }

  /** Called in each round of the worker's loop while the partition is open. */
  step(): void {
    this.background.step();
    this.rewriter.step();
    this.expiry.step();
  }

  /** The partition's share of `limits.awakeActorBytesMax`. */
  get #bytesMax(): number {
    const { ports, state } = this.#host;
    const bytes = ports.limits.awakeActorBytesMax / state.partitions;
    return ports.isMemoryScarce() ? bytes * SCARCE_SHARE : bytes;
  }

  get #isEnabled(): boolean {
    return supports(this.#host.state.clusterVersion, "sleepers");
  }

  /** Growth of the awake actors' memory since a checkpoint last chose sleepers. */
  get grownBytes(): number {
    return this.#host.state.counters.grownBytes - this.#grownBefore;
  }

  /** Estimated memory of the awake actors, without their live instances. */
  get awakeBytes(): number {
    return Math.max(0, this.#keptBytes + this.grownBytes);
  }

  /** Whether the awake actors need a checkpoint, so that some can sleep. It also bounds the memory of a recovery, which puts none to sleep. */
  get isPressing(): boolean {
    if (!this.#isEnabled) return false;
    if (this.grownBytes > this.#bytesMax) return true;
    // A node that refuses messages for lack of memory has no growth.
    const { ports, clock } = this.#host;
    if (!ports.isMemoryScarce() || this.awakeBytes <= this.#bytesMax) return false;
    return clock.nowMs() >= this.#chosenAtMs + this.#scarceSpacingMs;
  }

  /** Whether a checkpoint of an unchanged partition would put actors to sleep. */
  findsSleepers(): boolean {
    return this.#choose().length > 0;
  }

  /** Called by a checkpoint when its snapshots are durable. Returns the job that stores pages of mail, if there are any. `garbage` has the packs to empty. */
  storePages(isLogFull: boolean, garbage: ReadonlySet<number>): Job | undefined {
    const { state, waker } = this.#host;
    if (isLogFull || !this.#isEnabled) return undefined;
    const pageBytes = Math.min(PAGE_BYTES_MAX, this.#bytesMax * PAGE_SHARE);
    let movedBytes = 0;
    const mustMove = ({ pack, length }: MailPage): boolean =>
      garbage.has(pack) && (movedBytes += length) - length < MOVED_BYTES_MAX;
    const plans = [...state.actors].flatMap((actor) => {
      if (actor.inbox.length === 0) return [];
      const added = fullPagesOf(actor, pageBytes);
      const moved = actor.inbox.pages.filter(mustMove);
      return added.length + moved.length > 0 ? { actor, added, moved } : [];
    });
    if (plans.length === 0) return undefined;
    return new Job(storePages(this.#host, this.#ports, plans), waker.readings);
  }

  /** Called by a checkpoint when its pages are stored. Returns the job that stores the records of new sleepers, if there are any. */
  begin(isLogFull: boolean): Job | undefined {
    const { state, waker, clock } = this.#host;
    // A full log needs its checkpoint at once, and the disk may have no space for more.
    const actors = isLogFull ? [] : this.#choose();
    this.#keptBytes = this.awakeBytes;
    this.#grownBefore = state.counters.grownBytes;
    this.#chosenAtMs = clock.nowMs();
    const hasDeleted = state.sleepers.index.deleted.size >= DELETED_KEYS_MAX && !isLogFull;
    if ((actors.length === 0 && !hasDeleted) || this.rewriter.isErasing) return undefined;
    const maySleep = (actor: Actor): boolean => this.#maySleep(actor);
    this.#batch = new SleepBatch(this.#host, { ...this.#ports, maySleep }, actors);
    return new Job(this.#batch.store(), waker.readings);
  }

  /** Called just before a checkpoint captures the state. */
  commit(): void {
    const freedBytes = this.#batch?.commit() ?? 0;
    this.#keptBytes -= freedBytes;
    const isFutile = freedBytes === 0 && this.#host.ports.isMemoryScarce();
    const doubledMs = Math.min(2 * this.#scarceSpacingMs, SCARCE_SPACING_MS_MAX);
    this.#scarceSpacingMs = isFutile ? doubledMs : SCARCE_SPACING_MS;
    this.#host.ports.executor.dropped(freedBytes);
    this.#batch = undefined;
    for (const { sleepers } of this.#host.state.agents.values()) sleepers?.prune();
    this.rewriter.hasChanged = false;
    this.background.review();
  }

  #choose(): Actor[] {
    const { state, clock } = this.#host;
    this.mayFindSleepers = false;
    if (!this.#isEnabled) return [];
    let [memoryBytes, storedBytes] = [0, 0];
    const sized = Array.from(state.actors, (actor) => ({ actor, bytes: dataBytesOf(actor) }));
    for (const { actor, bytes } of sized) {
      if (actor.agent.isEphemeral) continue;
      memoryBytes += ACTOR_BYTES + bytes;
      storedBytes += STORED_ACTOR_BYTES + bytes;
    }
    this.#keptBytes = memoryBytes - this.grownBytes;
    const isShort = memoryBytes > this.#bytesMax / 2;
    this.mayFindSleepers = isShort ? storedBytes > 0 : storedBytes >= BATCH_BYTES_MIN;
    const idleUntilMs = clock.nowMs() - this.#ports.intervalMs;
    const chosen = sized.filter(({ actor, bytes }) => {
      if (bytes > DATA_BYTES_MAX) return false;
      const isIdle = actor.activeMs <= idleUntilMs;
      if (actor.live === undefined) return (isIdle || isShort) && this.#maySleep(actor);
      const isUnused = isIdle || (isShort && actor.activeMs < this.#chosenAtMs);
      return isUnused && bytes >= HEAVY_BYTES && this.#maySleep(actor);
    });
    const chosenBytes = sum(chosen.map(({ bytes }) => STORED_ACTOR_BYTES + bytes));
    return isShort || chosenBytes >= BATCH_BYTES_MIN ? chosen.map(({ actor }) => actor) : [];
  }

  #maySleep(actor: Actor): boolean {
    const isCondemned = ({ image }: Actor): boolean =>
      image !== undefined && this.condemned.has(image.ref.pack.number);
    if (isCondemned(actor) || (actor.restorePoint && isCondemned(actor.restorePoint.saved)))
      return false;
    if (actor.inbox.pages.some(({ pack }) => this.condemned.has(pack))) return false;
    return maySleep(this.#host, actor, this.#ports.intervalMs);
  }

  condemn(packs: Iterable<number>): void {
    for (const number of packs) this.condemned.add(number);
    this.background.review();
  }

  /** Called when a checkpoint is durable, with the bytes in use in each of its packs. Chooses the packs whose sleepers are moved. */
  reviewPacks(used: ReadonlyMap<Pack, number>): void {
    const { state } = this.#host;
    for (const number of this.condemned)
      if (!state.images.has(number)) this.condemned.delete(number);
    const ofSleepers = sleeperPacksOf(state);
    const packs = [...used].filter(
      ([pack]) => ofSleepers.has(pack.number) && !this.condemned.has(pack.number),
    );
    const sparse = packs.filter(([{ length }, bytes]) => bytes <= length * USED_SHARE_MIN);
    const small = packs.filter(([{ length }]) => length < SMALL_PACK_BYTES);
    const indexBytes = sum(state.sleepers.index.parts.map(({ pack }) => pack.length));
    const garbageBytes = sum(sparse.map(([{ length }, bytes]) => length - bytes));
    if (garbageBytes >= Math.max(indexBytes, GARBAGE_BYTES_MIN))
      this.condemn(sparse.map(([pack]) => pack.number));
    // With little memory, emptying packs makes many small ones itself.
    if (this.condemned.size === 0) this.#smallPacksLeft ??= small.length;
    const smallMax =
      SMALL_PACKS_MAX + indexBytes / SMALL_PACK_BYTES + 2 * (this.#smallPacksLeft ?? Infinity);
    if (small.length < smallMax) return;
    this.#smallPacksLeft = undefined;
    this.condemn(small.map(([pack]) => pack.number));
  }
}
