/**
 * Adds entries to one stored chain, and deletes its old segments.
 *
 * Owns the entries that are not stored yet, and a copy of the head and the index.
 * 1. Head and index are written only at the revisions that were read. After a conflict or a failure, both are read again. So
 *    two processes that write one chain lose nothing, and a write with an unknown outcome is not made twice.
 * 2. An open entry leaves the stored head only in the write that chains its final form, or in a later one.
 * 3. Open entries of another process are chained as they are, because that process may be dead.
 */
import { randomUUID } from "node:crypto";
import { gzipSync } from "node:zlib";
import { type AuditEntry, CHAIN_DAMAGED, hashOf } from "../../base/audit/record.ts";
import { maxOf, minOf } from "../../base/collections/long-lists.ts";
import { encodeJson } from "../../storage/index.ts";
import {
  type Head,
  type Index,
  type ListedSegment,
  type Records,
  StoredChain,
} from "./stored-chain.ts";

const SEGMENT_BYTES_MAX = 64 * 1024;
/** Age at which the records of the head move to a segment. Only whole segments are deleted. */
const HEAD_AGE_MS_MAX = 86_400_000;
/** Entries that wait for the storage. */
const QUEUED_MAX = 10_000;
/** Size of the sequence and the hash in a stored record. */
const LINK_BYTES = 96;

export interface ChainOptions {
  readonly records: Records;
  /** Returns the name of the chain. It can change while the node runs. */
  readonly name: () => Promise<string>;
  readonly node: string;
  readonly limits: () => { readonly keepMs: number; readonly bytesMax: number };
  readonly now: () => number;
  /** Called with the number of records that were deleted for lack of space, before their time. */
  readonly evicted: (records: number) => void;
}

interface Loaded {
  readonly chain: StoredChain;
  head: Head;
  headBytes: number;
  headRevision: number;
  index: Index;
  indexRevision: number;
}

class Conflict extends Error {}

export class ChainWriter {
  /** Entries that may still change. Each write stores them as they are then. */
  readonly open = new Set<AuditEntry>();
  readonly #options: ChainOptions;
  readonly #run = randomUUID();
  readonly #queue: AuditEntry[] = [];
  /** Number of entries that have left the queue. */
  #taken = 0;
  #loaded: Loaded | undefined;
  /** The newest record that this process has stored. */
  #written: { readonly name: string; readonly sequence: number } | undefined;

  constructor(options: ChainOptions) {
    this.#options = options;
  }

  get queued(): number {
    return this.#queue.length;
  }

  /** Queues an entry for the next write. Returns false if the queue is full. */
  append(entry: AuditEntry): boolean {
    if (this.#queue.length >= QUEUED_MAX) return false;
    this.#queue.push(entry);
    return true;
  }

  /** Stores the queued and the open entries, and deletes what is too old. Calls must not overlap. */
  async write(): Promise<void> {
    const upTo = this.#taken + this.#queue.length;
    const open = [...this.open].map((entry) => ({ ...entry }));
    for (;;) {
      try {
        await this.#writeUpTo(upTo, open);
        return;
      } catch (error) {
        this.#loaded = undefined;
        if (!(error instanceof Conflict)) throw error;
      }
    }
  }

  async #writeUpTo(upTo: number, open: readonly AuditEntry[]): Promise<void> {
    const name = await this.#options.name();
    if (this.#loaded?.chain.name !== name) this.#loaded = await this.#load(name);
    const loaded = this.#loaded;
    do {
      const hasSealed = await this.#tidy(loaded);
      const entries: AuditEntry[] = [];
      let bytes = loaded.headBytes;
      while (this.#taken + entries.length < upTo && bytes < this.#segmentBytes) {
        const entry = this.#queue[entries.length]!;
        entries.push(entry);
        bytes += bytesOf([entry]);
      }
      const taken = this.#taken + entries.length;
      if (!hasSealed && entries.length + open.length + loaded.head.open.length === 0) return;
      await this.#putHead(loaded, entries, taken === upTo ? open : loaded.head.open, taken);
      this.#dequeue(taken);
    } while (this.#taken < upTo);
  }

  get #segmentBytes(): number {
    return Math.min(SEGMENT_BYTES_MAX, this.#options.limits().bytesMax / 4);
  }

  #dequeue(taken: number): void {
    this.#queue.splice(0, taken - this.#taken);
    this.#taken = Math.max(taken, this.#taken);
  }

  async #load(name: string): Promise<Loaded> {
    const chain = new StoredChain(this.#options.records, name);
    const { value: index, revision: indexRevision } = await chain.index();
    const { value: stored, revision: headRevision, isDamaged } = await chain.head();
    const known = this.#written?.name === name ? this.#written.sequence : 0;
    const isBeforeIndex = stored.end.sequence < index.end.sequence;
    const isLost = isDamaged || isBeforeIndex || stored.end.sequence < known;
    const isBehind = stored.previous.sequence < index.end.sequence;
    const records = stored.records.filter(({ sequence }) => sequence > index.end.sequence);
    const head = {
      ...stored,
      ...(isBehind && { previous: index.end, records }),
      ...(isBeforeIndex && { end: index.end }),
    };
    const headBytes = bytesOf(head.records);
    const loaded = { chain, head, headBytes, headRevision, index, indexRevision };
    await this.#deleteFreed(loaded);
    const isOwn = head.run === this.#run;
    if (isOwn) this.#dequeue(head.taken);
    const left = [...(isLost ? [this.#damageEntry()] : []), ...(isOwn ? [] : head.open)];
    if (left.length > 0 || isBehind) {
      await this.#putHead(loaded, left, isOwn ? head.open : [], this.#taken);
    }
    return loaded;
  }

  async #putHead(
    loaded: Loaded,
    entries: readonly AuditEntry[],
    open: readonly AuditEntry[],
    taken: number,
  ): Promise<void> {
    const { chain } = loaded;
    const records = [...loaded.head.records];
    let { end } = loaded.head;
    for (const entry of entries) {
      // Keeps the chain in the order of time, unless the clock was set back.
      const earliestMs = records.at(-1)?.timeMs ?? loaded.index.segments.at(-1)?.lastMs ?? 0;
      const timeMs = Math.max(entry.timeMs, Math.min(earliestMs, this.#options.now()));
      const record = { ...entry, timeMs, sequence: end.sequence + 1 };
      const hash = hashOf({ ...record, chain: chain.name, previousHash: end.hash });
      records.push({ ...record, hash });
      end = { sequence: record.sequence, hash };
    }
    const head = { previous: loaded.head.previous, records, end, open, run: this.#run, taken };
    loaded.headRevision = await this.#put(chain.keyOf("head"), head, loaded.headRevision);
    loaded.head = head;
    this.#written = { name: chain.name, sequence: end.sequence };
    loaded.headBytes += bytesOf(entries);
  }

  /** Moves the records of a full or old head to a segment, and deletes segments. Returns true if the head has to be written. */
  async #tidy(loaded: Loaded): Promise<boolean> {
    const { keepMs, bytesMax } = this.#options.limits();
    const now = this.#options.now();
    const { head, index, headBytes } = loaded;
    const ageMs = now - (head.records[0]?.timeMs ?? now);
    const seals = headBytes >= this.#segmentBytes || ageMs > Math.min(HEAD_AGE_MS_MAX, keepMs / 4);
    const segments = [...index.segments, ...(seals ? [await this.#putSegment(loaded)] : [])];
    // Counts a full head, because the head grows until the next call.
    let bytes = segments.reduce((sum, segment) => sum + segment.bytes, this.#segmentBytes);
    let { expired } = index;
    let evicted = 0;
    const freed: number[] = [];
    for (const segment of segments) {
      const isOld = segment.lastMs < now - keepMs;
      if (!isOld && bytes <= bytesMax) break;
      if (!isOld) evicted += segment.last - expired;
      bytes -= segment.bytes;
      expired = segment.last;
      freed.push(segment.slot);
    }
    if (!seals && freed.length === 0) return false;
    const end = seals ? head.end : index.end;
    loaded.index = { expired, segments: segments.slice(freed.length), end, freed };
    const key = loaded.chain.keyOf("index");
    loaded.indexRevision = await this.#put(key, loaded.index, loaded.indexRevision);
    if (evicted > 0) this.#options.evicted(evicted);
    await this.#deleteFreed(loaded);
    if (!seals) return false;
    loaded.head = { ...head, previous: end, records: [] };
    loaded.headBytes = 0;
    return true;
  }

  async #putSegment(loaded: Loaded): Promise<ListedSegment> {
    const { chain, index, head } = loaded;
    const used = new Set([...index.segments.map(({ slot }) => slot), ...index.freed]);
    let slot = 0;
    while (used.has(slot)) slot++;
    const { previous, records } = head;
    const value = gzipSync(encodeJson({ previous, records }), { level: 1 });
    const put = (revision: number) => this.#options.records.put(chain.keyOf(slot), value, revision);
    const first = await put(0);
    if (first.kind === "conflict") {
      // The slot has a segment that a crash left behind, unless another process has listed it.
      const isLeft = (await chain.index()).revision === loaded.indexRevision;
      if (!isLeft || (await put(first.revision)).kind === "conflict") throw new Conflict();
    }
    const times = records.map(({ timeMs }) => timeMs);
    const [firstMs, lastMs] = [minOf(times), maxOf(times)];
    return { slot, last: head.end.sequence, firstMs, lastMs, bytes: loaded.headBytes };
  }

  async #deleteFreed({ chain, index }: Loaded): Promise<void> {
    for (const slot of index.freed) await this.#options.records.delete(chain.keyOf(slot), null);
  }

  async #put(key: string, value: Head | Index, expected: number): Promise<number> {
    const { kind, revision } = await this.#options.records.put(key, encodeJson(value), expected);
    if (kind === "conflict") throw new Conflict();
    return revision;
  }

  #damageEntry(): AuditEntry {
    const timeMs = this.#options.now();
    const { node } = this.#options;
    const what = { method: CHAIN_DAMAGED, result: "STORAGE_CORRUPT" };
    return { ...BLANK, ...what, timeMs, startedMs: timeMs, node, count: 1 };
  }
}

/** The texts of an entry that says nothing. */
export const BLANK = {
  caller: "",
  address: "",
  protocol: "",
  method: "",
  namespace: "",
  target: "",
  grant: "",
  detail: "",
  traceId: "",
} as const;

export function bytesOf(entries: readonly AuditEntry[]): number {
  return entries.reduce((sum, entry) => {
    const linkBytes = "hash" in entry ? 0 : LINK_BYTES;
    return sum + Buffer.byteLength(JSON.stringify(entry)) + linkBytes;
  }, 0);
}
