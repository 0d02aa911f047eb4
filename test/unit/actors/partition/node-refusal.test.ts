/** A partition refuses growth while its node is short of storage or memory, and reports the sizes from which the node decides that. */
import { expect, test } from "vitest";
import type { Footprint } from "../../../../src/actors/partition/footprint.ts";
import { CLUSTER_VERSION } from "../../../../src/base/cluster-version.ts";
import { fixture } from "../../../agents/modules.ts";
import { lettersIn, ShardDriver } from "../../../support/shard-driver.ts";

const ONE = "default/probe/one";
const REFUSED = "STORAGE_QUOTA_EXCEEDED";
const SHORT = { code: REFUSED, reason: "short", retryCode: "STORAGE_FULL" } as const;
const LARGE = "x".repeat(100_000);

function started(): ShardDriver {
  const driver = new ShardDriver([{ name: "probe", wasm: fixture("probe") }]);
  driver.control({ kind: "cluster-version", version: CLUSTER_VERSION });
  driver.ask(ONE, "put small abc");
  return driver;
}

function footprintOf(driver: ShardDriver): Footprint {
  return driver.query({ kind: "footprint", partition: 0, countsSleepless: true }) as Footprint;
}

test("keeps a refused message of an agent as a dead letter, also after a restart", () => {
  const driver = started();
  driver.handle({ kind: "growth-refusal", refusal: SHORT });
  expect(driver.ask(ONE, "put more a")?.code).toBe(REFUSED);
  expect(driver.ask("default/probe/new", "self")?.code).toBe("STORAGE_FULL");
  expect(driver.ask(ONE, "send default/probe/other self")?.text).toBe("ok");
  expect(driver.ask(ONE, "delete small")?.text).toBe("ok");
  driver.restart();
  expect(lettersIn(driver)).toMatchObject([{ code: REFUSED }]);
  expect(driver.ask(ONE, "list")?.text).toBe("");
});

test("a checkpoint does not end the refusal of the node", () => {
  const driver = started();
  driver.handle({ kind: "growth-refusal", refusal: SHORT });
  driver.checkpoint();
  expect(driver.ask(ONE, "put more a")?.code).toBe(REFUSED);
  driver.handle({ kind: "growth-refusal", refusal: undefined });
  expect(driver.ask(ONE, "put more a")?.text).toBe("ok");
});

test("refuses more WebAssembly memory only if snapshots lack space", () => {
  const driver = started();
  const grows = (limitsSnapshots: boolean): string | undefined => {
    driver.handle({ kind: "growth-refusal", refusal: { ...SHORT, limitsSnapshots } });
    return driver.ask(ONE, `get small ${LARGE}`)?.code;
  };
  expect(grows(true)).toBe(REFUSED);
  expect(grows(false)).toBeUndefined();
});

test("a send from NATS waits for the end of the shortage", () => {
  const driver = started();
  driver.handle({ kind: "growth-refusal", refusal: SHORT });
  driver.stream(1, ONE, "put sent a");
  driver.settle();
  expect(driver.streamSettled).toEqual([]);
  driver.handle({ kind: "growth-refusal", refusal: undefined });
  driver.ask(ONE, "self");
  expect(driver.ask(ONE, "get sent")?.text).toBe("a");
});

test("counts the actors that a timer keeps awake, but not idle ones or a backlog", () => {
  const driver = started();
  driver.ask(ONE, `put large ${LARGE}`);
  expect(footprintOf(driver).sleeplessBytes).toBe(0);
  driver.ask(ONE, "timer 1 60000");
  expect(footprintOf(driver).sleeplessBytes).toBeGreaterThan(LARGE.length);
  driver.submit(ONE, "wait 2 60000");
  driver.settle();
  expect(footprintOf(driver).sleeplessBytes).toBe(0);
});

test("reports the data that the next checkpoint will write", () => {
  const driver = started();
  const probe = () => footprintOf(driver).agents[0]!;
  expect(probe()).toMatchObject({ stored: { actors: 0 }, unstored: { actors: 1 }, stateBytes: 8 });
  driver.handle({ kind: "request-checkpoint", partition: 0 });
  driver.settle();
  expect(footprintOf(driver).checkpointBytes).toBeGreaterThan(0);
  expect(probe()).toMatchObject({ stored: { actors: 1 }, unstored: { actors: 0 }, dirtyBytes: 0 });
  driver.ask(ONE, "self");
  expect(probe().dirtyBytes).toBe(probe().stored.bytes);
});
