/**
 * The state of a readable stream and its controller. The public objects, pipes and tees all work on it.
 *
 * 1. Reads wait only while no chunk is queued.
 * 2. The source runs one call at a time: `start`, and then each `pull`.
 * 3. A stream that has ended references nothing of its source.
 */
import { checkSize, type Size } from "./interfaces.ts";
import { callbacks } from "./keys.ts";
import { Queue } from "./queue.ts";
import {
  attempt,
  type Callback,
  ignore,
  invoke,
  type Lock,
  rejected,
  resolved,
  type Waiter,
  Watcher,
} from "./scheduling.ts";

export interface ReadResult {
  readonly value: unknown;
  readonly done: boolean;
}

/** Neither method throws. */
export interface Source {
  pull(readable: Readable): void;
  cancel(reason: unknown): Promise<unknown>;
  /** True if the source passes its chunks to `outlet` itself. */
  readonly usesOutlet?: boolean;
}

/** The source that a program has given to a stream. */
export class ProgramSource implements Source {
  readonly self: unknown;
  readonly onPull: Callback | undefined;
  readonly onCancel: Callback | undefined;
  controller: unknown;

  constructor(self: unknown, cancel: Callback | undefined, pull: Callback | undefined) {
    this.self = self;
    this.onCancel = cancel;
    this.onPull = pull;
  }

  pull(readable: Readable): void {
    if (this.onPull === undefined) return;
    readable.isBusy = readable.mayRenew = true;
    callbacks.count++;
    let result: unknown;
    try {
      result = invoke(this.onPull, this.self, this.controller);
    } catch (error) {
      result = rejected(error);
    }
    readable.watcher.watch(result);
  }

  cancel(reason: unknown): Promise<unknown> {
    return attempt(this.onCancel, this.self, reason);
  }
}

export class Readable implements Waiter {
  state: "readable" | "closed" | "errored" = "readable";
  error: unknown;
  lock: Lock | undefined;
  isDisturbed = false;
  /** True if the stream closes when its queue is empty. */
  isClosing = false;
  /** True until `start` or the last `pull` has finished. */
  isBusy = true;
  pullsAgain = true;
  /** True until the first chunk of a running `pull`, and while a tee passes a chunk. */
  mayRenew = false;
  /** Sum of the sizes of the queued chunks. */
  total = 0;
  /** A pipe that waits for a chunk. It stands for a read that need not be renewed for each chunk. */
  outlet: { write(chunk: unknown): void } | undefined;
  /** Undefined once the stream has closed or failed. */
  source: Source | undefined;
  size: Size | undefined;
  readonly highWaterMark: number;
  readonly chunks = new Queue<unknown>();
  /** Undefined if each chunk has the size 1. */
  readonly sizes: Queue<number> | undefined;
  readonly reads = new Queue<Waiter<ReadResult>>();
  readonly watcher: Watcher = new Watcher(this);

  /** The caller passes the result of `start` to `watcher`. */
  constructor(source: Source, highWaterMark: number, size?: Size) {
    this.source = source;
    this.highWaterMark = highWaterMark;
    this.size = size;
    this.sizes = size && new Queue();
  }

  get desiredSize(): number | null {
    if (this.state === "readable") return this.highWaterMark - this.total;
    return this.state === "closed" ? 0 : null;
  }

  /** Whether the source may still add chunks. */
  get isOpen(): boolean {
    return this.source !== undefined && !this.isClosing;
  }

  requireOpen(): void {
    if (this.source === undefined || this.isClosing)
      throw new TypeError("The stream is closed or has failed");
  }

  requireUnlocked(): void {
    if (this.lock !== undefined) throw new TypeError("The ReadableStream is locked");
  }

  acquire(lock: Lock): void {
    this.requireUnlocked();
    this.lock = lock;
  }

  /** Rejects the open reads. Creates the error only if there is one, because its stack trace is expensive. */
  release(): void {
    this.lock = this.outlet = undefined;
    if (this.reads.length > 0) this.rejectReads(releasedError());
  }

  read(waiter: Waiter<ReadResult>): void {
    this.isDisturbed = true;
    if (this.chunks.length > 0) waiter.resolve({ value: this.take(), done: false });
    else if (this.source !== undefined) this.wait(waiter);
    else if (this.state === "closed") waiter.resolve({ value: undefined, done: true });
    else waiter.reject(this.error);
  }

  /** Removes the first chunk from the queue. */
  take(): unknown {
    const chunk = this.chunks.shift();
    if (this.sizes === undefined) this.total--;
    // Rounding errors could make the sum negative.
    else this.total = Math.max(0, this.total - this.sizes.shift());
    this.refill();
    return chunk;
  }

  wait(waiter: Waiter<ReadResult>): void {
    this.reads.push(waiter);
    this.pull();
  }

  /**
   * Begins a pipe's next read without a job, and returns true. Each `pull` allows this only once: a source may enqueue until it gets
   * backpressure, and would then never return.
   */
  renew(pipe: Waiter<ReadResult>): boolean {
    if (!this.mayRenew) return false;
    this.mayRenew = false;
    this.wait(pipe);
    return true;
  }

  /** Called when a read has taken from the queue. */
  refill(): void {
    if (this.isClosing && this.chunks.length === 0) this.finish();
    else this.pull();
  }

  /** The stream must be open. Returns true if it wants another chunk. */
  enqueue(chunk: unknown): boolean {
    if (this.reads.length > 0) this.reads.shift().resolve({ value: chunk, done: false });
    else if (this.sizes === undefined) {
      this.chunks.push(chunk);
      this.total++;
    } else this.enqueueSized(chunk, this.sizes);
    return this.pull();
  }

  enqueueSized(chunk: unknown, sizes: Queue<number>): void {
    const { size: sizeOf } = this;
    try {
      const size = Number(sizeOf!(chunk));
      checkSize(size);
      // The function may have ended the stream.
      if (this.state !== "readable") return;
      this.chunks.push(chunk);
      sizes.push(size);
      this.total += size;
    } catch (error) {
      this.fail(error);
      throw error;
    }
  }

  /** Asks the source for a chunk if the stream wants one. Returns whether it does. */
  pull(): boolean {
    if (this.reads.length === 0 && this.outlet === undefined && this.total >= this.highWaterMark)
      return false;
    if (this.source === undefined || this.isClosing) return false;
    if (this.isBusy) this.pullsAgain = true;
    else this.source.pull(this);
    return true;
  }

  /** Called when `start` or `pull` has finished. */
  resolve(): void {
    this.isBusy = this.mayRenew = false;
    if (!this.pullsAgain) return;
    this.pullsAgain = false;
    this.pull();
  }

  /** Called when `start` or `pull` has failed. */
  reject(error: unknown): void {
    this.fail(error);
  }

  /** Closes the stream after its queued chunks. Does nothing unless it is open. */
  close(): void {
    if (!this.isOpen) return;
    this.isClosing = true;
    if (this.chunks.length === 0) this.finish();
  }

  finish(): void {
    this.end("closed");
    this.endReads();
  }

  endReads(): void {
    const { reads } = this;
    while (reads.length > 0) reads.shift().resolve({ value: undefined, done: true });
  }

  fail(error: unknown): void {
    if (this.state !== "readable") return;
    this.error = error;
    this.end("errored");
    this.rejectReads(error);
  }

  rejectReads(error: unknown): void {
    const { reads } = this;
    while (reads.length > 0) reads.shift().reject(error);
  }

  cancel(reason: unknown): Promise<undefined> {
    this.isDisturbed = true;
    const { source } = this;
    if (source === undefined) return this.state === "closed" ? resolved() : rejected(this.error);
    this.end("closed");
    this.endReads();
    return source.cancel(reason).then(ignore);
  }

  end(state: "closed" | "errored"): void {
    this.state = state;
    this.source = this.size = this.outlet = undefined;
    this.total = 0;
    if (this.chunks.length > 0) {
      this.chunks.clear();
      this.sizes?.clear();
    }
    this.lock?.changed(true);
  }
}

export function releasedError(): TypeError {
  return new TypeError("The lock of the stream was released");
}
