/** Delivers the messages that a resuming subscriber missed, from the log and then from its backlog, as fast as it accepts them. */
import { setTimeout as wait, setImmediate as yieldThread } from "node:timers/promises";
import { asBuffer } from "../../../base/bytes.ts";
import { CaxtonError } from "../../../base/errors.ts";
import type { Log } from "../../../storage/index.ts";
import { logPosition } from "../../partition/state/turn-index.ts";
import type { TombstoneStore } from "../../log/tombstones.ts";
import { type ScannedFrame, scanInTimeOrder } from "../../log/log-scan.ts";
import type { ScanRange } from "../../log/read-log.ts";
import { committedMessages } from "../../message/frame-messages.ts";
import type { FrameBacklog } from "./frame-backlog.ts";
import type { LogCursor } from "./resume-token.ts";
import {
  deliverWhenRead,
  type LoggedEvent,
  type LoggedSubscriber,
  stubAt,
} from "./whole-messages.ts";
import type { MessageEvent } from "../../contract/watch.ts";
import type { PartitionFrames } from "../../pool/calls/message-feed.ts";
import { decodeMessage } from "../../message/envelope.ts";

/** How long to wait for this node to receive frames that a subscriber has already seen on another node. */
const LAG_MS_MAX = 2000;
/** Number of buffered messages after which other work on the thread may run. */
const YIELD_MESSAGES = 10_000;

export interface CatchUpPorts {
  readonly log: Log;
  readonly partitions: number;
  readonly tombstones: TombstoneStore;
  readonly backlog: FrameBacklog;
  /** Returns each partition's newest frame that live subscribers got. Undefined until that is known for all partitions. */
  published(): readonly number[] | undefined;
  changed(): Promise<void>;
  /** Reports frames that are in the log, but whose notifications never reached this node. `published` includes them afterwards. */
  missed(frames: PartitionFrames): void;
  matches(event: Pick<MessageEvent, "message">): boolean;
  tokenOf(cursor: LogCursor): string;
  hasLeft(): boolean;
  /** Makes the subscription live. Called when the subscriber has received everything that was published. */
  join(): void;
}

/** Delivers the missed messages and advances `cursor`. Resolves when the subscriber is live or has left. */
export async function catchUp(
  subscriber: LoggedSubscriber,
  cursor: LogCursor,
  ports: CatchUpPorts,
): Promise<void> {
  await ports.tombstones.read();
  let overdue: Promise<"overdue"> | undefined;
  const scannedMs = new Map<number, number>();
  while (!ports.hasLeft()) {
    const published = ports.published();
    if (published === undefined) {
      await ports.changed();
      continue;
    }
    const ahead = framesAhead(cursor, published);
    if (ahead.length > 0) {
      overdue ??= wait(LAG_MS_MAX, "overdue", { ref: false });
      if ((await Promise.race([ports.changed(), overdue])) === "overdue")
        await skipTo(ahead, ports);
      continue;
    }
    const ranges = published
      .map((to, partition) => ({ partition, from: cursor.frames[partition]! + 1, to }))
      .filter(({ from, to }) => from <= to);
    if (ranges.length === 0) {
      ports.join();
      return;
    }
    if (cursor.messages > 0) await finishFrame(subscriber, cursor, ranges, ports);
    for await (const scanned of scanInTimeOrder(ports.log, ranges)) {
      scannedMs.set(scanned.header.partition, scanned.header.timeMs);
      await deliverFrame(subscriber, cursor, scanned, ports);
      if (ports.hasLeft()) return;
    }
    for (const { partition, to } of ranges) if (cursor.frames[partition]! < to) throw expired();
    await deliverBacklog(subscriber, cursor, scannedMs, ports);
  }
}

/**
 * Delivers the backlog, up to a gap or to a message that a tombstone may hide. The backlog lacks the exact time and position that decide this, so
 * such a message is left to the next log scan. `scannedMs` has the time of each partition's last scanned frame, as a lower bound.
 */
async function deliverBacklog(
  subscriber: LoggedSubscriber,
  cursor: LogCursor,
  scannedMs: ReadonlyMap<number, number>,
  ports: CatchUpPorts,
): Promise<void> {
  for (let count = 0, posted; (posted = ports.backlog.shift()) && !ports.hasLeft();) {
    const { partition, frame: frameNo, messages, bytes } = posted;
    const next = cursor.frames[partition]! + 1;
    if (frameNo > next) return;
    if (frameNo < next) continue;
    const earliest = { partition, frameNo, timeMs: scannedMs.get(partition) ?? 0 };
    for (const [event] of eventsOf(earliest, asBuffer(bytes), messages, cursor, ports)) {
      if (ports.tombstones.known.hides(event.message, earliest, logPosition(frameNo, 0))) return;
      await deliverWhenRead(subscriber, event, () => ports.hasLeft());
    }
    count += messages.length;
    if (count < YIELD_MESSAGES) continue;
    count = 0;
    await yieldThread();
  }
}

/** Returns the frames that the subscriber received from another node, and that have not reached this node yet. */
function framesAhead(cursor: LogCursor, published: readonly number[]): PartitionFrames {
  return cursor.frames.flatMap((whole, partition) => {
    const newest = partition === cursor.partition && cursor.messages > 0 ? whole + 1 : whole;
    return newest > published[partition]! ? [[partition, newest] as const] : [];
  });
}

/** Stops waiting for `frames` and treats them as published. Throws RESUME_TOKEN_EXPIRED if one is beyond the log's end, as after a restore. */
async function skipTo(frames: PartitionFrames, ports: CatchUpPorts): Promise<void> {
  for (const [partition, frame] of frames) {
    if (frame > (await ports.log.lastSequence(partition))) throw expired();
  }
  if (!ports.hasLeft()) ports.missed(frames);
}

/**
 * Delivers the rest of a frame of which the subscriber has already got some messages. This frame is delivered before
 * all others, even before frames that were sealed earlier, because a cursor can point into only one frame.
 */
async function finishFrame(
  subscriber: LoggedSubscriber,
  cursor: LogCursor,
  ranges: ScanRange[],
  ports: CatchUpPorts,
): Promise<void> {
  const own = ranges.findIndex(({ partition }) => partition === cursor.partition);
  for await (const scanned of scanInTimeOrder(ports.log, [ranges[own]!])) {
    await deliverFrame(subscriber, cursor, scanned, ports);
    ranges[own] = { ...ranges[own]!, from: scanned.header.frameNo + 1 };
    return;
  }
}

async function deliverFrame(
  subscriber: LoggedSubscriber,
  cursor: LogCursor,
  { header, frame, previous }: ScannedFrame,
  ports: CatchUpPorts,
): Promise<void> {
  const { partition, frameNo } = header;
  if (previous !== cursor.frames[partition]) throw expired();
  const messages = committedMessages(frame, partition, ports.partitions);
  for (const [event, offset] of eventsOf(header, frame, messages, cursor, ports)) {
    if (ports.tombstones.known.hides(event.message, header, logPosition(frameNo, offset))) continue;
    await deliverWhenRead(subscriber, event, () => ports.hasLeft());
  }
}

/** Yields the frame's matching messages after the cursor. The cursor moves past a message only when the caller asks for the next one. */
function* eventsOf(
  { partition, frameNo }: { readonly partition: number; readonly frameNo: number },
  bytes: Buffer,
  messages: readonly { readonly offset: number }[],
  cursor: LogCursor,
  ports: CatchUpPorts,
): Generator<readonly [event: LoggedEvent, offset: number]> {
  if (cursor.partition !== partition) cursor.messages = 0;
  for (cursor.partition = partition; cursor.messages < messages.length; cursor.messages++) {
    const { offset } = messages[cursor.messages]!;
    const message = decodeMessage(bytes, offset);
    if (!ports.matches({ message })) continue;
    const resumeToken = ports.tokenOf({ ...cursor, messages: cursor.messages + 1 });
    yield [
      { message, stub: stubAt(bytes, offset), partition, frame: frameNo, resumeToken },
      offset,
    ];
  }
  cursor.frames[partition] = frameNo;
  cursor.messages = 0;
}

function expired(): CaxtonError {
  return new CaxtonError("RESUME_TOKEN_EXPIRED");
}
