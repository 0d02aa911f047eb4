/** Owns this node's copy of a record that all nodes of a storage share, and that is never deleted. */
import { JsonRecord } from "./json-record.ts";
import type { Storage } from "./port.ts";
import type { RecordKey } from "./record-kinds.ts";

/** Number of refreshes in a row that may skip the read. A server that has just lost the lead can answer a read with an old value. */
const SKIPS_MAX = 4;

export class CachedRecord<T> {
  readonly #storage: Pick<Storage, "records">;
  readonly #record: JsonRecord<T>;
  readonly #changed: (value: T) => void;
  #revision = 0;
  /** The position of the records before the last refresh. */
  #position: number | undefined;
  #skips = 0;

  /** `changed` is called with each newer value, also with one that another node has written. */
  constructor(storage: Pick<Storage, "records">, key: RecordKey, changed: (value: T) => void) {
    this.#storage = storage;
    this.#record = new JsonRecord(key);
    this.#changed = changed;
  }

  /** Rises with each change. */
  get revision(): number {
    return this.#revision;
  }

  /** Reads the changes of other nodes. */
  async refresh(): Promise<void> {
    const position = await this.#storage.records.position?.();
    if (position !== undefined && position === this.#position && this.#skips++ < SKIPS_MAX) return;
    const { value, revision } = await this.#record.read(this.#storage);
    this.#keep(value, revision);
    this.#position = position;
    this.#skips = 0;
  }

  /** Stores what `next` returns, unless that is undefined. Calls it after each refresh, and again if another node was faster. */
  async change(next: () => T | undefined): Promise<void> {
    const { value, revision } = await this.#record.update(this.#storage, (stored, read) => {
      this.#keep(stored, read);
      return next();
    });
    this.#keep(value, revision);
  }

  /** Ignores older revisions, because a read can overtake a write. */
  #keep(value: T | undefined, revision: number): void {
    if (value === undefined || revision <= this.#revision) return;
    this.#revision = revision;
    this.#changed(value);
  }
}
