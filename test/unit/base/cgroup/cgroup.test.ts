import { describe, expect, test } from "vitest";
import * as files from "../../../../src/base/cgroup/cgroup-files.ts";
import { limitsOfParts } from "../../../../src/base/cgroup/cgroup-limits.ts";
import { type CgroupUsage, troublesBetween } from "../../../../src/base/cgroup/cgroup-usage.ts";
import { type CgroupFacts, refusalOf } from "../../../../src/base/cgroup/delegation.ts";
import { loadConfig } from "../../../../src/base/config/config.ts";

const MIB = 1024 * 1024;

describe("delegation", () => {
  const delegated: CgroupFacts = {
    path: "/system.slice/caxton.service",
    controllers: ["cpu", "memory", "pids"],
    ownsTree: true,
    ownsLimits: false,
    isWritable: true,
    otherProcesses: 0,
    busyChildren: [],
    unitDelegates: () => expect.unreachable("systemd was asked"),
  };

  test.each<[string, Partial<CgroupFacts>]>([
    ["a unit that delegates to its user", {}],
    ["a unit that delegates to root", { ownsLimits: true, unitDelegates: () => true }],
    ["what a killed node has left", { busyChildren: ["nats", "node", ".control"] }],
  ])("takes %s", (_, facts) => {
    expect(refusalOf({ ...delegated, ...facts })).toBeUndefined();
  });

  test.each<[string, Partial<CgroupFacts>]>([
    ["no cgroup v2", { path: undefined }],
    ["root cgroup", { path: "/" }],
    ["root cgroup", { path: "/../other" }],
    ["login session", { path: "/user.slice/user-0.slice/session-c2.scope" }],
    ["not delegated", { ownsTree: false }],
    ["not delegated", { ownsLimits: true, unitDelegates: () => false }],
    ["has other processes", { otherProcesses: 1 }],
    ["other processes", { busyChildren: ["nats", "init.scope"] }],
    ["lacks the controller cpu", { controllers: ["memory", "cpuset"] }],
    ["read-only", { isWritable: false }],
  ])("leaves a cgroup alone: %s", (why, facts) => {
    expect(refusalOf({ ...delegated, ...facts })).toContain(why);
  });
});

describe("limits", () => {
  const limits = (mib: number, cores: number, ...sets: string[]) =>
    Object.values(limitsOfParts({ bytes: mib * MIB, cores }, 8, loadConfig({ sets }))).map(
      (part) => [part.bytes / MIB, part.cores],
    );

  test("follow the delegated cgroup", () => {
    expect(limits(1024, 1.5).flat()).toEqual([1024, 1.5, 896, 1, 896, 1.5]);
    expect(limits(200, 0.5).flat()).toEqual([200, 0.5, 100, 0.5, 100, 0.5]);
  });

  test("take no memory that a part could use before, whatever limits.memoryBytesMax is", () => {
    const found = limits(65_536, Infinity, `limits.memoryBytesMax=${512 * MIB}`);
    expect(found.flat()).toEqual([65_536, Infinity, 4096, 4, 65_408, Infinity]);
  });

  test("follow settings, up to the limits of the delegated cgroup", () => {
    const sets = [`cgroup.builds.memoryBytesMax=${256 * MIB}`, "cgroup.builds.coresMax=0.25"];
    sets.push(`cgroup.nats.memoryBytesMax=${9999 * MIB}`, "cgroup.nats.coresMax=16");
    expect(limits(2048, 4, ...sets).flat()).toEqual([2048, 4, 256, 0.25, 2048, 4]);
  });

  test("of the node lower the defaults of its memory and its workers", () => {
    const sets = [`cgroup.node.memoryBytesMax=${400 * MIB}`, "cgroup.node.coresMax=0.5"];
    expect(loadConfig({ sets })).toMatchObject({
      limits: { memoryBytesMax: 300 * MIB },
      workers: { count: 1 },
    });
    const off = loadConfig({ sets: [...sets, "cgroup.enabled=false"] });
    expect(off.limits).toEqual(loadConfig({}).limits);
  });

  test("are refused if the kernel would kill the node before it refuses messages", () => {
    const sets = ["cgroup.node", "limits"].map((at) => `${at}.memoryBytesMax=${400 * MIB}`);
    const findings = [expect.objectContaining({ at: "cgroup.node.memoryBytesMax" })];
    expect(() => loadConfig({ sets })).toThrow(expect.objectContaining({ findings }));
  });
});

test("parses the kernel's files", () => {
  expect(["max\n", "", "4096\n"].map(files.bytesMaxOf)).toEqual([Infinity, Infinity, 4096]);
  expect(["max 100000\n", "25000 10000\n"].map(files.coresMaxOf)).toEqual([Infinity, 2.5]);
  expect([Infinity, 0.001].map(files.cpuMaxText)).toEqual(["max 100000", "1000 100000"]);
  const events = "oom 5\noom_kill 3\noom_group_kill 1\n";
  expect(["oom", "oom_kill", "high"].map((key) => files.valueOf(events, key))).toEqual([5, 3, 0]);
  const psi =
    "some avg10=1.00 avg60=25.00 avg300=3.00 total=1500000\nfull avg10=0.00 avg60=9.00 avg300=0.00 total=7\n";
  expect(files.pressureOf("io", psi)).toEqual({ resource: "io", share: 0.25, seconds: 1.5 });
  expect(files.pressureOf("io", "")).toBeUndefined();
});

test("reports new kills, and pressure and throttling unless they are those of builds", () => {
  const before = { memoryBytes: 1, memoryBytesMax: 2, cpuSeconds: 0, coresMax: 1, pressure: [] };
  const messages = (part: CgroupUsage["part"], change: Partial<CgroupUsage>) => {
    const usage = { ...before, part, throttledSeconds: 100, oomKills: 1 };
    return troublesBetween(usage, { ...usage, ...change }, 10).map(({ message }) => message);
  };
  const pressure = ["memory", "cpu"].map((resource) => ({ resource, share: 0.2, seconds: 1 }));
  const bad = { oomKills: 2, throttledSeconds: 103, pressure };
  const killed = "detected processes killed for lack of memory";
  expect(messages("node", { throttledSeconds: 101 })).toEqual([]);
  expect(messages("nats", bad)).toEqual([
    killed,
    "detected CPU throttling",
    "detected memory pressure",
  ]);
  expect(messages("builds", bad)).toEqual([killed]);
  expect(messages("total", bad)).toEqual(["detected CPU throttling"]);
});
