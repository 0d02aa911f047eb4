/** Work of the leader: changes which node owns which partition when nodes come, go or are drained. */
import { CLUSTER_VERSION } from "../../base/cluster-version.ts";
import { itemsOf } from "../../base/config/setting-types.ts";
import { ensureError } from "../../base/errors.ts";
import type { ClusterOptions } from "../cluster-options.ts";
import type { Leadership } from "../leadership.ts";
import type { Members } from "../membership/members.ts";
import type { NewestTable } from "./newest-table.ts";
import { plan } from "./plan.ts";
import { type HeldTable, type StampedTable, writeTable } from "./table-record.ts";
import { VersionRaise } from "./version-raise.ts";

/** Time between two plans if no nodes come or go. */
const PLAN_MS = 500;
/**
 * Share of the partitions that move between living nodes at the same time. Callers of a partition wait while it moves,
 * and they wait longer if other partitions move too.
 */
const MOVING_SHARE = 1 / 16;
/** Time after which a partition that is not open yet no longer delays the next moves. */
const MOVE_MS_MAX = 3000;

export interface PlacerPorts {
  /** Whether each partition is open on the node to which the newest table gives it. */
  areOpen(): boolean;
  /** Sends a table to the other nodes. */
  post(table: StampedTable): void;
}

export class Placer {
  readonly #options: Pick<ClusterOptions, "config" | "storage" | "log">;
  readonly #members: Members;
  readonly #newest: NewestTable;
  readonly #ports: PlacerPorts;
  readonly #raise: VersionRaise;
  #isPlanning = false;
  #planAtMs = 0;
  /** When this node last wrote a table. */
  #placedAtMs = -Infinity;
  /** The table that the last write was to replace. A write that has failed may have done so, and only another write shows that. */
  #replaced: HeldTable | undefined;

  constructor(
    options: Pick<ClusterOptions, "config" | "storage" | "log">,
    members: Members,
    newest: NewestTable,
    ports: PlacerPorts,
  ) {
    this.#options = options;
    this.#members = members;
    this.#newest = newest;
    this.#ports = ports;
    this.#raise = new VersionRaise(itemsOf(options.config.cluster.peers).length);
  }

  /** Makes the next plan due. Called when something has changed on which the placement depends. */
  planSoon(): void {
    this.#planAtMs = 0;
  }

  isDue(nowMs: number): boolean {
    return !this.#isPlanning && nowMs >= this.#planAtMs;
  }

  /** Writes a new table if the present one no longer fits, or if the cluster version can be raised. */
  async place(
    nowMs: number,
    { term, votingIds }: Pick<Leadership, "term" | "votingIds">,
  ): Promise<void> {
    this.#isPlanning = true;
    this.#planAtMs = nowMs + PLAN_MS;
    const { storage, config, log } = this.#options;
    const { count } = config.partitions;
    const { mode, standbys } = config.cluster;
    const self = config.node.id;
    try {
      const before = this.#newest.held;
      const planned = plan(this.#members.forPlacement(nowMs), before.table, {
        partitions: count,
        standbys,
        movesMax: this.#isMoving(nowMs) ? 0 : Math.ceil(count * MOVING_SHARE),
        mode,
        leader: self,
      });
      const isStamped = before.table?.term === term && before.table.leader === self;
      const { clusterVersion, awaited } = await this.#clusterVersion(votingIds, nowMs);
      const isRaised = clusterVersion > this.#newest.clusterVersion;
      const isSame =
        planned === before.table && awaited.join() === (before.table.awaited ?? []).join();
      if (isSame && isStamped && !isRaised && before !== this.#replaced) return;
      const version = (before.table?.version ?? 0) + 1;
      const table: StampedTable = {
        ...planned,
        version,
        term,
        leader: self,
        clusterVersion,
        awaited,
      };
      this.#replaced = before;
      const held = await writeTable(storage, before, table);
      if (held === undefined) await this.#newest.read();
      else {
        log.info({ version, term }, "placed the partitions");
        if (isRaised) log.info({ clusterVersion }, "raised the cluster version");
        this.#placedAtMs = nowMs;
        // The other nodes get the table before the requests that this node makes because of it.
        this.#ports.post(table);
        this.#newest.take(held);
      }
      // Plans again at once. More partitions may have to move, or another leader has changed the table before.
      if (this.#newest.held !== before) this.planSoon();
    } catch (error) {
      log.warn({ err: ensureError(error) }, "could not place the partitions");
    } finally {
      this.#isPlanning = false;
    }
  }

  async #clusterVersion(
    voters: readonly string[],
    nowMs: number,
  ): Promise<Required<Pick<StampedTable, "clusterVersion" | "awaited">>> {
    const { storage, log } = this.#options;
    const { table, clusterVersion } = this.#newest;
    if (clusterVersion >= CLUSTER_VERSION) return { clusterVersion, awaited: [] };
    const { version, awaited } = this.#raise.vote(this.#members.all(nowMs), voters, table, nowMs);
    if (version <= clusterVersion) return { clusterVersion, awaited };
    try {
      await storage.requireClusterVersion?.(version);
      return { clusterVersion: version, awaited };
    } catch (error) {
      log.warn({ err: ensureError(error) }, "could not raise the cluster version");
      return { clusterVersion, awaited };
    }
  }

  /** Whether partitions are not open yet on the nodes to which the newest table gives them. */
  #isMoving(nowMs: number): boolean {
    return nowMs < this.#placedAtMs + MOVE_MS_MAX && !this.#ports.areOpen();
  }
}
