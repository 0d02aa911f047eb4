/** More actors than may have memory at once: the others leave, and come back as they were. */
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { ActorStatus } from "../../src/gen/caxton/v1/actor.ts";
import { type ServerProcess, startServerProcess } from "../support/server.ts";
import { fixtureModule, manifest, refusal, Wire } from "../support/wire.ts";

const WORKERS = 2;
const RESIDENTS_MAX = 8;
const ACTORS = 30;
const MIB = 1024 * 1024;

const directory = mkdtempSync(join(tmpdir(), "caxton-residents-"));
let server: ServerProcess;
let wire: Wire;

async function start(): Promise<void> {
  const sets = [`workers.count=${WORKERS}`, `limits.liveActorsMax=${RESIDENTS_MAX}`];
  server = await startServerProcess({ directory, sets });
  wire = new Wire(server.endpoint);
}

beforeAll(async () => {
  await start();
  for (const name of ["adder", "ticker"]) await wire.deploy(manifest(name), fixtureModule(name));
});

afterAll(async () => {
  wire.close();
  await server.dispose();
  rmSync(directory, { recursive: true, force: true });
});

/** Each actor adds 5 once more. */
async function round(number: number): Promise<void> {
  const answers = Array.from({ length: ACTORS }, (_, i) => wire.askText(`default/adder/${i}`, "5"));
  expect(await Promise.all(answers)).toEqual(
    Array.from({ length: ACTORS }, () => `${number * 5} ${number}`),
  );
}

/** Returns the most memory that a process has used so far. Returns 0 on systems without /proc. */
function peakBytes(pid: number): number {
  if (process.platform !== "linux") return 0;
  const [, kib] = /^VmHWM:\s+(\d+) kB$/m.exec(readFileSync(`/proc/${pid}/status`, "utf8"))!;
  return Number(kib) * 1024;
}

async function residents(): Promise<number> {
  const filter = { namespace: "", agent: "", status: ActorStatus.UNSPECIFIED };
  const request = { ...filter, pageSize: 1000, pageToken: "" };
  const { actors } = await wire.call(wire.actors.listActors.bind(wire.actors), request);
  return actors.filter((actor) => actor.memoryBytes > 0).length;
}

async function replayed(): Promise<number> {
  const { status } = await wire.call(wire.node.getStatus.bind(wire.node), {});
  return status!.partitions.reduce((sum, partition) => sum + partition.turnsReplayed, 0);
}

test("every actor goes on from where it was, while few have memory", async () => {
  for (let number = 1; number <= 2; number++) await round(number);
  // They come back from images: nothing is run again.
  expect(await replayed()).toBe(0);
  for (let i = 0; i < ACTORS; i++) await wire.askText(`default/adder/other-${i}`, "1");
  expect(await residents()).toBeLessThanOrEqual(RESIDENTS_MAX);
  await round(3);
});

test("an open handler survives that its actor leaves", async () => {
  const waited = wire.askText("default/ticker/x", "wait 1 500");
  for (let i = 0; i < ACTORS; i++) await wire.askText(`default/adder/other-${i}`, "1");
  expect(await waited).toBe("waited");
  expect(await wire.askText("default/ticker/x", "")).toBe("1:waited");
});

test("a start warms no more actors than may have memory", async () => {
  await server.kill("SIGKILL");
  wire.close();
  await start();
  await round(4);
  for (let i = 0; i < ACTORS; i++) await wire.askText(`default/adder/other-${i}`, "1");
  expect(await residents()).toBeLessThanOrEqual(RESIDENTS_MAX);
});

test("a node keeps its memory limit while its actors need more in turn, also after a start", async () => {
  const code = `
    import type { Context, Message } from "caxton";
    const kept: Uint8Array[] = [];
    export function onMessage(_: Message, ctx: Context): void {
      while (kept.length < 10) kept.push(new Uint8Array(1e6).fill(kept.length + 1));
      ctx.reply(String(kept.length));
    }`;
  const home = mkdtempSync(join(tmpdir(), "caxton-large-"));
  const sets = [`workers.count=${WORKERS}`, `limits.memoryBytesMax=${400 * MIB}`];
  for (const isFirst of [true, false]) {
    const small = await startServerProcess({ directory: home, sets });
    const client = new Wire(small.endpoint);
    if (isFirst) await client.deployTypeScript(manifest("large"), { "index.ts": code });
    const ask = (i: number): Promise<string> =>
      client.askText(`default/large/${i}`, "").catch(String);
    await Promise.all(
      Array.from({ length: 50 }, (_, i) =>
        expect.poll(() => ask(i), { timeout: 60_000, interval: 500 }).toBe("10"),
      ),
    );
    // Together, the actors have 500 MB.
    expect(peakBytes(small.pid)).toBeLessThan(550 * MIB);
    client.close();
    await small.dispose();
  }
  rmSync(home, { recursive: true, force: true });
});

test("a node without memory refuses new messages, and takes them again when there is some", async () => {
  const small = await startServerProcess({ sets: ["limits.memoryBytesMax=268435456"] });
  const client = new Wire(small.endpoint);
  // Actors without a log can't leave memory.
  await client.deploy(manifest("hostile", "{durability: ephemeral}"), fixtureModule("hostile"));
  // Each takes 16 MiB.
  const fill = async (): Promise<void> => {
    for (let i = 0; i < 1000; i++) await client.askText(`default/hostile/${i}`, "memory");
  };
  const { detail } = await refusal(fill());
  expect(detail).toMatchObject({ code: "MEMORY_FULL", retryable: true });
  const agent = { namespace: "default", name: "hostile" };
  await client.call(client.agents.deleteAgent.bind(client.agents), agent);
  await client.deploy(manifest("adder"), fixtureModule("adder"));
  await expect.poll(() => client.askText("default/adder/after", "1").catch(String)).toBe("1 1");
  client.close();
  await small.dispose();
});
