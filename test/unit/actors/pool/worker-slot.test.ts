import { expect, test } from "vitest";
import { createSlot, noteCrash } from "../../../../src/actors/pool/workers/worker-slot.ts";

test("a worker that keeps crashing is replaced more and more slowly, up to a limit, until one lives for a minute", () => {
  const slot = createSlot(0);
  const crashAfter = (livedMs: number): number => noteCrash(slot, slot.bornMs + livedMs);
  const delaysMs = Array.from({ length: 20 }, () => crashAfter(1000));
  expect(delaysMs).toEqual(delaysMs.toSorted((a, b) => a - b));
  expect(new Set(delaysMs).size).toBeGreaterThan(5);
  expect(crashAfter(1000)).toBe(delaysMs.at(-1));
  expect(crashAfter(60_000)).toBe(delaysMs[0]);
});
