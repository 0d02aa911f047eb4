/**
 * Records which actors and agents were deleted, and up to where. Readers of the log hide all that is older than such a mark.
 *
 * A mark has the hash of its name, never the name. The marks are spread over 256 records, because the JetStream engine keeps a
 * message for each key that ever existed, and limits the size of a record.
 */
import { hash } from "node:crypto";
import { maxOf } from "../../base/collections/long-lists.ts";
import { sharingRuns } from "../../base/sharing-runs.ts";
import {
  decodeJson,
  encodeJson,
  JsonRecord,
  type RecordKey,
  type Storage,
  type StoredRecord,
} from "../../storage/index.ts";
import { agentOf } from "../message/address.ts";

const PREFIX = "erasure/marks/";
const ID_LENGTH = 32;
const KEPT_SUFFIX = "-kept";

/** Numbers by partition. */
export type ByPartition = Readonly<Record<number, number>>;

export interface Tombstone {
  /** Time of the newest deletion. 0 if none is known to be in the log. Such a tombstone hides nothing, and gets no round. */
  readonly atMs: number;
  /** Log positions of the entries of the newest deletion. */
  readonly positions: ByPartition;
  /** Set while a deletion is being logged. Its entries come after the frames `after`. */
  readonly pending?: { readonly sinceMs: number; readonly after: ByPartition } | undefined;
  /** Set if the entry of a deletion may have been trimmed before it was found. No round drops the tombstone, so that a repeat is accepted. */
  readonly isUnsure?: true | undefined;
  /** Number of the round that removes the bytes (see src/control/erasure/erasure-rounds.ts). Undefined until one has begun. */
  readonly round?: number | undefined;
  /** Set if the newest deletion repeats one that a restore had undone (see src/backup/restore/later-erasures.ts). */
  readonly isRepeat?: true | undefined;
}

type Bucket = Record<string, Tombstone>;

/** `name` is an escaped address, or an agent as `namespace/name`. */
export function tombstoneIdOf(name: string): string {
  return hash("sha256", name).slice(0, ID_LENGTH);
}

/**
 * Returns the id for the deletion of an agent that is not erased. Such a mark gets no round, and only `beginningOf` reads it.
 */
export function keptIdOf(agent: string): string {
  return tombstoneIdOf(agent) + KEPT_SUFFIX;
}

export function isKeptId(id: string): boolean {
  return id.endsWith(KEPT_SUFFIX);
}

/** Returns the marks among the values of records. */
export function tombstonesIn(
  records: Iterable<readonly [string, Uint8Array]>,
): Map<string, Tombstone> {
  const buckets = [...records].filter(([key]) => key.startsWith(PREFIX));
  return new Map(buckets.flatMap(([, value]) => Object.entries(decodeJson<Bucket>(value))));
}

/** Replaces all tombstones among the values of records. */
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

/** Keeps the tombstones of each record apart, so that a deletion costs only the parsing of its own record. */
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

/** The marks of one moment. All addresses are escaped. */
export class Deletions {
  readonly tombstones: TombstonesById;

  constructor(tombstones: TombstonesById = new Map()) {
    this.tombstones = tombstones;
  }

  /** Returns the marks of the actor and of its agent. */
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

  /** Like `positionOf`, also for deletions that erase nothing. Earlier turns are those of another actor with this address. */
  beginningOf(address: string, partition: number): number {
    const kept = this.tombstones.get(keptIdOf(agentOf(address)))?.positions[partition] ?? 0;
    return Math.max(kept, this.positionOf(address, partition));
  }

  /** Whether a deletion of the actor or of its agent is being logged. `beginningOf` may not include it yet. */
  isPending(address: string): boolean {
    const kept = this.tombstones.get(keptIdOf(agentOf(address)));
    return [...this.of(address), kept].some((tombstone) => tombstone?.pending !== undefined);
  }

  /** Whether something that the actor did at this time is deleted. For data that has no position in the actor's log. */
  covers(address: string, timeMs: number): boolean {
    return this.of(address).some(({ atMs }) => timeMs <= atMs);
  }

  /** Whether a message in a frame is to or from an actor that was deleted afterwards. */
  hides(
    { sender, receiver }: { readonly sender: string; readonly receiver: string },
    { partition, timeMs }: { readonly partition: number; readonly timeMs: number },
    position: number,
  ): boolean {
    return [...this.of(sender), ...this.of(receiver)].some(({ positions, atMs }) =>
      positions[partition] === undefined ? timeMs <= atMs : position < positions[partition],
    );
  }
}

export class TombstoneStore {
  readonly #storage: Pick<Storage, "records">;
  /** The last result of `read`, and the revisions of the records that it was made from. */
  #last = { revisions: "", parsed: new ParsedRecords([], undefined), deletions: new Deletions() };

  constructor(storage: Pick<Storage, "records">) {
    this.#storage = storage;
  }

  /** The deletions at the last `read`. A node reads them every few seconds, and after its own changes. */
  get known(): Deletions {
    return this.#last.deletions;
  }

  /** Returns all deletions that any node has acknowledged. */
  async read(): Promise<Deletions> {
    await this.#refresh();
    return this.known;
  }

  readonly #refresh = sharingRuns(async () => {
    const records = await this.#storage.records.list(PREFIX);
    const revisions = records.map(({ key, revision }) => `${key} ${revision}`).join();
    if (revisions !== this.#last.revisions) {
      const parsed = new ParsedRecords(records, this.#last.parsed);
      this.#last = { revisions, parsed, deletions: new Deletions(parsed) };
    }
  });

  /** Replaces marks durably. `change` returns undefined to drop a mark, and is called again after a concurrent write. */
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
