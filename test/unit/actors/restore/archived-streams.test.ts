import { expect, test } from "vitest";
import type { ArchiveReader } from "../../../../src/actors/archive/archive-reader.ts";
import { findStreams } from "../../../../src/actors/restore/archived-streams.ts";
import type { Cut } from "../../../../src/actors/restore/find-cut.ts";

const HOUR = 3_600_000;

const copy = (atMs: number, end: number, generation = 0, last = 0) => ({
  generation,
  copy: { atMs, ends: [end], ranges: last === 0 ? [] : [{ stream: "send", first: 2, last }] },
});
const chunk = (generation: number, first: number, last: number) => ({
  generation,
  chunk: {
    ...{ stream: "send", first, last },
    messages: Array.from({ length: last - first + 1 }, (_, i) => [first + i, `${generation}`]),
  },
});

/** `bases` has the frames that follow each base, by its time. */
function find(bases: Record<number, object[]>, reachedMs: number, frameNo = Infinity) {
  const reader = {
    recordBases: async () => Object.keys(bases).map((ms) => ({ atMs: +ms, timeMs: +ms })),
    recordChanges: ({ atMs }: { atMs: number }) => bases[atMs],
  };
  const cut = { reachedMs, partitions: [{ end: { frameNo } }] };
  return findStreams(reader as unknown as ArchiveReader, cut as unknown as Cut);
}

test("takes the newest copy whose accepted messages the cut has, whatever the clocks say", async () => {
  const bases = { 100: [copy(110, 5), copy(120, 9), copy(130, 12)] };
  expect((await find(bases, 125))?.copy.atMs).toBe(120);
  expect((await find(bases, 125, 8))?.copy.atMs).toBe(110);
});

test("reads the chunks of a copy's generation once, also from earlier bases", async () => {
  const bases = {
    100: [chunk(90, 1, 9), chunk(100, 1, 3)],
    200: [chunk(100, 1, 3), chunk(100, 4, 6), copy(210, 1, 100, 5)],
  };
  const found = (await find(bases, 300))!;
  const chunks = await Array.fromAsync(found.read(found.copy.ranges[0]!));
  expect(chunks.flatMap(({ messages }) => messages)).toEqual([2, 3, 4, 5].map((n) => [n, "100"]));
  await expect(Array.fromAsync(found.read({ stream: "send", first: 2, last: 7 }))).rejects.toThrow(
    "message 7",
  );
});

test("takes the copy of an earlier writer only until the next one has had time for its own", async () => {
  const bases = { 100: [copy(110, 1)], 200: [] };
  expect((await find(bases, 300))?.copy.atMs).toBe(110);
  expect(await find(bases, HOUR)).toBeUndefined();
});

test("refuses a time before the first whole copy if messages waited", async () => {
  expect(await find({ 100: [copy(120, 1)] }, 110)).toBeUndefined();
  const afterExpiry = { 100: [copy(90, 1, 50, 3), chunk(100, 2, 3), copy(120, 1, 100, 3)] };
  await expect(find(afterExpiry, 110)).rejects.toMatchObject({ code: "RESTORE_TIME_UNAVAILABLE" });
  expect((await find(afterExpiry, 120))?.copy.atMs).toBe(120);
});
