/** Actors that stay idle for `spec.expireAfterIdleMs` are removed. */
import { expect, test } from "vitest";
import { NOTHING_DELIVERED } from "../../../../../src/actors/contract/index.ts";
import { SOCKET_KEY_PREFIX } from "../../../../../src/actors/message/socket-headers.ts";
import type { GrowthRefusals } from "../../../../../src/actors/partition/state/growth-refusals.ts";
import { lettersIn, type ShardDriver } from "../../../../support/shard-driver.ts";
import {
  AGENT,
  at,
  checkpointNow,
  damage,
  DAY_MS,
  expectSameAsLog,
  infoOf,
  numbers,
  pass,
  sendAll,
  shareOf,
  sleep,
  sleepyShard,
  wasm,
} from "./support.ts";

const [ANNA, BEN] = [at("anna"), at("ben")];
const MINUTE_MS = 60_000;
const expiring = (more = "") => ({ name: "probe", wasm, spec: `expireAfterIdleMs: 1d, ${more}` });

const SHORT = { code: "STORAGE_FULL", reason: "short" } as const;
const NO_MEMORY = { code: "MEMORY_FULL", reason: "short" } as const;

function refuse(driver: ShardDriver, refusals: GrowthRefusals): void {
  driver.handle({ kind: "growth-refusals", refusals });
}

const refusingForDays = (refusals: GrowthRefusals) => (driver: ShardDriver) => {
  refuse(driver, refusals);
  for (const ms of [0, DAY_MS, DAY_MS]) pass(driver, ms);
  refuse(driver, {});
};

function deliveredUpTo(driver: ShardDriver, sendsMs: number, topicsMs: number): void {
  driver.handle({ kind: "delivered", times: { sendsMs: new Map([[0, sendsMs]]), topicsMs } });
}

function shard(more = "", awakeActorBytesMax = 0): ShardDriver {
  const driver = sleepyShard([expiring(more)], { awakeActorBytesMax });
  pass(driver, MINUTE_MS);
  return driver;
}

/** Keeps the actors in memory, because checkpoints can't finish, or puts them to sleep. */
const PLACES: [string, (driver: ShardDriver) => void][] = [
  ["awake", (driver) => (driver.holdBlobs = true)],
  ["asleep", (driver) => sleep(driver)],
];

test.for(PLACES)(
  "an actor that is %s expires at its time, and its key then has a new actor",
  ([, place]) => {
    const driver = shard();
    for (const address of [ANNA, BEN]) driver.ask(address, "count 5");
    driver.ask(ANNA, "put key value");
    pass(driver, DAY_MS / 2);
    driver.ask(BEN, "count 1");
    place(driver);
    pass(driver, DAY_MS / 2 - 1);
    expect(shareOf(driver).actors).toBe(2);
    pass(driver, MINUTE_MS);
    expect([infoOf(driver, ANNA), shareOf(driver).actors]).toEqual([undefined, 1]);
    driver.restart();
    expect(driver.ask(ANNA, "get key")?.text).toBe("none");
    expect([ANNA, BEN].map((each) => driver.ask(each, "count 0")?.text)).toEqual(["0", "6"]);
    expectSameAsLog(driver);
  },
);

const WORK = [
  ["a timer", `timer 1 ${9 * DAY_MS} late`],
  ["an open handler", `wait 1 ${9 * DAY_MS}`],
];

test.for(
  PLACES.flatMap((place) => WORK.map((work) => [work[0]!, place[0], work[1]!, place[1]] as const)),
)(
  "an actor with %s that is %s expires only when it has been idle after that work",
  ([, , command, place]) => {
    const driver = shard();
    driver.ask(ANNA, command);
    place(driver);
    pass(driver, 8 * DAY_MS);
    expect(shareOf(driver).actors).toBe(1);
    pass(driver, DAY_MS);
    pass(driver, DAY_MS - 1);
    expect(infoOf(driver, ANNA)?.turns).toBe(2);
    pass(driver, MINUTE_MS);
    expect(shareOf(driver).actors).toBe(0);
    expectSameAsLog(driver);
  },
);

test("an actor with a WebSocket does not expire", () => {
  const driver = shard();
  driver.ask(ANNA, `put ${SOCKET_KEY_PREFIX}1 {"holder":"here"}`);
  pass(driver, 2 * DAY_MS);
  expect(shareOf(driver).actors).toBe(1);
});

test("a failed turn counts as activity", () => {
  const driver = shard("attemptsMax: 1");
  driver.ask(ANNA, "count 5");
  pass(driver, DAY_MS - MINUTE_MS);
  driver.submit(ANNA, "fail always");
  driver.settle();
  pass(driver, DAY_MS / 2);
  expect(shareOf(driver).actors).toBe(1);
  pass(driver, DAY_MS);
  expect([shareOf(driver).actors, lettersIn(driver).length]).toEqual([0, 1]);
});

test("a quarantined actor does not expire, nor right after its release", () => {
  const driver = shard();
  driver.ask(ANNA, "count 5");
  driver.control({ kind: "hold", actor: ANNA, code: "AGENT_FAILED", reason: "" });
  pass(driver, 2 * DAY_MS);
  driver.control({ kind: "release", actor: ANNA });
  pass(driver, DAY_MS - 1);
  expect(shareOf(driver).actors).toBe(1);
});

test.for(PLACES)("the actor of a schedule that is %s does not expire", ([, place]) => {
  const driver = shard("schedules: [{name: yearly, cron: '0 0 1 1 *', key: anna}]");
  for (const address of [ANNA, BEN]) driver.ask(address, "count 5");
  place(driver);
  pass(driver, 2 * DAY_MS);
  expect([ANNA, BEN].map((each) => infoOf(driver, each)?.turns)).toEqual([1, undefined]);
});

test.for(PLACES)("a backlog of sends delays the expiry of an actor that is %s", ([, place]) => {
  const driver = shard();
  driver.ask(ANNA, "count 5");
  const dueMs = driver.nowMs + DAY_MS;
  place(driver);
  deliveredUpTo(driver, dueMs - MINUTE_MS, -Infinity);
  pass(driver, 2 * DAY_MS);
  expect(shareOf(driver).actors).toBe(1);
  deliveredUpTo(driver, dueMs, -Infinity);
  pass(driver, MINUTE_MS);
  expect(shareOf(driver).actors).toBe(0);
});

test("a backlog of topics delays the expiry of a subscriber", () => {
  const driver = shard("subscribe: [feed]");
  driver.ask(ANNA, "count 5");
  const dueMs = driver.nowMs + DAY_MS;
  deliveredUpTo(driver, dueMs, dueMs - MINUTE_MS);
  pass(driver, 2 * DAY_MS);
  expect(shareOf(driver).actors).toBe(1);
  deliveredUpTo(driver, dueMs, dueMs);
  pass(driver, MINUTE_MS);
  expect(shareOf(driver).actors).toBe(0);
});

test("nothing expires in a partition whose backlog is unknown", () => {
  const driver = shard();
  driver.ask(ANNA, "count 5");
  driver.handle({ kind: "delivered", times: NOTHING_DELIVERED });
  pass(driver, 2 * DAY_MS);
  expect(shareOf(driver).actors).toBe(1);
});

test.for<[string, (driver: ShardDriver) => void]>([
  [
    "a suspension",
    (driver) => {
      driver.control({ kind: "suspend", agent: AGENT, reason: "" });
      pass(driver, 2 * DAY_MS);
      driver.control({ kind: "resume", agent: AGENT });
    },
  ],
  [
    "a full log",
    (driver) => {
      driver.handle({ kind: "pause", partition: 0 });
      pass(driver, 2 * DAY_MS);
      driver.handle({ kind: "resume", partition: 0 });
    },
  ],
  ["a refusal of sends", refusingForDays({ newDurableActor: SHORT, durableSend: SHORT })],
  ["a refusal of all messages", refusingForDays({ refusesAll: "memory" })],
  [
    "an outage",
    (driver) => {
      driver.nowMs += 2 * DAY_MS;
      driver.restart();
    },
  ],
])("after %s, a message that has waited elsewhere still finds its actor", ([, interrupt]) => {
  const driver = shard();
  for (const address of [ANNA, BEN]) driver.ask(address, "count 5");
  sleep(driver);
  interrupt(driver);
  driver.settle();
  pass(driver, MINUTE_MS - 1);
  expect(driver.ask(ANNA, "count 0")?.text).toBe("5");
  pass(driver, 1);
  expect([infoOf(driver, BEN), shareOf(driver).actors]).toEqual([undefined, 1]);
});

test.for<[string, GrowthRefusals, number]>([
  ["", { newActor: SHORT, newDurableActor: SHORT }, 0],
  ["durability: ephemeral", { newDurableActor: SHORT, durableSend: SHORT }, 0],
  ["durability: ephemeral", { refusesAll: "storage" }, 1],
])(
  "a shortage stops expiry only if it holds up the actor's messages: '%s'",
  ([spec, refusals, left]) => {
    const driver = shard(spec);
    driver.ask(ANNA, "count 5");
    refusingForDays(refusals)(driver);
    expect(shareOf(driver).actors).toBe(left);
  },
);

test.for<[string, string, number, GrowthRefusals]>([
  ["full", "ephemeral", 0, { refusesAll: "memory" }],
  ["nearly full", "ephemeral", 0, { newActor: NO_MEMORY }],
  ["nearly full", "durable", 1, { newActor: NO_MEMORY }],
  ["ample", "ephemeral", 1, {}],
])("with a backlog and %s memory, the %s actors left are %i", ([, durability, left, refusals]) => {
  const driver = shard(`durability: ${durability}`);
  driver.ask(ANNA, "count 5");
  deliveredUpTo(driver, driver.nowMs, driver.nowMs);
  refusingForDays(refusals)(driver);
  expect(shareOf(driver).actors).toBe(left);
});

test("an actor neither sleeps nor expires while a send from NATS waits for it", () => {
  const driver = shard("limits: {mailboxBytesMax: 2048, messageBytesMax: 2048}");
  const storedNow = (id: string) => ({ id, storedS: Math.floor(driver.nowMs / 1000) });
  const large = `put key ${"x".repeat(1200)}`;
  driver.ask(ANNA, "count 5");
  driver.ask(BEN, `wait 1 ${3 * DAY_MS}`);
  driver.submit(BEN, large);
  driver.stream(1, ANNA, large, storedNow("first"));
  driver.settle();
  pass(driver, DAY_MS / 2);
  driver.onStep = () => expect(driver.state.actorByAddress(ANNA)).toBeDefined();
  driver.unload();
  checkpointNow(driver);
  pass(driver, DAY_MS);
  driver.stream(2, BEN, large, storedNow("second"));
  for (const ms of [0, MINUTE_MS, MINUTE_MS]) pass(driver, ms);
  expect(driver.streamSettled).toEqual([]);
  expect(driver.ask(ANNA, "count 0")?.text).toBe("5");
});

test("a send that waited before a move to an engine without NATS does not stop expiry", () => {
  const driver = shard();
  driver.ask(ANNA, "count 5");
  refuse(driver, { newActor: SHORT });
  driver.stream(1, BEN, "count 1", { id: "id", storedS: Math.floor(driver.nowMs / 1000) });
  driver.settle();
  driver.restart();
  expect(driver.state.stream.waiting.size).toBe(1);
  for (const ms of [0, 2 * DAY_MS]) pass(driver, ms);
  expect(shareOf(driver).actors).toBe(0);
});

test("a wall clock that is set forward removes no actor", () => {
  const driver = shard();
  driver.ask(ANNA, "count 5");
  driver.clockAheadMs = 400 * DAY_MS;
  pass(driver, 2 * MINUTE_MS);
  expect(shareOf(driver).actors).toBe(1);
});

test("during a rollout, actors expire only if both versions say so", () => {
  const driver = sleepyShard();
  driver.ask(ANNA, "count 5");
  sleep(driver);
  const [revision] = driver.announce([expiring()]);
  const deploy = { kind: "deploy", agent: AGENT, resetMemory: false } as const;
  driver.control({
    ...deploy,
    revision: 1,
    generation: 2,
    canary: { revision: revision!, percent: 99 },
  });
  for (const ms of [0, DAY_MS, DAY_MS]) pass(driver, ms);
  expect(shareOf(driver).actors).toBe(1);
  driver.control({ ...deploy, revision: revision!, generation: 3 });
  for (const ms of [0, MINUTE_MS]) pass(driver, ms);
  expect(shareOf(driver).actors).toBe(0);
  expectSameAsLog(driver);
});

test("expiry reads no data of sleepers, and frees their blobs and their quota", () => {
  const driver = shard("quota: {actorsMax: 1000}", 2 ** 30);
  const large = "x".repeat(5000);
  sendAll(
    driver,
    numbers(1000).map((i) => at(i)),
    `put key ${large}`,
  );
  driver.checkpoint();
  driver.restart();
  expect(driver.ask(ANNA, "count 1")).toMatchObject({ code: "ACTOR_QUOTA_EXCEEDED" });
  damage(
    driver,
    (blob) => blob.includes(large),
    (blob) => Buffer.alloc(blob.length),
  );
  driver.onStep = () => expect(driver.state.actors.size).toBe(0);
  pass(driver, DAY_MS);
  driver.onStep = () => undefined;
  driver.restart();
  for (let i = 0; i < 3; i++) checkpointNow(driver);
  expect([shareOf(driver).actors, driver.damage]).toEqual([0, []]);
  expect(driver.blobs.values().reduce((bytes, { length }) => bytes + length, 0)).toBeLessThan(
    50_000,
  );
  expectSameAsLog(driver);
});

test("an expired sleeper makes space in the quota at once", () => {
  const driver = shard("quota: {actorsMax: 1}");
  driver.ask(BEN, "count 1");
  sleep(driver);
  expect(driver.ask(ANNA, "count 1")).toMatchObject({ code: "ACTOR_QUOTA_EXCEEDED" });
  pass(driver, DAY_MS);
  expect(driver.ask(ANNA, "count 1")?.text).toBe("1");
});

test("a message that meets the expiry at any step is handled once, by the old or by a new actor", () => {
  const replies = numbers(20).map((steps) => {
    const driver = shard();
    driver.ask(ANNA, "count 5");
    driver.ask(ANNA, `put key ${"x".repeat(5000)}`);
    sleep(driver);
    driver.restart();
    driver.nowMs += DAY_MS;
    driver.handle({ kind: "request-checkpoint", partition: 0 });
    for (let i = 0; i < steps; i++) driver.step();
    const reply = driver.ask(ANNA, "count 1")?.text;
    driver.restart();
    expect(driver.ask(ANNA, "count 0")?.text).toBe(reply);
    expect(driver.ask(ANNA, "list key")?.text).toBe(reply === "6" ? "key" : "");
    expectSameAsLog(driver);
    return reply;
  });
  expect(new Set(replies)).toEqual(new Set(["6", "1"]));
});

test("a sleeper that a message is waking does not expire", () => {
  const driver = shard();
  driver.ask(ANNA, `put key ${"x".repeat(5000)}`);
  sleep(driver);
  // Caches the index, so that only the key-value state has to be read.
  infoOf(driver, ANNA);
  driver.delayed = [];
  const ask = driver.submit(ANNA, "list key", { wantsReply: true });
  driver.settle();
  pass(driver, DAY_MS);
  driver.release();
  expect(driver.resultOf(ask)?.text).toBe("key");
});

test("sleepers expire once their damaged index is back", () => {
  const driver = shard();
  driver.ask(ANNA, "count 5");
  sleep(driver);
  driver.restart();
  const repair = damage(driver);
  pass(driver, DAY_MS);
  expect([shareOf(driver).actors, driver.damage.length]).toEqual([1, 1]);
  repair();
  pass(driver, MINUTE_MS);
  expect(shareOf(driver).actors).toBe(0);
});

test("an ephemeral actor expires", () => {
  const driver = shard("durability: ephemeral");
  driver.ask(ANNA, "count 5");
  pass(driver, DAY_MS);
  expect(driver.ask(ANNA, "count 1")?.text).toBe("1");
  driver.restart();
});
