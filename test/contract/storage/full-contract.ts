/** Tests for every storage engine whose log is full. Entries that lead to free space are still accepted. */
import { expect, test } from "vitest";
import type { AppendOutcome, Storage } from "../../../src/storage/index.ts";
import { frameOf } from "../../unit/storage/frames.ts";
import { codeOf, collect, fillLog } from "../../unit/storage/support.ts";
import type { StorageUnderTest } from "./storage-contract.ts";

/** An engine whose log is soon full, and sizes that suit it. */
export interface SmallLog {
  open(): Promise<StorageUnderTest>;
  readonly frameBytes: number;
  readonly checkpointBytes: number;
  readonly begunBytes: number;
  /** Space that only checkpoints can use, after the reserve for messages that were accepted. */
  readonly restBytes: number;
  readonly trimmedShareMax: number;
}

const ackedAt = (sequence: number) => ({ kind: "acked", sequence });

export function fullContract(small: SmallLog): void {
  /** To the last byte; gives the last sequence. */
  async function fillUp(storage: Storage): Promise<number> {
    await fillLog(storage, 0, small.frameBytes);
    await fillLog(storage, 0, small.frameBytes / 16);
    return fillLog(storage, 0, 0);
  }

  test("frames that make room are taken where others are not, over starts", async () => {
    const under = await small.open();
    let { storage } = under;
    let last = await fillUp(storage);
    for (let epoch = 2; epoch < 5; epoch++) {
      const { log } = storage;
      expect(log.usage().fullShare).toBeGreaterThan(0.9);
      expect(await log.append(0, null, frameOf("epoch", 200), epoch)).toEqual(ackedAt(last + 1));
      const ordinary = log.append(0, last + 1, frameOf("f", 10), epoch);
      expect(await codeOf(ordinary)).toBe("STORAGE_FULL");
      const naming = frameOf("checkpoint", small.checkpointBytes);
      const named = await log.append(0, last + 1, naming, epoch, "all");
      expect(named).toEqual(ackedAt(last + 2));
      last += 2;
      storage = await under.reopen();
    }
    await storage.log.trim(0, last);
    expect(storage.log.usage().fullShare).toBeLessThan(small.trimmedShareMax);
    expect(await fillLog(storage, 0, small.frameBytes, 5)).toBeGreaterThan(last + 6);
  });

  test("a log that is filled and trimmed again and again holds its newest frames, over starts", async () => {
    const under = await small.open();
    let { storage } = under;
    for (let round = 0; round < 5; round++) {
      const last = await fillLog(storage, 0, small.frameBytes);
      await storage.log.trim(0, last - 1);
      storage = await under.reopen();
      const newest = [last - 1, last].map((sequence) => ({
        sequence,
        frame: frameOf("f", small.frameBytes),
      }));
      expect(await collect(storage.log.scan(0, last - 1))).toEqual(newest);
    }
  });

  test("what was begun has most of the room of frames that make room", async () => {
    const { storage } = await small.open();
    let last = await fillUp(storage);
    const begun = (): Promise<AppendOutcome> =>
      storage.log.append(0, last, frameOf("begun", small.begunBytes), 1, "most");
    expect(await begun()).toEqual(ackedAt(last + 1));
    last++;
    while ((await codeOf(begun())) === "resolved") last = await storage.log.lastSequence(0);
    const rest = frameOf("checkpoint", small.restBytes);
    expect(await storage.log.append(0, last, rest, 1, "all")).toEqual(ackedAt(last + 1));
  });
}
