/** The tails of long mailboxes live in storage. */
import { expect, test } from "vitest";
import { lettersIn, type ShardDriver } from "../../../../support/shard-driver.ts";
import { applyFrame } from "../../../../support/sleepers.ts";
import {
  AGENT,
  at,
  checkpointNow,
  damage,
  DAY_MS,
  expectSameAsLog,
  handledBy,
  infoOf,
  numbers,
  pass,
  renew,
  sendAll,
  sleep,
  sleepyShard,
  wasm,
} from "./support.ts";

const ANNA = at("anna");
const PADDING = "x".repeat(1000);
const textOf = (i: number) => `put last <${i}>${PADDING}`;
const holding = (i: number) => (blob: Buffer) => blob.includes(`<${i}>`);
const inMemory = (driver: ShardDriver) => [...driver.state.actorByAddress(ANNA)!.inbox].length;

function send(driver: ShardDriver, from: number, count: number): string[] {
  const texts = numbers(count).map((i) => textOf(from + i));
  for (const text of texts) driver.submit(ANNA, text);
  driver.settle();
  return texts;
}

/** Returns a shard in which an open handler holds up 2,000 messages for a day. */
function withBacklog(): { driver: ShardDriver; texts: string[] } {
  const driver = sleepyShard(undefined, { awakeActorBytesMax: 2 ** 30 });
  driver.ask(ANNA, `wait 1 ${DAY_MS}`);
  const texts = send(driver, 0, 2000);
  checkpointNow(driver);
  expect(inMemory(driver)).toBeLessThan(250);
  return { driver, texts };
}

function expectHandled(driver: ShardDriver, texts: readonly string[]): void {
  expect(handledBy(driver, ANNA).slice(2)).toEqual(texts);
  expect(driver.state.counters.pending).toBe(0);
  expectSameAsLog(driver);
}

test("a long mailbox is written once, however often its actor gets more", () => {
  const { driver, texts } = withBacklog();
  const seen = new Set(driver.blobs.keys());
  for (const round of numbers(6)) {
    texts.push(...send(driver, 2000 + round, 1));
    if (round % 2 === 0) checkpointNow(driver);
    else driver.checkpoint();
    const added = [...driver.blobs].filter(([sha256]) => !seen.has(sha256));
    expect(added.reduce((bytes, [, blob]) => bytes + blob.length, 0)).toBeLessThan(300_000);
    for (const [sha256] of added) seen.add(sha256);
  }
  expect(driver.state.sleepers.count).toBe(1);
  expect(infoOf(driver, ANNA)).toMatchObject({ mailboxMessages: 2006 });
  expect(driver.state.counters.pending).toBe(2006);
  expectSameAsLog(driver);
  pass(driver, DAY_MS);
  expectHandled(driver, texts);
});

test("only a few pages are in memory while the actor works through them", () => {
  const { driver, texts } = withBacklog();
  let most = 0;
  driver.onStep = () => (most = Math.max(most, inMemory(driver)));
  pass(driver, DAY_MS);
  expect(most).toBeLessThan(500);
  expectHandled(driver, texts);
});

test.for([1, 3, 5, 8, 13, 21, 34])(
  "a restart after %i steps of the work loses and repeats nothing",
  (steps) => {
    const { driver, texts } = withBacklog();
    driver.nowMs += DAY_MS;
    driver.handle({ kind: "request-checkpoint", partition: 0 });
    for (let i = 0; i < 3 * steps; i++) driver.step();
    driver.restart();
    expectHandled(driver, texts);
  },
);

test("asks stay in memory, keep their position, and learn of a suspension", () => {
  const { driver, texts } = withBacklog();
  const ask = driver.submit(ANNA, "count 1", { wantsReply: true });
  texts.push("count 1", ...send(driver, 2000, 500));
  checkpointNow(driver);
  driver.control({ kind: "suspend", agent: AGENT, reason: "" });
  driver.settle();
  expect(driver.resultOf(ask)).toMatchObject({ code: "AGENT_SUSPENDED" });
  driver.control({ kind: "resume", agent: AGENT });
  pass(driver, DAY_MS);
  expectHandled(driver, texts);
});

test("messages that are handled while their pages are being stored stay handled", () => {
  const driver = sleepyShard(undefined, { awakeActorBytesMax: 2 ** 30 });
  driver.ask(ANNA, "wait 1 1000");
  const texts = send(driver, 0, 2000);
  driver.delayed = [];
  checkpointNow(driver);
  // Answers for the snapshot's pack, so that only the pages wait.
  driver.delayed.shift()!();
  driver.settle();
  expect(driver.delayed).not.toEqual([]);
  pass(driver, 1000);
  driver.release();
  driver.restart();
  expectHandled(driver, texts);
});

test("a damaged page holds up its actor, and loses nothing", () => {
  const { driver, texts } = withBacklog();
  driver.restart();
  const repair = damage(driver, holding(1000), (blob) => {
    const copy = Buffer.from(blob);
    copy[blob.indexOf("<1000>")]! ^= 1;
    return copy;
  });
  pass(driver, DAY_MS);
  expect(driver.damage).toHaveLength(1);
  expect(infoOf(driver, ANNA)?.mailboxMessages).toBeGreaterThan(1000);
  repair();
  pass(driver, 10_000);
  expectHandled(driver, texts);
});

test("deleting the agent makes dead letters of the messages in pages", () => {
  const driver = sleepyShard();
  driver.ask(ANNA, `wait 1 ${DAY_MS}`);
  send(driver, 0, 50);
  checkpointNow(driver);
  expect(inMemory(driver)).toBe(2);
  driver.control({ kind: "remove", agent: AGENT });
  driver.settle();
  expect(lettersIn(driver)).toHaveLength(51);
  expectSameAsLog(driver);
});

test("an agent that becomes ephemeral keeps the messages in pages", () => {
  const driver = sleepyShard();
  driver.control({ kind: "suspend", agent: AGENT, reason: "" });
  for (const n of numbers(50)) driver.relay(0, n + 1, ANNA, "count 1");
  sleep(driver);
  const [revision] = driver.announce([{ name: "probe", wasm, spec: "durability: ephemeral" }]);
  driver.control({ kind: "deploy", agent: AGENT, revision: revision!, resetMemory: false });
  checkpointNow(driver);
  checkpointNow(driver);
  driver.control({ kind: "resume", agent: AGENT });
  expect(driver.ask(ANNA, "count 0")?.text).toBe("50");
});

test("deleting the actor needs none of its pages, and an erasure removes them", () => {
  const { driver } = withBacklog();
  driver.control({ kind: "delete", actor: ANNA });
  const fetches = driver.fetches;
  driver.settle();
  expect([driver.fetches, driver.state.counters.pending]).toEqual([fetches, 0]);
  renew(driver, "renew", true);
  expect([...driver.blobs.values()].filter(holding(1000))).toEqual([]);
  expectSameAsLog(driver);
});

test.for(["awake", "asleep"])("an erasure moves the pages of a neighbour that is %s", (kind) => {
  const driver = sleepyShard(undefined, { awakeActorBytesMax: 2 ** 30 });
  for (const address of [ANNA, at("ben")]) driver.ask(address, `wait 1 ${DAY_MS}`);
  const texts = send(driver, 0, 600);
  for (const i of numbers(600)) driver.submit(at("ben"), textOf(5000 + i));
  driver.settle();
  if (kind === "awake") checkpointNow(driver);
  else driver.checkpoint();
  expect([...driver.blobs.values()].filter(holding(300)).some(holding(5300))).toBe(true);
  driver.control({ kind: "delete", actor: at("ben") });
  driver.settle();
  renew(driver, "renew", true);
  expect([...driver.blobs.values()].filter(holding(5300))).toEqual([]);
  driver.restart();
  pass(driver, DAY_MS);
  expectHandled(driver, texts);
});

test("a recovery from a checkpoint that the owner has never seen finds the messages in its pages", () => {
  const { driver } = withBacklog();
  const { sha256, stateFrameNo } = driver.trims.at(-1)!.checkpoint;
  const blobs = new Map(driver.blobs);
  // As after a restore that ends before the checkpoint's entry.
  driver.log.get(0)!.length = stateFrameNo;
  driver.restart();
  driver.holdBlobs = true;
  pass(driver, DAY_MS);
  const recovery = driver.newRecovery();
  recovery.begin(sha256, blobs.get(sha256)!);
  for (const [i, frame] of driver.log.get(0)!.entries())
    if (i >= stateFrameNo) applyFrame(recovery, i + 1, frame, (hash) => blobs.get(hash));
  expect(recovery.state.actorByAddress(ANNA)).toMatchObject({
    turnsTotal: 2002,
    pendingMessages: 0,
  });
});

test("a reset needs no page, and keeps all", () => {
  const { driver, texts } = withBacklog();
  driver.control({ kind: "suspend", agent: AGENT, reason: "" });
  const repair = damage(driver, holding(1000));
  const [revision] = driver.announce([{ name: "probe", wasm }]);
  const reset = driver.control({
    kind: "deploy",
    agent: AGENT,
    revision: revision!,
    resetMemory: true,
  });
  driver.settle();
  expect(reset()).toBe(true);
  repair();
  driver.control({ kind: "resume", agent: AGENT });
  pass(driver, DAY_MS);
  expect(handledBy(driver, ANNA).slice(-2000)).toEqual(texts);
});

test("a checkpoint stores pages while every batch waits for a sleeper", () => {
  const driver = sleepyShard();
  const sleepers = numbers(600).map((i) => at(i));
  sendAll(driver, sleepers, `put key ${PADDING}`);
  sleep(driver);
  driver.restart();
  driver.control({ kind: "suspend", agent: AGENT, reason: "" });
  for (const [n, to] of sleepers.entries()) driver.relay(0, n + 1, ANNA, `send ${to} count 1`);
  driver.holdBlobs = true;
  driver.settle();
  driver.holdBlobs = false;
  driver.restart();
  driver.control({ kind: "resume", agent: AGENT });
  let pagesMax = 0;
  driver.onStep = () => {
    pagesMax = Math.max(pagesMax, driver.state.actorByAddress(ANNA)?.inbox.pages.length ?? 0);
  };
  checkpointNow(driver);
  expect(pagesMax).toBeGreaterThan(100);
  expectSameAsLog(driver);
});
