/** Reads a body as it arrives. */
import type { Handler } from "../handlers.ts";
import { Wait } from "../waits.ts";

/** A cleanup may never end: a generator that loops over the branch of a tee waits for the other branch. */
const CLEANUP_MS_MAX = 30_000;

export interface ChunkReader {
  /** True if the source may change a chunk at the next read. */
  readonly lendsChunks?: boolean;
  read(): Promise<{ readonly done: boolean; readonly value?: unknown }>;
  /** May return a promise of the source's cleanup, which never rejects. An open read may delay it for ever. */
  cancel(reason?: unknown): Promise<void> | undefined;
}

/** Resolves when the cleanup has ended, or has had its time. */
export function untilClean(handler: Handler, cleanup: Promise<void>): Promise<void> {
  return new Promise((resolve) => {
    const wait = new Wait(handler, CLEANUP_MS_MAX, false, () => resolve());
    // Keeps the timer after the handler's end, because a read may outlast it.
    wait.listen();
    void cleanup.then(() => wait.end());
  });
}
