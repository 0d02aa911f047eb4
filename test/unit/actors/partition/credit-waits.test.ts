/** Many senders wait for one receiver whose mailbox fills up, on a real shard. */
import { expect, test } from "vitest";
import { CreditBook } from "../../../../src/control/quotas/credit-book.ts";
import { QuotaBook } from "../../../../src/control/quotas/quota-book.ts";
import type { WorkerReport } from "../../../../src/actors/partition/quota-reports.ts";
import { MailCredits } from "../../../../src/actors/partition/state/mail-credits.ts";
import { fixture } from "../../../agents/modules.ts";
import { lettersIn, ShardDriver } from "../../../support/shard-driver.ts";

const wasm = fixture("probe");
const spec = "limits: {messageBytesMax: 10000, mailboxBytesMax: 40000}";
const LARGE = "x".repeat(2000);

/** Returns a function that divides the credits after a report. */
function keeper() {
  const [reports, credits] = [new QuotaBook(), new CreditBook()];
  return (report: WorkerReport, nowMs: number) => {
    reports.take(report);
    return credits.divide(reports, nowMs);
  };
}

function shop(version = 8) {
  const driver = new ShardDriver(["order", "mail", "audit"].map((name) => ({ name, wasm, spec })));
  driver.control({ kind: "cluster-version", version });
  const divide = keeper();
  /** One round of the keeper of quotas. */
  const round = () => {
    const query = { kind: "quota-use", partition: 0, isAll: false } as const;
    const report = driver.query(query) as WorkerReport;
    const mail = divide(report, driver.nowMs);
    driver.query({
      kind: "quota-grants",
      partition: 0,
      worker: report.worker,
      grants: [],
      mail,
    });
    driver.nowMs += 500;
    driver.tick();
  };
  const tell = (actor: string, text: string) => {
    driver.submit(`default/${actor}`, text);
    driver.settle();
    round();
  };
  const waiting = (actor: string) => {
    const address = `default/${actor}`;
    const found = driver.query({ kind: "actor", partition: 0, address });
    return (found as { mailboxMessages: number }).mailboxMessages;
  };
  return { driver, round, tell, waiting };
}

/** Makes an actor of `to` busy, and sends to it from so many actors of `from` that the last ones wait. */
function flood({ tell }: ReturnType<typeof shop>, from: string, to: string, count: number): void {
  tell(`${to}/busy`, "wait 1 3600000");
  for (let i = 0; i < count; i++)
    tell(`${from}/k${i}`, `send default/${to}/busy put k${i} ${LARGE}`);
}

/** Ends the wait of the busy actor, and lets the senders go on. */
function passAnHour({ driver, round }: ReturnType<typeof shop>): void {
  driver.nowMs += 3_600_000;
  for (let i = 0; i < 10; i++) round();
}

test.for(["on one owner", "over a takeover"])(
  "senders wait for a full mailbox, and no message is lost %s",
  (how) => {
    const node = shop();
    const { driver, round } = node;
    flood(node, "order", "mail", 25);
    expect(
      driver.query({ kind: "actor", partition: 0, address: "default/order/k24" }),
    ).toMatchObject({
      mailboxMessages: 1,
      reason: expect.stringContaining("waits until default/mail") as string,
    });
    expect(driver.logged.filter((line) => line.includes("waits until default/mail"))).not.toEqual(
      [],
    );
    if (how === "over a takeover") {
      // The worker that takes over has its credits before the first turn, and knows no receivers.
      driver.control({ kind: "suspend", agent: "default/order", reason: "" });
      driver.checkpoint();
      driver.restart();
      round();
      driver.control({ kind: "resume", agent: "default/order" });
    }
    passAnHour(node);
    expect(driver.ask("default/mail/busy", "list k")?.text?.split(",")).toHaveLength(25);
    expect(
      driver.query({ kind: "actor", partition: 0, address: "default/mail/busy" }),
    ).toMatchObject({
      turns: 28,
    });
    expect(lettersIn(driver)).toEqual([]);
  },
);

test("the backlog of a sender needs credit after a takeover, also if the receiver is not full", () => {
  const node = shop();
  const { driver, round, tell } = node;
  flood(node, "order", "mail", 12);
  driver.control({ kind: "suspend", agent: "default/order", reason: "" });
  for (let i = 0; i < 14; i++)
    tell(`order/late${i}`, `send default/mail/busy put late${i} ${LARGE}`);
  driver.checkpoint();
  driver.restart();
  round();
  driver.control({ kind: "resume", agent: "default/order" });
  driver.settle();
  expect(lettersIn(driver)).toEqual([]);
  passAnHour(node);
  expect(driver.ask("default/mail/busy", "list late")?.text?.split(",")).toHaveLength(14);
});

test("an agent that has not sent there yet needs credit while a mailbox is full", () => {
  const node = shop();
  node.tell("audit/a", "self");
  flood(node, "order", "mail", 20);
  node.tell("audit/a", `send default/mail/busy put first ${LARGE}`);
  expect(node.waiting("audit/a")).toBe(1);
});

test("a sender does not wait while the receiver waits for its reply", () => {
  const node = shop();
  flood(node, "order", "mail", 20);
  expect(node.waiting("order/k19")).toBe(1);
  node.tell("mail/other", "ask default/order/k19 3600000 self");
  for (let i = 0; i < 3; i++) node.round();
  expect(node.waiting("order/k19")).toBe(0);
});

test("a sender does not wait while the receiver waits for it through another ask", () => {
  const node = shop();
  flood(node, "order", "mail", 20);
  node.tell("mail/other", "ask default/audit/a 3600000 ask default/order/k19 3600000 self");
  for (let i = 0; i < 3; i++) node.round();
  expect(node.waiting("order/k19")).toBe(0);
});

test("a sender that is asked waits if the receiver only sends to the asker", () => {
  const node = shop();
  node.tell("mail/greeter", "send default/audit/tally self");
  flood(node, "order", "mail", 20);
  node.tell(
    "audit/job",
    `ask default/order/asked 3600000 send default/mail/busy put asked ${LARGE}`,
  );
  for (let i = 0; i < 3; i++) node.round();
  expect(node.waiting("order/asked")).toBe(1);
});

test("a sender that is asked does not wait if a reentrant receiver sends to the asker", () => {
  const node = shop();
  const reentrant = { name: "mail", wasm, spec: `${spec}, reentrant: true` };
  const revision = node.driver.announce([reentrant])[0]!;
  node.driver.control({ kind: "deploy", agent: "default/mail", revision, resetMemory: false });
  // Only the version of the actor that sends is reentrant.
  node.tell("mail/greeter", "self");
  node.driver.control({ kind: "pin", actor: "default/mail/greeter" });
  const plain = node.driver.announce([{ name: "mail", wasm, spec }])[0]!;
  node.driver.control({
    kind: "deploy",
    agent: "default/mail",
    revision: plain,
    resetMemory: false,
  });
  node.tell("mail/greeter", "send default/audit/tally self");
  node.driver.control({ kind: "suspend", agent: "default/mail", reason: "" });
  flood(node, "order", "mail", 20);
  expect(node.waiting("order/k19")).toBe(1);
  node.tell("audit/job", "ask default/order/k19 3600000 self");
  for (let i = 0; i < 3; i++) node.round();
  expect(node.waiting("order/k19")).toBe(0);
});

test("a sender does not wait while the ask of the receiver queues behind its own asker", () => {
  const node = shop();
  flood(node, "order", "mail", 20);
  node.tell("audit/a", "ask default/order/k19 3600000 self");
  expect(node.waiting("order/k19")).toBe(2);
  node.tell("mail/other", "ask default/audit/a 3600000 self");
  for (let i = 0; i < 3; i++) node.round();
  expect(node.waiting("order/k19")).toBe(0);
});

test("a sender that the receiver refuses does not wait for it", () => {
  const node = shop();
  const closed = { name: "mail", wasm, spec: `${spec}, callers: [default/order]` };
  const revision = node.driver.announce([closed])[0]!;
  node.driver.control({ kind: "deploy", agent: "default/mail", revision, resetMemory: false });
  flood(node, "order", "mail", 20);
  node.tell("audit/a", "send default/mail/busy self");
  expect([node.waiting("order/k19"), node.waiting("audit/a")]).toEqual([1, 0]);
});

test("an agent that is over its own limit can still send to others, but not to itself", () => {
  const { driver, tell } = shop();
  driver.control({ kind: "suspend", agent: "default/order", reason: "" });
  tell("order/self", "send default/order self");
  for (let i = 0; i < 15; i++) tell("order/a", `send default/mail/a put k${i} ${LARGE}`);
  const lowered = { name: "order", wasm, spec: spec.replace("40000", "10000") };
  const revision = driver.announce([lowered])[0]!;
  driver.control({ kind: "deploy", agent: "default/order", revision, resetMemory: false });
  driver.control({ kind: "resume", agent: "default/order" });
  expect(driver.ask("default/mail/a", "self")?.kind).toBe("reply");
  expect(driver.logged.filter((line) => line.includes("failed"))).toEqual([
    expect.stringContaining("default/order holds"),
  ]);
});

test("no sender waits before cluster version 8, whose other nodes give no credit", () => {
  const node = shop(7);
  flood(node, "order", "mail", 20);
  expect(node.waiting("order/k19")).toBe(0);
});

test("two agents that have filled each other's mailboxes go on", () => {
  const node = shop();
  flood(node, "order", "mail", 20);
  node.tell("order/busy", "wait 1 3600000");
  node.tell("mail/greeter", "send default/order/busy self");
  expect(node.waiting("order/k19")).toBe(1);
  for (let i = 0; i < 12; i++) node.tell("order/busy", `put own ${LARGE}`);
  expect(node.waiting("order/k19")).toBe(0);
});

test("two agents whose first sends wait for each other go on", () => {
  const { driver, round, tell, waiting } = shop();
  const agents = ["order", "mail"];
  const all = (kind: "suspend" | "resume") => {
    for (const name of agents) driver.control({ kind, agent: `default/${name}`, reason: "" });
  };
  all("suspend");
  for (const [i, name] of agents.entries())
    for (let n = 0; n < 15; n++)
      tell(`${name}/a`, `send default/${agents[1 - i]}/b put k ${LARGE}`);
  all("resume");
  for (let i = 0; i < 80; i++) round();
  expect([waiting("order/a"), waiting("mail/a")]).toEqual([0, 0]);
});

test("a waiting sender does not keep the log from being trimmed", () => {
  const node = shop();
  const { driver, tell } = node;
  tell("order/last", "count 5");
  flood(node, "order", "mail", 20);
  tell("order/last", `send default/mail/busy put last ${LARGE}`);
  const renew = () =>
    driver.query({ kind: "renew", partition: 0, name: "1", replacesPacks: false });
  for (let i = 0; i < 3; i++) {
    renew();
    driver.checkpoint();
  }
  expect(driver.query({ kind: "renewal-obstacles", partition: 0 })).toEqual([]);
  expect([renew(), node.waiting("order/last")]).toEqual([expect.any(Number), 1]);
  passAnHour(node);
  expect(driver.ask("default/mail/busy", "get last")?.text).toBe(LARGE);
});

test("a turn that has waited for one receiver also needs credit for another one", () => {
  const node = shop();
  node.tell("audit/busy", "wait 1 36000000");
  for (let i = 0; i < 15; i++) node.tell("audit/busy", `put own ${LARGE}`);
  flood(node, "order", "mail", 15);
  node.tell("order/both", "both default/mail/busy default/audit/busy");
  passAnHour(node);
  const waiting = ["mail/busy", "order/both", "audit/busy"].map(node.waiting);
  expect(waiting).toEqual([0, 1, 15]);
});

test("a raised limit also holds for a receiver that stays on its version", () => {
  const node = shop();
  const { driver } = node;
  flood(node, "order", "mail", 30);
  const raised = { name: "mail", wasm: fixture("echo"), spec: spec.replace("40000", "400000") };
  const revision = driver.announce([raised])[0]!;
  driver.control({ kind: "deploy", agent: "default/mail", revision, resetMemory: false });
  for (let i = 0; i < 3; i++) node.round();
  expect([node.waiting("mail/busy"), lettersIn(driver)]).toEqual([30, []]);
});

test("a partition gets no credit while its report is old, also after its worker has left it", () => {
  const backlogs = [{ agent: "default/mail", partition: 3, bytes: 50, bytesMax: 100 }];
  const report = { worker: 1, partitions: [3], uses: [], backlogs };
  const divide = keeper();
  const bytesAfter = (each: WorkerReport) => divide(each, 0).credits.map(({ bytes }) => bytes);
  const left = { ...report, partitions: [], backlogs: [] };
  expect([report, report, left].map(bytesAfter)).toEqual([[12.5], [0], [0]]);
});

test("a worker keeps its credits for the partitions of which a new keeper has no report", () => {
  const credit = (partition: number, isFull: boolean) => ({
    agent: "a",
    partition,
    bytes: 0,
    isFull,
    reaches: [],
  });
  const credits = new MailCredits();
  credits.take({ partitions: [0, 1], credits: [credit(0, false), credit(1, true)] });
  credits.take({ partitions: [0], credits: [] });
  expect([credits.of("a", 0), credits.of("a", 1), credits.isAnyFull]).toEqual([
    undefined,
    credit(1, true),
    true,
  ]);
});
