/**
 * The ring: actors of one agent that pass messages on to random actors. The number of messages in flight is constant
 * until the end of the measurement. After the end, each actor keeps the messages that it gets.
 */
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { compiledModule } from "./assemblyscript.ts";
import { percentileOfCounts } from "./histogram.ts";
import { eachConcurrently, type Wire } from "./wire.ts";

const AGENTS = join(import.meta.dirname, "../agents");
const CONTENT_BYTES = 256;
/** Maximum number of ring messages that one request starts. So a few requests are enough to start all messages. */
const FAN_OUT_MAX = 1000;
const SENDS_MAX = 0xffffffff;
const CONCURRENT_ASKS = 64;
/**
 * Number of buckets with a width of 1 ms in the agents' histogram. The other buckets have a width of COARSE_MS. The
 * agents in bench/agents use the same numbers.
 */
const FINE_BUCKETS = 512;
const COARSE_MS = 16;

export type AgentLanguage = "c" | "assemblyscript";
export type Durability = "durable" | "ephemeral";

/** Name of the agent, unless a scenario has several rings. */
const AGENT = "bench";

export interface RingOptions {
  readonly actors: number;
  readonly inFlight: number;
  /** Start and end of the measurement, in ms since 1970. */
  readonly fromMs: number;
  readonly stopMs: number;
}

/** Sums of the numbers that the actors have recorded in memory. */
export interface RingCounts {
  readonly total: number;
  /**
   * Number of messages that the actors kept after the end, and the total number of turns that handled these messages.
   */
  readonly kept: number;
  readonly keptTurns: number;
  /** Histogram of the time between sending and handling, for the messages in `measured`. */
  readonly hops: readonly number[];
  /** Number of messages that were handled between fromMs and stopMs. */
  readonly measured: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
}

export function ringAddress(actor: number, agent = AGENT): string {
  return `default/${agent}/${actor}`;
}

export async function deployRing(
  wire: Wire,
  language: AgentLanguage,
  durability: Durability,
  agent = AGENT,
): Promise<void> {
  await wire.deploy(ringManifest(durability, agent), {
    $case: "module",
    value: await ringModule(language),
  });
}

export function ringManifest(durability: Durability, agent = AGENT): string {
  const manifest = { apiVersion: "caxton/v1", kind: "Agent", metadata: { name: agent } };
  return JSON.stringify({ ...manifest, spec: { durability } });
}

export async function ringModule(language: AgentLanguage): Promise<Uint8Array> {
  if (language === "c") return readFile(join(AGENTS, "forward-c/agent.wasm"));
  return compiledModule(await readFile(join(AGENTS, "forward/assembly/index.ts"), "utf8"));
}

/** Sends the messages that start the ring. */
export async function startRing(wire: Wire, options: RingOptions, agent = AGENT): Promise<void> {
  const { actors, inFlight, fromMs, stopMs } = options;
  const fanOut = Math.min(FAN_OUT_MAX, inFlight);
  const starts = Math.ceil(inFlight / fanOut);
  await eachConcurrently(starts, CONCURRENT_ASKS, async (i) => {
    const copies = Math.min(fanOut, inFlight - i * fanOut);
    const content = ringMessage({ actors, fromMs, stopMs, copies, sendsLeft: SENDS_MAX });
    await wire.send(ringAddress(i % actors, agent), content);
  });
}

/** Returns the content of a message that becomes `copies` messages, each of which is sent up to `sendsLeft` times. */
export function ringMessage(
  fields: Omit<RingOptions, "inFlight"> & { readonly copies: number; readonly sendsLeft: number },
): Buffer {
  const content = Buffer.alloc(CONTENT_BYTES, 7);
  [Date.now(), fields.fromMs, fields.stopMs].forEach((ms, at) => content.writeDoubleLE(ms, at * 8));
  content.writeUInt32LE(fields.actors, 24);
  content.writeUInt32LE(fields.copies, 28);
  content.writeBigUInt64LE(0n, 32);
  content.writeUInt32LE(fields.sendsLeft, 40);
  return content;
}

export async function askRing(wire: Wire, actors: number, agent = AGENT): Promise<RingCounts> {
  const counts = { total: 0, kept: 0, keptTurns: 0 };
  const buckets: number[] = [];
  await eachConcurrently(actors, CONCURRENT_ASKS, async (actor) => {
    const reply = await wire.ask(ringAddress(actor, agent), new Uint8Array(0), "query-ref");
    const told = JSON.parse(Buffer.from(reply).toString()) as Told;
    counts.total += told.count;
    counts.kept += told.kept;
    counts.keptTurns += told.keptTurns;
    told.hops.forEach((messages, bucket) => {
      buckets[bucket] = (buckets[bucket] ?? 0) + messages;
    });
  });
  return { ...counts, hops: buckets, ...latencyOf(buckets) };
}

/** Evaluates a histogram of the time between sending and handling. */
export function latencyOf(
  buckets: readonly number[],
): Pick<RingCounts, "measured" | "p50Ms" | "p99Ms"> {
  return {
    measured: buckets.reduce((a, b) => a + b, 0),
    p50Ms: percentileOfCounts(buckets, 0.5, bucketEndMs),
    p99Ms: percentileOfCounts(buckets, 0.99, bucketEndMs),
  };
}

interface Told {
  readonly count: number;
  readonly kept: number;
  readonly keptTurns: number;
  readonly hops: readonly number[];
}

/**
 * Fails if messages or turns were lost or duplicated. The actors must have kept as many messages as were in flight. The
 * number of messages that the actors counted must be equal to the number of turns that handled the kept messages.
 */
export function verifyRing(ring: RingCounts, inFlight: number): void {
  const { total, kept, keptTurns } = ring;
  if (kept !== inFlight) {
    throw new Error(`${kept} messages came to their end, ${inFlight} were in flight`);
  }
  if (total !== keptTurns) {
    throw new Error(`the actors counted ${total} messages, these carry ${keptTurns} turns`);
  }
}

/** Returns the upper end of the bucket, so that a reported percentile is never too low. */
function bucketEndMs(bucket: number): number {
  if (bucket < FINE_BUCKETS) return bucket + 1;
  return FINE_BUCKETS + (bucket - FINE_BUCKETS + 1) * COARSE_MS;
}
