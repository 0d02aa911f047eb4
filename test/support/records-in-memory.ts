/** Records that can be read and written, as the nodes of a cluster need them. A call takes effect at once. */
import type { Records, StoredRecord } from "../../src/storage/port.ts";

export function recordsInMemory(): Records {
  const records = new Map<string, StoredRecord>();
  return {
    get: async (key) => records.get(key),
    put: async (key, value, expected) => {
      const revision = records.get(key)?.revision ?? 0;
      if (expected !== null && expected !== revision) return { kind: "conflict", revision };
      records.set(key, { key, value, revision: revision + 1 });
      return { kind: "written", revision: revision + 1 };
    },
    delete: async (key, expected) => {
      const revision = records.get(key)?.revision ?? 0;
      if (expected !== null && expected !== revision) return { kind: "conflict", revision };
      records.delete(key);
      return { kind: "written", revision };
    },
    list: async (prefix) => [...records.values()].filter(({ key }) => key.startsWith(prefix)),
  };
}
