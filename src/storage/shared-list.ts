/**
 * A short list that all nodes of a storage share.
 *
 * Owns a copy of the list. The list is one record, so that two nodes can't change it at the same time, and so that a node
 * finds a change with one read.
 */
import { JsonRecord } from "./json-record.ts";
import type { Records } from "./port.ts";

export interface SharedListOptions<T> {
  readonly records: Records;
  /** Key of the record. Its last part is also the name of the list in the record. */
  readonly key: string;
  idOf(item: T): string;
}

export class SharedList<T> {
  readonly #options: SharedListOptions<T>;
  readonly #name: string;
  readonly #record: JsonRecord<Record<string, readonly T[]>>;
  #revision = 0;
  #byId: ReadonlyMap<string, T> = new Map();

  constructor(options: SharedListOptions<T>) {
    this.#options = options;
    this.#name = options.key.slice(options.key.lastIndexOf("/") + 1);
    this.#record = new JsonRecord(options.key);
  }

  /** All items, oldest first. */
  get all(): readonly T[] {
    return [...this.#byId.values()];
  }

  /** Rises with each change. */
  get revision(): number {
    return this.#revision;
  }

  get isEmpty(): boolean {
    return this.#byId.size === 0;
  }

  find(id: string): T | undefined {
    return this.#byId.get(id);
  }

  /** Reads the changes of other nodes. */
  async refresh(): Promise<void> {
    const { value, revision } = await this.#record.read(this.#options);
    if (value !== undefined) this.#keep(value[this.#name]!, revision);
  }

  /** Changes the list. Calls `update` again if another node has changed the list meanwhile. */
  async change(update: (items: readonly T[]) => readonly T[]): Promise<void> {
    for (;;) {
      await this.refresh();
      const items = update(this.all);
      const value = { [this.#name]: items };
      const revision = await this.#record.write(this.#options, value, this.#revision);
      if (revision !== undefined) {
        this.#keep(items, revision);
        return;
      }
    }
  }

  /** Ignores older revisions, because a read can overtake a write. */
  #keep(items: readonly T[], revision: number): void {
    if (revision <= this.#revision) return;
    this.#revision = revision;
    this.#byId = new Map(items.map((item) => [this.#options.idOf(item), item]));
  }
}
