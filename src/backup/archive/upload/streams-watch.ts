/**
 * Copies the messages waiting in NATS streams into frames of the records track, even while the archive is unreachable.
 *
 * 1. An **edition** is a series of chunks that holds each message once. Each base of the records begins a new edition,
 *    so that earlier chunks can expire.
 * 2. A copy's frame follows all its chunks. A copy that equals the previous one gets no frame.
 * 3. Each poll begins with an **observation** of the streams' last sequences. The newest observation that matches a
 *    copy tells a restore until when that copy was current.
 */
import { isDeepStrictEqual } from "node:util";
import { encodeJson, type Storage } from "../../../storage/index.ts";
import type {
  StreamsCopy,
  WaitingMessages,
  WaitingRange,
  WaitingStream,
} from "../../../actors/contract/index.ts";
import { beginCopy } from "../../streams-copy.ts";
import type { RecordChanges, StreamsObservation } from "../layout.ts";

/** Size of the pending frames at which reading pauses until a batch has taken them. */
const PENDING_BYTES_MAX = 16 * 1024 * 1024;

export interface StreamsWatchPorts {
  readonly storage: Pick<Storage, "records" | "log">;
  readonly waiting: WaitingMessages;
  readonly partitions: number;
  readonly intervalMs: number;
  readonly nowMs: () => number;
}

export interface StreamsFrame {
  readonly frame: Buffer;
  readonly isCopy: boolean;
}

type StreamsPart = Pick<RecordChanges, "edition" | "chunk" | "copy" | "observation">;

interface Edition {
  /** See `RecordChanges.edition`. */
  readonly id: number;
  /** The range of each stream that the chunks cover. */
  readonly copied: Map<WaitingStream, Pick<WaitingRange, "created" | "first" | "last" | "deleted">>;
}

export class StreamsWatch {
  pending: readonly StreamsFrame[] = [];
  /** Frame of the newest archived copy of the streams. Each base includes it, to show that its writer makes copies. */
  archived = frameOf({ edition: 0 });
  /** Whether the last `poll` both began and completed a copy of the streams. */
  isCurrent = false;
  /** The newest observation that matches the last complete copy of the streams, by this writer or the previous one. */
  observation: StreamsObservation | undefined;
  #lastObserved: StreamsObservation | undefined;
  readonly #ports: StreamsWatchPorts;
  readonly #hurry = new AbortController();
  #isClosed = false;
  #edition: Edition = { id: 0, copied: new Map() };
  /** An unfinished copy of the streams, which the next `poll` continues. */
  #begun: StreamsCopy | undefined;
  #newest: unknown;
  #pendingBytes = 0;

  constructor(ports: StreamsWatchPorts) {
    this.#ports = ports;
    this.renew();
  }

  /** Whether copying is paused until a batch takes the pending frames. */
  get isBehind(): boolean {
    return this.#begun !== undefined || this.#pendingBytes >= PENDING_BYTES_MAX;
  }

  /** Calls must not overlap. */
  async poll(): Promise<void> {
    const { storage, waiting } = this.#ports;
    const { signal } = this.#hurry;
    this.isCurrent = false;
    try {
      const next = await beginCopy(storage.records, waiting);
      this.#lastObserved = { begunMs: next.begunMs, lastSequences: next.lastSequences };
      this.#advance(this.observation);
      if (this.#pendingBytes >= PENDING_BYTES_MAX) return;
      const begun = this.#begun;
      this.#begun = undefined;
      await this.#copy(begun ?? (await next.withRanges(signal)));
      this.isCurrent = begun === undefined && !this.isBehind;
    } catch (error) {
      if (!this.#isClosed) throw error;
    }
  }

  /** Adopts the previous writer's last observation, unless this node has its own. Called after reading the archive. */
  inherit(observation: StreamsObservation | undefined): void {
    this.#advance(this.observation ?? observation);
  }

  /** Called when the archive has these frames, which are the first of `pending`. */
  stored(frames: readonly StreamsFrame[]): void {
    this.pending = this.pending.slice(frames.length);
    for (const { frame, isCopy } of frames) {
      this.#pendingBytes -= frame.length;
      if (isCopy) this.archived = frame;
    }
  }

  /** Begins an edition. `baseMs` is the time in the name of the base after which its chunks are uploaded. */
  renew(baseMs = this.#ports.nowMs()): void {
    this.#edition = { id: Math.max(this.#edition.id + 1, baseMs), copied: new Map() };
  }

  /** Called when the node stops. Later copies don't wait for in-flight messages, which no partition would accept. */
  hurry(): void {
    this.#hurry.abort();
  }

  close(): void {
    this.#isClosed = true;
  }

  async #copy(copy: StreamsCopy): Promise<void> {
    const { storage, waiting, partitions, intervalMs, nowMs } = this.#ports;
    if (!copy.ranges.every((range) => this.#continues(range))) this.renew();
    const { id, copied } = this.#edition;
    for (const range of copy.ranges) {
      const first = Math.max(range.first, (copied.get(range.stream)?.last ?? 0) + 1);
      for await (const chunk of waiting.read({ ...range, first })) {
        copied.set(range.stream, { ...range, last: chunk.last });
        this.#add({ edition: id, chunk });
        if (this.#isClosed) return;
        if (this.#pendingBytes < PENDING_BYTES_MAX) continue;
        this.#begun = copy;
        return;
      }
    }
    const edition = copy.ranges.length > 0 ? id : 0;
    const content = [edition, copy.lastSequences, copy.cursors, copy.ranges];
    if (!isDeepStrictEqual(this.#newest, content)) {
      const all = Array.from({ length: partitions }, (_, each) => storage.log.lastSequence(each));
      const ends = await Promise.all(all);
      this.#add({
        edition,
        copy: { ...copy, ends, intervalMs, atMs: nowMs() },
        observation: this.observation,
      });
      this.#newest = content;
    }
    this.#advance({ begunMs: copy.begunMs, lastSequences: copy.lastSequences });
  }

  #advance(ofCopy: StreamsObservation | undefined): void {
    const isUnchanged = this.#lastObserved?.lastSequences === ofCopy?.lastSequences;
    this.observation = isUnchanged ? this.#lastObserved : ofCopy;
  }

  /** Whether the edition's chunks are still valid: the stream was not replaced, and no message was lost or erased. */
  #continues({ stream, created, first, last, deleted }: WaitingRange): boolean {
    const known = this.#edition.copied.get(stream);
    if (known === undefined) return true;
    const isSame = created === known.created && deleted <= known.deleted;
    return isSame && first >= known.first && last >= known.last;
  }

  #add(part: StreamsPart): void {
    const frame = frameOf(part);
    this.pending = [...this.pending, { frame, isCopy: part.copy !== undefined }];
    this.#pendingBytes += frame.length;
  }
}

export function frameOf(part: StreamsPart): Buffer {
  return encodeJson({ afterMs: 0, values: [], ...part } satisfies RecordChanges);
}
