/** While its node is short of storage or memory, a partition refuses clients' growth at the intake, and does all accepted work. */
import { expect, test } from "vitest";
import type { GrowthRefusals } from "../../../../src/actors/partition/state/growth-refusals.ts";
import { CLUSTER_VERSION } from "../../../../src/base/cluster-version.ts";
import { fixture } from "../../../agents/modules.ts";
import { lettersIn, ShardDriver } from "../../../support/shard-driver.ts";

const ONE = "default/probe/one";
const CACHED = "default/cache/one";
const OF_STORAGE = { code: "STORAGE_FULL", reason: "short" } as const;
const OF_MEMORY = { code: "MEMORY_FULL", reason: "short" } as const;
const ALL = { newActor: OF_MEMORY, newDurableActor: OF_STORAGE, durableSend: OF_STORAGE };

function started(refusals: GrowthRefusals): ShardDriver {
  const wasm = fixture("probe");
  const driver = new ShardDriver([
    { name: "probe", wasm },
    { name: "cache", wasm, spec: "durability: ephemeral" },
  ]);
  driver.control({ kind: "cluster-version", version: CLUSTER_VERSION });
  for (const receiver of [ONE, CACHED]) driver.ask(receiver, "put small abc");
  driver.handle({ kind: "growth-refusals", refusals });
  return driver;
}

/** Returns the messages that a client can't get accepted, with the code. */
function refusedBy(driver: ShardDriver): string[] {
  const refused: string[] = [];
  for (const receiver of [ONE, CACHED, "default/probe/new", "default/cache/new"]) {
    const id = driver.submit(receiver, "put sent a");
    driver.settle();
    const send = driver.told.find(({ requestId }) => requestId === id);
    for (const [kind, told] of Object.entries({ send, ask: driver.ask(receiver, "put asked a") }))
      if (told?.code !== undefined) refused.push(`${kind} ${receiver} ${told.code}`);
  }
  return refused;
}

test("a shortage of memory refuses only new actors, also ephemeral ones", () => {
  expect(refusedBy(started({ newActor: OF_MEMORY }))).toEqual([
    "send default/probe/new MEMORY_FULL",
    "ask default/probe/new MEMORY_FULL",
    "send default/cache/new MEMORY_FULL",
    "ask default/cache/new MEMORY_FULL",
  ]);
});

test("a shortage of storage refuses new durable actors, and then sends to durable actors", () => {
  const ofNew = ["send default/probe/new STORAGE_FULL", "ask default/probe/new STORAGE_FULL"];
  expect(refusedBy(started({ newDurableActor: OF_STORAGE }))).toEqual(ofNew);
  expect(refusedBy(started({ newDurableActor: OF_STORAGE, durableSend: OF_STORAGE }))).toEqual([
    `send ${ONE} STORAGE_FULL`,
    ...ofNew,
  ]);
});

test.for(["ask", "send", "NATS"])("a sleeping actor does not count as new: %s", (way) => {
  const driver = started({ newActor: OF_MEMORY, newDurableActor: OF_STORAGE });
  driver.ask(ONE, `put large ${"x".repeat(10_000)}`);
  for (let i = 0; i < 3; i++) driver.checkpoint();
  expect(driver.query({ kind: "status", partition: 0 })).toMatchObject({ sleepingActors: 1 });
  if (way === "NATS") driver.stream(1, ONE, "put sent a");
  else driver.submit(ONE, "put sent a", { wantsReply: way === "ask" });
  driver.settle();
  expect(["small", "sent"].map((key) => driver.ask(ONE, `get ${key}`)?.text)).toEqual(["abc", "a"]);
});

test("the sends and timers of agents may still add actors and data", () => {
  const driver = started(ALL);
  expect(driver.ask(ONE, "send default/probe/other put sent a")?.text).toBe("ok");
  expect(driver.ask(ONE, "timer 1 0 fired")?.text).toBe("ok");
  driver.tick();
  driver.settle();
  expect(driver.ask("default/probe/other", "get sent")?.text).toBe("a");
  expect(driver.ask(ONE, "get timer-1")?.text).toBe("fired");
  expect(lettersIn(driver)).toEqual([]);
});

test("a send from NATS waits for the end of the shortage", () => {
  const driver = started(ALL);
  driver.stream(1, ONE, "put sent a");
  driver.settle();
  expect(driver.streamSettled).toEqual([]);
  driver.handle({ kind: "growth-refusals", refusals: {} });
  driver.ask(ONE, "self");
  expect(driver.ask(ONE, "get sent")?.text).toBe("a");
});

test("a send that waits for the end of the shortage is not abandoned, even if its receiver is stuck", () => {
  const driver = started(ALL);
  driver.control({ kind: "suspend", agent: "default/probe", reason: "" });
  driver.stream(1, ONE, "put sent a");
  const abandoned = [{ partition: 0, upTo: 1, limits: { stoppedMs: 0, hungMs: 0 } }];
  for (let checks = 0; checks < 3; checks++) {
    driver.settle();
    driver.nowMs += 1000;
    driver.handle({
      kind: "stream",
      messages: [],
      bytes: Buffer.alloc(0),
      disposed: [],
      abandoned,
    });
  }
  driver.handle({ kind: "growth-refusals", refusals: {} });
  driver.control({ kind: "resume", agent: "default/probe" });
  driver.ask(ONE, "self");
  expect(driver.ask(ONE, "get sent")?.text).toBe("a");
});
