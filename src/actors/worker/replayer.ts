/**
 * Rebuilds the memory of actors: loads an actor's newest snapshot (`image`), and runs the later turns again. Replayed turns need no time
 * limit, because they use exactly the fuel of the original turns.
 */
import type { FrameRange } from "../../storage/index.ts";
import { Queue } from "../../base/collections/queue.ts";
import type { Actor, ActorImage, LiveMemory } from "../partition/state/actor.ts";
import { decodeActorImage } from "../partition/checkpoint/actor-image.ts";
import { endQuarantinedReplay } from "../partition/checkpoint/quarantined-images.ts";
import { logPosition, sequenceOf } from "../partition/state/turn-index.ts";
import { HostFailure, orHostFailure } from "../partition/turns/host-failures.ts";
import { EntryReplay, nextChunk } from "./entry-replay.ts";
import { ReplayQueue, type ReplayedPartition, type ReplayJob } from "./replay-queue.ts";
import { type FrameSpan, ReplayFrames } from "./replay-frames.ts";
import type {
  ReplayResult,
  TurnExecutor,
  ReplayBase,
  WhenLoaded,
} from "../partition/turns/turn-batch.ts";
import type { LiveInstanceBounds } from "../wasm/live-instances.ts";

/** Time after which one call of `step` replays no further turn, so that the worker's other work can run. */
const STEP_MS = 10;
/** Maximum number of actors that are replayed at the same time. */
const CONCURRENT_ACTORS_MAX = 64;
/** Initial estimate of an actor's memory size. It limits the number of concurrent replays, because an actor can't be unloaded during its replay. */
const ACTOR_BYTES = 16 * 1024 * 1024;
/**
 * A replayed actor counts against the limit of concurrent replays until its next turn runs, but at most for this time. Without this cap,
 * turns that wait for a slow disk, or for another actor's replay, would block all replays.
 */
const TURN_WAIT_MS_MAX = 2000;
/** Weight of the newest actor in the moving average `actorBytes`. */
const ESTIMATE_WEIGHT = 0.25;
const OK: ReplayResult = { kind: "ok" };

export interface ReplayPorts {
  read(partition: number, ranges: readonly FrameRange[], done: (pieces: Buffer[]) => void): void;
  readonly executor: TurnExecutor;
  monotonicMs(): number;
  /** Called when `step` has something to do. */
  wake(): void;
  /** Called when the replay of an actor has succeeded or failed. The partition may then have turns to run. */
  finished(tookMs: number): void;
}

interface RunningJob extends ReplayJob {
  readonly startMs: number;
  readonly entries: EntryReplay;
}

interface Restored {
  readonly actor: Actor;
  readonly atMs: number;
}

/** Some turns of an actor, read from the log. */
interface Chunk {
  readonly job: RunningJob;
  /** The actor's live memory after the previous turn. If `actor.live` differs when the chunk runs, the actor was reset or unloaded meanwhile. */
  live: LiveMemory | undefined;
  /** Numbers of all turns to replay. `to` is the index of the first turn after this chunk. */
  readonly numbers: Float64Array;
  readonly to: number;
  /**
   * Two buffers for each turn: its log entry, and the message that it handled. The first pairs may instead belong to an upgrade: one of
   * its log entries, and a part of the exported state.
   */
  readonly pieces: readonly Buffer[];
  /** Log positions of `pieces`. */
  readonly ranges: readonly FrameRange[];
  /** Index in `pieces` of the next log entry to run. */
  at: number;
}

export class Replayer {
  readonly frames: ReplayFrames;
  private readonly ports: ReplayPorts;
  private readonly queue: ReplayQueue;
  private readonly chunks = new Queue<Chunk>();
  private running = 0;
  /** Replayed actors whose next turn has not run yet, oldest first. Their memory can't be freed until it has run. */
  private readonly restored = new Queue<Restored>();
  /** Replays that have ended because code is missing. They count against no limit, so that they delay no other actor. */
  private readonly awaitingCode = new Map<Actor, ReplayJob>();
  private actorBytes = ACTOR_BYTES;
  private isStarting = false;

  /** `frameBytesMax` is the maximum size of the log frames that are kept in memory. */
  constructor(ports: ReplayPorts, liveInstances: LiveInstanceBounds, frameBytesMax: number) {
    this.ports = ports;
    this.frames = new ReplayFrames(frameBytesMax);
    const { actorsMax, bytesMax } = liveInstances;
    // Counts each actor twice, because its snapshot is also in memory while it is restored.
    const fitting = (): number =>
      Math.max(1, Math.min(actorsMax, bytesMax / (2 * this.actorBytes))) - this.countRestored();
    const more = (): void => this.startMore();
    this.queue = new ReplayQueue({ ...ports, more }, this.frames, fitting);
  }

  /** Counts the actors that were replayed less than TURN_WAIT_MS_MAX ago and whose next turn has not run yet. */
  private countRestored(): number {
    const { restored } = this;
    const sinceMs = this.ports.monotonicMs() - TURN_WAIT_MS_MAX;
    for (let one = restored.peek(); one !== undefined; one = restored.peek()) {
      if (one.actor.phase.kind === "ready" && one.atMs > sinceMs) break;
      restored.shift();
    }
    return restored.length;
  }

  request(job: ReplayJob): void {
    this.queue.call(job);
    this.startMore();
  }

  /** Replays actors of a partition in the background, before messages arrive for them. */
  addBackground({ processor, images }: ReplayedPartition, actors: readonly Actor[]): void {
    const jobs = actors.map((actor) => ({ processor, images, actor }));
    this.queue.addBackground(processor, jobs);
    this.startMore();
  }

  get hasWork(): boolean {
    return this.chunks.length > 0;
  }

  /** Ends the replays of a partition. Called when the partition is closed and all its actors are idle. */
  close(partition: number): void {
    this.queue.close(partition);
    for (const [actor, { processor }] of this.awaitingCode)
      if (processor.id === partition) this.awaitingCode.delete(actor);
    this.startMore();
  }

  /** Whether a partition still has replays that wait or run. A closing partition keeps its memory until they have ended. */
  isUsing(partition: number): boolean {
    return this.queue.isUsing(partition);
  }

  private startMore(): void {
    // A job that ends synchronously calls this method again from within the loop below. That loop then starts the next job.
    if (this.isStarting) return;
    this.isStarting = true;
    while (this.running < CONCURRENT_ACTORS_MAX) {
      const parked = this.queue.nextParked();
      const job = parked === undefined ? this.queue.next() : undefined;
      if (parked === undefined && job === undefined) break;
      this.running++;
      parked?.goOn();
      if (job === undefined) continue;
      const entries = new EntryReplay(this.ports.executor, job.actor, job.processor.state.idPrefix);
      this.start({ ...job, startMs: this.ports.monotonicMs(), entries });
    }
    this.isStarting = false;
  }

  private start(job: RunningJob): void {
    const { actor, images } = job;
    this.awaitingCode.delete(actor);
    const image = actor.newestImage;
    // The entries that a revert adds can't be read from the log until they are durable. If any isn't yet, ends the job; the partition requests a new one.
    const isDurable = actor.turns.lastSequence <= job.processor.frames.committedFrameNo;
    if (!actor.isReplaying || !isDurable) this.finish(job, OK);
    else if (image === undefined) this.replay(job, undefined, actor.turns.numbers());
    else {
      images.read(image.ref, (bytes) => {
        // Starts again if, during the read, the snapshot was moved to another blob, or the actor was reset, restored or removed.
        if (actor.newestImage !== image || !actor.isReplaying) {
          this.start(job);
          return;
        }
        const base = bytes === undefined ? undefined : decodeActorImage(bytes);
        if (base === undefined) this.finish(job, damaged(image));
        else this.replay(job, base, actor.turns.numbers(image.newestTurn));
      });
    }
  }

  private replay(job: RunningJob, base: ReplayBase | undefined, numbers: Float64Array): void {
    const { actor, processor } = job;
    const result = this.attempt(job, () => {
      this.ports.executor.startReplay(actor, processor.state.idPrefix, base);
      return OK;
    });
    if (result.kind === "ok") this.readChunk(job, numbers, 0);
    else this.finish(job, result);
  }

  private attempt({ actor }: RunningJob, work: () => ReplayResult): ReplayResult {
    const result = orHostFailure(work);
    if (!(result instanceof HostFailure)) return result;
    this.ports.executor.drop(actor);
    return { kind: "postponed", reason: result.reason, whenLoaded: result.whenLoaded };
  }

  /** Reads the next turns, from index `from` of `numbers` on. If the first is in a later window of cached frames, waits until that window is loaded. */
  private readChunk(job: RunningJob, numbers: Float64Array, from: number): void {
    const { actor, processor } = job;
    if (from === numbers.length) {
      this.finish(job, OK);
      return;
    }
    const { live } = actor;
    const turn = actor.turns.turn(numbers[from]!);
    const goOn = (): void => {
      if (this.isAsBefore({ job, live, numbers })) this.readChunk(job, numbers, from);
    };
    if (this.queue.tryPark(job, { turn, goOn })) {
      this.running--;
      this.startMore();
      return;
    }
    const window = this.frames.loaded(processor.id);
    const { ranges, to } = nextChunk(actor.turns, numbers, from, ({ turn, message }) =>
      sideOf(sequenceOf(turn), sequenceOf(message), window),
    );
    const add = (pieces: Buffer[]): void => {
      this.chunks.push({ job, live, numbers, to, pieces, ranges, at: 0 });
      this.ports.wake();
    };
    const pieces = this.frames.read(processor.id, ranges);
    if (pieces === undefined) this.ports.read(processor.id, ranges, add);
    else add(pieces);
  }

  /**
   * Runs turns that have been read, for a bounded time. An actor whose turns need more time continues after the other
   * actors.
   */
  step(): void {
    this.queue.review();
    if (this.restored.length > 0) this.startMore();
    const endMs = this.ports.monotonicMs() + STEP_MS;
    do {
      const chunk = this.chunks.shift();
      if (chunk === undefined) return;
      if (this.isAsBefore(chunk)) this.run(chunk, endMs);
    } while (this.ports.monotonicMs() < endMs);
  }

  private run(chunk: Chunk, endMs: number): void {
    const { job, pieces, numbers, to } = chunk;
    while (chunk.at < pieces.length) {
      const { sequence, offset } = chunk.ranges[chunk.at]!;
      const position = logPosition(sequence, offset);
      const result = this.attempt(job, () =>
        job.entries.run(position, pieces[chunk.at]!, pieces[chunk.at + 1]!),
      );
      if (result.kind !== "ok") {
        this.finish(job, result);
        return;
      }
      if (result.effects !== undefined) job.processor.mail.http.completeRequests(result.effects);
      job.processor.turnsReplayed++;
      chunk.at += 2;
      if (chunk.at < pieces.length && this.ports.monotonicMs() >= endMs) {
        chunk.live = job.actor.live;
        this.chunks.push(chunk);
        return;
      }
    }
    this.readChunk(job, numbers, to);
  }

  /** Returns false if the actor was quarantined, reset or removed meanwhile. The rebuilt memory is then dropped, and the job restarts. */
  private isAsBefore({ job, live, numbers }: Pick<Chunk, "job" | "live" | "numbers">): boolean {
    const { actor } = job;
    // Detects a reset by the number of the newest turn. Turn numbers are never reused, so after a reset the newest number can't match by chance.
    const isLast = actor.hasMemory && actor.turns.newest === numbers.at(-1);
    if (actor.isReplaying && actor.live === live && isLast) return true;
    if (actor.live === live) this.ports.executor.drop(actor);
    this.start(job);
    return false;
  }

  private finish(job: RunningJob, result: ReplayResult): void {
    this.running--;
    const { memoryBytes } = job.actor.live ?? { memoryBytes: this.actorBytes };
    this.actorBytes += ESTIMATE_WEIGHT * (memoryBytes - this.actorBytes);
    this.queue.done(job);
    this.ports.executor.finishReplay(job.actor);
    if (result.kind === "postponed" && result.whenLoaded !== undefined) {
      this.awaitCode(job, result.whenLoaded);
      this.startMore();
      return;
    }
    this.report(job, result);
    const atMs = this.ports.monotonicMs();
    if (job.actor.phase.kind === "ready") this.restored.push({ actor: job.actor, atMs });
    this.startMore();
    this.ports.finished(atMs - job.startMs);
  }

  private report(job: ReplayJob, result: ReplayResult): void {
    endQuarantinedReplay(job, result, this.ports.executor);
    job.processor.replayed(job.actor, result);
  }

  /** Keeps the actor waiting, without memory, until the code has arrived. Its replay then begins again. */
  private awaitCode(job: ReplayJob, whenLoaded: WhenLoaded): void {
    const { actor } = job;
    this.awaitingCode.set(actor, job);
    whenLoaded((reason) => {
      // If another replay of the actor has begun, a report would let turns run on its incomplete memory.
      if (this.awaitingCode.get(actor) !== job) return;
      this.awaitingCode.delete(actor);
      this.report(job, reason === undefined ? OK : { kind: "postponed", reason });
      // The partition requests a new replay only for an actor with messages. Any other dirty actor needs one for its snapshot, which lets the log be trimmed.
      const needsSnapshot = actor.isDirty && actor.phase.kind !== "ready";
      if (reason === undefined && needsSnapshot) this.addBackground(job, [actor]);
    });
  }
}

function damaged({ ref }: ActorImage): ReplayResult {
  const where = `${String(ref.length)} bytes at ${String(ref.offset)} of blob ${String(ref.pack.sha256)}`;
  return { kind: "failed", code: "SNAPSHOT_DAMAGED", reason: `its image is damaged: ${where}` };
}

/**
 * Takes the frame sequences of a turn and its message. Returns 0 if both frames are in the window of loaded frames, 1 if the turn is
 * after the window, and otherwise -1 (at least one is before the window). A message is never in a later frame than its turn.
 */
function sideOf(turn: number, message: number, { first, end }: FrameSpan): -1 | 0 | 1 {
  if (turn >= end) return 1;
  return message < first ? -1 : 0;
}
