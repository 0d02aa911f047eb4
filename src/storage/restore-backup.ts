/**
 * Restores a node's data from a backup.
 *
 * 1. The identity record is written last: a node refuses to start without this record, so no node starts on unfinished
 *    data.
 * 2. The identity record contains the time of the restore, because the original node may have continued after the
 *    backup.
 */
import type { BackupEntry } from "../base/backup-format.ts";
import { AppendWindow } from "./append-window.ts";
import { decodeJson, encodeJson } from "./json-record.ts";
import { type NodeIdentity, NODE_RECORD, type Storage } from "./port.ts";

/**
 * Restores a backup into the storage `to`, which must be empty. Rejects if the backup is incomplete. The data then has
 * no identity record, so no node starts on it.
 */
export async function restoreBackup(
  entries: AsyncIterable<BackupEntry>,
  to: Storage,
  nowMs: number,
): Promise<void> {
  const window = new AppendWindow(to);
  const started = new Set<number>();
  let identity: Uint8Array | undefined;
  for await (const { head, body } of entries) {
    if (head.kind === "blob") await to.blobs.put(body);
    if (head.kind === "frame") {
      const { partition, sequence } = head;
      if (!started.has(partition)) await to.log.setFirstSequence(partition, sequence);
      started.add(partition);
      await window.add(partition, sequence, body);
    }
    if (head.kind === "record") {
      if (head.key === NODE_RECORD) identity = body;
      else await to.records.put(head.key, body, 0);
    }
  }
  await window.written();
  const backedUp = decodeJson<NodeIdentity>(identity!);
  const restored: NodeIdentity = { ...backedUp, restoredAtS: Math.floor(nowMs / 1000) };
  await to.records.put(NODE_RECORD, encodeJson(restored), 0);
}
