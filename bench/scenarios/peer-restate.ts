/**
 * Compares Caxton and Restate with the same durable counters and the same HTTP client. The two servers run one after
 * the other, on all cores. Counters send messages to each other, and clients ask them. At the end, every count is
 * checked. Caxton is also asked through its client library, which batches the asks.
 */
import { join } from "node:path";
import { withCaxtonCounters } from "../harness/caxton-counters.ts";
import { CounterRing } from "../harness/counter-ring.ts";
import type { CounterServer } from "../harness/counter-server.ts";
import { HttpConnection } from "../harness/http-connection.ts";
import { atOnce, type Call } from "../harness/latency.ts";
import { percentile } from "../harness/percentile.ts";
import type { Report } from "../harness/report.ts";
import { withRestateCounters } from "../harness/restate-counters.ts";
import { peerPackages, PEERS } from "../harness/peer-packages.ts";
import type { PeerOptions, ScenarioOptions } from "./options.ts";

/** Numbers of concurrent asks. Each number gets its own measurement. */
const ASKS = [1, 64, 256] as const;
/** The same through a library that batches. Each of these asks has a counter of its own. */
const BATCHED_ASKS = [1000, 4000] as const;
const COUNTERS_PER_LANE = 16;
/** Duration of the warm-up as a share of the measurement. */
const WARM_UP_SHARE = 0.5;

/** Numbers of concurrent chains of messages between counters. Each number gets its own measurement. */
const IN_FLIGHT = [64, 1000, 4000] as const;
/**
 * Minimum duration of a valid run, as a share of the requested time. The duration of a shorter run determines the
 * length of the next run.
 */
const ENOUGH_SHARE = 0.7;
const GROWTH_MAX = 16;

const CONNECTIONS = 64;

export interface CounterFigures {
  readonly figures: Readonly<Record<string, number>>;
  readonly configuration: string;
}

export async function peerRestate(options: PeerOptions): Promise<Omit<Report, "scenario">> {
  const { directory, cache, say } = options;
  const packages = await peerPackages("restate", cache, say);
  say("Caxton");
  const caxton = await withCaxtonCounters(join(directory, "caxton"), (server) =>
    measureCounters(server, options),
  );
  say("Restate");
  const restate = await withRestateCounters(join(directory, "restate"), packages, (server) =>
    measureCounters(server, options),
  );
  const figures = { ...named("caxton", caxton.figures), ...named("restate", restate.figures) };
  const ratio = (name: string): number => caxton.figures[name]! / restate.figures[name]!;
  return {
    figures,
    ratios: {
      sends_of_restate: ratio("sends_per_second_best"),
      asks_of_restate: ratio("asks_per_second_best"),
      batched_asks_of_restate:
        caxton.figures["batched_asks_per_second_best"]! / restate.figures["asks_per_second_best"]!,
      ask_p50_to_restate_at_1: ratio("ask_p50_ms_at_1"),
      ask_p50_to_restate_at_64: ratio("ask_p50_ms_at_64"),
    },
    environment: {
      server_pinned_to_one_core: "no: both have all cores",
      caxton: caxton.configuration,
      restate: restate.configuration,
      restate_version: `server ${Object.values(PEERS.restate).join(", SDK ")}`,
    },
  };
}

function named(side: string, figures: CounterFigures["figures"]): Record<string, number> {
  const entries = Object.entries(figures);
  return Object.fromEntries(entries.map(([name, value]) => [`${side}_${name}`, value]));
}

/** Measures asks and sends on a server, which is Caxton or Restate. */
export async function measureCounters(
  server: CounterServer,
  options: ScenarioOptions,
): Promise<CounterFigures> {
  const connections = await Promise.all(
    Array.from({ length: Math.max(...ASKS) }, () => HttpConnection.open(server.endpoint)),
  );
  const asks = await measureAsks(server, connections, options);
  const batched = server.addBatched && (await measureBatchedAsks(server.addBatched, options));
  const sends = await measureSends(server, connections.slice(0, CONNECTIONS), options);
  for (const connection of connections) connection.close();
  return { figures: { ...sends, ...asks, ...batched }, configuration: server.configuration };
}

async function measureAsks(
  server: CounterServer,
  connections: readonly HttpConnection[],
  { seconds, say }: ScenarioOptions,
): Promise<Record<string, number>> {
  const lanes = connections.map((connection, lane) => counting(server, connection, lane));
  return atEach(ASKS, "asks_per_second", async (concurrency) => {
    say(`${concurrency} asks at a time`);
    await atOnce(seconds * WARM_UP_SHARE, lanes.slice(0, concurrency));
    const { samplesMs, perSecond } = await atOnce(seconds, lanes.slice(0, concurrency));
    return {
      ask_p50_ms: percentile(samplesMs, 0.5),
      ask_p99_ms: percentile(samplesMs, 0.99),
      asks_per_second: perSecond,
    };
  });
}

function measureBatchedAsks(
  add: (counter: string) => Promise<number>,
  { seconds, say }: ScenarioOptions,
): Promise<Record<string, number>> {
  const lanes = Array.from({ length: Math.max(...BATCHED_ASKS) }, (_, lane): Call => {
    let expected = 0;
    return async () => {
      const count = await add(`batched-${lane}`);
      if (count !== ++expected) throw new Error(`counted ${count}, not ${expected}`);
    };
  });
  return atEach(BATCHED_ASKS, "batched_asks_per_second", async (concurrency) => {
    say(`${concurrency} batched asks at a time`);
    await atOnce(seconds * WARM_UP_SHARE, lanes.slice(0, concurrency));
    const { samplesMs, perSecond } = await atOnce(seconds, lanes.slice(0, concurrency));
    return { batched_ask_p50_ms: percentile(samplesMs, 0.5), batched_asks_per_second: perSecond };
  });
}

/** Makes one measurement for each number in `levels`. Adds the highest of the measured rates to the results. */
async function atEach(
  levels: readonly number[],
  rate: string,
  measure: (level: number) => Promise<Record<string, number>>,
): Promise<Record<string, number>> {
  const figures: Record<string, number> = {};
  for (const level of levels) {
    const measured = await measure(level);
    for (const [name, value] of Object.entries(measured)) figures[`${name}_at_${level}`] = value;
  }
  const best = Math.max(...levels.map((level) => figures[`${rate}_at_${level}`]!));
  return { ...figures, [`${rate}_best`]: best };
}

/**
 * Returns a function that asks the next of COUNTERS_PER_LANE counters at each call. Fails unless the count is one
 * higher than at the last ask to the same counter.
 */
function counting(server: CounterServer, connection: HttpConnection, lane: number): Call {
  const counters = Array.from({ length: COUNTERS_PER_LANE }, (_, i) => ({
    request: server.add(`lane-${lane}-${i}`),
    count: 0,
  }));
  let asks = 0;
  return async () => {
    const counter = counters[asks++ % COUNTERS_PER_LANE]!;
    const count = server.countIn(await connection.request(counter.request));
    if (count !== ++counter.count) throw new Error(`counted ${count}, not ${counter.count}`);
  };
}

async function measureSends(
  server: CounterServer,
  connections: readonly HttpConnection[],
  { seconds, say }: ScenarioOptions,
): Promise<Record<string, number>> {
  const ring = new CounterRing(server, connections);
  const figures = await atEach(IN_FLIGHT, "sends_per_second", async (inFlight) => {
    say(`${inFlight} sends in flight`);
    return { sends_per_second: await sendsPerSecond(ring, inFlight, seconds) };
  });
  say("reading every count");
  return { ...figures, verified_sends: await ring.verify() };
}

/**
 * Sends chains of messages between counters and returns the messages per second. Repeats this with longer chains until
 * one run takes long enough. The shorter runs are the warm-up.
 */
async function sendsPerSecond(
  ring: CounterRing,
  inFlight: number,
  seconds: number,
): Promise<number> {
  for (let visits = 1; ;) {
    const start = performance.now();
    await ring.run(inFlight, visits);
    const elapsed = (performance.now() - start) / 1000;
    if (elapsed >= seconds * ENOUGH_SHARE) return (inFlight * visits) / elapsed;
    visits = Math.ceil(visits * Math.min(GROWTH_MAX, seconds / elapsed));
  }
}
