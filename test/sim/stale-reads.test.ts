/** Checks that the simulation detects nodes that decide by outdated reads of a follower. */
import { expect, test } from "vitest";
import { simulate } from "./simulate.ts";

/** The follower does not show the newest trims, deletions and appends. */
const BROKEN = ["is missing: blob", "its image has gone", "the log has a hole"];
/** Close to a seed with a missing blob, which is the rarest. */
const FIRST_SEED = 16;
const SEEDS_MAX = 20;

test("a node that reads at a follower breaks promises", async () => {
  const missing = new Set(BROKEN);
  for (let seed = FIRST_SEED; missing.size > 0 && seed < FIRST_SEED + SEEDS_MAX; seed++) {
    const { failure } = await simulate(seed, "follower");
    for (const text of missing) if (failure?.message.includes(text)) missing.delete(text);
  }
  expect([...missing]).toEqual([]);
});
