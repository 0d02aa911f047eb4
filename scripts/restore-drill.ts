/** Restores a bank whose nodes were killed and lost, and checks the money. test/backup/restore-drill.ts has the steps. */
import { parseArgs } from "node:util";
import { natsServerPath } from "../examples/wordcount/nats-server.ts";
import { runRestoreDrill } from "../test/backup/restore-drill.ts";

const MISSED_MS_MAX = 10_000;
const DEFAULTS = {
  ...{ accounts: 1000, clients: 32, kills: 6, transfers: 4000, restores: 20 },
  seed: Math.floor(Math.random() * 2 ** 32),
};

const names = Object.keys(DEFAULTS) as (keyof typeof DEFAULTS)[];
const { values } = parseArgs({
  options: {
    ...Object.fromEntries(names.map((name) => [name, { type: "string" } as const])),
    set: { type: "string", multiple: true, default: [] },
  },
});
const numbers = { ...DEFAULTS };
for (const name of names) numbers[name] = Number(Reflect.get(values, name) ?? DEFAULTS[name]);
if (!names.every((name) => Number.isInteger(numbers[name]) && numbers[name] >= 0)) {
  const options = names.map((name) => `[--${name} N]`).join(" ");
  console.error(`Usage: node scripts/restore-drill.ts ${options} [--set KEY=VALUE]...`);
  process.exit(2);
}

process.env["CAXTON_NATS_SERVER"] = natsServerPath();
console.log(`restore-drill: ${names.map((name) => `--${name} ${numbers[name]}`).join(" ")}`);
const { faults, missedMs } = await runRestoreDrill({
  ...numbers,
  // Restores begin at checkpoints too, and pass some that the archive lacks.
  sets: ["partitions.count=8", "snapshots.intervalMs=3000", ...values.set],
  report: (line) => console.log(`  ${line}`),
});
console.log(`The new cluster has missed ${missedMs} ms; at most ${MISSED_MS_MAX} are allowed`);
for (const fault of faults) console.log(`FAULT: ${fault}`);
process.exit(faults.length === 0 && missedMs <= MISSED_MS_MAX ? 0 : 1);
