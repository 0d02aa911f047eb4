import { randomBytes } from "node:crypto";
import { pino } from "pino";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import {
  ErasureRounds,
  type ErasureRoundsPorts,
} from "../../../../src/control/erasure/erasure-rounds.ts";
import { TombstoneStore, tombstoneIdOf } from "../../../../src/actors/log/tombstones.ts";
import { type ExcerptRequest, listedSizeOf } from "../../../../src/actors/log/excerpts.ts";
import { historyRecord, referencesOfHistory } from "../../../../src/actors/log/kept-starts.ts";
import type { LogRetention } from "../../../../src/actors/log/log-retention.ts";
import { CaxtonError } from "../../../../src/base/errors.ts";
import { Scene } from "./retention-scene.ts";

const BYTES_MAX = 10_000;
const REVISION = 7;

let scene: Scene;
let retention: LogRetention;
let keepMs: Map<string, number>;
let keepsExcerpts: boolean;
/** Sizes of each namespace's part of a stretch: in the log, as an excerpt, and of its state. */
let sizes: Record<string, [written: number, stored: number, state?: number]>;
let beforeRead: () => Promise<void>;
let requests: ExcerptRequest[];
let warnings: unknown[];

async function read(request: ExcerptRequest) {
  requests.push(request);
  await beforeRead();
  const partOf = (namespace: string) => {
    const [entryBytes, stored, state = 0] = sizes[namespace]!;
    const stateBytes = request.wanted.get(namespace) === "entries" ? 0 : state;
    return { chunk: randomBytes(stored), stateBytes, entryBytes, revisions: [REVISION] };
  };
  return {
    parts: new Map(
      [...request.wanted.keys()]
        .filter((each) => each in sizes)
        .map((namespace) => [namespace, partOf(namespace)]),
    ),
    written: new Map(Object.entries(sizes).map(([namespace, [written]]) => [namespace, written])),
    ...{ inexact: [], overBudget: [], lastMs: request.lastFrameNo },
  };
}

beforeEach(async () => {
  keepMs = new Map(Object.entries({ pay: 1e6, shop: 1e6 }));
  sizes = { pay: [10, 10], shop: [BYTES_MAX, 100] };
  [keepsExcerpts, requests, warnings, beforeRead] = [true, [], [], async () => undefined];
  scene = new Scene();
  scene.policy.bytesMax = BYTES_MAX;
  const log = { warn: (details: unknown) => void warnings.push(details) };
  scene.shares = { read, log, keepMsByNamespace: () => keepMs, keepsExcerpts: () => keepsExcerpts };
  retention = await scene.start();
});
afterEach(() => scene.nodes.forEach((node) => node.stop()));

/** Reports checkpoints, each after more frames than the bound holds, and waits until these are dropped. */
async function crowd(...frames: number[]): Promise<void> {
  for (const n of frames) {
    await scene.checkpoint(n, [], BYTES_MAX + 1);
    await vi.waitUntil(() => scene.firstFrame === n + 1, { interval: 1, timeout: 20_000 });
  }
}

async function listed(): Promise<string[]> {
  const { excerpts = [] } = (await historyRecord(0).read(scene)).value!;
  return excerpts.map((each) => `${each.namespace} ${each.stateFrameNo}-${each.lastFrameNo}`);
}

const stored = () => [...scene.blobs].filter((name) => scene.contents.has(name));

test("keeps one growing excerpt for the quiet namespace, and references its blob and revisions", async () => {
  await crowd(10, 20, 30);
  expect(await listed()).toEqual(["pay 0-30"]);
  await expect.poll(stored).toHaveLength(1);
  const { blobs, revisions } = await referencesOfHistory(scene);
  expect([blobs, revisions.includes(REVISION)]).toEqual([stored(), true]);
  expect(retention.usage.bytes).toBe(30);
});

test("reads nothing for one namespace, or while older nodes may be in the cluster", async () => {
  keepsExcerpts = false;
  await crowd(10);
  keepsExcerpts = true;
  keepMs.delete("shop");
  await crowd(20);
  expect([requests, await listed()]).toEqual([[], []]);
});

test("takes the oldest excerpts from the namespace that has the most", async () => {
  keepMs.set("video", 1e6);
  sizes["video"] = [400, 2000];
  await crowd(10, 20, 30, 40);
  expect(await listed()).toEqual(["pay 0-40", "video 20-30", "video 30-40"]);
  expect(retention.usage.bytes).toBe(4040);
});

test("drops the excerpts of a namespace that has become the heavy writer", async () => {
  await crowd(10);
  sizes["pay"] = sizes["shop"]!;
  await crowd(20);
  expect(await listed()).toEqual([]);
  await expect.poll(stored).toEqual([]);
});

test("a namespace whose state is copied again and again becomes heavy", async () => {
  keepMs.set("video", 1e6);
  sizes["video"] = [1, 10, 2000];
  await crowd(10);
  expect([await listed(), requests[0]!.totalBytesMax]).toEqual([["pay 0-10", "video 0-10"], 5000]);
  // Each excerpt now covers only one stretch.
  keepMs.set("video", 40);
  await crowd(20);
  expect(await listed()).toEqual(["pay 0-20"]);
});

test("keeps the excerpts of the last namespace that has agents", async () => {
  await crowd(10);
  keepMs.delete("shop");
  await crowd(20);
  expect(await listed()).toEqual(["pay 0-20"]);
});

test("an excerpt without its key costs only its own namespace", async () => {
  keepMs.set("video", 1e6);
  sizes["video"] = [10, 100];
  await crowd(10);
  const video = stored().find((name) => scene.contents.get(name)!.length === 100)!;
  scene.contents.set(video, Buffer.from("CXK1".padEnd(100)));
  await crowd(20);
  expect([await listed(), warnings.length]).toEqual([["pay 0-20"], 1]);
});

test("admits only as many of 1,000 namespaces as the record has space for, and keeps their excerpts", async () => {
  keepMs.set("pay", 400);
  await crowd(10, 100);
  for (let i = 0; i < 1000; i++) {
    // The first half has no actors in this partition.
    keepMs.set(`team-${i}`, 1e6);
    if (i >= 500) sizes[`team-${i}`] = [1, 6];
  }
  await crowd(110);
  const admitted = await listed();
  expect([admitted.length, warnings.length]).toEqual([292, 1]);
  expect(admitted.slice(0, 2)).toEqual(["pay 0-10", "pay 10-110"]);
  const before = scene.contents.size;
  await crowd(120);
  expect(await listed()).toEqual(admitted.map((each) => each.replace(/-110$/, "-120")));
  expect(scene.contents.size - before).toBe(291);
});

test("has no more excerpts than a record holds at any time, also if all namespaces begin a new one", async () => {
  for (let i = 0; i < 280; i++) {
    keepMs.set(`team-${i}`, 40);
    sizes[`team-${i}`] = [1, 6];
  }
  await crowd(10);
  const reading = Promise.withResolvers<undefined>();
  beforeRead = () => reading.promise;
  await scene.checkpoint(20, [], BYTES_MAX + 1);
  // The next check of the bound never gets beyond its first step.
  scene.bytesFree = new Promise(() => undefined) as never;
  reading.resolve(undefined);
  await new Promise(setImmediate);
  expect(retention.blobs.length * listedSizeOf([{ blobs: [0], revisions: [0] }])).toBeLessThan(
    1200,
  );
});

test("excerpts give way to the blobs of the start that a recovery from one node needs", async () => {
  for (let i = 0; i < 280; i++) {
    keepMs.set(`team-${i}`, 1e6);
    sizes[`team-${i}`] = [1, 6];
  }
  await scene.checkpoint(
    10,
    Array.from({ length: 1000 }, (_, i) => `p${i}`),
    BYTES_MAX + 1,
  );
  await expect.poll(listed).toHaveLength(281);
  Object.assign(scene.policy, { bytesMax: 1e6, purgeDelayMs: 60_000 });
  await scene.checkpoint(20);
  expect(await scene.listed()).toEqual([10, 20]);
  expect([(await listed()).length, warnings.length]).toEqual([243, 1]);
});

test("messages to many namespaces without agents don't make a quiet one look heavy", async () => {
  for (let i = 0; i < 1000; i++) sizes[`typo-${i}`] = [9, 0];
  await crowd(10);
  expect(await listed()).toEqual(["pay 0-10"]);
});

test("expires an excerpt by the time of its namespace, counted from its beginning, also on an idle node", async () => {
  keepMs.set("pay", 800);
  await crowd(10, 100, 200);
  expect(await listed()).toEqual(["pay 0-100", "pay 100-200"]);
  scene.nowMs = 810;
  await expect.poll(listed, { timeout: 20_000 }).toEqual(["pay 100-200"]);
  await expect.poll(stored).toHaveLength(1);
}, 30_000);

test("gives way when the storage is full, without waiting for a stretch that is being read", async () => {
  await crowd(10);
  await retention.release();
  expect([await listed(), stored()]).toEqual([[], []]);
  const reading = Promise.withResolvers<undefined>();
  beforeRead = () => reading.promise;
  await scene.checkpoint(20, [], BYTES_MAX + 1);
  expect(scene.firstFrame).toBe(11);
  await retention.release();
  expect(scene.firstFrame).toBe(21);
  reading.resolve(undefined);
  await new Promise(setImmediate);
  expect([await listed(), stored()]).toEqual([[], []]);
});

test.for(["the stretch", "the excerpt", "the partition"])(
  "stores nothing that a round of erasure could miss, if %s is dropped during the read",
  async (dropped) => {
    // The next part is not appended to this large blob, and so the blob is not read.
    scene.policy.bytesMax = 1e6;
    if (dropped === "the excerpt") {
      sizes["pay"] = [10, 300_000];
      sizes["shop"] = [1e6, 0];
      await scene.checkpoint(10, [], 2e6);
      await expect.poll(listed).toEqual(["pay 0-10"]);
    }
    const reading = Promise.withResolvers<undefined>();
    beforeRead = () => reading.promise;
    await scene.checkpoint(20, [], 2e6);
    if (dropped === "the stretch") await retention.release();
    if (dropped === "the partition") retention.close(0);
    if (dropped === "the excerpt") {
      keepMs.set("pay", 15);
      await scene.checkpoint(30, []);
      expect([await listed(), scene.firstFrame]).toEqual([[], 11]);
    }
    const before = scene.contents.size;
    reading.resolve(undefined);
    await new Promise(setImmediate);
    expect(scene.contents.size).toBe(before);
  },
);

test("does not let the history grow without limit while a stretch is being read", async () => {
  beforeRead = () => new Promise(() => undefined);
  await scene.checkpoint(10, [], 200e6);
  await scene.checkpoint(20, [], 200e6);
  expect([scene.firstFrame, warnings.length]).toEqual([1, 0]);
  await scene.checkpoint(30, [], 200e6);
  expect([scene.firstFrame, warnings.length]).toEqual([11, 1]);
});

test("keeps a stretch through an outage, and gives it up if it is damaged", async () => {
  beforeRead = () => Promise.reject(new CaxtonError("STORAGE_UNAVAILABLE"));
  await scene.checkpoint(10, [], BYTES_MAX + 1);
  await new Promise(setImmediate);
  beforeRead = async () => undefined;
  await crowd(20);
  expect([await listed(), warnings.length]).toEqual([["pay 0-20"], 0]);
  beforeRead = () => Promise.reject(new CaxtonError("STORAGE_CORRUPT"));
  await crowd(30);
  expect([await listed(), warnings.length]).toEqual([[], 1]);
});

test("a former owner deletes what it has made, and leaves the listed excerpts to the next one", async () => {
  await crowd(10);
  const reading = Promise.withResolvers<undefined>();
  beforeRead = () => reading.promise;
  await scene.checkpoint(20, [], BYTES_MAX + 1);
  const before = stored();
  scene.onPut = () => retention.close(0);
  reading.resolve(undefined);
  await expect.poll(() => [scene.contents.size, stored()]).toEqual([2, before]);
  await scene.start();
  await crowd(30);
  expect(await listed()).toEqual(["pay 0-30"]);
});

test("drops an excerpt whose blob a restored storage lacks, with the older ones", async () => {
  sizes["pay"] = [400, 10];
  await crowd(10, 20, 30);
  retention.stop();
  scene.blobs.delete(stored()[1]!);
  await scene.start();
  expect(await listed()).toEqual(["pay 20-30"]);
});

test("a round of erasure waits for the excerpts from before it", async () => {
  await crowd(10, 20);
  const storage = { records: scene.records, log: { lastSequence: async () => 20 } };
  const tombstones = new TombstoneStore(storage);
  await tombstones.change([tombstoneIdOf("pay/bank/a")], () => ({ atMs: 1, positions: { 0: 1 } }));
  const rounds = new ErasureRounds({
    ...{ storage, tombstones, dataId: "data", backup: {}, spacingMs: 0, nowMs: () => 1 },
    ...{ partitions: { ids: [0], query: async () => 20 }, log: pino({ level: "silent" }) },
    ...{ faultPoint: () => undefined, eraseStreams: async () => undefined },
  } as unknown as ErasureRoundsPorts);
  const stage = async () => {
    for (let i = 0; i < 6; i++) await rounds.step(await tombstones.read());
    return (await rounds.step(await tombstones.read())).stage.kind;
  };
  expect(await stage()).toBe("expire");
  await retention.release();
  expect(await stage()).toBe("done");
});

test("the key of a running round of erasure counts as referenced with each engine", async () => {
  await scene.records.put("erasure/progress", Buffer.from('{"key":"k"}'), null);
  expect((await referencesOfHistory(scene.storage)).blobs).toEqual(["k"]);
});
