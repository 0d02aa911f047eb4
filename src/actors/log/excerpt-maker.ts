/** Chooses the namespaces that keep their part of a stretch of history, and stores these parts as excerpts. */
import { sum } from "../../base/collections/long-lists.ts";
import { CaxtonError, hasCode } from "../../base/errors.ts";
import type { Logger } from "../../base/log/log.ts";
import { type KeyStorage, protect, readProtected } from "./excerpt-keys.ts";
import {
  type Excerpt,
  type ExcerptPart,
  type ExcerptParts,
  type ExcerptRequest,
  listedSizeOf,
} from "./excerpts.ts";
import type { Stretch } from "./kept-starts.ts";

/** Share of the bound that excerpts may take. */
export const EXCERPTS_SHARE = 0.5;
/** Share of the bound that all namespaces with excerpts may have written, with the copies of their states. It limits what is written twice. */
const QUIET_SHARE = 0.25;
/** These three limit the memory that reading a stretch needs. */
const PART_BYTES_MAX = 64 * 1024 * 1024;
const TOTAL_BYTES_MAX = 256 * 1024 * 1024;
const CHECKPOINT_BYTES_MAX = 256 * 1024 * 1024;
/** An excerpt expires as a whole, so it covers only this share of the time for which it is kept. */
const SPAN_SHARE = 1 / 8;
/** Size of the entries from which the next excerpt begins, unless the state is larger. It limits the way to a moment. */
const ENTRY_BYTES_MAX = 8 * 1024 * 1024;
const ENTRY_SHARE_MAX = 1 / 32;
/** A smaller blob is written again together with the next part, so that a record lists few. */
const BLOB_BYTES_MIN = 256 * 1024;

/** Failures after which another attempt would fail too, or would keep history from giving way. */
const LASTING = ["HISTORY_UNAVAILABLE", "STORAGE_CORRUPT", "STORAGE_FULL", "INTERNAL"] as const;

export interface ExcerptMakerPorts {
  readonly storage: KeyStorage;
  /** Reads the parts, on another thread. */
  read(request: ExcerptRequest): Promise<ExcerptParts>;
  readonly log: Pick<Logger, "warn">;
  faultPoint(name: string): void;
}

export interface ExcerptOrder {
  readonly partition: number;
  readonly stretch: Stretch;
  /** The partition's excerpts, which lead up to the stretch. */
  readonly before: readonly Excerpt[];
  /** The namespaces for which the stretch has not expired, with the time for which each keeps history. */
  readonly keepMs: ReadonlyMap<string, number>;
  readonly bytesMax: number;
  /** Limit of `listedSizeOf` for the partition's excerpts. */
  readonly listedMax: number;
  /** Whether the history still has the stretch, and the excerpt of `before` that a part continues. */
  isKept(continued: Excerpt | undefined): boolean;
}

export class ExcerptMaker {
  readonly #ports: ExcerptMakerPorts;
  /** Estimated size of each namespace's entries and copied states in as much history as the bound holds. */
  readonly #written = new Map<string, number>();
  /** For each partition, the start of the stretch that was counted last. A repeated attempt must not count again. */
  readonly #counted = new Map<number, number>();

  constructor(ports: ExcerptMakerPorts) {
    this.#ports = ports;
  }

  /**
   * Returns the excerpts that cover the stretch: new ones, and longer forms of those in `before`. Their blobs are durable, and the
   * caller lists or deletes them. Rejects only if another attempt may succeed.
   */
  async make(order: ExcerptOrder): Promise<Excerpt[]> {
    const stored: string[] = [];
    try {
      return await this.#make(order, stored);
    } catch (err) {
      for (const sha256 of stored) await this.#ports.storage.blobs.delete(sha256);
      if (!isLasting(err)) throw err;
      this.reportLoss(order.partition, { err });
      return [];
    }
  }

  /** Called when namespaces lose history although they may be within their share. */
  reportLoss(partition: number, details: object): void {
    this.#ports.log.warn({ partition, ...details }, "dropped history without keeping excerpts");
  }

  async #make(order: ExcerptOrder, stored: string[]): Promise<Excerpt[]> {
    const { partition, stretch, bytesMax } = order;
    const { start, lastFrameNo } = stretch;
    if (stretch.checkpointBytes > CHECKPOINT_BYTES_MAX) {
      this.reportLoss(partition, { reason: "the checkpoint is too large" });
      return [];
    }
    const wanted = this.#wanted(order);
    const partBytesMax = Math.min(PART_BYTES_MAX, bytesMax * QUIET_SHARE);
    const totalBytesMax = Math.min(TOTAL_BYTES_MAX, bytesMax * EXCERPTS_SHARE);
    const request = { partition, start, lastFrameNo, wanted, partBytesMax, totalBytesMax };
    const { parts, written, inexact, overBudget, lastMs } = await this.#ports.read(request);
    if (inexact.length > 0) this.reportLoss(partition, { reason: "no exact excerpt", inexact });
    const admitted = admit(parts, order);
    this.#count(written, admitted, order);
    const heavy = this.#heavy(bytesMax);
    const leftOut = [...overBudget, ...parts.keys()].filter(
      (each) => !admitted.has(each) && !heavy.has(each),
    );
    if (leftOut.length > 0)
      this.reportLoss(partition, { reason: "too many namespaces", namespaces: leftOut.length });
    const made: Excerpt[] = [];
    for (const [namespace, part] of admitted) {
      if (heavy.has(namespace)) continue;
      const { stateFrameNo, timeMs, replacedAtMs = timeMs } = start;
      const continued =
        wanted.get(namespace) === "entries" ? newestOf(order, namespace) : undefined;
      const begun = continued ?? { namespace, stateFrameNo, timeMs, replacedAtMs, ...EMPTY };
      const isKept = (): boolean => order.isKept(continued);
      const longer = await this.#append(partition, begun, part, { stored, isKept });
      if (longer !== undefined) made.push({ ...longer, lastFrameNo, lastMs });
    }
    this.#ports.faultPoint("excerpt.after-store");
    return made;
  }

  #wanted(order: ExcerptOrder): ExcerptRequest["wanted"] {
    const { stretch, bytesMax } = order;
    const heavy = this.#heavy(bytesMax);
    const entryBytesMax = Math.min(ENTRY_BYTES_MAX, bytesMax * ENTRY_SHARE_MAX);
    const quiet = [...order.keepMs].filter(([namespace]) => !heavy.has(namespace));
    return new Map(
      quiet.map(([namespace, keepMs]) => {
        const newest = newestOf(order, namespace);
        if (newest === undefined) return [namespace, "any"];
        const isLong = stretch.start.replacedAtMs! - newest.replacedAtMs > keepMs * SPAN_SHARE;
        const isLarge = newest.entryBytes > Math.max(entryBytesMax, newest.stateBytes);
        return [namespace, isLong || isLarge ? "state" : "entries"];
      }),
    );
  }

  /** Leaves out namespaces without agents. Messages to many of them could make a quiet one look heavy. */
  #count(
    written: ExcerptParts["written"],
    parts: ExcerptParts["parts"],
    { partition, stretch, bytesMax, keepMs }: ExcerptOrder,
  ): void {
    if (this.#counted.get(partition) === stretch.start.stateFrameNo) return;
    this.#counted.set(partition, stretch.start.stateFrameNo);
    const fading = Math.exp(-stretch.bytes / bytesMax);
    for (const namespace of new Set([...this.#written.keys(), ...keepMs.keys()])) {
      const added = (written.get(namespace) ?? 0) + (parts.get(namespace)?.stateBytes ?? 0);
      const bytes = (this.#written.get(namespace) ?? 0) * fading + added;
      if (bytes < 1) this.#written.delete(namespace);
      else this.#written.set(namespace, bytes);
    }
  }

  /** Returns the namespaces that have written most, as many as it takes to leave the others within their share. */
  #heavy(bytesMax: number): Set<string> {
    const heavy = new Set<string>();
    let rest = sum([...this.#written.values()]);
    for (const [namespace, bytes] of [...this.#written].sort(([, a], [, b]) => b - a)) {
      if (rest <= bytesMax * QUIET_SHARE) break;
      heavy.add(namespace);
      rest -= bytes;
    }
    return heavy;
  }

  /** Returns undefined if the excerpt can't be read, or if it or the stretch was dropped meanwhile. */
  async #append(
    partition: number,
    to: Begun,
    part: ExcerptPart,
    { stored, isKept }: { readonly stored: string[]; readonly isKept: () => boolean },
  ): Promise<Begun | undefined> {
    const { storage } = this.#ports;
    const longer = {
      ...to,
      stateBytes: to.stateBytes + part.stateBytes,
      entryBytes: to.entryBytes + part.entryBytes,
      revisions: [...new Set([...to.revisions, ...part.revisions])],
    };
    if (part.chunk.length === 0) return longer;
    const blobs = [...to.blobs];
    const isSmall = (blobs.at(-1)?.[1] ?? Infinity) < BLOB_BYTES_MIN;
    const head = isSmall ? await this.#readHead(partition, blobs.pop()![0]) : Buffer.alloc(0);
    if (head === undefined) return undefined;
    const content = Buffer.concat([head, part.chunk]);
    const blob = await protect(storage, { ...to, partition }, content);
    // A round of erasure does not wait for dropped history. The round may have ended, so that `protect` left erased data unencrypted.
    if (!isKept()) return undefined;
    const sha256 = await storage.blobs.put(blob);
    stored.push(sha256);
    blobs.push([sha256, blob.length]);
    return { ...longer, blobs, ...(blob !== content && { isEncrypted: true }) };
  }

  /** A blob that can't be read costs only the excerpts of its own namespace. */
  async #readHead(partition: number, sha256: string): Promise<Buffer | undefined> {
    try {
      return await readProtected(this.#ports.storage.blobs, sha256);
    } catch (err) {
      if (!isLasting(err)) throw err;
      this.reportLoss(partition, { err });
      return undefined;
    }
  }
}

type Begun = Omit<Excerpt, "lastFrameNo" | "lastMs">;
const EMPTY = { blobs: [], stateBytes: 0, entryBytes: 0, revisions: [] };

function isLasting(error: unknown): boolean {
  return !(error instanceof CaxtonError) || LASTING.some((code) => hasCode(error, code));
}

/**
 * Returns the parts of namespaces that have excerpts, and the smallest others for which the record has space. More would evict
 * long excerpts at each stretch. It can't be decided before the read, which finds the namespaces that the partition has.
 */
function admit(
  parts: ExcerptParts["parts"],
  { before, listedMax }: ExcerptOrder,
): ExcerptParts["parts"] {
  const known = new Set(before.map(({ namespace }) => namespace));
  let space = listedMax - listedSizeOf(before);
  const bySize = [...parts].sort(([, a], [, b]) => a.chunk.length - b.chunk.length);
  return new Map(
    bySize.filter(([namespace, { chunk, revisions }]) => {
      return known.has(namespace) || (space -= listedSizeOf([{ blobs: [chunk], revisions }])) >= 0;
    }),
  );
}

function newestOf({ before }: ExcerptOrder, namespace: string): Excerpt | undefined {
  return before.findLast((each) => each.namespace === namespace);
}
