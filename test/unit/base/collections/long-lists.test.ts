import { expect, test } from "vitest";
import { maxOf, minOf, pushAll } from "../../../../src/base/collections/long-lists.ts";

test("takes lists that are too long for the stack", () => {
  const list = [-1];
  pushAll(list, new Uint8Array(1_500_000).keys());
  expect([list.length, minOf(list), maxOf(list)]).toEqual([1_500_001, -1, 1_499_999]);
});

test("treats empty lists, bounds and NaN as Math does", () => {
  expect([maxOf([]), minOf([])]).toEqual([-Infinity, Infinity]);
  expect([maxOf([-3], 0), minOf([3], 1), maxOf([1, NaN, 2])]).toEqual([0, 1, NaN]);
});
