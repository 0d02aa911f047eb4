/**
 * Extends the hold of a backup to all nodes that share a storage.
 *
 * The node that reads a backup writes a record again and again. Before a node trims or deletes, it reads this record, and
 * takes a hold of its own while the record keeps changing. So no clocks are compared, and the hold of a lost node ends by itself.
 * A node may have begun a deletion just before the record was written, and nodes of earlier releases ignore the record. The reader
 * must therefore check that it got all that it needs.
 */
import { pause, type Scheduler } from "../base/scheduler.ts";
import type { StorageHold } from "./storage-hold.ts";

const HOLD_RECORD = "backup/hold";
const RENEW_MS = 2000;
/** Number of reads without a change of the record after which its writer counts as lost. */
const UNCHANGED_READS_MAX = 15;

export class ClusterHold {
  readonly #own: StorageHold;
  readonly #scheduler: Scheduler;
  #isFollowing = false;
  /** Revision of a record that a lost node has left. */
  #abandoned = 0;

  constructor(own: StorageHold, scheduler: Scheduler) {
    this.#own = own;
    this.#scheduler = scheduler;
    own.beforeRemoval = () => this.#look();
  }

  /** `begun` resolves when the record is durable. The caller must end the hold, also if `begun` rejects. */
  hold(): { readonly begun: Promise<void>; end(): Promise<void> } {
    const { records } = this.#own.storage;
    let revision = 0;
    let cancel = (): void => undefined;
    let written = Promise.resolve();
    const write = (): Promise<void> => {
      // Ignores the failure of a later write, because the next one follows.
      cancel = this.#scheduler.after(RENEW_MS, () => void write().catch(() => undefined));
      written = records.put(HOLD_RECORD, Buffer.from("held"), null).then((result) => {
        revision = result.revision;
      });
      return written;
    };
    const end = async (): Promise<void> => {
      cancel();
      // A record that stays expires.
      await written.then(() => records.delete(HOLD_RECORD, revision)).catch(() => undefined);
    };
    return { begun: write(), end };
  }

  async #look(): Promise<void> {
    if (this.#isFollowing) return;
    const revision = await this.#revision();
    if (revision !== 0 && revision !== this.#abandoned) void this.#follow(revision);
  }

  async #follow(first: number): Promise<void> {
    if (this.#isFollowing) return;
    this.#isFollowing = true;
    const hold = this.#own.hold();
    let [known, unchanged] = [first, 0];
    while (known !== 0 && unchanged < UNCHANGED_READS_MAX) {
      await pause(this.#scheduler, RENEW_MS);
      const revision = await this.#revision();
      [known, unchanged] = [revision, revision === known ? unchanged + 1 : 0];
    }
    this.#abandoned = known;
    this.#isFollowing = false;
    // Ignores a failure, because later trims and the sweep of blobs remove the rest.
    await hold.end().catch(() => undefined);
  }

  /** Returns 0 if there is no record, or if the storage does not answer. The trim or deletion then reports the failure. */
  async #revision(): Promise<number> {
    const record = await this.#own.storage.records.get(HOLD_RECORD).catch(() => undefined);
    return record?.revision ?? 0;
  }
}
