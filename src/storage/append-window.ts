import { setTimeout as wait } from "node:timers/promises";
import { crc32 } from "node:zlib";
import { asBuffer } from "../base/bytes.ts";
import { CaxtonError } from "../base/errors.ts";
import { corruptFrame, crcOfFrame, epochOfFrame } from "./frame-codec.ts";
import type { AppendOutcome, Log, Storage } from "./port.ts";

/** Maximum number of appends in flight. NATS servers process frames one by one, so more than 64 would not be faster. */
const FRAMES_MAX = { embedded: 4096, jetstream: 64 };
const BYTES_MAX = 4 * 1024 * 1024;
/** Time for which a frame is repeated. NATS servers need a part of it to elect a leader. */
const REPEAT_MS_MAX = 60_000;
const REPEAT_PAUSE_MS = 50;

interface CopiedFrame {
  readonly partition: number;
  readonly sequence: number;
  readonly frame: Uint8Array;
}

/**
 * Appends the frames of a log that is being copied or restored, many at a time, so that a local engine can write them in
 * few commits. Limits the number and the bytes of the appends in flight.
 */
export class AppendWindow {
  readonly #to: Storage;
  #inFlight: (readonly [CopiedFrame, Promise<AppendOutcome>])[] = [];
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
    const copied = { partition, sequence, frame };
    const outcome = this.#append(copied);
    // `written` reports a rejection, but may be called much later.
    outcome.catch(() => undefined);
    this.#inFlight.push([copied, outcome]);
    this.#bytes += frame.length;
    const isFull = this.#inFlight.length >= FRAMES_MAX[this.#to.engine] || this.#bytes > BYTES_MAX;
    if (isFull) await this.written();
  }

  /** Resolves when all frames that were added so far are durable. */
  async written(): Promise<void> {
    const appends = this.#inFlight;
    this.#inFlight = [];
    this.#bytes = 0;
    const outcomes = await Promise.all(appends.map(([, outcome]) => outcome));
    // The frames behind one that was not stored are refused, so all are repeated in order.
    for (const [i, [copied]] of appends.entries()) await this.#settle(copied, outcomes[i]!);
  }

  #append({ partition, sequence, frame }: CopiedFrame): Promise<AppendOutcome> {
    return this.#to.log.append(partition, sequence - 1, frame, epochOfFrame(frame), "all");
  }

  /** Repeats an append as AppendOutcome demands, until the frame is in the log. */
  async #settle(copied: CopiedFrame, first: AppendOutcome): Promise<void> {
    const { partition, sequence } = copied;
    const untilMs = performance.now() + REPEAT_MS_MAX;
    for (let outcome = first; outcome.kind !== "acked"; outcome = await this.#append(copied)) {
      const isTaken = outcome.kind === "refused" && outcome.lastSequence >= sequence;
      if (isTaken && (await hasFrame(this.#to.log, copied))) return;
      if (isTaken || performance.now() > untilMs) {
        const why = outcome.kind === "unknown" ? outcome.cause : "the log has other frames";
        const text = `Frame ${sequence} of partition ${partition} was not copied: ${why}.`;
        throw new CaxtonError("STORAGE_FAILED", text);
      }
      if (outcome !== first) await wait(REPEAT_PAUSE_MS);
    }
  }
}

export async function hasFrame(
  log: Log,
  { partition, sequence, frame }: CopiedFrame,
): Promise<boolean> {
  for await (const found of log.scan(partition, sequence)) {
    return found.sequence === sequence && Buffer.compare(found.frame, frame) === 0;
  }
  return false;
}
