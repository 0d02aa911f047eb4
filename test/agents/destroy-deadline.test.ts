/** Work that never finishes keeps a destroyed actor from new messages only for a limited time. */
import { expect, test } from "vitest";
import { lettersIn } from "../support/shard-driver.ts";
import {
  expectSameAsLog,
  infoOf,
  pass,
  sleepyShard,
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

test("the time begins again after a restart, and does not end during a suspension", () => {
  const { driver } = started("reentrant: true", "race", "destroy");
  pass(driver, 4 * MINUTE_MS);
  driver.restart();
  driver.control({ kind: "suspend", agent: AGENT, reason: "" });
  pass(driver, 5 * MINUTE_MS);
  driver.control({ kind: "resume", agent: AGENT });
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

test("calls that no handler awaits are cancelled after five minutes", () => {
  const spec = "egress: [{host: example.com}]";
  const { driver, results } = started(spec, "poll", "destroy");
  pass(driver, 4 * MINUTE_MS);
  expect(results()).toEqual(["poll 1", "destroy 2", undefined]);
  pass(driver, MINUTE_MS);
  expect(results()).toEqual(["poll 1", "destroy 2", "next 1"]);
  expect(driver.logged.join()).toContain("cancelled the HTTP calls that no handler awaited (1)");
  expectSameAsLog(driver);
});
