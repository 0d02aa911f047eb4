/**
 * Measures how long an agent takes to answer beside a namespace with 50 agents that use all they may, with a quota and
 * without one. Phases with and without them alternate, so that a change of the machine's speed affects both.
 */
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { connect } from "../../sdk/client-ts/index.ts";
import { withChild } from "../harness/child.ts";
import { metricSums } from "../harness/metric-sums.ts";
import { percentile } from "../harness/percentile.ts";
import { allCores } from "../harness/pinning.ts";
import type { Report } from "../harness/report.ts";
import type { ServerProcess } from "../harness/server-process.ts";
import { eachConcurrently, type Wire } from "../harness/wire.ts";

export const HOSTILE = join(import.meta.dirname, "../agents/hostile-ts");
export const GREEDY = join(import.meta.dirname, "../greedy/main.ts");

const NAMESPACE = "crowd";
const NAMES = Array.from({ length: 50 }, (_, i) => `agent-${i}`);
/** The agents get these messages in turn: each agent always gets the same one. */
const DEEDS = ["computes", "works", "fails", "logs", "stores", "sends"];
const ACTORS = 4;
const LANES = 2;
const QUOTA = {
  fuelPerSecond: 1_000_000_000,
  memoryBytesMax: 512 * 1024 * 1024,
  actorsMax: NAMES.length * ACTORS,
  storedBytesMax: 1024 * 1024 * 1024,
};
const ROUNDS = 3;
/** Time for the turns and writes in progress to end after the agents were suspended, and for the load to build up. */
const SETTLE_MS = 1000;

export interface CrowdOptions {
  readonly server: ServerProcess;
  readonly wire: Wire;
  /** Duration of all phases together. */
  readonly seconds: number;
  readonly say: (text: string) => void;
  /** Asks the agent of another namespace for some time. Resolves with the durations. */
  readonly measure: (seconds: number) => Promise<number[]>;
}

export async function besideCrowd(
  options: CrowdOptions,
): Promise<Pick<Report, "figures" | "ratios">> {
  const { server, wire, say, measure } = options;
  const { endpoint } = server;
  const seconds = options.seconds / (4 * ROUNDS);
  const figures: Record<string, number> = {};
  const ratios: Record<string, number> = {};
  say(`deploying ${NAMES.length} agents`);
  await deployCrowd(wire);
  const client = connect({ endpoint });
  const work = NAMES.map((name, i) => `${NAMESPACE}/${name}=${DEEDS[i % DEEDS.length]}`);
  const greedy = [GREEDY, endpoint, String(LANES), String(ACTORS), ...work];
  const rounds = async ({ pid }: { pid: number }): Promise<void> => {
    const setBusy = async (isBusy: boolean): Promise<void> => {
      if (!isBusy) process.kill(pid, "SIGSTOP");
      for (const name of NAMES) {
        await client.agents[isBusy ? "resumeAgent" : "suspendAgent"]({
          namespace: NAMESPACE,
          name,
        });
      }
      if (isBusy) process.kill(pid, "SIGCONT");
      await delay(SETTLE_MS);
    };
    // The first turns load the actors, and show which agents compute for long.
    await measure(2 * seconds);
    for (const [name, quota] of [
      ["crowd", {}],
      ["crowd_with_quota", QUOTA],
    ] as const) {
      say(`alone, and beside a ${name.replaceAll("_", " ")}`);
      await client.namespaces.setNamespace({
        manifest: manifestOf("Namespace", { name: NAMESPACE }, { quota }),
      });
      const [alone, beside]: [number[], number[]] = [[], []];
      const [fuelBefore, beganMs] = [await fuelOf(server), performance.now()];
      for (let round = 0; round < ROUNDS; round++) {
        await setBusy(false);
        alone.push(...(await measure(seconds)));
        await setBusy(true);
        beside.push(...(await measure(seconds)));
      }
      const fuel = (await fuelOf(server)) - fuelBefore;
      figures[`alone_p99_ms_before_${name}`] = percentile(alone, 0.99);
      figures[`p99_ms_beside_${name}`] = percentile(beside, 0.99);
      figures[`p50_ms_beside_${name}`] = percentile(beside, 0.5);
      figures[`fuel_per_second_of_${name}`] = (fuel * 1000) / (performance.now() - beganMs);
      ratios[name] = percentile(beside, 0.99) / percentile(alone, 0.99);
    }
    await setBusy(false);
  };
  await withChild(greedy, rounds, allCores).finally(() => client.close());
  return { figures, ratios };
}

/** The rate that a namespace reports would not do: with a quota it is 0 for seconds after each turn that computes. */
async function fuelOf(server: ServerProcess): Promise<number> {
  return (await metricSums(server))("agent_turn_fuel_sum");
}

async function deployCrowd(wire: Wire): Promise<void> {
  const files = { "index.ts": await readFile(join(HOSTILE, "index.ts"), "utf8") };
  const spec = { config: { actors: String(ACTORS) } };
  await eachConcurrently(NAMES.length, 2, (i) =>
    wire.deploy(manifestOf("Agent", { namespace: NAMESPACE, name: NAMES[i] }, spec), {
      $case: "bundle",
      value: { language: "typescript", files },
    }),
  );
}

function manifestOf(kind: string, metadata: object, spec: object): string {
  return JSON.stringify({ apiVersion: "caxton/v1", kind, metadata, spec });
}
