import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { deployPipeline } from "../../../../src/compile/pipeline/pipeline.ts";
import { withMemoryLimit } from "../../../../src/actors/wasm/rewrite/memory-limit.ts";

const module = readFileSync(
  join(import.meta.dirname, "../../../agents/fixtures/counter-v1/agent.wasm"),
);

function rewritten(memoryPagesMax: number): Buffer {
  const fuel = { fuelPerMessage: 1e9, fuelPerDeployment: 1e9 };
  const limits = { memoryPagesMax, tableElementsMax: 100, callDepthMax: 100, ...fuel };
  const outcome = deployPipeline(module, limits, { moduleBytesMax: 1e6 });
  return outcome.passed
    ? Buffer.from(outcome.code.module.bytes)
    : expect.fail("the module is refused");
}

test.each([
  [16, 16_384],
  [256, 20],
])(
  "a module that gets the limit of %i pages changed to %i equals one that had it",
  (before, after) => {
    expect(rewritten(after).equals(withMemoryLimit(rewritten(before), before, after))).toBe(true);
  },
);
