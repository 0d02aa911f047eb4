/** A restored server does nothing outside until it is resumed, and repeats no call that the old server may have made. */
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from "vitest";
import { connect, type Task } from "../../sdk/client-ts/index.ts";
import { systemClock } from "../../src/base/clock.ts";
import { AgentKernel } from "../support/agent-kernel.ts";
import { runCommand } from "../support/command-line.ts";
import { startNatsServer } from "../support/nats-servers.ts";
import { type ServerProcess, startServerProcess } from "../support/server.ts";
import { fixtureModule, manifest } from "../support/wire.ts";
import { restore } from "./restore-support.ts";

const SETS = ["egress.allowedAddresses=127.0.0.1"];
const POLL = { timeout: 30_000 };

const folder = mkdtempSync(join(tmpdir(), "caxton-pause-"));
const seen: { path: string; key: unknown }[] = [];
const service = createServer((request, response) => {
  seen.push({ path: request.url!, key: request.headers["idempotency-key"] });
  response.end();
});
let url: string;

beforeAll(async () => {
  await once(service.listen(0, "127.0.0.1"), "listening");
  url = `http://127.0.0.1:${(service.address() as AddressInfo).port}`;
});
afterAll(() => {
  service.close();
  rmSync(folder, { recursive: true, force: true });
});

const keysOf = (path: string): unknown[] =>
  seen.filter((each) => each.path === path).map(({ key }) => key);

/** Each word of a message is a step: a path to call, a task, a sleep, or another actor that does the rest. */
const program = (): string => `
const outcomes = [];
export async function onMessage(message, ctx) {
  const steps = message.text.split(" ");
  if (steps[0] === "outcomes") return outcomes.join();
  if (steps[0] === "emit") return void ctx.emit("news", "x");
  if (steps[0] === "ask") return ctx.ask("default/pay/asked", "1", { timeoutMs: 1000 }).then(() => void outcomes.push("answered"));
  for (const [i, step] of steps.entries()) {
    if (step.startsWith("pay/")) return void ctx.send("default/" + step, steps.slice(i + 1).join(" "));
    if (step === "publish") return void ctx.emit("steps", steps.slice(i + 1).join(" "));
    if (step.startsWith("task")) {
      const options = { "task-once": { attemptsMax: 1 }, "task-keyed": { idempotencyKey: "order-2" }, "task-failing": { attemptsMax: 2, retryDelayMs: 0 } }[step];
      outcomes.push(await ctx.task("bank", step, options).then(({ text }) => text, ({ code }) => code));
      continue;
    }
    if (!step.startsWith("/")) { await ctx.sleep(Number(step)); continue; }
    const headers = step.endsWith("own") ? { "idempotency-key": "order-1" } : {};
    const post = { method: "POST", headers, body: "x".repeat(step.endsWith("long") ? 5000 : 1) };
    const made = fetch("${url}" + step, step.endsWith("read") ? {} : post);
    outcomes.push(await made.then(({ status }) => status, ({ code }) => code));
  }
  return "done";
}`;

const spec = (): object => ({
  reentrant: true,
  egress: [
    { host: url, paths: ["/charge/*"], idempotent: true },
    { host: url, paths: ["/mail/*"] },
  ],
});

async function start(name: string): Promise<ServerProcess> {
  const server = await startServerProcess({ directory: join(folder, name), sets: SETS });
  onTestFinished(() => server.dispose());
  return server;
}

/** Serves the tasks of the agent, and returns their keys so far. */
async function serve({ endpoint }: ServerProcess): Promise<string[]> {
  const client = connect({ endpoint });
  onTestFinished(() => client.close());
  const keys: string[] = [];
  const pay = ({ idempotencyKey, text }: Task) => {
    keys.push(idempotencyKey);
    if (text === "task-failing") throw new Error("not now");
    return "paid";
  };
  await client.serve("default/bank", pay, { onWarning: () => undefined }).ready;
  return keys;
}

async function caxton({ endpoint }: ServerProcess, ...args: string[]): Promise<string> {
  const { code, stdout, stderr } = await runCommand(["--endpoint", endpoint, ...args]);
  expect(code, stderr).toBe(0);
  return stdout.trim();
}

async function post({ restPort }: ServerProcess, path: string, body: object): Promise<Response> {
  const init = { method: "POST", headers: { "content-type": "application/json" } };
  return fetch(`http://127.0.0.1:${restPort}/api/v1/${path}`, {
    ...init,
    body: JSON.stringify(body),
  });
}

const send = (server: ServerProcess, key: string, content: string): Promise<unknown> =>
  post(server, "messages", { receiver: `default/pay/${key}`, content });

async function outcomes(server: ServerProcess, keys: readonly string[]): Promise<object> {
  const answers = keys.map(async (key) => {
    const ask = { receiver: `default/pay/${key}`, content: "outcomes" };
    const answer = (await (await post(server, "messages:ask", ask)).json()) as {
      reply: { content: string };
    };
    return [key, answer.reply.content] as const;
  });
  return Object.fromEntries(await Promise.all(answers));
}

async function backUp(server: ServerProcess, name: string): Promise<string> {
  await caxton(server, "backup", "create", join(folder, `${name}.backup`));
  return name;
}

async function startRestored(
  backup: string,
  name: string,
  ...flags: string[]
): Promise<ServerProcess> {
  const args = [join(folder, `${backup}.backup`), "--to-directory", join(folder, name), ...flags];
  expect(await restore(args)).toMatchObject({ code: 0 });
  return start(name);
}

/** Restarts the node as if its data were restored to this moment. */
async function pretendRestore(node: AgentKernel): Promise<void> {
  const { records } = node.storage;
  const identity = JSON.parse(
    Buffer.from((await records.get("node/identity"))!.value).toString(),
  ) as object;
  const restored = { restoredToMs: Date.now(), restoredAtS: Math.floor(Date.now() / 1000) + 1 };
  await records.put(
    "node/identity",
    Buffer.from(JSON.stringify({ ...identity, ...restored })),
    null,
  );
  await node.restart();
}

test("a restored server waits for the operator, and repeats no call that the service could not recognise", async () => {
  const first = await start("first");
  const manifest = {
    apiVersion: "caxton/v1",
    kind: "Agent",
    metadata: { name: "pay" },
    spec: spec(),
  };
  const bundle = { language: "typescript", files: { "index.ts": program() } };
  expect((await post(first, "agents", { manifest: JSON.stringify(manifest), bundle })).status).toBe(
    200,
  );
  expect(await caxton(first, "backup", "resume")).toBe("The server is not paused.");

  // A pause keeps this work unfinished until it is in a backup. Then the old server does all of it.
  const old = await startRestored(await backUp(first, "empty"), "old", "--paused");
  await first.dispose();
  const work = {
    open: "/mail/open /mail/next",
    sameKey: "/charge/open",
    timer: "1 /charge/timer /charge/own /mail/read 1 /mail/long",
    tasks: "task task-keyed task",
    once: "task-once",
    failing: "task-failing",
    chain: "1 pay/b pay/c pay/d pay/end /mail/chain",
  };
  for (const [key, steps] of Object.entries(work)) await send(old, key, steps);
  const keys = ["open", "sameKey", "timer", "tasks", "once", "failing", "end", "new"];
  const oldTasks = await serve(old);
  await outcomes(old, keys);
  await backUp(old, "cut");
  expect([seen, oldTasks]).toEqual([[], []]);
  await caxton(old, "backup", "resume");
  await expect.poll(() => [seen.length, oldTasks.length], POLL).toEqual([8, 6]);
  await old.dispose();

  let server = await startRestored("cut", "restored", "--paused");
  await send(server, "new", "/mail/new-long");
  await outcomes(server, keys);
  await server.kill("SIGKILL");
  server = await start("restored");
  const tasks = await serve(server);
  expect(server.lines.join()).toContain("paused timers, schedules, HTTP calls and events");
  expect(await caxton(server, "node", "status")).toContain("caxton backup resume");
  const metrics = await fetch(`http://127.0.0.1:${server.httpPort}/metrics`);
  expect(await metrics.text()).toContain("caxton_paused 1");
  await outcomes(server, keys);
  const waiting = await caxton(server, "backup", "resume", "--dry-run");
  expect(waiting).toMatch(/default\/pay +0 +2 +0 +6 +3\n/);
  expect(waiting).toContain("default/pay/once: task bank");
  expect(waiting).toContain(`default/pay/open: POST ${url}/mail/open`);
  expect((await post(server, "backup/pause:resume", { stoppedAtMs: 1 })).status).toBe(400);
  for (const [why, ...args] of [
    ["can't be in the future", "2999-01-01", "--dry-run"],
    ["can't be before 20", "1d", "--dry-run"],
    ["can't be before 20", "1d", "--yes"],
  ]) {
    const resume = ["--endpoint", server.endpoint, "backup", "resume", "--stopped-at", ...args];
    const { code, stdout, stderr } = await runCommand(resume);
    expect(stderr).toContain(why);
    expect([code === 0, stdout]).toEqual([false, ""]);
  }
  expect([seen.length, tasks.length]).toEqual([8, 0]);

  expect(await caxton(server, "backup", "resume")).toContain("Resumed. Until");
  await expect.poll(() => outcomes(server, ["end"]), POLL).not.toEqual({ end: "" });
  expect(await outcomes(server, ["end"])).toEqual({ end: "OUTCOME_UNKNOWN" });
  await expect
    .poll(() => outcomes(server, keys), POLL)
    .toEqual({
      open: "OUTCOME_UNKNOWN,OUTCOME_UNKNOWN",
      sameKey: "200",
      timer: "OUTCOME_UNKNOWN,200,200,OUTCOME_UNKNOWN",
      tasks: "paid,paid,OUTCOME_UNKNOWN",
      once: "OUTCOME_UNKNOWN",
      failing: "OUTCOME_UNKNOWN",
      end: "OUTCOME_UNKNOWN",
      new: "200",
    });
  expect(oldTasks).toEqual(expect.arrayContaining(tasks));
  await send(server, "later", "1 pay/b pay/c /mail/later");
  await expect.poll(() => seen.length, POLL).toBe(13);
  const [key, repeated] = keysOf("/charge/open");
  expect([repeated, keysOf("/charge/own")]).toEqual([key, ["order-1", "order-1"]]);
  expect(new Set(seen.map((each) => each.key)).size).toBe(11);
  await server.dispose();

  seen.length = 0;
  const unpaused = await startRestored("cut", "unpaused", "--no-paused");
  await expect.poll(() => outcomes(unpaused, ["end"]), POLL).toEqual({ end: "OUTCOME_UNKNOWN" });
  expect(keysOf("/mail/open")).toEqual([]);
}, 180_000);

test("the compensation of a handler from before the restore is old work", async () => {
  const node = await AgentKernel.start(SETS);
  onTestFinished(() => node.stop());
  const source = `
    let outcome = "";
    export async function onMessage({ text }, ctx) {
      if (text === "outcome") return outcome;
      try { await ctx.sleep(1e9); } finally {
        outcome = await fetch("${url}/charge/release", { method: "POST" }).then(({ status }) => String(status), ({ code }) => code);
      }
    }`;
  await node.deploy("holds", source, spec());
  const begin = async (key: string): Promise<void> => {
    const receiver = `default/holds/${key}`;
    await node.kernel.messages.send({ receiver, id: "job", content: Buffer.from("hold") });
    await expect
      .poll(() => node.kernel.actors.get(receiver), POLL)
      .toMatchObject({ status: "open" });
  };
  await begin("old");
  await pretendRestore(node);
  await begin("new");
  for (const [key, outcome] of [
    ["old", "OUTCOME_UNKNOWN"],
    ["new", "200"],
  ]) {
    await node.kernel.messages.cancel({ receiver: `default/holds/${key}`, id: "job" });
    await expect.poll(() => node.ask(`holds/${key}`, "outcome"), POLL).toBe(outcome);
  }
  expect(keysOf("/charge/release")).toHaveLength(1);
});

test("the retry of a dead letter from before the restore is old work", async () => {
  const old = await start("with-letter");
  const head = { apiVersion: "caxton/v1", kind: "Agent", metadata: { name: "pay" } };
  const bundle = { language: "typescript", files: { "index.ts": program() } };
  const deployment = { manifest: JSON.stringify({ ...head, spec: spec() }), bundle };
  await post(old, "agents", deployment);
  await caxton(old, "agent", "suspend", "pay");
  await send(old, "a", "/mail/letter");
  await caxton(old, "agent", "delete", "pay", "--yes");
  await post(old, "agents", deployment);
  await backUp(old, "letter");
  await old.dispose();

  const server = await startRestored("letter", "retrying");
  const [id] = /^\d\S*/m.exec(await caxton(server, "dead-letter", "list"))!;
  await caxton(server, "dead-letter", "retry", id);
  await expect.poll(() => outcomes(server, ["a"]), POLL).toEqual({ a: "OUTCOME_UNKNOWN" });
});

test("old work stays old in the subscriber of a topic", async () => {
  const old = await start("publisher");
  const topics = { ...spec(), publish: ["steps"], subscribe: ["steps"] };
  const head = { apiVersion: "caxton/v1", kind: "Agent", metadata: { name: "pay" } };
  const bundle = { language: "typescript", files: { "index.ts": program() } };
  await post(old, "agents", { manifest: JSON.stringify({ ...head, spec: topics }), bundle });
  // Without NATS, the event stays in the log.
  await post(old, "messages:ask", { receiver: "default/pay/a", content: "publish /mail/emitted" });
  await caxton(old, "agent", "suspend", "pay");
  await send(old, "a", "publish /mail/waiting");
  await backUp(old, "topic");
  await old.dispose();

  const nats = await startNatsServer();
  onTestFinished(() => nats.dispose());
  const sets = [...SETS, "storage.engine=jetstream", `storage.nats.servers=${nats.url}`];
  const directory = join(folder, "subscriber");
  const args = [join(folder, "topic.backup"), "--to", "jetstream", "--to-directory", directory];
  expect(await restore(args, sets)).toMatchObject({ code: 0 });
  const server = await startServerProcess({ directory, sets });
  onTestFinished(() => server.dispose());
  await caxton(server, "agent", "resume", "pay");
  const subscriber = () => outcomes(server, ["default"]);
  await expect.poll(subscriber, POLL).toEqual({ default: "OUTCOME_UNKNOWN,OUTCOME_UNKNOWN" });
  await send(server, "b", "publish /mail/published");
  await expect.poll(subscriber, POLL).toEqual({ default: "OUTCOME_UNKNOWN,OUTCOME_UNKNOWN,200" });
});

test("a pause holds events, schedules and the deadlines of asks, and the operator can have calls repeated", async () => {
  const node = await AgentKernel.start(SETS);
  onTestFinished(() => node.stop());
  const schedules = [{ name: "tick", cron: "* * * * *", content: "/mail/tick" }];
  await node.deploy("pay", program(), spec());
  await node.storage.records.put(
    "node/pause",
    Buffer.from(`{"atMs":${Date.now()},"reason":"a test"}`),
    0,
  );
  await node.restart();
  await node.deploy("pay", program(), { ...spec(), schedules });
  const clock = vi.spyOn(systemClock, "wallMs").mockImplementation(() => Date.now() + 60_000);
  onTestFinished(() => clock.mockRestore());
  const events: string[] = [];
  const stop = node.kernel.events.consume("test", {
    deliver: async ({ id }) => void events.push(id),
  });
  const tell = (key: string, text: string): Promise<unknown> =>
    node.kernel.messages.send({
      receiver: `default/pay/${key}`,
      content: Buffer.from(text),
      contentType: "text/plain",
    });
  for (const text of ["emit", "ask", "1500"]) await tell("a", text);

  // When the longer timer is due, the deadline of the ask has passed.
  const waiting = async (): Promise<unknown> => (await node.kernel.pause.report()).agents;
  await expect.poll(waiting, POLL).toMatchObject([{ timersDue: 2, schedulesDue: 1, calls: 0 }]);
  expect(events).toEqual([]);
  await node.kernel.pause.resume({ repeatsCalls: false });
  await expect.poll(() => node.ask("pay/a", "outcomes"), POLL).toBe("answered");
  await expect.poll(() => events.length, POLL).toBe(1);
  await expect.poll(() => node.ask("pay/default", "outcomes"), POLL).toMatch(/^OUTCOME_UNKNOWN/);
  await stop();

  await node.storage.records.put(
    "node/pause",
    Buffer.from(`{"atMs":${Date.now()},"reason":"a test"}`),
    0,
  );
  await node.restart();
  await tell("b", "1 /mail/repeated");
  await node.ask("pay/b", "outcomes");
  await node.restart();
  await node.kernel.pause.resume({ repeatsCalls: true });
  await expect.poll(() => node.ask("pay/b", "outcomes"), POLL).toBe("200");
}, 120_000);

/** Each message but `release` and `outcomes` is a job that takes a lock. The job `order` is run by a timer. */
const locking = (version: number): string => `
const outcomes = [];
let lock = Promise.resolve(), release;
const call = (path, method = "POST") => fetch("${url}/mail/" + path, { method }).then(({ status }) => status, ({ code }) => code);
const locked = (job) => (lock = lock.then(job));
function pay(key) {
  const paid = locked(async () => outcomes.push(await call("locking-" + key)));
  if (key === "message") return paid;
}
export function onMessage({ text }, ctx) {
  if (text === "order") setTimeout(pay, 1, ctx.key);
  if (text === "call") locked(() => call("held", "GET").then(() => call("held", "GET")));
  if (text === "sleep") locked(() => ctx.sleep(100).then(() => ctx.sleep(100)));
  if (text === "message") locked(() => new Promise((resolve) => (release = resolve)));
  if (text === "release") release();
  if (text === "new") return ctx.sleep(1).then(() => locked(() => call("new"))).then(String);
  return text === "outcomes" ? outcomes.join() : "${version}";
}
export function importTimers(timers) {
  for (const { dueMs, args } of timers) setTimeout(pay, dueMs - Date.now(), ...args);
}`;

test("old work stays old behind a lock of new work, and when its timers are set again", async () => {
  const node = await AgentKernel.start(SETS);
  onTestFinished(() => node.stop());
  const put = (key: string, value: object): Promise<unknown> =>
    node.storage.records.put(key, Buffer.from(JSON.stringify(value)), null);
  for (const name of ["locks", "timers"]) await node.deploy(name, locking(1), spec());
  await put("node/pause", { atMs: Date.now(), reason: "a test" });
  await node.restart();
  await node.ask("locks/restored", "order");
  await node.deploy("locks", locking(2), spec());
  expect(await node.ask("locks/restored")).toBe("2");
  const holders = ["call", "sleep", "message"];
  const actors = [...holders.map((key) => `locks/${key}`), "locks/reverted", "timers/imported"];
  for (const actor of actors) await node.ask(actor, "order");
  await pretendRestore(node);

  const expectRefusal = async (actor: string): Promise<void> => {
    await expect.poll(() => node.ask(actor, "outcomes"), POLL).not.toBe("");
    expect.soft(await node.ask(actor, "outcomes"), actor).toBe("OUTCOME_UNKNOWN");
  };
  for (const key of holders) await node.ask(`locks/${key}`, key);
  await node.deploy("timers", locking(2), spec());
  expect(await node.ask("timers/imported")).toBe("2");
  await node.kernel.pause.resume({ repeatsCalls: false });
  const waiter = () => node.kernel.actors.get("default/locks/message");
  await expect.poll(waiter, POLL).toMatchObject({ status: "open" });
  await node.ask("locks/message", "release");
  for (const actor of actors) await expectRefusal(actor);

  const { replacements, releases } = node.kernel;
  const [address, to] = ["default/locks/reverted", { kind: "turn", turn: 1 } as const];
  await replacements.revert({ address, to, dryRun: false, ifTurn: undefined });
  await replacements.fork({ address, key: "fork", at: to, release: true });
  for (const actor of ["locks/reverted", "locks/fork"]) await expectRefusal(actor);
  await releases.rollback({ namespace: "default", name: "locks", to: undefined, restore: true });
  expect(await node.ask("locks/restored")).toBe("1");
  await expectRefusal("locks/restored");
  expect(seen.filter(({ path }) => path.includes("locking"))).toEqual([]);
  for (const actor of actors) expect(await node.ask(actor, "new"), actor).toBe("200");
}, 120_000);

test("a pause holds a rollout whose step has ended, and lists it", async () => {
  const old = await start("rolling");
  const client = connect({ endpoint: old.endpoint });
  onTestFinished(() => client.close());
  const source = { $case: "module", value: fixtureModule("adder") } as const;
  await client.deploy({ manifest: manifest("shop"), source });
  // Keeps the old server from passing the step.
  await caxton(old, "agent", "suspend", "shop");
  const steps = "{upgrade: {steps: [{percent: 1, holdMs: 0}]}}";
  await client.deploy({ manifest: manifest("shop", steps), source });

  const restored = await startRestored(
    await backUp(old, "rolling"),
    "rolling-restored",
    "--paused",
  );
  await caxton(restored, "agent", "resume", "shop");
  const status = () => caxton(restored, "rollout", "status", "shop");
  expect(await status()).toContain("the server is paused");
  expect(await caxton(restored, "backup", "resume", "--yes")).toContain(
    "ends one:\n  default/shop",
  );
  await expect.poll(status, POLL).toContain("all steps have passed");
});
