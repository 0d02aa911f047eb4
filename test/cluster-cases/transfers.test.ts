/** Agents on three nodes make transfers in PostgreSQL through tasks. */
import { type ChildProcess, spawn } from "node:child_process";
import { EventEmitter, once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import pg from "pg";
import { expect, onTestFinished, test } from "vitest";
import { Postgres } from "../../bench/harness/postgres.ts";
import { connect } from "../../sdk/client-ts/index.ts";
import { partitionOf, textHash } from "../../src/actors/message/address.ts";
import type { ClusterStatus } from "../../src/gen/caxton/v1/cluster.ts";
import { TestCluster } from "../support/cluster.ts";
import { reservePort } from "../support/ports.ts";
import { TaskAgent } from "../support/task-agent.ts";
import { until } from "../support/until.ts";
import { PARTITIONS, PATIENTLY, REPEATING, spreadOver, statusAt } from "./clients.ts";

const IDS = ["a", "b", "c"];
const [ACTORS, ORDERS, TRANSFERS] = [10, 17, 10];
/** The transfers of one order of each actor. They are more than the two programs have slots. */
const AT_ONCE = ACTORS * TRANSFERS;
const TOTAL = ORDERS * AT_ONCE;
const ORDERS_PER_FAULT = 2;

async function startCluster() {
  const cluster = await TestCluster.start(IDS);
  onTestFinished(() => cluster.dispose());
  const endpoints = IDS.map((id) => cluster.node(id).server.endpoint);
  const client = connect({ endpoint: endpoints, ...REPEATING });
  onTestFinished(() => client.close());
  const agent = new TaskAgent({ client }, "typescript");
  await agent.deploy();
  await spreadOver(client, IDS);
  return { cluster, endpoints, client, agent };
}

test("a takeover repeats no running task, and keeps a queue's limit", async () => {
  const { cluster, endpoints, client, agent } = await startCluster();
  const homeOf = (name: string, { partitions }: ClusterStatus): string =>
    partitions[partitionOf(textHash(`default/${name}`), PARTITIONS)]!.owner;
  // The limit is kept only in the memory of the queue's home, so that node must be killed.
  const before = await statusAt(client);
  const names = Array.from({ length: 100 }, (_, i) => `moved${i}`);
  const queue = names.find((name) => homeOf(name, before) === "a")!;
  const gate = Promise.withResolvers<string>();
  let [running, most] = [0, 0];
  const handler = async () => {
    most = Math.max(most, ++running);
    await gate.promise;
    running--;
  };
  const programs = [endpoints, endpoints.toReversed()].map((endpoint) => {
    const own = connect({ endpoint, inOrder: true });
    onTestFinished(() => own.close());
    return agent.serve(queue, handler, { slots: 40, queueSlots: 12 }, own);
  });
  const keys = Array.from({ length: 24 }, (_, i) => `k${i}`);
  for (const key of keys) await agent.send({ queue, attemptsMax: 1 }, key);
  await until(() => running === 12);
  expect(homeOf(queue, await statusAt(client))).toBe("a");
  // The partitions of two nodes move, and both programs lose their node.
  await cluster.kill("a");
  await cluster.add("d");
  await cluster.stop("c", "SIGTERM").then((directory) => rmSync(directory, { recursive: true }));
  await until(async () => (await agent.queue(queue))?.programs === 2);
  await expect.poll(async () => homeOf(queue, await statusAt(client)), PATIENTLY).toMatch(/^[bd]$/);
  expect(await agent.queue(queue)).toMatchObject({ running: 12, waiting: 12 });
  gate.resolve("");
  for (const key of keys) expect(await agent.outcomes(key)).toMatchObject([{ result: "" }]);
  expect([most, programs.flatMap(({ attempts }) => attempts).length]).toEqual([12, 24]);
});

test(`${TOTAL} transfers take effect once while nodes, programs and the database are killed`, async () => {
  const directory = mkdtempSync(join(tmpdir(), "caxton-transfers-"));
  const postgres = new Postgres(directory, await reservePort());
  onTestFinished(() => postgres.kill().then(() => rmSync(directory, { recursive: true })));
  const [{ cluster, endpoints, client, agent }] = await Promise.all([
    startCluster(),
    postgres.start(),
  ]);
  const query = async (text: string) => {
    const db = new pg.Client(postgres.url);
    await db.connect();
    return (await db.query<Record<string, string>>(text).finally(() => db.end())).rows;
  };
  await query("CREATE TABLE receipts (key text PRIMARY KEY)");
  await query("CREATE TABLE entries (transfer int, account int, cents int)");
  const startProgram = (): ChildProcess => {
    const main = join(import.meta.dirname, "transfers/main.ts");
    const child = spawn(process.execPath, [main, postgres.url, ...endpoints], { stdio: "inherit" });
    onTestFinished(() => void child.kill("SIGKILL"));
    return child;
  };
  const programs = [startProgram(), startProgram()];

  const confirmed: number[] = [];
  const progress = new EventEmitter();
  let faultsDone = 0;
  const work = async (actor: number): Promise<void> => {
    for (let order = 0; order < ORDERS; order++) {
      // Leaves work for the later faults.
      await until(() => faultsDone >= Math.floor(order / ORDERS_PER_FAULT));
      const first = (actor * ORDERS + order) * TRANSFERS;
      const inputs = Array.from({ length: TRANSFERS }, (_, i) => ({
        id: first + i,
        from: actor,
        to: i,
      }));
      const rules = { attemptsMax: 1000, retryDelayMs: 100 };
      const reply = await client.ask(agent.address(`${actor}`), {
        queue: "transfers",
        inputs,
        ...rules,
      });
      expect(reply.json()).toMatchObject(inputs.map(({ id }) => ({ result: String(id) })));
      for (const { id } of inputs) confirmed.push(id);
      progress.emit("confirmed");
    }
  };
  const killProgram = (): void => {
    programs.shift()!.kill("SIGKILL");
    programs.push(startProgram());
  };
  const killDatabase = (): Promise<void> => postgres.kill().then(() => postgres.start());
  const faults: (() => unknown)[] = [
    ...[killProgram, () => cluster.kill("a"), killDatabase],
    ...[killProgram, () => cluster.add("d"), () => cluster.kill("b"), killDatabase, killProgram],
  ];
  const disturb = async (): Promise<void> => {
    for (const [i, fault] of faults.entries()) {
      while (confirmed.length < (i * ORDERS_PER_FAULT + 1) * AT_ONCE)
        await once(progress, "confirmed");
      // The fault meets transfers that are under way.
      expect(confirmed.length).toBeLessThan((i + 1) * ORDERS_PER_FAULT * AT_ONCE);
      await fault();
      faultsDone++;
    }
  };
  await Promise.all([disturb(), ...Array.from({ length: ACTORS }, (_, actor) => work(actor))]);

  expect(confirmed).toHaveLength(TOTAL);
  const counts = "count(*) AS entries, count(DISTINCT transfer) AS transfers, sum(cents) AS cents";
  expect(await query(`SELECT ${counts} FROM entries`)).toEqual([
    { entries: String(2 * TOTAL), transfers: String(TOTAL), cents: "0" },
  ]);
  expect(await agent.queue("transfers")).toMatchObject({ waiting: 0, running: 0 });
}, 300_000);
