/** Actors fall asleep and wake, on a real shard with real WebAssembly. */
import { wakesIn } from "../../../../../src/storage/frame-entries.ts";
import { expect, test } from "vitest";
import { activityKeyOf, type ActorInfo } from "../../../../../src/actors/contract/actors.ts";
import type { ActorsQuery } from "../../../../../src/actors/partition/actor-views.ts";
import { CLUSTER_VERSION } from "../../../../../src/base/cluster-version.ts";
import { SeededRandom } from "../../../../../src/base/random.ts";
import { ShardDriver } from "../../../../support/shard-driver.ts";
import { applyFrame, wakeAll } from "../../../../support/sleepers.ts";
import {
  AGENT,
  at,
  checkpointNow,
  DAY_MS,
  expectSameAsLog,
  handledBy,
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
const LARGE = "x".repeat(5000);

test.for(["small", LARGE])(
  "an actor wakes with its memory and values, also after a restart: %#",
  (value) => {
    const driver = sleepyShard();
    driver.ask(ANNA, "count 5");
    driver.ask(ANNA, `put key ${value}`);
    sleep(driver);
    expect(driver.ask(ANNA, "count 1")?.text).toBe("6");
    sleep(driver);
    driver.restart();
    expect(driver.ask(ANNA, "get key")?.text).toBe(value);
    expect(driver.ask(ANNA, "count 1")?.text).toBe("7");
    expect(driver.ask(BEN, "count 1")?.text).toBe("1");
    expectSameAsLog(driver);
  },
);

test("a recovery reads the actors that have woken since its checkpoint", () => {
  const driver = sleepyShard(undefined, { awakeActorBytesMax: 2 ** 30 });
  driver.ask(ANNA, `put key ${LARGE}`);
  driver.checkpoint();
  expect(driver.state.actors.size).toBe(0);
  driver.ask(ANNA, "count 5");
  driver.ask(ANNA, "put other 1");
  driver.restart();
  expect(infoOf(driver, ANNA)).toMatchObject({ turns: 3, stateKeys: 2 });
  expect(driver.ask(ANNA, "count 1")?.text).toBe("6");
  expect(driver.ask(ANNA, "get key")?.text).toBe(LARGE);
});

test("with the default limit, actors fall asleep without another change, once they are idle and unloaded", () => {
  const driver = new ShardDriver([{ name: "probe", wasm }]);
  driver.control({ kind: "cluster-version", version: CLUSTER_VERSION });
  sendAll(
    driver,
    numbers(100).map((i) => at(i)),
    "count 1",
  );
  driver.checkpoint();
  expect(driver.state.actors.size).toBe(100);
  driver.unload();
  driver.checkpoint();
  expect(driver.state.actors.size).toBe(0);
  const checkpoints = driver.trims.length;
  driver.checkpoint();
  expect(driver.trims).toHaveLength(checkpoints);
});

test("no actor sleeps while nodes of an earlier release may take the partition over", () => {
  const driver = new ShardDriver([{ name: "probe", wasm }], 1, { awakeActorBytesMax: 0 });
  driver.control({ kind: "cluster-version", version: 8 });
  driver.ask(ANNA, "count 1");
  sleep(driver, 1);
});

test("a checkpoint does not grow with the sleepers", () => {
  const [few, many] = [100, 3000].map((count) => {
    const driver = sleepyShard(undefined, { liveActorsMax: 100 });
    sendAll(
      driver,
      numbers(count).map((i) => at(i)),
      `put key ${"x".repeat(500)}`,
    );
    sleep(driver);
    driver.ask(ANNA, "count 1");
    checkpointNow(driver);
    expect(shareOf(driver).actors).toBe(count + 1);
    const { blobs } = driver.trims.at(-1)!.checkpoint;
    // Each blob is listed, with its hash.
    expect(blobs.length).toBeLessThan(10);
    return blobs[0]![1] - 150 * blobs.length;
  });
  expect(many).toBeLessThan(few! + 500);
});

test("queries read a sleeper without waking it or writing anything", () => {
  const driver = sleepyShard();
  driver.ask(ANNA, `put key ${LARGE}`);
  driver.ask(ANNA, `timer 7 ${DAY_MS} later`);
  const { memoryBytes: _memory, turnFrame: _turn, frame: _frame, ...awake } = infoOf(driver, ANNA)!;
  const waits = driver.query({ kind: "waits", partition: 0, address: ANNA });
  sleep(driver);
  const frames = driver.log.get(0)!.length;
  expect(infoOf(driver, ANNA)).toMatchObject({ ...awake, timers: 1, stateKeys: 1, turns: 2 });
  expect(driver.query({ kind: "waits", partition: 0, address: ANNA })).toEqual(waits);
  expect(valueOf(driver, ANNA, "key")).toBe(LARGE);
  expect(infoOf(driver, BEN)).toBeUndefined();
  expect([driver.state.actors.size, driver.log.get(0)!.length]).toEqual([0, frames]);
});

test("a list has the awake and the sleeping actors in order, page by page", () => {
  const driver = sleepyShard([
    { name: "probe", wasm },
    { name: "probe-b", wasm },
  ]);
  const all = [...numbers(300).map((i) => at(i)), at(1, "default/probe-b")].sort();
  sendAll(driver, all, "count 1");
  sendAll(driver, [at(17), at(250)], `wait 1 ${DAY_MS}`);
  sleep(driver);
  sendAll(
    driver,
    all.filter((_, i) => i % 3 === 0),
    "count 1",
  );
  const list = (query: Partial<ActorsQuery>, max: number) => {
    const listed: string[] = [];
    for (;;) {
      const fields = { prefix: "", status: undefined, after: listed.at(-1) ?? "", max, ...query };
      const page = driver.query({ kind: "actors", partition: 0, ...fields }) as ActorInfo[];
      listed.push(...page.map(({ address }) => address));
      if (page.length < max) return listed;
    }
  };
  for (const max of [1, 7, 1000]) {
    expect(list({}, max)).toEqual(all);
    expect(list({ prefix: at(2) }, max)).toEqual(all.filter((each) => each.startsWith(at(2))));
    expect(list({ status: "open" }, max)).toEqual([at(17), at(250)]);
  }
});

test("a sleeper's timer fires when it is due, and no earlier", () => {
  const driver = sleepyShard();
  driver.ask(ANNA, `timer 1 ${DAY_MS} first`);
  driver.ask(ANNA, `timer 2 ${2 * DAY_MS} second`);
  sleep(driver);
  driver.restart();
  pass(driver, DAY_MS - 1);
  expect(valueOf(driver, ANNA, "timer-1")).toBeUndefined();
  pass(driver, 1);
  expect(valueOf(driver, ANNA, "timer-1")).toBe("first");
  sleep(driver);
  pass(driver, DAY_MS);
  expect(valueOf(driver, ANNA, "timer-2")).toBe("second");
  expectSameAsLog(driver);
});

test("an overdue timer fires before the message that wakes its actor", () => {
  const driver = sleepyShard();
  driver.ask(ANNA, `timer 1 ${DAY_MS} due`);
  sleep(driver);
  driver.nowMs += DAY_MS;
  expect(driver.ask(ANNA, "get timer-1")?.text).toBe("due");
});

test("timers that are all due at once fire once each, with a bounded number of actors awake", () => {
  const driver = sleepyShard(undefined, { liveActorsMax: 50, awakeActorBytesMax: 200_000 });
  const all = numbers(3000).map((i) => at(i));
  sendAll(driver, all, `timer 1 ${DAY_MS} due`);
  driver.unload();
  driver.checkpoint();
  driver.nowMs += DAY_MS;
  let awakeMax = 0;
  driver.onStep = () => (awakeMax = Math.max(awakeMax, driver.state.actors.size));
  driver.tick();
  expect(shareOf(driver).messagesHandled).toBe(2 * all.length);
  expect(awakeMax).toBeLessThan(1500);
});

test("large sleepers whose timers are due at once wake a few at a time", () => {
  const driver = sleepyShard(undefined, { awakeActorBytesMax: 2 ** 19, liveActorsMax: 1 });
  const all = numbers(100).map((i) => at(i));
  sendAll(driver, all, `timer 1 ${DAY_MS} late`);
  for (const address of all) sendAll(driver, [address], `put key ${"x".repeat(60_000)}`);
  driver.checkpoint();
  let awakeMax = 0;
  driver.onStep = () => (awakeMax = Math.max(awakeMax, driver.state.actors.size));
  pass(driver, DAY_MS);
  expect(awakeMax).toBeLessThan(70);
  expect(new Set(all.map((address) => valueOf(driver, address, "timer-1")))).toEqual(
    new Set(["late"]),
  );
});

test("a handler that waits for days sleeps, and gets its reply", () => {
  const driver = sleepyShard();
  const id = driver.submit(ANNA, `ask ${BEN} ${9 * DAY_MS} wait 1 ${2 * DAY_MS}`, {
    wantsReply: true,
  });
  driver.settle();
  driver.submit(ANNA, "put next 1");
  driver.settle();
  sleep(driver);
  expect(shareOf(driver).openHandlers).toBe(2);
  expect(infoOf(driver, ANNA)).toMatchObject({ status: "open", mailboxMessages: 1 });
  pass(driver, 2 * DAY_MS);
  expect(driver.resultOf(id)?.text).toBe("reply timer 1");
  expect(valueOf(driver, ANNA, "next")).toBe("1");
  expectSameAsLog(driver);
});

test("a sleeper's ask fails at its deadline", () => {
  const driver = sleepyShard();
  const id = driver.submit(ANNA, `ask ${BEN} ${DAY_MS} wait 1 ${9 * DAY_MS}`, { wantsReply: true });
  driver.settle();
  sleep(driver);
  pass(driver, DAY_MS);
  expect(driver.resultOf(id)?.text).toContain("ASK_TIMEOUT");
});

test("idle time before a restart counts towards the deadline of a sleeper's ask", () => {
  const driver = sleepyShard();
  driver.submit(ANNA, `ask ${BEN} ${DAY_MS} wait 1 ${9 * DAY_MS}`);
  driver.settle();
  sleep(driver);
  pass(driver, DAY_MS / 2);
  driver.restart();
  pass(driver, DAY_MS / 2);
  expect(infoOf(driver, ANNA)).toMatchObject({ turns: 2 });
});

test("a sleeping asker gets the failure of its receiver's deletion", () => {
  const driver = sleepyShard();
  const id = driver.submit(ANNA, `ask ${BEN} ${DAY_MS} wait 1 ${DAY_MS}`, { wantsReply: true });
  driver.settle();
  sleep(driver);
  driver.control({ kind: "delete", actor: BEN });
  driver.settle();
  expect(driver.resultOf(id)?.text).toContain("ACTOR_DELETED");
  expect(infoOf(driver, BEN)).toBeUndefined();
  expectSameAsLog(driver);
});

test.for<[string, (driver: ShardDriver, to: string, text: string, n: number) => void]>([
  ["a client", (driver, to, text) => driver.submit(to, text)],
  ["another partition", (driver, to, text, n) => driver.relay(1, n, to, text)],
  ["the NATS stream", (driver, to, text, n) => driver.stream(n, to, text)],
  [
    "an actor of the partition",
    (driver, to, text) => driver.submit(driver.addressIn(0, "other"), `send ${to} ${text}`),
  ],
])("messages from %s wait for a slow read, and keep their order", ([, send]) => {
  const driver = sleepyShard(
    [
      { name: "probe", wasm },
      { name: "other", wasm },
    ],
    {},
    2,
  );
  const to = driver.addressIn(0, "probe");
  driver.ask(to, "count 100");
  sleep(driver);
  driver.delayed = [];
  const texts = ["put last 1", "put last 2", "put last 3"];
  for (const [i, text] of texts.entries()) {
    send(driver, to, text, i + 1);
    driver.settle();
  }
  driver.release();
  expect(handledBy(driver, to).slice(1)).toEqual(texts);
  expect(driver.ask(to, "count 0")?.text).toBe("100");
  expectSameAsLog(driver);
});

test("awake actors answer while a client's message waits for a sleeper", () => {
  const driver = sleepyShard();
  driver.ask(ANNA, "count 1");
  sleep(driver);
  driver.ask(BEN, "count 1");
  driver.restart();
  driver.ask(BEN, "count 1");
  driver.delayed = [];
  expect(driver.ask(ANNA, "count 1")).toBeUndefined();
  expect(driver.ask(BEN, "count 1")?.text).toBe("3");
  driver.release();
  expect(driver.told.at(-1)?.text).toBe("2");
});

test.for<[string, (driver: ShardDriver) => void, string]>([
  ["gets a message", (driver) => driver.submit(ANNA, "count 10"), "16"],
  ["is deleted", (driver) => driver.control({ kind: "delete", actor: ANNA }), "1"],
  ["is reset", (driver) => driver.control({ kind: "reset", actor: ANNA }), "1"],
  ["gets an operator's pin", (driver) => driver.control({ kind: "pin", actor: ANNA }), "6"],
])("an actor that %s while its record is being stored keeps that change", ([, change, count]) => {
  const driver = sleepyShard();
  driver.ask(ANNA, "count 5");
  driver.ask(BEN, "count 5");
  checkpointNow(driver);
  driver.unload();
  driver.delayed = [];
  checkpointNow(driver);
  change(driver);
  driver.settle();
  driver.release();
  expect(driver.state.actorByAddress(BEN)).toBeUndefined();
  expectSameAsLog(driver);
  driver.restart();
  expect(driver.ask(ANNA, "count 1")?.text).toBe(count);
});

test("the mail of a suspended agent sleeps, and is handled in order when it is resumed", () => {
  const driver = sleepyShard();
  const all = numbers(600).map((i) => at(i));
  driver.control({ kind: "suspend", agent: AGENT, reason: "" });
  for (const n of [1, 2]) {
    sendAll(driver, all, `put last ${n}`);
    sleep(driver);
  }
  driver.restart();
  expect(driver.query({ kind: "status", partition: 0 })).toMatchObject({
    actors: 600,
    pendingMessages: 1200,
  });
  driver.control({ kind: "resume", agent: AGENT });
  driver.settle();
  expect(shareOf(driver).messagesHandled).toBe(1200);
  expect(new Set(all.map((address) => valueOf(driver, address, "last")))).toEqual(new Set(["2"]));
  expectSameAsLog(driver);
});

test("a suspension notifies the client that waits for a sleeper, and wakes no other", () => {
  const driver = sleepyShard();
  driver.ask(BEN, "count 1");
  driver.ask(ANNA, `wait 1 ${DAY_MS}`);
  sleep(driver);
  driver.control({ kind: "suspend", agent: AGENT, reason: "" });
  driver.settle();
  expect(driver.told.at(-1)).toMatchObject({ kind: "failure", code: "AGENT_SUSPENDED" });
  expect(driver.state.sleepers.count).toBe(2);
  expect(
    driver.log
      .get(0)!
      .flatMap(wakesIn)
      .map(({ address }) => address),
  ).toEqual([ANNA]);
});

test("a recovery from a checkpoint that the owner has never seen finds the actors that sleep in it", () => {
  const driver = sleepyShard(undefined, { awakeActorBytesMax: 2 ** 30 });
  driver.ask(ANNA, `put key ${LARGE}`);
  const frames = driver.log.get(0)!.length;
  driver.checkpoint();
  const { sha256, stateFrameNo } = driver.trims.at(-1)!.checkpoint;
  expect([driver.state.sleepers.count, stateFrameNo]).toEqual([1, frames]);
  // As after a restore that ends before the checkpoint's entry.
  driver.log.get(0)!.length = frames;
  driver.restart();
  driver.ask(ANNA, "put other 1");
  const recovery = driver.newRecovery();
  const blobOf = (hash: string) => driver.blobs.get(hash);
  recovery.begin(sha256, blobOf(sha256)!);
  for (const [i, frame] of driver.log.get(0)!.entries())
    if (i >= frames) applyFrame(recovery, i + 1, frame, blobOf);
  wakeAll(recovery, blobOf);
  expect([...recovery.state.actors].map(({ state }) => state.size)).toEqual([2]);
});

test("a node that is short of memory puts actors to sleep although they have not grown, and tries less often in vain", () => {
  const driver = sleepyShard(undefined, { awakeActorBytesMax: 100_000 });
  sendAll(
    driver,
    numbers(20).map((i) => at(i)),
    "count 1",
  );
  driver.control({ kind: "hold", actor: at(0), code: "AGENT_FAILED", reason: "" });
  driver.submit(at(0), LARGE.repeat(6));
  checkpointNow(driver);
  driver.unload();
  expect(driver.state.sleepers.count).toBe(0);
  const checkpointsIn = (seconds: number) => {
    const before = driver.trims.length;
    for (let i = 0; i < seconds; i++) {
      driver.handle({ kind: "relieve" });
      pass(driver, 1000);
    }
    return driver.trims.length - before;
  };
  expect(checkpointsIn(2)).toBe(1);
  expect(driver.state.sleepers.count).toBe(19);
  // The quarantined actor can't sleep, so the next ones come after 2, 4, 8 and 16 seconds.
  expect(checkpointsIn(30)).toBe(4);
});

test.for(["newest", "oldest"] as const)(
  "pages list awake and sleeping actors of several agents by their last activity, the %s first",
  (order) => {
    const driver = sleepyShard(["probe", "other"].map((name) => ({ name, wasm })));
    const [random, activeMs] = [new SeededRandom(3), new Map<string, number>()];
    for (const round of numbers(24)) {
      // Many actors have the same time, and many are active again later.
      const some = numbers(150).map(() =>
        at(random.below(900), random.chance(0.5) ? AGENT : "default/other"),
      );
      sendAll(driver, some, "count 1");
      for (const address of some) activeMs.set(address, driver.nowMs);
      if (round % 3 === 0) sleep(driver);
      driver.nowMs += random.below(3);
    }
    const list = (prefix: string): string[] => {
      const keys: string[] = [];
      for (let isMore = true; isMore;) {
        const query = { kind: "actors", partition: 0, status: undefined, max: 97 } as const;
        const page = driver.query({
          ...query,
          prefix,
          order,
          after: keys.at(-1) ?? "",
        }) as ActorInfo[];
        keys.push(...page.map(activityKeyOf));
        isMore = page.length === query.max;
      }
      return keys;
    };
    const awake = driver.state.actors.size;
    const all = [...activeMs]
      .map(([address, lastActiveMs]) => activityKeyOf({ address, lastActiveMs }))
      .sort();
    if (order === "newest") all.reverse();
    expect(list("")).toEqual(all);
    expect(list(at(7))).toEqual(all.filter((key) => key.includes(at(7))));
    expect(driver.state.actors.size).toBe(awake);
  },
);
