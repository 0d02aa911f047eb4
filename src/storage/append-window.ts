import { crc32 } from "node:zlib";
import { asBuffer } from "../base/bytes.ts";
import { CaxtonError } from "../base/errors.ts";
import { corruptFrame, crcOfFrame, epochOfFrame } from "./frame-codec.ts";
import type { Storage } from "./port.ts";

/** Maximum number of appends in flight. NATS servers process frames one by one, so more than 64 would not be faster. */
const FRAMES_MAX = { embedded: 4096, jetstream: 64 };
const BYTES_MAX = 4 * 1024 * 1024;

/**
 * Appends the frames of a log that is being copied or restored, many at a time, so that a local engine can write them in
 * few commits. Limits the number and the bytes of the appends in flight.
 */
export class AppendWindow {
  readonly #to: Storage;
  #inFlight: Promise<void>[] = [];
  #bytes = 0;

  constructor(to: Storage) {
    this.#to = to;
  }

  /**
   * Starts to append the frame. Resolves when the caller may add the next frame. Rejects with STORAGE_CORRUPT if the frame
   * does not match the checksum in its header.
   */
  async add(partition: number, sequence: number, frame: Uint8Array): Promise<void> {
    if (crcOfFrame(asBuffer(frame)) !== crc32(frame)) {
      await this.written();
      throw corruptFrame(`the checksum of frame ${sequence} of partition ${partition} is wrong`);
    }
    this.#inFlight.push(this.#append(partition, sequence, frame));
    this.#bytes += frame.length;
    const isFull = this.#inFlight.length >= FRAMES_MAX[this.#to.engine] || this.#bytes > BYTES_MAX;
    if (isFull) await this.written();
  }

  /** Resolves when all frames that were added so far are durable. */
  async written(): Promise<void> {
    const appends = this.#inFlight;
    this.#inFlight = [];
    this.#bytes = 0;
    await Promise.all(appends);
  }

  async #append(partition: number, sequence: number, frame: Uint8Array): Promise<void> {
    const epoch = epochOfFrame(frame);
    const outcome = await this.#to.log.append(partition, sequence - 1, frame, epoch, "all");
    if (outcome.kind === "acked" && outcome.sequence === sequence) return;
    const what = outcome.kind === "unknown" ? outcome.cause : outcome.kind;
    const text = `Frame ${sequence} of partition ${partition} was not copied: ${what}.`;
    throw new CaxtonError("STORAGE_FAILED", text);
  }
}
