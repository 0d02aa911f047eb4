/** The statistics of flag reports, on actors whose behaviour comes from a seed. */
import { expect, test } from "vitest";
import { flagReports } from "../../../../src/control/agents/flags/flag-report.ts";
import type { FlagRule } from "../../../../src/actors/agent/flags.ts";
import { FlagTest } from "../../../../src/actors/partition/state/flags/flag-test.ts";
import { SeededRandom } from "../../../../src/base/random.ts";
import { FlagVerdict } from "../../../../src/gen/caxton/v1/flag.ts";

const rule = (a: number, keys: FlagRule["keys"] = []): FlagRule => ({
  name: "prompt",
  split: [
    { name: "a", weight: a },
    { name: "b", weight: 100 - a },
  ],
  keys,
});

let lastKey = 0;

/** Adds actors to a variant. `behave` returns the messages of one, and whether it has ordered. */
function add(
  flag: FlagTest,
  variant: string,
  actors: number,
  behave: (i: number) => [number, boolean],
) {
  const ordered = flag.outcomeIndex("ordered");
  for (let i = 0; i < actors; i++) {
    const group = flag.join(`default/shop/k${++lastKey}`, variant, true);
    const [messages, hasOrdered] = behave(i);
    group.totals[0]! += messages;
    group.squares[0]! += messages ** 2;
    const outcome = (group.outcomes[ordered] ??= { count: 0, actors: 0 });
    outcome.count += Number(hasOrdered);
    outcome.actors += Number(hasOrdered);
  }
}

const reportOf = (...flags: FlagTest[]) =>
  flagReports(flags.map(({ counts }) => ({ flags: [counts] })))[0]!;
const verdicts = (...flags: FlagTest[]) =>
  Object.fromEntries(reportOf(...flags).comparisons.map((one) => [one.measure, one.verdict]));

test("adds up partitions, and gives the p-value of the test of two proportions", () => {
  const partitions = [FlagTest.begin(rule(50)), FlagTest.begin(rule(50))];
  for (const flag of partitions) {
    add(flag, "a", 500, (i) => [0, i < 50]);
    add(flag, "b", 500, (i) => [0, i < 65]);
  }
  const { variants, comparisons } = reportOf(...partitions);
  expect(variants).toMatchObject([
    { name: "a", actors: 1000, outcomes: [{ name: "ordered", count: 100 }] },
    { name: "b", actors: 1000, outcomes: [{ name: "ordered", count: 130 }] },
  ]);
  expect(comparisons).toMatchObject([
    { baseline: "a", variant: "b", verdict: FlagVerdict.SIGNIFICANT },
  ]);
  expect(comparisons[0]!.baselineMean).toBeCloseTo(0.1);
  expect(comparisons[0]!.mean).toBeCloseTo(0.13);
  // z = 0.03 / sqrt(0.115 * 0.885 * 0.002) = 2.103
  expect(comparisons[0]!.pValue).toBeCloseTo(0.0355, 3);
});

test("says that 29 actors are too few, however many messages they have", () => {
  const flag = FlagTest.begin(rule(50));
  add(flag, "a", 1000, () => [10, false]);
  add(flag, "b", 29, () => [100_000, true]);
  expect(verdicts(flag)).toEqual({
    ordered: FlagVerdict.TOO_LITTLE_DATA,
    messages: FlagVerdict.TOO_LITTLE_DATA,
  });
  add(flag, "b", 1, () => [100_000, true]);
  expect(verdicts(flag)).toEqual({
    ordered: FlagVerdict.SIGNIFICANT,
    messages: FlagVerdict.SIGNIFICANT,
  });
});

test("does not take one busy actor for a difference", () => {
  const flag = FlagTest.begin(rule(90));
  add(flag, "a", 900, () => [3, false]);
  add(flag, "b", 50, (i) => [i === 0 ? 1_000_000 : 3, false]);
  expect(verdicts(flag)["messages"]).toBe(FlagVerdict.COULD_BE_CHANCE);
});

test("compares actors only with those that came under the same weights", () => {
  const flag = FlagTest.begin(rule(90));
  // Early actors have had more time to order, in both variants alike.
  add(flag, "a", 900, (i) => [0, i % 2 === 0]);
  add(flag, "b", 100, (i) => [0, i % 2 === 0]);
  flag.change(rule(10));
  add(flag, "a", 100, (i) => [0, i % 10 === 0]);
  add(flag, "b", 900, (i) => [0, i % 10 === 0]);
  const { variants, comparisons } = reportOf(flag);
  expect(variants.map(({ outcomes }) => outcomes[0]!.actors)).toEqual([460, 140]);
  expect(comparisons[0]!.mean).toBeCloseTo(comparisons[0]!.baselineMean);
  expect(comparisons[0]!.verdict).toBe(FlagVerdict.COULD_BE_CHANCE);
});

test("keeps the result from the time when a variant lost its weight", () => {
  const flag = FlagTest.begin(rule(50));
  for (const variant of ["a", "b"]) add(flag, variant, 100, (i) => [1 + (i % 2), false]);
  flag.change(rule(100));
  flag.counts.groups[0]!.totals[0]! += 10_000;
  const { variants, comparisons } = reportOf(flag);
  expect(variants.map(({ messages }) => messages)).toEqual([10_150, 150]);
  expect(comparisons[1]).toMatchObject({ measure: "messages", mean: 1.5, baselineMean: 1.5 });
});

test("counts named actors, but does not compare them", () => {
  const flag = FlagTest.begin(rule(50, [[`k${lastKey + 1}`, "b"]]));
  for (const variant of ["b", "a"]) add(flag, variant, 40, () => [1, false]);
  const { variants, comparisons } = reportOf(flag);
  expect([variants[1]!.actors, comparisons[0]!.actors]).toEqual([40, 39]);
});

test.each([
  ["even weights", 100, 100, 0.2],
  ["a small variant and a rare outcome", 270, 30, 0.02],
])("at most one report in twenty finds a difference that is not there: %s", (_, a, b, rate) => {
  const random = new SeededRandom(7);
  // A few actors have most of the messages.
  const behave = (): [number, boolean] => [
    Math.ceil((1 - random.nextFloat()) ** -0.8),
    random.chance(rate),
  ];
  const wrong = Array.from({ length: 1000 }, () => {
    const flag = FlagTest.begin(rule(50));
    add(flag, "a", a, behave);
    add(flag, "b", b, behave);
    return Object.values(verdicts(flag)).includes(FlagVerdict.SIGNIFICANT);
  });
  expect(wrong.filter(Boolean).length).toBeLessThanOrEqual(50);
});
