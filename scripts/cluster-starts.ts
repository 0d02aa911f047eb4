/**
 * Starts a new cluster of three nodes again and again, on a busy machine with slow disks. Each start must reach a reply from every
 * partition without a node that ends.
 */
import { spawnSync } from "node:child_process";
import { setTimeout as delay } from "node:timers/promises";
import { parseArgs } from "node:util";
import { Worker } from "node:worker_threads";
import { natsServerPath } from "../examples/wordcount/nats-server.ts";
import { connect } from "../sdk/client-ts/index.ts";
import { partitionOfReceiver } from "../src/actors/message/address.ts";
import { ensureError } from "../src/base/errors.ts";
import { IDS, Machines } from "../test/cluster-cases/machines.ts";
import { removeFolders } from "../test/integration/nats/support.ts";
import { fixtureModule, manifest } from "../test/support/wire.ts";

const START_MS_MAX = 300_000;
const DEFAULTS = { starts: 5, partitions: 8, "busy-threads": 2, "sync-ms": 30 };

const names = Object.keys(DEFAULTS) as (keyof typeof DEFAULTS)[];
const { values } = parseArgs({
  options: Object.fromEntries(names.map((name) => [name, { type: "string" } as const])),
});
const numbers = { ...DEFAULTS };
for (const name of names) numbers[name] = Number(values[name] ?? DEFAULTS[name]);
const { starts, partitions, "busy-threads": busyThreads, "sync-ms": syncMs } = numbers;
const lacksStrace = syncMs > 0 && spawnSync("strace", ["-V"]).status !== 0;
if (lacksStrace || !names.every((name) => Number.isInteger(numbers[name]) && numbers[name] >= 0)) {
  const options = names.map((name) => `[--${name} N]`).join(" ");
  console.error(`Usage: node scripts/cluster-starts.ts ${options}`);
  console.error("Slow disks need strace. --sync-ms 0 does without them.");
  process.exit(2);
}

const SLOW_CALLS = "fsync,fdatasync,mkdirat";
/** Delays these calls of a node and of its nats-server. With -D, the node stays the child of this process. */
const SLOW_DISK = [
  ...["strace", "-D", "-f", "--seccomp-bpf", "-qq", "-o", "/dev/null"],
  ...["-e", `trace=${SLOW_CALLS}`, "-e", `inject=${SLOW_CALLS}:delay_exit=${syncMs}ms`],
];

async function startAndAsk(machines: Machines): Promise<void> {
  await machines.start(...IDS);
  const endpoint = machines.node("a").server.endpoint;
  const client = connect({ endpoint, attemptsMax: Infinity, timeoutMs: START_MS_MAX });
  try {
    const source = { $case: "module", value: fixtureModule("adder") } as const;
    await client.deploy({ manifest: manifest("adder"), source });
    const unasked = new Set(Array.from({ length: partitions }, (_, i) => i));
    for (let key = 0; unasked.size > 0; key++) {
      const actor = `default/adder/${key}`;
      if (unasked.delete(partitionOfReceiver(actor, partitions))) await client.ask(actor, "1");
    }
  } finally {
    client.close();
  }
}

process.env["CAXTON_NATS_SERVER"] = natsServerPath();
console.log(`cluster-starts: ${names.map((name) => `--${name} ${numbers[name]}`).join(" ")}`);
for (let i = 0; i < busyThreads; i++) new Worker("for (;;);", { eval: true }).unref();
for (let start = 1; start <= starts; start++) {
  const machines = new Machines();
  await machines.setAddresses(1);
  const sets = [`partitions.count=${partitions}`];
  for (const [id, own] of machines.options) {
    machines.options.set(id, { ...own, sets, via: syncMs > 0 ? SLOW_DISK : [] });
  }
  const beganMs = performance.now();
  const failure = await Promise.race([
    startAndAsk(machines).catch((error: unknown) => ensureError(error).message),
    delay(START_MS_MAX, `no replies after ${START_MS_MAX} ms`, { ref: false }),
  ]);
  const seconds = ((performance.now() - beganMs) / 1000).toFixed(1);
  console.log(
    `  start ${start}, ${seconds} s: ${failure === undefined ? "ok" : `FAULT: ${failure}`}`,
  );
  if (failure !== undefined) {
    console.log(
      `Kept: ${[...machines.options.values()].map(({ directory }) => directory).join(" ")}`,
    );
    // The nodes stop when this process ends, also those that are not ready.
    process.exit(1);
  }
  await machines.dispose();
  removeFolders();
}
process.exit(0);
