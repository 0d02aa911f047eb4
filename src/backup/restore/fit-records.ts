/**
 * Makes the restored records agree with the restored logs. Pure functions.
 *
 * The records are read slightly before or after the log ends, and nodes treat an agent's record as the source of truth. With a newer record
 * they would finish a deployment or deletion from after the restore time, and with an older one they would undo a logged deployment. So the
 * logs determine which version of a record is restored.
 */
import { maxOf } from "../../base/collections/long-lists.ts";
import { decodeJson, encodeJson, policyOf, type RecordKey } from "../../storage/index.ts";
import {
  AGENT_PREFIX,
  type AgentRecord,
  keptOf,
  readAgent,
  writeAgent,
} from "../../actors/agent/index.ts";
import { partitionOfCursor } from "../../actors/feeds/index.ts";
import { type CutPartition, endsOf } from "./find-cut.ts";
import type { LoggedAgent } from "./partition-ends.ts";

export type RecordValues = ReadonlyMap<string, Uint8Array>;

const NAMESPACES_KEY: RecordKey = "namespaces";

/**
 * Returns the records to restore. `listings` holds all records as read at several times: first those just after the log ends, then
 * fallbacks, best first. The caller handles revisions and tombstones.
 */
export function fitRecords(
  partitions: readonly Pick<CutPartition, "end">[],
  listings: readonly RecordValues[],
): { readonly records: Map<string, Uint8Array>; readonly agents: readonly AgentRecord[] } {
  const records = new Map(
    [...listings[0]!].filter(([key]) => policyOf(key).restored !== "with whole logs"),
  );
  const logged = partitions.map(({ end }) => end.dependencies);
  const formsOf = (key: string): Uint8Array[] => listings.flatMap((each) => each.get(key) ?? []);
  const agents: AgentRecord[] = [];
  for (const name of new Set(logged.flatMap((each) => [...each.agents.keys()]))) {
    const key = AGENT_PREFIX + name;
    const shares = logged.flatMap((each) => each.agents.get(name) ?? []);
    const isBeingDeleted = shares.length < logged.length && !listings[0]!.has(key);
    const record = isBeingDeleted ? undefined : fitAgent(formsOf(key).map(readAgent), shares);
    if (record === undefined) continue;
    agents.push(record);
    records.set(key, writeAgent(record));
  }
  const generation = maxOf(logged.map((each) => each.namespaceGeneration));
  const namespaces = formsOf(NAMESPACES_KEY).find(
    (value) => decodeJson<{ generation: number }>(value).generation === generation,
  );
  if (namespaces !== undefined) records.set(NAMESPACES_KEY, namespaces);
  if (generation === 0) records.delete(NAMESPACES_KEY);
  const ends = endsOf(partitions);
  for (const [key, value] of records) records.set(key, cursorWithinLog(key, value, ends));
  return { records, agents };
}

/** Caps an event cursor at its log end, because otherwise the restored server's next events would count as published. Returns other records unchanged. */
export function cursorWithinLog(
  key: string,
  value: Uint8Array,
  ends: readonly number[],
): Uint8Array {
  const end = ends[partitionOfCursor(key) ?? -1];
  if (end === undefined) return value;
  const cursor = decodeJson<{ frame: number }>(value);
  return encodeJson({ ...cursor, frame: Math.min(cursor.frame, end) });
}

function fitAgent(
  forms: readonly AgentRecord[],
  shares: readonly LoggedAgent[],
): AgentRecord | undefined {
  const newest = shares.reduce((a, b) =>
    (b.generation - a.generation || b.revision - a.revision) > 0 ? b : a,
  );
  const same = forms.find(
    ({ generation = 0, revision }) =>
      generation === newest.generation && revision === newest.revision,
  );
  const record = same ?? (forms[0] && withVersionOf(newest, forms[0]));
  return record && withFlags(withStatus(record, shares), shares);
}

/** Builds a record for a logged agent version that no stored record matches. Drops any rollout, as the log lacks its details. */
function withVersionOf(logged: LoggedAgent, other: AgentRecord): AgentRecord {
  const { revision, generation, canary } = logged;
  const { namespace, name, status, reason, origin, earlier = [] } = other;
  return {
    namespace,
    name,
    status,
    reason,
    origin,
    ...keptOf(earlier.find((each) => each.revision === revision) ?? other),
    revision,
    resetMemory: false,
    earlier: earlier.filter((each) => each.revision < revision),
    ...(generation > 0 && { generation: generation + (canary === undefined ? 0 : 1) }),
  };
}

function withStatus(record: AgentRecord, shares: readonly LoggedAgent[]): AgentRecord {
  const isSuspended = record.status === "suspended";
  if (shares.some(({ suspended }) => (suspended !== undefined) === isSuspended)) return record;
  const status = isSuspended ? "running" : "suspended";
  return { ...record, status, reason: shares[0]!.suspended, isSuspendedByNode: false };
}

function withFlags(
  { flags: _, ...record }: AgentRecord,
  shares: readonly LoggedAgent[],
): AgentRecord {
  const [flags] = shares
    .flatMap((share) => share.flags ?? [])
    .sort((a, b) => b.generation - a.generation);
  return { ...record, ...(flags && { flags }) };
}
