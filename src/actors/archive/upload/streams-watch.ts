/**
 * Copies the messages that wait in NATS streams to frames for the records' track, also while the archive can't be reached.
 *
 * 1. The chunks of a **generation** have each message once. Each base of the records begins a new generation, so that earlier
 *    chunks can expire.
 * 2. The frame of a copy follows all its chunks. A copy that equals the one before gets no frame.
 */
import { isDeepStrictEqual } from "node:util";
import { encodeJson, type Storage } from "../../../storage/index.ts";
import type {
  StreamsCopy,
  WaitingMessages,
  WaitingRange,
  WaitingStream,
} from "../../contract/waiting-messages.ts";
import { beginCopy } from "../../history/streams-copy.ts";
import type { RecordChanges } from "../layout.ts";

/** Size of the pending frames at which reading pauses until a batch has taken them. */
const PENDING_BYTES_MAX = 16 * 1024 * 1024;

export interface StreamsWatchPorts {
  readonly storage: Pick<Storage, "records" | "log">;
  readonly waiting: WaitingMessages;
  readonly partitions: number;
  readonly nowMs: () => number;
}

export interface StreamsFrame {
  readonly frame: Buffer;
  readonly isCopy: boolean;
}

interface Generation {
  /** See `RecordChanges.generation`. */
  readonly id: number;
  /** The part of each stream that the chunks have. */
  readonly copied: Map<WaitingStream, Pick<WaitingRange, "created" | "first" | "last">>;
}

export class StreamsWatch {
  pending: readonly StreamsFrame[] = [];
  /** Frame of the newest copy that the archive has. Each base repeats it. */
  archived: Buffer | undefined;
  readonly #ports: StreamsWatchPorts;
  readonly #closed = new AbortController();
  #generation: Generation = { id: 0, copied: new Map() };
  /** The copy whose chunks are being read. */
  #begun: StreamsCopy | undefined;
  #newest: unknown;
  #pendingBytes = 0;

  constructor(ports: StreamsWatchPorts) {
    this.#ports = ports;
    this.renew();
  }

  /** Whether a copy waits for space. */
  get isBehind(): boolean {
    return this.#begun !== undefined;
  }

  /** Calls must not overlap. */
  async look(): Promise<void> {
    const { storage, waiting } = this.#ports;
    const { signal } = this.#closed;
    if (this.#pendingBytes >= PENDING_BYTES_MAX) return;
    const begun = this.#begun;
    this.#begun = undefined;
    try {
      await this.#copy(begun ?? (await beginCopy(storage.records, waiting, signal)));
    } catch (error) {
      if (!signal.aborted) throw error;
    }
  }

  /** Called when the archive has these frames, which are the first of `pending`. */
  stored(frames: readonly StreamsFrame[]): void {
    this.pending = this.pending.slice(frames.length);
    for (const { frame, isCopy } of frames) {
      this.#pendingBytes -= frame.length;
      if (isCopy) this.archived = frame;
    }
  }

  /** Begins a generation. `baseMs` is the time in the name of the base after which its chunks are uploaded. */
  renew(baseMs = this.#ports.nowMs()): void {
    this.#generation = { id: Math.max(this.#generation.id + 1, baseMs), copied: new Map() };
  }

  close(): void {
    this.#closed.abort();
  }

  async #copy(copy: StreamsCopy): Promise<void> {
    const { storage, waiting, partitions, nowMs } = this.#ports;
    if (!copy.ranges.every((range) => this.#continues(range))) this.renew();
    const { id, copied } = this.#generation;
    for (const range of copy.ranges) {
      const first = Math.max(range.first, (copied.get(range.stream)?.last ?? 0) + 1);
      for await (const chunk of waiting.read({ ...range, first })) {
        copied.set(range.stream, { ...range, last: chunk.last });
        this.#add({ generation: id, chunk });
        if (this.#pendingBytes < PENDING_BYTES_MAX) continue;
        this.#begun = copy;
        return;
      }
    }
    const generation = copy.ranges.length > 0 ? id : 0;
    if (isDeepStrictEqual(this.#newest, [generation, copy])) return;
    const all = Array.from({ length: partitions }, (_, each) => storage.log.lastSequence(each));
    const ends = await Promise.all(all);
    this.#add({ generation, copy: { ...copy, ends, atMs: nowMs() } });
    this.#newest = [generation, copy];
  }

  /** Returns false if the stream was replaced or has lost messages. */
  #continues({ stream, created, first, last }: WaitingRange): boolean {
    const known = this.#generation.copied.get(stream);
    if (known === undefined) return true;
    return created === known.created && first >= known.first && last >= known.last;
  }

  #add(part: Pick<RecordChanges, "generation" | "chunk" | "copy">): void {
    const frame = encodeJson({ afterMs: 0, values: [], ...part } satisfies RecordChanges);
    this.pending = [...this.pending, { frame, isCopy: part.copy !== undefined }];
    this.#pendingBytes += frame.length;
  }
}
