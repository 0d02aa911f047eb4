/**
 * Measures upgrades of actors in TypeScript that have no hooks: the time for one actor by the size of its variables, and
 * what clients notice while many actors are upgraded. Every reply is checked for the version, the count and the history.
 */
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { median, percentile } from "../harness/percentile.ts";
import type { Report } from "../harness/report.ts";
import { ServerProcess } from "../harness/server-process.ts";
import { eachConcurrently, Wire } from "../harness/wire.ts";
import type { UpgradeOptions } from "./options.ts";

const AGENT = join(import.meta.dirname, "../agents/chat-ts");
const CONCURRENT_ASKS = 64;
/** Number of actors of each size that are upgraded in a round. */
const TIMED_ACTORS = 4;
/** Size of the history of each of the many actors. */
const LOADED_KB = 2;

/** Size by which one message may grow a history, within its fuel. */
const FILLED_KB = 1000;

/** With several thousand live actors in TypeScript, V8 collects garbage most of the time. */
const LIVE_ACTORS_MAX = 1000;

/** A reply of the agent. */
interface Chat {
  readonly version: number;
  readonly count: number;
  readonly messages: number;
  /** Checksum of the whole history. Only the answers to `fill` and `check` have it. */
  readonly checksum?: number;
}

export async function upgrade(
  options: UpgradeOptions,
): Promise<Pick<Report, "figures" | "ratios">> {
  const figures: Record<string, number> = {};
  for (const kb of options.sizes) {
    options.say(`actors with ${kb} KB of variables`);
    const times = await onServer(options, `kb-${kb}`, (wire) => timeUpgrades(wire, kb, options));
    figures[`upgrade_p50_ms_at_${kb}_kb`] = median(times);
    figures[`upgrade_max_ms_at_${kb}_kb`] = Math.max(...times);
  }
  const perKb = (kb: number): number => figures[`upgrade_p50_ms_at_${kb}_kb`]! / kb;
  const ratios = {
    per_kb_largest_to_smallest:
      perKb(Math.max(...options.sizes)) / perKb(Math.min(...options.sizes)),
  };
  options.say(`${options.actors} actors under load`);
  const loaded = await onServer(options, "load", (wire) => upgradeUnderLoad(wire, options.actors));
  return { figures: { ...figures, ...loaded }, ratios };
}

async function onServer<T>(
  { directory }: UpgradeOptions,
  name: string,
  measure: (wire: Wire) => Promise<T>,
): Promise<T> {
  const settings = ["workers.count=1", `limits.liveActorsMax=${LIVE_ACTORS_MAX}`];
  const server = await ServerProcess.start(join(directory, name), settings);
  const wire = new Wire(server.endpoint);
  try {
    await deploy(wire, 0);
    return await measure(wire);
  } finally {
    wire.close();
    await server.kill();
  }
}

async function deploy(wire: Wire, version: number): Promise<void> {
  const source = await readFile(join(AGENT, "index.ts"), "utf8");
  const files = { "index.ts": source.replace("VERSION = 0", `VERSION = ${version}`) };
  const manifest = await readFile(join(AGENT, "agent.yaml"), "utf8");
  await wire.deploy(manifest, { $case: "bundle", value: { language: "typescript", files } });
}

async function ask(wire: Wire, actor: number, text: string): Promise<Chat> {
  const reply = await wire.ask(`default/chat/${actor}`, Buffer.from(text));
  return JSON.parse(Buffer.from(reply).toString()) as Chat;
}

function verify(actor: number, found: Chat, expected: Partial<Chat>): void {
  if (Object.entries(expected).every(([key, value]) => found[key as keyof Chat] === value)) return;
  throw new Error(`actor ${actor} has ${JSON.stringify(found)}, not ${JSON.stringify(expected)}`);
}

/** Returns the times of upgrades: the first ask after a deployment, minus the ask after it. The first round is warm-up. */
async function timeUpgrades(wire: Wire, kb: number, { rounds }: UpgradeOptions): Promise<number[]> {
  const filled: Chat[] = [];
  for (let actor = 0; actor < TIMED_ACTORS; actor++) {
    for (let left = kb; left > 0; left -= FILLED_KB) {
      filled[actor] = await ask(wire, actor, `fill ${Math.min(left, FILLED_KB)}`);
    }
  }
  const times: number[] = [];
  for (let version = 1; version <= rounds + 1; version++) {
    await deploy(wire, version);
    for (const [actor, before] of filled.entries()) {
      const start = performance.now();
      const first = await ask(wire, actor, "count");
      const middle = performance.now();
      await ask(wire, actor, "count");
      if (version > 1) times.push(middle - start - (performance.now() - middle));
      verify(actor, first, { version });
      verify(actor, await ask(wire, actor, "check"), { ...before, version, count: 2 * version });
    }
  }
  return times;
}

/** Asks all actors in turn, without a pause, until each has answered from the new version. Nothing is repeated. */
async function upgradeUnderLoad(wire: Wire, actors: number): Promise<Record<string, number>> {
  const expected: Chat[] = [];
  await eachConcurrently(actors, CONCURRENT_ASKS, async (actor) => {
    expected[actor] = await ask(wire, actor, `fill ${LOADED_KB}`);
  });
  const counts = expected.map(() => 0);
  const upgraded = new Set<number>();
  const failures: unknown[] = [];
  const askAll = async (times: number[]): Promise<void> => {
    await eachConcurrently(actors, CONCURRENT_ASKS, async (actor) => {
      const start = performance.now();
      const reply = await ask(wire, actor, "count").catch((error: unknown) => {
        failures.push(error);
      });
      times.push(performance.now() - start);
      if (reply === undefined) return;
      verify(actor, reply, { count: ++counts[actor]! });
      if (reply.version === 1) upgraded.add(actor);
      else if (upgraded.has(actor)) verify(actor, reply, { version: 1 });
    });
  };
  const [before, during]: [number[], number[]] = [[], []];
  await askAll(before);
  const start = performance.now();
  let deployMs: number | undefined;
  const deploying = deploy(wire, 1).then(() => (deployMs = performance.now() - start));
  const asking = async (): Promise<void> => {
    // A round that begins after the deployment reaches only the new version.
    for (let isLast = false; !isLast && upgraded.size < actors;) {
      isLast = deployMs !== undefined;
      await askAll(during);
    }
  };
  await Promise.all([deploying, asking()]);
  const seconds = (performance.now() - start) / 1000;
  if (failures.length > 0) {
    throw new Error(`${failures.length} asks failed, the first with ${String(failures[0])}`);
  }
  await eachConcurrently(actors, CONCURRENT_ASKS, async (actor) => {
    const now = { ...expected[actor]!, version: 1, count: counts[actor]! };
    verify(actor, await ask(wire, actor, "check"), now);
  });
  return {
    deploy_ms: deployMs!,
    all_upgraded_seconds: seconds,
    ask_p50_ms_before: median(before),
    ask_p99_ms_before: percentile(before, 0.99),
    ask_p50_ms_during: median(during),
    ask_p99_ms_during: percentile(during, 0.99),
    ask_max_ms_during: percentile(during, 1),
    asks_during: during.length,
    client_errors: failures.length,
    verified_actors: upgraded.size,
  };
}
