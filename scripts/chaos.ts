/**
 * Disturbs a cluster under load and checks what clients were answered. With --report, also writes the result to a file:
 * as JSON if its name ends with .json, otherwise as a page in Markdown.
 * Usage: node scripts/chaos.ts [--minutes N] [--seeds N] [--seed S] [--nodes N] [--nats-servers 1|3|own] [--no-skips] [--report FILE]
 * With several seeds, each gets an equal part of the time. It spends one half on a cluster with separate nats-servers, whose
 * processes and connections fail, and the other half on three machines with their own servers, which lose links, power and
 * disks. The second half needs root. --nats-servers chooses one of them. The logs of a seed that is not clean are
 * kept in .cache/chaos. With --no-skips, a machine that lacks root or Go fails the run.
 */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { inspect, parseArgs } from "node:util";
import { natsServerPath } from "../examples/wordcount/nats-server.ts";
import { type ClusterReport, isClean, runClusterCampaign } from "../test/crash/cluster-campaign.ts";
import { machinesProblem, runInOwnNetwork } from "../test/crash/machine-campaign.ts";
import { buildPorcupine, checkWithPorcupine, provePorcupine } from "../test/crash/porcupine.ts";
import { chaosPage } from "./chaos-page.ts";

const LOGS = join(import.meta.dirname, "../.cache/chaos");
const EMPTY: ClusterReport = {
  disturbances: {},
  work: {},
  linearized: 0,
  lost: 0,
  doubled: 0,
  strays: 0,
  faults: [],
  failures: [],
};

const { values } = parseArgs({
  options: {
    minutes: { type: "string", default: "5" },
    seeds: { type: "string", default: "1" },
    seed: { type: "string", default: String(Math.floor(Math.random() * 2 ** 32)) },
    nodes: { type: "string", default: "3" },
    "nats-servers": { type: "string" },
    "no-skips": { type: "boolean" },
    report: { type: "string" },
  },
});
const [minutes, seeds, firstSeed, nodes] = [
  Number(values.minutes),
  Number(values.seeds),
  Number(values.seed),
  Number(values.nodes),
];
const natsServers = values["nats-servers"];
const areUsable =
  minutes > 0 &&
  [seeds, firstSeed, nodes].every(Number.isInteger) &&
  seeds >= 1 &&
  nodes >= 2 &&
  [undefined, "1", "3", "own"].includes(natsServers);
if (!areUsable) {
  console.error(
    "Usage: node scripts/chaos.ts [--minutes N] [--seeds N] [--seed S] [--nodes N, at least 2] [--nats-servers 1|3|own] [--no-skips] [--report FILE]",
  );
  process.exit(2);
}

process.env["CAXTON_NATS_SERVER"] = natsServerPath();
const command = [
  `npm run chaos -- --minutes ${minutes} --seeds ${seeds} --seed ${firstSeed} --nodes ${nodes}`,
  ...(natsServers === undefined ? [] : [`--nats-servers ${natsServers}`]),
].join(" ");
console.log(command);
const hasPorcupine = preparePorcupine();
const allSeeds = Array.from({ length: seeds }, (_, i) => firstSeed + i);
let total = EMPTY;
const halves = await chooseHalves();
const durationMs = (minutes * 60_000) / seeds / halves.length;
for (const seed of allSeeds) for (const run of halves) total = sumOf(total, await run(seed));
if (seeds * halves.length > 1) {
  console.log("\nall runs");
  print(total);
}
if (values.report !== undefined) {
  const seedsWithClocksApart = allSeeds.filter(areClocksApart).length;
  const result = { command, seeds, seedsWithClocksApart, hasPorcupine, total };
  const isJson = values.report.endsWith(".json");
  const text = isJson ? JSON.stringify(result, undefined, 2) : await chaosPage(result);
  writeFileSync(values.report, `${text.trimEnd()}\n`);
}
// A seed that has failed may have left a process that never gets ready. That process ends with this one.
process.stdout.write("", () => process.exit(isClean(total) ? 0 : 1));

function skip(text: string): void {
  console.log(text);
  if (values["no-skips"] === true) process.exit(1);
}

/** Returns false if Porcupine can't run here. */
function preparePorcupine(): boolean {
  try {
    buildPorcupine();
  } catch (error) {
    skip(`PORCUPINE IS SKIPPED, because Go is missing or can't build it: ${String(error)}`);
    return false;
  }
  provePorcupine();
  console.log("Porcupine has accepted a right history and rejected one with a stale read.");
  return true;
}

/** Four seeds in a row have each number of nats-servers with and without shifted clocks. */
function areClocksApart(seed: number): boolean {
  return seed % 4 >= 2;
}

async function chooseHalves(): Promise<((seed: number) => Promise<ClusterReport>)[]> {
  if (natsServers === "own") return [runMachines];
  if (natsServers !== undefined) return [runProcesses];
  const problem = await machinesProblem();
  if (problem === undefined) return [runProcesses, runMachines];
  skip(`CUT LINKS, POWER LOSS AND LOST DISKS ARE SKIPPED: ${problem}`);
  return [runProcesses];
}

function runProcesses(seed: number): Promise<ClusterReport> {
  // Odd seeds use one server by default, and even seeds use three.
  const servers = natsServers ?? (seed % 2 === 1 ? "1" : "3");
  const clocks = areClocksApart(seed) ? ", clocks one hour apart" : "";
  console.log(`\nseed ${seed}, ${servers} nats-servers${clocks}`);
  const logFolder = join(LOGS, `seed-${seed}`);
  const campaign = runClusterCampaign({
    nodes,
    natsServers: servers === "1" ? 1 : 3,
    areClocksApart: areClocksApart(seed),
    seed,
    durationMs,
    porcupine: hasPorcupine ? checkWithPorcupine : undefined,
    logFolder,
    disturbed: printDisturbance,
  });
  return printed(campaign, seed, logFolder);
}

function runMachines(seed: number): Promise<ClusterReport> {
  console.log(`\nseed ${seed}, three machines with their own nats-servers`);
  const logFolder = join(LOGS, `seed-${seed}-machines`);
  const options = { seed, durationMs, hasPorcupine, logFolder };
  return printed(runInOwnNetwork(options, printDisturbance), seed, logFolder);
}

/** Prints the time in the form that the logs have. */
function printDisturbance(text: string): void {
  console.log(`  ${new Date().toISOString().slice(11, 23)}  ${text}`);
}

async function printed(
  campaign: Promise<ClusterReport>,
  seed: number,
  logFolder: string,
): Promise<ClusterReport> {
  const report = await campaign.catch((error: unknown) => ({
    ...EMPTY,
    failures: [inspect(error)],
  }));
  print(report);
  if (!isClean(report)) console.log(`SEED ${seed} HAS FAILED. Its logs are in ${logFolder}`);
  return report;
}

function print(report: ClusterReport): void {
  const { disturbances, work, linearized, lost, doubled, strays, faults, failures } = report;
  const all = Object.values(disturbances).reduce((sum, count) => sum + count, 0);
  const counts = { ...disturbances, "disturbances that took effect": all, ...work };
  for (const [name, count] of Object.entries(counts)) console.log(`${name}: ${count}`);
  console.log(hasPorcupine ? `checked by Porcupine: ${linearized}` : "PORCUPINE WAS SKIPPED");
  console.log(`lost ${lost}, doubled ${doubled}, out of order ${strays}, faults ${faults.length}`);
  for (const fault of faults.slice(0, 40)) console.log(`  ${fault}`);
  for (const failure of failures) console.log(`did not reach the checks: ${failure}`);
}

function sumOf(a: ClusterReport, b: ClusterReport): ClusterReport {
  return {
    disturbances: sumByName(a.disturbances, b.disturbances),
    work: sumByName(a.work, b.work),
    linearized: a.linearized + b.linearized,
    lost: a.lost + b.lost,
    doubled: a.doubled + b.doubled,
    strays: a.strays + b.strays,
    faults: [...a.faults, ...b.faults],
    failures: [...a.failures, ...b.failures],
  };
}

function sumByName(
  a: Readonly<Record<string, number>>,
  b: Readonly<Record<string, number>>,
): Record<string, number> {
  const names = Object.keys({ ...a, ...b });
  return Object.fromEntries(names.map((name) => [name, (a[name] ?? 0) + (b[name] ?? 0)]));
}
