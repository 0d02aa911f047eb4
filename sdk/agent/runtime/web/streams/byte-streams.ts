/** Adds byte streams to ReadableStream: their public classes, and their tee. */
import { ByteReadable, type FillRequest, type View } from "./byte-readable.ts";
import {
  countOf,
  helperOf,
  highWaterMarkOf,
  illegalConstructor,
  optionsOf,
  publish,
} from "./interfaces.ts";
import { STATE } from "./keys.ts";
import { optional } from "./readable-stream.ts";
import { type Readable, type ReadResult, releasedError, type Source } from "./readable.ts";
import { Reader, readableOf } from "./readers.ts";
import { withResolvers } from "./scheduling.ts";
import { Tee } from "./tee.ts";

function checkView(value: unknown): asserts value is View {
  if (!ArrayBuffer.isView(value)) throw new TypeError("Expected a typed array or a DataView");
  if ((value as View).buffer.detached) throw new TypeError("The buffer of the view is detached");
}

function checkFilledView(value: unknown): asserts value is View {
  checkView(value);
  if (value.byteLength === 0) throw new TypeError("The view must not be empty");
}

class ReadableStreamBYOBRequest {
  declare [STATE]: FillRequest;

  constructor() {
    illegalConstructor();
  }

  get view(): Uint8Array | null {
    return this[STATE].view;
  }

  respond(bytesWritten: unknown): void {
    const count = countOf(bytesWritten, "bytesWritten");
    const readable = streamOfRequest(this[STATE]);
    checkView(this[STATE].view);
    readable.respond(count);
  }

  respondWithNewView(view: unknown): void {
    checkView(view);
    streamOfRequest(this[STATE]).respond(view.byteLength, view);
  }
}

function streamOfRequest({ readable }: FillRequest): ByteReadable {
  if (readable === undefined) throw new TypeError("This byobRequest is no longer valid");
  return readable;
}

class ReadableByteStreamController {
  declare [STATE]: ByteReadable;

  constructor() {
    illegalConstructor();
  }

  get byobRequest(): object | null {
    const request = this[STATE].openRequest();
    if (request === undefined) return null;
    return (request.helper ??= helperOf(ReadableStreamBYOBRequest, request));
  }

  get desiredSize(): number | null {
    return this[STATE].desiredSize;
  }

  close(): void {
    this[STATE].requireOpen();
    this[STATE].close();
  }

  enqueue(chunk: unknown): void {
    checkFilledView(chunk);
    this[STATE].requireOpen();
    this[STATE].enqueue(chunk);
  }

  error(error?: unknown): void {
    this[STATE].fail(error);
  }
}

class ReadableStreamBYOBReader extends Reader {
  constructor(stream: unknown) {
    const readable = readableOf(stream);
    if (!(readable instanceof ByteReadable))
      throw new TypeError("A BYOB reader needs a byte stream");
    super(readable);
  }

  read(view: unknown, options?: unknown): Promise<ReadResult> {
    const waiter = withResolvers<ReadResult>();
    try {
      checkFilledView(view);
      const { min = 1 } = optionsOf(options);
      const count = countOf(min, "min");
      if (count === 0) throw new TypeError("min must be positive");
      if (count * (view.BYTES_PER_ELEMENT ?? 1) > view.byteLength)
        throw new RangeError("min must not exceed the length of the view");
      const readable = this[STATE].readable as ByteReadable | undefined;
      if (readable === undefined) throw releasedError();
      readable.readInto(view, count, waiter);
    } catch (error) {
      waiter.reject(error);
    }
    return waiter.promise;
  }
}

/** Gives each branch its own bytes, and passes the buffer of a branch's read on to the source. */
class ByteTee extends Tee {
  declare readonly readable: ByteReadable;
  declare readonly branches: readonly [ByteReadable, ByteReadable];
  /** The branch whose buffer the running read fills. */
  filling: ByteReadable | undefined;

  override branchOf(source: Source): Readable {
    return new ByteReadable(source, 0);
  }

  override read(branch: ByteReadable): void {
    const view = branch.openRequest()?.view;
    this.filling = view ? branch : undefined;
    if (view) this.readable.readInto(view, 1, this);
    else this.readable.read(this);
  }

  override distribute(chunk: Uint8Array<ArrayBuffer>): void {
    const { filling, branches } = this;
    const first = filling ?? branches[0];
    const second = branches[first === branches[0] ? 1 : 0];
    const copy = second.isOpen ? chunk.slice() : undefined;
    if (first.isOpen && filling !== undefined) first.respond(chunk.length, chunk);
    else if (first.isOpen) first.enqueue(chunk);
    if (second.isOpen) second.enqueue(copy!);
  }

  override close(view: View | undefined): void {
    for (const branch of this.branches) {
      try {
        branch.close();
      } catch {
        // The branch has failed, because its read has only a part of an element. Its reader gets that error.
      }
    }
    for (const branch of this.branches)
      if (branch.fills.length > 0) branch.respond(0, branch === this.filling ? view : undefined);
  }
}

optional.bytes = {
  create(source, strategy, chunkBytes) {
    if (strategy.size !== undefined) throw new RangeError("A byte stream takes no size function");
    const readable = new ByteReadable(source, highWaterMarkOf(strategy, 0), chunkBytes);
    if (chunkBytes === 0) throw new TypeError("autoAllocateChunkSize must be positive");
    source.controller = helperOf(ReadableByteStreamController, readable);
    return readable;
  },
  reader: (stream) => new ReadableStreamBYOBReader(stream),
  tee: (readable) => (readable instanceof ByteReadable ? new ByteTee(readable) : undefined),
};

publish({ ReadableByteStreamController, ReadableStreamBYOBReader, ReadableStreamBYOBRequest });
