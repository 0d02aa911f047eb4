/**
 * Measures chats that use the SDKs of models: on this release, on an earlier one, and in plain Node.js or CPython. All get the
 * same messages in the same order, and each answer shows that the conversation is complete.
 */
import { execFile } from "node:child_process";
import { rmSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";
import { launcherOf } from "../../test/upgrade/versions.ts";
import { answerTo, type Chat, QUESTION, withModel, writeChat } from "../harness/chat-agents.ts";
import { NODE, withProgram } from "../harness/child.ts";
import { inTurn } from "../harness/latency.ts";
import { percentile } from "../harness/percentile.ts";
import { cpuSecondsOf, ownMemoryMbOf } from "../harness/process-stat.ts";
import type { Report } from "../harness/report.ts";
import { LAUNCHER, ServerProcess } from "../harness/server-process.ts";
import { settledMb } from "../harness/settle.ts";
import { Wire } from "../harness/wire.ts";
import type { ScenarioOptions } from "./options.ts";

export interface RealAgentsOptions extends ScenarioOptions {
  readonly agents: readonly Chat[];
  readonly actors: number;
  /** Number of measured messages to each actor. */
  readonly messages: number;
  /** Time for which a server is left idle before its memory or its wakes are measured. It collects its garbage in two steps, many seconds apart. */
  readonly idleSeconds: number;
  /** Commit to compare with. Empty for none. */
  readonly before: string;
}

/** A process that holds conversations. */
interface Host {
  readonly pid: number;
  ask(actor: number): Promise<string>;
  /** Missing if all conversations are always in memory. */
  isLive?(actor: number): Promise<boolean>;
}

type Figures = Record<string, number>;

const run = promisify(execFile);
const PLAIN = join(import.meta.dirname, "../plain-chat");
/** Messages to each actor before its memory is read. */
const FIRST_MESSAGES = 2;
/** Share of the actors that may stay in memory while waking is measured. */
const LIVE_SHARE = 0.1;
/** Measured messages that count as the beginning of a conversation. Later ones carry more history, and take longer. */
const EARLY_MESSAGES = 3;
/** Time between an answer and the next question. Without it, a server would never be idle, which real ones mostly are. */
const PAUSE_MS = 15;
const COMPARED = [
  "cpu_ms_per_message",
  "early_cpu_ms_per_message",
  "kb_per_actor",
  "wake_cpu_ms_per_message",
  "wake_p99_ms",
];

export async function realAgents(
  options: RealAgentsOptions,
): Promise<Pick<Report, "figures" | "ratios">> {
  const { agents, say } = options;
  const earlier = options.before === "" ? undefined : launcherOf(options.before);
  if (earlier !== undefined && agents.includes("python")) {
    say(`providing the Python interpreter of ${options.before}`);
    await run("sh", [join(earlier, "../../scripts/cached-python.sh")]);
  }
  const figures: Figures = {};
  const ratios: Figures = {};
  await withModel(async (modelUrl) => {
    for (const chat of agents) {
      const folder = join(options.directory, chat);
      writeChat(chat, folder, modelUrl);
      const measure = async (name: string, work: () => Promise<Figures>): Promise<Figures> => {
        say(name);
        const measured = await work();
        for (const [figure, value] of Object.entries(measured))
          figures[`${name}_${figure}`] = value;
        return measured;
      };
      const now = await measure(chat, () => inCaxton(LAUNCHER, folder, options));
      const plain = await measure(`${chat}_plain`, () => inPlainProcess(chat, folder, options));
      ratios[`${chat}_cpu_to_plain`] = now["cpu_ms_per_message"]! / plain["cpu_ms_per_message"]!;
      if (earlier === undefined) continue;
      const before = await measure(`${chat}_before`, () => inCaxton(earlier, folder, options));
      for (const name of COMPARED) ratios[`${chat}_${name}_of_before`] = now[name]! / before[name]!;
    }
  });
  return { figures, ratios };
}

function inPlainProcess(chat: Chat, folder: string, options: RealAgentsOptions): Promise<Figures> {
  const program =
    chat === "python"
      ? ["python3", "-B", join(PLAIN, "main.py")]
      : [...NODE, join(PLAIN, "main.ts")];
  return withProgram([...program, folder], (child) =>
    measureLive(
      { pid: child.pid, ask: (actor) => child.ask(`${actor} ${QUESTION}`) },
      { ...options, idleSeconds: 0 },
    ),
  );
}

async function inCaxton(
  launcher: string,
  folder: string,
  options: RealAgentsOptions,
): Promise<Figures> {
  const withServer = async <T>(
    settings: string[],
    work: (host: Host) => Promise<T>,
  ): Promise<T> => {
    const directory = join(options.directory, "data");
    const all = ["workers.count=1", "egress.allowedAddresses=127.0.0.1", ...settings];
    const server = await ServerProcess.start(directory, all, 1, launcher);
    const wire = new Wire(server.endpoint);
    const address = (actor: number): string => `default/chat/a${actor}`;
    try {
      // Each release bundles the packages with its own command line.
      await run(launcher, ["--endpoint", server.endpoint, "agent", "deploy", folder]);
      return await work({
        pid: server.pid,
        ask: async (actor) =>
          Buffer.from(await wire.ask(address(actor), Buffer.from(QUESTION))).toString(),
        isLive: async (actor) => (await wire.actor(address(actor))).memoryBytes > 0,
      });
    } finally {
      wire.close();
      await server.kill();
      rmSync(directory, { recursive: true });
    }
  };
  const noCheckpoints = ["snapshots.intervalMs=86400000", "snapshots.idleMs=86400000"];
  const live = await withServer(noCheckpoints, (host) => measureLive(host, options));
  const fewLive = [`limits.liveActorsMax=${Math.ceil(options.actors * LIVE_SHARE)}`];
  const woken = await withServer(fewLive, async (host) => {
    await beginChats(host, 0, options.actors);
    // Its latencies are compared with those of the first server, which was idle too.
    await sleep(options.idleSeconds * 1000);
    return measureMessages(host, options, "passivated");
  });
  return {
    ...live,
    wake_cpu_ms_per_message: woken.cpu_ms_per_message,
    wake_p50_ms: woken.p50_ms,
    wake_p99_ms: woken.p99_ms,
    wake_more_p50_ms: woken.p50_ms - live.p50_ms,
    wake_more_p99_ms: woken.p99_ms - live.p99_ms,
    verified_wakes: woken.verified_messages,
  };
}

async function measureLive(host: Host, options: RealAgentsOptions) {
  const { actors } = options;
  const half = Math.floor(actors / 2);
  const memoryMb = async (): Promise<number> => {
    await sleep(options.idleSeconds * 1000);
    return settledMb(() => ownMemoryMbOf(host.pid));
  };
  // The first half also pays for compiled code and grown heaps. The second half adds only actors.
  await beginChats(host, 0, half);
  const halfMb = await memoryMb();
  await beginChats(host, half, actors);
  const allMb = await memoryMb();
  const messages = await measureMessages(host, options, "live");
  if (messages.verified_messages < actors * options.messages)
    throw new Error("actors have left memory");
  return {
    ...messages,
    kb_per_actor: ((allMb - halfMb) * 1024) / (actors - half),
    process_mb: allMb,
  };
}

async function beginChats(host: Host, first: number, end: number): Promise<void> {
  for (let question = 1; question <= FIRST_MESSAGES; question++) {
    for (let actor = first; actor < end; actor++) await askChecked(host, actor, question);
  }
}

/** Asks one actor after the other. Times only those that are in the given state. */
async function measureMessages(
  host: Host,
  { actors, messages }: RealAgentsOptions,
  state: "live" | "passivated",
) {
  const samplesMs: number[] = [];
  const cpuBefore = cpuSecondsOf(host.pid);
  const cpuMsOf = (rounds: number): number =>
    ((cpuSecondsOf(host.pid) - cpuBefore) * 1000) / (actors * rounds);
  let earlyMs = NaN;
  for (let message = 1; message <= messages; message++) {
    for (let actor = 0; actor < actors; actor++) {
      await sleep(PAUSE_MS);
      const isLive = (await host.isLive?.(actor)) ?? true;
      const [ms] = await inTurn(1, () => askChecked(host, actor, FIRST_MESSAGES + message));
      if (isLive === (state === "live")) samplesMs.push(ms!);
    }
    if (message <= EARLY_MESSAGES) earlyMs = cpuMsOf(message);
  }
  return {
    cpu_ms_per_message: cpuMsOf(messages),
    early_cpu_ms_per_message: earlyMs,
    p50_ms: percentile(samplesMs, 0.5),
    p99_ms: percentile(samplesMs, 0.99),
    verified_messages: samplesMs.length,
  };
}

async function askChecked(host: Host, actor: number, question: number): Promise<void> {
  const answer = await host.ask(actor);
  if (answer !== answerTo(question))
    throw new Error(`actor ${actor} answered question ${question} with "${answer}"`);
}
