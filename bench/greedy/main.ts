/**
 * Keeps agents busy until this process ends: LANES messages at a time tell each what to do. Runs in a process of its own,
 * so that the process that measures another agent's answers is not busy itself.
 * Usage: node bench/greedy/main.ts ENDPOINT LANES ACTORS NAMESPACE/AGENT=DEED...
 */
import { setPriority } from "node:os";
import { Wire } from "../harness/wire.ts";

// Other processes run first, as if this one ran on another machine.
setPriority(19);

const [endpoint, lanesText, actorsText, ...work] = process.argv.slice(2);
const [lanes, actors] = [Number(lanesText), Number(actorsText)];
const wire = new Wire(endpoint!);

/** The agent's limits may refuse messages or end its turns. */
async function keepBusy([agent, deed]: string[], lane: number): Promise<never> {
  const content = Buffer.from(deed!);
  for (let i = lane; ; i += lanes) {
    await wire.ask(`${agent}/${i % actors}`, content).catch(() => undefined);
  }
}

for (const each of work) {
  for (let lane = 0; lane < lanes; lane++) void keepBusy(each.split("="), lane);
}
console.log("started");
