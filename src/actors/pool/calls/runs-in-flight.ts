/** The runs whose sends wait for their results, and the request ids by which results find them. */
import type { RunListener } from "../../contract/messages.ts";
import type { BytesInFlight, NamespaceLoad } from "./bytes-in-flight.ts";

/** Numbers per send: its partition, its lane, and its bytes, which are 0 unless it is in flight. */
const ROW = 3;
/** A run takes whole blocks of this many request ids, so that finding it needs no entry for each send. */
const BLOCK_IDS = 32;

const blockOf = (requestId: number): number => Math.floor(requestId / BLOCK_IDS);

function* blocksOf({ firstId, length }: RunInFlight): Generator<number> {
  for (let id = firstId; id < firstId + length; id += BLOCK_IDS) yield blockOf(id);
}

export class RunsInFlight {
  readonly #byBlock = new Map<number, RunInFlight>();
  readonly #bytesInFlight: BytesInFlight;
  #lastId = 0;

  constructor(bytesInFlight: BytesInFlight) {
    this.#bytesInFlight = bytesInFlight;
  }

  /** Returns a request id for a single message. */
  idOutsideRuns(): number {
    return ++this.#lastId;
  }

  begin(length: number, listener: RunListener, namespace: NamespaceLoad): RunInFlight {
    const firstId = (blockOf(this.#lastId) + 1) * BLOCK_IDS;
    const run = new RunInFlight(firstId, length, listener, namespace, this.#bytesInFlight);
    for (const block of blocksOf(run)) {
      this.#byBlock.set(block, run);
      this.#lastId = (block + 1) * BLOCK_IDS - 1;
    }
    return run;
  }

  find(requestId: number): RunInFlight | undefined {
    return this.#byBlock.get(blockOf(requestId));
  }

  forgetIfEnded(run: RunInFlight): void {
    if (run.isEnded) for (const block of blocksOf(run)) this.#byBlock.delete(block);
  }

  /** Fails the sends to `partitions`, or all sends if it is undefined. */
  failAll(error: Error, partitions: ReadonlySet<number> | undefined): void {
    for (const run of new Set(this.#byBlock.values())) {
      run.failAll(error, partitions);
      this.forgetIfEnded(run);
    }
  }
}

/** The sends of one run. They are numbers in one array, because an object for each would outlive several garbage collections. */
class RunInFlight {
  /** The sends have consecutive request ids. */
  readonly firstId: number;
  readonly length: number;
  readonly #rows: Uint32Array;
  readonly #listener: RunListener;
  readonly #namespace: NamespaceLoad;
  readonly #bytesInFlight: BytesInFlight;
  #waiting = 0;

  constructor(
    firstId: number,
    length: number,
    listener: RunListener,
    namespace: NamespaceLoad,
    bytesInFlight: BytesInFlight,
  ) {
    this.firstId = firstId;
    this.length = length;
    this.#rows = new Uint32Array(length * ROW);
    this.#listener = listener;
    this.#namespace = namespace;
    this.#bytesInFlight = bytesInFlight;
  }

  get isEnded(): boolean {
    return this.#waiting === 0;
  }

  /** Throws OVERLOADED if the worker has no space for the send. */
  begin(index: number, partition: number, worker: number, bytes: number): void {
    this.#rows[index * ROW] = partition;
    this.#rows[index * ROW + 1] = this.#bytesInFlight.reserve(worker, this.#namespace, bytes);
    this.#rows[index * ROW + 2] = bytes;
    this.#waiting++;
  }

  /** Returns false if the send has ended before. */
  accepted(index: number, duplicate: boolean, frame: number): boolean {
    if (!this.#end(index)) return false;
    this.#listener.accepted(index, duplicate, this.#rows[index * ROW]!, frame);
    return true;
  }

  failed(index: number, error: Error): void {
    if (this.#end(index)) this.#listener.failed(index, error);
  }

  failAll(error: Error, partitions: ReadonlySet<number> | undefined): void {
    for (let index = 0; index < this.length; index++) {
      if (partitions?.has(this.#rows[index * ROW]!) !== false) this.failed(index, error);
    }
  }

  #end(index: number): boolean {
    const bytes = this.#rows[index * ROW + 2]!;
    if (bytes === 0) return false;
    this.#rows[index * ROW + 2] = 0;
    this.#bytesInFlight.release(this.#rows[index * ROW + 1]!, this.#namespace, bytes);
    this.#waiting--;
    return true;
  }
}
