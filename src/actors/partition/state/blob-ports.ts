/** How a partition stores and reads blobs. */
export interface BlobPart {
  readonly sha256: string;
  readonly offset: number;
  readonly length: number;
  /** Set if an earlier read of these bytes has failed, so that no cache may answer. */
  readonly isRetry?: boolean | undefined;
}

export interface BlobPorts {
  /**
   * Stores a blob, and calls `stored` with its hash when the blob is durable. The caller must not change `content`
   * again.
   */
  store(content: Buffer, stored: (sha256: string) => void): void;
  /** False while the blobs that are being stored use much memory. The caller must not take images then. */
  canStore(): boolean;
  /** Reads part of a blob. `done` gets undefined if the blob is missing or can't be read. */
  fetch(part: BlobPart, done: (bytes: Buffer | undefined) => void): void;
}
