import { expect, test } from "vitest";
import {
  readRevision,
  type RevisionRecord,
  writeRevision,
} from "../../../../src/actors/agent/agent-records.ts";
import { compileManifest, withoutLargeContents } from "../../../../src/actors/agent/manifest.ts";
import { loadConfig } from "../../../../src/base/config/config.ts";
import {
  defaultPagesOf,
  withChosenLimits,
} from "../../../../src/compile/pipeline/chosen-limits.ts";
import { manifest } from "../../../support/wire.ts";

const TOO_MUCH = expect.objectContaining({ code: "INVALID_MANIFEST" }) as Error;

function limitsOf(spec: string, isScript: boolean, ...sets: string[]) {
  return compileManifest(manifest("a", spec), loadConfig({ sets }).limits, isScript).limits;
}

test("only durable scripts get more fuel", () => {
  expect(limitsOf("{}", true).fuelPerMessage).toBe(1e11);
  expect(limitsOf("{}", false).fuelPerMessage).toBe(5e9);
  expect(limitsOf("{durability: ephemeral}", true).fuelPerMessage).toBe(5e9);
  const much = "limits: {fuelPerMessage: 200000000000}";
  expect(limitsOf(`{${much}}`, true).fuelPerMessage).toBe(2e11);
  expect(() => limitsOf(`{${much}}`, false)).toThrow(TOO_MUCH);
  expect(() => limitsOf(`{durability: ephemeral, ${much}}`, true)).toThrow(TOO_MUCH);
});

test("a bound that an operator has set holds for scripts too, unless they have their own", () => {
  const set = "limits.fuelPerMessageMax=20000000000";
  expect(limitsOf("{}", true, set).fuelPerMessage).toBe(2e10);
  expect(limitsOf("{}", true, set, "limits.interpretedFuelMax=3000").fuelPerMessage).toBe(3000);
});

test.each([
  ["8GiB", 1, 4096],
  ["300MiB", 1, 1024],
  ["300MiB", 2048, 2048],
  ["300MiB", 16_384, 4096],
])("with %s for live actors, a script that has had %d pages gets %d", (live, had, pages) => {
  const { limits } = loadConfig({ sets: [`limits.liveActorBytesMax=${live}`] });
  const deployed = [
    { manifest: compileManifest(manifest("a", `{limits: {memoryPagesMax: ${had}}}`), limits) },
  ];
  expect(defaultPagesOf({ choosesMemory: true, choosesFuel: true, deployed }, limits)).toBe(pages);
});

test("an unchanged deployment keeps the small contents of an earlier release", () => {
  const { limits } = loadConfig({ sets: [] });
  const text = manifest("a");
  const [today, earlier] = [
    compileManifest(text, limits),
    withoutLargeContents(text, limits, false)!,
  ];
  const deployed = [
    readRevision(writeRevision({ manifest: earlier, sourceSha256: "same" } as RevisionRecord)),
  ];
  const choice = { choosesMemory: true, choosesFuel: true, deployed, earlier };
  const { memoryPagesMax, fuelPerMessage } = today.limits;
  const chosen = (source: string) =>
    withChosenLimits(choice, today, { memoryPagesMax, fuelPerMessage }, [source]);
  expect([chosen("same"), chosen("edited")]).toEqual([earlier, today]);
  expect(earlier).not.toEqual(today);
});
