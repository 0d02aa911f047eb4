/**
 * Delivers missed messages to several subscribers, from one scan of the log and then from the frames that were published
 * meanwhile. Each subscriber has its own cursor, so it can leave the scan at any message and continue in a later one.
 */
import { setImmediate as yieldThread } from "node:timers/promises";
import { asBuffer } from "../../../base/bytes.ts";
import type { Clock } from "../../../base/clock.ts";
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
import { MESSAGE_MATCHING } from "./message-filter.ts";
import { encodeResumeToken, type LogCursor } from "./resume-token.ts";
import { prefixesOf } from "./subscribers.ts";
import { stubAt, type WholeMessages } from "./whole-messages.ts";

/** Total time for which a scan waits for full buffers. After that, it releases each subscriber whose buffer is full. */
const DRAIN_MS_MAX = 1000;
/** Number of frames and messages offered to subscribers after which other work on the thread may run. */
const YIELD_OFFERS = 10_000;
/** A scan ends after this many frames that only former readers needed. The next one begins where the others are. */
const NEEDLESS_FRAMES_MAX = 64;
/** Number of partly delivered frames that are read at once. */
const READS_AT_ONCE = 16;

export interface ScanPorts {
  readonly log: Log;
  readonly clock: Clock;
  readonly partitions: number;
  readonly incarnation: number;
  readonly tombstones: TombstoneStore;
  /** Returns each partition's newest frame that live subscribers got. Undefined until that is known for all partitions. */
  published(): readonly number[] | undefined;
}

export interface ScanReader {
  readonly subscriber: WholeMessages;
  readonly cursor: LogCursor;
  /** Settles when the reader has left the scan. "full" says that its buffer was the reason. */
  readonly end: PromiseWithResolvers<"full" | undefined>;
}

interface IndexedFrame {
  readonly partition: number;
  readonly frameNo: number;
  /** Only a lower bound if the frame is from the backlog. */
  readonly timeMs: number;
  readonly previous: number;
  readonly isFromLog: boolean;
  readonly bytes: Buffer;
  /** The messages under each prefix of their addresses, so that a reader need not look at the others. */
  readonly byPrefix: ReadonlyMap<string, readonly FoundMessage[]>;
}

interface FoundMessage {
  /** Number of the frame's messages before this one. */
  readonly index: number;
  readonly offset: number;
  readonly message: Message;
}

export class SharedScan {
  readonly backlog = new FrameBacklog();
  readonly #readers: Set<ScanReader>;
  readonly #scannedMs: Map<number, number>;
  readonly #ports: ScanPorts;
  #offers = 0;
  #drainMsLeft = DRAIN_MS_MAX;

  /**
   * `scannedMs` has the time of each partition's newest frame that this scan or an earlier one has read. A concurrent
   * scan must not share it: that one may read frames which are newer than those in this backlog.
   */
  constructor(readers: Iterable<ScanReader>, scannedMs: Map<number, number>, ports: ScanPorts) {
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
    const rangeOf = ({ cursor: { partition, frames } }: ScanReader): ScanRange => ({
      partition,
      from: frames[partition]! + 1,
      to: published[partition]!,
    });
    const groups = Map.groupBy(inFrames, (reader) => JSON.stringify(rangeOf(reader)));
    const unread = groups.values();
    const read = async (): Promise<void> => {
      for (const readers of unread) {
        for await (const scanned of scanInTimeOrder(this.#ports.log, [rangeOf(readers[0]!)])) {
          await this.#deliver(this.#decode(scanned), readers);
          break;
        }
        for (const reader of readers) if (reader.cursor.messages > 0) this.#expire(reader);
      }
    };
    await Promise.all(Array.from({ length: READS_AT_ONCE }, read));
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
    let needless = 0;
    for await (const scanned of scanInTimeOrder(this.#ports.log, ranges)) {
      const { partition, frameNo } = scanned.header;
      if (this.#readers.values().some(({ cursor }) => cursor.frames[partition]! < frameNo)) {
        await this.#deliver(this.#decode(scanned), this.#readers);
      } else if (++needless > NEEDLESS_FRAMES_MAX) {
        for (const reader of this.#readers) this.#release(reader);
      }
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
      const byPrefix = indexMessages(bytes, posted.messages);
      const frame = { partition, frameNo, timeMs, previous: frameNo - 1, bytes, byPrefix };
      await this.#deliver({ ...frame, isFromLog: false }, this.#readers);
    }
  }

  #decode({ header: { partition, frameNo, timeMs }, frame, previous }: ScannedFrame): IndexedFrame {
    this.#scannedMs.set(partition, Math.max(timeMs, this.#scannedMs.get(partition) ?? 0));
    const byPrefix = indexMessages(
      frame,
      committedMessages(frame, partition, this.#ports.partitions),
    );
    return { partition, frameNo, timeMs, previous, isFromLog: true, bytes: frame, byPrefix };
  }

  async #deliver(frame: IndexedFrame, readers: Iterable<ScanReader>): Promise<void> {
    this.#offers += frame.byPrefix.get("")?.length ?? 0;
    let full = [...readers];
    while (full.length > 0) {
      const offered = full;
      full = [];
      for (const reader of offered) {
        if (!this.#offer(frame, reader)) full.push(reader);
        if (++this.#offers < YIELD_OFFERS) continue;
        this.#offers = 0;
        await yieldThread();
      }
      if (full.length > 0) await this.#drain(full);
    }
  }

  /** Waits until the buffers of the readers are empty. Releases those that take too long. */
  async #drain(readers: readonly ScanReader[]): Promise<void> {
    const { clock } = this.#ports;
    const [full, sinceMs] = [new Set(readers), clock.monotonicMs()];
    const leftMs = this.#drainMsLeft;
    if (leftMs > 0) {
      const drained = readers.map((each) =>
        each.subscriber.drained().then(() => full.delete(each)),
      );
      await withTimeout(leftMs, Promise.all(drained));
      // Waits that overlap count once.
      this.#drainMsLeft = Math.min(this.#drainMsLeft, leftMs - (clock.monotonicMs() - sinceMs));
    }
    for (const reader of full) this.#release(reader, "full");
  }

  /** Delivers the frame's matching messages after the cursor. Returns false if the subscriber's buffer is full. */
  #offer(frame: IndexedFrame, reader: ScanReader): boolean {
    const { subscriber, cursor } = reader;
    const { partition, frameNo, bytes, isFromLog } = frame;
    if (subscriber.hasLeft) this.#release(reader);
    else if (frame.previous > cursor.frames[partition]!) {
      // The log may still have a frame that the backlog lacks.
      if (isFromLog) this.#expire(reader);
      else this.#release(reader);
    }
    if (!this.#readers.has(reader) || frameNo <= cursor.frames[partition]!) return true;
    cursor.partition = partition;
    for (const found of frame.byPrefix.get(MESSAGE_MATCHING.prefixOf(subscriber.filter)) ?? []) {
      const { index, offset, message } = found;
      this.#offers++;
      if (index < cursor.messages || !MESSAGE_MATCHING.matches(subscriber.filter, found)) continue;
      const position = logPosition(frameNo, isFromLog ? offset : 0);
      if (this.#ports.tombstones.known.hides(message, frame, position)) {
        if (isFromLog) continue;
        // The backlog lacks the exact time and position that decide this, so the message is left to the next scan.
        this.#release(reader);
        return true;
      }
      const after = { ...cursor, messages: index + 1 };
      const resumeToken = encodeResumeToken(after, this.#ports.incarnation);
      const event = {
        message,
        stub: stubAt(bytes, offset),
        partition,
        frame: frameNo,
        resumeToken,
      };
      if (!subscriber.deliver(event)) return false;
      cursor.messages = after.messages;
    }
    cursor.frames[partition] = frameNo;
    cursor.messages = 0;
    return true;
  }

  #release(reader: ScanReader, reason?: "full"): void {
    if (this.#readers.delete(reader)) reader.end.resolve(reason);
  }

  #expire(reader: ScanReader): void {
    if (this.#readers.delete(reader)) reader.end.reject(new CaxtonError("RESUME_TOKEN_EXPIRED"));
  }
}

function indexMessages(
  bytes: Buffer,
  messages: readonly { readonly offset: number }[],
): IndexedFrame["byPrefix"] {
  const byPrefix = new Map<string, FoundMessage[]>();
  messages.forEach(({ offset }, index) => {
    const found = { index, offset, message: decodeMessage(bytes, offset) };
    for (const prefix of prefixesOf(MESSAGE_MATCHING.addressesOf(found))) {
      byPrefix.getOrInsert(prefix, []).push(found);
    }
  });
  return byPrefix;
}
