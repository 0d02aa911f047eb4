/** Compares the host call for nearest neighbours with the same search as a loop in the agent. */
import { join } from "node:path";
import type { Report } from "../harness/report.ts";
import { ServerProcess } from "../harness/server-process.ts";
import { deployTypeScript, Wire } from "../harness/wire.ts";
import type { ScenarioOptions } from "./options.ts";

const WAYS = ["loop", "list", "matrix"];

export async function retrieval({
  directory,
  seconds,
}: ScenarioOptions): Promise<Pick<Report, "figures" | "ratios">> {
  const server = await ServerProcess.start(join(directory, "data"), ["workers.count=1"], 1);
  const wire = new Wire(server.endpoint);
  const cpuMsOf = async (way: string, forSeconds: number): Promise<number> => {
    const [before, endMs] = [server.cpuSeconds(), performance.now() + forSeconds * 1000];
    let searches = 0;
    do {
      const reply = await wire.ask(`default/retrieval/${way}`, Buffer.from(way));
      if (Buffer.from(reply).toString() !== "found") throw new Error(`${way} found another row`);
      searches++;
    } while (performance.now() < endMs);
    return ((server.cpuSeconds() - before) * 1000) / searches;
  };
  try {
    await deployTypeScript(wire, join(import.meta.dirname, "../agents/retrieval-ts"));
    const figures: Record<string, number> = {};
    for (const way of WAYS) {
      // Warms up.
      await cpuMsOf(way, seconds / 3);
      figures[`${way}_cpu_ms`] = await cpuMsOf(way, seconds);
    }
    const timesOf = (way: string): number => figures["loop_cpu_ms"]! / figures[`${way}_cpu_ms`]!;
    return {
      figures,
      ratios: { loop_to_list: timesOf("list"), loop_to_matrix: timesOf("matrix") },
    };
  } finally {
    wire.close();
    await server.kill();
  }
}
