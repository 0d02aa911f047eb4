/**
 * The state of a writable stream and its controller. The public objects and pipes work on it.
 *
 * 1. The sink runs one call at a time. A stream that fails meanwhile is "erroring" until that call has finished.
 * 2. A stream that has ended references nothing of its sink.
 */
import { checkSize, type Size } from "./interfaces.ts";
import { Queue } from "./queue.ts";
import {
  type Lock,
  rejected,
  resolved,
  type Waiter,
  Watcher,
  withResolvers,
} from "./scheduling.ts";

/** No method throws. */
export interface Sink {
  /** Returns undefined if the write is complete, DEFERRED if the sink will report its end, and otherwise a result to wait for. */
  write(chunk: unknown): unknown;
  close(): Promise<unknown>;
  abort(reason: unknown): Promise<unknown>;
}

interface Write {
  readonly chunk: unknown;
  readonly size: number;
  readonly waiter: Waiter | undefined;
}

interface Abort {
  readonly waiter: PromiseWithResolvers<undefined>;
  readonly reason: unknown;
  /** True if the stream was failing already. The sink is then not aborted. */
  readonly isLate: boolean;
}

export const DEFERRED = {};

export class Writable implements Waiter {
  state: "writable" | "erroring" | "errored" | "closed" = "writable";
  error: unknown;
  lock: Lock | undefined;
  /** The call of the sink that has not finished. */
  inFlight: "start" | "write" | "close" | undefined = "start";
  /** The size and the waiter of the write in flight. */
  writeSize = 0;
  writeWaiter: Waiter | undefined;
  /** Sum of the sizes of the queued writes and the one in flight. */
  total = 0;
  closing: Waiter | undefined;
  aborting: Abort | undefined;
  /** The reason for `signal`, once the stream is aborted. */
  aborted: { readonly reason: unknown } | undefined;
  aborter: AbortController | undefined;
  /** Undefined once the sink is closing, or the stream has failed. */
  sink: Sink | undefined;
  size: Size | undefined;
  readonly highWaterMark: number;
  readonly writes = new Queue<Write>();
  readonly watcher: Watcher = new Watcher(this);

  /** The caller passes the result of `start` to `watcher`. */
  constructor(sink: Sink, highWaterMark: number, size: Size | undefined) {
    this.sink = sink;
    this.highWaterMark = highWaterMark;
    this.size = size;
  }

  get desiredSize(): number | null {
    if (this.state === "writable") return this.highWaterMark - this.total;
    return this.state === "closed" ? 0 : null;
  }

  get hasEnded(): boolean {
    return this.state === "closed" || this.state === "errored";
  }

  /** A program that reads `signal` has the class (see web-globals.ts of the node). */
  get signal(): AbortSignal {
    this.aborter ??= new AbortController();
    if (this.aborted !== undefined) this.aborter.abort(this.aborted.reason);
    return this.aborter.signal;
  }

  requireUnlocked(): void {
    if (this.lock !== undefined) throw new TypeError("The WritableStream is locked");
  }

  /** Runs the strategy's function, which may change the stream. So callers check its state afterwards. */
  measure(chunk: unknown): number {
    const { size } = this;
    try {
      return size === undefined ? 1 : Number(size(chunk));
    } catch (error) {
      this.fail(error);
      return 1;
    }
  }

  /**
   * Writes a chunk of a pipe. Returns true if the sink has finished with it, and the stream is idle again. The standard leaves the
   * timing of pipes open, so such a write needs no job.
   */
  pass(chunk: unknown): boolean {
    if (this.inFlight !== undefined || this.size !== undefined || this.sink === undefined) {
      this.write(chunk, this.measure(chunk));
      return false;
    }
    this.inFlight = "write";
    this.total = this.writeSize = 1;
    const result = this.sink.write(chunk);
    if (result !== undefined || this.state !== "writable" || this.writes.length > 0) {
      this.settle(result);
      return false;
    }
    this.inFlight = undefined;
    this.total = 0;
    return true;
  }

  /** A pipe passes no waiter. */
  write(chunk: unknown, size: number, waiter?: Waiter): void {
    if (this.state !== "writable" || this.closing !== undefined) {
      const isClosed = this.state === "closed" || (this.state === "erroring" && this.closing);
      waiter?.reject(isClosed || this.state === "writable" ? closedError() : this.error);
      return;
    }
    try {
      if (size !== 1) checkSize(size);
    } catch (error) {
      this.writes.push({ chunk: undefined, size: 0, waiter });
      this.fail(error);
      return;
    }
    this.total += size;
    if (waiter !== undefined) this.lock!.changed(false);
    if (this.inFlight !== undefined) this.writes.push({ chunk, size, waiter });
    else if (this.begin(chunk, size, waiter)) this.resolve();
  }

  /** Passes a chunk to the sink. Returns true if the write is complete, and the caller must end it. */
  begin(chunk: unknown, size: number, waiter: Waiter | undefined): boolean {
    this.inFlight = "write";
    this.writeSize = size;
    this.writeWaiter = waiter;
    const result = this.sink!.write(chunk);
    if (result === undefined && waiter === undefined) return true;
    this.settle(result);
    return false;
  }

  /** Takes the result of the write in flight. */
  settle(result: unknown): void {
    if (result === undefined && this.writeWaiter === undefined) this.resolve();
    else if (result !== DEFERRED) this.watcher.watch(result);
  }

  /** Called when the call in flight has finished. Begins the next one. */
  resolve(): void {
    if (this.inFlight === "close") {
      this.finish();
      return;
    }
    for (;;) {
      this.writeWaiter?.resolve(undefined);
      this.inFlight = this.writeWaiter = undefined;
      // Rounding errors could make the sum negative.
      this.total = this.total > this.writeSize ? this.total - this.writeSize : 0;
      this.lock?.changed(false);
      if (this.state !== "writable") {
        this.finishErroring();
        return;
      }
      if (this.writes.length === 0) break;
      const { chunk, size, waiter } = this.writes.shift();
      if (!this.begin(chunk, size, waiter)) return;
    }
    if (this.closing !== undefined) this.closeSink();
  }

  /** Called when the call in flight has failed. */
  reject(error: unknown): void {
    if (this.inFlight === "close") {
      this.closing!.reject(error);
      this.aborting?.waiter.reject(error);
      this.closing = this.aborting = undefined;
    } else this.writeWaiter?.reject(error);
    this.inFlight = this.writeWaiter = undefined;
    if (this.state === "writable") this.fail(error);
    else this.finishErroring();
  }

  close(): Promise<undefined> {
    if (this.hasEnded || this.closing !== undefined) return rejected(closedError());
    const waiter = (this.closing = withResolvers());
    this.lock?.changed(false);
    if (this.inFlight === undefined) this.closeSink();
    return waiter.promise;
  }

  closeSink(): void {
    const sink = this.sink!;
    this.inFlight = "close";
    this.sink = this.size = undefined;
    this.watcher.watch(sink.close());
  }

  /** A sink that has closed ends the stream well, even if it was aborted meanwhile. */
  finish(): void {
    this.closing!.resolve(undefined);
    this.aborting?.waiter.resolve(undefined);
    this.inFlight = this.closing = this.aborting = this.error = undefined;
    this.state = "closed";
    this.lock?.changed(true);
  }

  abort(reason: unknown): Promise<undefined> {
    if (!this.hasEnded) {
      this.aborted ??= { reason };
      this.aborter?.abort(reason);
    }
    // A listener of the signal may have ended the stream.
    if (this.hasEnded) return resolved();
    if (this.aborting !== undefined) return this.aborting.waiter.promise;
    const waiter = withResolvers();
    this.aborting = { waiter, reason, isLate: this.state === "erroring" };
    this.fail(reason);
    return waiter.promise;
  }

  /** Does nothing if the stream has closed or failed. */
  fail(error: unknown): void {
    if (this.state !== "writable") return;
    this.state = "erroring";
    this.error = error;
    this.size = undefined;
    this.lock?.changed(false);
    if (this.inFlight === undefined) this.finishErroring();
  }

  finishErroring(): void {
    const { aborting, error, sink, writes } = this;
    this.state = "errored";
    this.aborting = this.sink = undefined;
    while (writes.length > 0) writes.shift().waiter?.reject(error);
    const end = (): void => {
      this.closing?.reject(error);
      this.closing = undefined;
      this.lock?.changed(true);
    };
    if (aborting === undefined || aborting.isLate) {
      aborting?.waiter.reject(error);
      end();
      return;
    }
    const { resolve, reject } = aborting.waiter;
    void sink!.abort(aborting.reason).then(
      () => {
        resolve(undefined);
        end();
      },
      (failure: unknown) => {
        reject(failure);
        end();
      },
    );
  }
}

export function closedError(): TypeError {
  return new TypeError("The WritableStream is closed or has failed");
}
