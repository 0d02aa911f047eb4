/**
 * Measures the CPU time of three idle nodes and their nats-servers. An earlier version can run beside them in the same interval,
 * because the cost of waking a thread depends on what else the machine does.
 */
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as wait } from "node:timers/promises";
import { natsServerPath } from "../../examples/wordcount/nats-server.ts";
import { sum } from "../../src/base/collections/long-lists.ts";
import { pathsIn } from "../../src/storage/jetstream/nats-server/managed-config.ts";
import { launcherOf } from "../../test/upgrade/versions.ts";
import { BenchCluster } from "../harness/cluster.ts";
import { count, deployCounter, expectCount } from "../harness/counter.ts";
import { freePorts } from "../harness/loopback.ts";
import { cpuSecondsOfServers, startNatsServers } from "../harness/nats-server.ts";
import { cpuSecondsOf } from "../harness/process-stat.ts";
import type { Report } from "../harness/report.ts";
import { LAUNCHER } from "../harness/server-process.ts";
import type { ScenarioOptions } from "./options.ts";

const NODES = 3;

interface IdleClusterOptions extends ScenarioOptions {
  /** A commit or the path of a launcher. Empty for none. */
  readonly before: string;
  readonly partitions: number;
  readonly settleSeconds: number;
  /** Whether the nodes share one nats-server, instead of running their own. */
  readonly sharedNats: boolean;
}

interface IdleCluster {
  readonly cluster: BenchCluster;
  natsCpuSeconds(): number;
}

export async function idleCluster(
  options: IdleClusterOptions,
): Promise<Pick<Report, "figures" | "ratios">> {
  const { before, seconds, say } = options;
  if (options.nats.length > 0)
    throw new Error("starts its own nats-servers, so takes no --storage");
  const launchers = new Map([["", LAUNCHER]]);
  if (before !== "") launchers.set("before_", existsSync(before) ? before : launcherOf(before));
  await using running = new AsyncDisposableStack();
  const clusters: IdleCluster[] = [];
  for (const [prefix, launcher] of launchers) {
    const started = await start(
      join(options.directory, `${prefix}nodes`),
      launcher,
      options,
      running,
    );
    const { wire } = started.cluster.nodes[0]!;
    await deployCounter(wire, "small");
    await count(wire, 0, 1);
    clusters.push(started);
  }
  say(`settling for ${options.settleSeconds} s, and measuring for ${seconds} s`);
  await wait(options.settleSeconds * 1000);
  const read = (): number[][] =>
    clusters.map((each) => [each.cluster.cpuSeconds(), each.natsCpuSeconds()]);
  const [from, startMs] = [read(), performance.now()];
  await wait(seconds * 1000);
  const [to, tookMs] = [read(), performance.now() - startMs];
  const figures: Record<string, number> = {};
  for (const [i, prefix] of [...launchers.keys()].entries()) {
    const [nodes, nats] = to[i]!.map((cpu, part) => ((cpu - from[i]![part]!) * 100_000) / tookMs);
    figures[`${prefix}cpu_percent`] = nodes! + nats!;
    figures[`${prefix}nodes_cpu_percent`] = nodes!;
    figures[`${prefix}nats_cpu_percent`] = nats!;
    await expectCount(clusters[i]!.cluster.nodes.at(-1)!.wire, 0, 1);
  }
  if (before === "") return { figures, ratios: {} };
  const share = (name: string): number => figures[name]! / figures[`before_${name}`]!;
  const ratios = { to_before: share("cpu_percent"), nodes_to_before: share("nodes_cpu_percent") };
  return { figures, ratios };
}

async function start(
  directory: string,
  launcher: string,
  { partitions, sharedNats }: IdleClusterOptions,
  running: AsyncDisposableStack,
): Promise<IdleCluster> {
  const shared = sharedNats ? await startNatsServers(1, join(directory, "nats"), "always") : [];
  for (const server of shared) running.defer(() => server.kill());
  const own = sharedNats ? undefined : await ownServerSettings();
  const settingsOf = (node: number): string[] => [
    "storage.engine=jetstream",
    `partitions.count=${partitions}`,
    ...(own?.[node] ?? [`storage.nats.servers=${shared[0]!.url}`]),
  ];
  const cluster = await BenchCluster.open(directory, NODES, settingsOf, launcher);
  // A killed node would leave its nats-server running for the other nodes.
  running.defer(() => cluster.close("SIGTERM"));
  if (sharedNats) return { cluster, natsCpuSeconds: () => cpuSecondsOfServers(shared) };
  const pids = cluster.nodes.map(({ id }) =>
    Number(readFileSync(pathsIn(join(directory, id, "nats")).pidFile, "utf8")),
  );
  return { cluster, natsCpuSeconds: () => sum(pids.map(cpuSecondsOf)) };
}

/** Returns the settings with which each node runs its own nats-server. */
async function ownServerSettings(): Promise<string[][]> {
  process.env["CAXTON_CLUSTER_SECRET"] ??= crypto.randomUUID();
  process.env["CAXTON_NATS_SERVER"] ??= natsServerPath();
  const ports = await freePorts(2 * NODES);
  const routes = ports.slice(0, NODES);
  return routes.map((route, node) => [
    `cluster.peers=${routes.map((port) => `127.0.0.1:${port}`).join()}`,
    "cluster.host=127.0.0.1",
    `cluster.port=${route}`,
    `storage.nats.port=${ports[NODES + node]}`,
  ]);
}
