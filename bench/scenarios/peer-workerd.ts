/**
 * Compares the CPU time of three programs behind HTTP routes on Caxton and on Durable Objects. The servers alternate on the
 * same core. Each answer is checked, and depends on all earlier requests to its actor.
 */
import { join } from "node:path";
import { readAgent } from "../../cli/agent-source.ts";
import { connect } from "../../sdk/client-ts/index.ts";
import { answerTo, withModel, writeChat } from "../harness/chat-agents.ts";
import { metricSums } from "../harness/metric-sums.ts";
import { peerPackages, PEERS } from "../harness/peer-packages.ts";
import { median, percentile } from "../harness/percentile.ts";
import {
  cpuSecondsByThread,
  cpuSecondsOf,
  mainThreadCpuSecondsOf,
} from "../harness/process-stat.ts";
import type { Report } from "../harness/report.ts";
import { ServerProcess } from "../harness/server-process.ts";
import { syncsDuring } from "../harness/syncs.ts";
import { withWorkerd } from "../harness/workerd.ts";
import type { PeerOptions } from "./options.ts";

/** Requests to each actor in a round, by program. */
const REQUESTS = { counter: 500, chat: 20, stream: 2 } as const;
export type Program = keyof typeof REQUESTS;
export const PROGRAMS = Object.keys(REQUESTS) as Program[];

const ACTORS = 8;
/** Gives answers of about 300 words. */
const SENTENCES = 37;
/** Requests, one after the other, whose syncs are counted. */
const SYNCED_REQUESTS = 100;

export interface WorkerdOptions extends PeerOptions {
  readonly programs: readonly Program[];
  readonly warmUps: number;
  readonly rounds: number;
}

interface Server {
  readonly url: string;
  readonly pid: number;
  /** Returns the totals since the server's start. */
  totals(): Promise<Figures>;
}

type Figures = Record<string, number>;
type Measured = Omit<Report, "scenario">;

export async function peerWorkerd(options: WorkerdOptions): Promise<Measured> {
  const { directory, cache, say } = options;
  const packages = await peerPackages("workerd", cache, say);
  return withCaxtonPrograms(directory, (caxton, folder) => {
    const files = { worker: join(folder, "worker.ts"), directory: join(directory, "workerd") };
    return withWorkerd({ ...files, packages }, (server) => {
      const totals = (): Promise<Figures> =>
        Promise.resolve({ cpu_ms: 1000 * cpuSecondsOf(server.pid) });
      return compare({ caxton, workerd: { ...server, totals } }, options);
    });
  });
}

/** Runs the model, and the programs on Caxton. `work` also gets the folder with their source. */
export function withCaxtonPrograms<T>(
  directory: string,
  work: (server: Server, folder: string) => Promise<T>,
): Promise<T> {
  return withModel(async (modelUrl) => {
    const folder = join(directory, "agent");
    writeChat("routes", folder, modelUrl);
    const settings = ["workers.count=1", "egress.allowedAddresses=127.0.0.1"];
    const server = await ServerProcess.start(join(directory, "caxton"), settings);
    const client = connect({ endpoint: server.endpoint });
    try {
      await client.deploy(await readAgent(folder, {}));
      const url = `http://${server.restEndpoint}/agents/default/programs/`;
      return await work({ url, pid: server.pid, totals: () => totalsOf(server) }, folder);
    } finally {
      client.close();
      await server.kill();
    }
  }, SENTENCES);
}

async function totalsOf(server: ServerProcess): Promise<Figures> {
  const sum = await metricSums(server);
  const cpuMs = 1000 * server.cpuSeconds();
  const main = 1000 * mainThreadCpuSecondsOf(server.pid);
  const worker = 1000 * cpuSecondsByThread(server.pid, "caxton-worker");
  const longTurns = 1000 * cpuSecondsByThread(server.pid, "caxton-long");
  const gateway = 1000 * cpuSecondsByThread(server.pid, "caxton-http");
  return {
    cpu_ms: cpuMs,
    main_thread_ms: main,
    worker_ms: worker,
    long_turns_ms: longTurns,
    gateway_ms: gateway,
    other_threads_ms: cpuMs - main - worker - longTurns - gateway,
    turns: sum("turns_total"),
    million_fuel: sum("agent_turn_fuel_sum") / 1e6,
  };
}

async function compare(
  servers: Record<"caxton" | "workerd", Server>,
  { programs, warmUps, rounds, say }: WorkerdOptions,
): Promise<Measured> {
  const samples = new Map<string, number[]>();
  for (const program of programs) {
    for (let round = -warmUps; round < rounds; round++) {
      say(`${program}: ${round < 0 ? "warming up" : `round ${round + 1} of ${rounds}`}`);
      for (const [side, server] of Object.entries(servers)) {
        const measured = await measureRound(server, program, round);
        if (round < 0) continue;
        for (const [name, value] of Object.entries(measured))
          samples.getOrInsert(`${program}_${side}_${name}`, []).push(value);
      }
    }
  }
  const figures = Object.fromEntries([...samples].map(([name, all]) => [name, median(all)]));
  for (const [side, { url, pid }] of Object.entries(servers)) {
    const syncs = await syncsDuring(pid, () => talk(`${url}synced`, "counter", SYNCED_REQUESTS));
    figures[`${side}_syncs_per_lone_request`] = syncs / SYNCED_REQUESTS;
  }
  const ratios = programs.map((program): [string, number] => [
    `${program}_cpu_to_workerd`,
    figures[`${program}_caxton_cpu_ms`]! / figures[`${program}_workerd_cpu_ms`]!,
  ]);
  const environment = { workerd_version: PEERS.workerd.workerd };
  return { figures, ratios: Object.fromEntries(ratios), environment };
}

/** Runs a round with new actors. Returns its figures for each request. */
export async function measureRound(
  server: Server,
  program: Program,
  round: number,
): Promise<Figures> {
  const before = await server.totals();
  const talks = Array.from({ length: ACTORS }, (_, actor) =>
    talk(`${server.url}${program}-${round}-${actor}`, program, REQUESTS[program]),
  );
  const pausesMs = (await Promise.all(talks)).flat();
  const used = Object.entries(await server.totals()).map(([name, total]): [string, number] => [
    name,
    (total - before[name]!) / (ACTORS * REQUESTS[program]),
  ]);
  const pauses = program === "stream" && { pause_p99_ms: percentile(pausesMs, 0.99) };
  return { ...Object.fromEntries(used), ...pauses };
}

/** Sends requests to a new actor, one after the other. Returns the pauses between the chunks of each answer. */
async function talk(url: string, program: Program, requests: number): Promise<number[]> {
  const pausesMs: number[] = [];
  for (let count = 1; count <= requests; count++) {
    const response = await fetch(url, { method: "POST", body: program });
    let [text, lastMs] = ["", NaN];
    for await (const chunk of response.body as AsyncIterable<Uint8Array>) {
      const nowMs = performance.now();
      if (text !== "") pausesMs.push(nowMs - lastMs);
      [text, lastMs] = [text + Buffer.from(chunk).toString(), nowMs];
    }
    if (text !== (program === "counter" ? String(count) : answerTo(count, SENTENCES)))
      throw new Error(`request ${count} to ${url} has got a wrong answer: ${text.slice(0, 200)}`);
  }
  return pausesMs;
}
