import { setImmediate as nextTurn } from "node:timers/promises";
import { pino } from "pino";
import { expect, test } from "vitest";
import { PartitionEvents } from "../../../../src/actors/feeds/events/partition-events.ts";
import {
  EFFECT_AT_KIND,
  EFFECT_AT_NUMBER,
  EFFECT_EMIT,
  EFFECT_KEYED_HEADER_BYTES,
} from "../../../../src/actors/message/effects.ts";
import { logPosition } from "../../../../src/actors/partition/state/turn-index.ts";
import type { PostedFrame } from "../../../../src/actors/worker/from-worker.ts";
import type { Scheduler } from "../../../../src/base/scheduler.ts";
import { FrameWriter } from "../../../../src/storage/frame-codec.ts";
import type { FrameRange, Log } from "../../../../src/storage/index.ts";

/** Number of frames between a message and the event of its handler. */
const AGE = 5;
const START = 10;

function frameWithEvent(frameNo: number, contentBytes: number): Uint8Array {
  const effect = Buffer.alloc(EFFECT_KEYED_HEADER_BYTES + contentBytes);
  effect.writeUInt32LE(effect.length);
  effect[EFFECT_AT_KIND] = EFFECT_EMIT;
  effect.writeUInt32LE(contentBytes, EFFECT_AT_NUMBER);
  const writer = new FrameWriter(effect.length + 256);
  writer.turn(
    1,
    1,
    0,
    0,
    0,
    0,
    1,
    0,
    false,
    logPosition(frameNo - AGE, 0),
    effect,
    0,
    effect.length,
  );
  const header = { flags: 0, partition: 0, epoch: 1, incarnation: 1, previousCrc: 0 };
  const times = { timeMs: 0, elapsedMs: 0, wallMs: 0 };
  return writer.seal({ ...header, ...times, frameNo, checkpointFrameNo: 0 }).frame;
}

/** Starts a delivery with two unread frames in the log. Each event waits for `settle`. */
function delivery(contentBytes = 0) {
  const records: { sequence: number; frame: Uint8Array }[] = [];
  const store = () => {
    const frameNo = START + records.length + 1;
    const frame = frameWithEvent(frameNo, contentBytes);
    records.push({ sequence: frameNo, frame });
    return { frameNo, frame, hasEvents: true } as PostedFrame;
  };
  store();
  store();
  const log = {
    lastSequence: async () => START + records.length,
    scan: (_: number, from: number) => records.filter(({ sequence }) => sequence >= from),
    readRanges: async (_: number, [range]: FrameRange[]) => [Buffer.alloc(range!.length)],
  } as unknown as Log;
  let inFlight = Promise.withResolvers<undefined>();
  const consumer = { deliver: () => (inFlight = Promise.withResolvers<undefined>()).promise };
  const scheduler = { after: (_: number, run: () => void) => run() } as unknown as Scheduler;
  const logger = pino({ level: "silent" });
  const events = new PartitionEvents(
    { log, logger, scheduler, incarnation: 1, consumer },
    0,
    START,
  );
  const floor = () => (events.hasCaughtUp ? events.floor : 0);
  const settle = async (error?: Error) => {
    await nextTurn();
    expect(floor()).toBeLessThanOrEqual(events.cursor + 1 - AGE);
    if (error === undefined) inFlight.resolve(undefined);
    else inFlight.reject(error);
    await nextTurn();
  };
  return { events, store, floor, settle };
}

test.each([
  ["in the queue", 0, false],
  ["with queue overflows", 1_500_000, false],
  ["with failures", 0, true],
])("advances the floor while delivery stays behind %s", async (_, contentBytes, fails) => {
  const { events, store, floor, settle } = delivery(contentBytes);
  for (let i = 0; i < 12; i++) {
    events.committed(store());
    if (fails) await settle(new Error("refused"));
    await settle();
    expect(events.failure).toBeUndefined();
  }
  expect(events.cursor).toBe(START + 12);
  expect(floor()).toBeGreaterThanOrEqual(events.cursor - AGE - 2);
});

test("keeps the messages of events in frames that were not reported", async () => {
  const { events, store, floor, settle } = delivery();
  await settle();
  await settle();
  store();
  events.committed(store());
  await settle();
  await settle();
  expect(floor()).toBe(Infinity);
});
