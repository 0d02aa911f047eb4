/** Cancels the messages of an agent in Python. */
import { afterAll, beforeAll, expect, test } from "vitest";
import { CANCELLED, Jobs, testCancellation } from "../support/cancelled-jobs.ts";
import { KitNode } from "../web/kit-node.ts";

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

test.for([
  ["the entering of an `async with`, except in a finally block", "enter", ["left"]],
  ["the code after an except block whose ask has failed", "leak", []],
  ["the code that only an except block leads to, after a failed ask", "after", []],
  ["the code after an `async for`, after a failed ask", "loop", []],
] as const)("cancels %s", async ([, verb, notes]) => {
  expect(await jobs.cancelled(`${verb} ${verb}`)).toMatchObject(CANCELLED);
  await jobs.server.closed(`hang/${verb}`);
  expect(await jobs.notes(verb)).toEqual(notes);
});
