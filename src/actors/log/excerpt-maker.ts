/** Chooses the namespaces that keep their part of a stretch of history, and stores these parts as excerpts. */
import { sum } from "../../base/collections/long-lists.ts";
import { CaxtonError, hasCode } from "../../base/errors.ts";
import type { Logger } from "../../base/log/log.ts";
import { type KeyStorage, protect, readProtected } from "./excerpt-keys.ts";
import type { Excerpt, ExcerptPart, ExcerptParts, ExcerptRequest } from "./excerpts.ts";
import type { Stretch } from "./kept-starts.ts";

/** Share of the bound that the entries of all namespaces with excerpts may have taken of it. It limits what is written twice. */
const LIGHT_SHARE = 0.25;
/** These two limit the memory that reading a stretch needs. */
const PART_BYTES_MAX = 64 * 1024 * 1024;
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
}

export class ExcerptMaker {
  readonly #ports: ExcerptMakerPorts;
  /** Estimated size of each namespace's entries in as much history as the bound holds. */
  readonly #written = new Map<string, number>();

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
      if (err instanceof CaxtonError && !LASTING.some((code) => hasCode(err, code))) throw err;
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
    const partBytesMax = Math.min(PART_BYTES_MAX, bytesMax * LIGHT_SHARE);
    const request = { partition, start, lastFrameNo, wanted, partBytesMax };
    const { parts, written, inexact, lastMs } = await this.#ports.read(request);
    if (inexact.length > 0) this.reportLoss(partition, { reason: "no exact excerpt", inexact });
    this.#count(written, order);
    const heavy = this.#heavy(bytesMax);
    const made: Excerpt[] = [];
    for (const [namespace, part] of parts) {
      if (heavy.has(namespace)) continue;
      const { stateFrameNo, timeMs, replacedAtMs = timeMs } = start;
      const begun =
        wanted.get(namespace) === "entries"
          ? newestOf(order, namespace)!
          : { namespace, stateFrameNo, timeMs, replacedAtMs, ...EMPTY };
      const longer = await this.#append(partition, begun, part, stored);
      if (longer !== undefined) made.push({ ...longer, lastFrameNo, lastMs });
    }
    this.#ports.faultPoint("excerpt.after-store");
    return made;
  }

  #wanted(order: ExcerptOrder): ExcerptRequest["wanted"] {
    const { stretch, bytesMax } = order;
    const heavy = this.#heavy(bytesMax);
    const entryBytesMax = Math.min(ENTRY_BYTES_MAX, bytesMax * ENTRY_SHARE_MAX);
    const light = [...order.keepMs].filter(([namespace]) => !heavy.has(namespace));
    return new Map(
      light.map(([namespace, keepMs]) => {
        const newest = newestOf(order, namespace);
        if (newest === undefined) return [namespace, "any"];
        const isLong = stretch.start.replacedAtMs! - newest.replacedAtMs > keepMs * SPAN_SHARE;
        const isLarge = newest.entryBytes > Math.max(entryBytesMax, newest.stateBytes);
        return [namespace, isLong || isLarge ? "state" : "entries"];
      }),
    );
  }

  /** Leaves out namespaces without agents. Messages to many of them could make a quiet one look heavy. */
  #count(written: ExcerptParts["written"], { stretch, bytesMax, keepMs }: ExcerptOrder): void {
    const fading = Math.exp(-stretch.bytes / bytesMax);
    for (const namespace of new Set([...this.#written.keys(), ...keepMs.keys()])) {
      const bytes = (this.#written.get(namespace) ?? 0) * fading + (written.get(namespace) ?? 0);
      if (bytes < 1) this.#written.delete(namespace);
      else this.#written.set(namespace, bytes);
    }
  }

  /** Returns the namespaces that have written most, as many as it takes to leave the others within their share. */
  #heavy(bytesMax: number): Set<string> {
    const heavy = new Set<string>();
    let rest = sum([...this.#written.values()]);
    for (const [namespace, bytes] of [...this.#written].sort(([, a], [, b]) => b - a)) {
      if (rest <= bytesMax * LIGHT_SHARE) break;
      heavy.add(namespace);
      rest -= bytes;
    }
    return heavy;
  }

  /** Returns undefined if the excerpt was dropped meanwhile. */
  async #append(
    partition: number,
    to: Begun,
    part: ExcerptPart,
    stored: string[],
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
    const head = isSmall ? await readProtected(storage.blobs, blobs.pop()![0]) : Buffer.alloc(0);
    if (head === undefined) return undefined;
    const content = Buffer.concat([head, part.chunk]);
    const blob = await protect(storage, { ...to, partition }, content);
    const sha256 = await storage.blobs.put(blob);
    stored.push(sha256);
    blobs.push([sha256, blob.length]);
    return { ...longer, blobs, ...(blob !== content && { isEncrypted: true }) };
  }
}

type Begun = Omit<Excerpt, "lastFrameNo" | "lastMs">;
const EMPTY = { blobs: [], stateBytes: 0, entryBytes: 0, revisions: [] };

function newestOf({ before }: ExcerptOrder, namespace: string): Excerpt | undefined {
  return before.findLast((each) => each.namespace === namespace);
}
