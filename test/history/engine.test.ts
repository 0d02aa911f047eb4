/** The rebuilding of past moments from a node's storage, below the API. */
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { partitionOfReceiver } from "../../src/actors/message/address.ts";
import { nodeIdentity } from "../../src/actors/log/node-identity.ts";
import type { ActorPast } from "../../src/history/rebuild/actor-past.ts";
import { Inspector } from "../../src/history/inspector/inspector.ts";
import { PartBuilder } from "../../src/history/excerpts/part-builder.ts";
import { PastCode } from "../../src/history/rebuild/past-code.ts";
import { Past } from "../../src/history/rebuild/past.ts";
import { storedSource } from "../../src/history/rebuild/stored-source.ts";
import { rangeEnd, rangeStart } from "../../src/history/views/step-range.ts";
import { systemScheduler } from "../../src/base/scheduler.ts";
import { hashAddressText, partitionOf } from "../../src/actors/message/index.ts";
import { stateChanges } from "../../src/history/traces/log-jobs.ts";
import { SLEEPY } from "../support/sleepy-servers.ts";
import { AgentKernel } from "../support/agent-kernel.ts";

const source = (version: number) => `let total = 0;
  export async function onMessage(message, ctx) {
    if (message.text === "fail") {
      total = -1;
      console.log("drew " + Math.random() + " at " + Date.now());
      throw new Error("failed with " + Math.random());
    }
    if (message.text === "wait") await ctx.sleep(1);
    total++;
    ctx.state.put("total", String(total));
    console.log("v${version} has " + total);
    return total;
  }`;
const ADDRESS = "default/counter/a";
const NO_BOUNDS = { position: 0, timeMs: 0 };
let node: AgentKernel;

async function ports(bounds = NO_BOUNDS) {
  const start = { ...(await nodeIdentity(node.storage, 4)), limits: node.config.limits };
  return { start, source: storedSource(node.storage), bounds: () => Promise.resolve(bounds) };
}

async function openPast(bounds = NO_BOUNDS) {
  const { start, ...others } = await ports(bounds);
  const past = new Past({ ...start, ...others, code: new PastCode(others.source) });
  onTestFinished(() => past.close());
  return past;
}

const lines = async (copy: ActorPast) => (await copy.rerun()).logs.map(({ text }) => text);
const totalOf = (copy: ActorPast) => copy.actor?.state.get("total")?.toString();

beforeAll(async () => {
  node = await AgentKernel.start(["snapshots.turnsMax=100"]);
  await node.deploy("counter", source(1), { attemptsMax: 1 });
  for (let i = 1; i <= 450; i++) {
    if (i === 200) await node.deploy("counter", source(2), { attemptsMax: 1 });
    if (i === 300) await node.restart();
    if (i === 350) await node.ask("counter/a", "fail", "failing");
    await node.ask("counter/a", i === 420 ? "wait" : "", `m${i}`);
  }
  await Promise.all(["b", "c", "d", "e"].map((key) => node.ask(`counter/${key}`)));
});
afterAll(() => node.stop());

test("runs every past turn again, over checkpoints, an upgrade, a failure and a restart", async () => {
  const copy = await (await openPast()).open(ADDRESS, { kind: "earliest" });
  const logged: string[] = [];
  const others: string[] = [];
  for (let step = await copy.next(); step !== undefined; step = await copy.next()) {
    if (step.kind === "turn") logged.push(...(await lines(copy)));
    else others.push(step.kind);
    if (step.kind === "failed") await copy.rerun();
  }
  const totals = Array.from({ length: 450 }, (_, i) => `v${i < 199 ? 1 : 2} has ${i + 1}`);
  expect(logged).toEqual(totals);
  expect(others).toEqual(["upgrade", "failed", "dead-letter"]);
});

test.for([1, 99, 100, 101, 199, 200, 301, 419])("finds turn %i", async (turn) => {
  const past = await openPast();
  const copy = await past.open(ADDRESS, { kind: "turn", turn });
  expect(await lines(copy)).toEqual([`v${turn < 200 ? 1 : 2} has ${turn}`]);
  const again = await past.open(ADDRESS, { kind: "position", position: copy.position });
  expect([again.turn, again.step?.kind]).toEqual([turn, "turn"]);
  const then = await past.open(ADDRESS, { kind: "time", timeMs: copy.timeMs });
  expect(then.turn).toBeGreaterThanOrEqual(turn);
  expect(await then.next()).toBeDefined();
  expect(then.timeMs).toBeGreaterThan(copy.timeMs);
});

test("finds the end of the handler of a message", async () => {
  const past = await openPast();
  expect(totalOf(await past.open(ADDRESS, { kind: "message", id: "m7" }))).toBe("7");
  const waited = await past.open(ADDRESS, { kind: "message", id: "m420" });
  expect([waited.turn, totalOf(waited)]).toEqual([421, "420"]);
});

test("runs a failed turn with its own clock and random numbers", async () => {
  const copy = await (await openPast()).open(ADDRESS, { kind: "turn", turn: 349 });
  const step = await copy.next();
  if (step?.kind !== "failed") throw new Error("The next step is not the failure.");
  const { failure, logs, isExact } = await copy.rerun();
  expect(isExact).toBe(true);
  expect(failure!.reason).toContain(/failed with [\d.]+/.exec(step.failure.reason)![0]);
  expect(logs[0]!.text).toContain(`at ${step.failure.inputs!.nowMs}`);
});

test("makes no excerpt that lacks a turn", async () => {
  const past = await openPast();
  const copy = await past.open(ADDRESS, { kind: "turn", turn: 10 });
  const builder = new PartBuilder(past.ports, copy.partition, "default", false);
  expect(await builder.finish()).toBeDefined();
  await copy.nextTurn();
  expect(await builder.finish()).toBeUndefined();
});

test("shows nothing before the bounds", async () => {
  const { position } = await (await openPast()).open(ADDRESS, { kind: "turn", turn: 250 });
  const past = await openPast({ position, timeMs: 0 });
  expect((await past.open(ADDRESS, { kind: "earliest" })).turn).toBe(250);
  const codeAt = (point: Parameters<Past["open"]>[1]) =>
    past.open(ADDRESS, point).catch((error: unknown) => (error as { code: string }).code);
  expect(await codeAt({ kind: "turn", turn: 249 })).toBe("HISTORY_UNAVAILABLE");
  expect(await codeAt({ kind: "time", timeMs: 1 })).toBe("HISTORY_UNAVAILABLE");
  expect(await codeAt({ kind: "position", position: position - 1 })).toBe("HISTORY_UNAVAILABLE");
  expect(await codeAt({ kind: "message", id: "m249" })).toBe("POINT_NOT_FOUND");
  expect(await codeAt({ kind: "turn", turn: 452 })).toBe("POINT_NOT_FOUND");
});

test("does not show a part of a handler as the whole", async () => {
  const { position } = await (await openPast()).open(ADDRESS, { kind: "turn", turn: 420 });
  const past = await openPast({ position, timeMs: 0 });
  const point = { kind: "message", id: "m420" } as const;
  const start = rangeStart(past, await rangeEnd(past, { address: ADDRESS, until: point }), point);
  const run = async () => {
    while (!(await start.next()).done);
  };
  await expect(run()).rejects.toThrow("began before the history");
});

test("says where frames with turns of the actor are missing, and passes other gaps", async () => {
  const whole = await openPast();
  const { partition } = await whole.open(ADDRESS, { kind: "now" });
  const { source: stored } = whole.ports;
  const [, second, third] = await stored.starts(partition.id);
  async function* scan(id: number, from: number) {
    for await (const record of stored.log.scan(id, from)) {
      if (record.sequence !== second!.stateFrameNo + 10) yield record;
    }
  }
  const past = new Past({ ...whole.ports, source: { ...stored, log: { ...stored.log, scan } } });
  onTestFinished(() => past.close());
  const copy = await past.open(ADDRESS, { kind: "earliest" });
  await expect(copy.next({}, () => false)).rejects.toThrow(/gap after turn \d+\. It goes on after/);
  const keys = Array.from({ length: 50 }, (_, i) => `default/counter/idle${i}`);
  const idle = keys.find((key) => partitionOfReceiver(key, 4) === partition.id)!;
  const other = await past.open(idle, { kind: "earliest" });
  expect(await other.next()).toBeUndefined();
  expect(other.timeMs).toBeGreaterThanOrEqual(third!.timeMs);
});

test("yields all actors of an agent with their memory", async () => {
  const found: Record<string, string | undefined> = {};
  for await (const copy of (await openPast()).present("default/counter", expect.unreachable)) {
    await copy.memory();
    found[copy.address.at(-1)!] = totalOf(copy);
  }
  expect(found).toEqual({ a: "450", b: "1", c: "1", d: "1", e: "1" });
});

test("runs jobs on another thread, and refuses more than limits.historyJobsMax", async () => {
  const inspector = new Inspector({ ...(await ports()), scheduler: systemScheduler });
  onTestFinished(() => inspector.stop());
  const at = (turn: number) =>
    inspector
      .first("value", { address: ADDRESS, expression: "total", at: { kind: "turn", turn } })
      .then(
        ({ json }) => json,
        (error: unknown) => (error as { code: string }).code,
      );
  const answers = await Promise.all([10, 210, 310, 999, 11].map(at));
  expect(answers).toEqual(["10", "210", "310", "POINT_NOT_FOUND", "OVERLOADED"]);
  expect(await at(11)).toBe("11");
});

test("admits the job of a namespace while another one has taken all", async () => {
  const inspector = new Inspector({ ...(await ports()), scheduler: systemScheduler });
  onTestFinished(() => inspector.stop());
  const codeFor = (address: string) =>
    inspector.first("value", { address, expression: "1", at: { kind: "turn", turn: 999 } }).then(
      () => "",
      (error: unknown) => (error as { code: string }).code,
    );
  const addresses = [...Array<string>(5).fill(ADDRESS), ...Array<string>(3).fill("pay/bank/a")];
  const codes = await Promise.all(addresses.map(codeFor));
  expect(codes.flatMap((code, i) => (code === "OVERLOADED" ? [i] : []))).toEqual([4, 7]);
});

test("the state history shows an expiry, although the keys were set before the log begins", async () => {
  const own = await AgentKernel.start(SLEEPY);
  onTestFinished(() => own.stop());
  await own.deploy("counter", source(1));
  for (const key of ["a", "b"]) await own.ask(`counter/${key}`);
  await own.restart();
  const partition = partitionOf(hashAddressText(ADDRESS), 4);
  const first = (await own.storage.log.lastSequence(partition)) + 1;
  await own.deploy("counter", source(1), { expireAfterIdleMs: 1000 });
  const ends = async () => {
    const stored = storedSource(own.storage);
    const scan = (id: number, from: number) => stored.log.scan(id, Math.max(from, first));
    const start = { ...(await nodeIdentity(own.storage, 4)), limits: own.config.limits };
    const bounds = () => Promise.resolve(NO_BOUNDS);
    const past = new Past({ ...start, source: stored, bounds, code: new PastCode(stored) });
    // Only the list's own scan lacks the old frames, like a rebuild that starts at a checkpoint.
    const trimmed = { ...past.ports, source: { ...stored, log: { ...stored.log, scan } } };
    const listed = Object.assign(new Past(trimmed), { open: past.open.bind(past) });
    const range = { partition, first, last: await own.storage.log.lastSequence(partition) };
    const after = { frame: 0, ordinal: 0 };
    const request = { address: ADDRESS, prefix: "total", pageSize: 10, after, range };
    const pages = await Array.fromAsync(stateChanges(listed, request));
    await Promise.all([past.close(), listed.close()]);
    return pages[0]!.items;
  };
  await expect
    .poll(ends, { timeout: 20_000 })
    .toMatchObject([{ key: "total", value: undefined, sender: "expire" }]);
});
