/** An actor that can't be read is never taken for a new one. */
import { expect, test } from "vitest";
import { lettersIn, type ShardDriver } from "../../../../support/shard-driver.ts";
import {
  AGENT,
  at,
  checkpointNow,
  damage,
  DAY_MS,
  expectSameAsLog,
  type Harm,
  infoOf,
  isPart,
  numbers,
  pass,
  sendAll,
  shareOf,
  sleep,
  sleepyShard,
  valueOf,
  wasm,
} from "./support.ts";

const [ANNA, SENDER] = [at("anna"), at("one", "default/other")];
const LARGE = "x".repeat(5000);
const AGENTS = [
  { name: "probe", wasm },
  { name: "other", wasm },
];
const UNREADABLE = { code: "ACTOR_UNREADABLE" };

const flipped =
  (offset: (blob: Buffer) => number): Harm =>
  (blob) => {
    const copy = Buffer.from(blob);
    copy[offset(blob)]! ^= 1;
    return copy;
  };
const hasValues = (blob: Buffer) => blob.includes(LARGE) && !blob.includes("CXA2");

const HARMS: [string, (blob: Buffer) => boolean, Harm][] = [
  ["a missing part of the index", isPart, () => undefined],
  ["a truncated part", isPart, (blob) => blob.subarray(0, 30)],
  ["a part of zeros", isPart, (blob) => Buffer.alloc(blob.length)],
  ["a damaged block", isPart, flipped(() => 60)],
  ["a damaged filter", isPart, flipped(({ length }) => length - 6)],
  ["a missing pack of values", hasValues, () => undefined],
  ["a damaged value", hasValues, flipped((blob) => blob.indexOf(LARGE) + 9)],
];

function withSleeper(command = `put key ${LARGE}`): ShardDriver {
  const driver = sleepyShard(AGENTS);
  driver.ask(ANNA, "count 5");
  driver.ask(ANNA, command);
  sleep(driver);
  driver.restart();
  return driver;
}

test.for(HARMS)(
  "%s refuses clients, keeps the messages of agents, and loses nothing",
  ([, matches, harm]) => {
    const driver = withSleeper();
    const repair = damage(driver, matches, harm);
    expect(driver.ask(ANNA, "count 1")).toMatchObject({ kind: "refused", ...UNREADABLE });
    expect(driver.query({ kind: "state", partition: 0, address: ANNA, key: "key" })).toMatchObject(
      UNREADABLE,
    );
    const reset = driver.control({ kind: "reset", actor: ANNA });
    expect(driver.ask(SENDER, `send ${ANNA} count 10`)?.text).toBe("ok");
    expect(reset()).toMatchObject(UNREADABLE);
    expect(driver.damage).toHaveLength(1);
    const [letter, ...others] = lettersIn(driver);
    expect([letter, others]).toMatchObject([UNREADABLE, []]);
    const retry = { kind: "dead-letter-retry", seq: Number(letter!.id.split("-")[1]) } as const;
    const refused = driver.control(retry);
    driver.settle();
    expect(refused()).toMatchObject(UNREADABLE);

    repair();
    pass(driver, 1000);
    driver.control(retry);
    driver.settle();
    expect(driver.ask(ANNA, "count 1")?.text).toBe("16");
    expect(driver.ask(ANNA, "get key")?.text).toBe(LARGE);
    expectSameAsLog(driver);
  },
);

test("the reply to an unreadable asker becomes a dead letter, in every recovery", () => {
  const driver = withSleeper(`ask ${SENDER} ${9 * DAY_MS} count 0`);
  driver.submit(ANNA, `ask ${SENDER} ${9 * DAY_MS} wait 1 100`);
  driver.settle();
  sleep(driver, 1);
  driver.restart();
  const repair = damage(driver);
  pass(driver, 100);
  expect(lettersIn(driver)).toMatchObject([UNREADABLE]);
  repair();
  expectSameAsLog(driver);
});

test("a recovery fails if it can't read an actor that has woken since its checkpoint", () => {
  const driver = sleepyShard(AGENTS, { awakeActorBytesMax: 2 ** 30 });
  driver.ask(ANNA, `put key ${LARGE}`);
  driver.checkpoint();
  driver.ask(ANNA, "count 1");
  damage(driver);
  expect(() => driver.restart()).toThrow(/Stored data of sleeping actors .* of blob [\da-f]{64}/);
});

test.for([isPart, hasValues])(
  "the timer of an unreadable actor fires once its blob is back: %#",
  (matches) => {
    const driver = withSleeper();
    driver.ask(ANNA, `timer 1 ${DAY_MS} late`);
    sleep(driver);
    driver.restart();
    const repair = damage(driver, matches);
    pass(driver, DAY_MS);
    checkpointNow(driver);
    driver.restart();
    repair();
    pass(driver, 10_000);
    expect(valueOf(driver, ANNA, "timer-1")).toBe("late");
  },
);

test("an unreadable open handler holds up a reset, but not the deletion of its agent", () => {
  const driver = withSleeper(`wait 1 ${DAY_MS}`);
  damage(driver);
  const [revision] = driver.announce([{ name: "probe", wasm }]);
  const reset = driver.control({
    kind: "deploy",
    agent: AGENT,
    revision: revision!,
    resetMemory: true,
  });
  driver.settle();
  expect(reset()).toMatchObject(UNREADABLE);
  expect(driver.state.sleepers.count).toBe(1);
  driver.control({ kind: "remove", agent: AGENT });
  driver.settle();
  expect(driver.state.sleepers.count).toBe(0);
  expect(driver.logged).toContainEqual(expect.stringContaining("deleted unreadable actors"));
});

test("a merge leaves a damaged run as it is, and merges the newer ones", () => {
  const driver = withSleeper();
  const repair = damage(driver);
  for (const i of numbers(12)) {
    sendAll(driver, [at(i, "default/other")], "count 1");
    sleep(driver);
  }
  expect(driver.damage).not.toEqual([]);
  expect(driver.state.sleepers.index.runs.length).toBeLessThan(10);
  repair();
  pass(driver, 1000);
  expect(infoOf(driver, ANNA)?.turns).toBe(2);
  expectSameAsLog(driver);
});

test("an actor whose data is lost can be deleted alone, in every recovery", () => {
  const driver = withSleeper();
  driver.ask(ANNA, `timer 1 ${DAY_MS} late`);
  driver.ask(at("ben"), "count 7");
  sleep(driver);
  driver.restart();
  damage(driver, (blob) => blob.includes(LARGE));
  const deleted = driver.control({ kind: "delete", actor: ANNA });
  driver.settle();
  expect([deleted(), shareOf(driver).actors]).toEqual([true, 1]);
  expect(driver.logged).toContainEqual(expect.stringContaining("deleted the unreadable actor"));
  expect(driver.ask(ANNA, "count 1")?.text).toBe("1");
  driver.restart();
  driver.restart();
  expect(driver.ask(ANNA, "count 1")?.text).toBe("2");
  expectSameAsLog(driver);
});

test("the deletion of an actor is refused while the index is damaged", () => {
  const driver = withSleeper();
  damage(driver);
  const deleted = driver.control({ kind: "delete", actor: ANNA });
  driver.settle();
  expect(deleted()).toMatchObject(UNREADABLE);
});

test("a recovery does not need the lost data of a deleted agent for a later actor with the same key", () => {
  const driver = sleepyShard(AGENTS, { awakeActorBytesMax: 2 ** 30 });
  driver.ask(ANNA, `put key ${LARGE}`);
  driver.checkpoint();
  driver.restart();
  damage(driver);
  driver.control({ kind: "remove", agent: AGENT });
  driver.control({ kind: "deploy", agent: AGENT, revision: 1, resetMemory: false });
  driver.ask(ANNA, "count 1");
  // The first restart logs a `wake` entry for the new actor.
  driver.restart();
  driver.restart();
  expect(driver.ask(ANNA, "count 1")?.text).toBe("2");
});
