/** The sends of one run that wait for their results. They are numbers in one array, because an object for each would outlive several garbage collections. */
import type { RunListener } from "../../contract/messages.ts";
import type { BytesInFlight, NamespaceLoad } from "./bytes-in-flight.ts";

/** Numbers per send: its partition, its lane, and its bytes, which are 0 unless it is in flight. */
const ROW = 3;

export class RunInFlight {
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

  /** Fails the sends to `partitions`, or all sends if it is undefined. */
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
