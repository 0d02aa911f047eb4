/**
 * Lets synchronous code read blobs. A reading is a generator that yields the parts of blobs that it needs. A partition runs it with callbacks,
 * so that the simulation stays deterministic, and history runs it with promises.
 */
import { asBuffer } from "../../../../base/bytes.ts";
import { Queue } from "../../../../base/collections/queue.ts";
import { CaxtonError } from "../../../../base/errors.ts";
import type { Blobs } from "../../../../storage/index.ts";
import type { BlobPart, BlobPorts } from "../blob-ports.ts";

/** Each `yield` returns the bytes, or undefined if the blob is missing or can't be read. */
export type BlobReading<T> = Generator<BlobPart, T, Buffer | undefined>;

/** Stored data of sleeping actors is missing or damaged. */
export class Unreadable extends CaxtonError {
  constructor({ sha256, offset, length }: BlobPart) {
    const place = `${length} bytes at ${offset} of blob ${sha256}`;
    super(
      "ACTOR_UNREADABLE",
      `Stored data of sleeping actors or of long mailboxes is missing or damaged: ${place}.`,
    );
  }
}

/** Reads and decodes a part of a blob. `decode` returns undefined if the bytes are damaged. Tries twice, because a read can fail by chance. */
export function* readChecked<T>(
  part: BlobPart,
  decode: (bytes: Buffer) => T | undefined,
): BlobReading<T> {
  for (const attempt of [part, { ...part, isRetry: true }]) {
    const bytes = yield attempt;
    const decoded = bytes && decode(bytes);
    if (decoded !== undefined) return decoded;
  }
  throw new Unreadable(part);
}

/** Requests of one partition at a time. On JetStream, each one may load a whole chunk of its blob. */
const IN_FLIGHT_MAX = 16;

/** Runs a partition's readings. Readings that need the same bytes at the same time share one request. */
export class Readings {
  readonly #fetch: BlobPorts["fetch"];
  readonly #waiting = new Map<string, ((bytes: Buffer | undefined) => void)[]>();
  readonly #queued = new Queue<BlobPart>();
  #inFlight = 0;
  #isClosed = false;

  constructor(fetch: BlobPorts["fetch"]) {
    this.#fetch = fetch;
  }

  /** Calls `done` once. That happens at once if the reading needs only cached data. */
  run<T>(reading: BlobReading<T>, done: (result: T | Unreadable) => void, bytes?: Buffer): void {
    let step: IteratorResult<BlobPart, T>;
    try {
      step = reading.next(bytes);
    } catch (error) {
      if (!(error instanceof Unreadable)) throw error;
      done(error);
      return;
    }
    if (step.done === true) done(step.value);
    else this.request(step.value, (read) => this.run(reading, done, read));
  }

  request(part: BlobPart, done: (bytes: Buffer | undefined) => void): void {
    if (this.#waiting.getOrInsert(keyOf(part), []).push(done) > 1) return;
    this.#queued.push(part);
    this.#startQueued();
  }

  #startQueued(): void {
    while (this.#inFlight < IN_FLIGHT_MAX && this.#queued.length > 0) {
      const part = this.#queued.shift()!;
      this.#inFlight++;
      this.#fetch(part, (bytes) => {
        this.#inFlight--;
        const waiting = this.#waiting.get(keyOf(part)) ?? [];
        this.#waiting.delete(keyOf(part));
        for (const each of waiting) if (!this.#isClosed) each(bytes);
        if (!this.#isClosed) this.#startQueued();
      });
    }
  }

  /** Abandons all readings. Called when the partition is closed. */
  close(): void {
    this.#isClosed = true;
  }
}

function keyOf({ sha256, offset, length, isRetry = false }: BlobPart): string {
  return `${offset} ${length} ${sha256} ${isRetry}`;
}

export type RangeSource = Pick<Blobs, "readRange">;

/** Runs a reading outside a partition. Rejects with `Unreadable`. */
export async function readFrom<T>(blobs: RangeSource, reading: BlobReading<T>): Promise<T> {
  let step = reading.next();
  while (step.done !== true) {
    const { sha256, offset, length, isRetry } = step.value;
    const bytes = await blobs.readRange(sha256, offset, length, isRetry);
    step = reading.next(bytes && asBuffer(bytes));
  }
  return step.value;
}
