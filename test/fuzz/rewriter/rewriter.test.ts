import { expect, test } from "vitest";
import { roundsOr } from "../../support/rounds.ts";
import { fuzzRewriter } from "./fuzz.ts";

const MODULES = 700;
const { rounds, seed, timeout } = roundsOr({ rounds: MODULES, seed: 20_261_122, timeout: 60_000 });

test("random modules are refused cleanly or stay within their caps", { timeout }, () => {
  const { violations, ...counts } = fuzzRewriter({ modules: rounds, seed });
  const found = violations.map(
    ({ seed: at, what, bytes }) =>
      `${what}\nnpm run fuzz:rewriter -- 1 ${at}\n${Buffer.from(bytes).toString("base64")}`,
  );
  expect(found).toEqual([]);
  expect(counts.modules).toBe(rounds);
  // The shares are random in a short run that repeats a failure.
  if (rounds < MODULES) return;
  expect(counts.accepted).toBeGreaterThan(rounds / 5);
  // A run in which nothing was stopped or compared would prove nothing.
  for (const count of [counts.refused, counts.stoppedByFuel, counts.stoppedByDepth]) {
    expect(count).toBeGreaterThan(20);
  }
  expect(counts.compared).toBeGreaterThan(200);
});
