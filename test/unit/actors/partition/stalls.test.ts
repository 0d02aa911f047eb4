/** Which receivers count as stuck, on a real shard. */
import { expect, test } from "vitest";
import { ownGrant } from "../../../../src/actors/partition/state/meter.ts";
import { fixture } from "../../../agents/modules.ts";
import { ShardDriver } from "../../../support/shard-driver.ts";

const [A, B] = ["default/shop/a", "default/shop/b"];
const limits = { stoppedMs: 30_000, hungMs: 600_000 };
const FOR_A_DAY = "wait 1 86400000";

function shop(spec = "limits: {mailboxMessagesMax: 1}") {
  const driver = new ShardDriver([{ name: "shop", wasm: fixture("probe"), spec }]);
  const stall = (address: string) => driver.query({ kind: "stall", partition: 0, address, limits });
  const tell = (address: string, ...texts: string[]) => {
    for (const text of texts) {
      driver.submit(address, text);
      driver.settle();
    }
  };
  /** Checks every five seconds, and returns the last result. */
  const after = (seconds: number, address = A, meanwhile = () => {}) => {
    let found = stall(address);
    for (let s = 0; s < seconds; s += 5) {
      driver.nowMs += 5000;
      driver.tick();
      driver.settle();
      meanwhile();
      found = stall(address);
    }
    return found;
  };
  return { driver, tell, after };
}

test("an actor whose full mailbox does not move hangs after ten minutes, whatever its siblings do", () => {
  const { tell, after } = shop();
  tell(A, FOR_A_DAY, "count 1");
  const work = () => tell(B, "count 1");
  expect([after(25, A, work), after(570, A, work), after(5, A, work)]).toEqual([
    undefined,
    "busy",
    "hung",
  ]);
});

test("an actor with long turns never hangs, although other senders keep its mailbox full", () => {
  const { tell, after } = shop();
  const refill = () => tell(A, "wait 1 400000");
  tell(A, "wait 1 400000", "wait 1 400000");
  for (let round = 0; round < 30; round++) expect(after(100, A, refill)).not.toBe("hung");
});

test("a receiver without a full mailbox of its own hangs only if no actor of its agent works", () => {
  const { tell, after } = shop("limits: {mailboxMessagesMax: 10}");
  tell(A, FOR_A_DAY, "count 1");
  const newcomer = "default/shop/new";
  expect(after(1200, newcomer, () => tell(B, "count 1"))).toBeUndefined();
  expect(after(600, newcomer)).toBe("hung");
  tell(B, "count 1");
  expect(after(0, newcomer)).toBeUndefined();
});

test("an actor whose open handler makes steps never hangs", () => {
  const { tell, after } = shop();
  const timers = [2, 3, 4].map((id) => `timer ${id} ${(id - 1) * 400_000} tick`);
  tell(A, ...timers, FOR_A_DAY, "count 1");
  expect(after(1300)).toBe("busy");
});

test("messages elsewhere that fill a quota show progress only when they shrink", () => {
  const { driver, after } = shop("quota: {storedBytesMax: 1048576}");
  let heldBytes = 2_000_000;
  const change = (bytes: number) => () => {
    heldBytes += bytes;
    const quota = { storedBytesMax: 1_048_576 };
    const grant = {
      ...ownGrant(quota),
      name: "default/shop",
      quota,
      reportedFuel: 0,
      storedBytes: heldBytes,
      heldBytes,
    };
    driver.query({ kind: "quota-grants", partition: 0, worker: 1, grants: [grant] });
  };
  expect(after(1200, A, change(-1))).toBeUndefined();
  expect(after(600, A, change(1))).toBe("hung");
  // An hour later, other messages fill the quota.
  driver.nowMs += 3_600_000;
  expect(after(590)).toBe("busy");
});

test("an idle agent does not hang", () => {
  expect(shop().after(1200)).toBeUndefined();
});

test("all actors of a suspended agent are stuck after 30 s, and none when it is resumed", () => {
  const { driver, tell, after } = shop();
  tell(A, FOR_A_DAY, "count 1");
  driver.control({ kind: "suspend", agent: "default/shop", reason: "" });
  expect([after(25), after(5), after(0, B), after(1200)]).toEqual([
    undefined,
    "stopped",
    "stopped",
    "stopped",
  ]);
  driver.control({ kind: "resume", agent: "default/shop" });
  expect([after(0), after(595)]).toEqual([undefined, "busy"]);
});

test("a quarantined actor is stuck, and its siblings are not", () => {
  const { driver, tell, after } = shop();
  tell(A, "count 1");
  driver.control({ kind: "hold", actor: A, code: "REPLAY_DIVERGED", reason: "" });
  expect([after(30), after(30, B)]).toEqual(["stopped", undefined]);
});

test("the pause after a restore does not count", () => {
  const { driver, tell, after } = shop();
  tell(A, FOR_A_DAY, "count 1");
  const restore = { restoredAtMs: 0, cutMs: 0, sendNoMin: 0, resumed: undefined };
  driver.handle({ kind: "after-restore", restore });
  expect(after(1200)).toBeUndefined();
});

test("the time of a full log or an outage does not count", () => {
  const { driver, tell, after } = shop();
  tell(A, FOR_A_DAY, "count 1");
  expect(after(590)).toBe("busy");
  driver.handle({ kind: "pause", partition: 0 });
  expect(after(30)).toBeUndefined();
  driver.handle({ kind: "resume", partition: 0 });
  expect([after(5), after(5)]).toEqual(["busy", "hung"]);
});

test("a message that can never fit the mailbox is refused for good", () => {
  const { driver } = shop("limits: {messageBytesMax: 1000, mailboxBytesMax: 1000}");
  expect(driver.ask(A, "x".repeat(1000))).toMatchObject({ code: "MESSAGE_TOO_LARGE" });
});
