/** The rules of `caxton advise`. */
import { expect, test } from "vitest";
import { compileManifest } from "../../../src/actors/agent/manifest.ts";
import type { Peaks } from "../../../src/actors/contract/observations.ts";
import { adviseAgent, type AgentFacts } from "../../../src/api/advice/agent-advice.ts";
import { adviseServer, type NodeFacts } from "../../../src/api/advice/server-advice.ts";
import { loadConfig } from "../../../src/base/config/config.ts";

const [MIB, DAY_MS] = [1024 * 1024, 86_400_000];
const { limits } = loadConfig({});
const HEAD = "apiVersion: caxton/v1\nkind: Agent\nmetadata: { name: a }\n";
const NONE = { fuel: 0, memory: 0, state: 0 };

function adviceFor(peaks: Partial<Peaks>, more: Partial<AgentFacts> = {}) {
  const usual = { sinceMs: 0, turns: 1000, fuel: 3e7, fuelPerSecond: 4e8, memoryBytes: 3 * MIB };
  return adviseAgent({
    manifest: compileManifest(HEAD, limits),
    peaks: { ...usual, stateBytes: 0, mailboxMessages: 1, failures: NONE, ...peaks },
    ...{ actors: 300, memoryBytes: 100 * MIB, storedBytes: 20 * MIB, nowMs: DAY_MS },
    messages: { refused: 0, perSecondPeak: 70 },
    fuelBound: "fuelPerMessageMax",
    fuelPerMessageMax: limits.fuelPerMessageMax,
    ...more,
  });
}

function valuesOf(advice: { recommendations: { key: string; value: number }[] }) {
  return Object.fromEntries(advice.recommendations.map(({ key, value }) => [key, value]));
}

test("recommends round limits and quotas above the observed use", () => {
  const advice = adviceFor({});
  expect(advice).toMatchObject({ turns: 1000, observedMs: DAY_MS, notes: [] });
  expect(valuesOf(advice)).toEqual({
    "limits.fuelPerMessage": 5e8,
    "limits.memoryPagesMax": 128,
    "quota.fuelPerSecond": 1e9,
    "quota.memoryBytesMax": 256 * MIB,
    "quota.actorsMax": 2000,
    "quota.storedBytesMax": 256 * MIB,
    "quota.messagesPerSecond": 200,
  });
});

test("raises the limits of state and mailbox when more than half is used", () => {
  expect(valuesOf(adviceFor({ stateBytes: 0.6 * MIB, mailboxMessages: 10_000 }))).toMatchObject({
    "limits.stateBytesMax": 2 * MIB,
    "limits.mailboxMessagesMax": 20_000,
  });
});

test("with few turns, recommends only what failures show", () => {
  expect(adviceFor({}, { peaks: undefined })).toMatchObject({
    turns: 0,
    observedMs: 0,
    manifestLines: [],
  });
  const advice = adviceFor({ turns: 99, failures: { ...NONE, state: 2 } });
  expect(valuesOf(advice)).toEqual({ "limits.stateBytesMax": 4 * MIB });
  expect(advice.notes).toEqual([expect.stringContaining("Too little data")]);
  expect(adviceFor({}, { nowMs: 60_000 }).notes).toEqual([
    expect.stringContaining("Less than an hour"),
  ]);
});

test.each([0, 1, 1e11])("the lines are a valid manifest if all use is %d", (use) => {
  const peaks = {
    fuel: use,
    fuelPerSecond: use,
    memoryBytes: use,
    stateBytes: use,
    mailboxMessages: use,
  };
  const advice = adviceFor(peaks, {
    actors: use,
    memoryBytes: use,
    storedBytes: use,
    messages: { refused: use, perSecondPeak: use },
  });
  const manifest = compileManifest(HEAD + advice.manifestLines.join("\n"), limits);
  expect(manifest.limits.fuelPerMessage).toBe(valuesOf(advice)["limits.fuelPerMessage"]);
  expect(manifest.quota?.actorsMax).toBe(valuesOf(advice)["quota.actorsMax"]);
});

function serverWith(busyCores: number[], more: Partial<NodeFacts> = {}, silent: string[] = []) {
  const nodes = busyCores.map((busy) => ({
    ...{ startedAtMs: 0, turns: 1000, memoryBytesMax: 4096 * MIB },
    peaks: { busyCores: busy, usableCores: 4, rssBytes: 1000 * MIB },
    storage: { bytes: 100 * MIB, bytesMax: 1024 * MIB },
    ...more,
  }));
  return adviseServer({
    nodes,
    silent,
    isCluster: nodes.length > 1,
    partitions: 16,
    nowMs: DAY_MS,
  });
}

test.each([
  [[2], 1, 2048, undefined],
  [[3], 3, 2048, undefined],
  [[0.1, 0.1, 0.1], 3, 3072, undefined],
  [[3, 3, 3], 5, 2048, 32],
  [[4, 4, 4, 4, 4], 10, 2048, 64],
])(
  "nodes with %j busy cores should be %i with %i MiB and %s partitions",
  (busy, nodes, mib, partitions) => {
    expect(valuesOf(serverWith(busy))).toEqual({
      "partitions.count": partitions,
      nodes,
      "limits.memoryBytesMax": mib * MIB,
      "storage.sizeBytesMax": 1024 * MIB,
    });
  },
);

test("the server's advice says what it lacks, and raises a storage that is half full", () => {
  expect(serverWith([1], { turns: 5 }, ["b"])).toMatchObject({
    recommendations: [],
    notes: [expect.stringContaining("Too little data"), "No figures from b."],
  });
  const storage = { bytes: 600 * MIB, bytesMax: 1024 * MIB };
  expect(valuesOf(serverWith([1], { storage }))["storage.sizeBytesMax"]).toBe(2048 * MIB);
});
