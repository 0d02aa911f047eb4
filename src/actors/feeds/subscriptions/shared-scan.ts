/**
 * Delivers missed messages to several subscribers, from one scan of the log and then from the frames that were published
 * meanwhile. Each subscriber has its own cursor, so it can leave the scan at any message and continue in a later one.
 */
import { setImmediate as yieldThread } from "node:timers/promises";
import { asBuffer } from "../../../base/bytes.ts";
import { CaxtonError } from "../../../base/errors.ts";
import { minOf } from "../../../base/collections/long-lists.ts";
import { withTimeout } from "../../../base/with-timeout.ts";
import type { Log } from "../../../storage/index.ts";
import { type ScannedFrame, scanInTimeOrder } from "../../log/log-scan.ts";
import type { ScanRange } from "../../log/read-log.ts";
import type { TombstoneStore } from "../../log/tombstones.ts";
import { decodeMessage } from "../../message/envelope.ts";
import { committedMessages } from "../../message/frame-messages.ts";
import type { Message } from "../../message/message.ts";
import { logPosition } from "../../partition/state/turn-index.ts";
import { FrameBacklog } from "./frame-backlog.ts";
import { matches } from "./message-filter.ts";
import { encodeResumeToken, type LogCursor } from "./resume-token.ts";
import { stubAt, type WholeMessages } from "./whole-messages.ts";

/** How long a scan waits for a subscriber whose buffer is full, before it goes on without that subscriber. */
const PATIENCE_MS = 100;
/** Number of comparisons of a message with a filter after which other work on the thread may run. */
const YIELD_COMPARISONS = 10_000;

export interface ScanPorts {
  readonly log: Log;
  readonly partitions: number;
  readonly incarnation: number;
  readonly tombstones: TombstoneStore;
  /** Returns each partition's newest frame that live subscribers got. Undefined until that is known for all partitions. */
  published(): readonly number[] | undefined;
}

export interface Reader {
  readonly subscriber: WholeMessages;
  readonly cursor: LogCursor;
  /** Settles when the reader has left the scan. "full" says that its buffer was the reason. */
  readonly end: PromiseWithResolvers<"full" | undefined>;
}

interface Frame {
  readonly partition: number;
  readonly frameNo: number;
  /** Only a lower bound if the frame is from the backlog. */
  readonly timeMs: number;
  readonly previous: number;
  readonly isFromLog: boolean;
  readonly bytes: Buffer;
  readonly messages: readonly { readonly offset: number; readonly message: Message }[];
}

export class SharedScan {
  readonly backlog = new FrameBacklog();
  readonly #readers: Set<Reader>;
  readonly #scannedMs: Map<number, number>;
  readonly #ports: ScanPorts;
  #comparisons = 0;

  /** `scannedMs` has the time of each partition's newest frame that any scan has read. */
  constructor(readers: readonly Reader[], scannedMs: Map<number, number>, ports: ScanPorts) {
    this.#readers = new Set(readers);
    this.#scannedMs = scannedMs;
    this.#ports = ports;
  }

  async run(): Promise<void> {
    try {
      for (const reader of this.#readers) if (reader.subscriber.hasLeft) this.#release(reader);
      if (this.#readers.size === 0) return;
      // The backlog begins after these frames.
      const published = this.#ports.published()!;
      await this.#ports.tombstones.read();
      await this.#finishFrames(published);
      await this.#scan(published);
      await this.#deliverBacklog();
      for (const { end } of this.#readers) end.resolve(undefined);
    } catch (error) {
      for (const { end } of this.#readers) end.reject(error);
    }
  }

  /**
   * Delivers the rest of each frame of which a subscriber has already got some messages. Such a frame comes before all
   * others, even before frames that were sealed earlier, because a cursor can point into only one frame.
   */
  async #finishFrames(published: readonly number[]): Promise<void> {
    const inFrames = [...this.#readers].filter(({ cursor }) => cursor.messages > 0);
    const rangeOf = ({ cursor: { partition, frames } }: Reader): ScanRange => ({
      partition,
      from: frames[partition]! + 1,
      to: published[partition]!,
    });
    const groups = Map.groupBy(inFrames, (reader) => JSON.stringify(rangeOf(reader)));
    for (const readers of groups.values()) {
      for await (const scanned of scanInTimeOrder(this.#ports.log, [rangeOf(readers[0]!)])) {
        await this.#deliver(this.#decode(scanned), readers);
        break;
      }
      for (const reader of readers) if (reader.cursor.messages > 0) this.#expire(reader);
    }
  }

  async #scan(published: readonly number[]): Promise<void> {
    const cursors = [...this.#readers].map(({ cursor }) => cursor.frames);
    const ranges = published.map((to, partition) => {
      const oldest = minOf(
        cursors.map((frames) => frames[partition]!),
        to,
      );
      return { partition, from: oldest + 1, to };
    });
    for await (const scanned of scanInTimeOrder(this.#ports.log, ranges)) {
      await this.#deliver(this.#decode(scanned), this.#readers);
      if (this.#readers.size === 0) return;
    }
    for (const reader of this.#readers) {
      if (published.some((to, p) => reader.cursor.frames[p]! < to)) this.#expire(reader);
    }
  }

  async #deliverBacklog(): Promise<void> {
    for (let posted; this.#readers.size > 0 && (posted = this.backlog.shift());) {
      const { partition, frame: frameNo } = posted;
      const bytes = asBuffer(posted.bytes);
      const timeMs = this.#scannedMs.get(partition) ?? 0;
      const messages = decodeAll(bytes, posted.messages);
      const frame = { partition, frameNo, timeMs, previous: frameNo - 1, bytes, messages };
      await this.#deliver({ ...frame, isFromLog: false }, this.#readers);
    }
  }

  #decode({ header: { partition, frameNo, timeMs }, frame, previous }: ScannedFrame): Frame {
    this.#scannedMs.set(partition, Math.max(timeMs, this.#scannedMs.get(partition) ?? 0));
    const messages = decodeAll(frame, committedMessages(frame, partition, this.#ports.partitions));
    return { partition, frameNo, timeMs, previous, isFromLog: true, bytes: frame, messages };
  }

  async #deliver(frame: Frame, readers: Iterable<Reader>): Promise<void> {
    const slow: Promise<void>[] = [];
    for (const reader of readers) {
      if (!this.#offer(frame, reader)) slow.push(this.#offerAgain(frame, reader));
      this.#comparisons += 1 + frame.messages.length;
    }
    if (slow.length > 0) await Promise.all(slow);
    if (this.#comparisons < YIELD_COMPARISONS) return;
    this.#comparisons = 0;
    await yieldThread();
  }

  async #offerAgain(frame: Frame, reader: Reader): Promise<void> {
    do {
      const drained = reader.subscriber.drained().then(() => true);
      if (!(await withTimeout(PATIENCE_MS, drained))) this.#release(reader, "full");
    } while (!this.#offer(frame, reader));
  }

  /** Delivers the frame's matching messages after the cursor. Returns false if the subscriber's buffer is full. */
  #offer(frame: Frame, reader: Reader): boolean {
    const { subscriber, cursor } = reader;
    const { partition, frameNo, bytes, messages, isFromLog } = frame;
    if (subscriber.hasLeft) this.#release(reader);
    else if (frame.previous > cursor.frames[partition]!) {
      // The log may still have a frame that the backlog lacks.
      if (isFromLog) this.#expire(reader);
      else this.#release(reader);
    }
    if (!this.#readers.has(reader) || frameNo <= cursor.frames[partition]!) return true;
    for (cursor.partition = partition; cursor.messages < messages.length; cursor.messages++) {
      const { offset, message } = messages[cursor.messages]!;
      if (!matches(subscriber.filter, { message })) continue;
      const position = logPosition(frameNo, isFromLog ? offset : 0);
      if (this.#ports.tombstones.known.hides(message, frame, position)) {
        if (isFromLog) continue;
        // The backlog lacks the exact time and position that decide this, so the message is left to the next scan.
        this.#release(reader);
        return true;
      }
      const after = { ...cursor, messages: cursor.messages + 1 };
      const resumeToken = encodeResumeToken(after, this.#ports.incarnation);
      const stub = stubAt(bytes, offset);
      if (!subscriber.deliver({ message, stub, partition, frame: frameNo, resumeToken }))
        return false;
    }
    cursor.frames[partition] = frameNo;
    cursor.messages = 0;
    return true;
  }

  #release(reader: Reader, reason?: "full"): void {
    if (this.#readers.delete(reader)) reader.end.resolve(reason);
  }

  #expire(reader: Reader): void {
    if (this.#readers.delete(reader)) reader.end.reject(new CaxtonError("RESUME_TOKEN_EXPIRED"));
  }
}

function decodeAll(
  bytes: Buffer,
  found: readonly { readonly offset: number }[],
): Frame["messages"] {
  return found.map(({ offset }) => ({ offset, message: decodeMessage(bytes, offset) }));
}
