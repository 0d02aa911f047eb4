/** Shows whether a node's costs level off while actors come and expire, and whether they grow only in proportion to agents and deployments. */
import { join } from "node:path";
import { setTimeout as wait } from "node:timers/promises";
import { maxOf } from "../../src/base/collections/long-lists.ts";
import { CheckpointRounds } from "../harness/checkpoint-rounds.ts";
import { metricSums } from "../harness/metric-sums.ts";
import { openLoop } from "../harness/open-loop.ts";
import { ownMemoryMbOf, readBytesOf } from "../harness/process-stat.ts";
import type { Report } from "../harness/report.ts";
import { idleMbOf, readingsDuring, type RunningNode, withNode } from "../harness/running-node.ts";
import { SleeperAgent, SPAWNER } from "../harness/sleeper-agent.ts";
import { countReaches, turnsAtRest } from "../harness/turns.ts";
import type { ScenarioOptions } from "./options.ts";

/** bench/flags.ts describes these options. */
export interface GrowthOptions extends ScenarioOptions {
  readonly perSecond: number;
  readonly expireMs: number;
  readonly keepMs: number;
  readonly agents: number;
  readonly deployments: number;
  readonly actors: number;
  readonly bytes: number;
  readonly intervalMs: number;
}

type Figures = Record<string, number>;
type Measured = Pick<Report, "figures" | "ratios">;

const IDLE_MS = 1000;
const BATCH_ACTORS = 20;
const READINGS = 200;
const QUARTERS = [0, 1, 2, 3];
const FEW_SHARE = 0.1;

export async function growth(options: GrowthOptions): Promise<Measured> {
  const parts: Measured[] = [];
  if (options.seconds > 0) parts.push(await churn(options));
  for (const unit of ["agents", "deployments"] as const)
    if (options[unit] > 0) parts.push(await perUnit(options, unit));
  const all = (name: keyof Measured): Figures =>
    Object.fromEntries(parts.flatMap((part) => Object.entries(part[name])));
  return { figures: all("figures"), ratios: all("ratios") };
}

function settingsOf({ intervalMs }: GrowthOptions, keepMs: number): string[] {
  return [
    "workers.count=1",
    `snapshots.intervalMs=${intervalMs}`,
    `snapshots.idleMs=${IDLE_MS}`,
    `retention.logMs=${keepMs}`,
  ];
}

function churn(options: GrowthOptions): Promise<Measured> {
  const { directory, seconds, perSecond, expireMs, keepMs, bytes, say } = options;
  say(`${perSecond} new actors a second for ${seconds} s`);
  return withNode(join(directory, "churn"), settingsOf(options, keepMs), async (node) => {
    const { server, wire, client } = node;
    const agent = new SleeperAgent({ kind: "state", bytes }, { expireAfterIdleMs: expireMs });
    await agent.fill([client], 0, say);
    let created = 0;
    const load = openLoop({
      perSecond: perSecond / BATCH_ACTORS,
      seconds,
      work: () => agent.spawn(client, created, (created += BATCH_ACTORS)),
      done: () => undefined,
    });
    const readings = await readingsDuring(load, (seconds * 1000) / READINGS, () => levelsOf(node));
    const figures: Figures = {
      churn_read_bytes: readBytesOf(server.pid),
      churn_wakes: (await metricSums(server))("actor_wakes_total"),
    };
    const ratios: Figures = {};
    for (const name of Object.keys(readings[0]!)) {
      const peaks = QUARTERS.map((quarter) => {
        const [from, to] = [quarter, quarter + 1].map((at) => (at * readings.length) / 4);
        return maxOf(readings.slice(from, Math.ceil(to!)).map((levels) => levels[name]!));
      });
      for (const [i, peak] of peaks.entries()) figures[`churn_${name}_quarter_${i + 1}`] = peak;
      ratios[`churn_${name}`] = peaks[3]! / peaks[1]!;
    }
    const turns = await turnsAtRest(wire);
    if (turns < created) throw new Error(`${created} actors have had only ${turns} turns`);
    await wait(expireMs);
    // Only the spawner stays.
    const expired = async (): Promise<number> => created + 1 - (await metricSums(server))("actors");
    await countReaches(expired, created, "actors have expired");
    return { figures: { ...figures, expired_actors: created }, ratios };
  });
}

async function levelsOf({ server }: RunningNode): Promise<Figures> {
  const sums = await metricSums(server);
  return {
    pss_mb: ownMemoryMbOf(server.pid),
    disk_bytes: sums("storage_bytes"),
    // The log's files have a fixed minimum size, which would hide a slow growth of the rest.
    blob_bytes: sums("storage_bytes") - sums("storage_log_bytes"),
    actors: sums("actors"),
  };
}

/** Measures one node after a first agent or deployment, after a tenth of the further ones, and after all. */
async function perUnit(options: GrowthOptions, unit: "agents" | "deployments"): Promise<Measured> {
  const { actors, bytes, intervalMs, say, [unit]: many } = options;
  const few = Math.ceil(many * FEW_SHARE);
  const run = <T>(work: (node: RunningNode) => Promise<T>): Promise<T> =>
    withNode(join(options.directory, unit), settingsOf(options, 0), work);
  const agentOf = (i: number): SleeperAgent =>
    new SleeperAgent({ kind: "state", bytes }, {}, unit === "agents" ? `agent-${i}` : "agent");
  let [next, deployCpuSeconds] = [0, 0];
  const growTo = async (last: number): Promise<Figures> => {
    say(`${last} ${unit}`);
    await run(async ({ server, wire, client }) => {
      // A process's first deployment also loads code, and is not measured.
      await agentOf(0).deploy(client, 0, SPAWNER);
      for (; next <= last; next++) {
        const deploy = await agentOf(next).compile(next);
        const cpuSeconds = server.cpuSeconds();
        await deploy(client);
        deployCpuSeconds += server.cpuSeconds() - cpuSeconds;
        await agentOf(next).spawn(client, next * actors, (next + 1) * actors);
        await turnsAtRest(wire);
      }
      await wait(IDLE_MS);
      await new CheckpointRounds(intervalMs).quiet(server);
    });
    return run(async ({ server, startCpuSeconds }) => ({
      deploy_cpu_seconds: deployCpuSeconds,
      start_cpu_seconds: startCpuSeconds,
      idle_pss_mb: await idleMbOf(server, intervalMs),
      disk_bytes: (await metricSums(server))("storage_bytes"),
    }));
  };
  const [base, small, large] = [await growTo(0), await growTo(few), await growTo(many)];
  await run(async ({ client }) => {
    for (let i = 0; i <= many; i++)
      await agentOf(i).verify(client, [i * actors], unit === "agents" ? i : many);
  });
  const figures: Figures = { [`verified_${unit}`]: many };
  const ratios: Figures = {};
  for (const [name, first] of Object.entries(base)) {
    const [ofFew, ofMany] = [small[name]!, large[name]!];
    figures[`${unit}_base_${name}`] = first;
    figures[`${unit}_few_${name}`] = ofFew;
    figures[`${unit}_many_${name}`] = ofMany;
    // Compares no cost that is lost in the noise.
    if (ofFew > first)
      ratios[`${unit}_${name}`] = (ofMany - first) / many / ((ofFew - first) / few);
  }
  return { figures, ratios };
}
