import { writeFileSync } from "node:fs";
import { expect, test } from "vitest";
import { nearlyReachedLimit, usableBytes } from "../../../../src/base/cgroup/cgroup-memory.ts";
import { cgroupRoot } from "../../../support/cgroup-root.ts";

test.each([
  ["a container", "0::/", { "memory.max": 100 }, 100],
  ["a slice", "0::/a/b", { "a/memory.max": 100, "a/b/memory.max": "max" }, 100],
  ["throttling above", "0::/a/b", { "a/memory.high": 50, "a/b/memory.max": 100 }, 50],
  ["another group", "0::/a", { "b/memory.max": 100 }, 800],
  ["v1, a slice", "4:memory:/a/b\n0::/", { "memory/a/memory.limit_in_bytes": 100 }, 100],
  ["v1, no limit", "4:memory:/", { "memory/memory.limit_in_bytes": "9223372036854771712" }, 800],
  ["no control groups", "", {}, 800],
])("finds the usable memory: %s", (_, groups, files, expected) => {
  expect(usableBytes(cgroupRoot(groups, files), 800)).toBe(expected);
});

test.each([
  ["less than a sixteenth is left", {}, 0, 1600],
  ["more is left", { "memory.current": 1400 }, 0, undefined],
  [
    "the page cache fills it",
    { "memory.stat": "active_file 40\ninactive_file 40\n" },
    0,
    undefined,
  ],
  ["it can swap", {}, 1, undefined],
  ["it may not swap", { "memory.swap.max": 0 }, 1, 1600],
  ["it has no limit", { "memory.max": "max" }, 0, undefined],
])("tells whether a group is nearly full: %s", (_, files, swapKib, expected) => {
  const root = cgroupRoot("0::/", { "memory.max": 1600, "memory.current": 1550, ...files });
  writeFileSync(`${root}/proc/meminfo`, `SwapFree:    ${swapKib} kB\n`);
  expect(nearlyReachedLimit(`${root}/sys/fs/cgroup`, root)).toBe(expected);
});
