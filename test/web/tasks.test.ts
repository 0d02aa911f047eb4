/** Runs the tasks of a TypeScript agent in programs of the TypeScript library, on one node. */
import { afterAll, beforeAll } from "vitest";
import { TaskAgent, testTasks } from "../support/task-agent.ts";
import { KitNode } from "./kit-node.ts";

const node = new KitNode(["storage.sizeBytesMax=1073741824"]);
const agent = new TaskAgent(node, "typescript");

beforeAll(async () => {
  await node.start();
  await agent.deploy();
});

afterAll(() => node.stop());

testTasks(node, agent);
