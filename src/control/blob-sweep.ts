/**
 * Deletes unreferenced blobs, which killed nodes leave behind. A single node deletes them when it starts. In a cluster,
 * the leader calls `run` about once an hour. A blob is deleted only if it was unreferenced in two runs in a row, which
 * leaves time to reference a blob after storing it.
 */
import type { Logger } from "../base/log/log.ts";
import type { Storage } from "../storage/index.ts";
import { blobsOfHistory } from "../actors/log/index.ts";
import type { PartitionAccess } from "../actors/pool/index.ts";

export interface BlobSweepPorts {
  readonly storage: Pick<Storage, "blobs" | "records">;
  readonly partitions: PartitionAccess;
  readonly log: Logger;
  agentBlobs(): Promise<readonly string[]>;
}

export class BlobSweep {
  private readonly ports: BlobSweepPorts;
  private unreferenced: ReadonlySet<string> = new Set();
  /** The blob store's write position at the last run. A blob that was stored again since then may be back in use, so it is not deleted. */
  private position = 0;

  constructor(ports: BlobSweepPorts) {
    this.ports = ports;
  }

  /** Rejects if a partition does not answer, because its blobs are unknown then. Nothing is deleted in this case. */
  async run(): Promise<void> {
    const { storage, partitions, log } = this.ports;
    const { blobs } = storage;
    const position = await blobs.position();
    const stored = await blobs.list();
    const byPartition = await partitions.queryAll("blobs");
    const kept = await blobsOfHistory(storage, new Set(byPartition.flat()));
    const referenced = new Set([
      ...(await this.ports.agentBlobs()),
      ...byPartition.flat(),
      ...kept,
    ]);
    const unreferenced = new Set(stored.filter((sha256) => !referenced.has(sha256)));
    const deleted = this.unreferenced.intersection(unreferenced);
    for (const sha256 of deleted) await blobs.delete(sha256, this.position);
    if (deleted.size > 0) log.info({ blobs: deleted.size }, "removed unreferenced blobs");
    this.unreferenced = unreferenced;
    this.position = position;
  }
}
