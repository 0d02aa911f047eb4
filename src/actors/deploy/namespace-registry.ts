/**
 * Stores the declared namespaces, and owns this node's copy of them.
 *
 * 1. All namespaces are one record, which is changed by compare-and-set.
 * 2. The record's generation rises with each change. So a partition can ignore a change that arrives after a later one.
 */
import { JsonRecord, type Storage } from "../../storage/index.ts";
import type { DeclaredNamespace } from "../agent/namespace.ts";

interface Stored {
  readonly generation: number;
  readonly namespaces: readonly DeclaredNamespace[];
}

const RECORD = new JsonRecord<Stored>("namespaces");

export class NamespaceRegistry {
  readonly #storage: Pick<Storage, "records">;
  readonly #listeners = new Set<() => void>();
  #byName: ReadonlyMap<string, DeclaredNamespace> = new Map();
  #revision = 0;
  #generation = 0;

  constructor(storage: Pick<Storage, "records">) {
    this.#storage = storage;
  }

  /** 0 if no namespace was ever declared. */
  get generation(): number {
    return this.#generation;
  }

  get all(): DeclaredNamespace[] {
    return [...this.#byName.values()];
  }

  /** Returns undefined if the namespace is not declared. */
  find(name: string): DeclaredNamespace | undefined {
    return this.#byName.get(name);
  }

  /** Calls the listener after each change, also one of another node. Returns the function that ends the calls. */
  watch(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }

  /** Reads the changes of other nodes. */
  async refresh(): Promise<void> {
    const { value, revision } = await RECORD.read(this.#storage);
    if (value !== undefined) this.#keep(value, revision);
  }

  /** Stores what `update` returns, unless that is undefined. Calls it again if another node was faster. */
  async change(
    nowMs: number,
    update: () => readonly DeclaredNamespace[] | undefined,
  ): Promise<void> {
    for (;;) {
      await this.refresh();
      const namespaces = update();
      if (namespaces === undefined) return;
      // The time keeps the generation above that of the partitions if the record comes from an older backup.
      const value = { generation: Math.max(this.#generation + 1, Math.floor(nowMs)), namespaces };
      const revision = await RECORD.write(this.#storage, value, this.#revision);
      if (revision === undefined) continue;
      this.#keep(value, revision);
      return;
    }
  }

  /** Ignores older revisions, because a read can overtake a write. */
  #keep({ generation, namespaces }: Stored, revision: number): void {
    if (revision <= this.#revision) return;
    [this.#revision, this.#generation] = [revision, generation];
    this.#byName = new Map(namespaces.map((each) => [each.name, each]));
    for (const listener of this.#listeners) listener();
  }
}
