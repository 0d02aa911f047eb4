/** The default reader of a readable stream, and its async iterator. */
import { publish } from "./interfaces.ts";
import { READABLE, STATE } from "./keys.ts";
import { type Readable, type ReadResult, releasedError } from "./readable.ts";
import {
  later,
  LazyPromise,
  type Lock,
  rejected,
  resolved,
  type Waiter,
  withResolvers,
} from "./scheduling.ts";

export function readableOf(stream: unknown): Readable {
  const readable = (stream as { [READABLE]?: Readable } | null | undefined)?.[READABLE];
  if (readable === undefined) throw new TypeError("Expected a ReadableStream");
  return readable;
}

/** The state of a reader of either kind. */
export class ReaderLock implements Lock {
  /** Undefined once the lock is released. */
  readable: Readable | undefined;
  /** Undefined until the program reads `closed`. */
  closing: LazyPromise | undefined;

  constructor(readable: Readable) {
    readable.acquire(this);
    this.readable = readable;
  }

  get closed(): Promise<undefined> {
    if (this.closing === undefined) {
      this.closing = new LazyPromise();
      this.changed();
    }
    return this.closing.promise;
  }

  changed(): void {
    const { closing, readable } = this;
    if (closing === undefined) return;
    if (readable === undefined) closing.fail(releasedError());
    else if (readable.state === "closed") closing.fulfil();
    else if (readable.state === "errored") closing.fail(readable.error);
  }

  cancel(reason: unknown): Promise<undefined> {
    return this.readable?.cancel(reason) ?? rejected(releasedError());
  }

  release(): void {
    const { readable } = this;
    if (readable === undefined) return;
    this.readable = undefined;
    this.changed();
    readable.release();
  }
}

/** The members that both kinds of readers have. */
export class Reader {
  declare readonly [STATE]: ReaderLock;

  constructor(readable: Readable) {
    this[STATE] = new ReaderLock(readable);
  }

  get closed(): Promise<undefined> {
    return this[STATE].closed;
  }

  cancel(reason?: unknown): Promise<undefined> {
    return this[STATE].cancel(reason);
  }

  releaseLock(): void {
    this[STATE].release();
  }
}

export class ReadableStreamDefaultReader extends Reader {
  constructor(stream: unknown) {
    super(readableOf(stream));
  }

  read(): Promise<ReadResult> {
    const readable = this[STATE].readable;
    if (readable === undefined) return rejected(releasedError());
    const waiter = withResolvers<ReadResult>();
    readable.read(waiter);
    return waiter.promise;
  }
}

/** The state of an async iterator. Its calls run one after the other. */
class Iteration implements Lock, Waiter<ReadResult> {
  /** Undefined once the iteration has ended. */
  readable: Readable | undefined;
  readonly preventsCancel: boolean;
  /** Number of the calls that have not settled. */
  open = 0;
  running: Waiter<ReadResult> | undefined;
  last: Promise<ReadResult> | undefined;

  constructor(readable: Readable, preventsCancel: boolean) {
    readable.acquire(this);
    this.readable = readable;
    this.preventsCancel = preventsCancel;
  }

  changed(): void {
    // The next read finds the end.
  }

  /** `end` is the result of a call of `return`, and undefined for `next`. */
  call(end?: ReadResult): Promise<ReadResult> {
    const waiter = withResolvers<ReadResult>();
    const { last } = this;
    this.last = waiter.promise;
    if (this.open++ === 0) this.begin(waiter, end);
    else {
      const begin = (): void => this.begin(waiter, end);
      last!.then(begin, begin);
    }
    return waiter.promise;
  }

  begin(waiter: Waiter<ReadResult>, end: ReadResult | undefined): void {
    const { readable } = this;
    this.running = waiter;
    if (readable === undefined) this.resolve(end ?? { value: undefined, done: true });
    else if (end === undefined) readable.read(this);
    else {
      const cancelled = this.preventsCancel ? resolved(undefined) : readable.cancel(end.value);
      this.release();
      void cancelled.then(
        () => this.resolve(end),
        (error: unknown) => this.reject(error),
      );
    }
  }

  resolve(result: ReadResult): void {
    if (result.done) this.release();
    // Waits a job, so that the source gets its next `pull` before a `break` in the loop cancels it, as in the standard.
    if (this.readable?.isBusy === true) later(() => this.settled().resolve(result));
    else this.settled().resolve(result);
  }

  reject(error: unknown): void {
    this.release();
    this.settled().reject(error);
  }

  settled(): Waiter<ReadResult> {
    const waiter = this.running!;
    this.running = undefined;
    if (--this.open === 0) this.last = undefined;
    return waiter;
  }

  release(): void {
    this.readable?.release();
    this.readable = undefined;
  }
}

interface StreamIterator {
  [STATE]: Iteration;
}

const ITERATOR = {
  next(this: StreamIterator): Promise<ReadResult> {
    return this[STATE].call();
  },
  return(this: StreamIterator, value: unknown): Promise<ReadResult> {
    return this[STATE].call({ value, done: true });
  },
};
// Inherits from the prototype of all async iterators, which has no name.
Object.setPrototypeOf(
  ITERATOR,
  Reflect.getPrototypeOf(Reflect.getPrototypeOf(async function* () {}.prototype as object)!),
);

export function iteratorOf(readable: Readable, preventsCancel: boolean): object {
  const iterator = Object.create(ITERATOR) as StreamIterator;
  iterator[STATE] = new Iteration(readable, preventsCancel);
  return iterator;
}

publish({ Reader, ReadableStreamDefaultReader });
