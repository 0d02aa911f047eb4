/** Whom a failure hurts, on a real shard: the message that failed, and nobody else. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import type { Control } from "../../../../src/actors/partition/control.ts";
import { lettersIn, ShardDriver } from "../../../support/shard-driver.ts";

const fixture = (name: string) =>
  readFileSync(join(import.meta.dirname, "../../../agents/fixtures", name, "agent.wasm"));
const shop = { name: "shop", wasm: fixture("hostile") };
const ONE = "default/shop/one";
const OTHER = "default/shop/other";

function deadLetters(driver: ShardDriver): { code: string; attempts: number }[] {
  return lettersIn(driver).map(({ code, attempts }) => ({ code, attempts }));
}

describe("a message that fails", () => {
  test("stops neither other messages of its actor nor other actors, however many there are", () => {
    const driver = new ShardDriver([shop]);
    for (let i = 0; i < 100; i++) driver.submit(ONE, "trap");
    // No time passes: nobody waits for another attempt.
    expect(driver.ask(ONE, "handled")?.text).toBe("1");
    expect(driver.ask(OTHER, "handled")?.text).toBe("1");
    expect(driver.query({ kind: "agents", partition: 0 })).toMatchObject([
      { suspended: undefined },
    ]);
  });

  test("is not tried again when it can only fail in the same way", () => {
    const driver = new ShardDriver([shop]);
    driver.submit(ONE, "fail no stock");
    driver.settle();
    expect(deadLetters(driver)).toEqual([{ code: "AGENT_FAILED", attempts: 1 }]);
  });

  test.for([
    [7, "OVERLOADED"],
    [8, "TURN_LIMIT_EXCEEDED"],
  ] as const)("is tried again when that may help, at cluster version %i", ([version, code]) => {
    const driver = new ShardDriver([shop]);
    driver.control({ kind: "cluster-version", version });
    driver.submit(ONE, "timers");
    for (let attempt = 1; attempt < 3; attempt++) {
      driver.settle();
      expect(deadLetters(driver)).toEqual([]);
      driver.nowMs += 10_000;
      driver.tick();
    }
    expect(deadLetters(driver)).toEqual([{ code, attempts: 3 }]);
    driver.restart();
    expect(deadLetters(driver)).toEqual([{ code, attempts: 3 }]);
  });

  test("gives its asker the new answer when it is retried and the same id asks again", () => {
    const driver = new ShardDriver([shop]);
    const mended = { ...shop, wasm: fixture("echo") };
    expect(driver.ask(ONE, "trap", "mine")).toMatchObject({ code: "AGENT_TRAPPED" });
    const revision = driver.announce([mended])[0]!;
    driver.control({ kind: "deploy", agent: "default/shop", revision, resetMemory: true });
    const [letter] = lettersIn(driver);
    driver.control({ kind: "dead-letter-retry", seq: Number(letter!.id.split("-")[1]) });
    driver.settle();
    expect(driver.ask(ONE, "trap", "mine")).toMatchObject({ kind: "reply", text: "trap" });
  });

  test("is in the agent's log with its id, the attempt and the reason", () => {
    const driver = new ShardDriver([shop]);
    driver.ask(ONE, "fail no stock", "order-17");
    expect(driver.logged).toEqual(["failed at message order-17, attempt 1, abandoned: no stock"]);
  });
});

describe("who asks an actor that handles nothing", () => {
  const asker = { name: "asker", wasm: fixture("asker") };
  const suspend: Control = { kind: "suspend", agent: "default/shop", reason: "it is mended" };
  const hold: Control = { kind: "hold", actor: ONE, code: "REPLAY_DIVERGED", reason: "it differs" };

  test.each([
    [suspend, "AGENT_SUSPENDED", "default/shop is suspended: it is mended"],
    [hold, "ACTOR_QUARANTINED", `${ONE} is quarantined: REPLAY_DIVERGED: it differs`],
  ])("learns it at once: %o", (control, code, reason) => {
    const driver = new ShardDriver([shop]);
    driver.ask(ONE, "handled");
    driver.control(control);
    driver.settle();
    expect(driver.ask(ONE, "handled")).toMatchObject({ kind: "refused", code, reason });
  });

  test("learns it also when the question came before", () => {
    const driver = new ShardDriver([shop]);
    // So that the open handler has something to wait for.
    driver.submit(ONE, "timers");
    driver.settle();
    const open = driver.submit(ONE, "open", { id: "first", wantsReply: true });
    const waiting = driver.submit(ONE, "handled", { id: "second", wantsReply: true });
    driver.settle();
    driver.control(hold);
    driver.settle();
    for (const requestId of [open, waiting]) {
      expect(driver.told.find((one) => one.requestId === requestId)).toMatchObject({
        kind: "failure",
        code: "ACTOR_QUARANTINED",
      });
    }
  });

  test("gets the reply later, asking again with the same id", () => {
    const driver = new ShardDriver([shop]);
    driver.submit(ONE, "timers");
    driver.settle();
    driver.submit(ONE, "handled", { id: "mine", wantsReply: true });
    driver.settle();
    driver.control(suspend);
    driver.settle();
    expect(driver.ask(ONE, "handled", "mine")).toMatchObject({ code: "AGENT_SUSPENDED" });
    driver.control({ kind: "resume", agent: "default/shop" });
    driver.nowMs += 10_000;
    driver.tick();
    driver.nowMs += 10_000;
    driver.tick();
    expect(driver.ask(ONE, "handled", "mine")).toMatchObject({ kind: "reply", duplicate: true });
  });

  test("learns it when it is an agent", () => {
    const driver = new ShardDriver([shop, asker]);
    driver.control(suspend);
    driver.settle();
    expect(driver.ask("default/asker/one", `${ONE} 1000 handled`)).toMatchObject({
      text: "AGENT_SUSPENDED: default/shop is suspended: it is mended",
    });
  });

  test("is not told so for a message that nobody waits for: it is kept", () => {
    const driver = new ShardDriver([shop]);
    driver.control(suspend);
    driver.submit(ONE, "trap");
    driver.submit(ONE, "trap");
    driver.settle();
    expect(driver.told.map(({ kind }) => kind)).toEqual(["accepted", "accepted"]);
    driver.control({ kind: "resume", agent: "default/shop" });
    driver.settle();
    expect(deadLetters(driver)).toHaveLength(2);
  });
});

describe("an actor that sends faster than its receiver handles", () => {
  const limits = "limits: {mailboxMessagesMax: 3}";
  const slow = { ...shop, name: "slow", spec: limits };

  test("loses no message", () => {
    const driver = new ShardDriver([shop, slow]);
    for (const sender of [ONE, OTHER]) driver.submit(sender, "fill default/slow/x");
    driver.settle();
    expect(deadLetters(driver)).toEqual([]);
    expect(driver.ask("default/slow/x", "handled")?.text).toBe("201");
  });

  test("waits until the receiver has space, and not for ever", () => {
    const driver = new ShardDriver([shop, slow]);
    // It fails for its quota of timers, and keeps its messages waiting until the next attempt.
    driver.submit("default/slow/x", "timers");
    driver.submit(ONE, "fill default/slow/x");
    driver.settle();
    const asked = driver.submit(ONE, "handled", { wantsReply: true });
    const answer = () => driver.told.find(({ requestId }) => requestId === asked)?.text;
    driver.nowMs += 50;
    driver.tick();
    expect(answer()).toBeUndefined();
    driver.nowMs += 1000;
    driver.tick();
    expect(answer()).toBe("2");
  });

  test("goes on when both wait for each other", () => {
    const driver = new ShardDriver([slow]);
    const [a, b] = ["default/slow/a", "default/slow/b"];
    // Each message is answered by another one.
    driver.submit(a, `fill ${b}`);
    driver.submit(b, `fill ${a}`);
    driver.settle();
    expect([driver.ask(a, "handled")?.text, driver.ask(b, "handled")?.text]).toEqual([
      "202",
      "202",
    ]);
    expect(deadLetters(driver)).toEqual([]);
  });
});

describe("the log of an agent", () => {
  const mail = { name: "mail", wasm: fixture("probe") };

  test("names ten evicted dead letters a second", () => {
    const driver = new ShardDriver([mail], 1, { deadLettersMax: 1 });
    for (let i = 0; i < 15; i++) driver.ask("default/mail/a", "fail now", `m${i}`);
    driver.nowMs += 1000;
    driver.ask("default/mail/a", "fail now");
    const named = (i: number) => `the message m${i} (AGENT_FAILED)`;
    const texts = [...Array.from({ length: 10 }, (_, i) => named(i)), "more than 10", named(14)];
    expect(driver.logged.filter((line) => line.includes("evicted"))).toEqual(
      texts.map((text) => expect.stringContaining(text) as string),
    );
  });

  test.for(["reset", "deploy"] as const)("says that a %s has dropped timers", (kind) => {
    const driver = new ShardDriver([{ ...mail, guestKind: "quickjs" }]);
    driver.control({ kind: "cluster-version", version: 8 });
    driver.ask("default/mail/a", "timer 1 3600000 payload");
    const revision = driver.announce([{ ...mail, wasm: fixture("echo") }])[0]!;
    driver.control(
      kind === "reset"
        ? { kind, actor: "default/mail/a" }
        : { kind, agent: "default/mail", revision, resetMemory: true },
    );
    expect(driver.logged.join()).toMatch(/reset the actor.*timers: 1/);
  });
});
