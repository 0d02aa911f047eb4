/** Cancels the messages of an agent in Python, and runs its tasks. */
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { CANCELLED, Jobs, testCancellation } from "../support/cancelled-jobs.ts";
import { aborted, TaskAgent, testTasks } from "../support/task-agent.ts";
import { until } from "../support/until.ts";
import { KitNode, manifestOf } from "../web/kit-node.ts";

const node = new KitNode(["storage.sizeBytesMax=536870912"]);
const jobs = new Jobs(node, "python");

beforeAll(async () => {
  await Promise.all([jobs.server.start(), node.start()]);
  await jobs.deploy("job");
});

afterAll(async () => {
  jobs.server.stop();
  await node.stop();
});

testCancellation(node, jobs);

test("each task of a handler is cancelled once, so that its cleanup finishes", async () => {
  expect(await jobs.cancelled("group tasks", "job", 3)).toMatchObject(CANCELLED);
  const all = ["a1", "a2", "b1", "b2", "stray1", "stray2"];
  await expect.poll(async () => (await jobs.notes("tasks")).sort()).toEqual(all);
});

test("a cleanup that is cut off leaves a dead letter also if its author had cancelled the task", async () => {
  const result = jobs.start("recancelled recancelled");
  const call = await jobs.server.called("hang/recancelled");
  await jobs.cancel("recancelled");
  call.end();
  expect(await result).toMatchObject(CANCELLED);
  expect(await jobs.deadLetters()).toContain(`${CANCELLED.code} recancelled`);
});

test("the TaskGroup of a compensation ends its tasks at a timeout", async () => {
  expect(await jobs.cancelled("impatient impatient")).toMatchObject(CANCELLED);
  expect(await jobs.notes("impatient")).toEqual(["gave-up"]);
});

test.each(["own", "given"])(
  "the worker of an earlier message outlasts the cancellation of its job (%s context)",
  async (how) => {
    const address = `default/job/worker-${how}`;
    await node.client.ask(address, `worker ${how} ${how}`);
    for (const [i, id] of ["first", "second"].entries()) {
      await node.client.send(address, `enqueue ${how}`, { id });
      await jobs.server.called(`hang/${how}`, i + 1);
      await node.client.cancel(address, id);
    }
    expect(await jobs.notes(`worker-${how}`)).toEqual(Array(2).fill("OUTCOME_UNKNOWN"));
  },
);

test.for([
  ["the body of an `async with` in one line", "line", []],
  ["the entering of an `async with`, except in a finally block", "enter", ["left"]],
  ["the code after an except block whose ask has failed", "leak", []],
  ["the code that only an except block leads to, after a failed ask", "after", []],
  ["the code after an `async for`, after a failed ask", "loop", []],
] as const)("cancels %s", async ([, verb, notes]) => {
  expect(await jobs.cancelled(`${verb} ${verb}`)).toMatchObject(CANCELLED);
  await jobs.server.closed(`hang/${verb}`);
  expect(await jobs.notes(verb)).toEqual(notes);
});

const WAITS = `
import asyncio

seen = []

async def note(progress):
    await asyncio.sleep(0.001)
    seen.append(progress.text)

async def handle(message, ctx):
    if message.text == "timeout":
        try:
            await asyncio.wait_for(ctx.task("py.wait_for", "", on_progress=note), 0.05)
        except TimeoutError:
            return "timed out"
    if message.text == "finally":
        try:
            await ctx.task("py.work", "", on_progress=note)
        finally:
            options = dict(attempts_max=None, attempt_timeout=None, content_type="text/csv", on_progress=note)
            seen.append((await ctx.task("py.cleanup", "a,b", **options)).text)
    return seen
`;

describe("tasks", () => {
  const agent = new TaskAgent(node, "python");
  const address = "default/waits/one";

  beforeAll(async () => {
    await agent.deploy();
    const value = { language: "python", files: { "agent.py": WAITS } };
    const manifest = manifestOf("waits", { reentrant: true });
    await node.client.deploy({ manifest, source: { $case: "bundle", value } });
  });

  testTasks(node, agent);

  test("a timeout of asyncio ends the task", async () => {
    expect((await node.client.ask(address, "timeout")).text).toBe("timed out");
    await until(async () => (await node.client.actors.getActor({ address })).waits.length === 0);
    expect(await agent.queue("py.wait_for")).toBeUndefined();
  });

  test("a task in a finally block outlasts a cancellation, and so does its async progress callback", async () => {
    const seen = async (): Promise<string[]> => (await node.client.ask(address, "")).json();
    const work = agent.serve("py.work", aborted);
    const cleanup = agent.serve("py.cleanup", async (task) => {
      task.progress("half");
      await until(async () => (await seen()).length > 0);
      return "done";
    });
    await node.client.send(address, "finally", { id: "finally" });
    await until(() => work.attempts.length === 1);
    await node.client.cancel(address, "finally");
    await aborted(work.attempts[0]!);
    await expect.poll(seen).toEqual(["half", "done"]);
    expect(cleanup.attempts).toMatchObject([{ contentType: "text/csv" }]);
    expect(cleanup.attempts[0]!.timeoutMs).toBeGreaterThan(1e12);
  });
});
