/** Agents that compute for a long time: others need not wait, and their own memory and effects are exact. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { type ServerProcess, startServerProcess } from "../support/server.ts";
import { fixtureModule, manifest, refusal, Wire } from "../support/wire.ts";

const AGENT = `
import { TerminalError, type Context, type Message } from "caxton";

let count = 0;
const grown: Uint8Array[] = [];

function compute(): number {
  let sum = 0;
  for (let i = 0; i < 300_000; i++) sum = (sum * 31 + i) | 0;
  return sum;
}

export async function onMessage({ text }: Message, ctx: Context) {
  if (text === "forever") for (;;);
  compute();
  count++;
  grown.push(new Uint8Array(300_000).fill(count));
  ctx.state.put("count", String(count));
  if (text === "fail") throw new TerminalError("failed after its work");
  const echoed = await ctx.ask("default/echo/" + ctx.self, String(count));
  compute();
  return [grown.filter((bytes, i) => bytes.at(-1) === i + 1).length, ctx.state.getText("count"), echoed.text].join(" ");
}
`;

const directory = mkdtempSync(join(tmpdir(), "caxton-long-turns-"));
let server: ServerProcess;
let wire: Wire;

async function start(shares = true): Promise<void> {
  const sets = ["workers.count=1", "snapshots.intervalMs=100", `workers.shareTemplates=${shares}`];
  server = await startServerProcess({ directory, sets });
  wire = new Wire(server.endpoint);
}

beforeAll(async () => {
  await start();
  await wire.deploy(manifest("echo"), fixtureModule("echo"));
  const limits = "{attemptsMax: 1, limits: {turnTimeoutMs: 20000}}";
  await wire.deployTypeScript(manifest("computer", limits), { "index.ts": AGENT });
});

afterAll(async () => {
  wire.close();
  await server.dispose();
  rmSync(directory, { recursive: true, force: true });
});

/** Both actors count one message. */
async function round(number: number): Promise<void> {
  const answers = ["a", "b"].map((key) => wire.askText(`default/computer/${key}`, "count"));
  const expected = Array.from({ length: 3 }, () => number).join(" ");
  expect(await Promise.all(answers)).toEqual([expected, expected]);
}

async function sharedBytes(): Promise<number> {
  const metrics = await (await fetch(`http://127.0.0.1:${server.httpPort}/metrics`)).text();
  return Number(/^caxton_shared_template_bytes (\d+)/m.exec(metrics)![1]);
}

test("memory, state and effects of long turns are exact, with shared templates and with copies", async () => {
  let number = 0;
  for (const shares of [true, false]) {
    await round(++number);
    await round(++number);
    const failure = await refusal(wire.askText("default/computer/a", "fail"));
    expect(failure.message).toMatch(/failed after its work/);
    await round(++number);
    expect((await sharedBytes()) > 0).toBe(shares && process.platform === "linux");
    await server.kill("SIGKILL");
    wire.close();
    await start(!shares);
  }
  await round(++number);
}, 120_000);

test("others are served while a turn computes", async () => {
  let isOver = false;
  const computing = wire.askText("default/computer/c", "forever").finally(() => (isOver = true));
  computing.catch(() => undefined);
  for (let i = 0; i < 30; i++) expect(await wire.askText(`default/echo/${i}`, `${i}`)).toBe(`${i}`);
  expect(isOver).toBe(false);
}, 60_000);
