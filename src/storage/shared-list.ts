/**
 * A short list that all nodes of a storage share.
 *
 * Owns a copy of the list. The list is one record, so that two nodes can't change it at the same time, and so that a node
 * finds a change with one read.
 */
import { CachedRecord } from "./cached-record.ts";
import type { Records } from "./port.ts";
import type { RecordKey } from "./record-kinds.ts";

export interface SharedListOptions<T> {
  readonly records: Records;
  /** Key of the record. Its last part is also the name of the list in the record. */
  readonly key: RecordKey;
  idOf(item: T): string;
}

export class SharedList<T> {
  readonly #name: string;
  readonly #record: CachedRecord<Record<string, readonly T[]>>;
  #byId: ReadonlyMap<string, T> = new Map();

  constructor(options: SharedListOptions<T>) {
    this.#name = options.key.slice(options.key.lastIndexOf("/") + 1);
    this.#record = new CachedRecord(options, options.key, (value) => {
      this.#byId = new Map(value[this.#name]!.map((item) => [options.idOf(item), item]));
    });
  }

  /** All items, oldest first. */
  get all(): readonly T[] {
    return [...this.#byId.values()];
  }

  /** Rises with each change. */
  get revision(): number {
    return this.#record.revision;
  }

  get isEmpty(): boolean {
    return this.#byId.size === 0;
  }

  find(id: string): T | undefined {
    return this.#byId.get(id);
  }

  /** Reads the changes of other nodes. */
  refresh(): Promise<void> {
    return this.#record.refresh();
  }

  /** Changes the list. Calls `update` again if another node has changed the list meanwhile. */
  change(update: (items: readonly T[]) => readonly T[]): Promise<void> {
    return this.#record.change(() => ({ [this.#name]: update(this.all) }));
  }
}
