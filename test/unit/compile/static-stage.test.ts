import { hash } from "node:crypto";
import { expect, test } from "vitest";
import { readQuickJs } from "../../../src/actors/wasm/quickjs/interpreter.ts";
import { plainSha256Of, runStaticStage } from "../../../src/compile/pipeline/static-stage.ts";
import { agentBuilder } from "../../support/wasm-builder.ts";

const LIMITS = { tableElementsMax: 10_000, callDepthMax: 2000, moduleBytesMax: 10_000_000 };

test("rewrites QuickJS once for each set of limits", () => {
  const rewrite = (memoryPagesMax: number) =>
    runStaticStage(readQuickJs(), { ...LIMITS, memoryPagesMax }, "quickjs").module;
  const [small, large] = [rewrite(256), rewrite(1024)];
  expect(small).toBeDefined();
  expect(rewrite(256)).toBe(small);
  expect(rewrite(1024)).toBe(large);
  expect(large).not.toBe(small);
});

test("rewrites an interpreter again after it was replaced", () => {
  const exportsOf = (exported: string) => {
    const builder = agentBuilder();
    builder.function({ body: [], exported });
    const { module } = runStaticStage(
      builder.build(),
      { ...LIMITS, memoryPagesMax: 256 },
      "python",
    );
    return module!.info.exports.map(({ name }) => name);
  };
  expect(exportsOf("before")).toContain("before");
  expect(exportsOf("after")).toContain("after");
});

test("distinguishes QuickJS from the unpatched one of stored revisions, and keeps the hash of other modules", () => {
  const bytes = readQuickJs();
  expect(plainSha256Of(bytes, "quickjs")).not.toBe(hash("sha256", bytes));
  expect(plainSha256Of(bytes, "core")).toBe(hash("sha256", bytes));
});
