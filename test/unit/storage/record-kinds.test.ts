import { expect, test } from "vitest";
import { CachedRecord, policyOf } from "../../../src/storage/index.ts";
import { recordsInMemory } from "../../support/records-in-memory.ts";

test.each([
  ["auth/tokens", "at once", "always"],
  ["audit/0/changes/head", "at once", "always"],
  ["audit/writers", "with others", "always"],
  ["agents/shop/cart", "at once", "with whole logs"],
  ["history/00003", "never", "with whole logs"],
  ["cluster/placement", "at once", "never"],
  ["cluster/witness", "with others", "never"],
  ["backup/timeline", "never", "never"],
  ["of-a-later-release", "at once", "always"],
  ["constructor", "at once", "always"],
])("the record %s is archived %s and restored %s", (key, archived, restored) => {
  expect(policyOf(key)).toEqual({ archived, restored });
});

test("a cached record finds a change although the read after it was outdated", async () => {
  const records = { ...recordsInMemory(), position: async () => 1 };
  let seen = 0;
  const copy = new CachedRecord<number>({ records }, "namespaces", (value) => (seen = value));
  await copy.refresh();
  await new CachedRecord<number>({ records }, "namespaces", () => undefined).change(() => 1);
  for (let i = 0; i < 5; i++) await copy.refresh();
  expect(seen).toBe(1);
});

test("concurrent changes of a cached record all take effect", async () => {
  const storage = { records: recordsInMemory() };
  const counts = [0, 0, 0];
  const copies = counts.map((_, i) => {
    return new CachedRecord<number>(storage, "namespaces", (value) => (counts[i] = value));
  });
  await Promise.all(copies.map((copy, i) => copy.change(() => counts[i]! + 1)));
  await copies[0]!.change(() => undefined);
  expect([counts[0], copies[0]!.revision]).toEqual([3, 3]);
});
