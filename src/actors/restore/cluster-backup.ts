/**
 * Reads a backup of a running cluster from its shared storage.
 *
 * The ends of the logs are read one after the other, so they need not fit together. But all that one end depends on was
 * durable before it. So the logs that are read afterwards have a consistent cut that includes these ends.
 */
import type { BackupEntry } from "../../base/backup-format.ts";
import type { NodeLimits } from "../../base/config/config-schema.ts";
import { CaxtonError } from "../../base/errors.ts";
import type { NodeIdentity, Storage } from "../../storage/index.ts";
import { readRevision } from "../deploy/agent-records.ts";
import { revisionKey } from "../deploy/agent-registry.ts";
import { retiredKey } from "../deploy/retired-revisions.ts";
import { newestCheckpoint } from "../log/newest-checkpoint.ts";
import type { HistoryStart, PastSource } from "../past/source.ts";
import { cutEntries } from "./cut-entries.ts";
import type { RecordValues } from "./fit-records.ts";
import { isDamage, missing } from "./partition-ends.ts";

/** Attempts before anything is copied. A deletion that began before the hold can spoil the first one. */
const ATTEMPTS_MAX = 5;

/** The caller holds the storage of all nodes. Rejects with BACKUP_UNAVAILABLE if they remove data nevertheless. */
export async function* clusterEntries(
  storage: Storage,
  identity: NodeIdentity,
  limits: NodeLimits,
): AsyncGenerator<BackupEntry> {
  for (let attempt = 1; ; attempt++) {
    let hasFrames = false;
    try {
      for await (const entry of await attemptEntries(storage, identity, limits)) {
        hasFrames ||= entry.head.kind !== "blob";
        yield entry;
      }
      return;
    } catch (error) {
      if (!isDamage(error)) throw error;
      if (!hasFrames && attempt < ATTEMPTS_MAX) continue;
      const text = `The backup could not read all data of the cluster. ${error.message}`;
      throw new CaxtonError("BACKUP_UNAVAILABLE", text, { cause: error });
    }
  }
}

async function attemptEntries(
  { log, blobs, records }: Storage,
  { partitions, incarnation }: NodeIdentity,
  limits: NodeLimits,
): Promise<AsyncIterable<BackupEntry>> {
  const list = async (): Promise<RecordValues> =>
    new Map((await records.list("")).map(({ key, value }) => [key, value]));
  const before = await list();
  const ends: number[] = [];
  const starts: HistoryStart[] = [];
  for (let partition = 0; partition < partitions; partition++) {
    ends.push(await log.lastSequence(partition));
    const { stateFrameNo = 0, sha256 } =
      (await newestCheckpoint(log, blobs, partition, ends[partition]!)) ?? {};
    starts.push({ stateFrameNo, sha256, timeMs: 0 });
  }
  const source: PastSource = {
    ...{ log, blobs },
    starts: (partition) => Promise.resolve([starts[partition]!]),
    revision: async (id) => {
      const stored = (await records.get(revisionKey(id))) ?? (await records.get(retiredKey(id)));
      const value = stored?.value ?? before.get(revisionKey(id));
      return value && readRevision(value);
    },
  };
  return cutEntries({
    ...{ source, partitions, incarnation, limits, toMs: Infinity, nearMs: 0 },
    accept: (cut) => {
      const short = cut.partitions.findIndex(({ end }, i) => end.frameNo < ends[i]!);
      if (short >= 0) throw cut.damage ?? missing(`A frame of partition ${short}`);
    },
    listings: async () => [await list(), before],
  });
}
