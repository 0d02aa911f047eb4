/** Measures how time and memory grow with the size of a content, and how long other actors take to answer meanwhile. */
import { join } from "node:path";
import { sum } from "../../src/base/collections/long-lists.ts";
import { withChild } from "../harness/child.ts";
import { inTurn } from "../harness/latency.ts";
import { openLoop } from "../harness/open-loop.ts";
import { median, percentile } from "../harness/percentile.ts";
import { allCores } from "../harness/pinning.ts";
import type { Report } from "../harness/report.ts";
import { roundTripOf } from "../harness/round-trip.ts";
import { ServerProcess } from "../harness/server-process.ts";
import { deployTypeScript, Wire } from "../harness/wire.ts";
import type { ScenarioOptions } from "./options.ts";

const AGENTS = join(import.meta.dirname, "../agents");
const SENDER = join(import.meta.dirname, "../large-sender/main.ts");
/** Enough for the neighbour to have actors in the partitions of the large contents. */
const ACTORS = 64;
const ASKS_PER_SECOND = 200;
const WARM_UP_ASKS = 2000;
const SMALL_CONTENT = Buffer.alloc(256, 7);

export interface LargeContentsOptions extends ScenarioOptions {
  /** Sizes in MiB. */
  readonly small: number;
  readonly large: number;
  readonly rounds: number;
}

export async function largeContents(
  options: LargeContentsOptions,
): Promise<Pick<Report, "figures" | "ratios">> {
  const small = await withSize(options.small, "small", options);
  const large = await withSize(options.large, "large", options);
  const figures = Object.entries({ small, large }).flatMap(([size, measured]) =>
    Object.entries(measured).map(([name, value]) => [`${size}_${name}`, value] as const),
  );
  const ratios = {
    size: options.large / options.small,
    time: large["mean_ms"]! / small["mean_ms"]!,
    cpu: large["cpu_ms"]! / small["cpu_ms"]!,
    memory: large["peak_mb"]! / small["peak_mb"]!,
    neighbour_p99_beside_small: small["beside_p99_ms"]! / small["alone_p99_ms"]!,
    neighbour_p99_beside_large: large["beside_p99_ms"]! / large["alone_p99_ms"]!,
  };
  return { figures: Object.fromEntries(figures), ratios };
}

async function withSize(
  mib: number,
  folder: string,
  { directory, seconds, rounds, say }: LargeContentsOptions,
): Promise<Report["figures"]> {
  const server = await ServerProcess.start(join(directory, folder), [], allCores);
  const wire = new Wire(server.endpoint);
  try {
    for (const agent of ["echo-ts", "round-trip-ts"]) {
      await deployTypeScript(wire, join(AGENTS, agent));
    }
    let actor = 0;
    const ask = (): Promise<unknown> => wire.ask(`default/echo/${actor++ % ACTORS}`, SMALL_CONTENT);
    const neighbour = async (): Promise<number[]> => {
      const samples: number[] = [];
      // The loop's own latencies include the delay of its timer, which would flatter the ratio.
      const work = async (): Promise<void> => void samples.push(...(await inTurn(1, ask)));
      await openLoop({ perSecond: ASKS_PER_SECOND, seconds: seconds / 2, work, done: () => {} });
      return samples;
    };
    await inTurn(WARM_UP_ASKS, ask);
    say(`the neighbour alone, round trips of ${mib} MiB alone, and both`);
    const alone = await neighbour();
    const [baseMb, cpuSeconds] = [server.resetPeakMb(), server.cpuSeconds()];
    const times = await inTurn(rounds, roundTripOf(wire, mib));
    const cpuMs = (1000 * (server.cpuSeconds() - cpuSeconds)) / rounds;
    const peakMb = server.peakMb() - baseMb;
    const [beside, roundTrips] = await withChild(
      [SENDER, server.endpoint, String(mib)],
      async (sender) => [await neighbour(), Number(await sender.ask(""))] as const,
      allCores,
    );
    return {
      mean_ms: sum(times) / rounds,
      p50_ms: median(times),
      cpu_ms: cpuMs,
      peak_mb: peakMb,
      alone_p50_ms: median(alone),
      alone_p99_ms: percentile(alone, 0.99),
      beside_p50_ms: median(beside),
      beside_p99_ms: percentile(beside, 0.99),
      beside_round_trips: roundTrips,
    };
  } finally {
    wire.close();
    await server.kill();
  }
}
