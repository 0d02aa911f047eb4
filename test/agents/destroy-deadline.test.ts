/** Work that never finishes keeps a destroyed actor from new messages only for a limited time. */
import { expect, test } from "vitest";
import { lettersIn } from "../support/shard-driver.ts";
import {
  expectSameAsLog,
  infoOf,
  pass,
  sleepyShard,
  valueOf,
} from "../unit/actors/partition/sleep/support.ts";
import { deployFiles } from "./probes.ts";

const MINUTE_MS = 60_000;
const [AGENT, ACTOR] = ["default/job", "default/job/a"];
const SOURCE = `
let handled = 0;
export async function onMessage({ text }, ctx) {
  handled++;
  if (text === "destroy") ctx.destroy();
  if (text === "approval") await new Promise(() => undefined);
  if (text === "race") await Promise.race([new Promise(() => undefined), ctx.sleep(86_400_000)]);
  if (text === "flush") await new Promise((flushed) => setInterval(flushed, 1000));
  if (text === "poll") void (async () => { for (;;) await fetch("https://example.com/"); })();
  if (text === "event") return ctx.event("answer", { timeoutMs: 86_400_000 }).path;
  if (text === "leave") {
    ctx.state.put("caxton.socket.one", JSON.stringify({ holder: "node.1", closing: true }));
    setTimeout(() => ctx.send("default/job/peer", "forfeit"), 1000);
    ctx.destroy();
  }
  if (text === "linger") await (ctx.destroy(), ctx.sleep(${60 * MINUTE_MS}));
  return text + " " + handled;
}`;
const wasm = await deployFiles(new Map([["index.ts", SOURCE]]));

/** Sends the orders and then "next". `results` returns each one's reply or error code, if it has one. */
function started(spec: string, ...orders: string[]) {
  const driver = sleepyShard([{ name: "job", wasm, guestKind: "quickjs", spec }]);
  const ids = [...orders, "next"].map((order) => driver.submit(ACTOR, order, { wantsReply: true }));
  driver.settle();
  const results = () => ids.map((id) => driver.resultOf(id)).map((it) => it?.code ?? it?.text);
  return { driver, results };
}

test("a handler that an interval settles finishes", () => {
  const { driver, results } = started("reentrant: true", "flush", "destroy");
  pass(driver, 1000);
  expect(results()).toEqual(["flush 2", "destroy 2", "next 1"]);
});

test("a handler that only a message could settle fails at once", () => {
  const { driver, results } = started("reentrant: true", "approval", "destroy");
  expect(results()).toEqual(["HANDLER_NEVER_SETTLES", "destroy 2", "next 1"]);
  expect(JSON.stringify(lettersIn(driver))).toContain("after destroy");
});

test("a handler of a reentrant agent becomes a dead letter after five minutes", () => {
  const { driver, results } = started("reentrant: true", "race", "destroy");
  pass(driver, 4 * MINUTE_MS);
  expect(results()).toEqual([undefined, "destroy 2", undefined]);
  expect(infoOf(driver, ACTOR)!.reason).toContain("has called destroy");
  pass(driver, MINUTE_MS);
  expect(results()).toEqual(["AGENT_FAILED", "destroy 2", "next 1"]);
  expect(JSON.stringify(lettersIn(driver))).toContain("five minutes after its actor had called");
  expectSameAsLog(driver);
});

test.for(["restart", "suspension"])("the time begins again after a %s", (kind) => {
  const { driver } = started("reentrant: true", "race", "destroy");
  pass(driver, 4 * MINUTE_MS);
  if (kind === "restart") driver.restart();
  else {
    driver.control({ kind: "suspend", agent: AGENT, reason: "" });
    pass(driver, 5 * MINUTE_MS);
    driver.control({ kind: "resume", agent: AGENT });
  }
  driver.settle();
  pass(driver, 4 * MINUTE_MS);
  expect(lettersIn(driver)).toEqual([]);
  pass(driver, MINUTE_MS);
  expect(lettersIn(driver)).toHaveLength(1);
  expect(driver.ask(ACTOR, "count")?.text).toBe("count 2");
});

test("a handler of an agent that is not reentrant has no limit", () => {
  const { driver, results } = started("", "linger");
  for (const ms of [10 * MINUTE_MS, 50 * MINUTE_MS]) pass(driver, ms);
  expect(results()).toEqual(["linger 1", "next 1"]);
});

test("a new actor gets the whole time for its own destroy", () => {
  const { driver } = started("reentrant: true", "race", "destroy", "race", "destroy");
  for (const minutes of [5, 4]) pass(driver, minutes * MINUTE_MS);
  expect(lettersIn(driver)).toHaveLength(1);
  pass(driver, MINUTE_MS);
  expect(lettersIn(driver)).toHaveLength(2);
});

test("an event that is still unhandled at the deadline becomes a dead letter", () => {
  const { driver, results } = started("egress: [{host: example.com}]", "event", "poll", "destroy");
  driver.nowMs += 5 * MINUTE_MS;
  driver.post(results()[0]!, "yes");
  driver.tick();
  expect(results()[3]).toBe("next 1");
  expect(lettersIn(driver)).toMatchObject([{ code: "EVENT_NOT_HANDLED" }]);
  expectSameAsLog(driver);
});

test("a closing socket has no deadline, lets no timer fire, and is passed on in every recovery", () => {
  const driver = sleepyShard([{ name: "job", wasm, guestKind: "quickjs" }]);
  driver.ask(ACTOR, "leave");
  for (const minutes of [5, 5]) pass(driver, minutes * MINUTE_MS);
  expect([infoOf(driver, ACTOR)?.stateKeys, infoOf(driver, `${AGENT}/peer`)]).toEqual([
    1,
    undefined,
  ]);
  expect(driver.ask(ACTOR, "next")?.text).toBe("next 1");
  expect(valueOf(driver, ACTOR, "caxton.socket.one")).toContain('"inherited":true');
  expectSameAsLog(driver);
  driver.restart();
  expect(driver.ask(ACTOR, "next")?.text).toBe("next 2");
});

test("calls that no handler awaits are cancelled after five minutes", () => {
  const spec = "egress: [{host: example.com}]";
  const { driver, results } = started(spec, "poll", "destroy");
  pass(driver, 4 * MINUTE_MS);
  expect(results()).toEqual(["poll 1", "destroy 2", undefined]);
  pass(driver, MINUTE_MS);
  expect(results()).toEqual(["poll 1", "destroy 2", "next 1"]);
  expect(driver.logged.join()).toContain("cancelled its HTTP calls");
  expectSameAsLog(driver);
});
