/** Read-only access to the data from which past states are rebuilt: a node's storage, an archive, or both. */
import type { Blobs, Log } from "../../storage/index.ts";
import type { RevisionRecord } from "../../actors/agent/index.ts";
import type { Excerpt } from "../../actors/log/index.ts";

/** A starting point for replaying a partition's log: a retained checkpoint, an excerpt, or the empty state. */
export interface HistoryStart {
  /** Number of the newest frame that the state includes. 0 for the empty state before the first frame. */
  readonly stateFrameNo: number;
  /** Hash of the checkpoint. Undefined for the empty state. */
  readonly sha256: string | undefined;
  /** Time of the frame `stateFrameNo`, or of the first frame. May be slightly too late, but never too early. */
  readonly timeMs: number;
  /** Set if only one namespace's history is kept up to the next start. `sha256` is then the hash of its last blob. */
  readonly excerpt?: Excerpt;
}

export interface PastSource {
  /**
   * Returns a partition's starting points, oldest first. For each, the source has its packs, its revisions and the
   * frames from its log floor on. The oldest may be deleted at any time. The excerpts of `namespace` come first.
   */
  starts(partition: number, namespace?: string): Promise<readonly HistoryStart[]>;
  readonly log: Pick<Log, "scan" | "readRanges">;
  readonly blobs: Pick<Blobs, "get" | "readRange">;
  /** Returns a revision, even a retired one. */
  revision(id: number): Promise<RevisionRecord | undefined>;
}
