/**
 * Buffers the frames that are published while a scan reads the log. On a busy node, new frames arrive during every read,
 * so a subscriber that only read the log would never catch up and become live.
 */
import { Queue } from "../../../base/collections/queue.ts";
import type { CommittedMessages } from "../../worker/from-worker.ts";

/** Beyond this, the oldest frames are dropped, and the subscriber reads them from the log. */
const BYTES_MAX = 32 * 1024 * 1024;
/** Estimated memory of the objects for a frame, and for each message. */
const OVERHEAD_BYTES = { frame: 512, message: 48 };

const bytesOf = ({ bytes, messages }: CommittedMessages): number =>
  bytes.length + OVERHEAD_BYTES.frame + messages.length * OVERHEAD_BYTES.message;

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
