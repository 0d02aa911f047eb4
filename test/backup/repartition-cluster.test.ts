import { expect, onTestFinished, test } from "vitest";
import { SeededRandom } from "../../src/base/random.ts";
import { IDS, Machines } from "../cluster-cases/machines.ts";
import { ClusterClient } from "../crash/cluster-client.ts";
import { removeFolders } from "../integration/nats/support.ts";
import { until } from "../support/until.ts";
import { manifest } from "../support/wire.ts";
import { BANK_SOURCE, DrillBank } from "./drill-bank.ts";
import { startOffline } from "./restore-support.ts";

const ACCOUNTS = 48;

/** Its message to itself keeps an account paying, so that transfers are in flight at almost any moment. */
const SOURCE = BANK_SOURCE.replace(
  'if (verb === "take") {',
  `if (verb === "stop") isStopped = true;
  if (verb === "stop" || (verb === "flood" && isStopped)) return "stopped";
  if (verb === "flood") {
    const next = Number(number) - 1;
    account.balance--;
    account.paid.push(next);
    ctx.send("default/bank/" + (1 + (-next % ${ACCOUNTS - 1})), "take " + next + " 1");
    return void ctx.send("default/bank/0", "flood " + next);
  }
  if (verb === "take") {`,
).concat("let isStopped = false;");

test(
  "a bank on three nodes goes from 4 to 16 partitions with all its money",
  { timeout: 600_000 },
  async () => {
    const machines = new Machines();
    const load = new AbortController();
    onTestFinished(() => (load.abort(), machines.dispose().then(removeFolders)));
    const useCount = (count: number): void => {
      const sets = ["storage.sizeBytesMax=1073741824", `partitions.count=${count}`];
      for (const [id, own] of machines.options) machines.options.set(id, { ...own, sets });
    };
    await machines.setAddresses(71);
    useCount(4);
    await machines.start(...IDS);
    const clientOf = (first: number) => new ClusterClient(machines.running, first, load.signal);
    await clientOf(0).untilAnswered((wire) =>
      wire.deployTypeScript(manifest("bank"), { "index.ts": SOURCE }),
    );
    const [bank, random] = [new DrillBank(ACCOUNTS), new SeededRandom(1)];
    const paying = new AbortController();
    const clients = Array.from({ length: 4 }, (_, i) =>
      bank
        .run(new ClusterClient(machines.running, i, paying.signal), random)
        .catch(() => undefined),
    );
    await until(() => bank.acknowledged > ACCOUNTS);
    await clientOf(0).untilAnswered((wire) =>
      wire.send({ receiver: "default/bank/0", content: Buffer.from("flood 0"), id: "flood" }),
    );
    const atFlood = bank.acknowledged;
    await until(() => bank.acknowledged > atFlood + 20);
    await machines.stop("SIGKILL", ...IDS);

    const [first, ...others] = IDS.map((id) => {
      const { directory, sets = [], env } = machines.optionsOf(id);
      return [[...sets, `storage.directory=${directory!}`], env] as const;
    });
    const serving = others.map((each) => startOffline(["storage", "serve"], ...each));
    onTestFinished(() => serving.forEach(({ child }) => child.kill("SIGKILL")));
    const args = ["storage", "repartition", "--partitions", "16"];
    const { code, output } = await startOffline(args, ...first!).finished;
    expect(code, output).toBe(0);
    expect(output).toContain("Split 4 partitions into 16");
    for (const { child } of serving) child.kill("SIGTERM");
    await Promise.all(serving.map(({ finished }) => finished));

    useCount(16);
    await machines.start(...IDS);
    await clientOf(0).ask("default/bank/0", "stop", "stop");
    // The clients have repeated their open transfers with the same ids.
    const before = bank.acknowledged;
    await until(() => bank.acknowledged > before + ACCOUNTS);
    paying.abort();
    await Promise.all(clients);
    expect(await bank.audit(clientOf(0))).toMatchObject({ faults: [], firstMissingMs: Infinity });
  },
);
