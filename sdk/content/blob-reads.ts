/** Reads the blobs that a client sends. Reading takes time, and later messages must not overtake the blob. */
import type { BlobLike } from "./encode.ts";

export class BlobReads {
  /** Resolves when the newest message was passed on. Undefined while no message waits. */
  #last: Promise<unknown> | undefined;

  /** Calls `send` in the order of these calls, and at once if no blob is being read. A failed read rejects only its own call. */
  inOrder<Ready extends string | Uint8Array, Result>(
    body: Ready | BlobLike,
    send: (body: Ready | Uint8Array) => Promise<Result>,
  ): Promise<Result> {
    const isReady = typeof body === "string" || body instanceof Uint8Array;
    if (isReady && this.#last === undefined) return send(body);
    const passed = (this.#last ?? Promise.resolve()).then(async () => {
      const read = isReady ? body : new Uint8Array(await body.arrayBuffer());
      // The wrapper lets the next message go without waiting for this one's answer.
      return { answer: send(read) };
    });
    const release = (): void => {
      if (this.#last === last) this.#last = undefined;
    };
    const last = (this.#last = passed.then(release, release));
    return passed.then(({ answer }) => answer);
  }
}
