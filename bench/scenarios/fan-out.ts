/** Compares a handler that makes all its asks at once with one that makes the same asks in small groups. */
import { join } from "node:path";
import { launcherOf } from "../../test/upgrade/versions.ts";
import type { Report } from "../harness/report.ts";
import { LAUNCHER, ServerProcess } from "../harness/server-process.ts";
import { deployTypeScript, Wire } from "../harness/wire.ts";
import type { ScenarioOptions } from "./options.ts";

export interface FanOutOptions extends ScenarioOptions {
  readonly asks: number;
  readonly rounds: number;
  /** Commit to compare with. Empty for none. */
  readonly before: string;
}

const AGENTS = join(import.meta.dirname, "../agents");
const GROUP = 50;

export async function fanOut(options: FanOutOptions): Promise<Pick<Report, "figures" | "ratios">> {
  const launchers = {
    "": LAUNCHER,
    ...(options.before !== "" && { before_: launcherOf(options.before) }),
  };
  const figures: Record<string, number> = {};
  const ratios: Record<string, number> = {};
  for (const [prefix, launcher] of Object.entries(launchers)) {
    const { grouped, atOnce } = await measure(
      launcher,
      join(options.directory, `${prefix}data`),
      options,
    );
    figures[`${prefix}grouped_cpu_ms`] = grouped;
    figures[`${prefix}at_once_cpu_ms`] = atOnce;
    ratios[`${prefix}at_once_to_grouped`] = atOnce / grouped;
  }
  return { figures, ratios };
}

async function measure(launcher: string, directory: string, { asks, rounds }: FanOutOptions) {
  const server = await ServerProcess.start(directory, ["workers.count=1"], 1, launcher);
  const wire = new Wire(server.endpoint);
  let actor = 0;
  // Each handler has a new actor, so that its long turns can't slow the next handler.
  const cpuMsOf = async (width: number): Promise<number> => {
    const before = server.cpuSeconds();
    const reply = await wire.ask(
      `default/fan-out/a${actor++}`,
      Buffer.from(JSON.stringify({ asks, width })),
    );
    const right = Buffer.from(reply).toString();
    if (right !== String(asks)) throw new Error(`${right} of ${asks} asks got the right answer`);
    return (server.cpuSeconds() - before) * 1000;
  };
  try {
    await deployTypeScript(wire, join(AGENTS, "echo-ts"));
    await deployTypeScript(wire, join(AGENTS, "fan-out-ts"));
    // Warms up both ways.
    for (const width of [GROUP, asks, GROUP]) await cpuMsOf(width);
    let grouped = 0;
    let atOnce = 0;
    for (let round = 0; round < rounds; round++) {
      grouped += (await cpuMsOf(GROUP)) / rounds;
      atOnce += (await cpuMsOf(asks)) / rounds;
    }
    return { grouped, atOnce };
  } finally {
    wire.close();
    await server.kill();
  }
}
