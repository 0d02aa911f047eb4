import { expect, test } from "vitest";
import { usableCores } from "../../../../src/base/config/usable-cores.ts";
import { cgroupRoot } from "../../../support/cgroup-root.ts";

const v1 = (folder: string, quota: number) => ({
  [`cpu/${folder}/cpu.cfs_quota_us`]: `${quota}\n`,
  [`cpu/${folder}/cpu.cfs_period_us`]: "100000\n",
});

test.each([
  ["v2, a container", "0::/", { "cpu.max": "200000 100000\n" }, 2],
  ["v2, half a core", "0::/", { "cpu.max": "50000 100000\n" }, 1],
  ["v2, another period", "0::/", { "cpu.max": "25000 10000\n" }, 3],
  ["v2, no limit", "0::/", { "cpu.max": "max 100000\n" }, 8],
  ["v2, more than the machine has", "0::/", { "cpu.max": "6400000 100000\n" }, 8],
  [
    "v2, a lower limit above the group",
    "0::/pod/node",
    { "pod/cpu.max": "300000 100000\n", "pod/node/cpu.max": "400000 100000\n" },
    3,
  ],
  ["v1, a container with a cgroup namespace", "2:cpuset:/\n1:cpu:/\n0::/", v1(".", 100_000), 1],
  ["v1, a container without one", "3:cpu,cpuacct:/docker/4f1c", v1(".", 150_000), 2],
  ["v1, a service", "3:cpuacct,cpu:/a/b", { ...v1(".", -1), ...v1("a/b", 400_000) }, 4],
  ["v1, no limit", "1:cpu:/\n2:cpuset:/other", { ...v1(".", -1), ...v1("other", 100_000) }, 8],
  ["no control groups", "", {}, 8],
])("counts the usable ones of 8 cores: %s", (_, groups, files, expected) => {
  expect(usableCores(cgroupRoot(groups, files), 8)).toBe(expected);
});
