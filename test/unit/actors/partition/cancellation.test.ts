/** Cancellations that meet mailbox pages, large messages, old cluster versions and restarts. */
import { beforeAll, describe, expect, test } from "vitest";
import { encodeCancellationRequest } from "../../../../src/actors/message/cancellation.ts";
import { writeCheckpoint } from "../../../../src/actors/partition/checkpoint/checkpoint-writer.ts";
import { CLUSTER_VERSION } from "../../../../src/base/cluster-version.ts";
import { compileAssemblyScript } from "../../../../src/compile/languages/assemblyscript.ts";
import { deployFiles } from "../../../agents/probes.ts";
import { MIB } from "../../../support/large-contents.ts";
import { lettersIn, ShardDriver } from "../../../support/shard-driver.ts";
import { agentBuilder, call, i32, i64, ModuleBuilder } from "../../../support/wasm-builder.ts";
import { fixtureModule } from "../../../support/wire.ts";
import {
  AGENT,
  at,
  checkpointNow,
  damage,
  DAY_MS,
  expectSameAsLog,
  handledBy,
  numbers,
  pass,
  sleep,
  sleepyShard,
} from "./sleep/support.ts";

const ANNA = at("anna");
const ECHO = { name: "echo", wasm: fixtureModule("echo") };
const CANCELLED = { code: "MESSAGE_CANCELLED" };
const textOf = (i: number) => `put last <${i}>${"x".repeat(1000)}`;

function cancel(driver: ShardDriver, id: string, receiver = ANNA): unknown {
  const own = { sender: "client", isOwn: true };
  return driver.query({ kind: "cancel", partition: 0, receiver, id, ...own });
}

/** Returns a shard in which an open handler holds up 2,000 messages for a day. Most are in pages. */
function withBacklog(): ShardDriver {
  const driver = sleepyShard(undefined, { awakeActorBytesMax: 2 ** 30 });
  driver.ask(ANNA, `wait 1 ${DAY_MS}`);
  for (const i of numbers(2000)) driver.submit(ANNA, textOf(i), { id: `n${i}` });
  driver.settle();
  checkpointNow(driver);
  expect(driver.state.actorByAddress(ANNA)!.inbox.pages).not.toEqual([]);
  return driver;
}

test.for([
  { which: "some in pages", cancelled: [1999, 0, 1000] },
  { which: "the whole front", cancelled: numbers(300) },
])("removes $which of a long mailbox, and keeps the rest in order", ({ cancelled }) => {
  const driver = withBacklog();
  for (const i of cancelled) expect(cancel(driver, `n${i}`)).toBe("removed");
  checkpointNow(driver);
  expectSameAsLog(driver);
  driver.restart();
  pass(driver, DAY_MS);
  const rest = numbers(2000).filter((i) => !cancelled.includes(i));
  expect(handledBy(driver, ANNA).slice(2)).toEqual(rest.map(textOf));
  expect(driver.state.counters.pending).toBe(0);
});

test("the search for an unknown id leaves the pages out of memory", () => {
  const driver = withBacklog();
  const { inbox } = driver.state.actorByAddress(ANNA)!;
  const { pages } = inbox;
  expect(cancel(driver, "unknown")).toBe("not-found");
  const anySender = { kind: "cancel", partition: 0, receiver: ANNA, id: "other" } as const;
  expect(driver.query(anySender)).toBe("not-found");
  expect(inbox.pages).toEqual(pages);
  expectSameAsLog(driver);
});

test("finds a message in a page after its id has expired, and loads no later page", () => {
  const driver = withBacklog();
  const { inbox } = driver.state.actorByAddress(ANNA)!;
  const last = inbox.pages.at(-1);
  pass(driver, DAY_MS - 1);
  expect(cancel(driver, "n1000")).toBe("removed");
  expect(inbox.pages.at(-1)).toBe(last);
});

test("two searches find their messages while the pages are loaded and stored again", () => {
  const driver = withBacklog();
  const answers = ["n1500", "n900"].map((id) =>
    driver.startQuery({ kind: "cancel", partition: 0, receiver: ANNA, id }, () => driver.step()),
  );
  checkpointNow(driver);
  expect(answers.map((answer) => answer())).toEqual(["removed", "removed"]);
  expectSameAsLog(driver);
});

test("a message in a page that can't be read is not reported as finished", () => {
  const driver = withBacklog();
  damage(driver, (blob) => blob.includes("<1000>"));
  expect(cancel(driver, "n1000")).toMatchObject({ code: "ACTOR_UNREADABLE" });
});

test("wakes a sleeping actor for its waiting message", () => {
  const driver = sleepyShard();
  driver.ask(ANNA, `wait 1 ${DAY_MS}`);
  const ask = driver.submit(ANNA, "put last 1", { id: "waits", wantsReply: true });
  driver.settle();
  sleep(driver);
  expect(cancel(driver, "waits")).toBe("removed");
  expect(driver.resultOf(ask)).toMatchObject(CANCELLED);
  expectSameAsLog(driver);
});

test.for([1, 2, 3, 5, 8])(
  "a large message that is cancelled after %i steps never runs",
  (steps) => {
    const driver = new ShardDriver([ECHO], 1);
    driver.handle({ kind: "cluster-version", version: CLUSTER_VERSION });
    driver.settle();
    const echo = "default/echo/a";
    const ask = driver.submit(echo, "x".repeat(8 * MIB), { id: "large", wantsReply: true });
    for (let i = 0; i < steps; i++) driver.step();
    expect(cancel(driver, "large", echo)).toBe("not-found");
    expect(driver.resultOf(ask)).toMatchObject(CANCELLED);
    driver.restart();
    expect([handledBy(driver, echo), driver.state.contents.incoming.size]).toEqual([[], 0]);
  },
);

test("a relayed request waits until the partition has logged its cluster version", () => {
  const driver = new ShardDriver([ECHO], 2, { frameBytesMax: 65_536, effectsBytesMax: 49_152 });
  const [receiver, sender] = [driver.addressIn(0, "echo"), driver.addressIn(1, "echo")];
  // The second message waits for the next frame, and the version's entry waits behind it.
  for (let i = 0; i < 2; i++) driver.submit(receiver, "x".repeat(40_000));
  driver.relayEnvelope(1, 1, encodeCancellationRequest({ id: "request", sender, receiver }, 1));
  driver.settle();
  const log = Buffer.concat(driver.log.get(0)!).toString("latin1");
  expect(log.match(/cluster-version|requestdefault/g)).toEqual([
    "cluster-version",
    "requestdefault",
  ]);
  expect([lettersIn(driver), driver.state.counters.pending]).toEqual([[], 0]);
});

test("a compiled agent gets the notice as a failure, and then its next message", () => {
  const driver = sleepyShard();
  driver.ask(ANNA, `wait 1 ${DAY_MS}`, "running");
  driver.submit(ANNA, "put last 1");
  expect(cancel(driver, "running")).toBe("stopping");
  expect(handledBy(driver, ANNA).slice(1)).toEqual(["the message was cancelled", "put last 1"]);
  expectSameAsLog(driver);
});

test("a handler gets a whole grace period after its agent was suspended for most of one", () => {
  // Each turn sets a timer, and leaves its handler open.
  const builder = new ModuleBuilder();
  const timerSet = builder.importFunction("caxton", "timer_set", ["i64", "i32", "i32", "i32"], []);
  const handle = [i64(1), i32(DAY_MS), i32(0), i32(0), call(timerSet), i32(1)].flat();
  const wasm = agentBuilder(handle, builder).build();
  const driver = sleepyShard([{ name: "probe", wasm, spec: "cancelGraceMs: 1000" }]);
  driver.submit(ANNA, "stays open", { id: "running" });
  driver.settle();
  expect(cancel(driver, "running")).toBe("stopping");
  driver.control({ kind: "suspend", agent: AGENT, reason: "" });
  pass(driver, 900);
  driver.control({ kind: "resume", agent: AGENT });
  for (const ms of [200, 799]) pass(driver, ms);
  expect(lettersIn(driver)).toEqual([]);
  pass(driver, 201);
  expect(lettersIn(driver)).toMatchObject([CANCELLED]);
});

test("a compensation begins even if the node stalls for a grace period after each step", async () => {
  const source = `export async function onMessage({ text }, ctx) {
    if (text === "show") return ctx.state.getText("undone") ?? "no";
    try { await ctx.event("never", { timeoutMs: ${DAY_MS} }).message; } finally { ctx.state.put("undone", "yes"); }
  }`;
  const wasm = await deployFiles(new Map([["index.ts", source]]));
  const driver = sleepyShard([
    { name: "probe", wasm, guestKind: "quickjs", spec: "cancelGraceMs: 100" },
  ]);
  driver.submit(ANNA, "waits", { id: "running" });
  driver.settle();
  driver.onStep = () => void (driver.nowMs += 200);
  expect(cancel(driver, "running")).toBe("stopping");
  expect([driver.ask(ANNA, "show")?.text, lettersIn(driver)]).toEqual(["yes", []]);
});

describe("a compensation", () => {
  const source = `import { Message, keepOpen, reply, self, send, state, timers } from "caxton";
    let undo = "";
    export function onMessage(message: Message): void {
      if (message.isFailure) {
        if (undo == "put") state.put("undone", "yes");
        else send(self(), "undo");
        reply("undone");
      } else if (message.wantsReply) {
        undo = message.text;
        timers.set(1, ${DAY_MS}, "");
        keepOpen();
      }
    }`;
  let wasm: Buffer;

  beforeAll(async () => {
    const built = await compileAssemblyScript(new Map([["index.ts", source]]));
    if (built.kind === "failed") throw new Error(JSON.stringify(built.findings));
    wasm = Buffer.from(built.wasm);
  });

  test.for([
    ["the limit of the checkpoint", "put", "snapshots.checkpointBytesMax"],
    ["a full mailbox", "send", "its mailbox is full"],
  ] as const)("fails at %s, with a code that invites no retry", ([, undo, reason]) => {
    const spec = "attemptsMax: 1, limits: {mailboxMessagesMax: 1}";
    const driver = new ShardDriver(
      [{ name: "probe", wasm, spec }],
      1,
      {},
      { checkpointBytesMax: 10_000 },
    );
    driver.control({ kind: "cluster-version", version: CLUSTER_VERSION });
    const ask = driver.submit(ANNA, undo, { id: "running", wantsReply: true });
    driver.settle();
    driver.submit(ANNA, "x".repeat(10_000));
    driver.settle();
    checkpointNow(driver);
    expect(cancel(driver, "running")).toBe("stopping");
    const failure = { ...CANCELLED, reason: expect.stringContaining(reason) as string };
    expect([driver.resultOf(ask), lettersIn(driver)]).toMatchObject([failure, [failure]]);
  });
});

test("reports the outcome only when it is durable", () => {
  const driver = sleepyShard();
  driver.ask(ANNA, `wait 1 ${DAY_MS}`, "running");
  const query = { kind: "cancel", partition: 0, receiver: ANNA, id: "running" } as const;
  const answer = driver.startQuery(query, () => driver.run());
  expect(answer()).toBeUndefined();
  driver.settle();
  expect(answer()).toBe("stopping");
});

test("a checkpoint keeps the requests that are yet to be sent", () => {
  const driver = sleepyShard();
  driver.state.owedRequests.set(5, { sender: ANNA, receiver: at("bob") });
  const { content } = writeCheckpoint(driver.state, { lastFrameNo: 0, lastCrc: 0, epoch: 0 });
  const recovery = driver.newRecovery();
  recovery.begin("", content.copy(Infinity)!);
  expect(recovery.state.owedRequests).toEqual(driver.state.owedRequests);
});
