import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pino } from "pino";
import { expect, onTestFinished, test, vi } from "vitest";
import { revisionKey } from "../../../../src/actors/agent/agent-records.ts";
import type { ToWorker } from "../../../../src/actors/worker/to-worker.ts";
import { systemScheduler } from "../../../../src/base/scheduler.ts";
import { AgentAnnouncer } from "../../../../src/control/agents/agent-announcer.ts";
import { AgentRegistry } from "../../../../src/control/agents/agent-registry.ts";
import { ModuleSupply } from "../../../../src/control/agents/module-supply.ts";
import { openEmbeddedStorage } from "../../../../src/storage/index.ts";

const AGENT = {
  namespace: "default",
  name: "a",
  revision: 2,
  status: "running",
  resetMemory: false,
  reason: undefined,
  deployedAtMs: 1,
  language: "wasm",
  moduleBytes: 1,
} as const;

/** Returns the parts of a cluster node that has started with the revisions 1 to 3, of which 2 is the stable one. */
async function start() {
  const directory = mkdtempSync(join(tmpdir(), "caxton-modules-"));
  const storage = await openEmbeddedStorage({ directory, sizeBytesMax: 16 * 1024 * 1024 });
  onTestFinished(async () => {
    await storage.close();
    rmSync(directory, { recursive: true });
  });
  const keys = [""];
  for (const id of [1, 2, 3]) {
    // An empty module, with a custom section whose name is the id.
    const bytes = Uint8Array.of(0, 0x61, 0x73, 0x6d, 1, 0, 0, 0, 0, 2, 1, id);
    const moduleSha256 = (keys[id] = await storage.blobs.put(bytes));
    const blobs = { moduleSha256, originalSha256: moduleSha256 };
    const record = { id, agent: "default/a", version: "", ...blobs, manifest: { limits: {} } };
    await storage.records.put(revisionKey(id), Buffer.from(JSON.stringify(record)), 0);
  }
  await new AgentRegistry(storage).put(AGENT);
  const reads = vi.spyOn(storage.blobs, "get");
  const registry = new AgentRegistry(storage, true);
  await registry.refresh();
  const [sent, errors]: [ToWorker[], string[]] = [[], []];
  const workers = { broadcast: (message: ToWorker): void => void sent.push(message) };
  const announcer = new AgentAnnouncer(registry, workers);
  const log = pino({ level: "error" }, { write: (line) => void errors.push(line) });
  const ports = { registry, announcer, log, scheduler: systemScheduler, isStopping: () => false };
  const readIds = (): number[] => reads.mock.calls.map(([sha256]) => keys.indexOf(sha256));
  return { ...ports, storage, keys, reads, readIds, sent, errors, supply: new ModuleSupply(ports) };
}

test("reads an old module once for all workers, and again after it was released", async () => {
  const { registry, supply, readIds } = await start();
  expect(readIds()).toEqual([2]);
  await Promise.all([supply.forWorker(1), supply.forWorker(1)]);
  expect(registry.releaseModules()).toBe(false);
  await supply.forWorker(1);
  expect(readIds()).toEqual([2, 1]);
  expect([1, 2, 3].map(() => registry.releaseModules())).toEqual([false, true, false]);
  await Promise.all([supply.forWorker(1), supply.forWorker(2)]);
  expect(readIds()).toEqual([2, 1, 1]);
});

test("sends the module of a canary that another node has deployed", async () => {
  const { storage, announcer, sent, keys } = await start();
  const other = new AgentRegistry(storage, true);
  await other.refresh();
  await other.put({ ...AGENT, canary: { revision: 3, percent: 10 } });
  await announcer.refresh();
  await announcer.refresh();
  expect(sent.filter(({ kind }) => kind !== "ephemeral")).toMatchObject([
    { kind: "module", sha256: keys[3] },
    { kind: "current-modules", keys: [keys[2], keys[3]] },
  ]);
});

test("announces the deletion of a revision that is being loaded, and logs no error", async () => {
  const { registry, supply, reads, sent, errors } = await start();
  reads.mockImplementationOnce(async () => {
    await registry.removeUnused(new Set([1]), []);
    return undefined;
  });
  expect(await supply.forWorker(1)).toMatchObject({ kind: "module-failed", revision: 1 });
  expect([sent, errors]).toEqual([[{ kind: "retain", revisions: [2, 3] }], []]);
});

test("forgets a deleted revision at the second check, unless an agent's record lists it", async () => {
  const { storage, registry } = await start();
  const ids = (): number[] => registry.allRevisions().map(({ id }) => id);
  for (const id of [1, 2]) await storage.records.delete(revisionKey(id), null);
  expect([await registry.forgetDeleted(), ids()]).toEqual([false, [1, 2, 3]]);
  expect([await registry.forgetDeleted(), ids()]).toEqual([true, [2, 3]]);
});

test("still knows a forgotten revision that another node has retired", async () => {
  const { storage, registry } = await start();
  await new AgentRegistry(storage, true).retired.add(registry.revision(1), new Set());
  await storage.records.delete(revisionKey(1), null);
  for (let i = 0; i < 2; i++) await registry.forgetDeleted();
  expect([registry.findRevision(1), registry.retired.ids]).toEqual([undefined, [1]]);
});
