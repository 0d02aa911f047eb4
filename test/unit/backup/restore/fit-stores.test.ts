/** A node starts on a log, blobs and records of different moments, as the only survivor of a cluster may have them. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pino } from "pino";
import { beforeAll, expect, onTestFinished, test, vi } from "vitest";
import { readAgent } from "../../../../src/actors/agent/agent-records.ts";
import {
  ErasureRounds,
  type ErasureRoundsPorts,
} from "../../../../src/control/erasure/erasure-rounds.ts";
import {
  type Tombstone,
  TombstoneStore,
  tombstonesIn,
} from "../../../../src/actors/log/tombstones.ts";
import { partitionOfReceiver } from "../../../../src/actors/message/address.ts";
import { fitStores, planFit } from "../../../../src/backup/restore/fit-stores.ts";
import { startKernel } from "../../../../src/node/start-kernel.ts";
import {
  survivingEntries,
  survivingTimeMs,
} from "../../../../src/backup/restore/surviving-data.ts";
import { NO_ROUND, readProgress } from "../../../../src/actors/log/erasure-progress.ts";
import { checkpointAsOf } from "../../../../src/actors/log/newest-checkpoint.ts";
import { logPosition } from "../../../../src/actors/partition/state/turn-index.ts";
import type { BackupEntry } from "../../../../src/base/backup-format.ts";
import { loadConfig } from "../../../../src/base/config/config.ts";
import {
  decodeJson,
  encodeJson,
  LOSS_ACCEPTED_RECORD,
  NODE_RECORD,
  type NodeIdentity,
  openEmbeddedStorage,
  type Storage,
} from "../../../../src/storage/index.ts";
import { restoreBackup } from "../../../../src/backup/index.ts";
import { AgentKernel } from "../../../support/agent-kernel.ts";
import { until } from "../../../support/until.ts";
import { fixtureModule } from "../../../support/wire.ts";

const SETS = ["workers.count=1", "partitions.count=2"];
const log = pino({ enabled: false });

/** Returns the address of an actor in partition 0, without its namespace. */
function actorOf(agent: string): string {
  const actors = Array.from({ length: 20 }, (_, key) => `${agent}/${key}`);
  return actors.find((each) => partitionOfReceiver(`default/${each}`, 2) === 0)!;
}

interface Moment {
  /** The log of partition 0. */
  readonly frames: BackupEntry[];
  /** The log of partition 1, which has no actors. */
  readonly otherFrames: BackupEntry[];
  readonly blobs: Map<string, Uint8Array>;
  readonly records: Map<string, Uint8Array>;
  readonly checkpoint: string;
}

/** The adder of `a` has counted to 1, 2 and 3. Then `b` was deployed, `a` was deployed again, and `b` was deleted. */
let one: Moment, two: Moment, three: Moment, withB: Moment, newA: Moment, withoutB: Moment;
/** Then the actor of `a` was deleted, and `b` was erased. */
let erased: Moment;

beforeAll(async () => {
  const node = await AgentKernel.start([...SETS, "snapshots.intervalMs=100"]);
  const { storage } = node;
  const after = async (work: Promise<unknown>): Promise<Moment> => {
    const before = await storage.log.lastSequence(0);
    await work;
    for (const partition of [0, 1]) {
      // A checkpoint that began before the work may end after it, and does not count.
      await until(async () => {
        const last = await storage.log.lastSequence(partition);
        const state = (await checkpointAsOf(storage.log, partition, last))?.stateFrameNo ?? 0;
        return state >= last - 1 && (partition > 0 || state > before);
      });
    }
    const [frames, otherFrames]: [BackupEntry[], BackupEntry[]] = [[], []];
    for (const [partition, entries] of [frames, otherFrames].entries()) {
      for await (const { sequence, frame } of storage.log.scan(partition, 1)) {
        entries.push({ head: { kind: "frame", partition, sequence }, body: frame });
      }
    }
    const { sha256: checkpoint } = (await checkpointAsOf(storage.log, 0, frames.length))!;
    const blobs = new Map<string, Uint8Array>();
    for (const hash of await storage.blobs.list())
      blobs.set(hash, (await storage.blobs.get(hash))!);
    const records = new Map((await storage.records.list("")).map(({ key, value }) => [key, value]));
    return { frames, otherFrames, blobs, records, checkpoint };
  };
  await node.deploy("a", fixtureModule("adder"));
  one = await after(node.ask(actorOf("a"), "1"));
  two = await after(node.ask(actorOf("a"), "1"));
  three = await after(node.ask(actorOf("a"), "1"));
  // An empty custom section makes it another blob.
  const other = Buffer.concat([fixtureModule("adder"), Buffer.from([0, 2, 1, 98])]);
  withB = await after(node.deploy("b", other).then(() => node.ask(actorOf("b"), "1")));
  newA = await after(node.deploy("a", fixtureModule("adder"), { attemptsMax: 2 }));
  withoutB = await after(node.kernel.agents.delete("default", "b"));
  const deletion = node.kernel.erasure.deleteActor(`default/${actorOf("a")}`);
  erased = await after(deletion.then(() => node.kernel.agents.delete("default", "b", true)));
  await node.stop();
});

function without<T>(map: ReadonlyMap<string, T>, isLeftOut: (key: string) => boolean) {
  return new Map([...map].filter(([key]) => !isLeftOut(key)));
}

async function nodeWith(entries: AsyncIterable<BackupEntry>, sets: string[] = []) {
  const directory = mkdtempSync(join(tmpdir(), "caxton-fit-"));
  const config = loadConfig({ sets: [...SETS, ...sets, `storage.directory=${directory}`] });
  const storage: Storage = await openEmbeddedStorage(config.storage);
  let kernel: Awaited<ReturnType<typeof startKernel>> | undefined;
  onTestFinished(async () => {
    await kernel?.stop();
    await storage.close();
    rmSync(directory, { recursive: true });
  });
  const request = { partitions: 2, nowMs: 0, restoredToMs: () => 0, edit: () => undefined };
  await restoreBackup(entries, storage, request);
  const layout = decodeJson<NodeIdentity>((await storage.records.get(NODE_RECORD))!.value);
  const restart = async () => {
    await kernel?.stop();
    return (kernel = await startKernel({ storage, config, log }));
  };
  /** Starts the node, and returns the next total of each agent's adder. */
  const totals = async (): Promise<Record<string, number>> => {
    const { messages } = await restart();
    const found: Record<string, number> = {};
    for (const { key } of await storage.records.list("agents/")) {
      const receiver = `default/${actorOf(key.split("/")[2]!)}`;
      const ask = { receiver, content: Buffer.from("1"), contentType: "text/plain" };
      const { reply } = await messages.ask({ ...ask, timeoutMs: 30_000 });
      found[key.split("/")[2]!] = parseInt(Buffer.from(reply.content).toString(), 10);
    }
    return found;
  };
  return { storage, layout, totals, plan: () => planFit(storage, layout) };
}

async function survivor(
  { frames, otherFrames, blobs, records }: Omit<Moment, "checkpoint">,
  sets?: string[],
) {
  async function* entries(): AsyncGenerator<BackupEntry> {
    for (const [sha256, body] of blobs) yield { head: { kind: "blob", sha256 }, body };
    yield* frames;
    yield* otherFrames;
    for (const [key, body] of records) yield { head: { kind: "record", key }, body };
  }
  const node = await nodeWith(entries(), sets);
  await node.storage.records.put(LOSS_ACCEPTED_RECORD, Buffer.from("test"), null);
  return node;
}

const isNewPack = (hash: string): boolean => !two.blobs.has(hash) && hash !== three.checkpoint;

test("writes nothing to stores that fit", async () => {
  const node = await survivor(newA);
  expect(await node.plan()).toEqual({
    ...{ damaged: [], fallbacks: [], records: [], undeployed: [] },
    erasures: { names: new Set(), unnamed: [] },
  });
});

test.each<[string, () => Partial<Moment>]>([
  ["the blobs are behind the log", () => ({ blobs: one.blobs })],
  ["the blobs and the records are behind the log", () => ({ ...one, frames: three.frames })],
  [
    "the checkpoint is missing",
    () => ({ blobs: without(three.blobs, (h) => h === three.checkpoint) }),
  ],
  ["an image pack is missing", () => ({ blobs: without(three.blobs, isNewPack) })],
  [
    "only the agent's blobs are there",
    () => {
      const revisions = [...one.records].filter(([key]) => key.startsWith("environments/"));
      const text = revisions.map(([, value]) => Buffer.from(value).toString()).join();
      return { blobs: without(three.blobs, (hash) => !text.includes(hash)) };
    },
  ],
])("replays all frames from an older start if %s", async (_, lag) => {
  const node = await survivor({ ...three, ...lag() });
  const { damaged, fallbacks } = await node.plan();
  expect([damaged, fallbacks[0]?.partition]).toEqual([[], 0]);
  expect(await node.totals()).toEqual({ a: 4 });
  // The first start has deleted the blobs that it does not need.
  await node.storage.records.delete(LOSS_ACCEPTED_RECORD, null);
  expect(await node.totals()).toEqual({ a: 5 });
});

test("falls back once if several nodes start together", async () => {
  const { storage, layout, plan } = await survivor({ ...three, blobs: one.blobs });
  await Promise.all([1, 2, 3].map(() => fitStores(storage, layout, log)));
  expect(await storage.log.lastSequence(0)).toBe(three.frames.length + 1);
  expect((await plan()).fallbacks).toEqual([]);
});

test("keeps a checkpoint that another node writes meanwhile", async () => {
  const { storage, layout } = await survivor(three);
  const lastSequence = vi.spyOn(storage.log, "lastSequence");
  lastSequence.mockResolvedValueOnce(two.frames.length);
  await fitStores(storage, layout, log);
  expect(await storage.log.lastSequence(0)).toBe(three.frames.length);
});

test("opens a log whose checkpoint was thinned out of the blobs that are ahead of it", async () => {
  const blobs = without(three.blobs, (hash) => hash === two.checkpoint);
  expect(await (await survivor({ ...three, blobs, frames: two.frames })).totals()).toEqual({
    a: 3,
  });
});

test("names a partition whose log is trimmed beyond all checkpoints that are there", async () => {
  const frames = three.frames.slice(two.frames.length - 1);
  const { storage, layout, plan } = await survivor({ ...three, frames, blobs: one.blobs });
  expect((await plan()).damaged).toEqual([
    { partition: 0, reason: `The checkpoint ${three.checkpoint} is missing.` },
  ]);
  expect(await survivingTimeMs(storage, layout)).toBeUndefined();
});

test.each<[string, () => Partial<Moment>]>([
  ["record", () => ({ records: three.records })],
  ["code", () => ({ blobs: three.blobs })],
])(
  "names a partition that runs a revision without its %s, and saves the state before it",
  async (_, lag) => {
    const { storage, layout, plan } = await survivor({
      ...withB,
      otherFrames: three.otherFrames,
      ...lag(),
    });
    expect((await plan()).damaged).toMatchObject([
      { partition: 0, reason: expect.stringMatching(/revision 2/i) },
    ]);
    expect(await survivingTimeMs(storage, layout)).toBeGreaterThan(0);
    const restored = await nodeWith(survivingEntries(storage, layout, () => undefined));
    expect(await restored.totals()).toEqual({ a: 4 });
  },
);

test("finishes a deployment that only the log lacks", async () => {
  expect(
    await (
      await survivor({ ...withB, frames: three.frames, otherFrames: three.otherFrames })
    ).totals(),
  ).toEqual({
    a: 4,
    b: 1,
  });
});

test("undoes a deployment that only the records have", async () => {
  const node = await survivor({ ...three, records: newA.records });
  expect((await node.plan()).undeployed).toEqual(["default/b"]);
  expect(await node.totals()).toEqual({ a: 4 });
});

async function beforeRecordOfB({ otherFrames }: Moment) {
  const records = without(withB.records, (key) => key === "agents/default/b");
  const node = await survivor({ ...withB, otherFrames, records });
  await node.storage.records.put("deploying/2", Buffer.from("default/b"), null);
  return node;
}

test.each<[string, () => Moment]>([
  ["all logs have", () => withB],
  ["only one log has", () => three],
])("keeps the actors of an agent without a record if %s its deployment", async (_, other) => {
  const node = await beforeRecordOfB(other());
  const restored = await nodeWith(survivingEntries(node.storage, node.layout, () => undefined));
  expect(await restored.totals()).toEqual({ a: 4, b: 2 });
  expect(await node.totals()).toEqual({ a: 4, b: 2 });
});

test("fits the records to the other partitions if one is damaged", async () => {
  const node = await beforeRecordOfB(newA);
  expect(await node.plan()).toMatchObject({
    damaged: [{ partition: 1 }],
    records: [{ key: "agents/default/b", value: expect.anything() }],
  });
});

test("keeps a deployment in flight whose revision the listing lacks", async () => {
  const node = await survivor({ ...withB, frames: three.frames, otherFrames: three.otherFrames });
  const listing = await node.storage.records.list("");
  vi.spyOn(node.storage.records, "list").mockResolvedValueOnce(
    listing.filter(({ key }) => key !== "environments/0000000002"),
  );
  expect(await node.plan()).toMatchObject({ records: [], undeployed: [] });
});

test("plans again if a revision is deleted after the replay", async () => {
  const { storage, layout } = await survivor(withB);
  const { records } = storage;
  const [get, lastSequence] = [
    records.get.bind(records),
    storage.log.lastSequence.bind(storage.log),
  ];
  let isDeleted = false;
  vi.spyOn(storage.log, "lastSequence").mockImplementation(async (partition) => {
    isDeleted = partition === 1;
    return lastSequence(partition);
  });
  const list = vi.spyOn(records, "list");
  vi.spyOn(records, "get").mockImplementation(async (key) =>
    isDeleted && list.mock.calls.length === 1 ? undefined : get(key),
  );
  await fitStores(storage, layout, log);
  expect(list).toHaveBeenCalledTimes(2);
  expect(await records.list("environments/")).toHaveLength(2);
});

test("reports an undone deployment only on the node that has undone it", async () => {
  const { storage, layout } = await survivor({ ...three, records: withB.records });
  const lines: string[] = [];
  const own = pino({}, { write: (line) => void lines.push(line) });
  await Promise.all([1, 2, 3].map(() => fitStores(storage, layout, own)));
  expect(lines.filter((line) => line.includes("undid"))).toHaveLength(1);
});

test.each<[string, () => Partial<Moment>, number]>([
  ["a partition falls back behind its renewal", () => ({ blobs: one.blobs }), 0],
  ["it waits for frames that a log lacks", () => ({}), 1000],
])("repeats a round of erasure if %s", async (_, lag, ahead) => {
  const { storage, layout } = await survivor({ ...three, ...lag() });
  const tombstones = new TombstoneStore(storage);
  await tombstones.change(["gone"], () => ({ atMs: 1, positions: {} }));
  const rounds = new ErasureRounds({
    ...{ storage, tombstones, log, dataId: "data", spacingMs: 0, nowMs: Date.now },
    partitions: { ids: [0, 1], query: async () => three.frames.length + ahead },
    faultPoint: () => undefined,
  } as unknown as ErasureRoundsPorts);
  const step = async () => rounds.step(await tombstones.read());
  await step();
  await step();
  expect(await step()).toMatchObject({ round: 1, stage: { kind: "expire" } });
  await fitStores(storage, layout, log);
  expect(await step()).toMatchObject({ round: 2, stage: { kind: "flush" } });
});

test("names the erased actors and agents that the logs still have", async () => {
  const behind = await survivor({ ...newA, records: erased.records });
  expect((await behind.plan()).erasures).toEqual({
    names: new Set([`default/${actorOf("a")}`, "default/b"]),
    unnamed: [],
  });
  expect((await (await survivor(erased)).plan()).erasures.names).toEqual(new Set());
});

test("keeps the tombstones of erasures that the logs lack, and moves them to the ends", async () => {
  const { storage, layout } = await survivor({ ...newA, records: erased.records });
  const saved = await nodeWith(survivingEntries(storage, layout, () => undefined));
  await fitStores(storage, layout, log);
  for (const each of [saved.storage, storage]) {
    const deletions = await new TombstoneStore(each).read();
    const position = deletions.positionOf(`default/${actorOf("a")}`, 0);
    expect(position).toBe(logPosition(newA.frames.length + 1, 0));
  }
});

/** The records after a round whose tombstones were dropped. */
function afterRound({ records }: Moment, atMs: number): Moment["records"] {
  const progress = { ...NO_ROUND, round: 1, dataId: "data", dropped: { round: 1, atMs } };
  return new Map(records).set("erasure/progress", encodeJson(progress));
}

test("gives the times of erasures that a log lacks, if their tombstones are gone", async () => {
  const [fromMs, toMs] = [expect.any(Number) as number, Date.now()];
  const behind = await survivor({ ...three, records: afterRound(three, toMs) });
  expect((await behind.plan()).erasures.unnamed).toEqual(
    [0, 1].map((partition) => ({ partition, fromMs, toMs })),
  );
  const current = await survivor({ ...three, records: afterRound(three, 1) });
  expect((await current.plan()).erasures.unnamed).toEqual([]);
});

test("repeats a round of erasure although its tombstones are gone", async () => {
  const sets = ["snapshots.intervalMs=100", "retention.logMs=0"];
  const { storage, totals } = await survivor({ ...three, records: afterRound(three, 1) }, sets);
  await totals();
  await expect
    .poll(() => readProgress(storage), { timeout: 20_000 })
    .toMatchObject({ round: 2, stage: { kind: "done" } });
});

test("restores the tombstones that the records lack", async () => {
  const { storage, totals } = await survivor({ ...erased, records: withoutB.records });
  await totals();
  const positionsIn = (tombstones: Iterable<[string, Tombstone]>) =>
    new Map([...tombstones].map(([id, { positions }]) => [id, positions]));
  const wanted = positionsIn(tombstonesIn(erased.records));
  expect(wanted.size).toBe(3);
  expect(positionsIn((await new TombstoneStore(storage).read()).tombstones)).toEqual(wanted);
});

test("gives an agent's record the version that the log has", async () => {
  const key = "agents/default/a";
  const node = await survivor({
    ...newA,
    records: new Map(newA.records).set(key, withB.records.get(key)!),
  });
  expect(await node.totals()).toEqual({ a: 4, b: 2 });
  expect(readAgent((await node.storage.records.get(key))!.value).revision).toBe(3);
});

test("finishes a deletion that the log lacks, although it has retired a revision", async () => {
  const key = "environments/0000000002";
  const records = without(withoutB.records, (each) => each === key);
  records.set("retired/0000000002", withB.records.get(key)!);
  expect(await (await survivor({ ...newA, records })).totals()).toEqual({ a: 4 });
});

test("moves the position of a consumer of events back to the end of the log", async () => {
  const records = new Map(three.records).set("events/nats/0", encodeJson({ frame: 1000 }));
  const { storage, layout } = await survivor({ ...three, records });
  await fitStores(storage, layout, log);
  const { value } = (await storage.records.get("events/nats/0"))!;
  expect(decodeJson(value)).toEqual({ frame: three.frames.length });
});
