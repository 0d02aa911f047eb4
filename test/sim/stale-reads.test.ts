/** Checks that the simulation detects nodes that decide by outdated reads of a follower. */
import { expect, test } from "vitest";
import { TAKEOVERS } from "./scenarios.ts";
import { simulate } from "./simulate.ts";

/** The follower does not show the newest trims, deletions and appends. */
const BROKEN = ["is missing: blob", "its image has gone", "the log has a hole"];
/** About one seed in thirteen shows the rarest failure, whichever seeds run. */
const SEEDS_MAX = 150;

test("a node that reads at a follower breaks promises that it keeps at the leader", async () => {
  const missing = new Set(BROKEN);
  for (let seed = 1; missing.size > 0 && seed <= SEEDS_MAX; seed++) {
    const { failure } = await simulate(seed, "follower", TAKEOVERS);
    for (const text of missing) if (failure?.message.includes(text)) missing.delete(text);
    expect((await simulate(seed, "leader", TAKEOVERS)).failure?.message).toBeUndefined();
  }
  expect([...missing]).toEqual([]);
});
