/** Work that never finishes keeps a destroyed actor from new messages only for a limited time. */
import { expect, test } from "vitest";
import { lettersIn, type ShardDriver } from "../support/shard-driver.ts";
import {
  expectSameAsLog,
  infoOf,
  pass,
  sleepyShard,
  valueOf,
} from "../unit/actors/partition/sleep/support.ts";
import { deployFiles } from "./probes.ts";

const MINUTE_MS = 60_000;
const [AGENT, ACTOR, PEER] = ["default/job", "default/job/a", "default/job/peer"];
const SOCKET_KEY = "caxton.socket.one";
const SOCKET = '"holder":"node.1","closing":true,"data":1234567890123456789';
const SOURCE = `
let handled = 0;
const heard = [];
export function onClose(_socket, _close, ctx) {
  const tell = () => ctx.send("${PEER}", "closed");
  if (heard.includes("calling-close")) void fetch("https://example.com/");
  return heard.includes("slow-close") ? ctx.sleep(1000).then(tell) : tell();
}
export async function onMessage({ text }, ctx) {
  if (text === "heard") return heard.join();
  heard.push(text);
  handled++;
  if (text === "destroy") ctx.destroy();
  if (text === "approval") await new Promise(() => undefined);
  if (text === "race") await Promise.race([new Promise(() => undefined), ctx.sleep(86_400_000)]);
  if (text === "flush") await new Promise((flushed) => setInterval(flushed, 1000));
  if (text === "poll") void (async () => { for (;;) await fetch("https://example.com/"); })();
  if (text === "event") return ctx.event("answer", { timeoutMs: 86_400_000 }).path;
  if (text === "leave") {
    ctx.state.put("${SOCKET_KEY}", '{${SOCKET}}');
    setTimeout(() => ctx.send("${PEER}", "forfeit"), 1000);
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
  expect(JSON.stringify(lettersIn(driver))).toContain("has waited five minutes");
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
  expect(lettersIn(driver)).toMatchObject([{ code: "EVENT_NOT_HANDLED", atMs: driver.nowMs }]);
  expectSameAsLog(driver);
});

function closeSocket(driver: ShardDriver): void {
  const socket = { "http-socket": "one", "http-socket-holder": "node.1" };
  driver.submit(ACTOR, "", { headers: { ...socket, "http-socket-event": "close" } });
  driver.settle();
}

function leaving(...before: string[]): ShardDriver {
  const spec = "reentrant: true, egress: [{host: example.com}]";
  const driver = sleepyShard([{ name: "job", wasm, guestKind: "quickjs", spec }]);
  for (const order of [...before, "leave"]) driver.submit(ACTOR, order);
  driver.settle();
  for (const minutes of [5, 5]) pass(driver, minutes * MINUTE_MS);
  return driver;
}

test("an actor stays for a closing socket without a deadline, and handles no timer meanwhile", () => {
  const driver = leaving();
  expect(infoOf(driver, ACTOR)).toMatchObject({ stateKeys: 1, mailboxMessages: 1 });
  closeSocket(driver);
  expect(infoOf(driver, ACTOR)).toBeUndefined();
  expectSameAsLog(driver);
  driver.restart();
  expect(driver.ask(PEER, "heard")?.text).toBe("closed");
});

test("onClose may await after the deadline has ended another handler", () => {
  const driver = leaving("race", "slow-close");
  closeSocket(driver);
  pass(driver, MINUTE_MS);
  expect(lettersIn(driver)).toHaveLength(1);
  expect([infoOf(driver, ACTOR), driver.ask(PEER, "heard")?.text]).toEqual([
    undefined,
    "forfeit,closed",
  ]);
});

test("onClose may await if its event has waited behind an overdue handler", () => {
  const driver = sleepyShard([
    { name: "job", wasm, guestKind: "quickjs", spec: "reentrant: true" },
  ]);
  for (const order of ["race", "slow-close", "leave"]) driver.submit(ACTOR, order);
  closeSocket(driver);
  for (const minutes of [5, 1]) pass(driver, minutes * MINUTE_MS);
  expect(lettersIn(driver)).toHaveLength(1);
  expect([infoOf(driver, ACTOR), driver.ask(PEER, "heard")?.text]).toEqual([
    undefined,
    "forfeit,closed",
  ]);
});

test("onClose gets the whole time, even if a call has used most of it", () => {
  const spec = "reentrant: true, egress: [{host: example.com}]";
  const driver = sleepyShard([{ name: "job", wasm, guestKind: "quickjs", spec }]);
  for (const order of ["poll", "slow-close", "leave"]) driver.submit(ACTOR, order);
  driver.settle();
  pass(driver, 5 * MINUTE_MS - 500);
  closeSocket(driver);
  for (const ms of [500, 500]) pass(driver, ms);
  expect([lettersIn(driver), driver.ask(PEER, "heard")?.text]).toEqual([[], "forfeit,closed"]);
});

test("a call that onClose does not await gets its time after an earlier deadline", () => {
  const driver = leaving("race", "calling-close");
  closeSocket(driver);
  pass(driver, 4 * MINUTE_MS);
  expect(infoOf(driver, ACTOR)).toBeDefined();
  pass(driver, MINUTE_MS);
  expect(infoOf(driver, ACTOR)).toBeUndefined();
});

test.for(["is closing", "has closed"])("calls get no more time because a socket %s", (state) => {
  const driver = leaving("poll");
  if (state === "has closed") closeSocket(driver);
  expect(driver.ask(ACTOR, "next")?.text).toBe("next 1");
});

test("the next actor inherits a closing socket with its exact data, and runs no onClose", () => {
  const driver = leaving();
  expect(driver.ask(ACTOR, "next")?.text).toBe("next 1");
  expect(Buffer.concat(driver.log.get(0)!).includes("The actor has ended.")).toBe(true);
  expectSameAsLog(driver);
  driver.restart();
  expect(valueOf(driver, ACTOR, SOCKET_KEY)).toBe(`{${SOCKET},"inherited":true}`);
  closeSocket(driver);
  expect([infoOf(driver, ACTOR)?.stateKeys, infoOf(driver, PEER)]).toEqual([0, undefined]);
});

test("calls that no handler awaits are cancelled after five minutes", () => {
  const spec = "egress: [{host: example.com}]";
  const { driver, results } = started(spec, "poll", "destroy");
  pass(driver, 4 * MINUTE_MS);
  expect(results()).toEqual(["poll 1", "destroy 2", undefined]);
  pass(driver, MINUTE_MS);
  expect(results()).toEqual(["poll 1", "destroy 2", "next 1"]);
  expect(driver.logged.join()).toContain("dropped its unfinished work");
  expectSameAsLog(driver);
});
