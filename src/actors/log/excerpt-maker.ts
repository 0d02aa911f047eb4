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

/** Share of the history's size limit that excerpts may take. */
export const EXCERPTS_SHARE = 0.5;
/** Share of the size limit that the namespaces with excerpts may write in total, including copied states. Limits the data that is written twice. */
const QUIET_SHARE = 0.25;
/** This limit and the next two bound the memory needed to read a stretch. */
const PART_BYTES_MAX = 64 * 1024 * 1024;
const TOTAL_BYTES_MAX = 256 * 1024 * 1024;
const CHECKPOINT_BYTES_MAX = 256 * 1024 * 1024;
/** An excerpt expires as a whole, so a new one begins when the current one spans this share of the namespace's retention period. */
const SPAN_SHARE = 1 / 8;
/** A new excerpt begins when the current one's entries exceed both this size and the size of its state. This limits the replay to a past state. */
const ENTRY_BYTES_MAX = 8 * 1024 * 1024;
const ENTRY_SHARE_MAX = 1 / 32;
/** If an excerpt's last blob is smaller than this, it is merged with the next part, so that the record lists few blobs. */
const BLOB_BYTES_MIN = 256 * 1024;

/** Errors that are not retried: a retry would fail too, or waiting for it would keep the history from freeing space. */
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
  /** The partition's existing excerpts. Each namespace's chain ends where the stretch begins. */
  readonly before: readonly Excerpt[];
  /** The namespaces for which the stretch has not expired, with the time for which each keeps history. */
  readonly keepMs: ReadonlyMap<string, number>;
  readonly bytesMax: number;
  /** Limit of `listedSizeOf` for the partition's excerpts. */
  readonly listedMax: number;
  /** Whether the history still has the stretch and, if given, `continued`: the excerpt in `before` that a new part extends. */
  isKept(continued: Excerpt | undefined): boolean;
}

export class ExcerptMaker {
  readonly #ports: ExcerptMakerPorts;
  /** Each namespace's recent volume of entries and copied states: a decaying sum that covers about as much history as the size limit holds. */
  readonly #written = new Map<string, number>();
  /** For each partition, the `stateFrameNo` of the last stretch added to `#written`, so that a retry does not add it again. */
  readonly #counted = new Map<number, number>();

  constructor(ports: ExcerptMakerPorts) {
    this.#ports = ports;
  }

  /**
   * Returns the excerpts that cover the stretch: new ones, and extended versions of those in `before`. Their blobs are durable, and the
   * caller must add them to the record or delete them. Rejects only if a retry may succeed.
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
    const {
      parts,
      written,
      inexact,
      overBudget,
      omitted = [],
      lastMs,
    } = await this.#ports.read(request);
    if (inexact.length > 0) this.reportLoss(partition, { reason: "no exact excerpt", inexact });
    if (omitted.length > 0)
      this.reportLoss(partition, { reason: "too many or unreadable sleeping actors", omitted });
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

  /** Adds a stretch to `#written`. Skips namespaces without agents: messages to many of them would raise the total, and make a quiet one count as heavy. */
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

  /** Returns the heavy namespaces, which get no excerpts: the largest writers, as many as it takes to leave the others within `QUIET_SHARE`. */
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

  /** Appends `part` to the excerpt `to`. Returns undefined if that excerpt can't be read, or if it or the stretch was dropped meanwhile. */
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
    // Does not store dropped history. An erasure round does not wait for it and may have ended, so `protect` may have left erased data unencrypted.
    if (!isKept()) return undefined;
    const sha256 = await storage.blobs.put(blob);
    stored.push(sha256);
    blobs.push([sha256, blob.length]);
    return { ...longer, blobs, ...(blob !== content && { isEncrypted: true }) };
  }

  /** Returns undefined for a permanently unreadable blob, so that only its own namespace loses its excerpts. */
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
 * Returns the parts to keep: those of namespaces that already have excerpts, then the smallest others while the record has space. Admitting more
 * would evict long excerpts at every stretch. This is decided after the read, because only the read shows which namespaces the partition has.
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
