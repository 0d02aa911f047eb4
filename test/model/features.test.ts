/** Features together: random sequences of operations on a real node, compared with a model. */
import { expect, test } from "vitest";
import { roundsOr } from "../support/rounds.ts";
import { type Operation, operationsOf, shrunk } from "./operations.ts";
import { runOperations } from "./run.ts";

const OPERATIONS = 50;
const { rounds, seed } = roundsOr({ rounds: 3, seed: 1, timeout: 0 });

const failureOf = (operations: readonly Operation[]): Promise<unknown> =>
  runOperations(operations).then(
    () => undefined,
    (error: unknown) => error,
  );

test.for(Array.from({ length: rounds }, (_, i) => seed + i))("seed %i", async (each) => {
  const operations = operationsOf(each, OPERATIONS);
  const failure = await failureOf(operations);
  if (failure === undefined) return;
  console.log(`npm run model -- 1 ${each} has failed. Shrinking.`, failure);
  const shortest = await shrunk(
    operations,
    async (tried) => (await failureOf(tried)) !== undefined,
  );
  const lines = shortest.map((operation) => JSON.stringify(operation)).join("\n");
  expect.fail(
    `${String((await failureOf(shortest)) ?? failure)}\nafter these operations:\n${lines}`,
  );
});

test("shrinks a sequence to the operations that make it fail", async () => {
  const fails = (tried: readonly number[]) =>
    Promise.resolve(tried.includes(3) && tried.includes(17));
  expect(await shrunk([...Array(20).keys()], fails)).toEqual([3, 17]);
});
