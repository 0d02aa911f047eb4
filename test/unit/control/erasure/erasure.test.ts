import { existsSync, mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pino } from "pino";
import { expect, onTestFinished, test } from "vitest";
import { Erasure, type ErasurePorts } from "../../../../src/control/erasure/erasure.ts";
import {
  ErasureRounds,
  type ErasureRoundsPorts,
} from "../../../../src/control/erasure/erasure-rounds.ts";
import {
  beginTombstones,
  completeTombstones,
} from "../../../../src/control/erasure/tombstoned-deletion.ts";
import { NO_ROUND, PROGRESS, readProgress } from "../../../../src/actors/log/erasure-progress.ts";
import {
  type Tombstone,
  TombstoneStore,
  keptIdOf,
  tombstoneIdOf,
} from "../../../../src/actors/log/tombstones.ts";
import { CaxtonError } from "../../../../src/base/errors.ts";
import type { Storage } from "../../../../src/storage/index.ts";
import { StorageHold } from "../../../../src/storage/storage-hold.ts";
import { recordsInMemory } from "../../../support/records-in-memory.ts";
import type { Query } from "../../../../src/actors/partition/query-protocol.ts";
import { ShardDriver } from "../../../support/shard-driver.ts";
import { fixtureModule } from "../../../support/wire.ts";

const HOUR_MS = 3_600_000;

/** A node without log lines, whose storage has one mark. */
async function nodeWith(id: string, mark: Tombstone = { atMs: HOUR_MS, positions: { 0: 1 } }) {
  const directory = mkdtempSync(join(tmpdir(), "caxton-erasure-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const copy = join(directory, "before-upgrade");
  mkdirSync(copy);
  const storage = { records: recordsInMemory() };
  const tombstones = new TombstoneStore(storage);
  await tombstones.change([id], () => mark);
  const ports = {
    ...{ storage, tombstones, directory, dataId: "data", backup: {}, checkpointMs: 1000 },
    partitions: {
      ids: [0],
      query: ({ kind }: Query) => Promise.resolve(kind === "renewal-obstacles" ? [] : undefined),
    },
    log: pino({ level: "silent" }),
    keepMs: () => HOUR_MS,
    isDriver: () => true,
    eraseLines: () => Promise.resolve(),
    faultPoint: () => undefined,
  };
  const startAt = (hours: number) =>
    new Erasure({ ...ports, nowMs: () => hours * HOUR_MS } as unknown as ErasurePorts).check();
  return { storage, tombstones, copy, ports, startAt };
}

test("an agent that was deleted without erasure begins no round, and its mark expires with the history", async () => {
  const { storage, tombstones, copy, startAt } = await nodeWith(keptIdOf("default/notes"));
  await startAt(1);
  await startAt(2);
  expect((await tombstones.read()).beginningOf("default/notes/a", 0)).toBe(1);
  await startAt(3);
  expect((await tombstones.read()).tombstones.size).toBe(0);
  expect((await readProgress(storage)).round).toBe(0);
  expect(existsSync(copy)).toBe(true);
});

test("a deleted agent can be erased as long as it has dead letters", async () => {
  const driver = new ShardDriver([]);
  driver.relay(1, 1, "default/notes/a", "secret");
  driver.settle();
  const { ports } = await nodeWith(tombstoneIdOf("default/other"));
  const partitions = { ids: [0], query: (query: Query) => Promise.resolve(driver.query(query)) };
  const erasure = new Erasure({ ...ports, partitions, nowMs: () => 0 } as unknown as ErasurePorts);
  expect(await erasure.hasRemainsOfAgent("default/notes")).toBe(true);
  expect(await erasure.hasRemainsOfAgent("default/note")).toBe(false);
});

test("an actor with only a dead letter can be erased, also behind many of actors with longer keys", async () => {
  const driver = new ShardDriver([]);
  // The first page ends by its size, and the second by its length.
  for (let i = 1; i <= 1102; i++)
    driver.relay(
      1,
      i,
      `default/notes/${i <= 1101 ? "10" : "1"}`,
      "x".repeat(i <= 50 ? 100_000 : 1),
    );
  driver.settle();
  const { ports } = await nodeWith(tombstoneIdOf("default/other"));
  const partitions = { of: () => 0, query: (query: Query) => Promise.resolve(driver.query(query)) };
  const erasure = new Erasure({
    ...ports,
    partitions: { ...partitions, control: () => Promise.reject(new Error("deleting")) },
    storage: { ...ports.storage, log: { lastSequence: () => Promise.resolve(1) } },
    actors: { get: () => Promise.reject(new CaxtonError("AGENT_NOT_FOUND")) },
    clusterVersion: () => Infinity,
    nowMs: () => 0,
  } as unknown as ErasurePorts);
  await expect(erasure.deleteActor("default/notes/1")).rejects.toThrow("deleting");
  await expect(erasure.deleteActor("default/notes/2")).rejects.toMatchObject({
    code: "AGENT_NOT_FOUND",
  });
});

test("a round removes the copy from before an upgrade, but not that of a later upgrade", async () => {
  const { copy, startAt } = await nodeWith(tombstoneIdOf("default/notes/a"));
  await startAt(1);
  await startAt(2);
  expect(existsSync(copy)).toBe(false);
  mkdirSync(copy);
  await startAt(3);
  expect(existsSync(copy)).toBe(true);
});

test.each([
  ["the only node hides nothing that was made after its restart", false, 300],
  ["a cluster also hides late lines of other nodes", true, 1000],
])("the interrupted deletion of %s", async (_what, isClustered, lateMs) => {
  const actor = "default/notes/a";
  const driver = new ShardDriver([]);
  driver.control({ kind: "delete", actor });
  driver.settle();
  const frames = driver.log.get(0)!.map((frame, at) => ({ frame, sequence: at + 1 }));
  const pending = { sinceMs: driver.nowMs, after: { 0: 0 } };
  const node = await nodeWith(tombstoneIdOf(actor), { atMs: 0, positions: {}, pending });
  const storage = { ...node.storage, log: { scan: () => frames } };
  let nowMs = driver.nowMs + 300;
  const ports = { ...node.ports, storage, isClustered, nowMs: () => nowMs };
  const erasure = new Erasure(ports as unknown as ErasurePorts);
  nowMs += HOUR_MS;
  await erasure.check();
  expect((await node.tombstones.read()).of(actor)).toMatchObject([{ atMs: driver.nowMs + lateMs }]);
});

test("a deletion in each second begins a round only after the spacing, and each deletion gets one", async () => {
  const storage = { records: recordsInMemory(), log: { lastSequence: () => Promise.resolve(1) } };
  const tombstones = new TombstoneStore(storage);
  let nowMs = HOUR_MS;
  const rewrites: number[] = [];
  // The worst case: no history is kept, and each stage is done at once.
  const query = ({ replacesPacks }: { replacesPacks: boolean }) => {
    if (replacesPacks) rewrites.push(nowMs);
    return Promise.resolve(1);
  };
  const rounds = new ErasureRounds({
    ...{ storage, tombstones, dataId: "data", backup: {}, spacingMs: 20_000, nowMs: () => nowMs },
    ...{ partitions: { ids: [0], query }, log: pino({ level: "silent" }) },
    ...{ faultPoint: () => undefined, eraseStreams: () => Promise.resolve() },
  } as unknown as ErasureRoundsPorts);
  for (let second = 0; second < 80; second++, nowMs += 1000) {
    const deleted = second < 60 ? [tombstoneIdOf(`default/notes/${second}`)] : [];
    await tombstones.change(deleted, () => ({ atMs: nowMs, positions: { 0: 1 } }));
    await rounds.step(await tombstones.read());
  }
  expect(rewrites.map((atMs) => atMs - rewrites[0]!)).toEqual([0, 20_000, 40_000, 60_000]);
  expect((await tombstones.read()).tombstones.size).toBe(0);
});

test("a copied round is repeated also if the restore has dropped its tombstones", async () => {
  const storage = { records: recordsInMemory() };
  const tombstones = new TombstoneStore(storage);
  await PROGRESS.write(
    storage,
    { ...NO_ROUND, round: 1, dataId: "old", stage: { kind: "flush" } },
    0,
  );
  const ports = {
    storage,
    tombstones,
    dataId: "new",
    spacingMs: 0,
    nowMs: () => HOUR_MS,
    faultPoint: () => undefined,
  };
  await new ErasureRounds(ports as unknown as ErasureRoundsPorts).step(await tombstones.read());
  expect(await readProgress(storage)).toMatchObject({ round: 2, dataId: "new" });
});

test("a round does not end while a backup postpones the deletion of its key", async () => {
  const blobs = new Map([["key", Buffer.from("secret")]]);
  const atFinish: string[][] = [];
  const hold = new StorageHold({
    ...{ records: recordsInMemory(), log: {} },
    blobs: { get: (name: string) => blobs.get(name), delete: (name: string) => blobs.delete(name) },
    scrubber: { isTrimmed: () => true, finish: () => atFinish.push([...blobs.keys()]) },
  } as unknown as Storage);
  const { storage } = hold;
  const stage = { kind: "expire", begun: 1, frames: [1], starts: [1] } as const;
  await PROGRESS.write(storage, { ...NO_ROUND, round: 1, dataId: "data", key: "key", stage }, 0);
  const tombstones = new TombstoneStore(storage);
  const rounds = new ErasureRounds({
    ...{
      storage,
      tombstones,
      dataId: "data",
      partitions: { ids: [0] },
      log: pino({ level: "silent" }),
    },
    ...{ faultPoint: () => undefined, eraseStreams: () => Promise.resolve() },
  } as unknown as ErasureRoundsPorts);
  const step = async () => (await rounds.step(await tombstones.read())).stage.kind;

  const backup = hold.hold();
  for (let i = 0; i < 4; i++) expect(await step()).toBe("expire");
  await backup.end();
  expect([await step(), await step()]).toEqual(["expire", "done"]);
  expect(atFinish).toEqual([[]]);
});

test("a deletion parses only the tombstones of its own record, and leaves an earlier reading as it was", async () => {
  const tombstones = new TombstoneStore({ records: recordsInMemory() });
  const ids = Array.from({ length: 2000 }, (_, n) => tombstoneIdOf(`default/notes/${n}`));
  await tombstones.change(ids, () => ({ atMs: 1, positions: {} }));
  const before = (await tombstones.read()).tombstones;
  await tombstones.change([ids[0]!], () => undefined);
  const after = (await tombstones.read()).tombstones;
  expect([before.size, before.has(ids[0]!), after.size, after.has(ids[0]!)]).toEqual([
    2000,
    true,
    1999,
    false,
  ]);
  expect(new Set(new Map(after).keys())).toEqual(new Set(ids.slice(1)));
  expect(ids.filter((id) => after.get(id) !== before.get(id)).length).toBeLessThan(50);
});

test.each([
  [
    "stays, and hides nothing, if its entry may have been trimmed",
    true,
    [{ atMs: 0, positions: {}, isUnsure: true }],
  ],
  ["is dropped if the whole log lacks its entry", false, []],
])("the tombstone of an interrupted deletion %s", async (_, isTrimmed, expected) => {
  const driver = new ShardDriver([{ name: "adder", wasm: fixtureModule("adder") }]);
  const actor = "default/adder/a";
  const frames = driver.log.get(0)!;
  const log = {
    lastSequence: () => Promise.resolve(frames.length),
    scan: (_: number, from: number) =>
      frames
        .map((frame, at) => ({ frame, sequence: at + 1 }))
        .slice(Math.max(from - 1, isTrimmed ? frames.length - 1 : 0)),
  } as unknown as Storage["log"];
  const tombstones = new TombstoneStore({ records: recordsInMemory() });
  const ports = { log, tombstones, nowMs: () => driver.nowMs };
  const pending = await beginTombstones(ports, [tombstoneIdOf(actor)], [0]);
  driver.ask(actor, "1");
  driver.checkpoint();
  expect(await completeTombstones(ports, [tombstoneIdOf(actor)], pending)).toBe(!isTrimmed);
  // A repeat that does not reach the log changes nothing.
  await completeTombstones(
    ports,
    [tombstoneIdOf(actor)],
    await beginTombstones(ports, [tombstoneIdOf(actor)], [0]),
  );
  expect((await tombstones.read()).of(actor)).toEqual(expected);
});

test("a tombstone without positions erases nothing, and waits for the deletion to be repeated", async () => {
  const { storage, tombstones, copy, startAt } = await nodeWith(tombstoneIdOf("default/notes/a"), {
    atMs: 0,
    positions: {},
  });
  for (const hours of [1, 2, 100]) await startAt(hours);
  expect((await tombstones.read()).tombstones.size).toBe(1);
  expect((await readProgress(storage)).round).toBe(0);
  expect(existsSync(copy)).toBe(true);
});

test("a deletion by prefix is refused while too many deletions wait for their erasure", async () => {
  const ports = {
    storage: {},
    nowMs: () => 0,
    clusterVersion: () => 9,
    partitions: { page: () => Promise.resolve({ items: ["default/notes/a"] }) },
    tombstones: { read: () => Promise.resolve({ tombstones: { size: 200_000 } }) },
  } as unknown as ErasurePorts;
  const deletion = { namespace: "default", agent: "notes", keyPrefix: "a", isDryRun: false };
  await expect(new Erasure(ports).deleteActors(deletion, { pageSize: 1 })).rejects.toMatchObject({
    code: "TOO_MANY_DELETIONS",
  });
});
