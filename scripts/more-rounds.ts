/**
 * Runs a test with random input for more rounds than `npm test` does: see test/support/rounds.ts.
 * Usage: node scripts/more-rounds.ts NAME [ROUNDS [SEED]]. The options --requests or --modules, and --seed, do the same.
 */
import { spawnSync } from "node:child_process";
import { join } from "node:path";
import { parseArgs } from "node:util";

const TESTS: Readonly<Record<string, { file: string; rounds: number; seed?: number }>> = {
  "fuzz:api": { file: "test/integration/api-fuzz.test.ts", rounds: 200_000 },
  "fuzz:rewriter": { file: "test/fuzz/rewriter/rewriter.test.ts", rounds: 100_000, seed: 1 },
  "handler-model": { file: "test/agents/handlers/handlers.test.ts", rounds: 1000, seed: 1 },
  "history-property": { file: "test/history/variables-property.test.ts", rounds: 50, seed: 1 },
  model: { file: "test/model/features.test.ts", rounds: 20 },
  "replay-property": { file: "test/agents/replay-property.test.ts", rounds: 10_000, seed: 1 },
  "upgrade-property": { file: "test/agents/variables/property.test.ts", rounds: 300, seed: 1 },
};

const text = { type: "string" } as const;
const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: { requests: text, modules: text, seed: text },
});
const [name = "", givenRounds = values.requests ?? values.modules, givenSeed = values.seed] =
  positionals;
const test = TESTS[name];
const rounds = Number(givenRounds ?? test?.rounds);
const seed = Number(givenSeed ?? test?.seed ?? Math.floor(Math.random() * 2 ** 32));
if (
  test === undefined ||
  !Number.isSafeInteger(rounds) ||
  rounds < 1 ||
  !Number.isSafeInteger(seed) ||
  seed < 0
) {
  console.error(`Usage: npm run ${Object.keys(TESTS).join("|")} -- [ROUNDS [SEED]]`);
  process.exit(2);
}
console.log(`npm run ${name} -- ${rounds} ${seed}`);
const { status } = spawnSync(
  process.execPath,
  ["node_modules/vitest/vitest.mjs", "run", test.file],
  {
    cwd: join(import.meta.dirname, ".."),
    env: { ...process.env, TEST_ROUNDS: String(rounds), TEST_SEED: String(seed) },
    stdio: "inherit",
  },
);
process.exitCode = status ?? 1;
