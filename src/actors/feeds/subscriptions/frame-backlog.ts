/**
 * Buffers the frames that are published while a subscriber reads the log. On a busy node, each read ends with new frames to
 * read, so the log alone would never make it live.
 */
import { Queue } from "../../../base/collections/queue.ts";
import type { CommittedMessages } from "../../worker/from-worker.ts";

/** Beyond this, the oldest frames are dropped, and the subscriber reads them from the log. */
const BYTES_MAX = 32 * 1024 * 1024;
const FRAME_OVERHEAD_BYTES = 512;

const bytesOf = ({ bytes }: CommittedMessages): number => bytes.length + FRAME_OVERHEAD_BYTES;

export class FrameBacklog {
  readonly #frames = new Queue<CommittedMessages>();
  #bytes = 0;

  push(frame: CommittedMessages): void {
    this.#frames.push(frame);
    this.#bytes += bytesOf(frame);
    while (this.#bytes > BYTES_MAX) this.shift();
  }

  shift(): CommittedMessages | undefined {
    const frame = this.#frames.shift();
    if (frame !== undefined) this.#bytes -= bytesOf(frame);
    return frame;
  }
}
