/**
 * Delivers the messages that a returning subscriber missed. Reads them from the log as fast as the subscriber accepts
 * them.
 */
import { setTimeout as wait } from "node:timers/promises";
import { CaxtonError } from "../../base/errors.ts";
import type { Log } from "../../storage/index.ts";
import { scanInTimeOrder } from "./log-scan.ts";
import type { ScannedFrame, ScanRange } from "./log-scan.ts";
import { committedMessages } from "../message/frame-messages.ts";
import type { LogCursor } from "./resume-token.ts";
import type { MessageEvent, MessageSubscriber } from "../contract/watch.ts";
import { decodeMessage } from "../message/envelope.ts";

/**
 * Maximum time for which a subscriber may read nothing. After this time the subscriber is dropped, to free the memory
 * of its scan.
 */
const STALL_MS_MAX = 30_000;

export interface CatchUpPorts {
  readonly log: Log;
  readonly partitions: number;
  /**
   * Returns, for each partition, the number of the newest frame that live subscribers got. Returns undefined until this
   * is known for all partitions.
   */
  published(): readonly number[] | undefined;
  /** Resolves when the result of `published` may have changed. */
  changed(): Promise<void>;
  matches(event: MessageEvent): boolean;
  tokenOf(cursor: LogCursor): string;
  hasLeft(): boolean;
  /** Makes the subscription live. Called when the subscriber has got everything that was published. */
  join(): void;
}

/**
 * Delivers the missed messages and advances `cursor`. Resolves when the subscription is live or the subscriber has
 * left.
 */
export async function catchUp(
  subscriber: MessageSubscriber,
  cursor: LogCursor,
  ports: CatchUpPorts,
): Promise<void> {
  while (!ports.hasLeft()) {
    const published = ports.published();
    if (published === undefined || isAhead(cursor, published)) {
      await ports.changed();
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
      await deliverFrame(subscriber, cursor, scanned, ports);
      if (ports.hasLeft()) return;
    }
    for (const { partition, to } of ranges) if (cursor.frames[partition]! < to) throw expired();
  }
}

/** Returns true if the subscriber has got frames from another node that have not reached this node yet. */
function isAhead(
  { frames, partition, messages }: LogCursor,
  published: readonly number[],
): boolean {
  const isInUnknownFrame = messages > 0 && frames[partition]! >= published[partition]!;
  return isInUnknownFrame || frames.some((frame, each) => frame > published[each]!);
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
  const taken = cursor.partition === partition ? cursor.messages : 0;
  cursor.partition = partition;
  for (let i = taken; i < messages.length; i++) {
    cursor.messages = i + 1;
    const message = decodeMessage(frame, messages[i]!.offset);
    const event = { message, partition, frame: frameNo, resumeToken: ports.tokenOf(cursor) };
    if (ports.matches(event)) await deliver(subscriber, event, ports);
    if (ports.hasLeft()) return;
  }
  cursor.frames[partition] = frameNo;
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
