/** A partition writes a newer format only after it has logged the cluster version, and skips no entry. */
import { expect, test } from "vitest";
import { applyControl } from "../../../../src/actors/partition/apply-control.ts";
import type { Control } from "../../../../src/actors/partition/control.ts";
import { PartitionState } from "../../../../src/actors/partition/state/partition-state.ts";
import { CLUSTER_VERSION } from "../../../../src/base/cluster-version.ts";
import { ShardDriver } from "../../../support/shard-driver.ts";
import { fixtureModule } from "../../../support/wire.ts";

/** Returns the newest versions of the frames and of the checkpoint. */
function formatsOf(driver: ShardDriver): number[] {
  driver.ask("default/adder/one", "1");
  driver.checkpoint();
  const checkpoint = [...driver.blobs.values()].findLast(
    (blob) => blob.toString("latin1", 0, 4) === "CKP1",
  )!;
  const frames = driver.log.get(0)!.map((frame) => frame.readUInt16LE(4));
  return [Math.max(...frames), checkpoint.readUInt32LE(4)];
}

test("writes the formats of earlier releases until the cluster version is raised, and never again after that", () => {
  const driver = new ShardDriver([{ name: "adder", wasm: fixtureModule("adder") }]);
  expect(formatsOf(driver)).toEqual([3, 6]);

  driver.handle({ kind: "cluster-version", version: 2 });
  expect(formatsOf(driver)).toEqual([5, 8]);

  driver.restart();
  expect(formatsOf(driver)).toEqual([5, 8]);

  driver.handle({ kind: "cluster-version", version: 7 });
  expect(formatsOf(driver)).toEqual([5, 10]);
  expect(Buffer.concat(driver.log.get(0)!).toString("latin1")).not.toMatch(/"settings"|"digest"/);

  driver.handle({ kind: "cluster-version", version: 8 });
  expect(formatsOf(driver)).toEqual([5, 11]);
});

test.each([
  ["an unknown kind", { kind: "from-the-future" }],
  ["a newer cluster version", { kind: "cluster-version", version: CLUSTER_VERSION + 1 }],
])("refuses a control entry with %s", (_, control) => {
  const state = new PartitionState({ id: 0, partitions: 1, incarnation: 1 });
  expect(() => applyControl(state, control as Control, () => expect.fail())).toThrow(
    expect.objectContaining({ code: "STORAGE_FORMAT_NEWER" }),
  );
});
