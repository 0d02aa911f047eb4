/** Change of version: state goes over through export and import, journalled, on a real shard. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { CLUSTER_VERSION } from "../../../../src/base/cluster-version.ts";
import { lettersIn, ShardDriver } from "../../../support/shard-driver.ts";
import type { DrivenAgent } from "../../../support/shard-driver.ts";

const module = (name: string) =>
  readFileSync(join(import.meta.dirname, "../../../agents/fixtures", name, "agent.wasm"));

/** Counts messages; the second version counts by tens and says so. */
const old: DrivenAgent = { name: "counter", wasm: module("counter-v1") };
const next: DrivenAgent = { name: "counter", wasm: module("counter-v2") };
const ONE = "default/counter/one";

const deploy = (driver: ShardDriver, agent = next): void => {
  driver.control({
    kind: "deploy",
    agent: "default/counter",
    revision: driver.announce([agent])[0]!,
    resetMemory: false,
  });
  driver.settle();
};

const text = (driver: ShardDriver, content: string): string | undefined =>
  driver.ask(ONE, content)?.text;

test("a deployment that arrives twice resets the memory only once", () => {
  const driver = new ShardDriver([old]);
  text(driver, "add");
  const revision = driver.announce([next])[0]!;
  const sums = [1, 2].map(() => {
    driver.control({ kind: "deploy", agent: "default/counter", revision, resetMemory: true });
    driver.settle();
    return text(driver, "add");
  });
  expect(sums).toEqual(["v2: 10", "v2: 20"]);
});

test.for([
  [7, "v1: waited"],
  [8, "AGENT_FAILED"],
] as const)(
  "the way back from cluster version %i ends a long handler with %s",
  ([version, end]) => {
    const driver = new ShardDriver([next]);
    driver.control({ kind: "cluster-version", version });
    deploy(driver, old);
    driver.submit(ONE, "wait long", { id: "long", wantsReply: true });
    driver.settle();
    driver.control({ kind: "deploy", agent: "default/counter", revision: 1, resetMemory: false });
    driver.control({ kind: "cluster-version", version: 8 });
    driver.settle();
    driver.checkpoint();
    driver.restart();
    const waiting = driver.submit(ONE, "wait long", { id: "long", wantsReply: true });
    driver.settle();
    for (const ms of [300_000, 3_300_000]) {
      driver.nowMs += ms;
      driver.tick();
    }
    const told = driver.told.find(({ requestId }) => requestId === waiting)!;
    expect(told.code ?? told.text).toBe(end);
  },
);

test("a dry run tries the restore point of an actor whose restore is due", () => {
  const agent = "default/counter";
  const driver = new ShardDriver([old]);
  driver.control({ kind: "cluster-version", version: CLUSTER_VERSION });
  for (let i = 0; i < 3; i++) text(driver, "add");
  deploy(driver);
  // The second version refuses to import this count.
  expect(text(driver, "add")).toBe("v2: 13");
  driver.control({ kind: "suspend", agent, reason: "" });
  const rollback = { revision: 1, resetMemory: false, restore: true, atMs: driver.nowMs } as const;
  driver.control({ kind: "deploy", agent, ...rollback });
  driver.settle();
  const changed = { ...next, wasm: Buffer.concat([module("counter-v2"), Buffer.of(0, 2, 1, 120)]) };
  for (const revision of driver.announce([changed, next])) {
    const rehearsed = driver.query({ kind: "rehearse", partition: 0, revision, actorsMax: 1 });
    expect.soft(rehearsed).toMatchObject([{ address: ONE, outcome: { kind: "done" } }]);
    driver.restart();
  }
  driver.control({ kind: "resume", agent });
  expect(text(driver, "add")).toBe("v1: 4");
});

test("drainMs ends no handler while a restored server is paused, nor just after", () => {
  const driver = new ShardDriver([old]);
  const restore = { restoredAtMs: driver.nowMs, cutMs: driver.nowMs, sendNoMin: 1 };
  driver.handle({ kind: "after-restore", restore: { ...restore, resumed: undefined } });
  const waiting = driver.submit(ONE, "wait", { wantsReply: true });
  driver.settle();
  deploy(driver, { ...next, spec: "upgrade: { drainMs: 30000 }" });
  driver.nowMs += 600_000;
  driver.tick();
  const { nowMs: atMs } = driver;
  const resumed = { atMs, stoppedAtMs: atMs, repeatsCalls: false, endedPause: true };
  driver.handle({ kind: "after-restore", restore: { ...restore, resumed } });
  driver.tick();
  expect(driver.told.find(({ requestId }) => requestId === waiting)?.text).toBe("v1: waited");
});

describe("an actor goes over to another version", () => {
  test("with what the old one exported, before its next message", () => {
    const driver = new ShardDriver([old]);
    expect([text(driver, "add"), text(driver, "add")]).toEqual(["v1: 1", "v1: 2"]);
    deploy(driver);
    expect(text(driver, "add")).toBe("v2: 12");
  });

  test("and is there after a crash, without its old turns", () => {
    const driver = new ShardDriver([old]);
    text(driver, "add");
    deploy(driver);
    text(driver, "add");
    driver.restart();
    expect(text(driver, "add")).toBe("v2: 21");
    // The import and one turn.
    const status = driver.query({ kind: "status", partition: 0 });
    expect(status).toMatchObject({ turnsReplayed: 2 });
  });

  test("also from an image that the old version left", () => {
    const driver = new ShardDriver([old]);
    text(driver, "add");
    driver.checkpoint();
    deploy(driver);
    driver.restart();
    expect(text(driver, "add")).toBe("v2: 11");
    driver.checkpoint();
    driver.restart();
    expect(text(driver, "add")).toBe("v2: 21");
  });

  test("when its handler is done, not before", () => {
    const driver = new ShardDriver([old]);
    const waiting = driver.submit(ONE, "wait", { wantsReply: true });
    driver.settle();
    deploy(driver);
    driver.submit(ONE, "add");
    driver.settle();
    driver.nowMs += 1000;
    driver.tick();
    expect(driver.told.find(({ requestId }) => requestId === waiting)?.text).toBe("v1: waited");
    expect(text(driver, "add")).toBe("v2: 20");
  });

  test("after its handler, however long that waits", () => {
    const driver = new ShardDriver([old]);
    const waiting = driver.submit(ONE, "wait long", { wantsReply: true });
    driver.settle();
    deploy(driver);
    driver.nowMs += 3_600_000;
    driver.tick();
    expect(driver.told.find(({ requestId }) => requestId === waiting)?.text).toBe("v1: waited");
    expect(text(driver, "add")).toBe("v2: 10");
  });

  test("at the end of the drain time in any case: the open handler fails", () => {
    const driver = new ShardDriver([old]);
    const waiting = driver.submit(ONE, "wait long", { wantsReply: true });
    driver.settle();
    deploy(driver, { ...next, spec: "upgrade: { drainMs: 30000 }" });
    driver.nowMs += 30_000;
    driver.tick();
    expect(lettersIn(driver)).toMatchObject([
      { code: "AGENT_FAILED", message: { content: Uint8Array.from(Buffer.from("wait long")) } },
    ]);
    expect(driver.told.find(({ requestId }) => requestId === waiting)).toMatchObject({
      kind: "failure",
      code: "AGENT_FAILED",
    });
    expect(text(driver, "add")).toBe("v2: 10");
  });

  test("not if its agent was deleted meanwhile", () => {
    const driver = new ShardDriver([old]);
    driver.submit(ONE, "wait long");
    driver.settle();
    deploy(driver, { ...next, spec: "upgrade: { drainMs: 30000 }" });
    driver.control({ kind: "remove", agent: "default/counter" });
    driver.settle();
    driver.nowMs += 30_000;
    driver.tick();
    driver.restart();
    deploy(driver, old);
    expect(text(driver, "add")).toBe("v1: 1");
  });

  test("or, below cluster version 3, is quarantined when the new one does not take the state", () => {
    const driver = new ShardDriver([old]);
    for (let i = 0; i < 13; i++) text(driver, "add");
    deploy(driver);
    driver.ask(ONE, "add");
    const facts = driver.query({ kind: "actor", partition: 0, address: ONE });
    expect(facts).toMatchObject({ status: "quarantined" });
    expect((facts as { reason: string }).reason).toMatch(/^UPGRADE_FAILED/);
    // The message that brought it about has waited.
    deploy(driver, old);
    expect(text(driver, "add")).toBe("v1: 15");
  });
});
