/**
 * Compares the CPU time of three programs behind HTTP routes on Caxton and on Durable Objects. The servers alternate on the
 * same core. Each answer is checked, and depends on all earlier requests to its actor.
 */
import { randomUUID } from "node:crypto";
import { join } from "node:path";
import { readAgent } from "../../cli/agent-source.ts";
import { connect } from "../../sdk/client-ts/index.ts";
import {
  answerTo,
  QUESTION,
  type SentWords,
  withModel,
  writeChat,
} from "../harness/chat-agents.ts";
import { type GuestShares, guestShares } from "../harness/guest-shares.ts";
import { metricSums } from "../harness/metric-sums.ts";
import { peerPackages, PEERS } from "../harness/peer-packages.ts";
import { percentile } from "../harness/percentile.ts";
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

/** Gives answers of about 300 words. */
const SENTENCES = 37;
/** Requests, one after the other, whose syncs are counted. */
const SYNCED_REQUESTS = 100;

export interface WorkerdOptions extends PeerOptions {
  readonly programs: readonly Program[];
  readonly actors: number;
  readonly warmUps: number;
  readonly rounds: number;
}

interface Server {
  readonly url: string;
  readonly pid: number;
  /** The words that the mock model has streamed to this server, with their times. */
  readonly sentWords: SentWords;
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
      return compare({ caxton, workerd: { ...caxton, ...server, totals } }, folder, options);
    });
  });
}

/** Runs the model, and the programs on Caxton. `work` also gets the folder with their source. */
export function withCaxtonPrograms<T>(
  directory: string,
  work: (server: Server, folder: string) => Promise<T>,
): Promise<T> {
  return withModel(async (modelUrl, sentWords) => {
    const folder = join(directory, "agent");
    writeChat("routes", folder, modelUrl);
    const settings = ["workers.count=1", "egress.allowedAddresses=127.0.0.1"];
    const server = await ServerProcess.start(join(directory, "caxton"), settings);
    const client = connect({ endpoint: server.endpoint });
    try {
      await client.deploy(await readAgent(folder, {}));
      const url = `http://${server.restEndpoint}/agents/default/programs/`;
      return await work(
        { url, pid: server.pid, sentWords, totals: () => totalsOf(server) },
        folder,
      );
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
    guest_ms: 1000 * sum("agent_turn_duration_seconds_sum"),
    turns: sum("turns_total"),
    fuel: sum("agent_turn_fuel_sum"),
    log_bytes: sum("frame_size_bytes_sum"),
  };
}

async function compare(
  servers: Record<"caxton" | "workerd", Server>,
  folder: string,
  options: WorkerdOptions,
): Promise<Measured> {
  const figures: Figures = {};
  const ratios: Figures = {};
  for (const program of options.programs) {
    const measured = await measureProgram(servers, program, options);
    Object.assign(measured, splitOf(measured, await guestShares(folder, program, SENTENCES)));
    for (const [name, value] of Object.entries(measured)) figures[`${program}_${name}`] = value;
    ratios[`${program}_cpu_to_workerd`] = measured["caxton_cpu_ms"]! / measured["workerd_cpu_ms"]!;
  }
  for (const [side, server] of Object.entries(servers)) {
    const syncs = await syncsDuring(server.pid, () => talk(server, "counter", SYNCED_REQUESTS));
    figures[`${side}_syncs_per_lone_request`] = syncs / SYNCED_REQUESTS;
  }
  return { figures, ratios, environment: { workerd_version: PEERS.workerd.workerd } };
}

/** Divides Caxton's CPU time by what it is spent on. */
function splitOf(figures: Figures, shares: GuestShares): Figures {
  const of = (name: string): number => figures[`caxton_${name}_ms`]!;
  // The duration of a turn includes the time for which another thread has the core.
  const guestMs = Math.min(of("guest"), of("worker") + of("long_turns"));
  const transportMs = of("main_thread") + of("gateway");
  return {
    split_author_ms: guestMs * shares.author,
    split_runtime_ms: guestMs * shares.runtime,
    split_metering_ms: guestMs * shares.metering,
    split_turns_and_commits_ms: of("cpu") - guestMs - transportMs,
    split_transport_ms: transportMs,
  };
}

/** Returns each server's figures for a request. They include what it does between its rounds, such as checkpoints. */
export async function measureProgram(
  servers: Readonly<Record<string, Server>>,
  program: Program,
  { actors, warmUps, rounds, say }: Pick<WorkerdOptions, "actors" | "warmUps" | "rounds" | "say">,
): Promise<Figures> {
  const sides = Object.entries(servers);
  const round = async (server: Server): Promise<number[]> => {
    const talks = Array.from({ length: actors }, () => talk(server, program, REQUESTS[program]));
    return (await Promise.all(talks)).flat();
  };
  say(`${program}: warming up`);
  for (let i = 0; i < warmUps; i++) for (const [, server] of sides) await round(server);
  const before = await Promise.all(sides.map(([, server]) => server.totals()));
  const lateMs = sides.map((): number[][] => []);
  for (let i = 1; i <= rounds; i++) {
    say(`${program}: round ${i} of ${rounds}`);
    for (const [k, [, server]] of sides.entries()) lateMs[k]!.push(await round(server));
  }
  const requests = rounds * actors * REQUESTS[program];
  const figures: Figures = {};
  for (const [k, [side, server]] of sides.entries()) {
    for (const [name, total] of Object.entries(await server.totals()))
      figures[`${side}_${name}`] = (total - before[k]![name]!) / requests;
    if (program !== "stream") continue;
    for (const [name, share] of Object.entries({ p50: 0.5, p99: 0.99, max: 1 }))
      figures[`${side}_late_${name}_ms`] = percentile(lateMs[k]!.flat(), share);
  }
  return figures;
}

/** Sends requests to a new actor, one after the other. Returns the time that each streamed word took from the model to here. */
async function talk(server: Server, program: Program, requests: number): Promise<number[]> {
  const actor = randomUUID();
  const url = `${server.url}${actor}/${program}`;
  const lateMs: number[] = [];
  for (let count = 1; count <= requests; count++) {
    const question = `${QUESTION} (${actor} ${count})`;
    const response = await fetch(url, { method: "POST", body: question });
    let text = "";
    for await (const chunk of response.body as AsyncIterable<Uint8Array>) {
      text += Buffer.from(chunk).toString();
      const words = server.sentWords.get(question) ?? [];
      while (words[0] !== undefined && words[0].length <= text.length)
        lateMs.push(performance.now() - words.shift()!.atMs);
    }
    if (text !== (program === "counter" ? String(count) : answerTo(count, SENTENCES)))
      throw new Error(`request ${count} to ${url} has got a wrong answer: ${text.slice(0, 200)}`);
  }
  return lateMs;
}
