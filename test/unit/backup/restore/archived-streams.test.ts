import { expect, test } from "vitest";
import type { ArchiveReader } from "../../../../src/backup/archive/archive-reader.ts";
import { findStreams } from "../../../../src/backup/restore/archived-streams.ts";
import { CaxtonError } from "../../../../src/base/errors.ts";
import type { Cut } from "../../../../src/backup/restore/find-cut.ts";

/** The frame with which a base shows that its writer makes copies. */
const COPYING = { edition: 0 };

const copy = (atMs: number, end: number, edition = 0, last = 0) => ({
  edition,
  copy: {
    ...{ atMs, begunMs: atMs, lastSequences: `${atMs}`, intervalMs: 4000, ends: [end] },
    cursors: { "events/nats/0": end },
    ranges: last === 0 ? [] : [{ stream: "send", first: 2, last }],
  },
});
const observation = (begunMs: number, lastSequences: string) => ({
  observation: { begunMs, lastSequences },
});
const copyAt = (atMs: number, lastSequences: string, begunMs = atMs) => ({
  edition: 0,
  copy: { ...copy(atMs, 7).copy, begunMs, lastSequences },
});
const chunk = (edition: number, first: number, last: number) => ({
  edition,
  chunk: {
    ...{ stream: "send", first, last },
    messages: Array.from({ length: last - first + 1 }, (_, i) => [first + i, `${edition}`]),
  },
});

/** `bases` has the frames that follow each base, by its time. */
function find(
  bases: Record<number, object[]>,
  reachedMs: number,
  { frameNo = Infinity, end = {}, wish = {}, span = {} } = {},
) {
  const reader = {
    end: async () => end,
    span: async () => ({ fromMs: 0, toMs: Infinity, gaps: [], ...span }),
    recordBases: async () => Object.keys(bases).map((ms) => ({ atMs: +ms, timeMs: +ms })),
    *recordChanges({ atMs }: { atMs: number }) {
      for (const frame of bases[atMs]!) {
        if (frame instanceof Error) throw frame;
        yield frame;
      }
    },
  };
  const cut = { reachedMs, partitions: [{ end: { frameNo } }] };
  return findStreams(reader as unknown as ArchiveReader, cut as unknown as Cut, {
    toMs: reachedMs,
    ...wish,
  });
}

const refusalOf = (...args: Parameters<typeof find>) =>
  find(...args).catch((error: unknown) => (error as CaxtonError).message);

test("takes the newest copy whose accepted messages the cut has, whatever the clocks say", async () => {
  const bases = { 100: [copy(110, 5), copy(120, 9), copy(130, 12)] };
  expect((await find(bases, 125))?.found?.copy.atMs).toBe(120);
  expect((await find(bases, 125, { frameNo: 8 }))?.found?.copy.atMs).toBe(110);
});

test("reads the chunks of a copy's edition once, also from earlier bases", async () => {
  const bases = {
    100: [chunk(90, 1, 9), chunk(100, 1, 3)],
    200: [chunk(100, 1, 3), chunk(100, 4, 6), copy(210, 1, 100, 5)],
  };
  const found = (await find(bases, 300))!.found!;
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
  expect((await find({ 100: [copy(110, 1)], 200: [COPYING] }, 300))?.found?.copy.atMs).toBe(110);
  expect(await find({ 100: [copy(110, 1)], 200: [] }, 300)).toBeUndefined();
});

test("ignores damage before the newest base, unless it may hide waiting messages", async () => {
  const damaged = [new CaxtonError("ARCHIVE_DAMAGED")];
  expect(await find({ 100: damaged, 200: [] }, 300)).toBeUndefined();
  const bases = { 100: damaged, 200: [COPYING] };
  await expect(find(bases, 300)).rejects.toThrow("has no copy");
  expect(await find(bases, 300, { wish: { acceptsOldCopy: true } })).toEqual({ currentUntilMs: 0 });
});

test("refuses a time before the first whole copy", async () => {
  // The messages may have been accepted before this empty copy.
  expect(await refusalOf({ 100: [copy(120, 1)] }, 110)).toContain(
    "later time 1970-01-01T00:00:00.120Z",
  );
  expect((await find({ 100: [chunk(90, 2, 3), copy(95, 1, 90, 3)] }, 110))?.found?.copy.atMs).toBe(
    95,
  );
  const afterExpiry = { 100: [copy(90, 1, 50, 3), chunk(100, 2, 3), copy(120, 1, 100, 3)] };
  await expect(find(afterExpiry, 110)).rejects.toMatchObject({ code: "RESTORE_TIME_UNAVAILABLE" });
  expect(await refusalOf(afterExpiry, 110, { wish: { toMs: undefined } })).toContain("has no copy");
  expect((await find(afterExpiry, 120))?.found?.copy.atMs).toBe(120);
});

test("refuses a copy that is beyond the maximum age, and names times that work", async () => {
  // The first writer's last copies are lost. The next one has a slow copy, and then a quick one.
  const bases = {
    100: [copyAt(1000, "a")],
    60_000: [observation(20_000, "a"), COPYING, copyAt(80_000, "b", 60_000), copyAt(85_000, "c")],
  };
  for (const atMs of [34_001, 70_000]) {
    await expect(find(bases, atMs)).rejects.toMatchObject({
      code: "RESTORE_TIME_UNAVAILABLE",
      message: expect.stringMatching(
        /\. Add --accept-old-copy.*earlier time \S+00:34.000Z or the later time \S+01:25.000Z/,
      ),
    });
  }
  expect(await refusalOf(bases, 70_000, { span: { fromMs: 35_000 } })).toContain(
    "choose the later",
  );
  const gaps = [{ fromMs: 30_000, toMs: 40_000 }];
  expect(await refusalOf(bases, 70_000, { span: { gaps } })).toContain("00:30.000Z or");
  expect((await find(bases, 85_000))?.found?.copy.lastSequences).toBe("c");
  for (const atMs of [20_000, 34_000])
    expect((await find(bases, atMs))?.currentUntilMs).toBe(20_000);
  for (const wish of [{ toMs: undefined }, { acceptsOldCopy: true }, { dropsWaiting: true }]) {
    expect(await find(bases, 70_000, { wish })).toMatchObject({
      found: { copy: { begunMs: 1000 } },
      currentUntilMs: 20_000,
    });
  }
});

test("takes an old copy if a later observation shows that the streams got no message", async () => {
  const old = copyAt(1000, "a");
  const currentUntilMs = async (...args: Parameters<typeof find>) =>
    (await find(...args))?.currentUntilMs;
  const changed = { ...copyAt(90_000, "b"), ...observation(86_000, "a") };
  expect(await currentUntilMs({ 100: [old, changed] }, 50_000)).toBe(50_000);
  expect(await currentUntilMs({ 100: [old], 80_000: [copyAt(90_000, "a")] }, 50_000)).toBe(50_000);
  // The machine of an idle server is lost. Only its marks have the observations.
  expect(await currentUntilMs({ 100: [old] }, 50_000, { end: observation(46_000, "a") })).toBe(
    46_000,
  );
  await expect(find({ 100: [old] }, 50_000, { end: observation(50_000, "b") })).rejects.toThrow(
    "may lack",
  );
});

test("needs no copy before the time if the streams have never had a message", async () => {
  const found = await find({ 100: [COPYING, copyAt(120, "")] }, 110, { frameNo: 5 });
  expect(found?.currentUntilMs).toBe(110);
  expect(found?.found?.copy).toMatchObject({ ranges: [], cursors: { "events/nats/0": 5 } });
});
