/** `caxton agent test`, with the tests of an example agent. */
import { spawnSync } from "node:child_process";
import { copyFileSync, mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { afterAll, expect, test } from "vitest";
import { EXIT } from "../../src/base/exit-codes.ts";
import { LAUNCHER } from "../support/server.ts";
import { fixturePath, manifest } from "../support/wire.ts";

const root = mkdtempSync(join(tmpdir(), "caxton-agent-test-"));
afterAll(() => rmSync(root, { recursive: true }));

function agentTest(name: string, files: Record<string, string>) {
  const folder = join(root, name);
  mkdirSync(folder);
  copyFileSync(fixturePath("adder"), join(folder, "adder.wasm"));
  writeFileSync(join(folder, "agent.yaml"), manifest("adder"));
  for (const [file, text] of Object.entries(files)) writeFileSync(join(folder, file), text);
  // Nodes of the tests write their data here, so that the test below finds leftovers.
  const env = { ...process.env, TMPDIR: root, NO_COLOR: "1" };
  return spawnSync(LAUNCHER, ["agent", "test", folder], { env, encoding: "utf8" });
}

const GOOD = `
import { assert, startNode, test } from "caxton/test";

const to = "default/adder/a";

test("replies, state and failures", async (t) => {
  const node = await startNode();
  t.after(() => node.stop());
  await assert.rejects(node.ask(to, "1"), { code: "AGENT_NOT_FOUND" });
  await node.deploy(".");
  await node.send(to, "40");
  assert.equal(await node.cancel(to, "early"), "CANCEL_OUTCOME_NOT_FOUND");
  await assert.rejects(node.ask(to, "9", { id: "early" }), { code: "MESSAGE_CANCELLED" });
  const reply = await node.ask(to, "2");
  assert.equal(reply.text, "42 2");
  assert.equal(reply.sender, to);
  assert.equal((await node.state(to, "total"))?.text, "42 2");
  assert.equal(await node.state(to, "none"), undefined);
  assert.equal(await node.state("default/adder/nobody", "total"), undefined);
});

test("a restart is a crash: what was acknowledged stays, and all happens once", async (t) => {
  const node = await startNode();
  t.after(() => node.stop());
  await node.deploy(".");
  const ids = Array.from({ length: 50 }, (_, n) => \`id-\${n}\`);
  const asked = ids.map((id) => node.ask(to, "1", { id }).then(() => "ok", (error) => error.code));
  await asked[0];
  await node.restart();
  for (const outcome of await Promise.all(asked)) assert.match(outcome, /^(ok|UNAVAILABLE)$/);
  await Promise.all(ids.map((id) => node.ask(to, "1", { id })));
  assert.equal((await node.ask(to, "0")).text, "50 51");
});
`;

const PAYER = `
export async function onMessage(message, ctx) {
  const task = ctx.task("bank", message.text, { attemptsMax: 1 });
  const outcome = await task.then(({ text }) => text, ({ code }) => code);
  ctx.state.put(message.text, outcome);
  return outcome;
}`;

const TASKS = `
import { assert, startNode, TaskRejection, test } from "caxton/test";

test("a stand-in serves tasks, and keeps its attempt through a restart", async (t) => {
  const node = await startNode();
  t.after(() => node.stop());
  await node.deploy("payer.ts", { manifest: "payer.yaml" });
  await assert.rejects(node.serve("a b", () => ""), { code: "INVALID_ARGUMENT" });
  const [begun, restarted] = [Promise.withResolvers(), Promise.withResolvers()];
  await node.serve("bank", async (task) => {
    if (task.text === "too much") throw new TaskRejection("no funds");
    begun.resolve();
    await restarted.promise;
    return "paid " + task.text;
  });
  const to = "default/payer/a";
  assert.equal((await node.ask(to, "too much")).text, "TASK_REJECTED");
  await node.send(to, "5", { id: "pay" });
  await begun.promise;
  const restart = node.restart();
  restarted.resolve();
  await restart;
  assert.equal((await node.ask(to, "6")).text, "paid 6");
  assert.equal((await node.state(to, "5"))?.text, "paid 5");
});
`;

const FAILING = `
import { assert, test } from "caxton/test";

test("two and two", () => assert.equal(2 + 2, 5));
`;

test("starts nodes for the tests and removes their data", () => {
  const { stdout, status } = agentTest("good", { "adder.test.ts": GOOD });
  expect(stdout).toMatch(/pass 2\n[^]*fail 0\n/);
  expect(status).toBe(EXIT.ok);
  expect(readdirSync(root)).toEqual(["good"]);
});

test("lets a test stand in for the program of a queue", () => {
  const files = { "payer.ts": PAYER, "payer.yaml": manifest("payer"), "payer.test.ts": TASKS };
  const { stdout, status } = agentTest("tasks", files);
  expect(stdout).toMatch(/pass 1\n[^]*fail 0\n/);
  expect(status).toBe(EXIT.ok);
});

test("shows a failed test and exits with an error", () => {
  const { stdout, status } = agentTest("failing", { "sum.test.ts": FAILING });
  expect(stdout).toMatch(/two and two[^]*fail 1\n/);
  expect(status).toBe(1);
});

test("accepts import and require in a package of type commonjs, as `npm init` writes it", () => {
  const { stdout, status } = agentTest("commonjs", {
    "package.json": '{ "type": "commonjs" }',
    "one.ts": "export const one: number = 1;",
    "two.js": "module.exports = 2;",
    "imports.test.ts": `import { assert, test } from "caxton/test";
      import { one } from "./one.ts";
      import two from "./two.js";
      test("imports", () => assert.equal(one + two, 3));`,
    "requires.test.ts": `const two: number = require("./two.js");
      require("node:test")("requires", () => require("node:assert").equal(two, 2));`,
  });
  expect(stdout).toMatch(/pass 2\n[^]*fail 0\n/);
  expect(status).toBe(EXIT.ok);
});

test("refuses a folder without tests", () => {
  const { stderr, status } = agentTest("none", {});
  expect(status).toBe(EXIT.usage);
  expect(stderr).toContain("has no tests");
});

test("runs the tests of several agents, each in its folder, but not those of other projects", () => {
  const folder = join(root, "several");
  const files = {
    "one/agent.yaml": manifest("one"),
    "one/lib/a.test.ts": `import { assert, test } from "caxton/test";
      test("one", () => assert.match(process.cwd(), /several.one$/));`,
    "other/b.test.ts": "throw new Error('not an agent')",
  };
  for (const [file, text] of Object.entries(files)) {
    mkdirSync(dirname(join(folder, file)), { recursive: true });
    writeFileSync(join(folder, file), text);
  }
  const { stdout, status } = spawnSync(LAUNCHER, ["agent", "test", folder], { encoding: "utf8" });
  expect(stdout).toMatch(/pass 1\n[^]*fail 0\n/);
  expect(status).toBe(EXIT.ok);
});
