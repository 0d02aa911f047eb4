/** Records whose values are JSON. Only Caxton writes them, so their form is not checked. */
import { asBuffer } from "../base/bytes.ts";
import type { Storage } from "./port.ts";
import type { RecordKey } from "./record-kinds.ts";

type WithRecords = Pick<Storage, "records">;

/** The key of a record, with the type of its value. */
export class JsonRecord<T> {
  readonly #key: string;

  constructor(key: RecordKey) {
    this.#key = key;
  }

  /** A record that does not exist has no value and the revision 0. */
  async read({ records }: WithRecords): Promise<{ value: T | undefined; revision: number }> {
    const record = await records.get(this.#key);
    return { value: record && decodeJson<T>(record.value), revision: record?.revision ?? 0 };
  }

  /** Returns the new revision, or undefined if the record has another one than `expected`. null accepts any revision. */
  async write(
    { records }: WithRecords,
    value: T,
    expected: number | null,
  ): Promise<number | undefined> {
    const { kind, revision } = await records.put(this.#key, encodeJson(value), expected);
    return kind === "written" ? revision : undefined;
  }

  /**
   * Stores what `change` makes of the value, unless that is undefined. Calls it again if another writer was faster. Resolves with
   * the record as it is afterwards.
   */
  async update(
    storage: WithRecords,
    change: (value: T | undefined, revision: number) => T | undefined,
  ): Promise<{ value: T | undefined; revision: number }> {
    for (;;) {
      const before = await this.read(storage);
      const value = change(before.value, before.revision);
      if (value === undefined) return before;
      const revision = await this.write(storage, value, before.revision);
      if (revision !== undefined) return { value, revision };
    }
  }
}

export function encodeJson(value: unknown): Buffer {
  return Buffer.from(JSON.stringify(value));
}

export function decodeJson<T>(bytes: Uint8Array): T {
  return JSON.parse(asBuffer(bytes).toString()) as T;
}
