/** `caxton storage repartition` on the data of real servers. */
import { mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { jetstream, jetstreamManager } from "@nats-io/jetstream";
import { connect as connectNats } from "@nats-io/transport-node";
import { expect, onTestFinished, test } from "vitest";
import { connect } from "../../sdk/client-ts/index.ts";
import { hashAddressText, partitionOf } from "../../src/actors/message/address.ts";
import { runCommand } from "../support/command-line.ts";
import { deployNotes, filesWith, GONE, plantAll, QUICK } from "../support/erasure.ts";
import { startNatsServer } from "../support/nats-servers.ts";
import { runServerToItsEnd, type ServerProcess, startServerProcess } from "../support/server.ts";
import { allAsleep, SLEEPY } from "../support/sleepy-servers.ts";
import { until } from "../support/until.ts";
import { agentBuilder } from "../support/wasm-builder.ts";
import { fixtureModule, manifest } from "../support/wire.ts";
import { archiveAt, caughtUp, testFolder } from "./archive-folder.ts";
import { restore, runStorage, toTime } from "./restore-support.ts";

const POLL = { timeout: 60_000, interval: 100 };
const KEYS = Array.from({ length: 24 }, (_, i) => `k${i}`);
const SOURCE = `
const items: string[] = [];
let [sent, isStopped] = [0, false];
export async function onMessage(message: any, ctx: any) {
  const [verb, rest, more] = message.text.split(" ");
  if (verb === "add") items.push(rest);
  if (verb === "add") ctx.state.put("last", rest);
  if (verb === "emit") ctx.emit("news", rest);
  if (verb === "tick") setInterval(() => items.push("tick"), 500);
  if (verb === "ticked") return String(items.splice(0).length > 0);
  if (verb === "fail" && items.at(-1) !== "mended") throw new Error("broken");
  if (verb === "fail") items.push("retried");
  if (verb === "wait") items.push((await ctx.ask(rest, "add asked", { timeoutMs: 3_600_000 })).text);
  if (verb === "call") items.push(await (await fetch(rest, { method: "PUT", body: "x".repeat(5000) })).text());
  if (verb === "stop") return (isStopped = true), String(sent);
  if (verb === "flood" && !isStopped) {
    for (let i = 0; i < 8; i++) ctx.send("default/list/to" + i, "next " + sent);
    sent++;
    ctx.send(message.receiver, "flood");
  }
  if (verb === "next" && Number(rest) !== sent++) items.push("out of order");
  if (verb === "count") return sent + items.join();
  ctx.variant("colour");
  return items.join();
}`;

/** A server's data, with the settings that it keeps. */
function site(sets: readonly string[] = []) {
  const folder = testFolder();
  const directory = join(folder, "data");
  const optionsOf = (count: number, more: readonly string[] = []) => ({
    directory,
    sets: [...sets, ...more, `partitions.count=${count}`],
  });
  const start = async (count: number, more: readonly string[] = []) => {
    const server = await startServerProcess(optionsOf(count, more));
    const client = connect({ endpoint: server.endpoint });
    const stop = async (signal: NodeJS.Signals) => (client.close(), server.kill(signal));
    onTestFinished(() => stop("SIGKILL").then(() => undefined));
    const ask = async (key: string, text = "list", id?: string) =>
      (await client.ask(`default/list/${key}`, text, id === undefined ? {} : { id })).text;
    const deploy = (spec: object = {}, name = "list", added = "") => {
      const value = { language: "typescript", files: { "index.ts": SOURCE + added } };
      const text = manifest(name, JSON.stringify({ attemptsMax: 1, ...spec }));
      return client.deploy({ manifest: text, source: { $case: "bundle", value } });
    };
    /** Starts faster than `deploy`'s agent. Its actors add numbers, and answer with the sum and the number of messages. */
    const deployAdder = (spec: object = {}) => {
      const source = { $case: "module", value: fixtureModule("adder") } as const;
      return client.deploy({ manifest: manifest("list", JSON.stringify(spec)), source });
    };
    const caxton = async (...args: string[]) => {
      const { code, stdout, stderr } = await runCommand(["--endpoint", server.endpoint, ...args]);
      expect(code, stderr).toBe(0);
      return stdout;
    };
    const askAll = (text?: string) => Promise.all(KEYS.map((key) => ask(key, text)));
    return { server, client, stop, ask, askAll, deploy, deployAdder, caxton };
  };
  const repartition = (
    from: number,
    to: number,
    flags: string[] = [],
    env?: Record<string, string>,
  ) => {
    const own = [...optionsOf(from).sets, `storage.directory=${directory}`];
    return runStorage(["repartition", "--partitions", String(to), ...flags], own, env);
  };
  return { folder, directory, optionsOf, start, repartition };
}

async function onNats(sets: readonly string[] = []) {
  const nats = await startNatsServer({ storeBytesMax: 8 * 1024 ** 3 });
  onTestFinished(() => nats.dispose());
  const connection = await connectNats({ servers: nats.url });
  onTestFinished(() => connection.close());
  return {
    connection,
    stored: nats.directory,
    ...site(["storage.engine=jetstream", `storage.nats.servers=${nats.url}`, ...sets]),
  };
}

const all = (text: string): string[] => KEYS.map(() => text);

test("actors keep their memory, state, timers, handlers, mail, ids and dead letters", async () => {
  const { start, repartition, optionsOf } = site();
  const old = await start(2, SLEEPY);
  await Promise.all([old.deploy(), old.deploy({}, "held")]);
  await old.caxton("flag", "set", "list", "colour", "--split", "red=50,blue=50");
  await old.caxton("agent", "suspend", "held");
  for (let i = 0; i < 200; i++)
    await old.client.send("default/held/long", `add ${i} ${"x".repeat(2000)}`);
  for (const key of KEYS) {
    await expect(old.ask(key, "fail")).rejects.toMatchObject({ code: "AGENT_FAILED" });
    await old.ask(key, "add asleep", "first");
  }
  await allAsleep([old.server], KEYS.length);
  await old.stop("SIGTERM");
  // No snapshot has the turns of this run.
  const last = await start(2);
  for (const key of KEYS.slice(12)) await last.ask(key, "add awake");
  const report = await last.caxton("flag", "report", "list", "colour");
  await last.stop("SIGKILL");

  const dryRun = await repartition(2, 8, ["--dry-run"]);
  expect(dryRun.output).toMatch(
    /^Would split 2 partitions into 8, with 25 actors .*\nThat needs \d+ bytes/,
  );
  expect((await runServerToItsEnd(optionsOf(8))).stderr).toContain("repartition --partitions 8");
  expect(await repartition(2, 8)).toMatchObject({
    code: 0,
    output: expect.stringMatching(/^Split /) as string,
  });
  expect((await runServerToItsEnd(optionsOf(2))).stderr).toContain("Set partitions.count to 8");
  expect((await repartition(2, 8)).output).toContain("has 8 partitions already");
  expect((await repartition(8, 4)).output).toContain("can only be raised");

  const node = await start(8, SLEEPY);
  expect(await node.caxton("flag", "report", "list", "colour")).toBe(report);
  const wanted = KEYS.map((_, i) => (i < 12 ? "asleep" : "asleep,awake"));
  expect(await Promise.all(KEYS.map((key) => node.ask(key, "add asleep", "first")))).toEqual(
    all("asleep"),
  );
  expect(await node.askAll()).toEqual(wanted);
  expect(await node.caxton("state", "get", "default/list/k20", "last")).toContain("awake");
  await node.askAll("add mended");
  const { deadLetters } = await node.client.deadLetters.listDeadLetters({});
  for (const { id } of deadLetters) await node.client.deadLetters.retryDeadLetter({ id });
  expect(await node.askAll()).toEqual(wanted.map((text) => `${text},mended,retried`));
  await node.caxton("agent", "resume", "held");
  expect((await node.client.ask("default/held/long", "list")).text).toBe(
    [...Array(200).keys()].join(),
  );
  const history = await node.caxton("actor", "history", "default/list/k20");
  expect([history.includes("add mended"), history.includes("add awake")]).toEqual([true, false]);
  const [file, restored] = [join(testFolder(), "file"), site()];
  await node.caxton("backup", "create", file);
  await node.caxton("backup", "verify", file, "--replay");
  expect((await restore([file, "--to-directory", restored.directory])).code).toBe(0);
  expect(await (await restored.start(8)).askAll()).toEqual(await node.askAll());
});

test("open work goes on: timers, asks, long requests, and messages in flight in their order", async () => {
  const lengths: number[] = [];
  let isAnswering = false;
  const service = createServer((request, response) => {
    lengths.push(Number(request.headers["content-length"]));
    if (isAnswering) response.end("answered");
  });
  await once(service.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => (service.closeAllConnections(), void service.close()));
  const url = `http://127.0.0.1:${(service.address() as AddressInfo).port}`;
  const { start, repartition } = site(["egress.allowedAddresses=127.0.0.1", "workers.count=2"]);
  let old = await start(2);
  await old.deploy({ egress: [{ host: url }] });
  await old.client.send("default/list/caller", `call ${url}`);
  await until(() => lengths.length > 0);
  for (const key of KEYS) await old.client.send(`default/list/${key}`, "wait default/list/caller");
  await old.deploy({}, "timed");
  await Promise.all(KEYS.map((key) => old.client.ask(`default/timed/${key}`, "tick")));
  await old.client.send("default/list/source", "flood");
  for (;;) {
    await until(async () => (await old.ask("to0", "count")) !== "0");
    await old.stop("SIGKILL");
    const { code, output } = await repartition(2, 16, ["--dry-run"]);
    expect(code, output).toBe(0);
    if (!output.includes(" 0 messages")) break;
    old = await start(2);
  }
  expect((await repartition(2, 16)).code).toBe(0);

  isAnswering = true;
  const node = await start(16);
  const sent = await node.ask("source", "stop");
  for (let i = 0; i < 8; i++) await expect.poll(() => node.ask(`to${i}`, "count"), POLL).toBe(sent);
  for (const list of await node.askAll()) expect(list).toMatch(/^answered(,asked)+$/);
  expect(new Set(lengths)).toEqual(new Set([5000]));
  const ticked = async (key: string) =>
    (await node.client.ask(`default/timed/${key}`, "ticked")).text;
  await Promise.all(KEYS.map(ticked));
  await Promise.all(KEYS.map((key) => expect.poll(() => ticked(key), POLL).toBe("true")));
});

test.for(["embedded", "jetstream"])(
  "a kill leaves the old or the new partitions whole: %s",
  { timeout: 300_000 },
  async (engine) => {
    const { start, repartition, optionsOf } = engine === "embedded" ? site() : await onNats();
    let [count, node] = [1, await start(1)];
    await node.deployAdder();
    await node.askAll("1");
    const points = [
      "planned:1",
      "decided:1",
      "appending:1",
      "after-record:2",
      "after-deletion:3",
      "appending:3",
    ];
    for (const [i, point] of points.entries()) {
      await node.stop("SIGTERM");
      const env = { CAXTON_FAULT_POINT: `repartition.${point}` };
      expect(await repartition(count, 2 * count, [], env)).toEqual({ code: null, output: "" });
      const isDecided = i > 0;
      // Later points leave the same record and partition count, so their refusal would repeat this one.
      if (i <= points.indexOf("appending:1")) {
        const refused = await runServerToItsEnd(optionsOf(isDecided ? count : 2 * count));
        expect(refused.stderr).toContain(
          `Set partitions.count to ${isDecided ? 2 * count : count}`,
        );
      }
      // The command can finish its own work too.
      if (i === points.length - 1) expect((await repartition(count, 2 * count)).code).toBe(0);
      if (isDecided) count *= 2;
      node = await start(count);
      expect(await node.askAll("1"), point).toEqual(all(`${i + 2} ${i + 2}`));
    }
  },
);

test("a rollback restores the state from before an upgrade that no snapshot had", async () => {
  const { start, repartition } = site();
  const old = await start(2);
  await old.deploy();
  await old.askAll("add before");
  await old.deploy({}, "list", "export const version = 2;");
  await old.askAll("add after");
  await old.stop("SIGKILL");
  expect((await repartition(2, 8)).code).toBe(0);
  const node = await start(8);
  expect(await node.askAll()).toEqual(all("before,after"));
  await node.caxton("agent", "rollback", "list", "--restore", "--yes");
  expect(await node.askAll()).toEqual(all("before"));
  expect(await node.caxton("state", "get", "default/list/k20", "last")).toContain("before");
});

test("repeated webhooks are recognised, and a limit that would forget them refuses it", async () => {
  const { start, repartition } = site(["limits.webhookIdsMax=1", "limits.dedupWindowMs=1000"]);
  const deliver = async ({ restPort }: ServerProcess, id: number) => {
    const url = `http://127.0.0.1:${restPort}/agents/default/list/hook/k${id % 4}`;
    const headers = { "x-id": String(id) };
    const response = await fetch(url, { method: "POST", headers, body: "1" });
    expect(response.status, await response.text()).toBe(200);
  };
  // Each of the two partitions gets 800 receipts of 24 bytes, which exceed its quarter of 64 KiB.
  const webhooks = 1600;
  const deliverAll = async (server: ServerProcess) => {
    for (let from = 0; from < webhooks; from += 50)
      await Promise.all(Array.from({ length: 50 }, (_, i) => deliver(server, from + i)));
  };
  const http = [
    { path: "/hook/{key}", key: "{key}", public: true, idHeader: "x-id", requestsMax: 2000 },
  ];
  let node = await start(2);
  await node.deployAdder({ http });
  await deliverAll(node.server);
  // Replies become receipts only after `dedupWindowMs`.
  const expiredMs = Date.now() + 1000;
  await until(() => Date.now() > expiredMs);
  const low = ["--set", "limits.clientIdBytesMax=64KiB", "--dry-run"];
  await until(async () => {
    await Promise.all(KEYS.slice(4).map((key) => node.ask(key, "0")));
    await node.stop("SIGTERM");
    const { output } = await repartition(2, 8, low);
    if (output.includes("is too low for the receipts of webhooks")) return true;
    node = await start(2);
    return false;
  });
  expect((await repartition(2, 8)).code).toBe(0);
  node = await start(8);
  await deliverAll(node.server);
  const each = webhooks / 4;
  for (const key of KEYS.slice(0, 4)) expect(await node.ask(key, "0")).toBe(`${each} ${each + 1}`);
});

test("refuses what would not survive", async () => {
  const { start, repartition, directory } = site();
  const placeOf = (key: string, count: number) =>
    partitionOf(hashAddressText(`default/list/${key}`), count);
  const other = KEYS.find(
    (key) => placeOf(key, 2) === placeOf("k0", 2) && placeOf(key, 4) !== placeOf("k0", 4),
  );
  const groups = [{ name: "pair", strategy: "one_for_all", members: ["k0", other] }];
  let node = await start(2);
  await node.deploy({ supervision: { groups } });
  const builder = agentBuilder();
  builder.global("externref", true, [0xd0, 0x6f]);
  const value = builder.build();
  await node.client.deploy({ manifest: manifest("tables"), source: { $case: "module", value } });
  await node.client.send("default/tables/a", "x");
  await until(async () =>
    (await node.caxton("actor", "history", "default/tables/a")).includes(" x"),
  );
  const wanted = await node.askAll("add kept");
  expect((await repartition(2, 4)).output).toContain("STORAGE_LOCKED");
  await node.stop("SIGTERM");
  const { output } = await repartition(2, 4);
  expect(output).toMatch(/"pair" must be in one partition[^]*REPARTITION_REFUSED/);
  expect(output).toContain("default/tables/a: has no snapshot");

  node = await start(2, SLEEPY);
  expect(await node.askAll()).toEqual(wanted);
  await node.deploy({ upgrade: { keepPreviousMs: 0 } });
  await node.caxton("actor", "reset", "default/tables/a", "--yes");
  await allAsleep([node.server], KEYS.length);
  await node.stop("SIGTERM");
  expect((await repartition(2, 4, ["--dry-run"])).code).toBe(0);
  expect((await repartition(2, 4)).code).toBe(0);
  node = await start(4, SLEEPY);
  const rollback = await runCommand([
    "--endpoint",
    node.server.endpoint,
    "agent",
    "rollback",
    "list",
    "--yes",
  ]);
  expect(rollback.stderr).toContain("members are now in several partitions");
  await node.stop("SIGTERM");
  for (const entry of readdirSync(join(directory, "blobs"), {
    recursive: true,
    withFileTypes: true,
  })) {
    const path = join(entry.parentPath, entry.name);
    if (entry.isFile() && readFileSync(path).toString("latin1", 0, 4) === "CXP1") rmSync(path);
  }
  expect((await repartition(4, 8)).output).toMatch(
    /default\/list\/k\d+: has missing or damaged data/,
  );
});

test("with NATS, waiting sends and running nodes refuse it, and events keep their order", async () => {
  const { start, repartition, connection, folder, optionsOf } = await onNats();
  const publish = (key: string, text: string) =>
    jetstream(connection).publish(`caxton.v1.send.default.list.${key}`, text);
  let node = await start(2);
  await node.deploy({ publish: ["news"] });
  const elsewhere = [...optionsOf(2).sets, `storage.directory=${join(folder, "other")}`];
  const args = ["repartition", "--partitions", "32"];
  expect((await runStorage(args, elsewhere)).output).toContain("A node uses the storage");
  await node.stop("SIGTERM");
  for (const key of KEYS) await publish(key, "add waited");
  expect((await repartition(2, 32)).output).toContain("sends of NATS clients wait");
  await expect(publish("k0", "add refused")).rejects.toThrow();

  node = await start(2);
  await expect.poll(() => node.askAll(), POLL).toEqual(all("waited"));
  const jsm = await jetstreamManager(connection);
  await jsm.streams.update("CAXTON_default_EVENTS", { subjects: ["elsewhere"] });
  for (let i = 0; i < 10; i++) await node.askAll(`emit ${i} ${"x".repeat(4000)}`);
  // Waits in the mailbox, and emits as soon as the actor's new partition is open.
  await node.caxton("agent", "suspend", "list");
  for (const key of KEYS) await node.client.send(`default/list/${key}`, "emit 10");
  await node.stop("SIGKILL");
  expect((await repartition(2, 256)).output).toContain("too little space");
  // The heirs of heirs must wait for the first partitions' events too.
  expect((await repartition(2, 8)).code).toBe(0);
  expect((await repartition(8, 32)).code).toBe(0);

  node = await start(32);
  await node.caxton("agent", "resume", "list");
  for (const key of KEYS) await publish(key, "add later");
  await expect.poll(() => node.askAll(), POLL).toEqual(all("waited,later"));
  const events = await (
    await jetstream(connection).consumers.get("CAXTON_default_EVENTS")
  ).consume();
  const seen = new Map<string, string[]>();
  let left = 11 * KEYS.length;
  for await (const event of events) {
    seen.getOrInsert(event.subject, []).push(event.string());
    if (--left === 0) break;
  }
  expect([...seen.values()].map(String)).toEqual(all([...Array(11).keys()].join()));
});

test("the archive goes on with a new timeline, and restores both sides with any larger count", async () => {
  const archive = testFolder();
  const { start, repartition } = site([`backup.url=${archive}`, "backup.intervalMs=100"]);
  const archived = async (): Promise<number> => {
    const nowMs = Date.now();
    await caughtUp(await archiveAt(archive));
    return nowMs;
  };
  let node = await start(2);
  await node.deployAdder();
  await until(() =>
    archiveAt(archive)
      .then(caughtUp)
      .then(Boolean, () => false),
  );
  await node.askAll("700001");
  const beforeMs = await archived();
  await node.stop("SIGTERM");
  expect((await repartition(2, 4)).code).toBe(0);
  node = await start(4);
  await node.askAll("800002");
  for (const key of KEYS.slice(12))
    await node.caxton("actor", "delete", `default/list/${key}`, "--yes");
  const history = await node.caxton("actor", "history", "default/list/k1");
  expect([history.includes("| 800002"), history.includes("| 700001")]).toEqual([true, false]);
  await archived();
  await node.stop("SIGTERM");

  const [early, late] = [site(), site()];
  const from = ["--from", archive, "--to-directory"];
  const { output } = await restore(
    [...from, early.directory, ...toTime(beforeMs)],
    ["partitions.count=8"],
  );
  expect(output).toMatch(/Split 2 partitions into 8[^]*partitions.count=8/);
  for (const key of KEYS.slice(12)) expect(output).toContain(`default/list/${key}`);
  expect(await (await early.start(8)).askAll("0")).toEqual(all("700001 2"));
  expect((await restore([...from, late.directory], ["partitions.count=2"])).output).toContain(
    "partitions.count=4",
  );
  expect(await (await late.start(4)).askAll("0")).toEqual(
    KEYS.map((_, i) => (i < 12 ? "1500003 3" : "0 1")),
  );
  const verified = await runCommand(["backup", "verify", "--from", archive, "--replay"]);
  expect(verified.code, verified.stdout + verified.stderr).toBe(0);
});

test.for(["embedded", "cluster"])(
  "an erasure leaves no bytes in any heir, nor in the old partitions' data: %s",
  async (kind) => {
    const sets = [...QUICK, ...SLEEPY];
    const {
      start,
      repartition,
      directory,
      stored = directory,
    } = kind === "embedded"
      ? { ...site(sets), stored: undefined }
      : await onNats([...sets, "cluster.enabled=true", "node.id=a"]);
    const old = await start(2, ["retention.logMs=3600000"]);
    await deployNotes(old.server, "notes");
    await plantAll(old.client);
    await old.caxton("actor", "delete", `default/notes/${GONE[0]}`, "--yes");
    await old.stop("SIGKILL");
    expect((await repartition(2, 8)).code).toBe(0);
    const node = await start(8);
    await node.caxton("actor", "delete", `default/notes/${GONE[1]}`, "--yes");
    await expect.poll(() => filesWith("SECRET", stored), POLL).toEqual([]);
    expect((await node.client.ask("default/notes/b", "list")).text).toBe("notes: KEPT-b");
  },
);

test("refuses while the archive lacks the end of the log", async () => {
  const archive = join(testFolder(), "archive");
  const { start, repartition } = site([`backup.url=${archive}`, "backup.intervalMs=100"]);
  let node = await start(2);
  await until(() =>
    archiveAt(archive)
      .then(caughtUp)
      .then(Boolean, () => false),
  );
  await node.stop("SIGTERM");
  rmSync(archive, { recursive: true });
  writeFileSync(archive, "no folder");
  expect((await repartition(2, 4)).output).toContain("the archive can't be read");
  rmSync(archive);
  mkdirSync(archive);
  expect((await repartition(2, 4)).output).toContain("the archive lacks the end of the log");
  node = await start(2);
  await until(() =>
    archiveAt(archive)
      .then(caughtUp)
      .then(Boolean, () => false),
  );
  await node.stop("SIGTERM");
  expect((await repartition(2, 4)).code).toBe(0);
});
