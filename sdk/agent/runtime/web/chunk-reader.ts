/** Reads a body as it arrives. */
export interface ChunkReader {
  /** True if the source may change a chunk at the next read. */
  readonly lendsChunks?: boolean;
  read(): Promise<{ readonly done: boolean; readonly value?: unknown }>;
  /** May return a promise of the source's cleanup, which never rejects. Await it only if no read is open, because that read may never end. */
  cancel(reason?: unknown): Promise<void> | void;
}
