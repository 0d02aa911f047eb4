/**
 * A copy of a partition's state that moves forward through the log, entry by entry. It uses the code of recovery, and runs no
 * guest code.
 */
import { asBuffer } from "../../base/bytes.ts";
import { CaxtonError, hasCode } from "../../base/errors.ts";
import { readFrameHeader } from "../../storage/frame-codec.ts";
import {
  EntryCursor,
  IGNORED_ENTRIES,
  namesRevision,
  visitEntries,
} from "../../storage/frame-entries.ts";
import { plainAddress } from "../message/address.ts";
import { decodeControl } from "../partition/control.ts";
import type { PartitionState } from "../partition/state/partition-state.ts";
import { logPosition } from "../partition/state/turn-index.ts";
import { noLongerKept, type PastCode } from "./past-code.ts";
import { PastFrames } from "./past-frames.ts";
import type { HistoryStart, PastSource } from "./source.ts";
import { type LoggedStep, StepRecovery } from "./steps.ts";

/** Number of bytes after which a cursor begins again at the next start. Only checkpoints free what a state has collected. */
const WALKED_BYTES_MAX = 64 * 1024 * 1024;

export interface CursorPorts {
  readonly source: PastSource;
  readonly code: PastCode;
  readonly partitions: number;
  readonly incarnation: number;
  /** Ends the job between two pieces of work. */
  readonly signal?: AbortSignal | undefined;
}

/** The cursor stops before the first entry that is beyond one of these. */
export interface CursorLimit {
  readonly timeMs?: number;
  readonly position?: number;
  /** Called before each entry, and at the end of each frame. */
  readonly stopsBefore?: (frame: Buffer, offset: number) => boolean;
}

export class PartitionCursor {
  readonly partition: number;
  /** Time of the frame with the newest applied entry. */
  timeMs = 0;
  frames!: PastFrames;
  /** Size of the frames since the start. */
  walkedBytes = 0;
  /** Set before `begin` to compare the digests in the log with the state. */
  onDivergence: ((reason: string) => void) | undefined;
  readonly #ports: CursorPorts;
  readonly #starts: readonly HistoryStart[];
  #recovery!: StepRecovery;
  #frameNo = 0;
  /** The entries of the frame `#frameNo`, until all are applied. */
  #entries: EntryCursor | undefined;
  /** The next frame, if a limit has kept it from being applied. */
  #ahead: Buffer | undefined;

  constructor(ports: CursorPorts, partition: number, starts: readonly HistoryStart[]) {
    this.#ports = ports;
    this.partition = partition;
    this.#starts = starts;
  }

  /** The state is another object after the cursor has passed a start. */
  get state(): PartitionState {
    return this.#recovery.state;
  }

  /** Position in the log before which all entries are applied. */
  get position(): number {
    const entries = this.#entries;
    return entries ? logPosition(this.#frameNo, entries.offset) : logPosition(this.#frameNo + 1, 0);
  }

  /** Moves to a start. Called first. */
  async begin({ sha256, stateFrameNo, timeMs }: HistoryStart): Promise<void> {
    const { source, code, partitions, incarnation } = this.#ports;
    const content = sha256 === undefined ? undefined : await source.blobs.get(sha256);
    if (sha256 !== undefined && content === undefined) throw noLongerKept("A checkpoint");
    this.#recovery = await code.withRevisions(() => {
      const identity = { id: this.partition, partitions, incarnation };
      const recovery = new StepRecovery(identity, code.revision);
      recovery.state.keepsClientIds = false;
      recovery.onDivergence = this.onDivergence;
      if (sha256 !== undefined) recovery.begin(sha256, asBuffer(content!));
      return recovery;
    });
    await this.close();
    this.frames = new PastFrames(source.log, this.partition, stateFrameNo + 1);
    this.timeMs = timeMs;
    this.#frameNo = stateFrameNo;
    this.walkedBytes = 0;
    this.#entries = this.#ahead = undefined;
  }

  /**
   * Applies entries up to one that concerns the actor `watched` and that `isWanted` accepts, and returns it. Returns undefined
   * at the limit, or at the end of the log.
   */
  async advance(
    limit: CursorLimit,
    watched?: string,
    isWanted: (step: LoggedStep) => boolean = () => true,
  ): Promise<LoggedStep | undefined> {
    const { timeMs = Infinity, position = Infinity, stopsBefore } = limit;
    while (this.position < position) {
      if (this.#entries === undefined && !(await this.#beginFrame(timeMs, watched)))
        return undefined;
      const recovery = this.#recovery;
      const entries = this.#entries;
      if (entries === undefined) continue;
      recovery.watched = watched;
      const end = position - logPosition(this.#frameNo, 0);
      for (;;) {
        if (entries.offset >= end || stopsBefore?.(entries.frame, entries.offset)) return undefined;
        if (!recovery.applyNext(entries)) break;
        const { step } = recovery;
        recovery.step = undefined;
        if (step !== undefined && isWanted(step)) return step;
      }
      recovery.endFrame();
      this.#entries = undefined;
    }
    return undefined;
  }

  /** Returns false if the log has no further frame up to this time. May return true without a frame. */
  async #beginFrame(untilMs: number, watched: string | undefined): Promise<boolean> {
    this.#ports.signal?.throwIfAborted();
    if (this.walkedBytes > WALKED_BYTES_MAX) {
      const start = this.#starts.find(({ stateFrameNo }) => stateFrameNo === this.#frameNo);
      if (start !== undefined) await this.begin({ ...start, timeMs: this.timeMs });
    }
    try {
      this.#ahead ??= await this.frames.next();
    } catch (error) {
      if (watched === undefined || !hasCode(error, "HISTORY_UNAVAILABLE")) throw error;
      await this.#passGap(watched, error);
      return true;
    }
    const frame = this.#ahead;
    if (frame === undefined) return false;
    const header = readFrameHeader(frame);
    if (header.timeMs > untilMs) return false;
    if (namesRevision(frame)) for (const id of revisionsIn(frame)) await this.#ports.code.fetch(id);
    this.#ahead = undefined;
    this.walkedBytes += frame.length;
    if (!this.#recovery.beginFrame(++this.#frameNo, frame, header)) return true;
    this.#entries = new EntryCursor(frame, header);
    this.timeMs = header.timeMs;
    return true;
  }

  /** Moves to the start after missing frames. Rejects if the actor had turns in them. */
  async #passGap(address: string, missing: Error): Promise<void> {
    const start = this.#starts.find(({ stateFrameNo }) => stateFrameNo > this.#frameNo);
    if (start === undefined) throw missing;
    const turn = (): number => this.state.actorByAddress(address)?.turnsTotal ?? 0;
    const before = turn();
    await this.begin({ ...start, timeMs: this.timeMs });
    if (turn() === before) return;
    const text = `The history of ${plainAddress(address)} has a gap after turn ${before}.`;
    throw new CaxtonError("HISTORY_UNAVAILABLE", `${text} It goes on after turn ${turn()}.`);
  }

  /** Ends the scan of the log. The state and the frames stay readable. */
  async close(): Promise<void> {
    await (this.frames as PastFrames | undefined)?.close();
  }
}

export function revisionsIn(frame: Buffer): number[] {
  const ids: number[] = [];
  visitEntries(frame, readFrameHeader(frame), {
    ...IGNORED_ENTRIES,
    upgrade: ({ revision }) => ids.push(revision),
    control: (json) => {
      const control = decodeControl(json);
      if ("revision" in control && control.revision !== undefined) ids.push(control.revision);
      if (control.kind === "deploy" && control.canary) ids.push(control.canary.revision);
    },
  });
  return ids;
}
