/**
 * Measures how long an agent takes to answer while another agent uses all that its limits allow. For comparison, the same
 * asks are measured before, without the other agent. Before that, crowd.ts does the same with a namespace of 50 agents.
 */
import { join } from "node:path";
import { launcherOf } from "../../test/upgrade/versions.ts";
import { withChild } from "../harness/child.ts";
import { type Call, inTurn } from "../harness/latency.ts";
import { allCores } from "../harness/pinning.ts";
import { percentile } from "../harness/percentile.ts";
import type { Report } from "../harness/report.ts";
import { deployRing, ringAddress } from "../harness/ring.ts";
import { LAUNCHER, ServerProcess } from "../harness/server-process.ts";
import { deployTypeScript, Wire } from "../harness/wire.ts";
import { besideCrowd, GREEDY, HOSTILE } from "./crowd.ts";
import type { ScenarioOptions } from "./options.ts";

/** Messages to the other agent. Each tells it what to do. */
const DEEDS = ["computes", "fails", "logs", "stores", "sends"] as const;
const LANES = 8;
const ACTORS = 64;
const CALLS_PER_ROUND = 20;
/** The server compiles its code while it handles its first messages. */
const WARM_UP_SECONDS = 5;
const CONTENT = Buffer.alloc(256, 7);

export interface NeighboursOptions extends ScenarioOptions {
  /** Commit to compare with. Empty for none. */
  readonly before: string;
}

type Measured = Pick<Report, "figures" | "ratios">;

export async function neighbours(options: NeighboursOptions): Promise<Measured> {
  const now = await onRelease(LAUNCHER, "data", options);
  if (options.before === "") return now;
  const before = await onRelease(launcherOf(options.before), "before", options);
  const both = (part: keyof Measured): Record<string, number> => {
    const earlier = Object.entries(before[part]).map(
      ([name, value]) => [`before_${name}`, value] as const,
    );
    return { ...now[part], ...Object.fromEntries(earlier) };
  };
  return { figures: both("figures"), ratios: both("ratios") };
}

async function onRelease(
  launcher: string,
  folder: string,
  options: ScenarioOptions,
): Promise<Measured> {
  const { directory, say } = options;
  const seconds = options.seconds / (2 * DEEDS.length);
  const server = await ServerProcess.start(join(directory, folder), [], allCores, launcher);
  const wire = new Wire(server.endpoint);
  try {
    await deployRing(wire, "c", "durable");
    await deployTypeScript(wire, HOSTILE);
    let actor = 0;
    const ask: Call = async () => {
      await wire.ask(ringAddress(actor++ % ACTORS), CONTENT);
    };
    await asksFor(WARM_UP_SECONDS, ask);
    const measure = (time: number): Promise<number[]> => asksFor(time, ask);
    const crowd = await besideCrowd({ ...options, server, wire, measure });
    const [figures, ratios] = [{ ...crowd.figures }, { ...crowd.ratios }];
    for (const deed of DEEDS) {
      say(`alone, and beside an agent that ${deed}`);
      const alone = percentile(await asksFor(seconds, ask), 0.99);
      const beside = await withChild(
        [GREEDY, server.endpoint, String(LANES), String(ACTORS), `default/hostile=${deed}`],
        async () => percentile(await asksFor(seconds, ask), 0.99),
        allCores,
      );
      figures[`alone_p99_ms_before_${deed}`] = alone;
      figures[`p99_ms_beside_${deed}`] = beside;
      ratios[deed] = beside / alone;
    }
    return { figures, ratios };
  } finally {
    wire.close();
    await server.kill();
  }
}

async function asksFor(seconds: number, ask: Call): Promise<number[]> {
  const samples: number[] = [];
  for (const end = performance.now() + seconds * 1000; performance.now() < end;) {
    samples.push(...(await inTurn(CALLS_PER_ROUND, ask)));
  }
  return samples;
}
