/**
 * Gives each namespace a share of a node's history. The namespaces share the logs, which are trimmed from their start. So before
 * a stretch is dropped for its size, the namespaces that have written little get an excerpt of it.
 *
 * 1. Excerpts take at most half of the bound. The namespace with the most loses its oldest one first.
 * 2. An excerpt expires no later than the start at which it begins would have, so it delays no erasure.
 * 3. One stretch is read at a time, and nothing but its own deletion waits for that.
 */
import type { Clock } from "../../base/clock.ts";
import type { Tasks } from "../../base/tasks.ts";
import { ExcerptMaker, type ExcerptMakerPorts, type ExcerptOrder } from "./excerpt-maker.ts";
import { bytesOf, type Excerpt, excessOf, hashesOf, listedSizeOf } from "./excerpts.ts";
import type { KeptStarts } from "./kept-starts.ts";

const EXCERPTS_SHARE = 0.5;
/** Limit of `listedSizeOf` for one partition. */
const LISTED_MAX = 1200;
/** History may grow by the bound, or by this if it is more, while stretches wait to be read. */
const BACKLOG_BYTES_MIN = 256 * 1024 * 1024;

export interface SharePorts extends ExcerptMakerPorts {
  /** Returns the namespaces that have agents, with the longest time that one of these asks for. */
  keepMsByNamespace(): ReadonlyMap<string, number>;
  /** False while the cluster may have nodes that would delete the blobs of excerpts. */
  keepsExcerpts(): boolean;
}

export interface ShareHost {
  /** Returns the history of a partition that is open. */
  keptOf(partition: number): KeptStarts | undefined;
  /** Called when a stretch no longer waits. */
  changed(): void;
  readonly retiredBytes: (revision: number) => number;
  readonly tasks: Pick<Tasks, "attempt">;
  readonly clock: Clock;
}

export class NamespaceShares {
  readonly #ports: SharePorts;
  readonly #host: ShareHost;
  readonly #maker: ExcerptMaker;
  #isReading = false;
  /** Size of the history when stretches began to wait. */
  #waitingFromBytes: number | undefined;

  constructor(ports: SharePorts, host: ShareHost) {
    [this.#ports, this.#host, this.#maker] = [ports, host, new ExcerptMaker(ports)];
  }

  /** Drops the excerpts that are too old, or for which a record has no space. */
  expire(all: readonly KeptStarts[]): void {
    const withExcerpts = all.filter(({ excerpts }) => excerpts.length > 0);
    if (withExcerpts.length === 0) return;
    const times = this.#ports.keepMsByNamespace();
    for (const kept of withExcerpts) {
      kept.dropExcerpts((each) => this.#hasExpired(each, times.get(each.namespace) ?? 0));
      const excess = excessOf(kept.excerpts, listedSizeOf, LISTED_MAX);
      kept.dropExcerpts((each) => excess.has(each));
    }
  }

  /** Drops excerpts until they are within their share of `bytesMax`. Returns their size. */
  shrink(all: readonly KeptStarts[], bytesMax: number): number {
    const sizeOf = (some: readonly Excerpt[]): number => bytesOf(some, this.#host.retiredBytes);
    const listed = (): Excerpt[] => all.flatMap(({ excerpts }) => excerpts);
    const excess = excessOf(listed(), sizeOf, bytesMax * EXCERPTS_SHARE);
    for (const kept of all) kept.dropExcerpts((each) => excess.has(each));
    return sizeOf(listed());
  }

  /**
   * Called before the oldest state of a partition is dropped because the history has `bytes`. Returns true if the state must stay
   * for now. It is then dropped when its excerpts are made.
   */
  holds(partition: number, bytes: number, bytesMax: number): boolean {
    const times = this.#ports.keepMsByNamespace();
    if (times.size < 2 || !this.#ports.keepsExcerpts()) return false;
    const kept = this.#host.keptOf(partition)!;
    const stretch = kept.oldestStretch!;
    const keepMs = new Map([...times].filter(([, ms]) => !this.#hasExpired(stretch.start, ms)));
    if (keepMs.size === 0) return false;
    this.#waitingFromBytes ??= bytes;
    if (bytes - this.#waitingFromBytes > Math.max(bytesMax, BACKLOG_BYTES_MIN)) {
      this.#maker.reportLoss(partition, { reason: "the history grows faster than it is read" });
      return false;
    }
    if (!this.#isReading)
      void this.#read(kept, { partition, stretch, before: kept.excerpts, keepMs, bytesMax });
    return true;
  }

  /** Called when no stretch waits. */
  caughtUp(): void {
    this.#waitingFromBytes = undefined;
  }

  #hasExpired({ replacedAtMs = Infinity }: { replacedAtMs?: number }, keepMs: number): boolean {
    return keepMs === 0 || replacedAtMs + keepMs <= this.#host.clock.wallMs();
  }

  /** After a failure, the next check of the bound tries again. */
  async #read(kept: KeptStarts, order: ExcerptOrder): Promise<void> {
    const host = this.#host;
    this.#isReading = true;
    const isDone = await host.tasks.attempt("making excerpts of the history", async () => {
      const made = await this.#maker.make(order);
      if (host.keptOf(order.partition) === kept) kept.keepExcerpts(order.stretch, made);
      else await this.#discard(made, order);
      return true;
    });
    this.#isReading = false;
    if (isDone === true) host.changed();
  }

  /** The blobs of the earlier excerpts are left to the partition's next owner. */
  async #discard(made: readonly Excerpt[], { before }: ExcerptOrder): Promise<void> {
    const added = new Set(hashesOf(made)).difference(new Set(hashesOf(before)));
    for (const sha256 of added) await this.#ports.storage.blobs.delete(sha256);
  }
}
