/**
 * Stores the placement table as a record. Only the leader writes it.
 *
 * The record has the term of the leader that wrote it. A leader of an older term is refused, and so is a second writer
 * of the same term. So all nodes see the same sequence of tables.
 */
import type { Role } from "../../actors/pool/index.ts";
import { JsonRecord, PLACEMENT_RECORD, type Storage } from "../../storage/index.ts";
import type { PlacementTable } from "./plan.ts";

const TABLE = new JsonRecord<StampedTable>(PLACEMENT_RECORD);

export interface StampedTable extends PlacementTable {
  readonly term: number;
  readonly leader: string;
  /** See src/base/cluster-version.ts. Leaders of releases without a cluster version write none. */
  readonly clusterVersion?: number;
  /** Nodes that keep the cluster version from being raised. */
  readonly awaited?: readonly string[];
}

/** Returns what the table wants a node to do with each partition. */
export function rolesOf({ partitions }: PlacementTable, node: string): Role[] {
  return partitions.map(({ owner, nextOwner, standbys }) => {
    if (owner === node) return "owner";
    if (!standbys.includes(node)) return "none";
    return nextOwner === node ? "next-owner" : "standby";
  });
}

export interface HeldTable {
  readonly table: StampedTable | undefined;
  /** Revision of the record. 0 if there is none. */
  readonly revision: number;
}

export async function readTable(storage: Pick<Storage, "records">): Promise<HeldTable> {
  const { value: table, revision } = await TABLE.read(storage);
  return { table, revision };
}

/** Replaces the record. Returns undefined if another node has written it, or if the writer's term is outdated. */
export async function writeTable(
  storage: Pick<Storage, "records">,
  before: HeldTable,
  table: StampedTable,
): Promise<HeldTable | undefined> {
  const { term = 0, leader } = before.table ?? {};
  if (table.term < term || (table.term === term && table.leader !== leader)) return undefined;
  const revision = await TABLE.write(storage, table, before.revision);
  return revision === undefined ? undefined : { table, revision };
}
