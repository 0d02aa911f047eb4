import { expect, test } from "vitest";
import { tombstoneIdOf, TombstoneStore } from "../../../../src/actors/log/index.ts";
import type { Storage } from "../../../../src/storage/index.ts";
import { openSmall, temporaryDirectory } from "../../storage/support.ts";

const tombstone = () => ({ atMs: 1, positions: {} });
const ID = tombstoneIdOf("default/a/new");

/** Opens a store of 100 tombstones, which calls `onRead` before it reads records. `other` writes to the same records. */
async function opened(
  onRead: (method: string) => void,
): Promise<Record<"store" | "other", TombstoneStore>> {
  const { records: inner } = await openSmall(await temporaryDirectory());
  const records: Storage["records"] = {
    get: async (key) => (onRead("get"), inner.get(key)),
    list: async (prefix) => (onRead("list"), inner.list(prefix)),
    put: inner.put.bind(inner),
    delete: inner.delete.bind(inner),
    watch: inner.watch!.bind(inner),
  };
  const [store, other] = [new TombstoneStore({ records }), new TombstoneStore({ records: inner })];
  await other.change(
    Array.from({ length: 100 }, (_, i) => tombstoneIdOf(`default/a/${i}`)),
    tombstone,
  );
  store.changes.watch();
  await store.read();
  return { store, other };
}

test("reads only the record that a deletion has changed", async () => {
  const reads: string[] = [];
  const { store, other } = await opened((method) => reads.push(method));
  await other.change([ID], tombstone);
  expect((await store.read()).tombstones.size).toBe(101);
  await store.read();
  expect(reads).toEqual(["list", "get"]);
});

test("still finds a deletion after its watch has ended", async () => {
  const { store, other } = await opened(() => undefined);
  store.changes.close();
  await other.change([ID], tombstone);
  expect((await store.read()).tombstones.has(ID)).toBe(true);
});

test("finds a deletion although the first read after it has failed", async () => {
  let gets = 0;
  const { store, other } = await opened((method) => {
    if (method === "get" && gets++ === 0) throw new Error("broken");
  });
  await other.change([ID], tombstone);
  await expect(store.read()).rejects.toThrow("broken");
  expect((await store.read()).tombstones.has(ID)).toBe(true);
});
