import { expect, test } from "vitest";
import type { ArchiveReader } from "../../../../src/actors/archive/archive-reader.ts";
import { findStreams } from "../../../../src/actors/restore/archived-streams.ts";
import { CaxtonError } from "../../../../src/base/errors.ts";
import type { Cut } from "../../../../src/actors/restore/find-cut.ts";

/** The frame with which a base shows that its writer makes copies. */
const COPYING = { edition: 0 };

const copy = (atMs: number, end: number, edition = 0, last = 0) => ({
  edition,
  copy: { atMs, ends: [end], ranges: last === 0 ? [] : [{ stream: "send", first: 2, last }] },
});
const chunk = (edition: number, first: number, last: number) => ({
  edition,
  chunk: {
    ...{ stream: "send", first, last },
    messages: Array.from({ length: last - first + 1 }, (_, i) => [first + i, `${edition}`]),
  },
});

/** `bases` has the frames that follow each base, by its time. */
function find(bases: Record<number, object[]>, reachedMs: number, frameNo = Infinity) {
  const reader = {
    recordBases: async () => Object.keys(bases).map((ms) => ({ atMs: +ms, timeMs: +ms })),
    *recordChanges({ atMs }: { atMs: number }) {
      for (const frame of bases[atMs]!) {
        if (frame instanceof Error) throw frame;
        yield frame;
      }
    },
  };
  const cut = { reachedMs, partitions: [{ end: { frameNo } }] };
  return findStreams(reader as unknown as ArchiveReader, cut as unknown as Cut, false);
}

test("takes the newest copy whose accepted messages the cut has, whatever the clocks say", async () => {
  const bases = { 100: [copy(110, 5), copy(120, 9), copy(130, 12)] };
  expect((await find(bases, 125))?.copy.atMs).toBe(120);
  expect((await find(bases, 125, 8))?.copy.atMs).toBe(110);
});

test("reads the chunks of a copy's edition once, also from earlier bases", async () => {
  const bases = {
    100: [chunk(90, 1, 9), chunk(100, 1, 3)],
    200: [chunk(100, 1, 3), chunk(100, 4, 6), copy(210, 1, 100, 5)],
  };
  const found = (await find(bases, 300))!;
  const readUpTo = async (last: number) => {
    let all: unknown[] = [];
    for await (const { messages } of found.read({ stream: "send", first: 2, last }))
      all = all.concat(messages);
    return all;
  };
  expect(await readUpTo(5)).toEqual([2, 3, 4, 5].map((n) => [n, "100"]));
  await expect(readUpTo(7)).rejects.toThrow("message 7");
});

test("takes the copy of an earlier writer only if the next one makes copies too", async () => {
  expect((await find({ 100: [copy(110, 1)], 200: [COPYING] }, 300))?.copy.atMs).toBe(110);
  expect(await find({ 100: [copy(110, 1)], 200: [] }, 300)).toBeUndefined();
});

test("ignores damage before the newest base, unless it may hide waiting messages", async () => {
  const damaged = [new CaxtonError("ARCHIVE_DAMAGED")];
  expect(await find({ 100: damaged, 200: [] }, 300)).toBeUndefined();
  await expect(find({ 100: damaged, 200: [COPYING] }, 300)).rejects.toThrow("--drop-waiting");
});

test("refuses a time before the first whole copy", async () => {
  // The messages may have been accepted before this empty copy.
  await expect(find({ 100: [copy(120, 1)] }, 110)).rejects.toThrow("from 1970-01-01T00:00:00.120Z");
  expect((await find({ 100: [chunk(90, 2, 3), copy(95, 1, 90, 3)] }, 110))?.copy.atMs).toBe(95);
  const afterExpiry = { 100: [copy(90, 1, 50, 3), chunk(100, 2, 3), copy(120, 1, 100, 3)] };
  await expect(find(afterExpiry, 110)).rejects.toMatchObject({ code: "RESTORE_TIME_UNAVAILABLE" });
  expect((await find(afterExpiry, 120))?.copy.atMs).toBe(120);
});
