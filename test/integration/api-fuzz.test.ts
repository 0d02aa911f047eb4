import { expect, test } from "vitest";
import { fuzzApi } from "../fuzz/api-fuzzer.ts";
import { faultsOf } from "../fuzz/faults.ts";
import { roundsOr } from "../support/rounds.ts";

const { rounds, seed, timeout } = roundsOr({ rounds: 800, seed: 1, timeout: 120_000 });

test("requests as nobody should send them leave the server as it was", { timeout }, async () => {
  console.log(`to repeat this run: npm run fuzz:api -- ${rounds} ${seed}`);
  const report = await fuzzApi(rounds, seed);
  expect(faultsOf(report)).toEqual([]);
  // A short run that repeats a failure need not have every answer.
  if (rounds < 800) return;
  for (const answer of ["rest 200", "rest 400", "rest 404", "grpc OK", "grpc INVALID_ARGUMENT"]) {
    expect(report.answers.get(answer), answer).toBeGreaterThan(0);
  }
});
