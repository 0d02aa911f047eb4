import { expect, test } from "vitest";
import { CountSums } from "../../../../src/control/status/count-sums.ts";

test("never falls while partitions move to other nodes and come back", () => {
  const counted = new CountSums(2);
  const add = (partition: number, ...counts: number[]): number[] => {
    counted.add(partition, Float64Array.from(counts));
    return [...counted.sums];
  };
  expect(add(1, 5, 1)).toEqual([5, 1]);
  expect(add(2, 3, 0)).toEqual([8, 1]);
  expect(add(1, 6, 1)).toEqual([9, 1]);
  // Partition 1 was on another node meanwhile, and has counted from zero again.
  expect(add(1, 2, 2)).toEqual([11, 3]);
  expect(add(1, 2, 2)).toEqual([11, 3]);
});
