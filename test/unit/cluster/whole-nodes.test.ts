/** Real kernels in one cluster, on one storage in this process, so that a test can pause a node at a write or cut a log. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pino } from "pino";
import { expect, onTestFinished, test, vi } from "vitest";
import { partitionOfReceiver } from "../../../src/actors/message/address.ts";
import type { RunningKernel } from "../../../src/node/node-kernel.ts";
import { startKernel } from "../../../src/node/start-kernel.ts";
import { systemClock } from "../../../src/base/clock.ts";
import { loadConfig } from "../../../src/base/config/config.ts";
import { systemScheduler } from "../../../src/base/scheduler.ts";
import { ClusterNode } from "../../../src/cluster/index.ts";
import { AgentRegistry } from "../../../src/control/index.ts";
import { epochOfFrame } from "../../../src/storage/frame-codec.ts";
import {
  LOSS_ACCEPTED_RECORD,
  openEmbeddedStorage,
  type Storage,
} from "../../../src/storage/index.ts";
import { until } from "../../support/until.ts";
import { bytes, fixtureModule, manifest } from "../../support/wire.ts";
import { Wires } from "../../support/wires.ts";

const PARTITIONS = 2;

interface WholeNode extends Pick<RunningKernel, "agents" | "messages" | "node" | "stop"> {
  readonly errors: string[];
  /** Called before each write of a record. */
  beforePut: (key: string) => unknown;
}

function folder(): string {
  const directory = mkdtempSync(join(tmpdir(), "caxton-whole-"));
  onTestFinished(() => rmSync(directory, { recursive: true, force: true }));
  return directory;
}

async function newStorage(): Promise<Storage> {
  const storage = await openEmbeddedStorage({ directory: folder(), sizeBytesMax: 2 ** 26 });
  onTestFinished(() => storage.close());
  return storage;
}

/** Starts the nodes a and b. */
async function startBoth(shared: Storage, ...more: string[]): Promise<[WholeNode, WholeNode]> {
  const wires = new Wires<string>((_from, _to, arrive) => setImmediate(arrive));
  const start = async (id: string): Promise<WholeNode> => {
    const sets = [`node.id=${id}`, `storage.directory=${folder()}`, "workers.count=1"];
    const config = loadConfig({ sets: [...sets, `partitions.count=${PARTITIONS}`, ...more] });
    const own = { errors: [] as string[], beforePut: (_key: string): unknown => undefined };
    const log = pino({ level: "error" }, { write: (line) => void own.errors.push(line) });
    const put: Storage["records"]["put"] = async (key, ...rest) => {
      await own.beforePut(key);
      return shared.records.put(key, ...rest);
    };
    const storage = overriding(shared, { records: overriding(shared.records, { put }) });
    const watcher = { callForwarded: () => undefined, clusterSeen: () => undefined };
    const time = { clock: systemClock, scheduler: systemScheduler, seed: id.charCodeAt(0) };
    const rest = { connection: wires.connect(id), stopRequest: new AbortController().signal };
    let cluster!: ClusterNode;
    const kernel = await startKernel({
      storage,
      config,
      log,
      join: (host) =>
        (cluster = new ClusterNode({ config, storage, log, watcher, ...time, ...rest }, host)),
    });
    await cluster.start();
    let stopped: Promise<void> | undefined;
    const stop = () => (stopped ??= cluster.stop().then(() => kernel.stop()));
    return Object.assign(own, {
      agents: kernel.agents,
      messages: kernel.messages,
      node: kernel.node,
      stop,
    });
  };
  const nodes = await Promise.all([start("a"), start("b")]);
  onTestFinished(async () => {
    await Promise.all(nodes.map((node) => node.stop()));
  });
  return nodes;
}

function overriding<T extends object>(object: T, own: Partial<T>): T {
  const get = (_: T, key: PropertyKey): unknown => {
    const value: unknown = Reflect.get(own, key) ?? Reflect.get(object, key);
    return typeof value === "function" ? value.bind(object) : value;
  };
  return new Proxy(object, { get });
}

function deploy({ agents }: WholeNode, name: string, fixture = "adder") {
  const source = { kind: "module", bytes: fixtureModule(fixture) } as const;
  return agents.deploy({ manifest: manifest(name), source, resetMemory: false });
}

async function ask({ messages }: WholeNode, receiver: string, text: string): Promise<string> {
  const { reply } = await messages.ask({
    receiver,
    contentType: "text/plain",
    content: bytes(text),
  });
  return Buffer.from(reply.content).toString();
}

/** Pauses a node before it next writes such a record. Resolves then, with the function that lets it continue. */
function pauseAt(node: WholeNode, prefix: string): Promise<() => void> {
  return new Promise((paused) => {
    node.beforePut = (key) => {
      if (!key.startsWith(prefix)) return undefined;
      node.beforePut = () => undefined;
      return new Promise<void>((resume) => paused(resume));
    };
  });
}

test("sends without an id take no space among the ids of clients", async () => {
  const nodes = await startBoth(await newStorage(), "limits.clientIdsMax=5");
  await deploy(nodes[0], "adder");
  const message = { receiver: "default/adder/x", contentType: "text/plain", content: bytes("1") };

  for (const { messages } of nodes)
    await Promise.all(Array.from({ length: 20 }, () => messages.send(message)));

  expect(await ask(nodes[1], message.receiver, "0")).toBe("40 41");
});

test("two nodes deploy different agents at the same time", async () => {
  const [a, b] = await startBoth(await newStorage());
  const paused = pauseAt(a, "environments/");
  const first = deploy(a, "one");
  const resume = await paused;

  await deploy(b, "two");
  resume();
  await first;

  expect([await ask(b, "default/one/x", "1"), await ask(a, "default/two/x", "2")]).toEqual([
    "1 1",
    "2 1",
  ]);
});

test("keeps the revision of a deployment that is in flight on another node", async () => {
  const [a, b] = await startBoth(await newStorage());
  const paused = pauseAt(a, "agents/");
  const first = deploy(a, "one");
  const resume = await paused;

  await deploy(b, "two", "echo");
  // Changes of a node run one at a time, so this one follows the removal of unused revisions.
  await b.agents.suspend("default", "two", "");
  resume();
  await first;

  expect((await b.agents.list(undefined)).map(({ name }) => name)).toEqual(["one", "two"]);
  expect(await ask(b, "default/one/x", "1")).toBe("1 1");
});

test("every node forgets a deleted revision", async () => {
  const refreshes = vi.spyOn(AgentRegistry.prototype, "refresh");
  onTestFinished(() => refreshes.mockRestore());
  const nodes = await startBoth(await newStorage(), "snapshots.intervalMs=100");
  const registries = [...new Set(refreshes.mock.contexts as AgentRegistry[])];
  const knowing = (): number => registries.filter((one) => one.findRevision(1)).length;
  await deploy(nodes[0], "one");
  await until(() => knowing() === 2);
  // Lets only one node delete revisions, whichever node owns partition 0.
  const [deleting, passive] = registries as [AgentRegistry, AgentRegistry];
  vi.spyOn(passive, "removeUnused").mockImplementation((...all) => deleting.removeUnused(...all));
  await nodes[0].agents.delete("default", "one");
  await deploy(nodes[0], "two", "echo");

  await until(() => knowing() === 0);
  expect(await ask(nodes[1], "default/two/x", "hello")).toContain("hello");
  expect(nodes.flatMap(({ errors }) => errors)).toEqual([]);
});

function addressIn(partition: number, agent: string): string {
  const addresses = Array.from({ length: 20 }, (_, key) => `default/${agent}/${key}`);
  return addresses.find((each) => partitionOfReceiver(each, PARTITIONS) === partition)!;
}

const [ASKER, ADDER] = [addressIn(0, "asker"), addressIn(1, "adder")];
const ASK_ADDER = `${ADDER} 20000 1`;

/** Lets partition 0 ask partition 1 twice. Returns a copy of the storage in which partition 0 has lost the second time. */
async function storageWithLostEnd(): Promise<Storage> {
  const [whole, cut] = [await newStorage(), await newStorage()];
  const [a, b] = await startBoth(whole);
  await Promise.all([deploy(a, "adder"), deploy(a, "asker", "asker")]);
  await ask(a, ASKER, ASK_ADDER);
  const ends = [await whole.log.lastSequence(0), Infinity];
  await ask(a, ASKER, ASK_ADDER);
  await Promise.all([a.stop(), b.stop()]);
  for (const { key, value } of await whole.records.list("")) await cut.records.put(key, value, 0);
  for (const sha256 of await whole.blobs.list())
    await cut.blobs.put((await whole.blobs.get(sha256))!);
  for (const [partition, end] of ends.entries()) {
    for await (const { sequence, frame } of whole.log.scan(partition, 1)) {
      if (sequence <= end)
        await cut.log.append(partition, sequence - 1, frame, epochOfFrame(frame), "none");
    }
  }
  return cut;
}

test("a cluster keeps a partition closed whose log has lost its end, until the operator accepts the loss", async () => {
  const storage = await storageWithLostEnd();
  const [a, b] = await startBoth(storage);
  const errors = () => [...a.errors, ...b.errors].join();
  await until(() => errors().includes("the log of partition 0 ends too early"));
  const statuses = await Promise.all([a.node.status(), b.node.status()]);
  expect(
    statuses
      .flatMap(({ partitions }) => partitions)
      .filter(({ partition, ready }) => partition === 0 && ready),
  ).toEqual([]);

  await storage.records.put(LOSS_ACCEPTED_RECORD, bytes("yes"), 0);

  // The adder has handled the message whose sending is lost. The next one must not be taken for a repeat of it.
  expect(await ask(a, ASKER, ASK_ADDER)).toContain("3 3");
  expect(errors()).toContain("skipped lost frames");
  await until(async () => (await storage.records.get(LOSS_ACCEPTED_RECORD)) === undefined);

  // A node that is slow to fetch the data writes the record again.
  await storage.records.put(LOSS_ACCEPTED_RECORD, bytes("yes"), null);
  await until(async () => (await storage.records.get(LOSS_ACCEPTED_RECORD)) === undefined);
});
