/**
 * Makes the logs, blobs and records of a cluster agree after it was recovered from one node. No frame is discarded.
 *
 * `caxton cluster recover` only prints the planned repairs. The NATS servers may apply more writes afterwards, so each node plans again, and applies its
 * plan before it opens a partition. Other nodes may already be working by then. To preserve their changes, each write is a compare-and-set against
 * the record revision that the plan read, and consistent data is left alone. The progress of erasure is always reset,
 * because the surviving stores may still hold erased data.
 */
import type { Logger } from "../../base/log/log.ts";
import { FRAME_HEADER_BYTES, FrameWriter, readFrameHeader } from "../../storage/frame-codec.ts";
import {
  decodeJson,
  encodeJson,
  type Log,
  type StoredRecord,
  type Stores,
} from "../../storage/index.ts";
import {
  AGENT_PREFIX,
  type AgentRecord,
  fullName,
  readAgent,
  readRevision,
  REVISION_PREFIX,
  revisionKey,
  revisionsOf,
  writeAgent,
  writeRevision,
} from "../../actors/agent/index.ts";
import { checkpointAsOf, frameAt, newestValidFrame, PROGRESS_KEY } from "../../actors/log/index.ts";
import { revisionsOfCut } from "./cut-revisions.ts";
import type { CutPartition } from "./find-cut.ts";
import { cursorWithinLog, fitRecords } from "./fit-records.ts";
import { fitTombstones } from "./fit-tombstones.ts";
import { isDamage } from "./partition-ends.ts";
import { type StoresLayout, SurvivingData } from "./surviving-data.ts";
import { UndoneErasures } from "./undone-erasures.ts";

const PLANS_MAX = 3;

/** A partition whose newest checkpoint is unusable. It replays up to `lastFrameNo` from an older checkpoint. */
interface Fallback {
  readonly partition: number;
  readonly lastFrameNo: number;
  /** 0 for the empty state. */
  readonly checkpointFrameNo: number;
}

interface RecordChange {
  readonly key: string;
  readonly value: Uint8Array | undefined;
  /** The record's revision when the plan read it, for compare-and-set. 0 if it did not exist. */
  readonly revision: number;
}

export interface StoresFit {
  /** Partitions that can't open. The records are reconciled with the other partitions only. */
  readonly damaged: readonly { readonly partition: number; readonly reason: string }[];
  readonly fallbacks: readonly Fallback[];
  readonly records: readonly RecordChange[];
  /** Agents whose deployment is undone, because part of it is missing. No intact partition has started to run it. */
  readonly undeployed: readonly string[];
  readonly erasures: Pick<UndoneErasures, "names" | "unnamed">;
}

/** Plans the repairs, and writes nothing. `progress` is called with the number of partitions read so far. */
export async function planFit(
  stores: Stores,
  layout: StoresLayout,
  progress?: (done: number) => void,
): Promise<StoresFit> {
  const stored = await stores.records.list("");
  const data = new SurvivingData(stores, layout);
  const damaged: StoresFit["damaged"][number][] = [];
  const [partitions, fallbacks]: [CutPartition[], Fallback[]] = [[], []];
  const ends: number[] = [];
  const erasures = await UndoneErasures.read(stores);
  for (let partition = 0; partition < layout.partitions; partition++) {
    try {
      // Reads the log end first, and plans only up to it. Another node may already own the partition, and its new frames and checkpoints must be left alone.
      const lastFrameNo = await stores.log.lastSequence(partition);
      ends[partition] = lastFrameNo;
      const [recovered, state] = await data.recover(partition, lastFrameNo);
      const { checkpointFrameNo } = recovered;
      const newest = await checkpointAsOf(stores.log, partition, lastFrameNo);
      if ((newest?.frameNo ?? 0) !== checkpointFrameNo)
        fallbacks.push({ partition, lastFrameNo, checkpointFrameNo });
      partitions.push(recovered);
      await erasures.add(state, recovered.end);
    } catch (error) {
      if (!isDamage(error)) throw error;
      damaged.push({ partition, reason: error.message });
    }
    progress?.(partition + 1);
  }
  return { damaged, fallbacks, erasures, ...(await planRecords(data, partitions, ends, stored)) };
}

/** Called by each node of a recovered cluster, before it reads the agents. */
export async function fitStores(stores: Stores, layout: StoresLayout, log: Logger): Promise<void> {
  const { damaged, fallbacks, records, undeployed } = await planBesideOthers(stores, layout);
  // Logs damaged partitions without aborting the startup: a partition that really is corrupt refuses to open.
  for (const facts of damaged) log.error(facts, "found no complete start of a partition");
  for (const fallback of fallbacks) {
    if (await fallBack(stores.log, fallback)) log.warn(fallback, "chose an older checkpoint");
  }
  for (const { key, value, revision } of records) {
    const { kind } = await (value
      ? stores.records.put(key, value, revision)
      : stores.records.delete(key, revision));
    const agent = undeployed.find((name) => AGENT_PREFIX + name === key);
    if (agent !== undefined && kind === "written")
      log.warn({ agent }, "undid an incomplete deployment");
  }
}

/** Retries `planFit` if data is missing: a running node may have deleted a revision after the plan read a frame that uses it. */
async function planBesideOthers(stores: Stores, layout: StoresLayout): Promise<StoresFit> {
  for (let plans = 1; ; plans++) {
    try {
      return await planFit(stores, layout);
    } catch (error) {
      if (!isDamage(error) || plans === PLANS_MAX) throw error;
    }
  }
}

/**
 * Appends an empty frame whose header references the older checkpoint, so that all readers of the log find that one.
 * Returns false if another node has appended a frame first. That node has already reconciled the stores.
 */
async function fallBack(log: Log, fallback: Fallback): Promise<boolean> {
  const { partition, lastFrameNo, checkpointFrameNo } = fallback;
  const valid = await newestValidFrame(log, partition, lastFrameNo);
  const last = await frameAt(log, partition, lastFrameNo);
  if (valid === undefined || last === undefined) return false;
  const [before, { epoch }] = [readFrameHeader(valid), readFrameHeader(last)];
  const { frame } = new FrameWriter(FRAME_HEADER_BYTES).seal({
    ...before,
    flags: 0,
    epoch,
    frameNo: lastFrameNo + 1,
    previousCrc: before.payloadCrc,
    checkpointFrameNo,
  });
  while ((await log.lastSequence(partition)) === lastFrameNo) {
    const outcome = await log.append(partition, lastFrameNo, frame, epoch, "all");
    if (outcome.kind !== "unknown") return outcome.kind === "acked";
  }
  return false;
}

/** Returns the record changes. They are ordered so that, while they are applied, an agent's record never references a revision whose record is missing. */
async function planRecords(
  data: SurvivingData,
  partitions: readonly CutPartition[],
  ends: readonly number[],
  stored: readonly StoredRecord[],
): Promise<Pick<StoresFit, "records" | "undeployed">> {
  const { source } = data;
  const values = new Map(stored.map(({ key, value }) => [key, value]));
  const under = (prefix: string): Uint8Array[] =>
    stored.flatMap(({ key, value }) => (key.startsWith(prefix) ? [value] : []));
  const whole = new Set<number>();
  const incomplete: number[] = [];
  for (const { id } of under(REVISION_PREFIX).map(readRevision)) {
    if (await source.revision(id)) whole.add(id);
    else incomplete.push(id);
  }
  const wanted = new Map<string, Uint8Array | undefined>();
  // Nodes don't load retired revisions. So if a recovered partition still needs one, its record is written back as that of an ordinary revision.
  for (const revision of await revisionsOfCut(source, { partitions }, [])) {
    if (!whole.has(revision.id)) wanted.set(revisionKey(revision.id), writeRevision(revision));
    whole.add(revision.id);
  }
  const agents = under(AGENT_PREFIX).map(readAgent);
  // Listing the records is not atomic: during a deployment, it can return the agent's new record but miss its revision. So rereads missing revisions.
  for (const id of new Set(agents.flatMap(revisionsOf)).difference(whole)) {
    if (await source.revision(id)) whole.add(id);
  }
  const listing = await data.withLateAgents(values, partitions);
  const logged = new Map(fitRecords(partitions, [listing]).agents.map((a) => [fullName(a), a]));
  const undeployed: string[] = [];
  for (const record of agents) {
    const name = fullName(record);
    const fitted = logged.get(name);
    logged.delete(name);
    const isIncomplete = revisionsOf(record).some((id) => !whole.has(id));
    // Keeps an agent's record if all its revisions are intact and it is not older than the logs. If it is newer, the nodes finish its change themselves.
    if (!isIncomplete && (record.generation ?? 0) >= (fitted?.generation ?? 0)) continue;
    if (isIncomplete) undeployed.push(name);
    wanted.set(AGENT_PREFIX + name, fitted && writeAgent(withRevisionsOf(whole, fitted)));
  }
  for (const [name, fitted] of logged) wanted.set(AGENT_PREFIX + name, writeAgent(fitted));
  for (const id of incomplete) wanted.set(revisionKey(id), undefined);
  const withTombstones = new Map(values);
  fitTombstones(withTombstones, [], [], ends);
  for (const [key, value] of withTombstones) {
    // Limits event cursors to the log ends, and restarts erasure. The surviving logs and blobs may be older than the record of the erasure's
    // progress, so they may still hold erased data, or lack frames that the erasure waits for.
    const fitted =
      key === PROGRESS_KEY ? asProgressOfCopy(value) : cursorWithinLog(key, value, ends);
    if (Buffer.compare(fitted, values.get(key)!) !== 0) wanted.set(key, fitted);
  }
  const revisions = new Map(stored.map(({ key, revision }) => [key, revision]));
  const records = [...wanted].map(([key, value]) => ({
    key,
    value,
    revision: revisions.get(key) ?? 0,
  }));
  return { records, undeployed };
}

/** Removes `dataId` from the erasure's progress. Erasure then assumes copied data that may hold erased bytes, and reruns even if no tombstone is left. */
function asProgressOfCopy(value: Uint8Array): Uint8Array {
  const { dataId: _, ...progress } = decodeJson<{ dataId?: string }>(value);
  return encodeJson(progress);
}

function withRevisionsOf(whole: ReadonlySet<number>, record: AgentRecord): AgentRecord {
  return {
    ...record,
    earlier: record.earlier?.filter(({ revision }) => whole.has(revision)) ?? [],
  };
}
