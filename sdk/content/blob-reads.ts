/** Reads the blobs that a client sends. Reading takes time, and later messages must not overtake the blob. */
import type { BlobLike } from "./encode.ts";

/** The longest delay of a timer. */
const TIMER_MS_MAX = 2 ** 31 - 1;

interface Waiting {
  /** Undefined while the message's own blob is being read. */
  pass: (() => void) | undefined;
  readonly drop: (why: Dropped) => void;
  readonly timer: ReturnType<typeof setTimeout> | undefined;
}

type Dropped = "late" | "closed";

export class BlobReads<Unsent> {
  /** In the order of the calls. */
  readonly #waiting = new Set<Waiting>();
  readonly #unsent: (why: Dropped) => Promise<Unsent>;

  /** `unsent` makes the result of a message that is dropped while it waits. */
  constructor(unsent: (why: Dropped) => Promise<Unsent>) {
    this.#unsent = unsent;
  }

  /**
   * Calls `send` in the order of these calls, and at once if no blob is being read. A read that fails or passes
   * `timeoutMs` ends only its own call.
   */
  inOrder<Ready extends string | Uint8Array, Result>(
    body: Ready | BlobLike,
    timeoutMs: number,
    send: (body: Ready | Uint8Array, leftMs: number) => Promise<Result>,
  ): Promise<Result | Unsent> {
    const isReady = typeof body === "string" || body instanceof Uint8Array;
    if (isReady && this.#waiting.size === 0) return send(body, timeoutMs);
    return new Promise((resolve, reject) => {
      const endMs = Date.now() + timeoutMs;
      const timeOut = (): void => {
        waiting.drop("late");
        this.#remove(waiting);
      };
      const waiting: Waiting = {
        pass: undefined,
        drop: (why) => resolve(this.#unsent(why)),
        timer: timeoutMs > TIMER_MS_MAX ? undefined : setTimeout(timeOut, timeoutMs),
      };
      this.#waiting.add(waiting);
      const read = async (): Promise<void> => {
        const ready = isReady ? body : new Uint8Array(await body.arrayBuffer());
        waiting.pass = () => {
          const leftMs = endMs - Date.now();
          if (leftMs <= 0) waiting.drop("late");
          // The executor turns an exception of `send` into a rejection of this call alone.
          else resolve(new Promise((sent) => sent(send(ready, leftMs))));
        };
        this.#passReady();
      };
      read().catch((error: unknown) => {
        reject(error instanceof Error ? error : new Error(String(error)));
        this.#remove(waiting);
      });
    });
  }

  /** Drops the messages that wait. The client calls it when it is closed. */
  close(): void {
    for (const { drop, timer } of this.#waiting) {
      clearTimeout(timer);
      drop("closed");
    }
    this.#waiting.clear();
  }

  #remove(waiting: Waiting): void {
    clearTimeout(waiting.timer);
    this.#waiting.delete(waiting);
    this.#passReady();
  }

  #passReady(): void {
    for (const waiting of this.#waiting) {
      if (waiting.pass === undefined) return;
      clearTimeout(waiting.timer);
      this.#waiting.delete(waiting);
      waiting.pass();
    }
  }
}
