/**
 * Lists the frames at which a restore could end a partition's log. It runs the real recovery from a checkpoint over these frames, which
 * proves that a node can start from each of them.
 */
import { asBuffer } from "../../base/bytes.ts";
import { CaxtonError, ERRORS } from "../../base/errors.ts";
import { FRAME_FLAG_EPOCH, type FrameHeader } from "../../storage/frame-codec.ts";
import {
  checkpointOf,
  IGNORED_ENTRIES,
  namesRevision,
  visitEntries,
} from "../../storage/frame-entries.ts";
import type { AgentRecord, FlagOverrides } from "../../actors/agent/index.ts";
import { readLog } from "../../actors/log/index.ts";
import { PartitionRecovery, type PartitionState } from "../../actors/partition/index.ts";
import {
  type CursorPorts,
  type HistoryStart,
  revisionsIn,
  readWakes,
} from "../../history/index.ts";
import type { MessageNumbers } from "./consistent-cut.ts";

/** The part of an agent's record that one partition has logged. */
export interface LoggedAgent extends Pick<AgentRecord, "revision" | "canary"> {
  readonly generation: number;
  readonly suspended: string | undefined;
  readonly flags: FlagOverrides | undefined;
}

/** The data outside its log that a partition depends on. */
export interface Dependencies {
  readonly agents: ReadonlyMap<string, LoggedAgent>;
  readonly namespaceGeneration: number;
  readonly revisions: readonly number[];
  readonly packs: readonly string[];
}

export interface PossibleEnd extends MessageNumbers {
  readonly frameNo: number;
  /** Time at which the frame was sealed. */
  readonly wallMs: number;
  /** Total size of the frames that a restore up to this frame would copy. */
  readonly logBytes: number;
  readonly dependencies: Dependencies;
}

export interface PartitionEnds {
  readonly start: HistoryStart;
  readonly logFloor: number;
  /** Number of the frame that references the checkpoint of `start`. 0 for the empty state. */
  readonly checkpointFrameNo: number;
  /** Revisions of the turns before the checkpoint. Replays may need those that still exist. */
  readonly earlierRevisions: ReadonlySet<number>;
  /** One item for each consecutive frame. Empty if the checkpoint is unusable. */
  readonly ends: readonly PossibleEnd[];
  /** Whether the source has more frames that could be read. */
  readonly hasMore: boolean;
  readonly damage: CaxtonError | undefined;
}

export interface EndsRequest extends CursorPorts {
  /** Called with each frame, before it is applied. */
  readonly visit?: (frame: Buffer, header: FrameHeader) => void;
  readonly lastFrameNo?: number;
  /** The list of possible ends begins with the last frame sealed at or before this time. Omitting earlier frames saves memory. */
  readonly fromMs: number;
  /** The reading stops at the first frame after this time. */
  readonly untilMs: number;
}

/** Whether an error means that stored data is missing or corrupt, so that a retry would fail too. */
export function isDamage(error: unknown): error is CaxtonError {
  if (!(error instanceof CaxtonError)) return false;
  return ERRORS[error.code].grpc === "DATA_LOSS" || error.code === "HISTORY_UNAVAILABLE";
}

export function undefinedIfDamaged(error: unknown): undefined {
  if (!isDamage(error)) throw error;
  return undefined;
}

export function missing(what: string): CaxtonError {
  return new CaxtonError("STORAGE_CORRUPT", `${what} is missing.`);
}

/**
 * Returns the frames at which a restore could end the partition's log, and the partition's state after the last frame that was read.
 * That state is large, so callers hold only one at a time.
 */
export async function readEnds(
  request: EndsRequest,
  partition: number,
  start: HistoryStart,
): Promise<[PartitionEnds, PartitionState]> {
  const reader = new EndsReader(request, partition, start);
  try {
    const hasMore = await reader.read();
    return reader.result(hasMore, undefined);
  } catch (error) {
    if (!isDamage(error)) throw error;
    return reader.result(false, error);
  }
}

class EndsReader {
  readonly #request: EndsRequest;
  readonly #partition: number;
  readonly #start: HistoryStart;
  readonly #earlierRevisions = new Set<number>();
  readonly #ends: PossibleEnd[] = [];
  #recovery: PartitionRecovery;
  #logFloor = 1;
  #logBytes = 0;
  #wallMs = -Infinity;
  #checkpointFrameNo: number | undefined;
  /** The frame applied last, if the log could end there and `#ends` does not have it yet. */
  #unlisted: Pick<PossibleEnd, "frameNo" | "wallMs" | "logBytes"> | undefined;
  #dependencies: Dependencies | undefined;

  constructor(request: EndsRequest, partition: number, start: HistoryStart) {
    this.#request = request;
    this.#partition = partition;
    this.#start = start;
    this.#recovery = this.#newRecovery();
  }

  /** Returns true if reading stopped before the source's last frame. A gap counts as the end of the frames. */
  async read(): Promise<boolean> {
    await this.#begin();
    const { source, fromMs, untilMs, lastFrameNo = Infinity } = this.#request;
    const range = { partition: this.#partition, from: this.#logFloor, to: Infinity };
    for await (const record of readLog(source.log, range)) {
      if (record.isGap) break;
      const { frame, header, isValid } = record;
      this.#request.visit?.(frame, header);
      this.#logBytes += frame.length;
      if (record.sequence <= this.#start.stateFrameNo) {
        const turn = ({ revision }: { revision: number }): void =>
          void this.#earlierRevisions.add(revision);
        visitEntries(frame, header, { ...IGNORED_ENTRIES, turn, upgrade: turn });
        continue;
      }
      // Ignores the time of a superseded frame: it changes nothing, and may be older than the frames before it.
      if (isValid) this.#wallMs = sealedMs(header, this.#recovery.state.time.lastNowMs);
      if (this.#wallMs > fromMs || this.#ends.length > 0) this.#listNewest();
      await this.#apply(record.sequence, frame);
      if (record.sequence === lastFrameNo) return true;
      if (this.#wallMs > untilMs && this.#checkpointFrameNo !== undefined) return true;
    }
    if (this.#checkpointFrameNo !== undefined) return false;
    throw missing(`A frame from ${this.#logFloor} on in partition ${this.#partition}`);
  }

  result(hasMore: boolean, damage: CaxtonError | undefined): [PartitionEnds, PartitionState] {
    this.#listNewest();
    const log = {
      start: this.#start,
      logFloor: this.#logFloor,
      checkpointFrameNo: this.#checkpointFrameNo ?? 0,
      earlierRevisions: this.#earlierRevisions,
      ends: this.#ends,
      hasMore,
      damage,
    };
    return [log, this.#recovery.state];
  }

  #newRecovery(): PartitionRecovery {
    const { partitions, incarnation, code } = this.#request;
    const identity = { id: this.#partition, partitions, incarnation };
    const recovery = new PartitionRecovery(identity, code.revision);
    recovery.state.local.keepsClientIds = false;
    return recovery;
  }

  async #begin(): Promise<void> {
    const { sha256 } = this.#start;
    if (sha256 === undefined) {
      this.#checkpointFrameNo = 0;
      this.#unlisted = { frameNo: 0, wallMs: -Infinity, logBytes: 0 };
      return;
    }
    const content = await this.#request.source.blobs.get(sha256);
    if (content === undefined) throw missing(`The checkpoint ${sha256}`);
    await this.#request.code.withRevisions(() => {
      this.#recovery = this.#newRecovery();
      this.#recovery.begin(sha256, asBuffer(content));
    });
    this.#logFloor = this.#recovery.state.logFloor;
  }

  async #apply(frameNo: number, frame: Buffer): Promise<void> {
    const hasControl = namesRevision(frame);
    for (const id of hasControl ? revisionsIn(frame) : []) await this.#request.code.fetch(id);
    await readWakes(this.#request.source.blobs, this.#recovery, frame);
    this.#recovery.apply(frameNo, frame);
    if (hasControl) this.#dependencies = undefined;
    if (this.#checkpointFrameNo === undefined) {
      if (checkpointOf(frame)?.sha256 !== this.#start.sha256) return;
      this.#checkpointFrameNo = frameNo;
    }
    this.#unlisted = { frameNo, wallMs: this.#wallMs, logBytes: this.#logBytes };
  }

  #listNewest(): void {
    if (this.#unlisted === undefined) return;
    const { state } = this.#recovery;
    const numbers = (): number[] => Array<number>(state.partitions).fill(0);
    const [sent, accepted, acknowledged] = [numbers(), numbers(), numbers()];
    for (const [source, n] of state.cursors) accepted[source] = n;
    for (const [destination, { firstN, newestN }] of state.outboxes) {
      sent[destination] = newestN;
      acknowledged[destination] = firstN - 1;
    }
    const dependencies = (this.#dependencies ??= dependenciesOf(state));
    this.#ends.push({ ...this.#unlisted, sent, accepted, acknowledged, dependencies });
    this.#unlisted = undefined;
  }
}

/**
 * Returns the time at which a frame was sealed, normally `wallMs`. In a new owner's first (epoch) frame, `wallMs` is the time of the takeover, but the
 * frame may have messages from seconds later, so `timeMs` (the agents' clock) is used. If the agents' clock was ahead of the wall clock, `wallMs` is used
 * even for that frame. It may be too early, which is safe: an early time can add the frame to a restore, but never omit it.
 */
function sealedMs({ flags, wallMs, timeMs }: FrameHeader, lastNowMs: number): number {
  return (flags & FRAME_FLAG_EPOCH) !== 0 && wallMs >= lastNowMs ? timeMs : wallMs;
}

function dependenciesOf(state: PartitionState): Dependencies {
  const agents = new Map<string, LoggedAgent>();
  for (const [name, { revision, canary, generation, suspended, flags }] of state.agents) {
    agents.set(name, {
      revision: revision.id,
      ...(canary && { canary: { revision: canary.revision.id, percent: canary.percent } }),
      generation,
      suspended,
      flags: flags?.overrides,
    });
  }
  return {
    agents,
    namespaceGeneration: state.namespaceGeneration,
    revisions: state.revisions.ids,
    packs: state.images.durable.map(({ sha256 }) => sha256!),
  };
}
