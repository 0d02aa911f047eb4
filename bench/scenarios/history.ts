/** Measures how long a look into the past takes, and what a search of all actors does to other agents. */
import { join } from "node:path";
import { setTimeout as wait } from "node:timers/promises";
import { type CaxtonClient, connect } from "../../sdk/client-ts/index.ts";
import { count, counterAddress, deployCounter } from "../harness/counter.ts";
import { inTurn } from "../harness/latency.ts";
import { median, percentile } from "../harness/percentile.ts";
import type { Report } from "../harness/report.ts";
import { ServerProcess } from "../harness/server-process.ts";
import { shuffled } from "../harness/shuffle.ts";
import { deployTypeScript, eachConcurrently, Wire } from "../harness/wire.ts";
import type { ScenarioOptions } from "./options.ts";

const ECHO = join(import.meta.dirname, "../agents/echo-ts");
const CORES = 2;
/** Few, so that the turns are in many frames, as those of a real conversation are. */
const FILLING_ASKS = 4;
const CONCURRENT_ASKS = 64;
const POINTS = 20;
/** One actor in this many is found. */
const FOUND_EVERY = 10;
const ASKS_PER_ROUND = 50;
const CHECKPOINT_MS = 1000;
const NOTHING = new Uint8Array(0);

export interface HistoryOptions extends ScenarioOptions {
  readonly turns: number;
  readonly actors: number;
}

interface Node {
  readonly wire: Wire;
  readonly client: CaxtonClient;
}

type Figures = Record<string, number>;

export async function history(
  options: HistoryOptions,
): Promise<Pick<Report, "figures" | "ratios">> {
  const [long, many] = [join(options.directory, "long"), join(options.directory, "many")];
  const looks = await onServer(long, [], (node) => lookAtTurns(node, options));
  const short = [`snapshots.intervalMs=${CHECKPOINT_MS}`, "limits.liveActorsMax=1000"];
  await onServer(many, short, (node) => createActors(node, options));
  // After a start, no actor is in memory.
  const search = await onServer(many, [], (node) => searchActors(node, options));
  const ratio = search["ask_p99_ms_during_find"]! / search["ask_p99_ms_alone"]!;
  return { figures: { ...looks, ...search }, ratios: { ask_p99_during_find_of_alone: ratio } };
}

async function onServer<T>(
  directory: string,
  settings: readonly string[],
  work: (node: Node) => Promise<T>,
): Promise<T> {
  const server = await ServerProcess.start(directory, settings, CORES);
  const node = { wire: new Wire(server.endpoint), client: connect({ endpoint: server.endpoint }) };
  try {
    return await work(node);
  } finally {
    node.wire.close();
    node.client.close();
    await server.kill();
  }
}

async function lookAtTurns({ wire, client }: Node, options: HistoryOptions): Promise<Figures> {
  const { turns, say } = options;
  const address = counterAddress(0);
  say(`an actor with ${turns} turns`);
  await deployCounter(wire, "js");
  await eachConcurrently(turns, FILLING_ASKS, async () => {
    await wire.ask(address, NOTHING);
  });
  const times: number[] = [];
  // Evenly spread up to the last turn before the first checkpoint, which is the slowest.
  for (const point of [0, ...shuffled(POINTS)]) {
    const turn = Math.floor(((point + 1) * turns) / POINTS) - 1;
    const start = performance.now();
    const at = { point: { $case: "turn", value: turn } } as const;
    const { variables } = await client.history.getPastActor({ address, at });
    times.push(performance.now() - start);
    const found = variables.find(({ name }) => name === "count")?.value?.json;
    if (found !== String(turn)) throw new Error(`count is ${found} after turn ${turn}`);
  }
  const [first, ...others] = times;
  return {
    variables_first_ms: first!,
    variables_p50_ms: median(others),
    variables_max_ms: Math.max(...others),
  };
}

async function createActors({ wire }: Node, { actors, say }: HistoryOptions): Promise<void> {
  say(`${actors} actors`);
  await deployCounter(wire, "js");
  await deployTypeScript(wire, ECHO);
  await eachConcurrently(actors, CONCURRENT_ASKS, async (actor) => {
    await count(wire, actor, 1);
    if (actor % FOUND_EVERY === 0) await count(wire, actor, 2);
  });
  // Lets each partition write the images of its actors.
  await wait(5 * CHECKPOINT_MS);
}

async function searchActors({ wire, client }: Node, options: HistoryOptions): Promise<Figures> {
  const { actors, seconds, say } = options;
  const ask = async (): Promise<void> => {
    await wire.ask("default/echo/one", NOTHING);
  };
  const asksUntil = async (isOver: () => boolean): Promise<number[]> => {
    const times: number[] = [];
    while (!isOver()) times.push(...(await inTurn(ASKS_PER_ROUND, ask)));
    return times;
  };
  const asksFor = (ms: number): Promise<number[]> => {
    const end = performance.now() + ms;
    return asksUntil(() => performance.now() > end);
  };
  say("asks alone, during a search, and alone again");
  await asksFor(seconds * 500);
  const before = await asksFor(seconds * 500);
  const start = performance.now();
  let tookMs: number | undefined;
  let found = 0;
  const search = async (): Promise<void> => {
    const request = { namespace: "default", agent: "counter", where: "count === 2" };
    try {
      for await (const { actor } of client.history.findActors(request)) if (actor) found++;
    } finally {
      tookMs = performance.now() - start;
    }
  };
  const [during] = await Promise.all([asksUntil(() => tookMs !== undefined), search()]);
  const alone = [...before, ...(await asksFor(seconds * 500))];
  if (found !== Math.ceil(actors / FOUND_EVERY)) throw new Error(`${found} actors were found`);
  return {
    find_seconds: tookMs! / 1000,
    ask_p50_ms_alone: median(alone),
    ask_p99_ms_alone: percentile(alone, 0.99),
    ask_p50_ms_during_find: median(during),
    ask_p99_ms_during_find: percentile(during, 0.99),
  };
}
