/**
 * Records which actors and agents were deleted, and up to which log position. Readers of the log hide all older data.
 *
 * A tombstone contains only the hash of the deleted name. Tombstones are sharded over 256 records, because the
 * JetStream engine keeps a message for each key that ever existed, and limits the size of a record.
 */
import { hash } from "node:crypto";
import { maxOf } from "../../base/collections/long-lists.ts";
import { coalesce } from "../../base/coalesce.ts";
import {
  decodeJson,
  encodeJson,
  JsonRecord,
  RecordChanges,
  type RecordKey,
  type Storage,
  type StoredRecord,
} from "../../storage/index.ts";
import { agentOf } from "../message/address.ts";

const PREFIX = "erasure/marks/";
const ID_LENGTH = 32;
const KEPT_SUFFIX = "-kept";

export type ByPartition = Readonly<Record<number, number>>;

export interface Tombstone {
  /** Time of the newest deletion. 0 if no deletion is known to be in the log: the tombstone then hides and erases nothing. */
  readonly atMs: number;
  /** Log positions of the entries of the newest deletion. */
  readonly positions: ByPartition;
  /** Set while a deletion is being logged. Its log entries come after the frame numbers in `after`. */
  readonly pending?: { readonly sinceMs: number; readonly after: ByPartition } | undefined;
  /** Set if a deletion's log entry may have been trimmed before it was found. The tombstone is then kept, so that a retry of the deletion is accepted. */
  readonly isUnsure?: true | undefined;
  /** The erasure round that removes the data, once it has begun. See src/control/erasure/erasure-rounds.ts. */
  readonly round?: number | undefined;
  /** Set if the newest deletion reapplies one that a restore had undone. See src/backup/restore/later-erasures.ts. */
  readonly isRepeat?: true | undefined;
}

type Bucket = Record<string, Tombstone>;

/** `name` is an escaped address, or an agent as `namespace/name`. */
export function tombstoneIdOf(name: string): string {
  return hash("sha256", name).slice(0, ID_LENGTH);
}

/**
 * Returns the tombstone id for an agent that is deleted but not erased. Such a tombstone starts no erasure round, and
 * hides no messages.
 */
export function keptIdOf(agent: string): string {
  return tombstoneIdOf(agent) + KEPT_SUFFIX;
}

export function isKeptId(id: string): boolean {
  return id.endsWith(KEPT_SUFFIX);
}

/** Extracts the tombstones from stored records, given as key and value. */
export function tombstonesIn(
  records: Iterable<readonly [string, Uint8Array]>,
): Map<string, Tombstone> {
  const buckets = [...records].filter(([key]) => key.startsWith(PREFIX));
  return new Map(buckets.flatMap(([, value]) => Object.entries(decodeJson<Bucket>(value))));
}

/** Replaces all tombstones in a map of stored records. */
export function replaceTombstones(
  records: Map<string, Uint8Array>,
  tombstones: ReadonlyMap<string, Tombstone>,
): void {
  for (const key of records.keys()) if (key.startsWith(PREFIX)) records.set(key, encodeJson({}));
  for (const [key, bucket] of Map.groupBy(tombstones, ([id]) => keyOf(id)))
    records.set(key, encodeJson(Object.fromEntries(bucket)));
}

function keyOf(id: string): RecordKey {
  return `${PREFIX}${id.slice(0, 2)}`;
}

/** A read-only view of the stored tombstones. */
export interface TombstonesById extends Iterable<[string, Tombstone]> {
  readonly size: number;
  has(id: string): boolean;
  get(id: string): Tombstone | undefined;
}

/** Caches the parsed tombstones per record, so that a deletion causes only its own record to be parsed again. */
class ParsedRecords implements TombstonesById {
  readonly size: number = 0;
  readonly #byKey = new Map<string, { revision: number; tombstones: Map<string, Tombstone> }>();

  constructor(records: readonly StoredRecord[], before: ParsedRecords | undefined) {
    for (const { key, value, revision } of records) {
      const known = before && before.#byKey.get(key);
      const tombstones =
        known?.revision === revision ? known.tombstones : tombstonesIn([[key, value]]);
      this.#byKey.set(key, { revision, tombstones });
      this.size += tombstones.size;
    }
  }

  has(id: string): boolean {
    return this.get(id) !== undefined;
  }

  get(id: string): Tombstone | undefined {
    return this.#byKey.get(keyOf(id))?.tombstones.get(id);
  }

  [Symbol.iterator](): Iterator<[string, Tombstone]> {
    return this.#byKey.values().flatMap(({ tombstones }) => tombstones);
  }
}

/** The tombstones at one point in time, with lookups by actor. All addresses are escaped. */
export class Deletions {
  readonly tombstones: TombstonesById;

  constructor(tombstones: TombstonesById = new Map()) {
    this.tombstones = tombstones;
  }

  /** Returns the tombstones of the actor and of its agent. */
  of(address: string): Tombstone[] {
    if (this.tombstones.size === 0 || !address.includes("/")) return [];
    return [address, agentOf(address)].flatMap(
      (name) => this.tombstones.get(tombstoneIdOf(name)) ?? [],
    );
  }

  /** Returns the position of the actor's newest deletion in its partition, or 0. */
  positionOf(address: string, partition: number): number {
    return maxOf(
      this.of(address).map(({ positions }) => positions[partition] ?? 0),
      0,
    );
  }

  /** Like `positionOf`, but includes deletions without erasure. Turns before this position belong to an earlier actor with the same address. */
  beginningOf(address: string, partition: number): number {
    const kept = this.tombstones.get(keptIdOf(agentOf(address)))?.positions[partition] ?? 0;
    return Math.max(kept, this.positionOf(address, partition));
  }

  /** Whether a deletion of the actor or of its agent is being logged. `beginningOf` may not include it yet. */
  isPending(address: string): boolean {
    const kept = this.tombstones.get(keptIdOf(agentOf(address)));
    return [...this.of(address), kept].some((tombstone) => tombstone?.pending !== undefined);
  }

  /** Whether the actor's data from this time is deleted. For data that has no position in the actor's log. */
  covers(address: string, timeMs: number): boolean {
    return this.of(address).some(({ atMs }) => timeMs <= atMs);
  }

  /** Whether a message in a frame is to or from an actor that was deleted afterwards. */
  hides(
    { sender, receiver }: { readonly sender: string; readonly receiver: string },
    { partition, timeMs }: { readonly partition: number; readonly timeMs: number },
    position: number,
  ): boolean {
    return [sender, receiver].some((address) =>
      this.of(address).some((tombstone) => {
        const { positions, atMs } = tombstone;
        const at = positions[partition];
        // An actor that a split has moved may have an earlier deletion in its old partition.
        const isEarlier =
          (at ?? 0) < maxOf(Object.values(positions), 0) &&
          tombstone === this.tombstones.get(tombstoneIdOf(address));
        return at === undefined || isEarlier ? timeMs <= atMs : position < at;
      }),
    );
  }
}

export class TombstoneStore {
  readonly #storage: Pick<Storage, "records">;
  /** The last result of `read`, and the revisions of the records that it was made from. */
  #last = { revisions: "", parsed: new ParsedRecords([], undefined), deletions: new Deletions() };
  readonly #records = new Map<string, StoredRecord>();
  /** A node watches these while it runs, so that a deletion does not read the records of all earlier ones. */
  readonly changes: RecordChanges;

  constructor(storage: Pick<Storage, "records">) {
    this.#storage = storage;
    this.changes = new RecordChanges(storage.records, PREFIX);
  }

  /** The result of the last `read`. A node reads the tombstones every few seconds, and after its own changes. */
  get known(): Deletions {
    return this.#last.deletions;
  }

  /** Returns all deletions that any node has acknowledged. */
  async read(): Promise<Deletions> {
    await this.#refresh();
    return this.known;
  }

  readonly #refresh = coalesce(async () => {
    for (const [key, record] of await this.changes.take(this.#records.keys())) {
      if (record === undefined) this.#records.delete(key);
      else this.#records.set(key, record);
    }
    const records = [...this.#records.values()];
    const revisions = records.map(({ key, revision }) => `${key} ${revision}`).join();
    if (revisions !== this.#last.revisions) {
      const parsed = new ParsedRecords(records, this.#last.parsed);
      this.#last = { revisions, parsed, deletions: new Deletions(parsed) };
    }
  });

  /** Updates tombstones durably. `change` returns undefined to drop one, and is called again after a write conflict. */
  async change(
    ids: readonly string[],
    change: (tombstone: Tombstone | undefined, id: string) => Tombstone | undefined,
  ): Promise<void> {
    for (const [key, own] of Map.groupBy(ids, keyOf)) {
      const record = new JsonRecord<Record<string, Tombstone | undefined>>(key);
      await record.update(this.#storage, (bucket = {}) => {
        for (const id of own) bucket[id] = change(bucket[id], id);
        return bucket;
      });
    }
  }
}
