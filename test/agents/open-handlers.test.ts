/** Handlers that wait: what wakes them, what ends them, and what a failure leaves behind. docs/agents/typescript.md promises it. */
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { AgentKernel } from "../support/agent-kernel.ts";
import { until } from "../support/until.ts";

let node: AgentKernel;

const ONCE = { attemptsMax: 1, supervision: { restartsMax: 1000 } };
const REENTRANT = { ...ONCE, reentrant: true };

beforeAll(async () => {
  node = await AgentKernel.start(["egress.allowedAddresses=127.0.0.1"]);
  await node.deploy("gate", GATE, { ...REENTRANT, limits: { messageBytesMax: 262_144 } });
  await node.deploy(
    "notes",
    `const l = []; export const onMessage = (m) => m.text ? void l.push(m.text) : l.join();`,
  );
  await node.deploy(
    "shop",
    `export async function onMessage(m, ctx) {
       if (m.text === "bad") throw new Error("no such article");
       await ctx.sleep(100);
       return "42";
     }`,
    ONCE,
  );
});

afterAll(async () => {
  await node.stop();
});

const GATE = `
  let open, tail = Promise.resolve(), price;
  const order = [];
  export async function onMessage(m, ctx) {
    const [verb, by] = m.text.split(" ");
    switch (verb) {
      case "open": open(by); return "opened";
      case "wait": return Promise.race([new Promise((r) => (open = r)), ctx.sleep(3600000)]);
      case "wait-only": return new Promise((r) => (open = r));
      case "wait-reply": ctx.reply("passed " + (await new Promise((r) => (open = r)))); return;
      case "wait-fail": await new Promise((r) => (open = r)); throw new Error("after the gate");
      case "order": return order.join();
      case "wait-change":
        await new Promise((r) => (open = r));
        order.push("kept");
        if (by === "sleep") await ctx.sleep(1);
        order.push("last");
        throw new Error("after the change");
      case "wait-large": await new Promise((r) => (open = r)); return "x".repeat(1_000_000);
      case "wait-smaller":
        await new Promise((r) => (open = r));
        try { ctx.reply("x".repeat(1_000_000)); } catch (e) { ctx.reply(e.message); }
        return;
      case "lock": {
        const before = tail;
        let free;
        tail = new Promise((r) => (free = r));
        await before;
        order.push("in" + by);
        await ctx.sleep(10);
        order.push("out" + by);
        free();
        return order.join();
      }
      case "price": return "price " + (await (price ??= ctx.ask("default/shop/x", "").then((r) => r.text)));
    }
  }`;

/** Asks, and goes on when the actor's handler is open. */
async function opened(actor: string, text: string): Promise<{ readonly reply: Promise<string> }> {
  const reply = node.ask(actor, text);
  const status = async () => (await node.kernel.actors.get(`default/${actor}`)).status;
  await expect.poll(status, { timeout: 20_000 }).toBe("open");
  return { reply };
}

describe("a handler that another message wakes", () => {
  test.each([
    ["wait", "ann"],
    ["wait-only", "ann"],
    ["wait-reply", "passed ann"],
  ])("replies with that message's turn: %s", async (verb, answer) => {
    const { reply } = await opened(`gate/${verb}`, verb);
    expect(await node.ask(`gate/${verb}`, "open ann")).toBe("opened");
    expect(await reply).toBe(answer);
  });

  test("fails alone, and is a dead letter that can be handled again from its start", async () => {
    const { reply } = await opened("gate/fails", "wait-fail");
    expect(await node.ask("gate/fails", "open ann")).toBe("opened");
    expect(await reply).toBe("AGENT_FAILED");
    const [letter] = await node.deadLetters("gate");
    expect(letter).toMatchObject({ code: "AGENT_FAILED", text: "wait-fail" });
    await node.kernel.deadLetters.retry(letter!.id);
    await expect
      .poll(async () => (await node.kernel.actors.get("default/gate/fails")).status)
      .toBe("open");
  });

  test.each([
    ["at-once", "kept,last"],
    ["sleep", "kept"],
  ])("has only a turn of its own undone: %s", async (how, order) => {
    const { reply } = await opened(`gate/${how}`, `wait-change ${how}`);
    await node.ask(`gate/${how}`, "open");
    expect(await reply).toBe("AGENT_FAILED");
    expect(await node.ask(`gate/${how}`, "order")).toBe(order);
  });

  test("fails alone when its reply is too large", async () => {
    const { reply } = await opened("gate/large", "wait-large");
    expect(await node.ask("gate/large", "open ann")).toBe("opened");
    expect(await reply).toBe("AGENT_FAILED");
  });

  test("can reply with less when its reply is too large", async () => {
    const { reply } = await opened("gate/smaller", "wait-smaller");
    expect(await node.ask("gate/smaller", "open ann")).toBe("opened");
    expect(await reply).toMatch(/^a message of \d+ bytes passes \d+$/);
  });

  test("shares locks and promises with others", async () => {
    const locked = await Promise.all(
      ["lock 1", "lock 2", "lock 3"].map((t) => node.ask("gate/l", t)),
    );
    expect(locked.join(" ")).toMatch(/in(.),out\1,in(.),out\2,in(.),out\3/);
    const prices = await Promise.all([node.ask("gate/p", "price"), node.ask("gate/p", "price")]);
    expect(prices).toEqual(["price 42", "price 42"]);
  });

  test("waits for an ask that an earlier message began", async () => {
    await node.deploy(
      "prefetch",
      `let price;
       export async function onMessage(m, ctx) {
         if (m.text === "begin") { price = ctx.ask("default/shop/y", "").then((r) => r.text); return "begun"; }
         return price;
       }`,
      ONCE,
    );
    expect(await node.ask("prefetch/a", "begin")).toBe("begun");
    expect(await node.ask("prefetch/a", "use")).toBe("42");
  });
});

describe("a handler of a reentrant agent that awaits work of a finished one", () => {
  const WORK = `
    let work;
    const spin = () => { for (;;); };
    const timer = () => new Promise((resolve) => setTimeout(() => { spin(); resolve(); }, 100));
    export async function onMessage(m, ctx) {
      if (m.text === "begin-ask") { work = ctx.ask("default/shop/z", "").then(spin); return "begun"; }
      if (m.text === "begin-sleep") { work = ctx.sleep(100).then(spin); return "begun"; }
      if (m.text === "begin-timer") { work = timer(); return "begun"; }
      return work;
    }`;

  beforeAll(async () => {
    await node.deploy("work", WORK, { ...REENTRANT, limits: { fuelPerMessage: 10_000_000 } });
  });

  test.each([
    ["ask", "AGENT_FAILED"],
    ["sleep", "HANDLER_NEVER_SETTLES"],
    ["timer", "HANDLER_NEVER_SETTLES"],
  ])("fails when the turn that continues it runs out of fuel: %s", async (what, code) => {
    expect(await node.ask(`work/${what}`, `begin-${what}`)).toBe("begun");
    expect(await node.ask(`work/${what}`, "use")).toBe(code);
  });

  test("fails as well when it began to wait later", async () => {
    expect(await node.ask("work/late", "begin-ask")).toBe("begun");
    await expect.poll(async () => (await node.deadLetters("work")).length).toBeGreaterThan(0);
    expect(await node.ask("work/late", "use")).toBe("AGENT_FAILED");
  });
});

test("a message takes effect once if a limit fails the turn of the setTimeout that it awaits", async () => {
  const source = `let balance = 0;
    export async function onMessage(m, ctx) {
      if (m.text === "fill") return void ctx.state.put("old", "x".repeat(900));
      if (m.text === "free") return void ctx.state.delete("old");
      if (m.text === "pay") {
        await new Promise((resolve) => setTimeout(resolve, 1));
        balance += 10;
        ctx.state.put("receipt", "x".repeat(200));
      }
      return balance;
    }`;
  await node.deploy("pay", source, { ...ONCE, limits: { stateBytesMax: 1000 } });
  await node.ask("pay/a", "fill");
  expect(await node.ask("pay/a", "pay")).toBe("HANDLER_NEVER_SETTLES");
  await node.ask("pay/a", "free");
  await node.restart();
  const { deadLetters } = node.kernel;
  const { items } = await deadLetters.list({ namespace: "default", agent: "pay" }, { pageSize: 9 });
  const [timer, message] = ["STATE_TOO_LARGE", "HANDLER_NEVER_SETTLES"].map((code) =>
    items.find((letter) => letter.code === code),
  );
  expect(message!.reason).toContain("failed with STATE_TOO_LARGE");
  await expect(deadLetters.retry(timer!.id)).rejects.toMatchObject({
    code: "DEAD_LETTER_OUTDATED",
  });
  await deadLetters.retry(message!.id);
  expect(await node.ask("pay/a", "get")).toBe("10");
});

test("a timer that only another timer awaits can still be retried", async () => {
  const source = `export function onMessage(m, ctx) {
      if (m.text === "fill") ctx.state.put("old", "x".repeat(900));
      if (m.text === "free") ctx.state.delete("old");
      if (m.text === "go")
        setTimeout(async () => {
          await new Promise((resolve) => setTimeout(resolve, 1));
          ctx.state.put("receipt", "x".repeat(200));
        });
      return ctx.state.list().join();
    }`;
  await node.deploy("nested", source, { ...ONCE, limits: { stateBytesMax: 1000 } });
  for (const text of ["fill", "go"]) await node.ask("nested/a", text);
  await until(async () => (await node.deadLetters("nested")).length === 2);
  await node.ask("nested/a", "free");
  const inner = (await node.deadLetters("nested")).find(({ code }) => code === "STATE_TOO_LARGE");
  await node.kernel.deadLetters.retry(inner!.id);
  expect(await node.ask("nested/a")).toBe("receipt");
});

test("a call whose response a worker can't handle has an unknown outcome", async () => {
  const server = createServer((_, response) => response.end("ok")).listen(0, "127.0.0.1");
  onTestFinished(() => void server.close());
  await once(server, "listening");
  const origin = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const source = `let seen = "";
    export function onMessage(m, ctx) {
      if (m.text === "go")
        fetch("${origin}", { method: "POST" }).then(() => ctx.state.put("receipt", "x".repeat(2000)), (error) => (seen = error.code));
      return seen;
    }`;
  await node.deploy("worker", source, {
    ...ONCE,
    egress: [{ host: origin }],
    limits: { stateBytesMax: 1000 },
  });
  await node.ask("worker/a", "go");
  await until(async () => (await node.ask("worker/a")) !== "");
  expect(await node.ask("worker/a")).toBe("OUTCOME_UNKNOWN");
});

describe("a handler that fails", () => {
  const SAGA = `export async function onMessage(m, ctx) {
    if (m.text === "ping") return "pong";
    if (m.text === "all") {
      return Promise.all([ctx.ask("default/shop/x", "bad"), ctx.ask("default/shop/y", "")]);
    }
    void ctx.sleep(200).catch(() => {}).then(() => ctx.send("default/notes/saga", "charged"));
    void ctx.sleep(3600000).catch(() => {});
    await ctx.sleep(10);
    throw new Error("cancelled");
  }`;

  test("takes its branches along", async () => {
    await node.deploy("saga", SAGA, ONCE);
    expect(await node.ask("saga/a", "all")).toBe("AGENT_FAILED");
    expect(await node.ask("saga/a", "ping")).toBe("pong");
    expect(await node.ask("saga/a", "go")).toBe("AGENT_FAILED");
    expect(await node.ask("saga/a", "ping")).toBe("pong");
    const actor = await node.kernel.actors.get("default/saga/a");
    expect(actor).toMatchObject({ status: "idle", timers: 0, mailboxMessages: 0 });
    await node.restart();
    expect(await node.ask("saga/a", "ping")).toBe("pong");
    expect(await node.ask("notes/saga")).toBe("");
    expect((await node.deadLetters("saga")).map(({ text }) => text)).toEqual(["all", "go"]);
  });
});

describe("an ask that fails before it is awaited", () => {
  test("is caught where it is awaited, and losers of races hurt nobody", async () => {
    await node.deploy(
      "join",
      `export async function onMessage(m, ctx) {
         const risky = ctx.ask("default/shop/x", "bad");
         const slow = await ctx.ask("default/shop/y", "");
         const race = await Promise.race([ctx.ask("default/shop/x", "bad").catch(() => "late"), "now"]);
         try { return (await risky).text; } catch (e) { return [slow.text, race, e.code].join(); }
       }`,
      ONCE,
    );
    expect(await node.ask("join/a")).toBe("42,now,AGENT_FAILED");
  });
});

test("an interval survives callbacks that fail, and holds its actor while one waits", async () => {
  await node.deploy(
    "beat",
    `let n = 0;
     export async function onMessage(m, ctx) {
       if (m.text === "look") return ctx.state.getText("ticks") ?? "none";
       setInterval(async () => {
         const tick = Number(ctx.state.getText("ticks") ?? 0) + 1;
         if (ctx.now() % 2 === 0) throw new Error("tick");
         await ctx.ask("default/shop/x", "");
         ctx.state.put("ticks", String(tick));
       }, 5);
       return "set";
     }`,
  );
  expect(await node.ask("beat/a", "set")).toBe("set");
  await expect
    .poll(async () => Number(await node.ask("beat/a", "look")), { timeout: 20_000 })
    .toBeGreaterThan(2);
  expect(await node.deadLetters("beat")).toEqual([]);
});

test("a sleep without an end is no failure", async () => {
  const source = `export async function onMessage(m, ctx) { ctx.reply("asleep"); await ctx.sleep(Infinity); }`;
  await node.deploy("sleeper", source, ONCE);
  expect(await node.ask("sleeper/a")).toBe("asleep");
  expect(await node.deadLetters("sleeper")).toEqual([]);
});
