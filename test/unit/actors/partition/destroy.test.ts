/** An actor destroys itself, on a real shard with real WebAssembly. */
import { expect, test } from "vitest";
import { lettersIn, ShardDriver } from "../../../support/shard-driver.ts";
import {
  at,
  checkpointNow,
  DAY_MS,
  expectSameAsLog,
  infoOf,
  numbers,
  pass,
  shareOf,
  sleepyShard,
  valueOf,
  wasm,
} from "./sleep/support.ts";

const [ANNA, BEN] = [at("anna"), at("ben")];
const shard = (spec = "") => sleepyShard([{ name: "probe", wasm, spec }]);

function fill(driver: ShardDriver): void {
  for (const command of ["count 5", "put key value", `timer 7 ${DAY_MS / 2} late`])
    driver.ask(ANNA, command);
}

function askAll(driver: ShardDriver, commands: readonly string[]): () => unknown[] {
  const ids = commands.map((command) => driver.submit(ANNA, command, { wantsReply: true }));
  driver.settle();
  return () => ids.map((id) => driver.resultOf(id)?.text);
}

test("the actor is removed in the frame of its reply, with its memory, state and timers", () => {
  const driver = shard("quota: {actorsMax: 1}");
  fill(driver);
  const frames = driver.log.get(0)!.length;
  expect(driver.ask(ANNA, "destroy")?.text).toBe("ok");
  expect([driver.log.get(0)!.length - frames, infoOf(driver, ANNA)]).toEqual([1, undefined]);
  expect(driver.ask(BEN, "destroy")?.text).toBe("ok");
  driver.restart();
  pass(driver, DAY_MS);
  expect([shareOf(driver).actors, lettersIn(driver)]).toEqual([0, []]);
  expect(askAll(driver, ["count 0", "list "])()).toEqual(["0", ""]);
  expectSameAsLog(driver);
});

test.for(["", "durability: ephemeral"])(
  "messages behind the last one go to a new actor: '%s'",
  (spec) => {
    const driver = shard(spec);
    fill(driver);
    const replies = askAll(driver, [
      "destroy",
      "count 1",
      "list ",
      "destroy",
      "destroy",
      "count 2",
    ]);
    expect(replies()).toEqual(["ok", "1", "", "ok", "ok", "2"]);
    pass(driver, DAY_MS);
    expect(infoOf(driver, ANNA)).toMatchObject({ turns: 1, timers: 0, stateKeys: 0 });
    expectSameAsLog(driver);
  },
);

const socketEvent = (event: string) => ({
  headers: { "http-socket-event": event },
  wantsReply: event === "resume",
});

test.for(["close", "forget", "resume"])(
  "the %s of a socket does not create an ended actor again",
  (event) => {
    const driver = shard();
    driver.ask(ANNA, "destroy");
    const id = driver.submit(ANNA, "self", socketEvent(event));
    driver.settle();
    expect(driver.told.find(({ requestId }) => requestId === id)).toMatchObject({
      code: "SOCKET_EXPIRED",
    });
    expect(shareOf(driver).actors).toBe(0);
  },
);

test.for([0, 1])(
  "ends of sockets in the mailbox create an actor only with other messages: %i",
  (others) => {
    const driver = shard();
    driver.ask(ANNA, `destroy-wait 1 ${DAY_MS}`);
    for (const event of ["close", "forget"]) driver.submit(ANNA, "self", socketEvent(event));
    for (const _ of numbers(others)) driver.submit(ANNA, "put key value");
    driver.settle();
    pass(driver, DAY_MS);
    expect([shareOf(driver).actors, lettersIn(driver)]).toEqual([others, []]);
    expectSameAsLog(driver);
    expect(driver.ask(ANNA, "get key")?.text).toBe(others ? "value" : "none");
  },
);

test("messages in pages go to the new actor", () => {
  const driver = shard();
  driver.ask(ANNA, "count 1000");
  driver.ask(ANNA, `destroy-wait 1 ${DAY_MS}`);
  for (const _ of numbers(50)) driver.submit(ANNA, "count 1");
  checkpointNow(driver);
  expect(driver.state.actorByAddress(ANNA)!.inbox.pages).not.toEqual([]);
  pass(driver, DAY_MS);
  expect(driver.ask(ANNA, "count 0")?.text).toBe("50");
  expectSameAsLog(driver);
});

test.for(["", "reentrant: true"])(
  "the actor ends after its open handler, also after a restart from a checkpoint: '%s'",
  (spec) => {
    const driver = shard(spec);
    fill(driver);
    driver.submit(ANNA, "destroy-wait 1 60000");
    driver.submit(ANNA, "put next 1");
    driver.settle();
    driver.unload();
    checkpointNow(driver);
    driver.restart();
    expect(infoOf(driver, ANNA)).toMatchObject({ status: "open", mailboxMessages: 1 });
    pass(driver, 60_000);
    expect([valueOf(driver, ANNA, "key"), valueOf(driver, ANNA, "next")]).toEqual([undefined, "1"]);
    expect(lettersIn(driver)).toEqual([]);
    expectSameAsLog(driver);
  },
);

test("an actor whose last handler is ended by a reset is removed", () => {
  const driver = shard();
  fill(driver);
  driver.ask(ANNA, `destroy-wait 1 ${DAY_MS}`);
  driver.control({ kind: "reset", actor: ANNA });
  driver.settle();
  expect(infoOf(driver, ANNA)).toBeUndefined();
  expectSameAsLog(driver);
});

test("an actor of a suspended agent ends when the agent is resumed, also after a restart", () => {
  const driver = shard();
  fill(driver);
  driver.ask(ANNA, `destroy-wait 1 ${DAY_MS}`);
  driver.control({ kind: "suspend", agent: "default/probe", reason: "" });
  driver.control({ kind: "reset", actor: ANNA });
  driver.settle();
  driver.restart();
  expect(infoOf(driver, ANNA)).toBeDefined();
  driver.control({ kind: "resume", agent: "default/probe" });
  driver.settle();
  expect(infoOf(driver, ANNA)).toBeUndefined();
});

test("below cluster version 9 the turn fails, and the actor stays", () => {
  const driver = new ShardDriver([{ name: "probe", wasm, spec: "attemptsMax: 1" }]);
  driver.control({ kind: "cluster-version", version: 8 });
  fill(driver);
  expect(driver.ask(ANNA, "destroy")).toMatchObject({ code: "CLUSTER_VERSION_TOO_OLD" });
  expect(driver.ask(ANNA, "count 0")?.text).toBe("5");
});

test("a rollback that restores the actor cancels its destroy", () => {
  const driver = shard();
  driver.ask(ANNA, "count 5");
  const [revision] = driver.announce([{ name: "probe", wasm: Uint8Array.from(wasm) }]);
  const deploy = { kind: "deploy", agent: "default/probe", resetMemory: false } as const;
  driver.control({ ...deploy, revision: revision!, generation: 2, atMs: driver.nowMs });
  expect(driver.ask(ANNA, "count 100")?.text).toBe("105");
  driver.ask(ANNA, "destroy-wait 1 1000");
  driver.control({ ...deploy, revision: 1, generation: 3, restore: true, atMs: driver.nowMs });
  pass(driver, 1000);
  expect(driver.ask(ANNA, "count 0")?.text).toBe("5");
  expectSameAsLog(driver);
});
