/** Measures for how long three levels of agents on three nodes go on calling a model after their job is cancelled. */
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { setTimeout as wait } from "node:timers/promises";
import { ActorStatus } from "../../src/gen/caxton/v1/actor.ts";
import { BenchCluster, ownerOf } from "../harness/cluster.ts";
import { median } from "../harness/percentile.ts";
import type { Report } from "../harness/report.ts";
import { deployTypeScript } from "../harness/wire.ts";
import type { ScenarioOptions } from "./options.ts";

const AGENT = join(import.meta.dirname, "../agents/levels-ts");
const NODES = 3;
/** Much less than a real model takes, so that each level is always about to begin a call. */
const MODEL_MS = 10;
const CALLS_BEFORE = 5;
const POLL_MS = 20;

export interface CancellationOptions extends ScenarioOptions {
  readonly rounds: number;
}

export async function cancellation({
  directory,
  rounds,
}: CancellationOptions): Promise<Pick<Report, "figures" | "ratios">> {
  /** Times at which calls have arrived, by the key of the caller. */
  const calls = new Map<string, number[]>();
  const callsOf = (key: string): number[] => calls.getOrInsert(key, []);
  const model = createServer((request, response) => {
    callsOf(request.url!.slice(1)).push(performance.now());
    setTimeout(() => response.end(), MODEL_MS);
  });
  await once(model.listen(0, "127.0.0.1"), "listening");
  const url = `http://127.0.0.1:${(model.address() as AddressInfo).port}`;
  const cluster = await BenchCluster.start(join(directory, "nodes"), NODES, [
    "egress.allowedAddresses=127.0.0.1",
  ]);
  try {
    const { nodes } = cluster;
    const { wire } = nodes[0]!;
    await deployTypeScript(wire, AGENT, `spec: { egress: [{ host: "${url}" }] }`);
    const status = await cluster.settled();
    let key = 0;
    const keyOn = (node: string): string =>
      ownerOf(status, addressOf(++key)) === node ? String(key) : keyOn(node);
    const [answered, stopped]: [number[], number[]] = [[], []];
    for (let round = 0; round < rounds; round++) {
      const keys = nodes.map((_, level) => keyOn(nodes[(round + level) % NODES]!.id));
      const [lead, ...below] = keys.map(addressOf) as [string, ...string[]];
      await wire.send(lead, Buffer.from([url, ...below].join(" ")), "", "job");
      while (keys.some((each) => callsOf(each).length < CALLS_BEFORE)) await wait(POLL_MS);
      const fromMs = performance.now();
      await wire.cancel(lead, "job");
      answered.push(performance.now() - fromMs);
      for (const address of [lead, ...below])
        while ((await wire.actor(address)).status !== ActorStatus.IDLE) await wait(POLL_MS);
      stopped.push(Math.max(fromMs, ...keys.flatMap(callsOf)) - fromMs);
    }
    const figures = {
      answer_p50_ms: median(answered),
      last_call_p50_ms: median(stopped),
      last_call_max_ms: Math.max(...stopped),
    };
    return { figures, ratios: { last_call_to_answer: median(stopped) / median(answered) } };
  } finally {
    model.close().closeAllConnections();
    await cluster.close();
  }
}

function addressOf(key: number | string): string {
  return `default/levels/${key}`;
}
