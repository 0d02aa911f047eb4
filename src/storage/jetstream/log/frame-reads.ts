/**
 * Limits the number of concurrent reads from the leaders of the streams, because NATS servers disconnect a client that
 * requests too much at once. Also caches frames that are probably needed again.
 *
 * Owns the reads in flight and the cache.
 * 1. The reads in flight have at most READ_BYTES_MAX bytes together, except that a single larger read is allowed. Other
 *    reads wait in order.
 * 2. Frames never change. So a frame that is in the cache, or is being read into it, is not requested again.
 */
import { freeBytes } from "../../../base/bytes.ts";
import { Queue } from "../../../base/collections/queue.ts";

const READS_AT_ONCE = 64;
const READ_BYTES_MAX = 8 * 1024 * 1024;
const CACHE_BYTES_MAX = 32 * 1024 * 1024;

type Frame = Uint8Array | undefined;

interface CachedFrame {
  readonly frame: Promise<Frame>;
  readonly bytes: number;
  /** The frame, if no caller has a reference to it. Its memory is freed when it leaves the cache. */
  unshared?: Uint8Array | undefined;
}

export class FrameReads {
  readonly #waiting = new Queue<{ readonly bytes: number; readonly start: () => void }>();
  /** Cached frames by stream and stream sequence, oldest first. */
  readonly #cache = new Map<string, CachedFrame>();
  readonly #cacheBytesMax: number;
  #cacheBytes = 0;
  #reads = 0;
  #readBytes = 0;

  constructor(cacheBytesMax = CACHE_BYTES_MAX) {
    this.#cacheBytesMax = cacheBytesMax;
  }

  /** Reads a frame that the caller may keep and change. */
  async read(bytes: number, request: () => Promise<Frame>): Promise<Frame> {
    if (!this.#mayStart(bytes)) {
      await new Promise<void>((start) => this.#waiting.push({ bytes, start }));
    } else this.#start(bytes);
    try {
      return await request();
    } finally {
      this.#finish(bytes);
    }
  }

  /** Reads a frame that several callers share. The callers must not change the frame. */
  shared(key: string, bytes: number, request: () => Promise<Frame>): Promise<Frame> {
    const cached = this.#cache.get(key);
    if (cached !== undefined) {
      cached.unshared = undefined;
      return cached.frame;
    }
    const frame = this.read(bytes, request);
    frame.catch(() => this.#forget(key));
    this.#keep(key, { frame, bytes });
    return frame;
  }

  /** Caches a frame that was read, and takes over its ArrayBuffer. The caller must not use the frame afterwards. */
  keep(key: string, frame: Uint8Array): void {
    if (this.#cache.has(key)) return;
    this.#keep(key, { frame: Promise.resolve(frame), bytes: frame.length, unshared: frame });
  }

  /** Resolves with a copy of a frame in the cache, which the caller may keep and change. */
  async copy(key: string): Promise<Frame> {
    const cached = this.#cache.get(key);
    // Copies an unshared frame at once, because it may be freed during a wait.
    const frame = cached?.unshared ?? (await cached?.frame);
    return frame && new Uint8Array(frame);
  }

  #keep(key: string, cached: CachedFrame): void {
    this.#cache.set(key, cached);
    this.#cacheBytes += cached.bytes;
    for (const oldest of this.#cache.keys()) {
      if (this.#cacheBytes <= this.#cacheBytesMax || oldest === key) break;
      this.#forget(oldest);
    }
  }

  #forget(key: string): void {
    const cached = this.#cache.get(key);
    this.#cacheBytes -= cached?.bytes ?? 0;
    this.#cache.delete(key);
    if (cached?.unshared !== undefined) freeBytes(cached.unshared);
  }

  #mayStart(bytes: number): boolean {
    if (this.#reads === 0) return true;
    return this.#reads < READS_AT_ONCE && this.#readBytes + bytes <= READ_BYTES_MAX;
  }

  #start(bytes: number): void {
    this.#reads++;
    this.#readBytes += bytes;
  }

  #finish(bytes: number): void {
    this.#reads--;
    this.#readBytes -= bytes;
    for (let next = this.#waiting.peek(); next !== undefined; next = this.#waiting.peek()) {
      if (!this.#mayStart(next.bytes)) return;
      this.#waiting.shift();
      this.#start(next.bytes);
      next.start();
    }
  }
}
