/**
 * Measures asks to durable actors over gRPC. A reply is sent when the message, the turn and the reply are durable. For
 * comparison, the asks alternate with calls to a bare gRPC server and with writes that use fdatasync. With `--agent
 * typescript`, they also alternate with asks to the agent in C.
 */
import { join } from "node:path";
import { AppendFile } from "../harness/disk.ts";
import { withEcho } from "../harness/echo-process.ts";
import { atOnce, type Call, inTurn } from "../harness/latency.ts";
import { percentile } from "../harness/percentile.ts";
import type { Report } from "../harness/report.ts";
import { deployRing, ringAddress } from "../harness/ring.ts";
import { ServerProcess } from "../harness/server-process.ts";
import { deployTypeScript, Wire } from "../harness/wire.ts";
import type { InvokeOptions } from "./options.ts";

const CONTENT = Buffer.alloc(256, 7);
/** Size of the compared writes. An ask writes about the same number of bytes for its message and its reply. */
const COMMIT_BYTES = 4096;
const COMMIT_FILE_BYTES = 16 * 1024 * 1024;
const ACTORS = 64;
export const CONCURRENCY = 64;
const CALLS_PER_ROUND = 50;
/** Number of parts of the measurement: warm-up, one ask at a time, many asks at a time. */
const PARTS = 3;
const ECHO_AGENT = join(import.meta.dirname, "../agents/echo-ts");

export async function invoke(options: InvokeOptions): Promise<Pick<Report, "figures" | "ratios">> {
  const { directory, say, seconds, agent } = options;
  const server = await ServerProcess.start(join(directory, "data"), ["workers.count=1"]);
  const wire = new Wire(server.endpoint);
  const file = new AppendFile(join(directory, "commits"), COMMIT_FILE_BYTES);
  const commit = Buffer.alloc(COMMIT_BYTES, 1);
  try {
    await deployRing(wire, "c", "durable");
    const askC = askingInTurn(wire, ringAddress);
    if (agent === "typescript") await deployTypeScript(wire, ECHO_AGENT);
    const ask = agent === "c" ? askC : askingInTurn(wire, (actor) => `default/echo/${actor}`);
    return await withEcho(async (echo) => {
      const calls = {
        ask,
        echo: () => echo(CONTENT),
        ...(agent !== "c" && { c_agent: askC }),
      };
      say("warming up");
      await alternately(seconds / PARTS, calls, () => file.append(commit));
      say("one at a time");
      const p50 = await alternately(seconds / PARTS, calls, () => file.append(commit));
      say(`${CONCURRENCY} at a time`);
      const cpuBefore = server.cpuSeconds();
      const { samplesMs, perSecond } = await atOnce(
        seconds / PARTS,
        Array<Call>(CONCURRENCY).fill(ask),
      );
      const cpuUs = ((server.cpuSeconds() - cpuBefore) * 1e6) / samplesMs.length;
      const figures = {
        ...p50,
        [`p50_ms_at_${CONCURRENCY}`]: percentile(samplesMs, 0.5),
        [`p99_ms_at_${CONCURRENCY}`]: percentile(samplesMs, 0.99),
        [`asks_per_second_at_${CONCURRENCY}`]: perSecond,
        [`server_cpu_us_per_ask_at_${CONCURRENCY}`]: cpuUs,
      };
      const cAgentMs = p50["c_agent_p50_ms"];
      const ratios = {
        of_echo_and_commit: p50["p50_ms"]! / (p50["echo_p50_ms"]! + p50["commit_p50_ms"]!),
        ...(cAgentMs !== undefined && { of_c_agent: p50["p50_ms"]! / cAgentMs }),
      };
      return { figures, ratios };
    });
  } finally {
    file.close();
    wire.close();
    await server.kill();
  }
}

/** Returns a function that asks another actor at each call. */
export function askingInTurn(wire: Wire, addressOf: (actor: number) => string): Call {
  let actor = 0;
  return async () => {
    const reply = await wire.ask(addressOf(actor++ % ACTORS), CONTENT);
    if (!CONTENT.equals(reply)) throw new Error("the reply differs from what was sent");
  };
}

async function alternately(
  seconds: number,
  { ask, ...compared }: Readonly<Record<string, Call>> & { readonly ask: Call },
  commit: () => number,
): Promise<Record<string, number>> {
  const asks: number[] = [];
  const commits: number[] = [];
  const others = Object.entries(compared).map(([name, call]) => ({
    name,
    call,
    samples: [] as number[],
  }));
  for (const end = performance.now() + seconds * 1000; performance.now() < end;) {
    asks.push(...(await inTurn(CALLS_PER_ROUND, ask)));
    for (const { call, samples } of others) samples.push(...(await inTurn(CALLS_PER_ROUND, call)));
    for (let i = 0; i < CALLS_PER_ROUND; i++) commits.push(commit());
  }
  const figures: Record<string, number> = {
    p50_ms: percentile(asks, 0.5),
    p99_ms: percentile(asks, 0.99),
    commit_p50_ms: percentile(commits, 0.5),
    asks: asks.length,
  };
  for (const { name, samples } of others) figures[`${name}_p50_ms`] = percentile(samples, 0.5);
  figures["overhead_p50_ms"] =
    figures["p50_ms"]! - figures["echo_p50_ms"]! - figures["commit_p50_ms"]!;
  return figures;
}
