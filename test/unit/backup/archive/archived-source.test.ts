import { expect, test } from "vitest";
import { ArchivedSource } from "../../../../src/backup/archive/archived-source.ts";
import type { PastSource } from "../../../../src/history/rebuild/source.ts";
import { systemClock } from "../../../../src/base/clock.ts";
import type { LogRecord } from "../../../../src/storage/index.ts";

test("reads the stored frames after a gap that the archive can't fill", async () => {
  async function* scan(_: number, from: number): AsyncGenerator<LogRecord> {
    for (const sequence of [1, 4, 5, 6])
      if (sequence >= from) yield { sequence, frame: Buffer.of(0) };
  }
  const { log } = new ArchivedSource({
    stored: { log: { scan } } as unknown as PastSource,
    archive: () => Promise.reject(new Error("Nothing is archived.")),
    timeline: async () => undefined,
    clock: systemClock,
  });
  const sequences: number[] = [];
  for await (const { sequence } of log.scan(0, 1)) sequences.push(sequence);
  expect(sequences).toEqual([1, 4, 5, 6]);
});
