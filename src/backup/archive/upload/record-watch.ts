/**
 * Detects changes of the records and buffers them with their times, even while the archive is unreachable.
 * Invariant: `archived` with all of `pending` applied equals the records at the last `look`, apart from changes that `policyOf` holds back.
 */
import { coalesce } from "../../../base/coalesce.ts";
import { policyOf, RecordChanges, type Storage } from "../../../storage/index.ts";
import type { StreamsWatch } from "./streams-watch.ts";

/** Size above which the pending changes are merged into one, which loses their exact times. */
const PENDING_BYTES_MAX = 32 * 1024 * 1024;
const CHANGE_OVERHEAD_BYTES = 256;

export interface PendingChanges {
  readonly afterMs: number;
  readonly values: ReadonlyMap<string, Uint8Array | undefined>;
}

export class RecordWatch {
  readonly archived = new Map<string, Uint8Array>();
  /** A time at which the stored records were equal to `archived`. */
  archivedAtMs = 0;
  pending: readonly PendingChanges[] = [];
  /** Time at which the last `look` began. 0 before the first one. */
  lookedAtMs = 0;
  /** Copies the messages waiting in NATS streams, which are archived along with the records. Undefined with embedded storage. */
  readonly streams: StreamsWatch | undefined;
  readonly #changes: RecordChanges;
  readonly #nowMs: () => number;
  readonly #revisions = new Map<string, number>();
  #pendingBytes = 0;

  constructor(records: Storage["records"], nowMs: () => number, streams?: StreamsWatch) {
    this.streams = streams;
    this.#nowMs = nowMs;
    this.#changes = new RecordChanges(records, "");
    this.#changes.watch();
  }

  readonly look = coalesce(async () => {
    const [afterMs, atMs] = [this.lookedAtMs, Math.floor(this.#nowMs())];
    const changed = [...(await this.#changes.take(this.#revisions.keys()))].filter(
      ([key, record]) =>
        record?.revision !== this.#revisions.get(key) && policyOf(key).archived !== "never",
    );
    this.lookedAtMs = atMs;
    const isQuiet =
      afterMs > 0 && changed.every(([key]) => policyOf(key).archived === "with others");
    for (const [key, record] of changed) {
      if (isQuiet) this.#changes.putBack(key);
      else if (record === undefined) this.#revisions.delete(key);
      else this.#revisions.set(key, record.revision);
    }
    if (isQuiet) return;
    const values = new Map(changed.map(([key, record]) => [key, record?.value]));
    if (afterMs === 0) this.#apply({ afterMs: atMs, values });
    else this.#add({ afterMs, values });
  });

  /** Called once these items of `pending` are stored in the archive. Moves them to `archived`. */
  stored(changes: readonly PendingChanges[]): void {
    for (const each of changes) this.#apply(each);
    const stored = new Set(changes);
    this.pending = this.pending.filter((each) => !stored.has(each));
    if (this.pending.length === 0) this.#pendingBytes = 0;
  }

  close(): void {
    this.#changes.close();
    this.streams?.close();
  }

  #apply({ afterMs, values }: PendingChanges): void {
    for (const [key, value] of values) {
      if (value === undefined) this.archived.delete(key);
      else this.archived.set(key, value);
    }
    this.archivedAtMs = Math.max(this.archivedAtMs, afterMs + 1);
  }

  #add(changes: PendingChanges): void {
    this.pending = [...this.pending, changes];
    for (const value of changes.values.values()) {
      this.#pendingBytes += CHANGE_OVERHEAD_BYTES + (value?.length ?? 0);
    }
    if (this.#pendingBytes < PENDING_BYTES_MAX) return;
    const values = new Map(this.pending.flatMap((each) => [...each.values]));
    this.pending = [{ afterMs: this.pending[0]!.afterMs, values }];
    this.#pendingBytes = 0;
  }
}
