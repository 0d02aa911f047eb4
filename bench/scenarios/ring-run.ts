/** Runs the ring for the scenarios that measure it. */
import { join } from "node:path";
import { setTimeout as wait } from "node:timers/promises";
import { runHotLoop } from "../harness/hot-loop.ts";
import type { Report } from "../harness/report.ts";
import { deployRing, type Durability, startRing } from "../harness/ring.ts";
import { ServerProcess } from "../harness/server-process.ts";
import { Wire } from "../harness/wire.ts";
import type { RingLoadOptions, RingScenarioOptions } from "./options.ts";

/** Maximum duration of the warm-up. For a short measurement, the warm-up is one second longer than the measurement. */
const WARM_UP_MS_MAX = 3000;
const HOT_LOOP_SECONDS_MAX = 5;
/** With more actors than this, the bare loop would not fit into memory. */
const HOT_LOOP_ACTORS_MAX = 10_000;

export interface RingServer {
  /** Number of cores of the server. The server has one worker for each core. */
  readonly cores: number;
  readonly settings?: readonly string[];
  /** Launcher of another release. */
  readonly launcher?: string;
}

export interface RunningRing extends RingServer {
  readonly durability: Durability;
  readonly actors: number;
  readonly server: ServerProcess;
  readonly wire: Wire;
  readonly dataDirectory: string;
  readonly fromMs: number;
  readonly stopMs: number;
}

export type MeasureRing = (
  ring: RunningRing,
  options: RingLoadOptions,
) => Promise<Record<string, number>>;

export function startRingServer(
  dataDirectory: string,
  { cores, settings = [], launcher }: RingServer,
): Promise<ServerProcess> {
  return ServerProcess.start(
    dataDirectory,
    [`workers.count=${cores}`, ...settings],
    cores,
    launcher,
  );
}

/** Measures the ring and the bare loop for each number of actors. */
export async function measureRing(
  options: RingScenarioOptions,
  durability: Durability,
  measure: MeasureRing,
): Promise<Pick<Report, "figures" | "ratios">> {
  const { directory, seconds, say, inFlight } = options;
  const hotLoopSeconds = Math.min(seconds, HOT_LOOP_SECONDS_MAX);
  const figures: Record<string, number> = { in_flight: inFlight };
  const ratios: Record<string, number> = {};
  for (const [i, actors] of options.actors.entries()) {
    say(`${actors} actors, ${inFlight} messages in flight, ${seconds} s`);
    const measured = await withRing({ durability, actors, cores: 1 }, options, measure);
    const suffix = i === 0 ? "" : `_${actors}_actors`;
    for (const [name, value] of Object.entries(measured)) figures[name + suffix] = value;
    if (actors > HOT_LOOP_ACTORS_MAX) continue;
    say(`the bare loop with ${actors} actors`);
    const hotLoop = await runHotLoop(durability, hotLoopSeconds, directory, actors);
    figures[`hot_loop_messages_per_second${suffix}`] = hotLoop.messages_per_second;
    figures[`hot_loop_cpu_us_per_message${suffix}`] = hotLoop.cpu_us_per_message;
    ratios[`of_hot_loop${suffix}`] = measured["messages_per_second"]! / hotLoop.messages_per_second;
  }
  return { figures, ratios };
}

export async function withRing(
  setUp: RingServer & Pick<RunningRing, "durability" | "actors">,
  options: RingLoadOptions,
  measure: MeasureRing,
): Promise<Record<string, number>> {
  const { directory, language, inFlight, seconds } = options;
  const { durability, actors, cores } = setUp;
  const dataDirectory = join(directory, `${durability}-${actors}-${cores}`);
  const server = await startRingServer(dataDirectory, setUp);
  const wire = new Wire(server.endpoint);
  try {
    await deployRing(wire, language, durability);
    const warmUpMs = Math.min(WARM_UP_MS_MAX, seconds * 1000 + 1000);
    const fromMs = Date.now() + warmUpMs;
    const stopMs = fromMs + seconds * 1000;
    await startRing(wire, { actors, inFlight, fromMs, stopMs });
    if (Date.now() > fromMs) throw new Error("the ring took longer to start than it warms up");
    const ring = { ...setUp, server, wire, dataDirectory, fromMs, stopMs };
    return await measure(ring, options);
  } finally {
    wire.close();
    await server.kill();
  }
}

export async function waitUntil(timeMs: number): Promise<void> {
  await wait(Math.max(0, timeMs - Date.now()));
}
