import { describe, expect, test } from "vitest";
import { Coverage } from "./coverage.ts";
import { reach, SCENARIOS } from "./scenarios.ts";
import { type SimResult, simulate } from "./simulate.ts";

function seedsFrom(first: number, last: number): number[] {
  return Array.from({ length: last - first + 1 }, (_, i) => first + i);
}

/**
 * A few seeds of each kind of run that swarm.ts draws. `npm run sim` runs any number of seeds. Some mutants in test/mutants
 * use the names of these portions.
 */
const PORTIONS: readonly (readonly [string, readonly number[]])[] = [
  ["seeds 1061 to 1074", seedsFrom(1061, 1074)],
  ["seeds with a cluster", [1108, 1118, 1131, 1149, 1153, 1157]],
  ["seeds with namespaces", [1120, 1524, 1722]],
  ["seeds with deletions", [904, 913, 926, 938, 951]],
  ["seeds with quotas", [27, 144, 226, 229, 326, 342, 344]],
  ["seeds with reverts", [103, 201, 299, 1699]],
];

const MORE_SEEDS = seedsFrom(1, 200);

const results = new Map<number, SimResult>();

/** Runs a seed, unless an earlier test has. Returns what has come up. */
async function check(seed: number): Promise<Coverage> {
  const result = results.get(seed) ?? (await simulate(seed));
  results.set(seed, result);
  expect(result.failure?.message, `npm run sim -- --seeds 1 --seed ${seed}`).toBeUndefined();
  return result.coverage;
}

describe("every promise holds, whatever fails", () => {
  for (const [name, seeds] of PORTIONS) {
    test(name, async () => {
      for (const seed of seeds) await check(seed);
    });
  }

  for (const scenario of SCENARIOS) test(scenario.name, () => reach(scenario, new Coverage()));

  test("every fault and every branch without a scenario comes up", async () => {
    const coverage = new Coverage();
    const forced = new Set<string>(SCENARIOS.flatMap(({ branches }) => branches));
    const missing = (): string[] => coverage.missing().filter((branch) => !forced.has(branch));
    for (const seed of [...PORTIONS.flatMap(([, seeds]) => seeds), ...MORE_SEEDS]) {
      if (missing().length > 0) coverage.add(await check(seed));
    }
    expect(missing(), "Add a scenario for these to test/sim/scenarios.ts").toEqual([]);
  }, 600_000);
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
