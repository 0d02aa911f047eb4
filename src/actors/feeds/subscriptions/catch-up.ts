/** Reads the messages that a resuming subscriber missed from the log, and delivers them as fast as it accepts them. */
import { setTimeout as wait } from "node:timers/promises";
import { asBuffer } from "../../../base/bytes.ts";
import { CaxtonError } from "../../../base/errors.ts";
import type { Log } from "../../../storage/index.ts";
import { logPosition } from "../../partition/state/turn-index.ts";
import type { Deletions, TombstoneStore } from "../../log/tombstones.ts";
import { type ScannedFrame, scanInTimeOrder } from "../../log/log-scan.ts";
import type { ScanRange } from "../../log/read-log.ts";
import { committedMessages } from "../../message/frame-messages.ts";
import type { FrameBacklog } from "./frame-backlog.ts";
import type { LogCursor } from "./resume-token.ts";
import type { MessageEvent, MessageSubscriber } from "../../contract/watch.ts";
import type { PartitionFrames } from "../../pool/calls/message-feed.ts";
import { decodeMessage } from "../../message/envelope.ts";

/** A subscriber that reads nothing for this long is dropped, to free the memory of its scan. */
const STALL_MS_MAX = 30_000;
/** How long to wait for this node to receive frames that a subscriber has already seen on another node. */
const LAG_MS_MAX = 2000;

export interface CatchUpPorts {
  readonly log: Log;
  readonly partitions: number;
  readonly tombstones: TombstoneStore;
  readonly backlog: FrameBacklog;
  /** Returns each partition's newest frame that live subscribers got. Undefined until that is known for all. */
  published(): readonly number[] | undefined;
  changed(): Promise<void>;
  /** Reports frames that are in the log, but whose notifications never reached this node. `published` includes them afterwards. */
  missed(frames: PartitionFrames): void;
  matches(event: MessageEvent): boolean;
  tokenOf(cursor: LogCursor): string;
  hasLeft(): boolean;
  /** Makes the subscription live. Called when the subscriber has received everything that was published. */
  join(): void;
}

/** Delivers the missed messages and advances `cursor`. Resolves when the subscriber is live or has left. */
export async function catchUp(
  subscriber: MessageSubscriber,
  cursor: LogCursor,
  ports: CatchUpPorts,
): Promise<void> {
  await ports.tombstones.read();
  let overdue: Promise<"overdue"> | undefined;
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
    const deletions = ports.tombstones.known;
    if (cursor.messages > 0) await finishFrame(subscriber, cursor, ranges, ports);
    for await (const scanned of scanInTimeOrder(ports.log, ranges)) {
      await deliverFrame(subscriber, cursor, scanned, ports);
      if (ports.hasLeft()) return;
    }
    for (const { partition, to } of ranges) if (cursor.frames[partition]! < to) throw expired();
    await deliverBacklog(subscriber, cursor, deletions, ports);
  }
}

/** Stops at a gap, and when there are newer deletions than the given ones: only the log shows which messages these hide. */
async function deliverBacklog(
  subscriber: MessageSubscriber,
  cursor: LogCursor,
  deletions: Deletions,
  ports: CatchUpPorts,
): Promise<void> {
  while (!ports.hasLeft() && ports.tombstones.known === deletions) {
    const posted = ports.backlog.shift();
    if (posted === undefined) return;
    const next = cursor.frames[posted.partition]! + 1;
    if (posted.frame > next) return;
    if (posted.frame < next) continue;
    const bytes = asBuffer(posted.bytes);
    await deliverMessages(
      subscriber,
      cursor,
      { ...posted, read: (offset) => decodeMessage(bytes, offset) },
      ports,
    );
  }
}

/** Returns the frames that the subscriber received from another node, and that have not reached this node yet. */
function framesAhead(cursor: LogCursor, published: readonly number[]): PartitionFrames {
  return cursor.frames.flatMap((whole, partition) => {
    const newest = partition === cursor.partition && cursor.messages > 0 ? whole + 1 : whole;
    return newest > published[partition]! ? [[partition, newest] as const] : [];
  });
}

/** Stops waiting, and counts the frames as published. Throws RESUME_TOKEN_EXPIRED if one is beyond the log end, as after a restore. */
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
  subscriber: MessageSubscriber,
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
  subscriber: MessageSubscriber,
  cursor: LogCursor,
  { header, frame, previous }: ScannedFrame,
  ports: CatchUpPorts,
): Promise<void> {
  const { partition, frameNo } = header;
  if (previous !== cursor.frames[partition]) throw expired();
  const messages = committedMessages(frame, partition, ports.partitions);
  const read: FrameMessages["read"] = (offset) => {
    const message = decodeMessage(frame, offset);
    return ports.tombstones.known.hides(message, header, logPosition(frameNo, offset))
      ? undefined
      : message;
  };
  await deliverMessages(subscriber, cursor, { partition, frame: frameNo, messages, read }, ports);
}

interface FrameMessages {
  readonly partition: number;
  readonly frame: number;
  readonly messages: readonly { readonly offset: number }[];
  /** Returns undefined for a message of a deleted actor. */
  readonly read: (offset: number) => MessageEvent["message"] | undefined;
}

async function deliverMessages(
  subscriber: MessageSubscriber,
  cursor: LogCursor,
  { partition, frame, messages, read }: FrameMessages,
  ports: CatchUpPorts,
): Promise<void> {
  const taken = cursor.partition === partition ? cursor.messages : 0;
  cursor.partition = partition;
  for (let i = taken; i < messages.length; i++) {
    cursor.messages = i + 1;
    const message = read(messages[i]!.offset);
    if (message === undefined) continue;
    const event = { message, partition, frame, resumeToken: ports.tokenOf(cursor) };
    if (ports.matches(event)) await deliver(subscriber, event, ports);
    if (ports.hasLeft()) return;
  }
  cursor.frames[partition] = frame;
  cursor.messages = 0;
}

async function deliver(
  subscriber: MessageSubscriber,
  event: MessageEvent,
  ports: CatchUpPorts,
): Promise<void> {
  while (!ports.hasLeft() && !subscriber.deliver(event)) {
    const stalled = wait(STALL_MS_MAX, "stalled" as const, { ref: false });
    if ((await Promise.race([subscriber.drained(), stalled])) === "stalled") {
      throw new CaxtonError("SUBSCRIBER_TOO_SLOW");
    }
  }
}

function expired(): CaxtonError {
  return new CaxtonError("RESUME_TOKEN_EXPIRED");
}
