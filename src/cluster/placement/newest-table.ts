/**
 * The newest placement table that this node knows. It comes from the leader, or from the storage if this node has missed
 * one.
 */
import { FIRST_CLUSTER_VERSION } from "../../base/cluster-version.ts";
import { ensureError } from "../../base/errors.ts";
import type { ClusterOptions } from "../cluster-options.ts";
import { type HeldTable, readTable, type StampedTable } from "./table-record.ts";

export class NewestTable {
  readonly #options: Pick<ClusterOptions, "storage" | "log">;
  readonly #changed: (table: StampedTable) => void;
  #held: HeldTable = { table: undefined, revision: 0 };
  #reading: Promise<void> | undefined;

  /** `changed` is called with each newer table. */
  constructor(
    options: Pick<ClusterOptions, "storage" | "log">,
    changed: (table: StampedTable) => void,
  ) {
    this.#options = options;
    this.#changed = changed;
  }

  /** The table with its revision, which a writer needs. */
  get held(): HeldTable {
    return this.#held;
  }

  /** Undefined if no leader has placed the partitions yet. */
  get table(): StampedTable | undefined {
    return this.#held.table;
  }

  get version(): number {
    return this.table?.version ?? 0;
  }

  get clusterVersion(): number {
    return this.table?.clusterVersion ?? FIRST_CLUSTER_VERSION;
  }

  /** Ignores a table that is older than the known one. */
  take(held: HeldTable): void {
    const { table } = held;
    if (table === undefined || table.version < this.version) return;
    const isNew = table.version > this.version;
    this.#held = held;
    if (isNew) this.#changed(table);
  }

  /** Reads the table from the storage. Calls during a read wait for the same read. */
  read(): Promise<void> {
    const read = async (): Promise<void> => {
      try {
        this.take(await readTable(this.#options.storage));
      } catch (error) {
        this.#options.log.warn({ err: ensureError(error) }, "could not read the placement");
      } finally {
        this.#reading = undefined;
      }
    };
    this.#reading ??= read();
    return this.#reading;
  }

  /** Reads the table if another node knows this newer version. */
  async followUpTo(version: number): Promise<void> {
    if (this.version < version) await this.read();
  }
}
