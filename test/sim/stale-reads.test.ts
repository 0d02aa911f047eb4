/** Checks that the simulation detects nodes that decide by outdated reads of a follower. */
import { expect, test } from "vitest";
import { simulate } from "./simulate.ts";
import { drawSwarm, type Swarm } from "./swarm.ts";

/** The follower does not show the newest trims, deletions and appends. */
const BROKEN = ["is missing: blob", "its image has gone", "the log has a hole"];
const SEEDS_MAX = 150;

/** Takeovers that read fresh checkpoints and trimmed logs. About one seed in ten shows the rarest failure, whichever seeds run. */
const SCENARIO: Partial<Swarm> = {
  nodes: 1,
  standbys: 0,
  loadAtMs: 0,
  loadMs: 200,
  requests: 60,
  badHandlers: 0,
  faults: new Set(["takeovers"]),
  faultEveryMs: 10,
  history: { keepMs: 0, bytesMax: Infinity, keepsStates: true },
  snapshots: { ...drawSwarm(1).snapshots, turnsMax: 3, logBytesMax: 4096, intervalMs: 20 },
};

test("a node that reads at a follower breaks promises that it keeps at the leader", async () => {
  const missing = new Set(BROKEN);
  for (let seed = 1; missing.size > 0 && seed <= SEEDS_MAX; seed++) {
    const { failure } = await simulate(seed, "follower", SCENARIO);
    for (const text of missing) if (failure?.message.includes(text)) missing.delete(text);
    expect((await simulate(seed, "leader", SCENARIO)).failure?.message).toBeUndefined();
  }
  expect([...missing]).toEqual([]);
});
