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
import {
  EXCERPTS_SHARE,
  ExcerptMaker,
  type ExcerptMakerPorts,
  type ExcerptOrder,
} from "./excerpt-maker.ts";
import { bytesOf, type Excerpt, excessOf, hashesOf, listedSizeOf } from "./excerpts.ts";
import type { KeptStarts } from "./kept-starts.ts";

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
    this.#ports = ports;
    this.#host = host;
    this.#maker = new ExcerptMaker(ports);
  }

  /** Drops the excerpts that are too old, or for which a record has no space. */
  expire(all: readonly { readonly partition: number; readonly kept: KeptStarts }[]): void {
    const withExcerpts = all.filter(({ kept }) => kept.excerpts.length > 0);
    if (withExcerpts.length === 0) return;
    const times = this.#ports.keepMsByNamespace();
    for (const { partition, kept } of withExcerpts) {
      kept.dropExcerpts((each) => this.#hasExpired(each, times.get(each.namespace) ?? 0));
      this.#fitRecord(partition, kept);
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
  delaysDrop(partition: number, bytes: number, bytesMax: number): boolean {
    const times = this.#ports.keepMsByNamespace();
    const kept = this.#host.keptOf(partition)!;
    if (!this.#ports.keepsExcerpts()) return false;
    // The excerpts of the last namespace must still lead up to the log.
    if (times.size < 2 && kept.excerpts.length === 0) return false;
    const stretch = kept.oldestStretch!;
    const keepMs = new Map([...times].filter(([, ms]) => !this.#hasExpired(stretch.start, ms)));
    if (keepMs.size === 0) return false;
    this.#waitingFromBytes ??= bytes;
    if (bytes - this.#waitingFromBytes > Math.max(bytesMax, BACKLOG_BYTES_MIN)) {
      this.#maker.reportLoss(partition, { reason: "the history grows faster than it is read" });
      return false;
    }
    if (this.#isReading) return true;
    const isKept = (continued: Excerpt | undefined): boolean =>
      this.#host.keptOf(partition) === kept &&
      kept.isOldest(stretch) &&
      (continued === undefined || kept.excerpts.includes(continued));
    const [before, listedMax] = [kept.excerpts, listedMaxOf(kept)];
    void this.#read(kept, { partition, stretch, before, keepMs, bytesMax, listedMax, isKept });
    return true;
  }

  /** Called when no stretch waits. */
  caughtUp(): void {
    this.#waitingFromBytes = undefined;
  }

  #hasExpired({ replacedAtMs = Infinity }: { replacedAtMs?: number }, keepMs: number): boolean {
    return keepMs === 0 || replacedAtMs + keepMs <= this.#host.clock.wallMs();
  }

  /** Excerpts give way to the blobs of starts, one of which `caxton cluster recover` may need. */
  #fitRecord(partition: number, kept: KeptStarts): void {
    const listedMax = listedMaxOf(kept);
    const excess = excessOf(kept.excerpts, listedSizeOf, listedMax);
    kept.dropExcerpts((each) => excess.has(each));
    if (excess.size > 0 && listedMax < LISTED_MAX)
      this.#maker.reportLoss(partition, { reason: "the checkpoints have too many blobs" });
  }

  /** After a failure, the next check of the bound tries again. */
  async #read(kept: KeptStarts, order: ExcerptOrder): Promise<void> {
    const host = this.#host;
    this.#isReading = true;
    const isDone = await host.tasks.attempt("making excerpts of the history", async () => {
      const made = await this.#maker.make(order);
      if (host.keptOf(order.partition) === kept) {
        kept.keepExcerpts(order.stretch, made);
        // The record may be saved before the next call of `expire`.
        this.#fitRecord(order.partition, kept);
      } else await this.#discard(made, order);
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

function listedMaxOf({ spaceForExcerpts }: KeptStarts): number {
  return Math.min(LISTED_MAX, spaceForExcerpts);
}
