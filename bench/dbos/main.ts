/**
 * Runs the tasks of bench/task-program as workflows on a queue of DBOS, and submits them from the same process. For each line
 * "LANES SECONDS" on standard input, it prints the figures of that load as JSON.
 * Arguments: the folder in which DBOS is installed, and the URL of its database.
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

/** The default is a second. One caller gets the shortest interval, and many get one that leaves the database time for their work. */
const POLLING_MS = { alone: 1, loaded: 10 };
const POOL_SIZE = 20;

const [packages, systemDatabaseUrl] = process.argv.slice(2);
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
const queues = new Set<string>();
let last = 0;

function callOn(queueName: keyof typeof POLLING_MS): Call {
  return async () => {
    const n = ++last;
    const ran = new Promise<void>((resolve) => waiting.set(n, resolve));
    const handle = await DBOS.startWorkflow(double, { queueName })({ n });
    await ran;
    waiting.delete(n);
    const result = await handle.getResult({ pollingIntervalMs: POLLING_MS[queueName] });
    if (result.n !== 2 * n) throw new Error(`got ${result.n} for ${n}`);
  };
}

process.stdout.write("ready\n");
for await (const line of createInterface(process.stdin)) {
  const [lanes, seconds] = line.split(" ").map(Number) as [number, number];
  const queue = lanes === 1 ? "alone" : "loaded";
  if (!queues.has(queue))
    await DBOS.registerQueue(queue, { minPollingIntervalMs: POLLING_MS[queue] });
  queues.add(queue);
  const load = await atOnce(
    seconds,
    Array.from({ length: lanes }, () => callOn(queue)),
  );
  process.stdout.write(`${JSON.stringify(figuresOf(load))}\n`);
}
process.exit();
