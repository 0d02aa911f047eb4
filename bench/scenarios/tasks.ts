/**
 * Compares tasks with the queues of DBOS on PostgreSQL. Callers submit a small job and wait for its durable result, and check it. The
 * two systems run one after the other, on all cores. Caxton is also measured while many tasks wait in another queue,
 * in short rounds that alternate with a node without them, so that a change of the machine's speed affects both.
 */
import { join } from "node:path";
import { freePorts } from "../harness/loopback.ts";
import { withChild } from "../harness/child.ts";
import { atOnce, type Call, figuresOf, type LoadFigures } from "../harness/latency.ts";
import { peerPackages, PEERS } from "../harness/peer-packages.ts";
import { median } from "../harness/percentile.ts";
import { allCores } from "../harness/pinning.ts";
import { Postgres } from "../harness/postgres.ts";
import type { Report } from "../harness/report.ts";
import { type RunningNode, withNode } from "../harness/running-node.ts";
import { shuffled } from "../harness/shuffle.ts";
import { countReaches } from "../harness/turns.ts";
import { deployTypeScript } from "../harness/wire.ts";
import type { PeerOptions } from "./options.ts";

const BENCH = join(import.meta.dirname, "..");
/** Numbers of concurrent callers. */
const LANES = [1, 64, 512] as const;
/** DBOS's default is a second. One caller gets the shortest interval, and many get one that leaves the database time for their work. */
const POLLING_MS = { alone: 1, loaded: 10 };
const WARM_UP_SHARE = 0.5;
const SENDS_AT_ONCE = 500;
/** Rounds that share the time of one measurement beside the backlog. */
const ROUNDS = 9;

export interface TasksOptions extends PeerOptions {
  readonly waiting: number;
  readonly waitingActors: number;
}

type Measure = (lanes: number, seconds: number) => Promise<LoadFigures>;
type Figures = Record<string, number>;
type Measured = Pick<Report, "figures" | "ratios">;

export async function tasks(options: TasksOptions): Promise<Omit<Report, "scenario">> {
  const { directory, cache, say } = options;
  const packages = await peerPackages("dbos", cache, say);
  const caxton = await measureCaxton(options);
  const postgres = new Postgres(directory, (await freePorts(1))[0]!, ["shared_buffers=1GB"]);
  await postgres.start();
  const dbos = await measureDbos(packages, postgres.url, options).finally(() => postgres.kill());
  const figures = { ...caxton.figures, ...dbos };
  const ratio = (name: string): number => figures[`caxton_${name}`]! / figures[`dbos_${name}`]!;
  return {
    figures,
    ratios: {
      tasks_of_dbos: ratio("per_second_best"),
      ...Object.fromEntries(LANES.map((n) => [`p50_to_dbos_at_${n}`, ratio(`p50_ms_at_${n}`)])),
      ...caxton.ratios,
    },
    environment: {
      dbos: `SDK ${PEERS.dbos["@dbos-inc/dbos-sdk"]} on PostgreSQL ${postgres.version}`,
    },
  };
}

/** Each polling interval gets its own process and database, because an idle queue goes on polling. */
async function measureDbos(packages: string, url: string, options: TasksOptions): Promise<Figures> {
  const at = (pollingMs: number, levels: readonly number[]): Promise<Figures> =>
    withChild(
      [join(BENCH, "dbos/main.ts"), packages, `${url}_${pollingMs}`, String(pollingMs)],
      async (child) => {
        const measure: Measure = async (lanes, seconds) =>
          JSON.parse(await child.ask(`${lanes} ${seconds}`)) as LoadFigures;
        await measure(LANES.at(-1)!, options.seconds * WARM_UP_SHARE);
        return atLanes("dbos", levels, measure, options);
      },
      allCores,
    );
  // The second run overwrites `dbos_per_second_best`.
  const alone = await at(POLLING_MS.alone, LANES.slice(0, 1));
  return { ...alone, ...(await at(POLLING_MS.loaded, LANES.slice(1))) };
}

export function measureCaxton(options: TasksOptions): Promise<Measured> {
  return withNode(join(options.directory, "caxton"), [], (plain) =>
    withNode(join(options.directory, "backlog"), [], async (filled) => {
      const agent = join(BENCH, "agents/tasks-ts");
      await Promise.all([plain, filled].map(({ wire }) => deployTypeScript(wire, agent)));
      return serving(plain, "double", () =>
        serving(filled, "double", () => measureNodes(plain, filled, options)),
      );
    }),
  );
}

async function measureNodes(
  plain: RunningNode,
  filled: RunningNode,
  options: TasksOptions,
): Promise<Measured> {
  const alone = await atLanes("caxton", LANES, loadOf(plain, "double"), options);
  // The plain node has had a long load, so this one needs optimised code too.
  await loadOf(filled, "double")(LANES.at(-1)!, options.seconds);
  await fillBacklog(filled, options);
  options.say("tasks and asks, with and without the waiting tasks");
  const loads = (queue?: string): Measure[] => [loadOf(plain, queue), loadOf(filled, queue)];
  const served = await inRounds(loads("double"), LANES[1], "per_second", options);
  const asked = await inRounds(loads(), 1, "p99_ms", options);
  return {
    figures: {
      ...alone,
      before_per_second_best: served.without,
      backlog_per_second_best: served.beside,
      before_ask_p99_ms_at_1: asked.without,
      backlog_ask_p99_ms_at_1: asked.beside,
      ...(await drainBacklog(filled, options)),
    },
    ratios: { tasks_beside_backlog: served.ratio, ask_p99_beside_backlog: asked.ratio },
  };
}

/** Without a queue, the agent replies at once. */
function loadOf({ client }: RunningNode, queue?: string): Measure {
  let last = 0;
  return async (lanes, seconds) => {
    const calls = Array.from({ length: lanes }, (_, lane): Call => {
      return async () => {
        const n = ++last;
        const sum = (await client.ask(`default/tasks/${lane}`, { queue, numbers: [n] })).json();
        if (sum !== (queue === undefined ? 0 : 2 * n)) throw new Error(`a wrong result for ${n}`);
      };
    });
    return figuresOf(await atOnce(seconds, calls));
  };
}

/** Returns the medians of a figure without and beside the backlog, and the median of each round's ratio. */
async function inRounds(
  loads: readonly Measure[],
  lanes: number,
  figure: keyof LoadFigures,
  { seconds }: TasksOptions,
): Promise<Record<"without" | "beside" | "ratio", number>> {
  const samples: [number[], number[]] = [[], []];
  for (const load of loads) await load(lanes, seconds * WARM_UP_SHARE);
  for (let round = 0; round < ROUNDS; round++) {
    for (const i of shuffled(loads.length))
      samples[i]!.push((await loads[i]!(lanes, seconds / ROUNDS))[figure]);
  }
  const [without, beside] = samples;
  const ratio = median(beside.map((value, round) => value / without[round]!));
  return { without: median(without), beside: median(beside), ratio };
}

function serving<T>({ server }: RunningNode, queue: string, work: () => Promise<T>): Promise<T> {
  const args = [server.endpoint, `default/${queue}`, String(LANES.at(-1))];
  return withChild([join(BENCH, "task-program/main.ts"), ...args], work, allCores);
}

async function backlogOf({ client }: RunningNode): Promise<number> {
  const { queues } = await client.tasks.listQueues({});
  const { waiting = 0, running = 0 } = queues.find(({ name }) => name === "backlog") ?? {};
  return waiting + running;
}

async function fillBacklog(node: RunningNode, options: TasksOptions): Promise<void> {
  const { waiting, waitingActors, say } = options;
  say(`queueing ${waiting} tasks of ${waitingActors} actors`);
  // The shares add up to `waiting`, also if it is no multiple of `waitingActors`.
  const numbersOf = (actor: number): number[] =>
    Array.from({ length: Math.floor((waiting + actor) / waitingActors) }, (_, n) => n);
  for (let from = 0; from < waitingActors; from += SENDS_AT_ONCE) {
    const length = Math.min(SENDS_AT_ONCE, waitingActors - from);
    const send = (_: unknown, i: number): Promise<unknown> =>
      node.client.send(`default/tasks/waits-${from + i}`, {
        queue: "backlog",
        numbers: numbersOf(from + i),
      });
    await Promise.all(Array.from({ length }, send));
  }
  await countReaches(() => backlogOf(node), waiting, "tasks wait");
}

async function drainBacklog(node: RunningNode, { waiting, say }: TasksOptions): Promise<Figures> {
  say("running the waiting tasks");
  return serving(node, "backlog", async () => {
    const startMs = performance.now();
    await countReaches(async () => waiting - (await backlogOf(node)), waiting, "tasks have run");
    return { drained_per_second: waiting / ((performance.now() - startMs) / 1000) };
  });
}

async function atLanes(
  name: string,
  levels: readonly number[],
  measure: Measure,
  { seconds, say }: TasksOptions,
): Promise<Figures> {
  const figures: Figures = { [`${name}_per_second_best`]: 0 };
  // A single caller would take minutes to make the compilers optimise the code.
  await measure(levels.at(-1)!, seconds * WARM_UP_SHARE);
  for (const lanes of levels) {
    say(`${name}: ${lanes} at a time`);
    await measure(lanes, seconds * WARM_UP_SHARE);
    const measured = await measure(lanes, seconds);
    for (const [key, value] of Object.entries(measured))
      figures[`${name}_${key}_at_${lanes}`] = value;
    const best = `${name}_per_second_best`;
    figures[best] = Math.max(figures[best]!, measured.per_second);
  }
  return figures;
}
