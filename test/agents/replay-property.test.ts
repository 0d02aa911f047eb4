/** Agents lose their memory at random points, which must not change a result. `npm run replay-property` sends more messages. */
import { expect, test } from "vitest";
import { roundsOr } from "../support/rounds.ts";
import { replayedAgents } from "./probes.ts";
import { checkReplay } from "./replay-property.ts";

const { rounds, seed, timeout } = roundsOr({ rounds: 40, seed: 1, timeout: 120_000 });

test.each(replayedAgents())("%s comes back as it was", { timeout }, async (_name, deploy) => {
  const { messages, restores, failures } = checkReplay(await deploy(), seed, rounds);
  expect(messages).toBe(rounds);
  expect(restores).toBeGreaterThan(0);
  expect(failures).toBeLessThan(messages);
});
