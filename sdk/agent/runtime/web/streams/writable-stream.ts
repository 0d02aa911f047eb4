/** The public classes of a writable stream, its controller and its writer. */
import {
  fieldsOf,
  helperOf,
  highWaterMarkOf,
  illegalConstructor,
  methodOf,
  publish,
  strategyOf,
} from "./interfaces.ts";
import { STATE, WRITABLE } from "./keys.ts";
import { releasedError } from "./readable.ts";
import {
  attempt,
  type Callback,
  invoke,
  LazyPromise,
  type Lock,
  rejected,
  withResolvers,
} from "./scheduling.ts";
import { type Sink, Writable } from "./writable.ts";

export function writableOf(stream: unknown): Writable {
  const writable = (stream as Partial<WritableStream> | null | undefined)?.[WRITABLE];
  if (writable === undefined) throw new TypeError("Expected a WritableStream");
  return writable;
}

/** The sink that a program has given to a stream. */
class ProgramSink implements Sink {
  readonly self: unknown;
  readonly methods: Readonly<Record<keyof Sink, Callback | undefined>>;
  controller: unknown;

  constructor(self: unknown, methods: ProgramSink["methods"]) {
    this.self = self;
    this.methods = methods;
  }

  write(chunk: unknown): unknown {
    const write = this.methods.write;
    try {
      return write && invoke(write, this.self, chunk, this.controller);
    } catch (error) {
      return rejected(error);
    }
  }

  close(): Promise<unknown> {
    return attempt(this.methods.close, this.self);
  }

  abort(reason: unknown): Promise<unknown> {
    return attempt(this.methods.abort, this.self, reason);
  }
}

class WritableStreamDefaultController {
  declare [STATE]: Writable;

  constructor() {
    illegalConstructor();
  }

  /** An earlier draft of the standard had this member. */
  get abortReason(): unknown {
    return this[STATE].aborted?.reason;
  }

  get signal(): AbortSignal {
    return this[STATE].signal;
  }

  error(error?: unknown): void {
    this[STATE].fail(error);
  }
}

export class WritableStream {
  declare [WRITABLE]: Writable;

  constructor(underlyingSink?: unknown, queuing?: unknown) {
    const self = fieldsOf(underlyingSink, "sink of a stream");
    const strategy = strategyOf(queuing);
    const abort = methodOf(self, "abort");
    const close = methodOf(self, "close");
    const start = methodOf(self, "start");
    const { type } = self;
    const sink = new ProgramSink(self, { abort, close, write: methodOf(self, "write") });
    if (type !== undefined) throw new RangeError("A WritableStream has no type");
    const writable = new Writable(sink, highWaterMarkOf(strategy, 1), strategy.size);
    sink.controller = helperOf(WritableStreamDefaultController, writable);
    this[WRITABLE] = writable;
    writable.watcher.watch(start && invoke(start, self, sink.controller));
  }

  get locked(): boolean {
    return this[WRITABLE].lock !== undefined;
  }

  abort(reason?: unknown): Promise<undefined> {
    return refusalOf(this) ?? this[WRITABLE].abort(reason);
  }

  close(): Promise<undefined> {
    return refusalOf(this) ?? this[WRITABLE].close();
  }

  getWriter(): WritableStreamDefaultWriter {
    return new WritableStreamDefaultWriter(this);
  }
}

function refusalOf(stream: unknown): Promise<never> | undefined {
  try {
    writableOf(stream).requireUnlocked();
    return undefined;
  } catch (error) {
    return rejected(error);
  }
}

class WriterLock implements Lock {
  /** Undefined once the lock is released. */
  writable: Writable | undefined;
  readonly ready = new LazyPromise();
  readonly closed = new LazyPromise();

  constructor(writable: Writable) {
    writable.requireUnlocked();
    writable.lock = this;
    this.writable = writable;
    this.changed(writable.hasEnded);
  }

  changed(isOver: boolean): void {
    const { state, error, closing, total, highWaterMark } = this.writable!;
    const { ready, closed } = this;
    if (state === "writable" && closing === undefined && total >= highWaterMark) ready.renew();
    else if (state === "writable" || state === "closed") ready.fulfil();
    else if (ready.state !== "rejected") ready.fail(error);
    if (!isOver || closed.state !== "pending") return;
    if (state === "closed") closed.fulfil();
    else closed.fail(error);
  }
}

class WritableStreamDefaultWriter {
  declare readonly [STATE]: WriterLock;

  constructor(stream: unknown) {
    this[STATE] = new WriterLock(writableOf(stream));
  }

  get closed(): Promise<undefined> {
    return this[STATE].closed.promise;
  }

  get desiredSize(): number | null {
    const { writable } = this[STATE];
    if (writable === undefined) throw releasedError();
    return writable.desiredSize;
  }

  get ready(): Promise<undefined> {
    return this[STATE].ready.promise;
  }

  abort(reason?: unknown): Promise<undefined> {
    return this[STATE].writable?.abort(reason) ?? rejected(releasedError());
  }

  close(): Promise<undefined> {
    return this[STATE].writable?.close() ?? rejected(releasedError());
  }

  releaseLock(): void {
    const lock = this[STATE];
    if (lock.writable === undefined) return;
    const error = releasedError();
    lock.ready.fail(error);
    lock.closed.fail(error);
    lock.writable = lock.writable.lock = undefined;
  }

  write(chunk?: unknown): Promise<undefined> {
    const lock = this[STATE];
    const size = lock.writable?.measure(chunk);
    // The strategy's function may have released the lock.
    if (lock.writable === undefined) return rejected(releasedError());
    const waiter = withResolvers();
    lock.writable.write(chunk, size!, waiter);
    return waiter.promise;
  }
}

publish({ WritableStream, WritableStreamDefaultController, WritableStreamDefaultWriter });
