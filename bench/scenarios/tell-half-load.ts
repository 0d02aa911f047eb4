/**
 * Measures the latency of durable messages between actors at half of the server's capacity. The load is an open loop: chains
 * of messages start on schedule, however long the earlier ones take. The capacity is measured first, on the same server.
 */
import { openLoop } from "../harness/open-loop.ts";
import type { Report } from "../harness/report.ts";
import { askRing, latencyOf, ringAddress, ringMessage, verifyRing } from "../harness/ring.ts";
import { turnsAtRest } from "../harness/turns.ts";
import type { OneRingOptions } from "./options.ts";
import { type RunningRing, waitUntil, withRing } from "./ring-run.ts";

const LOAD_SHARE = 0.5;
/** Each request of the client starts this many chains. So the client's requests cost the server little time. */
const CHAINS = 20;
const CHAIN_SENDS = 50;
const TURNS_PER_REQUEST = 1 + CHAINS * CHAIN_SENDS;
const WARM_UP_MS = 1000;

export async function tellHalfLoad(
  options: OneRingOptions,
): Promise<Pick<Report, "figures" | "ratios">> {
  const { actors, say } = options;
  say("what the server can do");
  const figures = await withRing({ durability: "durable", actors, cores: 1 }, options, (ring) =>
    measure(ring, options),
  );
  return { figures, ratios: {} };
}

async function measure(
  { wire, actors, ...full }: RunningRing,
  { inFlight, say, seconds }: OneRingOptions,
): Promise<Record<string, number>> {
  await waitUntil(full.stopMs);
  await turnsAtRest(wire);
  const before = await askRing(wire, actors);
  const capacity = before.measured / ((full.stopMs - full.fromMs) / 1000);
  say(`${Math.round(capacity * LOAD_SHARE)} messages a second`);
  const fromMs = Date.now() + WARM_UP_MS;
  const chains = { actors, fromMs, stopMs: Infinity, copies: CHAINS, sendsLeft: CHAIN_SENDS };
  let requests = 0;
  await openLoop({
    perSecond: (capacity * LOAD_SHARE) / TURNS_PER_REQUEST,
    seconds: seconds + WARM_UP_MS / 1000,
    work: () => wire.send(ringAddress(requests++ % actors), ringMessage(chains)),
    done: () => undefined,
  });
  await turnsAtRest(wire);
  const after = await askRing(wire, actors);
  verifyRing(after, inFlight + requests * CHAINS);
  const hops = after.hops.map((messages, bucket) => messages - before.hops[bucket]!);
  const { measured, p50Ms, p99Ms } = latencyOf(hops);
  return {
    capacity_messages_per_second: capacity,
    messages_per_second: measured / seconds,
    p50_ms: p50Ms,
    p99_ms: p99Ms,
    verified_actors: actors,
    verified_messages: after.total,
  };
}
