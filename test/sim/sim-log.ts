/**
 * The simulated storage of a run, with random faults.
 *
 * Owns the appends in flight, and the state of the leader election.
 * 1. A frame that is sent again has the same bytes.
 * 2. An append with an expected sequence is written only if the expected sequence is the next one.
 * 3. Without a leader nothing is written, and the outcome of appends in flight is unknown.
 */
import { CaxtonError } from "../../src/base/errors.ts";
import type { SeededRandom } from "../../src/base/random.ts";
import { readFrameHeader } from "../../src/storage/frame-codec.ts";
import type { AppendOutcome } from "../../src/storage/index.ts";
import type { Coverage } from "./coverage.ts";
import { promise } from "./failure.ts";
import { recordsInMemory } from "../support/records-in-memory.ts";
import { SimBlobs } from "./sim-blobs.ts";
import { SimFrames } from "./sim-frames.ts";
import type { Fault, Swarm } from "./swarm.ts";
import type { Timeline } from "./timeline.ts";

/** A process that writes frames. Appends of a dead process may still be written, but they are not answered. */
export interface Writer {
  readonly alive: boolean;
  readonly bornAtMs: number;
  /** Runs the action at once, or when the pause of the process is over. Does nothing if the process has ended by then. */
  run(action: () => void): void;
  /** Whether another process has opened the partition since. */
  isSuperseded(partition: number): boolean;
}

interface Append {
  readonly writer: Writer;
  readonly partition: number;
  readonly expected: number | null;
  readonly frame: Buffer;
  readonly done: (outcome: AppendOutcome) => void;
}

const FAULT_CHANCE = 0.15;
const ELECTION_MS_MIN = 4000;
const ELECTION_MS_MAX = 9000;
/** Timeout of requests that get no answer. */
const ANSWER_WAIT_MS = 5000;
/** Maximum age of the frames that a power loss removes, if the servers sync after they acknowledge. */
const TAIL_MS_MAX = 2000;

export interface SimLogPorts {
  readonly swarm: Swarm;
  readonly timeline: Timeline;
  readonly random: SeededRandom;
  readonly coverage: Coverage;
  durable(partition: number, sequence: number, frame: Buffer): void;
}

export class SimLog {
  readonly frames: SimFrames;
  readonly blobs: SimBlobs;
  /** The records of kept history. A power loss does not change them, so they can be ahead of the log. */
  readonly records = recordsInMemory();
  private readonly ports: SimLogPorts;
  private readonly sent = new WeakMap<Writer, Map<string, Buffer>>();
  private pending = new Set<Append>();
  /** True after the first phase of a run, when there are no more faults. */
  private healed = false;
  private tailLostAtMs = -Infinity;
  private stalledUntilMs = 0;
  private leaderlessUntilMs = 0;
  /** Number of times that the servers have lost the requests in flight. */
  generation = 0;

  constructor(ports: SimLogPorts) {
    this.ports = ports;
    const { swarm, timeline, coverage } = ports;
    const nowMs = (): number => timeline.nowMs;
    this.blobs = new SimBlobs(ports.random, coverage, nowMs);
    this.frames = new SimFrames({ ...ports, partitions: swarm.partitions, nowMs });
  }

  heal(): void {
    this.healed = true;
    this.stalledUntilMs = 0;
  }

  stall(forMs: number): void {
    this.stalledUntilMs = this.ports.timeline.nowMs + forMs;
  }

  /** Starts the election of another leader. The new leader may lack frames that the old leader had not acknowledged. */
  loseLeader(): void {
    const { timeline, random, coverage } = this.ports;
    if (!this.hasLeader) return;
    const electionMs = ELECTION_MS_MIN + random.nextFloat() * (ELECTION_MS_MAX - ELECTION_MS_MIN);
    this.leaderlessUntilMs = timeline.nowMs + electionMs;
    this.frames.cutUnsynced("unacknowledged frames lost with the leader");
    coverage.hit("leader lost");
  }

  /**
   * Simulates a power loss of servers that sync late: each stream loses its newest frames. All writers must have ended
   * before.
   */
  loseTail(): void {
    const { random, timeline, swarm } = this.ports;
    const endMs = (): number => timeline.nowMs - random.nextFloat() ** 2 * TAIL_MS_MAX;
    this.pending.clear();
    this.generation++;
    this.tailLostAtMs = timeline.nowMs;
    for (let stream = 0; stream < swarm.streams; stream++) {
      const [atMs, undoesTrims] = [endMs(), random.chance(0.5)];
      for (let p = stream; p < swarm.partitions; p += swarm.streams) {
        this.frames.loseSince(p, atMs, undoesTrims);
      }
    }
    if (random.chance(0.5)) this.blobs.undoSince(endMs());
  }

  /** Reads a blob for the checks. If a power loss has taken it, the run ends like one whose node has noticed a lost tail. */
  referencedBlob(sha256: string): Buffer | undefined {
    if (this.blobs.isMissingSince(sha256, this.tailLostAtMs))
      throw new CaxtonError("STORAGE_CORRUPT", `The blob ${sha256} was lost with a tail.`);
    return this.blobs.get(sha256, "leader");
  }

  get hasLostTail(): boolean {
    return this.generation > 0;
  }

  get hasLeader(): boolean {
    return this.leaderlessMs === 0;
  }

  /** Time until there is a leader; 0 if there is one. */
  get leaderlessMs(): number {
    return Math.max(0, this.leaderlessUntilMs - this.ports.timeline.nowMs);
  }

  strikes(fault: Fault): boolean {
    const { swarm, random } = this.ports;
    return !this.healed && swarm.faults.has(fault) && random.chance(FAULT_CHANCE);
  }

  private delayMs(): number {
    const { random, swarm, timeline } = this.ports;
    const stall = Math.max(0, this.stalledUntilMs - timeline.nowMs);
    return stall + random.nextFloat() ** 2 * swarm.appendMs * 2;
  }

  append(
    writer: Writer,
    partition: number,
    expected: number | null,
    frame: Uint8Array,
    done: (outcome: AppendOutcome) => void,
  ): void {
    const copy = Buffer.from(frame);
    if (expected !== null) this.checkIdentity(writer, copy);
    const append: Append = { writer, partition, expected, frame: copy, done };
    this.pending.add(append);
    this.schedule(append);
  }

  private checkIdentity(writer: Writer, frame: Buffer): void {
    const name = nameOf(frame);
    const sent = this.sent.get(writer) ?? new Map<string, Buffer>();
    this.sent.set(writer, sent);
    const before = sent.get(name);
    sent.set(name, frame);
    if (before === undefined) return;
    this.ports.coverage.hit("append resent");
    promise(before.equals(frame), () => `frame ${name} was sent again with other bytes`);
  }

  private schedule(append: Append): void {
    const isStraggler = append.done === NOBODY;
    const leaderlessMs = isStraggler ? this.leaderlessMs : 0;
    this.ports.timeline.after(leaderlessMs + this.delayMs(), () => {
      if (!this.pending.has(append)) return;
      this.pending.delete(append);
      this.attempt(append);
    });
  }

  private attempt(append: Append): void {
    const { coverage, random } = this.ports;
    const { partition, expected } = append;
    const written = this.frames.written(partition);
    if (!this.hasLeader) {
      this.unanswered(append);
      return;
    }
    if (expected !== null && this.strikes("appendsRefused")) {
      const isStale = random.chance(0.5);
      coverage.hit(
        isStale ? "append refused with a stale sequence" : "append refused though it fitted",
      );
      const lastSequence = isStale ? random.below(written + 1) : written;
      this.tell(append, { kind: "refused", lastSequence });
      return;
    }
    if (this.strikes("appendsUnknown")) {
      const later = random.chance(0.5);
      coverage.hit(later ? "append unknown, written later" : "append unknown, not written");
      this.tell(append, { kind: "unknown", cause: "lost on the way" });
      if (later) this.straggle(append);
      return;
    }
    if (!this.add(append)) {
      const isThere = this.frames.frame(partition, (expected ?? 0) + 1)?.equals(append.frame);
      if (isThere === true) coverage.hit("append refused after it was written");
      this.tell(append, { kind: "refused", lastSequence: written });
      return;
    }
    this.acknowledge(append, written + 1);
  }

  /** Fails an append without a leader, at once or after a timeout. The next leader may still write the frame. */
  private unanswered(append: Append): void {
    const { timeline, random, coverage } = this.ports;
    coverage.hit("append without a leader");
    const waitMs = random.chance(0.5) ? 0 : Math.min(ANSWER_WAIT_MS, this.leaderlessMs);
    if (waitMs > 0 && random.chance(0.2)) this.straggle(append);
    timeline.after(waitMs, () => {
      this.tell(append, { kind: "unknown", cause: "no leader" });
    });
  }

  private straggle(append: Append): void {
    const straggler = { ...append, done: NOBODY };
    this.pending.add(straggler);
    this.schedule(straggler);
  }

  /**
   * Writes the frame. Returns false if the expected sequence is not the next one, or if the frame is a superseded epoch
   * frame.
   */
  private add({ partition, expected, frame }: Append): boolean {
    const { coverage } = this.ports;
    const { frames } = this;
    const { epoch, frameNo } = readFrameHeader(frame);
    const written = frames.written(partition);
    const newestEpoch = frames.newestEpoch(partition);
    if (expected !== null) {
      if (expected !== written) return false;
      promise(epoch === newestEpoch, () => `epoch ${epoch} was appended behind another`);
    } else if (epoch <= newestEpoch) {
      coverage.hit("epoch frame void");
      return false;
    } else if (frameNo !== written + 1) coverage.hit("epoch frame misplaced");
    frames.push(partition, frame);
    return true;
  }

  private acknowledge({ writer, partition, frame, done }: Append, sequence: number): void {
    const { timeline, coverage } = this.ports;
    timeline.after(this.delayMs(), () => {
      // The frame may have been lost since the append, together with the power or the leader.
      const isThere = this.frames.frame(partition, sequence) === frame;
      if (isThere) this.frames.syncTo(partition, sequence);
      if (!writer.alive) return;
      if (!isThere || !this.hasLeader || this.strikes("acksLost")) {
        coverage.hit("append ack lost");
        done({ kind: "unknown", cause: "no answer" });
        return;
      }
      coverage.hit("append acked");
      done({ kind: "acked", sequence });
    });
  }

  private tell({ writer, done }: Append, outcome: AppendOutcome): void {
    if (writer.alive) done(outcome);
  }

  /**
   * Ends a process. Some of its appends in flight are still written. After a power loss, frames that are not synced may
   * be lost.
   */
  writerDied(writer: Writer, withPower: boolean): void {
    const { random } = this.ports;
    for (const append of this.pending) {
      if (append.writer !== writer) continue;
      this.pending.delete(append);
      if (random.chance(0.3) && this.hasLeader) this.add(append);
    }
    if (withPower) this.frames.cutUnsynced("unsynced frames lost");
    else this.frames.syncAll();
  }
}

/** Callback of late appends, whose outcome was already reported as unknown. */
const NOBODY = (): void => undefined;

function nameOf(frame: Buffer): string {
  const { partition, epoch, frameNo } = readFrameHeader(frame);
  return `${partition}/${epoch}/${frameNo}`;
}
