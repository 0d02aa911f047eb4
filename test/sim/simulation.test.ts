import { describe, expect, test } from "vitest";
import { Coverage } from "./coverage.ts";
import { simulate } from "./simulate.ts";

function seedsFrom(first: number, last: number): number[] {
  return Array.from({ length: last - first + 1 }, (_, i) => first + i);
}

/**
 * A few seeds in which every fault and every branch comes up. `npm run sim` runs any number of seeds. Some mutants in
 * test/mutants use the names of these portions.
 */
const PORTIONS: readonly (readonly [string, readonly number[]])[] = [
  ["seeds 1061 to 1074", seedsFrom(1061, 1074)],
  ["seeds 1075 to 1088", seedsFrom(1075, 1088)],
  [
    "seeds with rare branches",
    [
      1093, 1107, 1133, 1139, 1156, 1165, 1170, 1176, 1207, 1222, 1277, 1293, 1317, 1353, 1362,
      1418, 1441,
    ],
  ],
  ["seeds with a cluster", [1108, 1118, 1131, 1149, 1153, 1157]],
  ["seeds with namespaces", [1120, 1524, 1722]],
  ["seeds with deletions", [904, 913, 926, 938, 951]],
  ["seeds with quotas", [27, 144, 226, 229, 326, 342, 344]],
  ["seeds with reverts", [103, 201, 299, 1699]],
];

const coverage = new Coverage();

describe("every promise holds, whatever fails", () => {
  for (const [name, seeds] of PORTIONS) {
    test(name, async () => {
      for (const seed of seeds) {
        const result = await simulate(seed);
        coverage.add(result.coverage);
        expect(result.failure?.message, `npm run sim -- --seeds 1 --seed ${seed}`).toBeUndefined();
      }
    });
  }

  test("every fault and every branch came up", () => {
    expect(coverage.missing()).toEqual([]);
  });
});

test.each([
  ["a single node", 1139, 0],
  ["a cluster", 1157, 1],
])("the same seed gives the same run of %s", async (_, seed, clusters) => {
  const [first, second] = [await simulate(seed), await simulate(seed)];
  expect(first.coverage.counts.get("cluster started") ?? 0).toBe(clusters);
  expect(first.hash).not.toBe(0);
  expect(second.hash).toBe(first.hash);
  expect(second.coverage.counts).toEqual(first.coverage.counts);
  expect((await simulate(seed + 1)).hash).not.toBe(first.hash);
});
