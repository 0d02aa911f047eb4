/**
 * Decides when the leader may raise the cluster version: when no node of an older release runs, or may be about to return.
 *
 * A leader knows only the nodes that have reported since its own start. So the table lists the nodes that hold the version back,
 * and a leader that has started after them waits for them too.
 */
import { CLUSTER_VERSION, FIRST_CLUSTER_VERSION } from "../../base/cluster-version.ts";
import { minOf } from "../../base/collections/long-lists.ts";
import type { MemberStatus } from "../membership/members.ts";
import { WITNESS } from "../raft/voting.ts";
import type { StampedTable } from "./table-record.ts";

/** Time for which a node that does not run keeps the version from being raised. */
const ABSENCE_MS_MAX = 600_000;

export interface VersionVote {
  /** The newest cluster version that all nodes allow. */
  readonly version: number;
  /** Nodes that don't allow the newest version of this release, or that are expected and have not reported. */
  readonly awaited: readonly string[];
}

export class VersionRaise {
  /** When each node was last seen alive, or was first missed. */
  readonly #seenMs = new Map<string, number>();
  /** Number of the nodes in cluster.peers. */
  readonly #peers: number;
  #firstMs: number | undefined;

  constructor(peers: number) {
    this.#peers = peers;
  }

  vote(
    members: readonly MemberStatus[],
    voters: readonly string[],
    table: StampedTable | undefined,
    nowMs: number,
  ): VersionVote {
    const versions = new Map(members.map(({ id, clusterVersionMax }) => [id, clusterVersionMax]));
    const placed =
      table?.partitions.flatMap(({ owner, standbys }) => [owner ?? [], standbys]) ?? [];
    const named = [voters, table?.leader ?? [], table?.awaited ?? [], ...placed].flat();
    const ids = [...new Set([...versions.keys(), ...named])].filter((id) => id !== WITNESS);
    for (const { id, isAlive } of members) if (isAlive) this.#seenMs.set(id, nowMs);
    for (const id of ids) if (!this.#seenMs.has(id)) this.#seenMs.set(id, nowMs);
    const versionOf = (id: string): number => versions.get(id) ?? FIRST_CLUSTER_VERSION;
    const awaited = ids
      .filter(
        (id) => versionOf(id) < CLUSTER_VERSION && nowMs - this.#seenMs.get(id)! <= ABSENCE_MS_MAX,
      )
      .sort();
    const lacksPeers =
      members.length < this.#peers && nowMs - (this.#firstMs ??= nowMs) <= ABSENCE_MS_MAX;
    const version = minOf(awaited.map(versionOf), CLUSTER_VERSION);
    return { version: lacksPeers ? FIRST_CLUSTER_VERSION : version, awaited };
  }
}
