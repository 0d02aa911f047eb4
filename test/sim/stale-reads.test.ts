/** Checks that the simulation detects nodes that decide by outdated reads of a follower. */
import { expect, test } from "vitest";
import { simulate } from "./simulate.ts";

/** The follower does not show the newest trims, deletions and appends. */
const BROKEN = ["is missing: blob", "its image has gone", "the log has a hole"];
/** The first one has a missing blob, which is the rarest. */
const SEEDS = [176, ...Array.from({ length: 40 }, (_, i) => i + 1)];

test("a node that reads at a follower breaks promises", async () => {
  const missing = new Set(BROKEN);
  for (const seed of SEEDS) {
    if (missing.size === 0) break;
    const { failure } = await simulate(seed, "follower");
    for (const text of missing) if (failure?.message.includes(text)) missing.delete(text);
  }
  expect([...missing]).toEqual([]);
});
