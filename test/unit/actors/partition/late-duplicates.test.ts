/** Duplicates that the send stream has stored in time, and that reach a busy actor after the window of their id. */
import { expect, test } from "vitest";
import { ExpiredIds } from "../../../../src/actors/partition/intake/expired-ids.ts";
import { fixture } from "../../../agents/modules.ts";
import { ShardDriver } from "../../../support/shard-driver.ts";

const ACTOR = "default/shop/a";

/** The actor has counted the message "pay". It is busy for five minutes, and a message waits in the stream. */
function behind() {
  const spec = "limits: {mailboxMessagesMax: 1}";
  const driver = new ShardDriver([{ name: "shop", wasm: fixture("probe"), spec }]);
  const startS = driver.nowMs / 1000;
  const offer = (n: number, text: string, id = `id-${n}`, storedS = startS) => {
    driver.stream(n, ACTOR, text, { id, storedS });
    driver.settle();
  };
  const pass = (seconds: number) => {
    for (let s = 0; s < seconds; s += 10) {
      driver.nowMs += 10_000;
      driver.tick();
      // Only a new id makes the old ones expire.
      driver.ask("default/shop/b", "now", `other-${driver.nowMs}`);
    }
  };
  offer(1, "count 1", "pay");
  offer(2, "wait 1 300000");
  offer(3, "now");
  offer(4, "now");
  const sum = () => {
    pass(400);
    return driver.ask(ACTOR, "count 0")?.text;
  };
  return { driver, offer, pass, sum };
}

test("a duplicate that waits behind a full mailbox takes no effect, also after a restart", () => {
  const { driver, offer, pass, sum } = behind();
  offer(5, "count 1", "pay");
  pass(200);
  driver.restart();
  offer(4, "now");
  offer(5, "count 1", "pay");
  expect(sum()).toBe("1");
});

test("a duplicate of a waiting message is settled at once, and a message with other content is not", () => {
  const { driver, offer, sum } = behind();
  offer(5, "count 10", "ship");
  offer(6, "count 10", "ship");
  offer(7, "count 100", "ship");
  expect(driver.streamSettled.filter((n) => n > 3)).toEqual([6]);
  expect(sum()).toBe("11");
});

test.for(["restart", "rewind"])(
  "a waiting message that is read again after a %s is no duplicate of itself",
  (how) => {
    const { driver, offer, sum } = behind();
    for (const n of [5, 6]) offer(n, "count 10", "ship");
    if (how === "restart") driver.restart();
    else driver.control({ kind: "stream-begin", incarnation: 0, last: 6 });
    offer(4, "now");
    for (const n of [5, 6]) offer(n, "count 10", "ship");
    expect(sum()).toBe("11");
  },
);

test("an id that has waited can be used again after its window", () => {
  const { driver, offer, pass, sum } = behind();
  offer(5, "count 10", "ship");
  expect(sum()).toBe("11");
  pass(120);
  const nowS = driver.nowMs / 1000;
  for (const [i, text] of ["wait 1 300000", "now", "now"].entries())
    offer(6 + i, text, undefined, nowS);
  offer(9, "count 10", "ship", nowS);
  expect(sum()).toBe("21");
});

test("a duplicate that is read after the window takes no effect", () => {
  const { offer, pass, sum } = behind();
  pass(200);
  offer(5, "count 1", "pay");
  expect(sum()).toBe("1");
});

test("a message that was stored after the window is new", () => {
  const { driver, offer, pass, sum } = behind();
  pass(200);
  offer(5, "count 1", "pay", driver.nowMs / 1000);
  expect(sum()).toBe("2");
});

test("a message that was stored after the window is new, although no other id has come", () => {
  const { driver, offer, sum } = behind();
  driver.nowMs += 200_000;
  offer(5, "count 1", "pay", driver.nowMs / 1000 - 10);
  expect(sum()).toBe("2");
});

test("a duplicate takes no effect if the messages before it are only read late", () => {
  const driver = new ShardDriver([{ name: "shop", wasm: fixture("probe") }]);
  const storedS = driver.nowMs / 1000;
  for (let n = 1; n <= 20; n++) {
    driver.stream(n, ACTOR, "count 1", { id: `id-${n % 19}`, storedS });
    driver.settle();
    driver.nowMs += 10_000;
  }
  expect(driver.ask(ACTOR, "count 0")?.text).toBe("19");
});

test.for([2, 3600])(
  "a duplicate takes no effect if it is read %i s late, while nothing waits",
  (lateS) => {
    const driver = new ShardDriver([{ name: "shop", wasm: fixture("probe") }]);
    const startS = driver.nowMs / 1000;
    driver.stream(1, ACTOR, "count 1", { id: "pay", storedS: startS });
    driver.settle();
    driver.nowMs += (119 + lateS) * 1000;
    driver.stream(2, ACTOR, "now", { id: "other", storedS: startS + 119 });
    driver.settle();
    driver.stream(3, ACTOR, "count 1", { id: "pay", storedS: startS + 119 });
    expect(driver.ask(ACTOR, "count 0")?.text).toBe("1");
  },
);

test("a late duplicate does not create a deleted actor again", () => {
  const driver = new ShardDriver([{ name: "shop", wasm: fixture("probe") }]);
  driver.control({ kind: "cluster-version", version: 8 });
  const storedS = driver.nowMs / 1000;
  driver.stream(1, ACTOR, "count 1", { id: "pay", storedS });
  driver.settle();
  driver.nowMs += 10_000;
  driver.control({ kind: "delete", actor: ACTOR });
  driver.settle();
  driver.nowMs += 200_000;
  driver.ask("default/shop/b", "now", "other");
  driver.stream(2, ACTOR, "count 1", { id: "pay", storedS: storedS + 60 });
  driver.settle();
  expect(driver.query({ kind: "actor", partition: 0, address: ACTOR })).toBeUndefined();
});

test("forgets an expired id when the stream is settled beyond its window", () => {
  const ids = new ExpiredIds();
  ids.add({ key: "pay", digest: 1, wantsReply: false }, 10.5);
  const after = (storedS: number) => (ids.settledUpTo(storedS), ids.get("pay", 1)?.key);
  expect([after(10), after(11)]).toEqual(["pay", undefined]);
});

test("keeps at least the newest 100,000 expired ids, and at most twice as many", () => {
  const ids = new ExpiredIds();
  for (let n = 0; n <= 200_000; n++) ids.add({ key: `${n}`, digest: 1, wantsReply: false }, 1);
  expect(["99999", "100000", "200000"].map((key) => ids.get(key, 1)?.key)).toEqual([
    undefined,
    "100000",
    "200000",
  ]);
});
