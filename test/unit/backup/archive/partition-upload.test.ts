/** The first base of a partition, also if two owners each write one. */
import { pino } from "pino";
import { expect, test } from "vitest";
import { type Base, parseBase } from "../../../../src/backup/archive/layout.ts";
import { UploadSession } from "../../../../src/backup/archive/upload/upload-session.ts";
import { crcOfFrame } from "../../../../src/storage/frame-codec.ts";
import { encodeJson } from "../../../../src/storage/index.ts";
import { ShardDriver } from "../../../support/shard-driver.ts";
import { fixtureModule } from "../../../support/wire.ts";

const NOW_MS = 1000;

/**
 * Uploads a first base. Its checkpoint is after an event, which is published unless the test sets a `cursor` before it.
 * Another node writes `other` just before the announcement.
 */
async function firstBase(
  other: Partial<Base> & { isComplete?: boolean },
  { laterFrames = 0, cursor = 1000 } = {},
) {
  const driver = new ShardDriver(
    ["adder", "probe"].map((name) => ({ name, wasm: fixtureModule(name) })),
  );
  for (let n = 0; n < 5; n++) driver.ask("default/adder/a", "1");
  const eventFrom = driver.log.get(0)!.length + 1;
  driver.ask("default/probe/a", "emit news held");
  driver.checkpoint();
  driver.ask("default/adder/a", "1");
  const frames = driver.log.get(0)!;
  const log = {
    lastSequence: async () => frames.length,
    *scan(_: number, from: number) {
      for (let sequence = from; sequence <= frames.length; sequence++)
        yield { sequence, frame: frames[sequence - 1]! };
    },
  };
  const storage = {
    engine: "jetstream",
    records: { list: async () => [{ key: "events/nats/0", value: encodeJson({ frame: cursor }) }] },
    log,
    blobs: { get: async (id: string) => driver.blobs.get(id) },
  };
  const bases: (typeof other)[] = [];
  const tracks = new Map<number, unknown>();
  const answer = (method: string, [name]: string[]) => {
    if (method === "survey") return { tracks, newestMs: 0 };
    if (method === "allBases") return bases.toSorted((a, b) => a.atMs! - b.atMs!);
    if (method !== "write" || !name!.includes("/bases/")) return [];
    if (bases.length === 0) {
      bases.push({ atMs: NOW_MS - 500, upTo: 1, ...other });
      for (let i = 0; i < laterFrames; i++) driver.ask("default/adder/a", "1");
    }
    return bases.push(parseBase(0, name!.split("/").at(-1)!)!);
  };
  const ports = {
    storage,
    thread: { call: async (method: string, args: string[]) => answer(method, args) },
    log: pino({ enabled: false }),
    counts: { gaps: 0 },
    nowMs: () => NOW_MS,
  };
  const session = new UploadSession({ timeline: { id: "t" } } as never, ports as never);
  await session.adopt([0], undefined);
  /** Resolves with the base if it was completed. */
  const attempt = async () => {
    await session.partitions.get(0)!.uploadBase();
    return bases.slice(1).find(({ isComplete }) => isComplete);
  };
  return { completed: await attempt(), attempt, session, tracks, frames, eventFrom };
}

test("begins a base before its checkpoint only for an event that was not published", async () => {
  const { completed, eventFrom } = await firstBase({});
  expect(completed!.floor).toBeGreaterThan(eventFrom);
  expect((await firstBase({}, { cursor: 0 })).completed).toMatchObject({ floor: eventFrom });
});

test("begins a first base again if another owner has announced one with a later time", async () => {
  const { completed, attempt } = await firstBase({ atMs: NOW_MS + 500 });
  expect(completed).toBeUndefined();
  expect(await attempt()).toMatchObject({ atMs: NOW_MS + 501 });
});

test("begins a first base again if another owner has announced one with later frames", async () => {
  const upTo = (await firstBase({})).frames.length + 1;
  const { completed, attempt } = await firstBase({ upTo }, { laterFrames: 1 });
  expect(completed).toBeUndefined();
  expect(await attempt()).toMatchObject({ upTo, gapFrameNo: 0 });
});

test("ignores an announcement with frames that the log has lost", async () => {
  expect((await firstBase({ upTo: 1000 })).completed).toMatchObject({ gapFrameNo: 0 });
});

test("continues a first base that another owner has completed", async () => {
  const { completed, session, tracks, frames } = await firstBase({ isComplete: true });
  expect(completed).toBeUndefined();
  const end = { frameNo: 1, crc: crcOfFrame(frames[0]!) };
  tracks.set(0, { end });
  await session.adopt([0], undefined);
  expect(session.partitions.get(0)).toMatchObject({ isClosed: false, end });
});

test("records a gap after a first base that another owner may still complete", async () => {
  expect((await firstBase({})).completed).toMatchObject({ gapFrameNo: 1, gapMs: NOW_MS - 501 });
});
