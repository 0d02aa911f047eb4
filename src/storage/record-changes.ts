/**
 * Finds the records that may have changed, without listing all of them if the engine reports its writes.
 *
 * Owns the keys that were written since the last `take`.
 */
import type { Records, StoredRecord } from "./port.ts";

export class RecordChanges {
  readonly #records: Records;
  readonly #prefix: string;
  readonly #written = new Set<string>();
  #endWatch: (() => void) | undefined;
  /** Whether the records were listed during the watch, so that `#written` has all later changes. */
  #isListed = false;

  constructor(records: Records, prefix: string) {
    this.#records = records;
    this.#prefix = prefix;
  }

  /** Follows the writes until `close`. Without that, each `take` lists the records. */
  watch(): void {
    this.#endWatch = this.#records.watch?.((key) => {
      if (key.startsWith(this.#prefix)) this.#written.add(key);
    });
  }

  close(): void {
    this.#endWatch?.();
    this.#endWatch = undefined;
    this.#isListed = false;
  }

  /** Makes the next `take` return this record again. */
  putBack(key: string): void {
    this.#written.add(key);
  }

  /** Returns the records that may have changed since the last call, with undefined for a deleted one. Calls must not overlap. */
  async take(knownKeys: Iterable<string>): Promise<Map<string, StoredRecord | undefined>> {
    const found = new Map<string, StoredRecord | undefined>();
    if (!this.#isListed) {
      const watch = this.#endWatch;
      for (const key of knownKeys) found.set(key, undefined);
      for (const record of await this.#records.list(this.#prefix)) found.set(record.key, record);
      this.#isListed = watch !== undefined && watch === this.#endWatch;
      return found;
    }
    // Clears the set before reading. Clearing it afterwards would lose a key that is written again just after it was read.
    const keys = [...this.#written];
    this.#written.clear();
    try {
      for (const key of keys) found.set(key, await this.#records.get(key));
      return found;
    } catch (error) {
      for (const key of keys) this.putBack(key);
      throw error;
    }
  }
}
