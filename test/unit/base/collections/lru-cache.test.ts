import { expect, test } from "vitest";
import { LruCache } from "../../../../src/base/collections/lru-cache.ts";

test("evicts the least recently used value", () => {
  const cache = new LruCache<string, number>(2);
  cache.set("a", 1);
  cache.set("b", 2);
  cache.set("b", 3);
  expect(cache.get("a")).toBe(1);
  cache.set("c", 4);
  expect([...cache.keys()]).toEqual(["a", "c"]);
});

test("shares a load, and evicts by the size of its result", async () => {
  const cache = new LruCache<string, Promise<number>>(5);
  const load = (key: string, size: number): Promise<number> =>
    cache.load(key, () => Promise.resolve(size), Number);
  expect(await Promise.all([load("a", 3), load("a", 1), load("b", 2)])).toEqual([3, 3, 2]);
  await load("c", 1);
  expect([...cache.keys()]).toEqual(["b", "c"]);
  expect(await load("too large", 6)).toBe(6);
  expect([...cache.keys()]).toEqual([]);
});

test("does not keep a failed load", async () => {
  const cache = new LruCache<string, Promise<number>>(1);
  await expect(cache.load("a", () => Promise.reject(new Error("lost")))).rejects.toThrow("lost");
  expect(await cache.load("a", () => Promise.resolve(1))).toBe(1);
});
