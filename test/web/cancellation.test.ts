/** Cancels the messages of a TypeScript agent. */
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { connect } from "../../sdk/client-ts/index.ts";
import { CancelOutcome } from "../../src/gen/caxton/v1/message.ts";
import { CANCELLED, Jobs, testCancellation } from "../support/cancelled-jobs.ts";
import { WITH_ASYNC_HOOKS } from "../support/job-programs.ts";
import { allAsleep, SLEEPY } from "../support/sleepy-servers.ts";
import { until } from "../support/until.ts";
import { KitNode } from "./kit-node.ts";

const node = new KitNode();
const jobs = new Jobs(node, "typescript");
const { server } = jobs;

async function cancel(receiver: string, id: string, more = {}): Promise<CancelOutcome> {
  return (await node.client.messages.cancelMessage({ receiver, id, ...more })).outcome;
}

async function mailOf(address: string): Promise<number> {
  return (await node.client.actors.getActor({ address })).actor!.mailboxMessages;
}

beforeAll(async () => {
  await Promise.all([server.start(), node.start()]);
  await jobs.deploy("job");
});

afterAll(async () => {
  server.stop();
  await node.stop();
});

testCancellation(node, jobs);

test("the retries of a package make no call, also after the handler has ended", async () => {
  expect(await jobs.cancelled("retry retried", "job", 2)).toMatchObject(CANCELLED);
  await until(
    async () => (await jobs.notes("retried")).length + server.calls("hang/retried").length > 2,
  );
  expect([await jobs.notes("retried"), server.calls("hang/retried").length]).toEqual([
    ["ended"],
    2,
  ]);
});

test.each(["earlier", "catch", "finally", "callback"])(
  "a package's own error for the cancellation leaves no dead letter (%s)",
  async (where) => {
    const name = `wrapped-${where}`;
    expect(await jobs.cancelled(`wrap ${name} ${where}`)).toMatchObject(CANCELLED);
    expect(await jobs.notes(name)).toEqual(["undone"]);
    expect(await jobs.deadLetters()).not.toContain(`${CANCELLED.code} ${name}`);
  },
);

test.each(["running", "asking", "stored", "rethrown", "before"])(
  "shielded code that began before the cancellation and fails leaves a dead letter (%s)",
  async (how) => {
    const name = `spoilt-${how}`;
    const result = jobs.start(`spoil ${name} ${how}`);
    const call = await server.called(`hang/${name}`);
    await jobs.cancel(name);
    call.end();
    expect(await result).toMatchObject(CANCELLED);
    expect(await jobs.deadLetters()).toContain(`${CANCELLED.code} ${name}`);
  },
);

test("the failure of a compensation that the handler has caught leaves no dead letter", async () => {
  expect(await jobs.cancelled("handled handled")).toMatchObject(CANCELLED);
  expect(server.calls("second/handled")).toHaveLength(2);
  expect(await jobs.deadLetters()).not.toContain(`${CANCELLED.code} handled`);
});

test.for([
  ["a compensation that first waits until the steps have settled", "settled", 1, ["undone"]],
  ["a compensation that rethrows after another step was cancelled", "twice", 2, ["undone"]],
  ["a fallback that its signal stops", "fallback", 1, []],
  ["a compensation in each branch of Promise.any", "any", 2, ["undone", "undone"]],
  ["an ask of a fallback that its signal stops", "backup", 1, []],
] as const)("%s leaves no dead letter", async ([, verb, calls, notes]) => {
  expect(await jobs.cancelled(`${verb} ${verb}`, "job", calls)).toMatchObject(CANCELLED);
  expect(await jobs.notes(verb)).toEqual(notes);
  expect(await jobs.deadLetters()).not.toContain(`${CANCELLED.code} ${verb}`);
});

test.for([
  ["a failed disposer", "dispose"],
  ["a compensation whose error a fallback replaces by the cancellation", "replaced"],
])("the dead letter of %s has its error", async ([, verb]) => {
  const message = expect.stringContaining("AGENT_NOT_FOUND") as string;
  expect(await jobs.cancelled(`${verb} ${verb}`)).toMatchObject({ ...CANCELLED, message });
});

test("`bytes` of a message is its content", async () => {
  expect(await jobs.start("bytes echoed")).toBe("bytes echoed");
});

test("a running compensation that awaits a cancelled sleep leaves a dead letter", async () => {
  const result = jobs.start("napping napping");
  const call = await server.called("hang/napping");
  await jobs.cancel("napping");
  call.end();
  expect(await result).toMatchObject(CANCELLED);
  expect(await jobs.deadLetters()).toContain(`${CANCELLED.code} napping`);
});

test.each(["works", "fails"])(
  "a compensation that begins after its handler has ended leaves a dead letter only if it fails (%s)",
  async (how) => {
    const [agent, name] = [`late-${how}`, `backoff-${how}`];
    await jobs.deploy(agent);
    expect(await jobs.cancelled(`backoff ${name} ${how}`, agent)).toMatchObject(CANCELLED);
    await node.client.ask(`default/${agent}/${name}-lead`, "wake");
    const letters = async () =>
      (await node.client.deadLetters.listDeadLetters({ namespace: "default", agent })).deadLetters;
    if (how === "fails") {
      const reason = expect.stringMatching(`cancelled message ${name} [^]*AGENT_NOT_FOUND`);
      await expect.poll(letters).toMatchObject([{ reason }]);
    } else {
      await expect.poll(() => jobs.notes(`${name}-lead`, agent)).toEqual(["undone"]);
      const { waits } = await node.client.actors.getActor({
        address: `default/${agent}/${name}-lead`,
      });
      expect([waits, await letters()]).toEqual([[], []]);
    }
  },
);

test("the handled error of a job that a cancelled handler's worker runs leaves no dead letter", async () => {
  await jobs.deploy("lending");
  const address = "default/lending/lent-lead";
  await jobs.cancelled("lender lent", "lending");
  expect((await node.client.ask(address, "borrower")).text).toBe("Error: invalid");
  const { waits } = await node.client.actors.getActor({ address });
  expect([waits, await mailOf(address), await jobs.deadLetters("lending")]).toEqual([[], 0, []]);
});

describe("in a program that imports async_hooks", () => {
  beforeAll(() => jobs.deploy("hooked", {}, WITH_ASYNC_HOOKS));

  test.for([
    ["branch", 1, true],
    ["limited", 1, true],
    ["generator", 1, true],
    ["token", 1, true],
    ["fallback", 1, false],
    ["settled", 1, false],
    ["twice", 2, false],
    ["handled", 1, false],
  ] as const)(
    "only a failed compensation leaves a dead letter (%s)",
    async ([verb, calls, fails]) => {
      const name = `${verb}-hooked`;
      expect(await jobs.cancelled(`${verb} ${name}`, "hooked", calls)).toMatchObject(CANCELLED);
      expect((await jobs.deadLetters("hooked")).includes(`${CANCELLED.code} ${name}`)).toBe(fails);
    },
  );
});

test("ctx.shield returns a promise that has methods of its own", async () => {
  const result = jobs.start("decorated decorated");
  (await server.called("hang/decorated")).end();
  expect(await result).toBe("");
});

test("a loop that swallows its errors does not keep a cancelled handler open", async () => {
  await jobs.deploy("polling");
  expect(await jobs.cancelled("polling polled", "polling")).toMatchObject(CANCELLED);
  expect(await jobs.deadLetters("polling")).toEqual([]);
  await node.client.agents.suspendAgent({ namespace: "default", name: "polling" });
});

test("the callbacks of a promise's catch and finally can compensate", async () => {
  await jobs.cancelled("callback called");
  expect(await jobs.notes("called")).toEqual(["caught", "one", "two"]);
});

test("the caller of a function that waits in a catch block is not shielded", async () => {
  expect(await jobs.cancelled("leak leaked")).toMatchObject(CANCELLED);
  await server.closed("hang/leaked");
  expect(await jobs.notes("leaked")).toEqual(["caught", "a", "b", "c"]);
});

test.for([
  ["tagged", ["tagged"]],
  ["resume", ["resumed"]],
  ["delegate", ["thrown", "one", "two", "three"]],
] as const)(
  "%s: a finally block is shielded however it calls and pauses",
  async ([verb, notes]) => {
    expect(await jobs.cancelled(`${verb} ${verb}`)).toMatchObject(CANCELLED);
    expect(await jobs.notes(verb)).toEqual(notes);
  },
);

test("a cancelled handler that a reset cuts off is not reported as an ordinary failure", async () => {
  await jobs.deploy("cut");
  const result = jobs.start("ignore cut", "cut");
  await server.called("hang/cut");
  await jobs.cancel("cut", "cut");
  await node.client.actors.resetActor({ address: "default/cut/cut-lead" });
  expect(await result).toMatchObject(CANCELLED);
  expect(await jobs.deadLetters("cut")).toEqual(["MESSAGE_CANCELLED cut"]);
});

describe("a message that has not begun", () => {
  test("is removed from the middle of a mailbox, also across a crash", async () => {
    const busy = "default/job/busy-lead";
    void jobs.start("waits busy");
    await server.called("hang/busy");
    for (const id of ["a", "b", "c"]) await node.client.send(busy, `note - ${id}`, { id });
    const asked = expect(node.client.ask(busy, "note - d", { id: "d" })).rejects;
    const failed = asked.toMatchObject(CANCELLED);
    await until(async () => (await mailOf(busy)) === 4);
    for (const id of ["b", "d"]) expect(await cancel(busy, id)).toBe(CancelOutcome.REMOVED);
    await failed;
    await node.crash();
    expect(await cancel(busy, "b")).toBe(CancelOutcome.FINISHED);
    await jobs.cancel("busy");
    expect(await jobs.notes("busy-lead")).toEqual(["a", "c"]);
  });

  test("is not retried, and the next one does not wait for its delay", async () => {
    await jobs.deploy("failing", { backoff: { initialMs: 600_000, maxMs: 600_000 } });
    const address = "default/failing/retried-lead";
    await node.client.send(address, "fail", { id: "retried" });
    await until(async () => (await node.client.actors.getActor({ address })).waits.length > 0);
    expect(await jobs.cancel("retried", "failing")).toBe(CancelOutcome.REMOVED);
    expect(await jobs.notes("retried-lead", "failing")).toEqual([]);
    expect(await jobs.deadLetters("failing")).toEqual([]);
  });

  test("is a dead letter again if it is the retry of one, also across a crash", async () => {
    await jobs.deploy("again");
    await jobs.cancelled("botch first", "again");
    const request = { namespace: "default", agent: "again" };
    const [letter] = (await node.client.deadLetters.listDeadLetters(request)).deadLetters;
    await node.client.send("default/again/first-lead", "waits occupied");
    await server.called("hang/occupied");
    await node.client.deadLetters.retryDeadLetter({ id: letter!.id });
    expect(await jobs.cancel("first", "again")).toBe(CancelOutcome.REMOVED);
    expect(await jobs.deadLetters("again")).toEqual(["MESSAGE_CANCELLED first"]);
    await node.crash();
    expect(await jobs.deadLetters("again")).toEqual(["MESSAGE_CANCELLED first"]);
  });

  test("is refused if it arrives after its cancellation, also across a crash", async () => {
    const early = "default/job/early";
    expect(await cancel(early, "early")).toBe(CancelOutcome.NOT_FOUND);
    await node.crash();
    expect(await cancel(early, "early")).toBe(CancelOutcome.NOT_FOUND);
    const { client } = node;
    await expect(client.send(early, "note - a", { id: "early" })).rejects.toMatchObject(CANCELLED);
    await expect(client.ask(early, "note - b", { id: "early" })).rejects.toMatchObject(CANCELLED);
    expect(await jobs.notes("early")).toEqual([]);
  });

  test("is removed at the receiver if its asker is cancelled", async () => {
    const worker = "default/job/queued0";
    await node.client.send(worker, "waits blocker", { id: "blocker" });
    // Until its handler is open, the blocker itself counts as mail.
    await server.called("hang/blocker");
    const result = jobs.start("chain queued 1");
    await until(async () => (await mailOf(worker)) === 1);
    await jobs.cancel("queued");
    expect(await result).toMatchObject(CANCELLED);
    await until(async () => (await mailOf(worker)) === 0);
    await cancel(worker, "blocker");
    expect([await jobs.notes("queued0"), server.calls("hang/queued")]).toEqual([[], []]);
  });
});

test("a client cancels only its own messages, unless it names the sender", async () => {
  const lead = "default/job/foreign-lead";
  const result = jobs.start("chain foreign 0");
  await server.called("hang/foreign");
  expect(await cancel(lead, "foreign", { client: "other" })).toBe(CancelOutcome.NOT_FOUND);
  expect(await cancel(lead, "foreign", { sender: "other" })).toBe(CancelOutcome.NOT_FOUND);
  const twin = connect({ endpoint: node.server.endpoint, client: "twin" });
  onTestFinished(() => twin.close());
  await twin.send(lead, "notes", { id: "foreign" });
  await expect(cancel(lead, "foreign", { sender: "*" })).rejects.toThrow("2 senders");
  expect(await cancel(lead, "foreign", { sender: "twin" })).toBe(CancelOutcome.REMOVED);
  expect(await cancel(lead, "foreign", { sender: "*" })).toBe(CancelOutcome.STOPPING);
  expect(await result).toMatchObject(CANCELLED);
});

test("an asker that is not cancelled itself gets the cancellation of its ask as a failure", async () => {
  await jobs.deploy("asker", { attemptsMax: 1 });
  const result = jobs.start("chain inner 1", "asker");
  await server.called("hang/inner");
  const address = "default/asker/inner0";
  const [handler] = (await node.client.actors.getActor({ address })).waits;
  await cancel(address, handler!.messageId, { sender: handler!.name });
  expect(await result).toMatchObject({
    code: "AGENT_FAILED",
    message: expect.stringContaining(CANCELLED.code) as string,
  });
});

test("deleting an actor cancels the receivers of its asks with `cancel`", async () => {
  const result = jobs.start("abandon deleted cancel");
  await server.called("hang/deleted");
  await node.client.actors.deleteActor({ address: "default/job/deleted-lead" });
  expect(await result).toMatchObject({ code: "ACTOR_DELETED" });
  await jobs.expectUndone("deleted", 1);
});

test("the handlers of a suspended agent compensate when it is resumed", async () => {
  const agent = { namespace: "default", name: "paused" };
  await jobs.deploy("paused", { cancelGraceMs: 30_000 });
  await node.client.send("default/paused/held-lead", "chain held 0", { id: "held" });
  await server.called("hang/held");
  await node.client.agents.suspendAgent(agent);
  expect(await jobs.cancel("held", "paused")).toBe(CancelOutcome.STOPPING);
  await server.closed("hang/held");
  await node.crash();
  await node.client.agents.resumeAgent(agent);
  await jobs.expectUndone("held", 1, "paused");
  expect(server.calls("hang/held")).toHaveLength(1);
});

test("one handler of a reentrant actor is cancelled, and the other goes on", async () => {
  await jobs.deploy("many", { reentrant: true });
  const ask = (name: string) => node.client.ask("default/many/x", `chain ${name} 0`, { id: name });
  const [first, second] = [expect(ask("one")).rejects.toMatchObject(CANCELLED), ask("two")];
  const [, call] = await Promise.all([server.called("hang/one"), server.called("hang/two")]);
  await cancel("default/many/x", "one");
  await first;
  call.end();
  expect((await second).text).toBe("");
});

test("ephemeral actors are cancelled like durable ones", async () => {
  await jobs.deploy("light", { durability: "ephemeral" });
  expect(await jobs.cancelled("chain light 2", "light")).toMatchObject(CANCELLED);
  await jobs.expectUndone("light", 3, "light");
  await node.crash();
  expect(await jobs.notes("light", "light")).toEqual([]);
});

test("the history shows the turn of a cancellation, and replays it", async () => {
  await jobs.cancelled("chain past 0");
  const inputs: string[] = [];
  const steps = node.client.history.streamActorHistory({ address: "default/job/past-lead" });
  for await (const { step } of steps) if (step?.input) inputs.push(step.input.performative);
  expect(inputs).toContain("cancel");
});

test.each([
  [{ receiver: "", id: "a" }, "INVALID_ARGUMENT"],
  [{ receiver: "default/job/a", id: "" }, "INVALID_ARGUMENT"],
  [{ receiver: "default/job/a", id: "a", client: "a/b" }, "INVALID_ARGUMENT"],
  [{ receiver: "default/job/a", id: "a", client: "a", sender: "b" }, "INVALID_ARGUMENT"],
  [{ receiver: "default/job/a", id: "a", sender: "A/b" }, "INVALID_ADDRESS"],
  [{ receiver: "default/absent/a", id: "a" }, "AGENT_NOT_FOUND"],
])("refuses %j", async (request, code) => {
  await expect(node.client.messages.cancelMessage(request)).rejects.toMatchObject({ code });
});

describe("sleeping actors", () => {
  const sleepy = new KitNode(SLEEPY);
  const its = new Jobs(sleepy, "typescript");

  beforeAll(async () => {
    await Promise.all([its.server.start(), sleepy.start()]);
    await its.deploy("job");
  });

  afterAll(async () => {
    its.server.stop();
    await sleepy.stop();
  });

  test("pass a cancellation on after a restart", async () => {
    await sleepy.client.send("default/job/asleep-lead", "chain asleep 3", { id: "asleep" });
    await its.server.called("hang/asleep");
    await its.notes("awake");
    await allAsleep([sleepy.server], 4);
    await sleepy.crash();
    expect(await its.cancel("asleep")).toBe(CancelOutcome.STOPPING);
    await its.expectUndone("asleep", 4);
  });
});

test("the grace period begins again after a crash", async () => {
  const agent = { namespace: "default", name: "crashing" };
  await jobs.deploy(agent.name, { cancelGraceMs: 1000 });
  void jobs.start("ignore crashed", agent.name);
  await server.called("hang/crashed");
  await jobs.cancel("crashed", agent.name);
  await server.closed("hang/crashed");
  // The period does not end while the agent is suspended.
  await node.client.agents.suspendAgent(agent);
  await node.crash();
  await node.client.agents.resumeAgent(agent);
  await expect.poll(() => jobs.deadLetters(agent.name)).toEqual(["MESSAGE_CANCELLED crashed"]);
});

test("shielded code makes no call after the grace period", async () => {
  await jobs.deploy("insisting", { cancelGraceMs: 100 });
  expect(await jobs.cancelled("insist over", "insisting")).toMatchObject(CANCELLED);
  await expect.poll(() => jobs.notes("over-lead", "insisting")).toEqual([CANCELLED.code]);
  expect(server.calls("late/over")).toEqual([]);
});

test.for([
  ["throws", {}],
  ["overruns", { cancelGraceMs: 100 }],
] as const)(
  "the code that is left of a compensation that %s has no effects",
  async ([name, spec]) => {
    await jobs.deploy(name, spec);
    expect(await jobs.cancelled(`leave ${name} ${name}`, name)).toMatchObject(CANCELLED);
    await expect.poll(() => jobs.notes(`${name}-lead`, name)).toHaveLength(7);
    expect(new Set(await jobs.notes(`${name}-lead`, name))).toEqual(new Set(["refused"]));
    expect([server.calls(`late/${name}`), await jobs.notes(name, name)]).toEqual([[], []]);
    const { waits } = await node.client.actors.getActor({
      address: `default/${name}/${name}-lead`,
    });
    expect(waits).toEqual([]);
  },
);
