import { randomBytes } from "node:crypto";
import { pino } from "pino";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import {
  ErasureRounds,
  type ErasureRoundsPorts,
} from "../../../../src/actors/erasure/erasure-rounds.ts";
import { DeletionMarks, markIdOf } from "../../../../src/actors/history/deletion-marks.ts";
import type { ExcerptRequest } from "../../../../src/actors/log/excerpts.ts";
import { historyRecord, referencesOfHistory } from "../../../../src/actors/log/kept-starts.ts";
import type { LogRetention } from "../../../../src/actors/log/log-retention.ts";
import { CaxtonError } from "../../../../src/base/errors.ts";
import type { Scrubber } from "../../../../src/storage/port.ts";
import { Scene } from "./retention-scene.ts";

const BYTES_MAX = 10_000;
const REVISION = 7;

let scene: Scene;
let retention: LogRetention;
let keepMs: Map<string, number>;
let keepsExcerpts: boolean;
/** Sizes of each namespace's part of a stretch: in the log, and as an excerpt. */
let sizes: Record<string, [written: number, stored: number]>;
let beforeRead: () => Promise<void>;
let requests: ExcerptRequest[];
let warnings: unknown[];

async function read(request: ExcerptRequest) {
  requests.push(request);
  await beforeRead();
  const partOf = (namespace: string) => {
    const [entryBytes, stored] = sizes[namespace]!;
    return { chunk: randomBytes(stored), stateBytes: 0, entryBytes, revisions: [REVISION] };
  };
  return {
    parts: new Map([...request.wanted.keys()].map((namespace) => [namespace, partOf(namespace)])),
    written: new Map(Object.entries(sizes).map(([namespace, [written]]) => [namespace, written])),
    ...{ inexact: [], lastMs: request.lastFrameNo },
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
  await expect.poll(() => [scene.contents.size, stored()]).toEqual([2, []]);
  expect(await listed()).toEqual([]);
});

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
  retention.close(0);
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
  const marks = new DeletionMarks(storage);
  await marks.change([markIdOf("pay/bank/a")], () => ({ atMs: 1, positions: { 0: 1 } }));
  const rounds = new ErasureRounds({
    ...{ storage, marks, dataId: "data", backup: {}, spacingMs: 0, nowMs: () => 1 },
    ...{ partitions: { ids: [0], query: async () => 20 }, log: pino({ level: "silent" }) },
    ...{ faultPoint: () => undefined, eraseStreams: async () => undefined },
  } as unknown as ErasureRoundsPorts);
  const stage = async () => {
    for (let i = 0; i < 6; i++) await rounds.step(await marks.read());
    return (await rounds.step(await marks.read())).stage.kind;
  };
  expect(await stage()).toBe("expire");
  await retention.release();
  expect(await stage()).toBe("done");
});

test("the key of a running round of erasure counts as referenced", async () => {
  await scene.records.put("erasure/progress", Buffer.from('{"key":"k"}'), null);
  const scrubber = { leavesLaterBlobs: true } as Scrubber;
  expect((await referencesOfHistory({ records: scene.records, scrubber })).blobs).toEqual(["k"]);
});
