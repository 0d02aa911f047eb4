import { createHash } from "node:crypto";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pino } from "pino";
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from "vitest";
import { startKernel } from "../../../../src/node/start-kernel.ts";
import type { RunningKernel } from "../../../../src/node/node-kernel.ts";
import type { AgentAdmin } from "../../../../src/control/agents/agent-admin.ts";
import { LogRetention } from "../../../../src/actors/log/log-retention.ts";
import { storedSource } from "../../../../src/history/rebuild/stored-source.ts";
import { loadConfig } from "../../../../src/base/config/config.ts";
import { openEmbeddedStorage } from "../../../../src/storage/index.ts";
import type { Storage } from "../../../../src/storage/index.ts";
import { fixtureModule } from "../../../support/wire.ts";
import { until } from "../../../support/until.ts";

let directory: string;
beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), "caxton-versions-"));
});
afterEach(() => rmSync(directory, { recursive: true, force: true }));

interface Node {
  readonly kernel: RunningKernel;
  readonly storage: Storage;
}

/** Runs a node that takes a checkpoint of every change after `intervalMs`. Returns the revisions it leaves. */
async function withNode(
  intervalMs: number,
  use: (node: Node) => Promise<void>,
  logMs = 0,
): Promise<number[]> {
  const config = loadConfig({
    sets: [
      `storage.directory=${directory}`,
      "workers.count=1",
      "partitions.count=1",
      `retention.logMs=${logMs}`,
      `snapshots.intervalMs=${String(intervalMs)}`,
    ],
  });
  const storage = await openEmbeddedStorage(config.storage);
  const kernel = await startKernel({ storage, config, log: pino({ level: "silent" }) });
  await use({ kernel, storage });
  await kernel.stop();
  const left = await revisions(storage);
  await storage.close();
  return left;
}

const SOON_MS = 100;
const NEVER_MS = 86_400_000;

async function revisions(storage: Storage): Promise<number[]> {
  const records = await storage.records.list("environments/");
  return records.map(({ key }) => Number(key.split("/")[1]));
}

async function deploy(kernel: RunningKernel, name: string, text: string): Promise<void> {
  const metadata = { name, description: text };
  await kernel.agents.deploy({
    manifest: JSON.stringify({ apiVersion: "caxton/v1", kind: "Agent", metadata }),
    source: { kind: "module", bytes: fixtureModule(name) },
    resetMemory: false,
  });
}

const add = async (kernel: RunningKernel): Promise<string> => {
  const ask = { receiver: "default/adder/a", content: Buffer.from("1"), contentType: "text/plain" };
  return Buffer.from((await kernel.messages.ask(ask)).reply.content).toString();
};

/** An actor whose memory belongs to revision 1, while its agent runs revision 2 with the same code; revision 3 is unused. */
async function deployThree(kernel: RunningKernel): Promise<void> {
  await deploy(kernel, "adder", "first");
  expect(await add(kernel)).toBe("1 1");
  await deploy(kernel, "adder", "second");
  await deploy(kernel, "asker", "deleted");
  await kernel.agents.delete("default", "asker");
}

test("removes versions that nothing needs while the node runs", async () => {
  const sha256 = createHash("sha256").update(fixtureModule("asker")).digest("hex");
  const left = await withNode(SOON_MS, async ({ kernel, storage }) => {
    await deployThree(kernel);
    expect(await storage.blobs.get(sha256)).toBeDefined();
    // The newest version is always kept, so this one is no longer the newest.
    await deploy(kernel, "echo", "newest");
    await until(async () => (await storage.blobs.get(sha256)) === undefined);
    expect(await add(kernel)).toBe("2 2");
  });
  expect(left.slice(0, 2)).toEqual([1, 2]);
  expect(left).not.toContain(3);
  await withNode(NEVER_MS, async ({ kernel }) => {
    expect(await add(kernel)).toBe("3 3");
  });
});

test("removes versions that nothing needs after a restart", async () => {
  const before = await withNode(NEVER_MS, async ({ kernel }) => {
    await deployThree(kernel);
    await deploy(kernel, "echo", "newest");
  });
  // Without a checkpoint recovery needs all of them.
  expect(before).toEqual([1, 2, 3, 4]);
  const after = await withNode(SOON_MS, async ({ kernel, storage }) => {
    await until(async () => !(await revisions(storage)).includes(3));
    expect(await add(kernel)).toBe("2 2");
  });
  expect(after).toEqual([1, 2, 4]);
  await withNode(NEVER_MS, async ({ kernel }) => {
    expect(await add(kernel)).toBe("3 3");
    expect((await kernel.agents.list(undefined)).map(({ name }) => name)).toEqual([
      "adder",
      "echo",
    ]);
  });
});

test("keeps an earlier version for a rollback, although no partition needs it", async () => {
  await withNode(SOON_MS, async ({ kernel, storage }) => {
    await deploy(kernel, "adder", "first");
    const manifest = { apiVersion: "caxton/v1", kind: "Agent", metadata: { name: "adder" } };
    const source = { kind: "module", bytes: fixtureModule("echo") } as const;
    await kernel.agents.deploy({ manifest: JSON.stringify(manifest), source, resetMemory: false });
    await deploy(kernel, "asker", "deleted");
    await kernel.agents.delete("default", "asker");
    await deploy(kernel, "echo", "newest");
    await until(async () => !(await revisions(storage)).includes(3));
  });
  await withNode(NEVER_MS, async ({ kernel }) => {
    const request = { namespace: "default", name: "adder", to: undefined, restore: false };
    await kernel.releases.rollback(request);
    expect(await add(kernel)).toBe("1 1");
  });
});

test("retires a version that only history needs, and deletes it with that history", async () => {
  const sha256 = createHash("sha256").update(fixtureModule("asker")).digest("hex");
  const isKept = async (storage: Storage): Promise<boolean> =>
    (await storedSource(storage).revision(3)) !== undefined &&
    (await storage.blobs.get(sha256)) !== undefined;
  const retire = async ({ kernel, storage }: Node): Promise<void> => {
    await deployThree(kernel);
    await deploy(kernel, "echo", "newest");
    await until(async () => !(await revisions(storage)).includes(3));
  };
  await withNode(SOON_MS, retire, NEVER_MS);
  const check = async ({ storage }: Node): Promise<void> => {
    expect(await isKept(storage)).toBe(true);
    expect((await storedSource(storage).starts(0))[0]!.stateFrameNo).toBe(0);
  };
  await withNode(SOON_MS, check, NEVER_MS);
  await withNode(SOON_MS, async ({ storage }) => {
    await until(async () => (await storage.blobs.get(sha256)) === undefined);
    expect(await storage.records.list("retired/")).toEqual([]);
  });
});

test("keeps a version between the checkpoint that drops it and the record that lists it", async () => {
  const reports = vi.spyOn(LogRetention.prototype, "add");
  onTestFinished(() => reports.mockRestore());
  const sweepEarly = async ({ kernel, storage }: Node): Promise<void> => {
    const slowWrite = Promise.withResolvers<undefined>();
    const put = storage.records.put.bind(storage.records);
    vi.spyOn(storage.records, "put").mockImplementation(async (key, ...rest) => {
      if (key.startsWith("history/")) await slowWrite.promise;
      return put(key, ...rest);
    });
    await deployThree(kernel);
    await deploy(kernel, "echo", "newest");
    await until(() => reports.mock.calls.some(([, report]) => report.revisions.includes(4)));
    await (kernel.agents as unknown as Pick<AgentAdmin, "removeUnused">).removeUnused();
    slowWrite.resolve(undefined);
    await until(async () => !(await revisions(storage)).includes(3));
    expect.soft(await storedSource(storage).revision(3)).toBeDefined();
  };
  await withNode(SOON_MS, sweepEarly, NEVER_MS);
});
