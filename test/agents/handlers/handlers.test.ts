/** Compares actors with a model of the guarantees for handlers. `npm run handler-model` runs more programs. */
import { expect, test } from "vitest";
import { roundsOr } from "../../support/rounds.ts";
import { deployProgram } from "./compare.ts";
import { checkPrograms } from "./programs.ts";

/** Some 5 s of work, which a busy machine takes much longer for. */
const { rounds, seed, timeout } = roundsOr({ rounds: 40, seed: 1, timeout: 600_000 });

test(
  "random programs do in actors what they do in Node, whatever happens to the node",
  async () => {
    await expect(checkPrograms(await deployProgram(), seed, rounds)).resolves.toBeUndefined();
  },
  timeout,
);
