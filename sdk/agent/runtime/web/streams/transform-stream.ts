/** The public classes of a transform stream and its controller, and the state that joins its two sides. */
import {
  fieldsOf,
  helperOf,
  highWaterMarkOf,
  illegalConstructor,
  methodOf,
  publish,
  type Strategy,
  strategyOf,
} from "./interfaces.ts";
import { callbacks, STATE, WRITABLE } from "./keys.ts";
import { type ReadableStream, streamOver } from "./readable-stream.ts";
import { Readable, type Source } from "./readable.ts";
import {
  attempt,
  type Callback,
  invoke,
  isFulfilled,
  rejected,
  resolved,
  Task,
  type Waiter,
  Watcher,
  withResolvers,
} from "./scheduling.ts";
import { WritableStream } from "./writable-stream.ts";
import { DEFERRED, type Sink, Writable } from "./writable.ts";

interface Transformer {
  /** The `this` of the methods. */
  readonly self: unknown;
  readonly transform: Callback | undefined;
  readonly flush: Callback | undefined;
  readonly cancel: Callback | undefined;
}

/** The sink of the writable side, and the source of the readable side. */
class Transform extends Task implements Sink, Source, Waiter {
  readonly usesOutlet = true;
  readonly readable: Readable;
  readonly writable: Writable;
  readonly controller = helperOf(TransformStreamDefaultController, this);
  /** Undefined once the stream has begun to end. */
  transformer: Transformer | undefined;
  /** True while the readable side wants no chunk. */
  hasBackpressure = true;
  /** True while a chunk waits for the end of the backpressure. */
  isWaiting = false;
  chunk: unknown;
  watcher: Watcher | undefined;
  /** The result of `flush` or `cancel`, of which only one runs. */
  ended: Promise<unknown> | undefined;

  constructor(transformer: Transformer, writing: Strategy, reading: Strategy) {
    super();
    this.transformer = transformer;
    this.readable = new Readable(this, highWaterMarkOf(reading, 0), reading.size);
    this.writable = new Writable(this, highWaterMarkOf(writing, 1), writing.size);
  }

  pull(): void {
    this.hasBackpressure = false;
    if (!this.isWaiting) return;
    this.isWaiting = false;
    this.resume();
  }

  /** Transforms the chunk that has waited. */
  run(): void {
    const chunk = this.chunk;
    const writable = this.writable;
    this.chunk = this.owner = undefined;
    if (writable.state === "erroring") writable.reject(writable.error);
    else writable.settle(this.write(chunk));
  }

  write(chunk: unknown): unknown {
    if (this.hasBackpressure) {
      this.isWaiting = true;
      this.chunk = chunk;
      this.pause();
      return DEFERRED;
    }
    const transformer = this.transformer;
    // The readable side is being cancelled, which will fail the writable side.
    if (transformer === undefined) return this.ended!.then(() => rejected(this.writable.error));
    let result: unknown;
    try {
      if (transformer.transform === undefined) {
        this.enqueue(chunk);
        return undefined;
      }
      callbacks.count++;
      result = invoke(transformer.transform, transformer.self, chunk, this.controller);
    } catch (error) {
      result = rejected(error);
    }
    // Most async transformers wait for nothing.
    if (result === undefined || isFulfilled(result)) return undefined;
    (this.watcher ??= new Watcher(this)).watch(result);
    return DEFERRED;
  }

  /** Called when the promise of `transform` has resolved. */
  resolve(): void {
    this.writable.resolve();
  }

  reject(error: unknown): void {
    this.fail(error);
    this.writable.reject(error);
  }

  enqueue(chunk: unknown): void {
    const readable = this.readable;
    if (readable.outlet !== undefined) {
      readable.outlet.write(chunk);
      return;
    }
    readable.requireOpen();
    try {
      if (!readable.enqueue(chunk)) this.hasBackpressure = true;
    } catch (error) {
      this.failWritable(error);
      throw readable.error;
    }
  }

  fail(error: unknown): void {
    this.readable.fail(error);
    this.failWritable(error);
  }

  failWritable(error: unknown): void {
    this.transformer = undefined;
    this.writable.fail(error);
    // A chunk that waits must get the error.
    this.pull();
  }

  close(): Promise<unknown> {
    const { readable } = this;
    const close = (): void => {
      if (readable.state === "errored") throw readable.error;
      readable.close();
    };
    return this.end("flush", this.controller, close, (error) => readable.fail(error));
  }

  abort(reason: unknown): Promise<unknown> {
    const { readable } = this;
    const abort = (): void => {
      if (readable.state === "errored") throw readable.error;
      readable.fail(reason);
    };
    return this.end("cancel", reason, abort, (error) => readable.fail(error));
  }

  cancel(reason: unknown): Promise<unknown> {
    const { writable } = this;
    // The cancellation rejects with the writable side's error if that exists already, or arises during the transformer's `cancel`.
    const mayFail = writable.state === "errored" || this.transformer?.cancel !== undefined;
    const cancel = (): void => {
      if (mayFail && writable.state === "errored") throw writable.error;
      this.failWritable(reason);
    };
    return this.end("cancel", reason, cancel, (error) => this.failWritable(error));
  }

  /** Calls the transformer's last method, and then ends the other side. */
  end(
    method: "flush" | "cancel",
    argument: unknown,
    done: () => void,
    failed: (error: unknown) => void,
  ): Promise<unknown> {
    if (this.ended !== undefined) return this.ended;
    const { transformer } = this;
    const { promise, resolve } = withResolvers<unknown>();
    // The method may end the other side, which must find this promise.
    this.ended = promise;
    const result = attempt(transformer?.[method], transformer?.self, argument);
    this.transformer = undefined;
    resolve(
      result.then(done, (error: unknown): never => {
        failed(error);
        throw error;
      }),
    );
    return promise;
  }
}

class TransformStreamDefaultController {
  declare [STATE]: Transform;

  constructor() {
    illegalConstructor();
  }

  get desiredSize(): number | null {
    return this[STATE].readable.desiredSize;
  }

  enqueue(chunk?: unknown): void {
    this[STATE].enqueue(chunk);
  }

  error(error?: unknown): void {
    this[STATE].fail(error);
  }

  terminate(): void {
    this[STATE].readable.close();
    this[STATE].failWritable(new TypeError("The TransformStream was terminated"));
  }
}

export class TransformStream {
  declare readonly [STATE]: { readable: ReadableStream; writable: WritableStream };

  constructor(given?: unknown, writableStrategy?: unknown, readableStrategy?: unknown) {
    const self = fieldsOf(given ?? undefined, "transformer");
    const writing = strategyOf(writableStrategy);
    const reading = strategyOf(readableStrategy);
    const cancel = methodOf(self, "cancel");
    const flush = methodOf(self, "flush");
    const { readableType } = self;
    const start = methodOf(self, "start");
    const transformer = { self, cancel, flush, transform: methodOf(self, "transform") };
    if (self.writableType !== undefined || readableType !== undefined)
      throw new RangeError("A TransformStream has no readableType or writableType");
    const transform = new Transform(transformer, writing, reading);
    const writable = Object.create(WritableStream.prototype) as WritableStream;
    writable[WRITABLE] = transform.writable;
    this[STATE] = { readable: streamOver(transform.readable), writable };
    const result = start && invoke(start, self, transform.controller);
    const started = result === undefined ? undefined : resolved(result);
    transform.writable.watcher.watch(started);
    transform.readable.watcher.watch(started);
  }

  get readable(): ReadableStream {
    return this[STATE].readable;
  }

  get writable(): WritableStream {
    return this[STATE].writable;
  }
}

publish({ TransformStream, TransformStreamDefaultController });
