/** Runs one seed and returns the result. */
import { ensureError } from "../../src/base/errors.ts";
import type { Coverage } from "./coverage.ts";
import { EXIT_CRASH, SimFailure } from "./failure.ts";
import type { ReadsAt } from "./sim-blobs.ts";
import { drawSwarm, type Swarm } from "./swarm.ts";
import { World } from "./world.ts";

export interface SimResult {
  readonly seed: number;
  /** Hash of all durable frames; equal for equal seeds. */
  readonly hash: number;
  readonly coverage: Coverage;
  readonly failure: SimFailure | undefined;
}

/**
 * Runs one seed. If the nodes read from a follower, their decisions depend on outdated data, and guarantees are broken.
 * `scenario` replaces parameters that the seed has drawn.
 */
export async function simulate(
  seed: number,
  readsAt: ReadsAt = "leader",
  scenario: Partial<Swarm> = {},
): Promise<SimResult> {
  const world = new World({ ...drawSwarm(seed), ...scenario }, readsAt);
  let failure: SimFailure | undefined;
  try {
    await world.run();
  } catch (thrown) {
    const error = ensureError(thrown);
    failure =
      error instanceof SimFailure
        ? error
        : new SimFailure(EXIT_CRASH, error.stack ?? error.message);
  }
  const result = { seed, hash: world.checks.ledger.hash, coverage: world.coverage, failure };
  world.close();
  return result;
}
