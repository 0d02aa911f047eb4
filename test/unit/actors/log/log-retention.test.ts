import { afterEach, beforeEach, expect, test } from "vitest";
import {
  type LogRetention,
  PURGE_DELAY_MS,
  STARTS_MAX,
} from "../../../../src/actors/log/log-retention.ts";
import { Scene } from "./retention-scene.ts";

let scene: Scene;
let retention: LogRetention;

beforeEach(async () => {
  scene = new Scene();
  retention = await scene.start();
});
afterEach(() => scene.nodes.forEach((node) => node.stop()));

test("keeps checkpoints, their packs and their frames for keepMs after they were replaced", async () => {
  scene.policy.keepMs = 100;
  await scene.checkpoint(10, ["a", "b"]);
  await scene.checkpoint(60, ["b"]);
  expect([await scene.listed(), scene.firstFrame]).toEqual([[0, 10, 60], 1]);
  await scene.checkpoint(110, ["c"]);
  expect([await scene.listed(), scene.firstFrame]).toEqual([[10, 60, 110], 11]);
  expect([...scene.blobs].sort()).toEqual(["a", "b", "c", "c10", "c110", "c60"]);
  expect(retention.usage).toMatchObject({ sinceMs: 10, bytes: 42 });
  await scene.checkpoint(160, ["c"]);
  expect([...scene.blobs].sort()).toEqual(["b", "c", "c110", "c160", "c60"]);
});

test("lists the start of the log before the first checkpoint, so that a kill after that loses no history", async () => {
  scene.blobs.add("c10");
  const checkpoint = { sha256: "c10", stateFrameNo: 10, timeMs: 10, logFloor: 11, revisions: [] };
  scene.newest = { ...checkpoint, blobs: [["c10", 10]], logBytesBefore: 1, revisionsBefore: [] };
  retention.stop();
  expect((await scene.start()).usage.sinceMs).toBe(0);
});

test("an idle node that has restarted deletes what expires", async () => {
  scene.policy.keepMs = 30;
  await scene.checkpoint(10, ["a"]);
  await scene.checkpoint(20, ["b"]);
  retention.stop();
  scene.nowMs = 39;
  expect((await scene.start()).blobs.sort()).toEqual(["a", "c10"]);
  scene.nowMs = 50;
  await expect.poll(() => [...scene.blobs]).toEqual(["c20", "b"]);
  expect([await scene.listed(), scene.firstFrame]).toEqual([[20], 21]);
});

test("thins out many starts evenly, and still expires the oldest one on time", async () => {
  scene.policy.keepMs = 1000;
  for (let n = 1; n <= 1000; n++) await scene.checkpoint(n);
  const starts = (await scene.listed())!;
  expect([starts.length, starts[0], scene.blobs.size]).toEqual([STARTS_MAX, 0, STARTS_MAX - 1]);
  expect(Math.max(...starts.slice(1).map((n, i) => n - starts[i]!))).toBeLessThanOrEqual(32);
  await scene.checkpoint(1001);
  expect(scene.firstFrame).toBeGreaterThan(1);
});

test("thins out checkpoints that exceed the bound in bytes, and keeps the reach", async () => {
  scene.policy.bytesMax = 100;
  for (let n = 1; n <= 30; n++) await scene.checkpoint(n, [`p${n}`]);
  expect(retention.usage.bytes).toBeLessThanOrEqual(100);
  expect([scene.firstFrame, scene.blobs.size]).toEqual([1, 8]);
});

test("keeps the frames for keepMs when the images of one checkpoint exceed the bound in bytes", async () => {
  Object.assign(scene.policy, { keepMs: 0, bytesMax: 400 });
  const images = (n: number) => Array.from({ length: 50 }, (_, i) => `p${n}-${i}`);
  await scene.checkpoint(2, images(2));
  scene.policy.keepMs = 200;
  for (let n = 3; n <= 200; n++) await scene.checkpoint(n, images(n));
  expect([scene.firstFrame, scene.blobs.size, retention.usage.sinceMs]).toEqual([3, 51, 200]);
  await scene.checkpoint(203, images(203));
  expect(scene.firstFrame).toBeGreaterThan(3);
});

test.each<[string, Partial<Scene>]>([
  ["the bound in bytes", { policy: { keepMs: 1e9, bytesMax: 2500, keepsStates: true } }],
  [
    "the bound with replaced versions",
    { policy: { keepMs: 1e9, bytesMax: 9500, keepsStates: true }, retiredBytes: 7000 },
  ],
  ["the free space of the disk", { bytesFree: 2100 }],
])("drops the oldest frames that exceed %s", async (_, limits) => {
  Object.assign(scene, limits);
  for (const n of [10, 17, 20, 24]) await scene.checkpoint(n, [], 1000);
  expect([await scene.listed(), scene.firstFrame]).toEqual([[17, 20, 24], 18]);
});

test("drops the older half of the starts when three quarters of the log are used", async () => {
  scene.framesMax = 40;
  for (const n of [10, 20, 30]) await scene.checkpoint(n);
  expect(scene.firstFrame).toBe(1);
  await scene.checkpoint(40);
  expect([await scene.listed(), scene.firstFrame]).toEqual([[20, 30, 40], 21]);
});

test("deletes all history when a write has found no space, even if the record can't be written", async () => {
  await scene.checkpoint(10, ["a"]);
  await scene.checkpoint(20, ["b"]);
  scene.hasSpaceForRecords = false;
  await retention.release();
  expect([[...scene.blobs], scene.firstFrame]).toEqual([["c20", "b"], 21]);
  scene.hasSpaceForRecords = true;
  await scene.start();
  expect(await scene.listed()).toEqual([20]);
});

test("a former owner deletes nothing that the next owner lists", async () => {
  await scene.checkpoint(10, ["a"]);
  await scene.checkpoint(20, ["b"]);
  await scene.start();
  await scene.checkpoint(30, ["c"]);
  await retention.release();
  expect([await scene.listed(), scene.blobs.size, scene.firstFrame]).toEqual([
    [0, 10, 20, 30],
    6,
    1,
  ]);
});

test("keeps only frames, and writes no record, while older nodes may run", async () => {
  retention.stop();
  scene = new Scene();
  scene.policy.keepsStates = false;
  await scene.start();
  await scene.checkpoint(10, ["a"]);
  await scene.checkpoint(20, ["b"]);
  expect([await scene.listed(), [...scene.blobs], scene.firstFrame]).toEqual([
    undefined,
    ["c20", "b"],
    1,
  ]);
});

test("trims frames that events still needed as soon as they don't, without another checkpoint", async () => {
  scene.policy.keepMs = 0;
  scene.keptFrom = 5;
  await scene.checkpoint(9);
  expect(scene.firstFrame).toBe(5);
  scene.keptFrom = Infinity;
  await expect.poll(() => scene.firstFrame, { timeout: 10_000 }).toBe(10);
});

test.each([
  ["no time", { keepMs: 0 }],
  ["no bytes", { bytesMax: 0 }],
])("keeps a start that is as old as the purge delay if the policy allows %s", async (_, policy) => {
  Object.assign(scene.policy, { ...policy, purgeDelayMs: 100 });
  for (const n of [10, 60, 100]) await scene.checkpoint(n, [`p${n}`]);
  expect([(await scene.listed())![0], scene.firstFrame]).toEqual([0, 1]);
  for (let n = 210; n <= 1000; n += 10) {
    await scene.checkpoint(n, [`p${n}`]);
    const [oldest] = (await scene.listed())!;
    expect(oldest).toBeLessThanOrEqual(n - 100);
    expect(oldest).toBeGreaterThan(n - 300);
    expect(scene.firstFrame).toBe(oldest! + 1);
    if (oldest === 0) continue;
    expect([...scene.blobs]).toEqual(expect.arrayContaining([`c${oldest}`, `p${oldest}`]));
  }
});

test.each<[string, () => unknown]>([
  ["the disk is full", () => (scene.bytesFree = 0)],
  ["the log is full", () => (scene.framesMax = 1)],
])("purges without the delay if %s", async (_, fill) => {
  scene.policy.purgeDelayMs = 100;
  await scene.checkpoint(10, ["a"]);
  fill();
  for (const n of [20, 30, 40, 50]) await scene.checkpoint(n, [`p${n}`]);
  expect(scene.blobs.has("a")).toBe(false);
  await retention.release();
  expect([await scene.listed(), scene.firstFrame]).toEqual([[50], 51]);
});

test.each([
  ["no time", { keepMs: 0 }],
  ["no bytes", { bytesMax: 0 }],
  ["neither", { keepMs: 0, bytesMax: 0 }],
])(
  "ends the purge delay while the agents' clock is ahead, if the policy allows %s",
  async (_, policy) => {
    Object.assign(scene.policy, { ...policy, purgeDelayMs: 100 });
    scene.agentsMs = () => 1e12;
    for (let n = 1; n <= 500; n++) {
      await scene.checkpoint(n, [`p${n}`]);
      expect(scene.firstFrame - 1).toBeLessThanOrEqual(Math.max(0, n - 100));
      expect(scene.firstFrame).toBeGreaterThanOrEqual(n - 200);
    }
  },
);

test("begins the purge delay again for the starts that it loads", async () => {
  Object.assign(scene.policy, { keepMs: 0, purgeDelayMs: 100 });
  for (const n of [10, 60, 110]) await scene.checkpoint(n);
  retention.stop();
  scene.nowMs = 1000;
  await scene.start();
  await scene.checkpoint(1099);
  expect(scene.firstFrame).toBe(11);
  await scene.checkpoint(1100);
  expect(scene.firstFrame).toBe(111);
});

test("keeps no frame so long that an erasure misses its time", async () => {
  Object.assign(scene.policy, { keepMs: 0, bytesMax: 0, purgeDelayMs: PURGE_DELAY_MS });
  for (let n = 1000; n <= 600_000; n += 1000) {
    await scene.checkpoint(n, [`p${n}`]);
    // A round has five minutes, of which NATS takes three to compact its Raft logs.
    expect(n - scene.firstFrame).toBeLessThanOrEqual(120_000);
  }
});

test("delays no purge while only frames are kept", async () => {
  Object.assign(scene.policy, { keepMs: 20, keepsStates: false, purgeDelayMs: 100 });
  for (let n = 10; n <= 300; n += 10) await scene.checkpoint(n);
  expect(scene.firstFrame).toBe(281);
});

test("keeps frames within their share of the bound, although checkpoints within the purge delay exceed it", async () => {
  Object.assign(scene.policy, { bytesMax: 40, purgeDelayMs: 100 });
  for (let n = 50; n <= 5000; n += 50) await scene.checkpoint(n, [`a${n}`, `b${n}`, `c${n}x`]);
  // Each checkpoint follows one byte of frames.
  expect(5000 - scene.firstFrame).toBeGreaterThan(15 * 50);
  expect(5000 - scene.firstFrame).toBeLessThanOrEqual(20 * 50);
});
