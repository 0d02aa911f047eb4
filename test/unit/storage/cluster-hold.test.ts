import { setImmediate as settled } from "node:timers/promises";
import { expect, test } from "vitest";
import type { Scheduler } from "../../../src/base/scheduler.ts";
import { ClusterHold, type Storage, StorageHold } from "../../../src/storage/index.ts";
import { recordsInMemory } from "../../support/records-in-memory.ts";

/** A node whose timers fire when the test says so. */
function nodeOn(storage: Storage) {
  const timers = new Set<() => void>();
  const scheduler: Scheduler = {
    soon: (run) => run(),
    after: (_, run) => (timers.add(run), () => void timers.delete(run)),
  };
  const own = new StorageHold(storage);
  const tick = async (): Promise<void> => {
    for (const run of [...timers]) if (timers.delete(run)) run();
    await settled();
  };
  return { cluster: new ClusterHold(own, scheduler), storage: own.storage, tick };
}

async function heldCluster() {
  const removed: unknown[] = [];
  const remove = (what: unknown) => Promise.resolve(void removed.push(what));
  const log = { trim: remove, usage: () => ({ fullShare: 0 }) };
  const storage = {
    records: recordsInMemory(),
    log,
    blobs: { delete: remove },
  } as unknown as Storage;
  const [reader, other] = [nodeOn(storage), nodeOn(storage)];
  const hold = reader.cluster.hold();
  await hold.begun;
  await other.storage.log.trim(3, 10);
  await other.storage.blobs.delete("pack");
  return { removed, reader, other, hold };
}

test("another node removes nothing until the backup has ended", async () => {
  const { removed, reader, other, hold } = await heldCluster();
  for (let i = 0; i < 40; i++) await reader.tick().then(other.tick);
  expect(removed).toEqual([]);
  await hold.end();
  await other.tick();
  expect(removed).toEqual([3, "pack"]);
});

test("the hold of a lost node ends, and does not begin again", async () => {
  const { removed, other } = await heldCluster();
  for (let i = 0; i < 20; i++) await other.tick();
  await other.storage.blobs.delete("next");
  expect(removed).toEqual([3, "pack", "next"]);
});
