/**
 * Brings resuming subscribers up to date, as fast as each accepts its messages.
 *
 * After a crash, all subscribers of a node resume at once, and an idle one has an old token. So they wait in lanes, by
 * how far they are behind, and all who wait in a lane share its next scan of the log. Nobody is refused, and nobody
 * waits for a scan that is many times longer than its own would be.
 */
import { setTimeout as wait } from "node:timers/promises";
import { CaxtonError } from "../../../base/errors.ts";
import type { PartitionFrames } from "../../pool/calls/message-feed.ts";
import type { CommittedMessages } from "../../worker/from-worker.ts";
import type { LogCursor } from "./resume-token.ts";
import { type ScanReader, type ScanPorts, SharedScan } from "./shared-scan.ts";
import { untilDrained, type WholeMessages } from "./whole-messages.ts";

/** How long to wait for this node to receive frames that a subscriber has already seen on another node. */
const LAG_MS_MAX = 2000;
/** Most frames that a subscriber in the first lane is behind. */
const FIRST_LANE_FRAMES = 256;
/** Each lane allows this many times the frames of the one before. Lanes are few, because each scan keeps megabytes of every partition's log in memory. */
const LANE_FACTOR = 4;

export interface CatchUpPorts extends ScanPorts {
  /** Resolves when `published` may have a new value, or a subscriber has left. */
  changed(): Promise<void>;
  /** Reports frames that are in the log, but whose notifications never reached this node. `published` includes them afterwards. */
  missed(frames: PartitionFrames): void;
}

interface CatchUpLane {
  readonly waiting: Map<WholeMessages, ScanReader>;
  readonly scannedMs: Map<number, number>;
  scan?: SharedScan | undefined;
}

export class CatchUps {
  readonly #ports: CatchUpPorts;
  readonly #lanes = new Map<number, CatchUpLane>();

  constructor(ports: CatchUpPorts) {
    this.#ports = ports;
  }

  /** Delivers the missed messages and advances `cursor`. Calls `join` when the subscriber has received everything that was published. */
  async run(subscriber: WholeMessages, cursor: LogCursor, join: () => void): Promise<void> {
    const ports = this.#ports;
    let overdue: Promise<"overdue"> | undefined;
    while (!subscriber.hasLeft) {
      const published = ports.published();
      if (published === undefined) {
        await ports.changed();
        continue;
      }
      const ahead = framesAhead(cursor, published);
      if (ahead.length > 0) {
        overdue ??= wait(LAG_MS_MAX, "overdue", { ref: false });
        if ((await Promise.race([ports.changed(), overdue])) === "overdue")
          await this.#skipTo(ahead, subscriber);
        continue;
      }
      const behind = published.reduce((sum, frame, p) => sum + frame - cursor.frames[p]!, 0);
      if (behind === 0) {
        join();
        return;
      }
      const reader: ScanReader = { subscriber, cursor, end: Promise.withResolvers() };
      this.#enqueue(reader, behind);
      if ((await reader.end.promise) === "full") await untilDrained(subscriber);
    }
  }

  /** Frees a subscriber that has left, so that clients which give up and connect again don't pile up during a long scan. */
  forget(subscriber: WholeMessages): void {
    for (const { waiting } of this.#lanes.values()) waiting.delete(subscriber);
  }

  published(frame: CommittedMessages): void {
    for (const { scan } of this.#lanes.values()) scan?.backlog.push(frame);
  }

  #enqueue(reader: ScanReader, behind: number): void {
    let framesMax = FIRST_LANE_FRAMES;
    while (framesMax < behind) framesMax *= LANE_FACTOR;
    const lane = this.#lanes.getOrInsert(framesMax, { waiting: new Map(), scannedMs: new Map() });
    lane.waiting.set(reader.subscriber, reader);
    if (lane.scan === undefined) void this.#serve(lane);
  }

  async #serve(lane: CatchUpLane): Promise<void> {
    while (lane.waiting.size > 0) {
      lane.scan = new SharedScan(lane.waiting.values(), lane.scannedMs, this.#ports);
      lane.waiting.clear();
      await lane.scan.run();
    }
    lane.scan = undefined;
  }

  /** Stops waiting for `frames` and treats them as published. Throws RESUME_TOKEN_EXPIRED if one is beyond the log's end, as after a restore. */
  async #skipTo(frames: PartitionFrames, subscriber: WholeMessages): Promise<void> {
    for (const [partition, frame] of frames) {
      const last = await this.#ports.log.lastSequence(partition);
      if (frame > last) throw new CaxtonError("RESUME_TOKEN_EXPIRED");
    }
    if (!subscriber.hasLeft) this.#ports.missed(frames);
  }
}

/** Returns the frames that the subscriber received from another node, and that have not reached this node yet. */
function framesAhead(cursor: LogCursor, published: readonly number[]): PartitionFrames {
  return cursor.frames.flatMap((whole, partition) => {
    const newest = partition === cursor.partition && cursor.messages > 0 ? whole + 1 : whole;
    return newest > published[partition]! ? [[partition, newest] as const] : [];
  });
}
