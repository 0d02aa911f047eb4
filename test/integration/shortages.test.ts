/** A node that is short of storage or memory warns and refuses growth, while its actors still answer. */
import { randomBytes } from "node:crypto";
import { jetstream } from "@nats-io/jetstream";
import { connect } from "@nats-io/transport-node";
import { afterAll, expect, onTestFinished, test, vi } from "vitest";
import { MIB } from "../../src/base/quantities/units.ts";
import type { NodeStatus } from "../../src/gen/caxton/v1/node.ts";
import { AgentKernel } from "../support/agent-kernel.ts";
import { type ServerOptions, type ServerProcess, startServerProcess } from "../support/server.ts";
import { agentBuilder, call, i32, ModuleBuilder } from "../support/wasm-builder.ts";
import { fixtureModule, manifest, refusal, Wire, type WireError } from "../support/wire.ts";
import { startNats, startNode } from "./nats/node-process.ts";
import { smallDisk } from "./nats/small-disk.ts";
import { removeFolders } from "./nats/support.ts";

const SOON = { timeout: 60_000, interval: 50 };
const ONE = "default/probe/one";
const LARGE = `put large ${randomBytes(150_000).toString("base64")}`;

interface Node {
  readonly server: ServerProcess;
  readonly wire: Wire;
}

afterAll(removeFolders);

async function start(options: ServerOptions): Promise<Node> {
  const server = await startServerProcess(options);
  const wire = new Wire(server.endpoint);
  onTestFinished(async () => {
    wire.close();
    await server.dispose();
  });
  return { server, wire };
}

async function deployProbe({ wire }: Node, name = "probe"): Promise<void> {
  await wire.deploy(manifest(name), fixtureModule("probe"));
}

/** Resolves with the reply, or with the code of the error. */
function ask({ wire }: Node, receiver: string, text: string): Promise<string> {
  return wire.askText(receiver, text).catch((error: unknown) => (error as WireError).detail!.code);
}

/** Gives each of so many actors 200 KB of key-value state. Retries while the log or the memory is full. */
async function fill(node: Node, agent: string, actors: number): Promise<void> {
  for (let i = 0; i < actors; i++)
    await expect.poll(() => ask(node, `default/${agent}/${i}`, LARGE), SOON).toBe("ok");
}

async function statusOf({ wire }: Node): Promise<NodeStatus> {
  return (await wire.call(wire.node.getStatus.bind(wire.node), {})).status!;
}

async function metricsOf({ server }: Node): Promise<Record<string, number>> {
  const text = await (await fetch(`http://127.0.0.1:${server.httpPort}/metrics`)).text();
  const lines = Array.from(text.matchAll(/^caxton_(\w+) (\S+)$/gm));
  return Object.fromEntries(
    lines.map(([, name, value]) => [name!, value === "+Inf" ? Infinity : Number(value)]),
  );
}

async function expectRefusedGrowth(node: Node, reason: RegExp): Promise<void> {
  await expect.poll(() => metricsOf(node), SOON).toMatchObject({ growth_refused: 1, ready: 1 });
  expect((await statusOf(node)).warnings.join("\n")).toMatch(reason);
  await expect.poll(() => ask(node, ONE, "get small"), SOON).toBe("abc");
  expect(await ask(node, "default/probe/new", "self")).toBe("STORAGE_FULL");
}

test("counts blobs beyond the limit of the log, also after a restart, and refuses nothing", async () => {
  const logBytesMax = 16 * MIB;
  const sets = [`storage.sizeBytesMax=${logBytesMax}`, "snapshots.intervalMs=100"];
  const first = await start({ sets: [...sets, "limits.liveActorsMax=1", "retention.logMs=0"] });
  await deployProbe(first);
  await fill(first, "probe", 200);
  await expect
    .poll(() => metricsOf(first), SOON)
    .toMatchObject({
      sleeping_actors: 200,
      awake_actor_bytes: 0,
      checkpoints_in_progress: 0,
      warnings: 0,
    });
  await first.server.kill("SIGTERM");

  const node = await start({ sets, directory: first.server.directory });
  await expect
    .poll(async () => (await statusOf(node)).storage!.totalBytes, SOON)
    .toBeGreaterThan(2 * logBytesMax);
  const { storage, partitions } = await statusOf(node);
  expect(storage!.bytes).toBeLessThanOrEqual(logBytesMax);
  expect(storage!.bytesMax).toBe(logBytesMax);
  expect(storage!.totalBytesMax).toBeGreaterThan(storage!.totalBytes);
  expect(partitions.reduce((sum, each) => sum + each.sleepingActors, 0)).toBe(200);
  expect(await ask(node, "default/probe/0", "put more a")).toBe("ok");
  expect(await ask(node, "default/probe/new", "put more a")).toBe("ok");
  const metrics = await metricsOf(node);
  expect(metrics).toMatchObject({ growth_refused: 0, storage_scarce: 0 });
  expect(metrics["storage_bytes"]).toBeGreaterThan(2 * logBytesMax);
  // The alerts of earlier releases read this quotient, and must not fire because more is counted.
  expect(metrics["storage_bytes"]! / metrics["storage_bytes_max"]!).toBeLessThan(0.85);
  expect(metrics["storage_bytes"]! / metrics["storage_bytes_max"]!).toBeGreaterThanOrEqual(
    (0.999 * metrics["storage_log_bytes"]!) / logBytesMax,
  );
  expect(metrics["actor_wakes_total"]).toBeGreaterThan(0);
  expect(metrics["sleeper_index_bytes"]).toBeGreaterThan(0);
});

test("refuses growth on a nearly full disk, until a deletion has freed space", async ({ skip }) => {
  const disk = await smallDisk(200);
  if (disk === undefined) return skip();
  const { directory, via } = disk;
  const node = await start({
    directory,
    via,
    sets: ["snapshots.intervalMs=100", "retention.logMs=0"],
  });
  for (const name of ["probe", "large"]) await deployProbe(node, name);
  await ask(node, ONE, "put small abc");
  // Ends in the middle of a segment of the log, so that no new segment takes the free space below.
  await fill(node, "large", 50);
  await expect
    .poll(async () => (await metricsOf(node))["sleeping_actors"], SOON)
    .toBeGreaterThanOrEqual(50);

  // The reserve is an eighth of storage.sizeBytesMax, 8 MiB. The disk is filled again and again, because checkpoints free space.
  await expect
    .poll(() => (disk.fill(14), metricsOf(node)), SOON)
    .toMatchObject({ storage_scarce: 1, growth_refused: 0, warnings: 1 });
  expect(await ask(node, "default/probe/two", "put small abc")).toBe("ok");

  await expect
    .poll(() => (disk.fill(5), metricsOf(node)), SOON)
    .toMatchObject({ growth_refused: 1 });
  await expectRefusedGrowth(node, /the disk has \d+ MiB free/);
  expect(await ask(node, "default/large/0", "list")).toBe("large");
  const { message, detail } = await refusal(node.wire.askText("default/probe/new", "self"));
  expect(detail).toMatchObject({ code: "STORAGE_FULL", retryable: true });
  expect(message).toMatch(/refuses new actors and sends, because .* enlarge the disk/);

  const { agents } = node.wire;
  await node.wire.call(agents.deleteAgent.bind(agents), { namespace: "default", name: "large" });
  await expect.poll(() => ask(node, "default/probe/new", "put more a"), SOON).toBe("ok");
});

test("loses no answered message when a full disk stalls the checkpoints", async ({ skip }) => {
  const disk = await smallDisk(200);
  if (disk === undefined) return skip();
  const { directory, via } = disk;
  const first = await start({ directory, via, sets: ["snapshots.intervalMs=100"] });
  await deployProbe(first);
  await ask(first, ONE, "put small abc");
  await expect
    .poll(() => (disk.fill(0), metricsOf(first)), SOON)
    .toMatchObject({ storage_scarce: 1 });
  // The log's segment is allocated already, so the log still has space.
  const keys = Array.from({ length: 10 }, (_, i) => `key${i}`);
  const put = async (key: string) => expect(await ask(first, ONE, `put ${key} ${key}`)).toBe("ok");
  for (const key of keys.slice(0, 5)) await put(key);
  // The next checkpoint is too large for the space that an earlier one may still free.
  expect(await ask(first, ONE, LARGE)).toBe("ok");
  await expect
    .poll(() => JSON.stringify(first.server.log()), SOON)
    .toContain("delayed a checkpoint");
  for (const key of keys.slice(5)) await put(key);
  await first.server.kill("SIGKILL");

  disk.empty();
  const node = await start({ directory, via });
  for (const key of keys) expect(await ask(node, ONE, `get ${key}`)).toBe(key);
});

test("frees the reusable files in a shortage, and marks its refusals for the topics", async () => {
  const node = await AgentKernel.start();
  onTestFinished(() => node.stop());
  await node.deploy("probe", fixtureModule("probe"));
  const freed = vi.spyOn(node.storage, "freeReusable");
  vi.spyOn(node.storage, "space").mockResolvedValue({ bytes: 0, bytesFree: 1, boundBy: "disk" });
  await expect.poll(() => freed.mock.calls.length, SOON).toBeGreaterThan(0);
  const send = () => node.kernel.messages.send({ receiver: ONE, content: Buffer.from("self") });
  await expect
    .poll(() => send().catch((error: unknown) => error), SOON)
    .toMatchObject({ code: "STORAGE_FULL", isGrowthRefusal: true });
});

test("refuses growth near the limit of the NATS account, and lets stored sends wait", async () => {
  const nats = await startNats({
    configuration: `accounts { A { jetstream: { max_file: 2GB }, users: [{ user: a, password: a }] } }`,
    storeBytesMax: 4096 * MIB,
    user: "a",
    password: "a",
  });
  const limit = (size: string): void => {
    nats.reconfigure((text) => text.replace(/max_file: \w+/, `max_file: ${size}`));
    process.kill(nats.pid!, "SIGHUP");
  };
  const env = { CAXTON_NATS_PASSWORD: "a" };
  const node = await startNode(nats.url, { sets: ["storage.nats.user=a"], env });
  await deployProbe(node);
  await ask(node, ONE, "put small abc");
  limit("6MB");
  await expectRefusedGrowth(node, /the NATS account has \d MiB free/);

  const client = await connect({ servers: nats.url, user: "a", pass: "a" });
  onTestFinished(() => client.close());
  await jetstream(client).publish("caxton.v1.send.default.probe.one", "put sent a");
  expect(await ask(node, ONE, "get sent")).toBe("none");
  limit("-1");
  await expect.poll(() => ask(node, ONE, "get sent"), SOON).toBe("a");
  await expect.poll(() => metricsOf(node), SOON).toMatchObject({ warnings: 0 });
  expect((await statusOf(node)).storage!.totalBytesMax).toBe(0);
});

/** Each of its actors stores its 64 KiB of memory under three keys. Unlike the probe, it runs at any cluster version. */
function hoarder(): Uint8Array {
  const builder = new ModuleBuilder();
  const put = builder.importFunction("caxton", "state_put", ["i32", "i32", "i32", "i32"], []);
  const puts = [1, 2, 3].flatMap((keyBytes) => [
    ...[0, keyBytes, 0, 65_536].flatMap(i32),
    ...call(put),
  ]);
  return agentBuilder([...puts, ...i32(0)], builder).build();
}

test("refuses new actors when memory is nearly full, until actors are deleted", async () => {
  const bytesMax = 384 * MIB;
  // No actor sleeps at this cluster version.
  const node = await start({
    sets: [`limits.memoryBytesMax=${bytesMax}`, "storage.sizeBytesMax=1Gi", "cluster.versionMax=7"],
  });
  await node.wire.deploy(manifest("adder"), fixtureModule("adder"));
  await node.wire.deploy(manifest("large"), hoarder());
  await ask(node, "default/adder/one", "1");
  let actors = 0;
  const create = (): Promise<string> =>
    node.wire.askText(`default/large/${actors++}`, "").catch(String);
  while ((await metricsOf(node))["memory_bytes"]! < 0.85 * bytesMax)
    for (let i = 0; i < 5; i++) await create();
  // Faster growth could fill the memory before the node has seen that it stays scarce.
  // It takes hundreds of actors, while the node collects its garbage each second.
  const slowly = { timeout: 480_000, interval: 50 };
  await expect
    .poll(create, slowly)
    .toMatch(/refuses new actors, because its memory is nearly full/);
  await expect
    .poll(async () => (await create(), metricsOf(node)), slowly)
    .toMatchObject({ growth_refused: 1, memory_scarce: 1, memory_full: 0 });
  await expect.poll(() => ask(node, "default/adder/one", "1"), SOON).toBe("2 2");

  const { agents } = node.wire;
  await node.wire.call(agents.deleteAgent.bind(agents), { namespace: "default", name: "large" });
  await expect.poll(() => ask(node, "default/adder/new", "1"), SOON).toBe("1 1");
}, 600_000);
