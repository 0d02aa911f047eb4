/** The public classes of a readable stream and its default controller. */
import { readableFrom } from "./from.ts";
import {
  countOf,
  fieldsOf,
  helperOf,
  highWaterMarkOf,
  illegalConstructor,
  methodOf,
  optionsOf,
  publish,
  type Strategy,
  strategyOf,
} from "./interfaces.ts";
import { READABLE, STATE } from "./keys.ts";
import { Pipe, pipeOptionsOf } from "./pipe.ts";
import { ProgramSource, Readable } from "./readable.ts";
import { iteratorOf, ReadableStreamDefaultReader, readableOf } from "./readers.ts";
import { invoke, rejected, withResolvers } from "./scheduling.ts";
import { Tee } from "./tee.ts";
import { writableOf } from "./writable-stream.ts";

interface ByteStreams {
  create(source: ProgramSource, strategy: Strategy, chunkBytes: number | undefined): Readable;
  reader(stream: ReadableStream): object;
  /** Returns undefined if the stream is no byte stream. */
  tee(readable: Readable): Tee | undefined;
}

/** Has `bytes` in programs that may create byte streams (see web-globals.ts of the node). */
export const optional: { bytes?: ByteStreams } = {};

class ReadableStreamDefaultController {
  declare [STATE]: Readable;

  constructor() {
    illegalConstructor();
  }

  get desiredSize(): number | null {
    return this[STATE].desiredSize;
  }

  close(): void {
    this[STATE].requireOpen();
    this[STATE].close();
  }

  enqueue(chunk?: unknown): void {
    const readable = this[STATE];
    readable.requireOpen();
    readable.enqueue(chunk);
  }

  error(error?: unknown): void {
    this[STATE].fail(error);
  }
}

export class ReadableStream {
  declare [READABLE]: Readable;

  constructor(underlyingSource?: unknown, queuing?: unknown) {
    const self = fieldsOf(underlyingSource, "source of a stream");
    const strategy = strategyOf(queuing);
    const { autoAllocateChunkSize: given } = self;
    const chunkBytes = given === undefined ? undefined : countOf(given, "autoAllocateChunkSize");
    const source = new ProgramSource(self, methodOf(self, "cancel"), methodOf(self, "pull"));
    const start = methodOf(self, "start");
    const { type } = self;
    let readable: Readable;
    if (type === undefined) {
      readable = new Readable(source, highWaterMarkOf(strategy, 1), strategy.size);
      source.controller = helperOf(ReadableStreamDefaultController, readable);
    } else if (textOf(type) !== "bytes")
      throw new TypeError('The type of a stream must be "bytes"');
    else if (optional.bytes === undefined)
      throw new TypeError('Byte streams are only there if the program has the literal "bytes"');
    else readable = optional.bytes.create(source, strategy, chunkBytes);
    this[READABLE] = readable;
    readable.watcher.watch(start && invoke(start, self, source.controller));
  }

  static from(iterable: unknown): ReadableStream {
    return streamOver(readableFrom(iterable));
  }

  get locked(): boolean {
    return this[READABLE].lock !== undefined;
  }

  cancel(reason?: unknown): Promise<undefined> {
    try {
      this[READABLE].requireUnlocked();
    } catch (error) {
      return rejected(error);
    }
    return this[READABLE].cancel(reason);
  }

  getReader(options?: unknown): object {
    const { mode } = optionsOf(options);
    if (mode === undefined) return new ReadableStreamDefaultReader(this);
    if (textOf(mode) !== "byob" || optional.bytes === undefined)
      throw new TypeError(
        'The only mode of a reader is "byob", and it needs a stream with type: "bytes"',
      );
    return optional.bytes.reader(this);
  }

  pipeThrough(pair: unknown, options?: unknown): unknown {
    const source = readableOf(this);
    const { readable } = optionsOf(pair);
    readableOf(readable);
    const target = writableOf(optionsOf(pair).writable);
    new Pipe(source, target, pipeOptionsOf(options)).start();
    return readable;
  }

  pipeTo(destination: unknown, options?: unknown): Promise<undefined> {
    const waiter = withResolvers();
    try {
      new Pipe(readableOf(this), writableOf(destination), pipeOptionsOf(options), waiter).start();
    } catch (error) {
      waiter.reject(error);
    }
    return waiter.promise;
  }

  tee(): ReadableStream[] {
    const readable = this[READABLE];
    const { branches } = optional.bytes?.tee(readable) ?? new Tee(readable);
    return [streamOver(branches[0]), streamOver(branches[1])];
  }

  values(options?: unknown): object {
    return iteratorOf(this[READABLE], Boolean(optionsOf(options).preventCancel));
  }
}

/** Converts the value of an option, which may be an object with `toString`. */
const textOf: (value: unknown) => string = String;

export function streamOver(readable: Readable): ReadableStream {
  const stream = Object.create(ReadableStream.prototype) as ReadableStream;
  stream[READABLE] = readable;
  return stream;
}

Object.defineProperty(ReadableStream.prototype, Symbol.asyncIterator, {
  value: Reflect.get(ReadableStream.prototype, "values"),
  writable: true,
  configurable: true,
});
publish({ ReadableStream, ReadableStreamDefaultController });
