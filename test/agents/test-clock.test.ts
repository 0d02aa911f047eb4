/** The clock of `caxton/test`. */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { once } from "node:events";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { TestNode } from "caxton/test";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { startNode } from "../../sdk/agent/testing/index.ts";
import { SLEEPY } from "../support/sleepy-servers.ts";
import { manifestOf } from "../web/kit-node.ts";

const HOUR_MS = 3_600_000;
const DAY_MS = 24 * HOUR_MS;

/** Runs the steps of a message, and notes the outcome of each with the whole hours since the first. */
const SOURCE = `
const HOUR = ${HOUR_MS};
const notes = [];
const STEPS = {
  sleep: (ctx, hours) => ctx.sleep(hours * HOUR).then(() => "slept"),
  event: (ctx, hours) => ctx.event("go", { timeoutMs: hours * HOUR }).message,
  ask: async (ctx, key, steps) => (await ctx.ask("default/waits/" + key, steps, { timeoutMs: 9 * HOUR })).text,
  task: async (ctx, queue) => (await ctx.task(queue, "", { timeoutMs: 50 * HOUR, retryDelayMs: 2 * HOUR })).text,
  fetch: async (ctx, url) => (await fetch(url)).text(),
};
export async function onMessage(message, ctx) {
  if (message.sender.startsWith("caxton/schedule/")) return void notes.push(new Date().toISOString().slice(0, 13));
  if (message.text === "") return notes;
  const [own, begun] = [[], Date.now()];
  for (const [step, ...args] of message.json()) {
    const outcome = await STEPS[step](ctx, ...args).catch(({ code }) => code);
    own.push(outcome + " " + Math.round((Date.now() - begun) / HOUR));
    notes.push(own.at(-1));
  }
  ctx.state.put("done", "yes");
  return own.join();
}`;

const folder = mkdtempSync(join(tmpdir(), "caxton-clock-"));
afterAll(() => rmSync(folder, { recursive: true }));

const settingsOf = (sets: readonly string[]) =>
  Object.fromEntries(sets.map((set) => set.split("=") as [string, string]));

describe.for([
  ["two workers", ["workers.count=2"]],
  ["actors that fall asleep", SLEEPY],
] as const)("with %s", ([, sets]) => {
  let node: TestNode;
  const at = (key: string) => `default/waits/${key}`;
  const notesOf = async (address: string) => (await node.ask(address, "")).json<string[]>();

  async function deploy(name: string, spec: object = {}): Promise<void> {
    writeFileSync(join(folder, "index.ts"), SOURCE);
    writeFileSync(join(folder, "agent.yaml"), manifestOf(name, { reentrant: true, ...spec }));
    await node.deploy(folder);
  }

  beforeAll(async () => {
    node = await startNode({
      settings: settingsOf([...sets, "egress.allowedAddresses=127.0.0.1"]),
    });
    await deploy("waits");
  });
  afterAll(() => node.stop());

  test("waits end in their order and at their time, also across actors and a restart", async () => {
    const helpers = ["a", "b", "c", "d"].map((key) => [
      "ask",
      key,
      [
        ["sleep", 2],
        ["sleep", 1],
      ],
    ]);
    await node.send(at("lead"), [
      ...helpers,
      ["ask", "slow", [["sleep", 10]]],
      ["event", 72],
      ["sleep", 24 * 365],
    ]);
    await node.advance(92 * HOUR_MS);
    const early = [3, 6, 9, 12].map((hours) => `slept 2,slept 3 ${hours}`).concat("ASK_TIMEOUT 21");
    expect(await notesOf(at("lead"))).toEqual(early);
    await node.restart();
    await node.advance(400 * DAY_MS);
    expect(await notesOf(at("lead"))).toEqual([...early, "ASK_TIMEOUT 93", "slept 8853"]);
    expect(node.now - Date.now()).toBeGreaterThan(403 * DAY_MS);
  });

  test("an ask that is not awaited begins first, and a wait of exactly the time ends", async () => {
    const reply = node.ask(at("asked"), [["sleep", 5]]);
    await node.advance(5 * HOUR_MS);
    expect((await node.state(at("asked"), "done"))?.text).toBe("yes");
    expect((await reply).text).toBe("slept 5");
  });

  test.for(["durable", "ephemeral"])(
    "asks that wait in a mailbox have arrived too (%s)",
    async (durability) => {
      await deploy(durability, { reentrant: false, durability });
      const replies = [1, 2].map((hours) =>
        node.ask(`default/${durability}/a`, [["sleep", hours]]),
      );
      await node.advance(3 * HOUR_MS);
      expect((await Promise.all(replies)).map(({ text }) => text)).toEqual(["slept 1", "slept 2"]);
    },
  );

  test("the clock waits for HTTP calls and served tasks, and not for unserved ones", async () => {
    const service = createServer((_, response) => void setTimeout(() => response.end("got"), 100));
    await once(service.listen(0, "127.0.0.1"), "listening");
    onTestFinished(() => void service.close());
    const host = `http://127.0.0.1:${(service.address() as AddressInfo).port}`;
    await deploy("calls", { egress: [{ host }] });
    await node.serve("flaky", async ({ attempt }) => {
      await fetch(host);
      if (attempt < 3) throw new Error("not yet");
      return "ran";
    });
    await node.send("default/calls/a", [
      ["sleep", 1],
      ["fetch", host],
      ["task", "flaky"],
      ["task", "unserved"],
    ]);
    await node.advance(7 * DAY_MS);
    expect(await notesOf("default/calls/a")).toEqual([
      "slept 1",
      "got 1",
      "ran 5",
      "ASK_TIMEOUT 55",
    ]);
  });

  test("a schedule runs at each of its times since its deployment, and idle actors expire", async () => {
    await node.advance(DAY_MS - (node.now % DAY_MS));
    await deploy("daily", { schedules: [{ name: "morning", cron: "0 9 * * *", key: "a" }] });
    await deploy("brief", { expireAfterIdleMs: 2 * DAY_MS });
    await node.ask("default/brief/a", []);
    const mornings = [0, 1, 2].map((day) =>
      new Date(node.now + day * DAY_MS + 9 * HOUR_MS).toISOString().slice(0, 13),
    );
    await node.advance(DAY_MS);
    expect(await node.state("default/brief/a", "done")).toBeDefined();
    await node.advance(2 * DAY_MS);
    expect(await notesOf("default/daily/a")).toEqual(mornings);
    expect(await node.state("default/brief/a", "done")).toBeUndefined();
  });

  test.for([-1, Infinity, NaN])("advance(%d) is refused", async (ms) => {
    await expect(node.advance(ms)).rejects.toMatchObject({ code: "INVALID_ARGUMENT" });
  });
});
