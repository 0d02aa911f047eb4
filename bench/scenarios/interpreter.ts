/** Compares the CPU time of JavaScript in an actor with that in the same interpreter without Caxton. */
import { join } from "node:path";
import { withChild } from "../harness/child.ts";
import { cpuSecondsOf } from "../harness/process-stat.ts";
import type { Report } from "../harness/report.ts";
import { ServerProcess } from "../harness/server-process.ts";
import { deployTypeScript, Wire } from "../harness/wire.ts";
import type { ScenarioOptions } from "./options.ts";

const RESULTS = { calls: "196418", json: "8000", promises: "30000" };

interface Side {
  readonly pid: number;
  ask(program: string): Promise<string>;
}

type Measured = Pick<Report, "figures" | "ratios">;

export async function interpreter({ directory, seconds }: ScenarioOptions): Promise<Measured> {
  const server = await ServerProcess.start(join(directory, "data"), ["workers.count=1"], 1);
  const wire = new Wire(server.endpoint);
  const ask = async (program: string): Promise<string> =>
    Buffer.from(await wire.ask(`default/programs/${program}`, Buffer.from(program))).toString();
  try {
    await deployTypeScript(wire, join(import.meta.dirname, "../agents/programs-ts"));
    return await withChild([join(import.meta.dirname, "../bare-interpreter/main.ts")], (bare) =>
      compare([{ pid: server.pid, ask }, bare], seconds),
    );
  } finally {
    wire.close();
    await server.kill();
  }
}

async function compare(sides: readonly Side[], seconds: number): Promise<Measured> {
  const figures: Record<string, number> = {};
  const ratios: Record<string, number> = {};
  for (const [program, result] of Object.entries(RESULTS)) {
    // Warms up.
    await alternate(sides, program, result, seconds / 3);
    const [actorMs, bareMs] = (await alternate(sides, program, result, seconds)) as [
      number,
      number,
    ];
    figures[`${program}_actor_ms`] = actorMs;
    figures[`${program}_bare_ms`] = bareMs;
    ratios[`${program}_to_bare`] = actorMs / bareMs;
  }
  return { figures, ratios };
}

/** Returns each side's mean CPU time for a run of the program. */
async function alternate(
  sides: readonly Side[],
  program: string,
  result: string,
  seconds: number,
): Promise<number[]> {
  const before = sides.map(({ pid }) => cpuSecondsOf(pid));
  const endMs = performance.now() + seconds * 1000;
  let runs = 0;
  do {
    for (const side of sides) {
      const answer = await side.ask(program);
      if (answer !== result) throw new Error(`the program ${program} has returned ${answer}`);
    }
    runs++;
  } while (performance.now() < endMs);
  return sides.map(({ pid }, i) => ((cpuSecondsOf(pid) - before[i]!) * 1000) / runs);
}
