/** Features together: random sequences of operations on a real server, compared with a model. */
import { expect, test } from "vitest";
import { roundsOr } from "../support/rounds.ts";
import { type Operation, operationsOf, shrunk } from "./operations.ts";
import { failureOf } from "./run.ts";

const OPERATIONS = 50;
/** One seed in so many runs on three nodes. */
const CLUSTER_EVERY = 15;
const WAIT_MS_MAX = 60_000;
/** Shorter, because many tries fail by waiting. The result is tried again with the long time. */
const SHRINKING_WAIT_MS_MAX = 8000;

const { rounds, seed: first } = roundsOr({ rounds: 4, seed: 15, timeout: 0 });
const seeds = Array.from({ length: rounds }, (_, i) => first + i);

test.for(seeds)("seed %i", async (seed) => {
  const operations = operationsOf(seed, OPERATIONS);
  const options = { nodes: seed % CLUSTER_EVERY === 0 ? 3 : 1, waitMsMax: WAIT_MS_MAX };
  const failure = await failureOf(operations, options);
  if (failure === undefined) return;
  const failing = operations.slice(0, failure.count);
  console.log(`npm run model -- 1 ${seed} has failed. Shrinking.`, failure);
  const quick = { ...options, waitMsMax: SHRINKING_WAIT_MS_MAX };
  const short = await shrunk(failing, async (tried) => !!(await failureOf(tried, quick)));
  const again = await failureOf(short, options);
  const lines = (again ? short : failing).map((operation) => JSON.stringify(operation));
  const cause = (again ?? failure).error;
  throw new Error(`the server differs from the model after:\n${lines.join("\n")}`, { cause });
});

/** Shrunk sequences that have found bugs. */
const FOUND: Record<string, Operation[]> = {
  "a revert leaves an actor on its version": [
    { kind: "ask", key: "a" },
    { kind: "deploy" },
    { kind: "revert", key: "a", back: 0 },
    { kind: "rollback", restores: false },
    { kind: "ask", key: "a" },
    { kind: "rollback", restores: true },
  ],
  "the dry run of a deployment leaves a cold actor on its version": [
    { kind: "ask", key: "a" },
    { kind: "deploy" },
    { kind: "kill", keys: [], node: 0, limits: "usual" },
    { kind: "deploy" },
  ],
};

test.for(Object.entries(FOUND))("%s", async ([, operations]) => {
  expect(await failureOf(operations, { nodes: 1, waitMsMax: WAIT_MS_MAX })).toBeUndefined();
});

test("shrinks a sequence to the operations that make it fail", async () => {
  const fails = (tried: readonly number[]) =>
    Promise.resolve(tried.includes(3) && tried.includes(17));
  expect(await shrunk([...Array(20).keys()], fails)).toEqual([3, 17]);
});
