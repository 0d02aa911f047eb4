/**
 * Compares a node with many idle actors and a node with few, each beside 100 active actors. All ratios are 1 if idle actors
 * cost nothing. Random sleepers must have their count, state and timers at the end.
 */
import { execFile } from "node:child_process";
import { rmSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as wait } from "node:timers/promises";
import { promisify } from "node:util";
import type { CaxtonClient } from "../../sdk/client-ts/index.ts";
import { maxOf } from "../../src/base/collections/long-lists.ts";
import { CheckpointRounds } from "../harness/checkpoint-rounds.ts";
import { BenchCluster } from "../harness/cluster.ts";
import { deployCounter } from "../harness/counter.ts";
import { killNode } from "../harness/kill-node.ts";
import { inTurn } from "../harness/latency.ts";
import { metricSums } from "../harness/metric-sums.ts";
import { percentile } from "../harness/percentile.ts";
import { ownMemoryMbOf, readBytesOf } from "../harness/process-stat.ts";
import type { Report } from "../harness/report.ts";
import {
  idleMbOf,
  readingsDuring,
  type RunningNode,
  withClient,
  withNode,
} from "../harness/running-node.ts";
import { LAUNCHER } from "../harness/server-process.ts";
import { shuffled } from "../harness/shuffle.ts";
import { SleeperAgent, type SleeperShape } from "../harness/sleeper-agent.ts";
import { countReaches } from "../harness/turns.ts";
import type { ScenarioOptions } from "./options.ts";

/** bench/flags.ts describes these options. */
export interface SleepersOptions extends ScenarioOptions, SleeperShape {
  readonly many: number | undefined;
  readonly few: number | undefined;
  readonly intervalMs: number;
  readonly rounds: number;
  readonly checks: number;
  readonly archive: boolean;
  readonly kill: boolean;
  readonly takeover: boolean;
  readonly split: number;
  readonly set: readonly string[];
}

type Figures = Record<string, number>;

const FEW_SHARE = 0.03;
const IDLE_MS = 1000;
const MEMORY_EVERY_MS = 500;
/** A partition keeps its idle actors awake until they are worth a blob. */
const AWAKE_PER_PARTITION_MAX = 40;
const COUNTS = new Set(["sleepers", "sleeping_actors", "verified_sleepers"]);
const WAKES_MAX = 1000;
const NODES = 3;
const NEW_VERSION = 2;

export async function sleepers(options: SleepersOptions): Promise<Omit<Report, "scenario">> {
  const { kind, many = kind === "plain" ? 1_000_000 : 100_000 } = options;
  const { few = Math.ceil(many * FEW_SHARE) } = options;
  if (options.takeover && options.nats.length === 0) {
    throw new Error("--takeover needs --storage jetstream or jetstream-fast");
  }
  if (options.split > 0 && options.nats.length > 0)
    throw new Error("--split needs --storage embedded");
  const small = few > 0 ? await new SleepersRun(options, few).measure() : {};
  const large = await new SleepersRun(options, many).measure();
  const figures: Figures = {};
  const ratios: Figures = {};
  for (const [name, value] of Object.entries(large)) {
    const ofFew = small[name];
    if (ofFew !== undefined) {
      figures[`few_${name}`] = ofFew;
      if (!COUNTS.has(name)) ratios[name] = value / ofFew;
    }
    figures[`many_${name}`] = value;
  }
  return { figures, ratios, environment: { kind, settings: settingsOf(options).join(" ") } };
}

function settingsOf({ intervalMs, set }: SleepersOptions): string[] {
  return ["workers.count=1", `snapshots.intervalMs=${intervalMs}`, ...set];
}

/** Measures one number of sleepers. Owns their data, on which each step starts its own processes. */
class SleepersRun {
  readonly #options: SleepersOptions;
  readonly #sleepers: number;
  readonly #directory: string;
  readonly #agent: SleeperAgent;
  readonly #rounds: CheckpointRounds;

  constructor(options: SleepersOptions, sleepers: number) {
    this.#options = options;
    this.#sleepers = sleepers;
    this.#directory = join(options.directory, "run");
    this.#agent = new SleeperAgent(options);
    this.#rounds = new CheckpointRounds(options.intervalMs);
  }

  async measure(): Promise<Figures> {
    const { archive, takeover, split } = this.#options;
    const afterSplit = split > 0 ? [`partitions.count=${split}`] : [];
    const figures = {
      sleepers: this.#sleepers,
      ...(await this.#fill()),
      ...(await this.#restartAndRounds()),
      ...(archive && (await this.#archivedRounds())),
      ...(await this.#wakeAndDeploy()),
      ...(split > 0 && (await this.#split(afterSplit))),
      ...(await (takeover
        ? this.#takeOver()
        : this.#withNode("verifying", afterSplit, ({ client }) => this.#verify(client)))),
    };
    rmSync(this.#directory, { recursive: true });
    return figures;
  }

  async #fill(): Promise<Figures> {
    const { kill, say } = this.#options;
    const unload = [`snapshots.idleMs=${IDLE_MS}`];
    const filled = await this.#withNode("filling", unload, async ({ server, wire, client }) => {
      await deployCounter(wire, "small");
      const filling = this.#agent.fill([client], this.#sleepers, say);
      const memoryMb = await readingsDuring(filling, MEMORY_EVERY_MS, () =>
        ownMemoryMbOf(server.pid),
      );
      const readBytes = readBytesOf(server.pid);
      if (kill) await server.kill();
      return { peakMb: maxOf(memoryMb), readBytes };
    });
    return this.#withNode("falling asleep", unload, async ({ server, wire, startSeconds }) => {
      // An actor leaves memory at a checkpoint after it is unloaded, and only a changed partition writes one.
      await wait(IDLE_MS);
      await this.#rounds.run(server, wire, 2);
      return {
        filling_peak_pss_mb: filled.peakMb,
        filling_read_bytes: filled.readBytes + readBytesOf(server.pid),
        ...(kill && { start_after_kill_seconds: startSeconds }),
      };
    });
  }

  #restartAndRounds(): Promise<Figures> {
    const { intervalMs, rounds } = this.#options;
    return this.#withNode("measuring memory and checkpoints", [], async (node) => {
      const { server, wire } = node;
      const idleMb = await idleMbOf(server, intervalMs);
      const sleeping = (await metricSums(server))("sleeping_actors");
      const awakeMax = AWAKE_PER_PARTITION_MAX * (await wire.status()).partitions.length;
      if (sleeping < this.#sleepers - awakeMax)
        throw new Error(`only ${sleeping} of ${this.#sleepers} actors sleep`);
      const { blobBytes, logBytes, latenciesMs } = await this.#rounds.run(server, wire, rounds);
      return {
        sleeping_actors: sleeping,
        idle_pss_mb: idleMb,
        start_seconds: node.startSeconds,
        start_cpu_seconds: node.startCpuSeconds,
        written_bytes_per_round: blobBytes + logBytes,
        blob_bytes_per_round: blobBytes,
        ask_p99_ms: percentile(latenciesMs, 0.99),
        ask_max_ms: percentile(latenciesMs, 1),
      };
    });
  }

  #archivedRounds(): Promise<Figures> {
    const { intervalMs, rounds } = this.#options;
    const settings = [
      `backup.url=${join(this.#directory, "archive")}`,
      // A base is due after a quarter of keepMs, so each round has one.
      `backup.keepMs=${4 * intervalMs}`,
      `backup.intervalMs=${Math.ceil(intervalMs / 4)}`,
    ];
    return this.#withNode("archiving", settings, async ({ server, wire }) => {
      const { archivedBytes } = await this.#rounds.run(server, wire, rounds);
      return { archived_bytes_per_round: archivedBytes };
    });
  }

  #wakeAndDeploy(): Promise<Figures> {
    return this.#withNode("waking and deploying", [], async ({ server, client }) => {
      await this.#rounds.quiet(server);
      const chosen = shuffled(this.#sleepers).slice(0, WAKES_MAX);
      const wakesMs = await inTurn(chosen.length, () => this.#agent.wake(client, chosen.pop()!));
      await this.#rounds.quiet(server);
      const deployMs = await this.#agent.deploy(client, NEW_VERSION);
      await this.#rounds.quiet(server);
      return { wake_p99_ms: percentile(wakesMs, 0.99), deploy_ms: deployMs };
    });
  }

  async #split(settings: readonly string[]): Promise<Figures> {
    const { split, say } = this.#options;
    say(`${this.#sleepers} sleepers: splitting the partitions`);
    const sets = [
      `storage.directory=${join(this.#directory, "node")}`,
      ...settingsOf(this.#options),
    ];
    const args = ["storage", "repartition", "--partitions", String(split)];
    const start = performance.now();
    await promisify(execFile)(LAUNCHER, [...args, ...sets.flatMap((set) => ["--set", set])]);
    const seconds = (performance.now() - start) / 1000;
    return this.#withNode("starting after the split", settings, ({ startSeconds }) =>
      Promise.resolve({ split_seconds: seconds, start_after_split_seconds: startSeconds }),
    );
  }

  async #takeOver(): Promise<Figures> {
    this.#options.say(`${this.#sleepers} sleepers: killing a node of a cluster`);
    const cluster = await BenchCluster.open(this.#directory, NODES, settingsOf(this.#options));
    try {
      const { server } = cluster.nodes[0]!;
      await Promise.all(cluster.nodes.map((node) => this.#rounds.quiet(node.server)));
      const standbys = (await cluster.settled()).partitions.length;
      const caughtUp = async (): Promise<number> =>
        standbys - (await metricSums(server))("cluster_standbys_missing");
      await countReaches(caughtUp, standbys, "standbys have caught up");
      const { tookMs } = await killNode(cluster, "owner", "probe", undefined);
      await cluster.settled();
      const verified = await withClient(cluster.nodes[0]!.server, (client) => this.#verify(client));
      return { takeover_ms: tookMs, ...verified };
    } finally {
      await cluster.close();
    }
  }

  async #verify(client: CaxtonClient): Promise<Figures> {
    const chosen = shuffled(this.#sleepers).slice(0, this.#options.checks);
    await this.#agent.verify(client, chosen, NEW_VERSION);
    return { verified_sleepers: chosen.length };
  }

  #withNode<T>(
    step: string,
    settings: readonly string[],
    work: (node: RunningNode) => Promise<T>,
  ): Promise<T> {
    this.#options.say(`${this.#sleepers} sleepers: ${step}`);
    const all = [...settings, ...settingsOf(this.#options)];
    // A cluster can't open the streams of a single node, so the node starts as a cluster of one.
    if (this.#options.takeover) all.push("cluster.enabled=true", "node.id=n1");
    return withNode(join(this.#directory, "node"), all, work);
  }
}
