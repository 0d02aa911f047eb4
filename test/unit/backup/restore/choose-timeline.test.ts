import { expect, test } from "vitest";
import {
  chooseTimeline,
  type SpannedTimeline,
} from "../../../../src/backup/restore/choose-timeline.ts";

const server = { incarnation: 1, partitions: 1 };
const gaps = [{ fromMs: 2000, toMs: 3000, partitions: [0] }];
const original: SpannedTimeline = {
  ...server,
  id: "original",
  createdAtMs: 900,
  span: { fromMs: 1000, toMs: 6000, gaps },
};
const drill: SpannedTimeline = {
  ...server,
  id: "drill",
  createdAtMs: 7000,
  parent: { timeline: "original", atMs: 4000, cut: [1] },
  span: { fromMs: 7100, toMs: 9000, gaps: [] },
};

function chosen(timelines: SpannedTimeline[], toMs?: number, timeline?: string): string {
  try {
    const found = chooseTimeline(timelines, { timeline, toMs });
    return `${found.timeline.id} ${found.toMs}`;
  } catch (error) {
    return `${(error as { code: string }).code} ${(error as Error).message}`;
  }
}

test("takes the only timeline that existed at the time", () => {
  expect(chosen([original])).toBe("original 6000");
  expect(chosen([original, drill], 5000)).toBe("original 5000");
});

test("never takes a drill by itself, although it is newer and the original has ended", () => {
  expect(chosen([original, drill])).toMatch(/^RESTORE_TIMELINE_NEEDED/);
  expect(chosen([original, drill], 8000)).toMatch(/^RESTORE_TIMELINE_NEEDED/);
  expect(chosen([original, drill], undefined, "drill")).toBe("drill 9000");
});

test("follows a timeline to its parent up to the fork, and no further", () => {
  expect(chosen([original, drill], 4000, "drill")).toBe("original 4000");
  expect(chosen([original, drill], 4001, "drill")).toMatch(
    /^RESTORE_TIME_UNAVAILABLE .*before the start/,
  );
});

test.each([
  [999, "before the start"],
  [
    2500,
    "in a gap: nothing was archived between 1970-01-01T00:00:02.000Z and 1970-01-01T00:00:03.000Z",
  ],
  [6001, "after the end"],
])("refuses the time %d, and names the span", (toMs, why) => {
  const refusal = chosen([original], toMs);
  expect(refusal).toContain(`RESTORE_TIME_UNAVAILABLE`);
  expect(refusal).toContain(why);
  expect(refusal).toContain("from 1970-01-01T00:00:01.000Z to 1970-01-01T00:00:06.000Z");
});

test("refuses a timeline that does not exist", () => {
  expect(chosen([original], undefined, "other")).toMatch(/^ARCHIVE_NOT_FOUND/);
});

test("takes the timeline with more partitions, unless the one that it has left goes on", () => {
  const leftAt = (atMs: number): SpannedTimeline => ({
    ...drill,
    id: "split",
    parent: { timeline: "original", atMs, cut: [1], isEnd: true },
  });
  expect(chosen([original, leftAt(6500)])).toBe("split 9000");
  expect(chosen([original, leftAt(6500)], 5000)).toBe("original 5000");
  expect(chosen([original, { ...leftAt(6500), span: undefined }])).toMatch(
    /^RESTORE_TIMELINE_NEEDED/,
  );
  expect(chosen([original, leftAt(4000)])).toMatch(/^RESTORE_TIMELINE_NEEDED/);
});
