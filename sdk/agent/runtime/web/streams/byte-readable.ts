/**
 * The state of a readable byte stream. Its reads may bring their own buffers, which the source can fill directly.
 *
 * 1. The stream takes over each buffer that it gets, so the caller's views of it become empty.
 * 2. `fills` has one entry for each waiting read with a buffer. Before them there may be one whose reader is released.
 */
import { Queue } from "./queue.ts";
import { Readable, type ReadResult, type Source } from "./readable.ts";
import type { Waiter } from "./scheduling.ts";

export type View = ArrayBufferView<ArrayBuffer> & { readonly BYTES_PER_ELEMENT?: number };
type ViewClass = new (buffer: ArrayBuffer, offset: number, length: number) => View;

/** The range of a buffer that a read is waiting to have filled. All numbers count bytes. */
interface Fill {
  buffer: ArrayBuffer;
  readonly bufferBytes: number;
  readonly offset: number;
  readonly length: number;
  readonly min: number;
  readonly elementBytes: number;
  readonly Class: ViewClass;
  filled: number;
  isReleased: boolean;
}

/** The state of a `byobRequest`. It is emptied when the request is answered. */
export interface FillRequest {
  readable: ByteReadable | undefined;
  view: Uint8Array<ArrayBuffer> | null;
  /** The public object. */
  helper?: object;
}

const TYPED_ARRAY = Reflect.getPrototypeOf(Uint8Array.prototype)!;

export class ByteReadable extends Readable {
  declare readonly chunks: Queue<Uint8Array<ArrayBuffer>>;
  readonly fills = new Queue<Fill>();
  /** The size of the buffers that the stream allocates for default reads. */
  readonly chunkBytes: number | undefined;
  /** True if the waiting reads have brought their own buffers. */
  isByob = false;
  request: FillRequest | undefined;

  constructor(source: Source, highWaterMark: number, chunkBytes?: number) {
    super(source, highWaterMark);
    this.chunkBytes = chunkBytes;
  }

  /** Returns the request for the unfilled part of the first buffer, if there is one. */
  openRequest(): FillRequest | undefined {
    const fill = this.fills.first;
    if (fill === undefined || this.request !== undefined) return this.request;
    const view = new Uint8Array(fill.buffer, fill.offset + fill.filled, fill.length - fill.filled);
    return (this.request = { readable: this, view });
  }

  dropRequest(): void {
    if (this.request === undefined) return;
    this.request.readable = undefined;
    this.request.view = null;
    this.request = undefined;
  }

  dropFills(): void {
    this.dropRequest();
    this.fills.clear();
  }

  override take(): unknown {
    const chunk = this.chunks.shift();
    this.total -= chunk.length;
    this.refill();
    return chunk;
  }

  override wait(waiter: Waiter<ReadResult>): void {
    this.isByob = false;
    try {
      if (this.chunkBytes !== undefined)
        this.fills.push(fillOf(new Uint8Array(this.chunkBytes), 1));
    } catch (error) {
      waiter.reject(error);
      return;
    }
    super.wait(waiter);
  }

  override renew(): boolean {
    return false;
  }

  /** Throws if the buffer can't be taken over. `min` counts elements. */
  readInto(view: View, min: number, waiter: Waiter<ReadResult>): void {
    this.isDisturbed = true;
    if (this.state === "errored") {
      waiter.reject(this.error);
      return;
    }
    const fill = fillOf(view, min);
    if (this.fills.length === 0) {
      if (this.state === "closed") {
        waiter.resolve({ value: viewOf(fill), done: true });
        return;
      }
      if (this.copyInto(fill)) {
        const value = viewOf(fill);
        this.refill();
        waiter.resolve({ value, done: false });
        return;
      }
      if (this.isClosing) {
        waiter.reject(this.failIncomplete());
        return;
      }
    }
    this.isByob = true;
    this.fills.push(fill);
    this.reads.push(waiter);
    if (this.fills.length === 1) this.pull();
  }

  /** Moves queued bytes into the buffer. Returns true if the read is complete. */
  copyInto(fill: Fill): boolean {
    const { chunks } = this;
    const available = Math.min(fill.length, fill.filled + this.total);
    const whole = available - (available % fill.elementBytes);
    const isComplete = whole >= fill.min;
    const end = isComplete ? whole : available;
    const target = new Uint8Array(fill.buffer, fill.offset, end);
    while (fill.filled < end) {
      const chunk = chunks.first!;
      const count = Math.min(chunk.length, end - fill.filled);
      target.set(chunk.subarray(0, count), fill.filled);
      if (count === chunk.length) chunks.shift();
      else chunks.items[chunks.head] = chunk.subarray(count);
      fill.filled += count;
      this.total -= count;
    }
    return isComplete;
  }

  override enqueue(chunk: View): boolean {
    const { byteOffset, byteLength } = chunk;
    const bytes = new Uint8Array(chunk.buffer.transfer(), byteOffset, byteLength);
    const fill = this.fills.first;
    if (fill !== undefined) {
      if (fill.buffer.detached) throw new TypeError("The buffer of byobRequest is detached");
      this.dropRequest();
      fill.buffer = fill.buffer.transfer();
      if (fill.isReleased) this.requeue(this.fills.shift(), 0);
    }
    this.push(bytes);
    if (this.isByob) this.serve([]);
    else this.passOn();
    return this.pull();
  }

  push(bytes: Uint8Array<ArrayBuffer>): void {
    this.chunks.push(bytes);
    this.total += bytes.length;
  }

  /** Moves the filled bytes after the first `kept` back to the queue. */
  requeue(fill: Fill, kept: number): void {
    const { buffer, offset, filled } = fill;
    if (filled > kept) this.push(new Uint8Array(buffer.slice(offset + kept, offset + filled)));
    fill.filled = kept;
  }

  /** Answers the waiting reads from the queue. `complete` has the buffers of the first ones, which need no more bytes. */
  serve(complete: Fill[]): void {
    const { fills } = this;
    while (this.total > 0 && fills.length > 0 && this.copyInto(fills.first!))
      complete.push(fills.shift());
    // A program can run code when a read resolves, so the state is complete before that.
    this.deliver(complete);
    this.passOn();
  }

  /** Gives whole chunks to the waiting default reads. */
  passOn(): void {
    const { fills, reads } = this;
    while (!this.isByob && this.total > 0 && reads.length > 0) {
      // The read does not need the buffer that the stream has allocated.
      if (fills.length > 0) fills.shift();
      const waiter = reads.shift();
      const value = this.chunks.shift();
      this.total -= value.length;
      waiter.resolve({ value, done: false });
    }
  }

  deliver(complete: readonly Fill[]): void {
    const done = this.state === "closed";
    const waiters = complete.map(() => this.reads.shift());
    for (const [i, fill] of complete.entries()) waiters[i]!.resolve({ value: viewOf(fill), done });
  }

  /** Called when the source has written `count` bytes to the first buffer, or to `view`, which has taken its place. */
  respond(count: number, view?: View): void {
    const { fills, reads } = this;
    const fill = fills.first!;
    if ((this.state === "closed") !== (count === 0))
      throw new TypeError("A response must be empty if the stream is closed, and only then");
    if (view !== undefined && view.byteOffset !== fill.offset + fill.filled)
      throw new RangeError("The view must begin where the view of byobRequest begins");
    if (view !== undefined && view.buffer.byteLength !== fill.bufferBytes)
      throw new RangeError("The buffer must have the size of the buffer of byobRequest");
    if (fill.filled + count > fill.length)
      throw new RangeError("The response is longer than the view of byobRequest");
    fill.buffer = (view ?? fill).buffer.transfer();
    fill.filled += count;
    this.dropRequest();
    if (this.state === "closed") {
      if (fill.isReleased) fills.shift();
      this.deliver(Array.from({ length: reads.length }, () => fills.shift()));
    } else if (fill.isReleased) {
      this.requeue(fills.shift(), 0);
      this.serve([]);
    } else if (fill.filled >= fill.min) {
      this.requeue(fills.shift(), fill.filled - (fill.filled % fill.elementBytes));
      this.serve([fill]);
    }
    this.pull();
  }

  override close(): void {
    const fill = this.fills.first;
    const isCut = fill !== undefined && fill.filled % fill.elementBytes !== 0;
    if (isCut && this.isOpen && this.total === 0) throw this.failIncomplete();
    super.close();
  }

  failIncomplete(): TypeError {
    const error = new TypeError("The stream has closed with too few bytes for the read");
    this.fail(error);
    return error;
  }

  /** Reads with their own buffers wait until the source has given these back. */
  override finish(): void {
    this.end("closed");
    if (!this.isByob) this.endReads();
  }

  override fail(error: unknown): void {
    if (this.state === "readable") this.dropFills();
    super.fail(error);
  }

  override cancel(reason: unknown): Promise<undefined> {
    if (this.state === "readable") this.dropFills();
    return super.cancel(reason);
  }

  /** Keeps the first buffer, because the source may be writing to it. */
  override release(): void {
    const fill = this.fills.first;
    this.fills.clear();
    if (fill !== undefined) {
      fill.isReleased = true;
      this.fills.push(fill);
    }
    super.release();
  }
}

function fillOf(view: View, min: number): Fill {
  // The tag names the built-in class, also for a subclass such as Buffer.
  const name = Reflect.get(TYPED_ARRAY, Symbol.toStringTag, view) as string | undefined;
  const Class = Reflect.get(globalThis, name ?? "DataView") as ViewClass;
  const { byteOffset: offset, byteLength: length, BYTES_PER_ELEMENT: elementBytes = 1 } = view;
  const buffer = view.buffer.transfer();
  return {
    ...{ buffer, bufferBytes: buffer.byteLength, offset, length, elementBytes, Class },
    ...{ min: min * elementBytes, filled: 0, isReleased: false },
  };
}

function viewOf({ Class, buffer, offset, filled, elementBytes }: Fill): View {
  return new Class(buffer.transfer(), offset, filled / elementBytes);
}
