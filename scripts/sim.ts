/**
 * Runs the simulation. Exits with 127 after a crash, 128 if work is not finished, 129 if a guarantee is broken.
 * Usage: node scripts/sim.ts [--seeds N] [--seed S]
 */
import { execFileSync } from "node:child_process";
import { parseArgs } from "node:util";
import { type Branch, Coverage } from "../test/sim/coverage.ts";
import { EXIT_CORRECTNESS } from "../test/sim/failure.ts";
import { reach, SCENARIOS } from "../test/sim/scenarios.ts";
import { simulate } from "../test/sim/simulate.ts";

/** Number of seeds from which a run must have reached every branch. */
const COVERAGE_SEEDS_MIN = 200;

const { values } = parseArgs({
  options: {
    seeds: { type: "string", default: "1000" },
    seed: { type: "string", default: "1" },
  },
});
const [seeds, first] = [Number(values.seeds), Number(values.seed)];
if (!Number.isSafeInteger(seeds) || seeds < 1 || !Number.isSafeInteger(first) || first < 0) {
  process.stderr.write("--seeds must be a positive integer, --seed a natural number.\n");
  process.exit(2);
}

function commit(): string {
  try {
    return execFileSync("git", ["rev-parse", "--short", "HEAD"], { encoding: "utf8" }).trim();
  } catch {
    return "unknown";
  }
}

const startMs = performance.now();
const coverage = new Coverage();
const repeated = new Set<boolean>();
for (let seed = first; seed < first + seeds; seed++) {
  const result = await simulate(seed);
  coverage.add(result.coverage);
  const { failure } = result;
  if (failure !== undefined) {
    console.log(`SEED ${seed} at commit ${commit()}: ${failure.message}`);
    console.log(`Again: npm run sim -- --seeds 1 --seed ${seed}`);
    process.exit(failure.exitCode);
  }
  // Runs the first seed of a single node twice, and the first one of a cluster.
  const isCluster = result.coverage.counts.has("cluster started");
  const isFirst = !repeated.has(isCluster);
  repeated.add(isCluster);
  if (isFirst && (await simulate(seed)).hash !== result.hash) {
    console.log(`SEED ${seed} at commit ${commit()}: twice the same seed, not the same frames`);
    process.exit(EXIT_CORRECTNESS);
  }
  if ((seed - first + 1) % 1000 === 0) process.stderr.write(`${seed - first + 1} seeds\n`);
}

if (seeds >= COVERAGE_SEEDS_MIN) for (const scenario of SCENARIOS) await reach(scenario, coverage);

console.log(coverage.table());
const seconds = ((performance.now() - startMs) / 1000).toFixed(1);
console.log(`\n${seeds} seeds from ${first} in ${seconds} s, commit ${commit()}`);
const count = (branch: Branch): number => coverage.counts.get(branch) ?? 0;
console.log(
  `${count("cluster started")} of them with a whole cluster: ${count("node elected")} elections, ` +
    `${count("leader replaced")} changes of the leader, ` +
    `${count("partition given to another node")} moves of partitions`,
);
const missing = seeds >= COVERAGE_SEEDS_MIN ? coverage.missing() : [];
if (missing.length > 0) console.log(`Never came up: ${missing.join(", ")}`);
process.exit(missing.length > 0 ? 1 : 0);
