/** Records that can be read and written, as the nodes of a cluster need them. A call takes effect at once. */
import type { Records, StoredRecord } from "../../src/storage/port.ts";

export function recordsInMemory(): Records {
  const records = new Map<string, StoredRecord>();
  const notUsed = (): Promise<never> => Promise.reject(new Error("not used"));
  return {
    get: async (key) => records.get(key),
    put: async (key, value, expected) => {
      const revision = records.get(key)?.revision ?? 0;
      if (expected !== null && expected !== revision) return { kind: "conflict", revision };
      records.set(key, { key, value, revision: revision + 1 });
      return { kind: "written", revision: revision + 1 };
    },
    delete: notUsed,
    list: async (prefix) => [...records.values()].filter(({ key }) => key.startsWith(prefix)),
  };
}
