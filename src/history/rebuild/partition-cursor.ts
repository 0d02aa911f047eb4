/**
 * A copy of a partition's state that advances through the log, entry by entry. It reuses the recovery code, and runs no guest code. Where
 * the log is trimmed, it reads the entries that were kept for one namespace (an excerpt).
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
import { namespaceOf, plainAddress } from "../../actors/message/index.ts";
import {
  decodeControl,
  logPosition,
  type PartitionRecovery,
  type PartitionState,
} from "../../actors/partition/index.ts";
import { ExcerptWalk } from "../excerpts/excerpt-walk.ts";
import { noLongerKept, type PastCode } from "./past-code.ts";
import { PastFrames } from "./past-frames.ts";
import { loadActors, readWakes } from "./past-sleepers.ts";
import type { HistoryStart, PastSource } from "./source.ts";
import { type LoggedStep, StepRecovery } from "./steps.ts";

/** The state takes more memory with each frame applied. After this many bytes of frames, the cursor reloads the state at the next checkpoint. */
const WALKED_BYTES_MAX = 64 * 1024 * 1024;

export interface CursorPorts {
  readonly source: PastSource;
  readonly code: PastCode;
  readonly partitions: number;
  readonly incarnation: number;
  readonly signal?: AbortSignal | undefined;
  /** By default, the state lacks the ids of clients' messages, which saves time and memory. */
  readonly keepsClientIds?: boolean;
}

/** The cursor stops before the first entry that exceeds any of these limits. */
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
  /** Used instead of `frames` where the log is trimmed, and only one namespace's entries are kept. */
  excerpt: ExcerptWalk | undefined;
  /** Total size of the frames read since the last `begin`. */
  walkedBytes = 0;
  /** If set before `begin`, the state is checked against the hashes that the partition's owner logged, and this function is called on a mismatch. */
  onDivergence: ((reason: string) => void) | undefined;
  readonly #ports: CursorPorts;
  readonly #subject: string | undefined;
  readonly #namespace: string | undefined;
  #starts: readonly HistoryStart[];
  #recovery!: StepRecovery;
  #frameNo = 0;
  /** The remaining entries of the frame `#frameNo`. Undefined once all are applied. */
  #entries: EntryCursor | undefined;
  /** The next frame, if it was read but a limit stopped the cursor before it. */
  #ahead: Buffer | undefined;

  /** `starts` are the checkpoints to load from. `subject` is an actor that the state has even while it sleeps. The starts may then include history that is kept only for its namespace. */
  constructor(
    ports: CursorPorts,
    partition: number,
    starts: readonly HistoryStart[],
    subject?: string,
  ) {
    this.#subject = subject;
    this.#namespace = subject && namespaceOf(subject);
    this.#ports = ports;
    this.partition = partition;
    this.#starts = starts;
  }

  /** The partition's state at the cursor. Don't cache it: the object may be replaced at a retained checkpoint. */
  get state(): PartitionState {
    return this.#recovery.state;
  }

  /** Position in the log before which all entries are applied. */
  get position(): number {
    if (this.excerpt !== undefined) return this.excerpt.position;
    const entries = this.#entries;
    return entries ? logPosition(this.#frameNo, entries.offset) : logPosition(this.#frameNo + 1, 0);
  }

  /** Loads a starting state, and moves the cursor there. Must be called first. */
  async begin({ sha256, stateFrameNo, timeMs, excerpt }: HistoryStart): Promise<void> {
    const [ports, id] = [this.#ports, this.partition];
    const { source, partitions, incarnation } = ports;
    const walk =
      excerpt && (await ExcerptWalk.open(excerpt, { id, partitions, incarnation }, ports));
    this.#recovery = walk?.recovery ?? (await recoveryAt(StepRecovery, ports, id, sha256));
    this.#recovery.onDivergence = this.onDivergence;
    if (this.#subject !== undefined) await this.load([this.#subject]);
    this.excerpt = walk;
    await this.close();
    this.frames = new PastFrames(source.log, this.partition, stateFrameNo + 1);
    this.timeMs = timeMs;
    this.#frameNo = stateFrameNo;
    this.walkedBytes = 0;
    this.#entries = this.#ahead = undefined;
  }

  /** Moves those of the actors that sleep into the state. */
  load(addresses: readonly string[]): Promise<void> {
    return loadActors(this.#ports.source.blobs, this.#recovery, addresses);
  }

  /** Applies entries up to the next step of the actor `watched` that passes `isWanted`, and returns that step. Returns undefined at the limit or log end. */
  async advance(
    limit: CursorLimit,
    watched?: string,
    isWanted: (step: LoggedStep) => boolean = () => true,
  ): Promise<LoggedStep | undefined> {
    const { timeMs = Infinity, position = Infinity, stopsBefore } = limit;
    while (this.position < position) {
      if (this.excerpt !== undefined) {
        const { recovery } = this.excerpt;
        recovery.watched = watched;
        if (!(await this.#stepInExcerpt(this.excerpt, timeMs, position))) return undefined;
        const { step } = recovery;
        recovery.step = undefined;
        if (step !== undefined && isWanted(step)) return step;
        continue;
      }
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

  /** Applies the excerpt's next entry, or at its end loads the next starting state. Returns false if that would pass `untilMs` or reach `position`. */
  async #stepInExcerpt(walk: ExcerptWalk, untilMs: number, position: number): Promise<boolean> {
    const { ahead, excerpt } = walk;
    if (ahead.timeMs > untilMs) return false;
    if (ahead.position >= position) {
      walk.position = position;
      return false;
    }
    this.timeMs = ahead.timeMs;
    if (!ahead.isEnd) walk.applyNext();
    else {
      this.#ports.signal?.throwIfAborted();
      const next = this.#starts.find(({ stateFrameNo }) => stateFrameNo === excerpt.lastFrameNo);
      try {
        // The starting state after this excerpt is missing from `#starts` if retention has changed the history since `#starts` was read.
        if (next === undefined) throw noLongerKept("A checkpoint");
        await this.begin({ ...next, timeMs: this.timeMs });
      } catch (error) {
        const tried = next === undefined ? [] : [next];
        if (!(await this.#followExcerpt(excerpt.lastFrameNo, error, tried))) throw error;
      }
    }
    return true;
  }

  /**
   * Called when the history after `frameNo` can't be read. Since `#starts` was listed, retention may have copied this namespace's entries
   * into an excerpt and trimmed the frames. If so, continues at the same position in that excerpt, and returns true. This is common in long
   * scans of a log that is at its size limit. An excerpt that is in `tried` is not read again.
   */
  async #followExcerpt(
    frameNo: number,
    error: unknown,
    tried: readonly HistoryStart[] = this.#starts,
  ): Promise<boolean> {
    if (this.#namespace === undefined || !hasCode(error, "HISTORY_UNAVAILABLE")) return false;
    const starts = await this.#ports.source.starts(this.partition, this.#namespace);
    const [before, now] = [tried, starts].map((some) =>
      some.find(
        ({ stateFrameNo, excerpt }) =>
          stateFrameNo <= frameNo && frameNo < (excerpt?.lastFrameNo ?? 0),
      ),
    );
    if (now === undefined || now.sha256 === before?.sha256) return false;
    this.#starts = starts;
    try {
      await this.begin(now);
    } catch (again) {
      return this.#followExcerpt(frameNo, again);
    }
    await this.advance({ position: logPosition(frameNo + 1, 0) });
    return true;
  }

  /** Begins the next frame. Returns false if there is none up to `untilMs`. May also return true without beginning one, as after skipping a gap. */
  async #beginFrame(untilMs: number, watched: string | undefined): Promise<boolean> {
    this.#ports.signal?.throwIfAborted();
    if (this.walkedBytes > WALKED_BYTES_MAX) {
      const start = this.#starts.find(({ stateFrameNo }) => stateFrameNo === this.#frameNo);
      if (start !== undefined) await this.begin({ ...start, timeMs: this.timeMs });
      if (this.excerpt !== undefined) return true;
    }
    try {
      this.#ahead ??= await this.frames.next();
    } catch (error) {
      if (await this.#followExcerpt(this.#frameNo, error)) return true;
      if (watched === undefined || !hasCode(error, "HISTORY_UNAVAILABLE")) throw error;
      await this.#passGap(watched, error);
      return true;
    }
    const frame = this.#ahead;
    if (frame === undefined) return false;
    const header = readFrameHeader(frame);
    if (header.timeMs > untilMs) return false;
    if (namesRevision(frame)) for (const id of revisionsIn(frame)) await this.#ports.code.fetch(id);
    try {
      await readWakes(this.#ports.source.blobs, this.#recovery, frame);
    } catch (error) {
      if ((await this.#beginLater(error)) || (await this.#followExcerpt(this.#frameNo, error)))
        return true;
      throw error;
    }
    this.#ahead = undefined;
    this.walkedBytes += frame.length;
    if (!this.#recovery.beginFrame(++this.#frameNo, frame, header)) return true;
    this.#entries = new EntryCursor(frame, header);
    this.timeMs = header.timeMs;
    return true;
  }

  /** Called when sleepers can't be read. Retention may have deleted the index of the cursor's start, so continues from a later one, if there is one. */
  async #beginLater(error: unknown): Promise<boolean> {
    if (!hasCode(error, "HISTORY_UNAVAILABLE") || this.onDivergence !== undefined) return false;
    const [frameNo, { timeMs }] = [this.#frameNo, this];
    const starts = await this.#ports.source.starts(this.partition, this.#namespace);
    const start = starts.findLast(
      ({ stateFrameNo, excerpt }) => stateFrameNo <= frameNo && !excerpt,
    );
    const begunAt = this.#recovery.base.checkpoint?.stateFrameNo ?? 0;
    if (start === undefined || start.stateFrameNo <= begunAt) return false;
    this.#starts = starts;
    await this.begin({ ...start, timeMs });
    await this.advance({ position: logPosition(frameNo + 1, 0) });
    return true;
  }

  /** Skips a gap in the log by loading the next retained checkpoint. Rejects if the actor had turns in the gap. */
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

export async function recoveryAt<R extends PartitionRecovery>(
  Recovery: new (...of: ConstructorParameters<typeof PartitionRecovery>) => R,
  { source, code, partitions, incarnation, keepsClientIds = false }: CursorPorts,
  id: number,
  sha256: string | undefined,
): Promise<R> {
  const content = sha256 === undefined ? undefined : await source.blobs.get(sha256);
  if (sha256 !== undefined && content === undefined) throw noLongerKept("A checkpoint");
  return code.withRevisions(() => {
    const recovery = new Recovery({ id, partitions, incarnation }, code.revision);
    recovery.state.local.keepsClientIds = keepsClientIds;
    if (sha256 !== undefined) recovery.begin(sha256, asBuffer(content!));
    return recovery;
  });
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
