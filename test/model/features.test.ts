/** Features together: sequences of operations on a real server, compared with a model. */
import { expect, test } from "vitest";
import { roundsOr } from "../support/rounds.ts";
import { operationsOf, shrunk } from "./operations.ts";
import { failureOf } from "./run.ts";

const OPERATIONS = 50;
/** One seed in so many runs on three nodes. */
const CLUSTER_EVERY = 15;
/** Shorter than usual, because many tries fail by waiting. The result is tried again with the usual time. */
const SHRINKING_WAIT_MS_MAX = 8000;

const { rounds, seed: first, timeout } = roundsOr({ rounds: 1, seed: 2, timeout: 600_000 });
const seeds = Array.from({ length: rounds }, (_, i) => first + i);

test.for(seeds)("seed %i", { timeout }, async (seed) => {
  const operations = operationsOf(seed, OPERATIONS);
  const nodes = seed % CLUSTER_EVERY === 0 ? 3 : 1;
  const failure = await failureOf(operations, nodes);
  if (failure === undefined) return;
  const failing = operations.slice(0, failure.count);
  console.log(`\`npm run model -- 1 ${seed}\` fails, and shrinks the sequence.`, failure);
  // Shrinking takes many runs, for which CI has no time.
  if (timeout > 0) throw failure.error;
  const fails = async (tried: typeof failing) =>
    (await failureOf(tried, nodes, SHRINKING_WAIT_MS_MAX)) !== undefined;
  const short = await shrunk(failing, fails);
  const again = await failureOf(short, nodes);
  const lines = (again ? short : failing).map((operation) => `${JSON.stringify(operation)},`);
  const cause = (again ?? failure).error;
  throw new Error(`the server differs from the model after:\n${lines.join("\n")}`, { cause });
});

test("shrinks a sequence to the operations that make it fail", async () => {
  const fails = (tried: number[]) => Promise.resolve(tried.includes(3) && tried.includes(17));
  expect(await shrunk([...Array(20).keys()], fails)).toEqual([3, 17]);
});
