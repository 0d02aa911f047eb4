/** The stored data from which past moments are rebuilt: a node's storage, an archive, or both. All of it is read-only. */
import type { Blobs, Log } from "../../storage/index.ts";
import type { RevisionRecord } from "../../actors/agent/index.ts";
import type { Excerpt } from "../../actors/log/index.ts";

/** A state of a partition from which its later frames can be applied. */
export interface HistoryStart {
  /** Number of the newest frame that the state includes. 0 for the empty state before the first frame. */
  readonly stateFrameNo: number;
  /** Hash of the checkpoint. Undefined for the empty state. */
  readonly sha256: string | undefined;
  /** Time of the frame `stateFrameNo`, or of the first frame. It may be a little later than that, but never earlier. */
  readonly timeMs: number;
  /** Set if only one namespace's part is kept, up to the next start. `sha256` is then the hash of its last blob. */
  readonly excerpt?: Excerpt;
}

export interface PastSource {
  /**
   * Returns the starts of a partition, oldest first. The source has the packs and revisions of each start, and the frames
   * from its log floor on. It may delete the oldest ones at any time. With `namespace`, its excerpts come first.
   */
  starts(partition: number, namespace?: string): Promise<readonly HistoryStart[]>;
  readonly log: Pick<Log, "scan" | "readRanges">;
  readonly blobs: Pick<Blobs, "get" | "readRange">;
  /** Returns a revision, also one that no actor runs any more. */
  revision(id: number): Promise<RevisionRecord | undefined>;
}
