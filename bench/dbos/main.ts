/**
 * Runs the tasks of bench/task-program as workflows on a queue of DBOS, and submits them from the same process. For each line
 * "LANES SECONDS" on standard input, it prints the figures of that load as JSON.
 * Arguments: the folder in which DBOS is installed, the URL of its database, and the polling interval in ms.
 */
import { createRequire } from "node:module";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { atOnce, type Call, figuresOf } from "../harness/latency.ts";

interface Input {
  readonly n: number;
}
type Workflow = (input: Input) => Promise<Input>;
interface Handle {
  getResult(options: { pollingIntervalMs: number }): Promise<Input>;
}

/** Types for the used part of the SDK, which is not installed when types are checked. */
interface Sdk {
  setConfig(config: object): void;
  launch(): Promise<void>;
  registerWorkflow(workflow: Workflow, config: { name: string }): Workflow;
  registerQueue(name: string, options: { minPollingIntervalMs: number }): Promise<unknown>;
  startWorkflow(
    workflow: Workflow,
    params: { queueName: string },
  ): (input: Input) => Promise<Handle>;
}

const QUEUE = "double";
const POOL_SIZE = 20;

const [packages, systemDatabaseUrl, interval] = process.argv.slice(2);
const pollingIntervalMs = Number(interval);
const { DBOS } = createRequire(join(packages!, "package.json"))("@dbos-inc/dbos-sdk") as {
  DBOS: Sdk;
};
/** Lets a caller begin to poll for its result only when its workflow has run, which spares DBOS most polls. */
const waiting = new Map<number, () => void>();
const double = DBOS.registerWorkflow(
  ({ n }) => {
    waiting.get(n)!();
    return Promise.resolve({ n: 2 * n });
  },
  { name: "double" },
);
DBOS.setConfig({
  name: "bench",
  systemDatabaseUrl,
  systemDatabasePoolSize: POOL_SIZE,
  logLevel: "error",
});
await DBOS.launch();
await DBOS.registerQueue(QUEUE, { minPollingIntervalMs: pollingIntervalMs });
let last = 0;

const call: Call = async () => {
  const n = ++last;
  const ran = new Promise<void>((resolve) => waiting.set(n, resolve));
  const handle = await DBOS.startWorkflow(double, { queueName: QUEUE })({ n });
  await ran;
  waiting.delete(n);
  const result = await handle.getResult({ pollingIntervalMs });
  if (result.n !== 2 * n) throw new Error(`got ${result.n} for ${n}`);
};

process.stdout.write("ready\n");
for await (const line of createInterface(process.stdin)) {
  const [lanes, seconds] = line.split(" ").map(Number) as [number, number];
  const load = await atOnce(
    seconds,
    Array.from({ length: lanes }, () => call),
  );
  process.stdout.write(`${JSON.stringify(figuresOf(load))}\n`);
}
process.exit();
