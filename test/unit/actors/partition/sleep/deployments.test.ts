/** Deployments, rollbacks and deletions of an agent whose actors sleep. */
import { partitionOfReceiver } from "../../../../../src/actors/message/address.ts";
import { expect, test } from "vitest";
import type { Control } from "../../../../../src/actors/partition/control.ts";
import type { RehearsedActor } from "../../../../../src/actors/partition/turns/rehearsals.ts";
import { lettersIn, type ShardDriver } from "../../../../support/shard-driver.ts";
import {
  AGENT,
  at,
  checkpointNow,
  DAY_MS,
  expectSameAsLog,
  infoOf,
  numbers,
  pass,
  sendAll,
  shareOf,
  sleep,
  sleepyShard,
  valueOf,
  wasm,
} from "./support.ts";

const [ANNA, BEN] = [at("anna"), at("ben")];
let generation = 0;

/** Announces the same code as another program, so that actors need an upgrade. */
function newVersion(driver: ShardDriver, spec = ""): number {
  return driver.announce([{ name: "probe", wasm: Uint8Array.from(wasm), spec }])[0]!;
}

function deploy(
  driver: ShardDriver,
  revision: number,
  more: Partial<Extract<Control, { kind: "deploy" }>> = {},
): void {
  const fields = { revision, resetMemory: false, generation: ++generation, atMs: driver.nowMs };
  driver.control({ kind: "deploy", agent: AGENT, ...fields, ...more });
  driver.settle();
}

function withSleepers(count = 20): ShardDriver {
  const driver = sleepyShard();
  sendAll(driver, [ANNA, ...numbers(count - 1).map((i) => at(i))], "count 5");
  driver.ask(ANNA, "put key kept");
  sleep(driver);
  return driver;
}

test("deploying, suspending, resuming and counting read no sleeper", () => {
  const driver = withSleepers();
  driver.restart();
  const { fetches } = driver;
  deploy(driver, newVersion(driver));
  driver.control({ kind: "suspend", agent: AGENT, reason: "" });
  driver.control({ kind: "resume", agent: AGENT });
  expect(shareOf(driver)).toMatchObject({
    actors: 20,
    actorsByRevision: [[1, 20]],
    outdated: [{ version: "1", reason: "idle", actors: 20, examples: { length: 3 } }],
  });
  expect([driver.fetches, driver.state.actors.size]).toEqual([fetches, 0]);
  expect(driver.ask(ANNA, "count 1")?.text).toBe("6");
  expect(shareOf(driver).actorsByRevision).toEqual([
    [2, 1],
    [1, 19],
  ]);
  expectSameAsLog(driver);
});

test("a sleeper gets the pin of a deployment that later ones have replaced", () => {
  const driver = withSleepers();
  deploy(driver, newVersion(driver, "upgrade: {existingActors: pin}"));
  deploy(driver, newVersion(driver));
  checkpointNow(driver);
  driver.restart();
  expect(shareOf(driver).pinnedByRevision).toEqual([[1, 20]]);
  expect(driver.ask(ANNA, "count 1")?.text).toBe("6");
  expect(infoOf(driver, ANNA)).toMatchObject({ version: "1", isPinned: true });
  expectSameAsLog(driver);
});

test("a reset ends a sleeper's handler at once, keeps its values, and frees the snapshots", () => {
  const driver = withSleepers();
  driver.ask(BEN, `wait 1 ${DAY_MS}`);
  sleep(driver);
  deploy(driver, newVersion(driver), { resetMemory: true });
  expect(driver.told.at(-1)).toMatchObject({ kind: "failure", code: "AGENT_FAILED" });
  expect(lettersIn(driver)).toHaveLength(1);
  expect(driver.state.agents.get(AGENT)!.dataBytes).toBe("keykept".length);
  expectSameAsLog(driver);
  sleep(driver);
  driver.restart();
  expect([driver.ask(ANNA, "count 1")?.text, driver.ask(ANNA, "get key")?.text]).toEqual([
    "1",
    "kept",
  ]);
});

test("a change waits behind a reset whose sleepers are being woken", () => {
  const driver = withSleepers();
  driver.ask(BEN, `wait 1 ${DAY_MS}`);
  sleep(driver);
  driver.restart();
  driver.delayed = [];
  deploy(driver, newVersion(driver), { resetMemory: true });
  deploy(driver, newVersion(driver));
  driver.release();
  expect(shareOf(driver).revision).toBe(3);
  expect(driver.ask(ANNA, "count 1")?.text).toBe("1");
  expectSameAsLog(driver);
});

test("a rollback restores the sleepers that were upgraded, with their timers, and reports them", () => {
  const driver = withSleepers();
  driver.ask(ANNA, "timer 1 3600000 old");
  driver.control({
    kind: "deploy",
    agent: AGENT,
    revision: newVersion(driver, "upgrade: {drainMs: 0}"),
    resetMemory: false,
    generation: ++generation,
  });
  sendAll(driver, [ANNA, at(0), BEN], "put key bad");
  checkpointNow(driver);
  sleep(driver);
  deploy(driver, 1, { restore: true });
  expect(shareOf(driver).restore).toMatchObject({
    restored: 2,
    unrestored: 1,
    unrestoredExamples: [BEN],
  });
  expect([ANNA, at(0)].map((address) => valueOf(driver, address, "key"))).toEqual([
    "kept",
    undefined,
  ]);
  sleep(driver);
  pass(driver, 3_600_000);
  expect(valueOf(driver, ANNA, "timer-1")).toBe("old");
  expectSameAsLog(driver);
});

test("sleepers that a rollback has yet to restore don't count as outdated", () => {
  const driver = withSleepers();
  deploy(driver, newVersion(driver));
  sendAll(driver, [at(0), at(1), BEN], "put key bad");
  checkpointNow(driver);
  sleep(driver);
  const rollback = { kind: "deploy", agent: AGENT, revision: 1, resetMemory: false } as const;
  driver.control({ ...rollback, restore: true, atMs: driver.nowMs, generation: ++generation });
  expect(driver.state.actors.size).toBe(0);
  expect(shareOf(driver).outdated).toMatchObject([{ actors: 1, examples: [BEN] }]);
});

test("a sleeper's timer fires although another agent was deployed meanwhile", () => {
  const driver = sleepyShard(["probe", "other"].map((name) => ({ name, wasm })));
  driver.ask(ANNA, "timer 1 3600000 late");
  driver.ask("default/other/a", "put key value");
  sleep(driver);
  const [revision] = driver.announce([{ name: "other", wasm: Uint8Array.from(wasm) }]);
  const control = { kind: "deploy", agent: "default/other", resetMemory: false } as const;
  driver.control({ ...control, revision: revision!, generation: ++generation });
  driver.settle();
  pass(driver, 3_600_000);
  expect(valueOf(driver, ANNA, "timer-1")).toBe("late");
  const only = driver.query({ kind: "agents", partition: 0, only: "default/other" });
  expect(only).toMatchObject([{ name: "default/other", revision }]);
});

test("a sleeper's restore point expires", () => {
  const driver = withSleepers();
  deploy(driver, newVersion(driver));
  driver.ask(ANNA, "delete key");
  sleep(driver);
  expect(infoOf(driver, ANNA)?.restorableUntilMs).toBeDefined();
  pass(driver, DAY_MS + 1);
  driver.checkpoint();
  expect(infoOf(driver, ANNA)?.restorableUntilMs).toBeUndefined();
  expectSameAsLog(driver);
});

test("the deadline of an upgrade ends the handler of a sleeper", () => {
  const driver = withSleepers();
  driver.ask(ANNA, `wait 1 ${9 * DAY_MS}`);
  sleep(driver);
  deploy(driver, newVersion(driver, `upgrade: {drainMs: ${DAY_MS}}`));
  expect(shareOf(driver).outdated).toContainEqual(
    expect.objectContaining({ reason: "open-handler", actors: 1 }),
  );
  expect(driver.state.actors.size).toBe(0);
  pass(driver, DAY_MS);
  expect(infoOf(driver, ANNA)).toMatchObject({ version: "2", status: "idle" });
  expectSameAsLog(driver);
});

test("during a rollout, each sleeper gets the version of its key", () => {
  const driver = withSleepers(200);
  const canary = { revision: newVersion(driver), percent: 25 };
  deploy(driver, 1, { canary });
  expect(shareOf(driver).outdated).toMatchObject([{ actors: 50 }]);
  sendAll(driver, [ANNA, ...numbers(199).map((i) => at(i))], "count 1");
  const awake = shareOf(driver).actorsByRevision.toSorted();
  sleep(driver);
  expect(shareOf(driver).actorsByRevision.toSorted()).toEqual(awake);
  expect(shareOf(driver).outdated).toEqual([]);
  expectSameAsLog(driver);
});

test("a sleeper keeps its variant when the flags change their order, and loses it with its flag", () => {
  const driver = sleepyShard();
  const rule = (name: string, a: number) => ({
    name,
    keys: [],
    split: [
      { name: "a", weight: a },
      { name: "b", weight: 100 - a },
    ],
  });
  const setFlags = (...rules: ReturnType<typeof rule>[]) => {
    driver.control({ kind: "flags", agent: AGENT, generation: ++generation, rules });
    driver.settle();
  };
  const variants = () => ["one", "two"].map((flag) => driver.ask(ANNA, `variant ${flag}`)?.text);
  setFlags(rule("one", 100), rule("two", 100));
  expect(variants()).toEqual(["a", "a"]);
  sleep(driver);
  setFlags(rule("two", 0.01));
  setFlags(rule("one", 0.01), rule("two", 0.01));
  checkpointNow(driver);
  driver.restart();
  expect(variants()).toEqual(["b", "a"]);
  expectSameAsLog(driver);
});

test("a dry run tries sleepers, of a bounded number of versions", () => {
  const driver = sleepyShard(undefined, {}, 16);
  const keys = numbers(2000)
    .map((i) => at(i))
    .filter((address) => partitionOfReceiver(address, 16) === 0);
  for (const i of numbers(6)) {
    sendAll(driver, keys.slice(5 * i, 5 * i + 5), "count 1");
    sleep(driver);
    deploy(driver, newVersion(driver));
  }
  const query = {
    kind: "rehearse",
    partition: 0,
    revision: newVersion(driver),
    actorsMax: 2,
  } as const;
  const tried = driver.query(query) as RehearsedActor[];
  expect(tried.map(({ outcome }) => outcome.kind)).toEqual(Array(6).fill("done"));
  expect(tried.filter(({ address }) => keys.slice(25, 30).includes(address))).toHaveLength(2);
});

test.for(["deleted", "made ephemeral"])(
  "an agent that is %s leaves no sleepers to a later one",
  (how) => {
    const driver = withSleepers();
    driver.ask(BEN, `wait 1 ${DAY_MS}`);
    driver.submit(BEN, "count 1");
    driver.settle();
    sleep(driver);
    if (how === "deleted") driver.control({ kind: "remove", agent: AGENT });
    else deploy(driver, newVersion(driver, "durability: ephemeral"));
    driver.settle();
    expect(driver.told.at(-1)?.kind).toBe("failure");
    if (how === "deleted") expect(lettersIn(driver)).toHaveLength(2);
    deploy(driver, newVersion(driver));
    expect(driver.ask(at(3), "count 1")?.text).toBe("1");
    sleep(driver);
    driver.restart();
    expect([shareOf(driver).actors, driver.state.counters.pending]).toEqual([1, 0]);
    expect(driver.ask(ANNA, "get key")?.text).toBe("none");
  },
);
