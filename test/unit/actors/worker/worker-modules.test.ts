/** A real shard that gets modules only when it requests them. */
import { expect, test } from "vitest";
import { CLUSTER_VERSION } from "../../../../src/base/cluster-version.ts";
import { fixture } from "../../../agents/modules.ts";
import { type DrivenAgent, lettersIn, ShardDriver } from "../../../support/shard-driver.ts";

const old: DrivenAgent = { name: "counter", wasm: fixture("counter-v1"), spec: "attemptsMax: 1" };
const next: DrivenAgent = { name: "counter", wasm: fixture("counter-v2") };
const other: DrivenAgent = { name: "other", wasm: fixture("counter-v2") };
const [OLD, OTHER] = [1, 2];
const ONE = "default/counter/one";

/** Returns a shard whose actor ONE has had one turn, and which has restarted without modules. */
function restarted({ hasSnapshot = true, liveActorsMax = 100 } = {}): ShardDriver {
  const driver = new ShardDriver([old, other], 1, { liveActorsMax });
  driver.control({ kind: "cluster-version", version: CLUSTER_VERSION });
  driver.ask("default/other/x", "add");
  if (!hasSnapshot) driver.checkpoint();
  driver.ask(ONE, "add");
  if (hasSnapshot) driver.checkpoint();
  driver.loadsOnDemand = true;
  driver.restart();
  return driver;
}

/** Asks, and returns a function that returns the reply so far. */
function ask(driver: ShardDriver, actor = ONE): () => string | undefined {
  const id = driver.submit(actor, "add", { wantsReply: true });
  driver.settle();
  return () => driver.resultOf(id)?.text;
}

function deploy(driver: ShardDriver, agent: DrivenAgent): number {
  const revision = driver.announce([agent])[0]!;
  driver.control({ kind: "deploy", agent: "default/counter", revision, resetMemory: false });
  driver.settle();
  return revision;
}

/** Starts a dry run, and returns a function that returns its results so far. */
function dryRun(driver: ShardDriver, revision: number): () => unknown {
  return driver.startQuery({ kind: "rehearse", partition: 0, revision, actorsMax: 1 });
}

test("actors wait for their code without a warning, and share one request", () => {
  const driver = restarted();
  const replies = [ask(driver), ask(driver), ask(driver, "default/counter/new")];
  expect(driver.moduleRequests).toEqual([OLD]);
  expect(replies.map((reply) => reply())).toEqual([undefined, undefined, undefined]);
  driver.supply(OLD);
  expect(replies.map((reply) => reply())).toEqual(["v1: 2", "v1: 3", "v1: 1"]);
  expect(driver.logged).toEqual([]);
});

test("a replay that waits for its code delays no other replay", () => {
  const driver = restarted({ hasSnapshot: false, liveActorsMax: 1 });
  expect(driver.moduleRequests).toEqual([OLD]);
  const reply = ask(driver);
  driver.supply(OTHER);
  expect(ask(driver, "default/other/x")()).toBe("v2: 20");
  driver.supply(OLD);
  expect(reply()).toBe("v1: 2");
  expect(driver.logged).toEqual([]);
});

test("an actor without messages is replayed for its snapshot when its code arrives", () => {
  const driver = restarted({ hasSnapshot: false });
  driver.supply(OLD);
  expect(driver.query({ kind: "status", partition: 0 })).toMatchObject({ turnsReplayed: 1 });
});

/** Returns a shard that has restarted, and replays ONE. The actor and its snapshot are on revision 1, but its second turn needs the missing module 2. */
function withTurnOnOtherLimits(): ShardDriver {
  const driver = new ShardDriver([{ ...old, memoryKey: "same" }]);
  driver.ask(ONE, "add");
  driver.checkpoint();
  deploy(driver, { ...old, memoryKey: "same", spec: "limits: {memoryPagesMax: 99}" });
  driver.ask(ONE, "add");
  driver.control({ kind: "deploy", agent: "default/counter", revision: OLD, resetMemory: false });
  driver.settle();
  driver.loadsOnDemand = true;
  driver.restart();
  driver.supply(OLD);
  expect(driver.moduleRequests).toEqual([2]);
  return driver;
}

test("a replay that lacks the code of a later turn runs no message until it is complete", () => {
  const driver = withTurnOnOtherLimits();
  const reply = ask(driver);
  expect(reply()).toBeUndefined();
  driver.supply(2);
  expect([reply(), driver.logged]).toEqual(["v1: 3", []]);
});

test("the end of an earlier wait lets no turn run in the middle of a later replay", () => {
  const driver = withTurnOnOtherLimits();
  driver.control({ kind: "hold", actor: ONE, code: "OPERATOR", reason: "" });
  driver.control({ kind: "release", actor: ONE });
  driver.frameRead = () => {
    if (driver.moduleRequests.length > 0) driver.supply(2);
  };
  expect(ask(driver)()).toBe("v1: 3");
});

test("keeps the modules that a replay in progress has yet to use", () => {
  const driver = withTurnOnOtherLimits();
  driver.frameRead = () => [1, 2, 3].forEach(() => driver.sweep());
  const reply = ask(driver);
  driver.supply(2);
  expect(reply()).toBe("v1: 3");
});

test("an upgrade waits for the new code", () => {
  const driver = restarted();
  const revision = deploy(driver, next);
  const reply = ask(driver);
  driver.supply(OLD);
  expect([driver.moduleRequests, reply()]).toEqual([[revision], undefined]);
  driver.supply(revision);
  expect(reply()).toBe("v2: 11");
  expect(driver.logged).toEqual([]);
});

test("a dry run waits for the old and the new code", () => {
  const driver = restarted();
  const revision = driver.announce([next])[0]!;
  const results = dryRun(driver, revision);
  driver.supply(OLD);
  expect(results()).toBeUndefined();
  driver.supply(revision);
  expect(results()).toMatchObject([{ address: ONE, outcome: { kind: "done" } }]);
});

test.for(["old", "new"])("a dry run blames the host if the %s code can't be loaded", (which) => {
  const driver = restarted();
  const revision = driver.announce([next])[0]!;
  const results = dryRun(driver, revision);
  if (which === "new") driver.supply(OLD);
  driver.supply(which === "new" ? revision : OLD, "damaged");
  expect(results()).toMatchObject([{ outcome: { isOfHost: true, reason: "damaged" } }]);
});

test.for([undefined, "damaged"])(
  "a dry run tries an actor that waits for its code: %s",
  (failure) => {
    const driver = restarted();
    const revision = driver.announce([next])[0]!;
    ask(driver);
    const results = dryRun(driver, revision);
    driver.supply(OLD, failure);
    if (failure === undefined) driver.supply(revision);
    const outcome = failure === undefined ? { kind: "done" } : { isOfHost: true, reason: failure };
    expect(results()).toMatchObject([{ address: ONE, outcome }]);
  },
);

test("a dry run does not skip an actor that damaged code has postponed", () => {
  const driver = restarted();
  const revision = driver.announce([next])[0]!;
  ask(driver);
  driver.supply(OLD, "damaged");
  const results = dryRun(driver, revision);
  driver.supply(OLD, "damaged");
  expect(results()).toMatchObject([{ outcome: { isOfHost: true, reason: "damaged" } }]);
});

test("a dry run ends if its revision is deleted while it is being loaded", () => {
  const driver = restarted();
  const results = dryRun(driver, driver.announce([next])[0]!);
  driver.supply(OLD);
  driver.handle({ kind: "retain", revisions: [OLD, OTHER] });
  driver.settle();
  expect(results()).toMatchObject([{ outcome: { isOfHost: true } }]);
  expect(ask(driver)()).toBe("v1: 2");
});

test.for([true, false])(
  "code that can't be loaded postpones the actor, which loses nothing (snapshot: %s)",
  (hasSnapshot) => {
    const driver = restarted({ hasSnapshot });
    const reply = ask(driver);
    for (let i = 0; i < 3; i++) {
      driver.supply(OLD, "damaged");
      expect(driver.moduleRequests).toEqual([]);
      driver.nowMs += 10_000;
      driver.tick();
    }
    expect(driver.logged).toEqual(Array(3).fill(expect.stringMatching(/^postponed.*: damaged$/)));
    driver.supply(OLD);
    expect([reply(), lettersIn(driver)]).toEqual(["v1: 2", []]);
  },
);

test("an actor that is quarantined while it waits for its code stays quarantined", () => {
  const driver = restarted();
  const reply = ask(driver);
  driver.control({ kind: "hold", actor: ONE, code: "OPERATOR", reason: "" });
  driver.settle();
  driver.supply(OLD);
  expect(reply()).toBeUndefined();
  expect(driver.query({ kind: "actor", partition: 0, address: ONE })).toMatchObject({
    status: "quarantined",
  });
});

test("a partition closes while its actors wait for code, and runs nothing afterwards", () => {
  const driver = restarted({ hasSnapshot: false });
  ask(driver, "default/counter/new");
  driver.handle({ kind: "close", partition: 0 });
  driver.settle();
  expect(driver.closed).toEqual([0]);
  const [reads, told] = [driver.reads, [...driver.told]];
  driver.supply(OLD);
  expect([driver.reads, driver.told]).toEqual([reads, told]);
});

test("releases a module after its last instance, and requests it again", () => {
  const driver = restarted();
  driver.supply(OLD);
  for (let i = 2; i < 6; i++) {
    expect(ask(driver)()).toBe(`v1: ${i}`);
    driver.sweep();
  }
  for (let i = 0; i < 3; i++) driver.sweep();
  const reply = ask(driver);
  expect(driver.moduleRequests).toEqual([OLD]);
  driver.supply(OLD);
  expect(reply()).toBe("v1: 6");
});

test("keeps the module of an actor that stays live without turns", () => {
  const driver = new ShardDriver([{ ...old, spec: "durability: ephemeral" }]);
  driver.handle({ kind: "ephemeral", agents: ["default/counter"] });
  ask(driver);
  for (let i = 0; i < 4; i++) driver.sweep();
  expect(ask(driver)()).toBe("v1: 2");
});

test("keeps a current module that no actor uses", () => {
  const driver = restarted();
  driver.supply(OLD);
  driver.handle({ kind: "current-modules", keys: [driver.moduleKey(OLD)] });
  for (let i = 0; i < 4; i++) driver.sweep();
  expect(ask(driver)()).toBe("v1: 2");
});

test("releases no module while entries wait for space in a frame", () => {
  const driver = restarted();
  driver.supply(OLD);
  const reason = "x".repeat(driver.limits.frameBytesMax / 2);
  for (let i = 0; i < 3; i++) driver.control({ kind: "suspend", agent: "default/other", reason });
  for (let i = 0; i < 4; i++) driver.sweep();
  driver.settle();
  expect(ask(driver)()).toBe("v1: 2");
});
