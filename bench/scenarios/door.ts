/**
 * Measures durable sends and asks of this process through the client library, with the server on one core. Each round also
 * measures a bare echo over a gRPC stream, `tell-durable`, and the concurrent asks of `invoke` on an earlier release.
 */
import { rmSync } from "node:fs";
import { join } from "node:path";
import { type CaxtonClient, connect } from "../../sdk/client-ts/index.ts";
import { launcherOf } from "../../test/upgrade/versions.ts";
import { withEchoStream } from "../harness/echo-process.ts";
import { atOnce, type Call } from "../harness/latency.ts";
import { median, percentile } from "../harness/percentile.ts";
import { mainThreadCpuSecondsOf } from "../harness/process-stat.ts";
import type { Report } from "../harness/report.ts";
import { askRing, deployRing, ringAddress, ringMessage } from "../harness/ring.ts";
import type { ServerProcess } from "../harness/server-process.ts";
import { shuffled } from "../harness/shuffle.ts";
import { turnsDone } from "../harness/turns.ts";
import { Wire } from "../harness/wire.ts";
import { askingInTurn, CONCURRENCY } from "./invoke.ts";
import type { OneRingOptions } from "./options.ts";
import { startRingServer, withRing } from "./ring-run.ts";
import { measureDurable } from "./tell-durable.ts";

export interface DoorOptions extends OneRingOptions {
  readonly rounds: number;
  readonly before: string;
}

type Figures = Record<string, number>;

/** The actors count this message of 256 bytes and do not pass it on. As an ask, they return it. */
const CONTENT = ringMessage({ actors: 0, fromMs: 0, stopMs: Infinity, copies: 1, sendsLeft: 0 });
/** The code of a message is fully compiled only after some hundred thousand calls. */
const WARM_UP_SECONDS_MAX = 10;
const ECHO_SECONDS_MAX = 3;
const ECHO_BATCH = 500;

const RATIOS = {
  sends_of_tell_durable: ["sends_per_second", "tell_durable_per_second"],
  asks_of_invoke_before: ["asks_per_second", "invoke_before_per_second"],
  [`asks_at_${CONCURRENCY}_of_invoke_before`]: [
    `asks_at_${CONCURRENCY}_per_second`,
    "invoke_before_per_second",
  ],
  sends_of_echo: ["sends_per_second", "echo_per_second"],
  send_cpu_to_tell_durable: ["sends_cpu_us", "tell_durable_cpu_us"],
  main_thread_of_send_cpu: ["sends_main_thread_cpu_us", "sends_cpu_us"],
} as const;

export async function door(given: DoorOptions): Promise<Pick<Report, "figures" | "ratios">> {
  const options = { ...given, directory: join(given.directory, "round") };
  const { rounds, before, say, directory } = options;
  say(`installing ${before}`);
  const launcher = launcherOf(before);
  const parts = [sendsAndAsks, echoes, tells, () => earlierAsks(options, launcher)];
  const measured: Figures[] = [];
  for (let round = 1; round <= rounds; round++) {
    const figures: Figures = {};
    for (const i of shuffled(parts.length)) {
      Object.assign(figures, await parts[i]!(options));
      rmSync(directory, { recursive: true, force: true });
    }
    say(`round ${round}: ${Math.round(figures["sends_per_second"]!)} sends/s`);
    measured.push(figures);
  }
  const medianOf = (value: (round: Figures) => number): number => median(measured.map(value));
  const names = Object.keys(measured[0]!).sort();
  const ratios = Object.entries(RATIOS).map(([name, [own, other]]) => {
    return [name, medianOf((round) => round[own]! / round[other]!)] as const;
  });
  return {
    figures: Object.fromEntries(names.map((name) => [name, medianOf((round) => round[name]!)])),
    ratios: Object.fromEntries(ratios),
  };
}

function sendsAndAsks(options: DoorOptions): Promise<Figures> {
  const { actors, inFlight } = options;
  const addresses = Array.from({ length: actors }, (_, actor) => ringAddress(actor));
  let calls = 0;
  const next = (): string => addresses[calls++ % actors]!;
  const measure = async (server: ServerProcess, wire: Wire, client: CaxtonClient) => {
    const send = () => client.send(next(), CONTENT);
    const sends = await load("sends", server, send, inFlight, options, () =>
      turnsDone(wire, calls),
    );
    const { total } = await askRing(wire, actors);
    if (total !== calls) throw new Error(`the actors counted ${total} of ${calls} messages`);
    const ask = async (): Promise<void> => {
      const { bytes } = await client.ask(next(), CONTENT);
      if (!CONTENT.equals(bytes)) throw new Error("the reply differs from what was sent");
    };
    const asks = await load("asks", server, ask, inFlight, options);
    const fewAsks = await load(`asks_at_${CONCURRENCY}`, server, ask, CONCURRENCY, options);
    return { ...sends, ...asks, ...fewAsks };
  };
  return withServer(options, undefined, async (server, wire) => {
    const client = connect({ endpoint: server.endpoint });
    return measure(server, wire, client).finally(() => client.close());
  });
}

function earlierAsks(options: DoorOptions, launcher: string): Promise<Figures> {
  return withServer(options, launcher, (server, wire) =>
    load("invoke_before", server, askingInTurn(wire, ringAddress), CONCURRENCY, options),
  );
}

/** The echo carries the contents of ECHO_BATCH messages in each write, and does not look at them. */
function echoes({ seconds, inFlight }: DoorOptions): Promise<Figures> {
  return withEchoStream(Buffer.alloc(ECHO_BATCH * CONTENT.length), async (call) => {
    const lanes = Array<Call>(Math.ceil(inFlight / ECHO_BATCH)).fill(call);
    const { perSecond } = await atOnce(Math.min(seconds, ECHO_SECONDS_MAX), lanes);
    return { echo_per_second: perSecond * ECHO_BATCH };
  });
}

async function tells(options: DoorOptions): Promise<Figures> {
  const ring = { durability: "durable", actors: options.actors, cores: 1 } as const;
  const measured = await withRing(ring, options, measureDurable);
  return {
    tell_durable_per_second: measured["messages_per_second"]!,
    tell_durable_cpu_us: measured["cpu_us_per_message"]!,
  };
}

async function withServer(
  { directory, language }: DoorOptions,
  launcher: string | undefined,
  measure: (server: ServerProcess, wire: Wire) => Promise<Figures>,
): Promise<Figures> {
  const server = await startRingServer(directory, { cores: 1, ...(launcher && { launcher }) });
  const wire = new Wire(server.endpoint);
  try {
    await deployRing(wire, language, "durable");
    return await measure(server, wire);
  } finally {
    wire.close();
    await server.kill();
  }
}

/** Keeps `inFlight` calls going, first to warm up. The time until `handled` resolves counts too. */
async function load(
  name: string,
  server: ServerProcess,
  call: Call,
  inFlight: number,
  { seconds }: DoorOptions,
  handled?: () => Promise<unknown>,
): Promise<Figures> {
  const lanes = Array<Call>(inFlight).fill(call);
  await atOnce(Math.min(seconds, WARM_UP_SECONDS_MAX), lanes);
  const [serverBefore, ownBefore] = [server.cpuSeconds(), process.cpuUsage()];
  const mainBefore = mainThreadCpuSecondsOf(server.pid);
  const startMs = performance.now();
  const { samplesMs } = await atOnce(seconds, lanes);
  await handled?.();
  const perSecond = (1000 * samplesMs.length) / (performance.now() - startMs);
  const { user, system } = process.cpuUsage(ownBefore);
  return {
    [`${name}_per_second`]: perSecond,
    [`${name}_cpu_us`]: ((server.cpuSeconds() - serverBefore) * 1e6) / samplesMs.length,
    [`${name}_main_thread_cpu_us`]:
      ((mainThreadCpuSecondsOf(server.pid) - mainBefore) * 1e6) / samplesMs.length,
    [`${name}_client_cpu_us`]: (user + system) / samplesMs.length,
    [`${name}_p50_ms`]: percentile(samplesMs, 0.5),
    [`${name}_p99_ms`]: percentile(samplesMs, 0.99),
  };
}
