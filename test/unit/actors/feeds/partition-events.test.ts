import { pino } from "pino";
import { expect, test } from "vitest";
import { PartitionEvents } from "../../../../src/actors/feeds/events/partition-events.ts";
import { systemScheduler } from "../../../../src/base/scheduler.ts";
import { FrameWriter } from "../../../../src/storage/frame-codec.ts";
import type { Log } from "../../../../src/storage/index.ts";

/** Returns the warnings of a delivery after frame 4. `frameNos` has the number in the header of each stored frame. */
async function warningsOf(
  frameNos: Readonly<Record<number, number>>,
  end?: number,
): Promise<string[]> {
  const header = { flags: 0, partition: 0, epoch: 1, incarnation: 1, previousCrc: 0 };
  const times = { timeMs: 0, elapsedMs: 0, wallMs: 0 };
  const records = Object.entries(frameNos).map(([sequence, frameNo]) => {
    const { frame } = new FrameWriter(256).seal({
      ...header,
      ...times,
      frameNo,
      checkpointFrameNo: 0,
    });
    return { sequence: Number(sequence), frame };
  });
  const log = {
    lastSequence: async () => end ?? records.at(-1)!.sequence,
    scan: () => records,
  } as unknown as Log;
  const warnings: string[] = [];
  const logger = pino(
    {},
    { write: (line) => warnings.push((JSON.parse(line) as { msg: string }).msg) },
  );
  const consumer = { deliver: async () => undefined };
  const events = new PartitionEvents(
    { log, logger, scheduler: systemScheduler, incarnation: 1, consumer },
    0,
    4,
  );
  await expect.poll(() => events.hasCaughtUp).toBe(true);
  await events.stop();
  return warnings;
}

test("warns of frames that were trimmed before their events were delivered", async () => {
  expect(await warningsOf({ 6: 6, 7: 7 })).toEqual([
    "skipped events that are no longer in the log",
  ]);
});

test("warns if the frames up to the end of a scan were trimmed", async () => {
  expect(await warningsOf({ 5: 5, 8: 8 }, 7)).toEqual([
    "skipped events that are no longer in the log",
  ]);
});

test("does not take a superseded epoch frame for lost events", async () => {
  expect(await warningsOf({ 5: 4, 6: 6, 7: 6, 8: 8 })).toEqual([]);
});
