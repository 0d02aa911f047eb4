/** Serves queues with commands, and lists queues and tasks. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { EXIT } from "../../src/base/exit-codes.ts";
import { runCommand } from "../support/command-line.ts";
import { LAUNCHER, startServerProcess } from "../support/server.ts";
import { TaskAgent } from "../support/task-agent.ts";
import { until } from "../support/until.ts";
import { KitNode, manifestOf } from "../web/kit-node.ts";

const node = new KitNode();
const agent = new TaskAgent(node, "typescript");
const folder = mkdtempSync(join(tmpdir(), "caxton-task-"));

beforeAll(async () => {
  await node.start();
  await agent.deploy();
});

afterAll(async () => {
  await node.stop();
  rmSync(folder, { recursive: true });
});

const caxton = (...args: string[]) => runCommand(args, { CAXTON_ENDPOINT: node.server.endpoint });

/** By default, the command runs its input as a script. */
function serve(queue: string, command = ["sh"], flags: string[] = [], more = {}) {
  const args = ["task", "serve", queue, "--grace", "200ms", ...flags, "--", ...command];
  const env = { ...process.env, CAXTON_ENDPOINT: node.server.endpoint, ...more };
  const child = spawn(LAUNCHER, args, { env, cwd: folder, stdio: ["ignore", "ignore", "pipe"] });
  let log = "";
  child.stderr.on("data", (chunk: Buffer) => (log += chunk.toString()));
  onTestFinished(() => void child.kill("SIGKILL"));
  const logged = (text: string) => until(() => log.includes(text));
  return {
    child,
    logged,
    log: () => log,
    code: once(child, "close").then(([code]) => code as number),
  };
}

/** Waits for a command that writes the id of a process into a file. */
async function pidIn(name: string): Promise<number> {
  const file = join(folder, name);
  await until(() => existsSync(file) && readFileSync(file, "utf8").endsWith("\n"));
  return Number(readFileSync(file, "utf8"));
}

/** In a container, an orphan that has ended may stay a zombie. */
function ended(pid: number): Promise<void> {
  return until(() => {
    try {
      process.kill(pid, 0);
      return existsSync("/proc") && /\) Z /.test(readFileSync(`/proc/${pid}/stat`, "utf8"));
    } catch {
      return true;
    }
  });
}

test("the exit of a command decides the outcome of its task", async () => {
  const program = serve("exits");
  const cases = [
    [`echo '{"n": 12345678901234567890.0}'`, '{"n": 12345678901234567890.0}\n', "application/json"],
    [String.raw`printf '\357\273\2771\r\n'`, expect.stringMatching(/1\r\n$/), "text/plain"],
    ["true", "", "text/plain"],
    [String.raw`printf '\377'`, expect.anything(), "application/octet-stream"],
    ["sleep 600 > /dev/null & echo $! > left; echo done", "done\n", "text/plain"],
    ["(sleep 2; echo late) & echo early", "early\nlate\n", "text/plain"],
    [`exec echo unread\n${"#".repeat(1_000_000)}`, "unread\n", "text/plain"],
  ] as const;
  const failures = [
    [
      String.raw`seq 9999 >&2; printf '\033[2Jend' >&2; exit 3`,
      "TASK_FAILED",
      /3: [^]*9999\n.*end/,
    ],
    ["echo no funds >&2; exit 65", "TASK_REJECTED", /65: no funds/],
    ["kill -KILL $$", "OUTCOME_UNKNOWN", /SIGKILL/],
    ["sh -c 'kill -KILL $$'; exit", "OUTCOME_UNKNOWN", /137/],
    ["yes", "TASK_REJECTED", /limits.messageBytesMax/],
  ] as const;
  const inputs = [...cases, ...failures].map(([script]) => script);
  expect(await agent.runAll({ queue: "exits", inputs, attemptsMax: 1 })).toMatchObject([
    ...cases.map(([, result, type]) => ({ result, type })),
    ...failures.map(([, code, text]) => ({ code, error: expect.stringMatching(text) })),
  ]);
  await ended(await pidIn("left"));
  await program.logged("[2Jend");
  expect(program.log()).not.toContain("\x1b");
});

test("a command gets the facts of its attempt and its arguments, but not the token", async () => {
  const script = `[ $CAXTON_TASK_ATTEMPT = 2 ] && env && printf '%s|' "$@"`;
  const words = ["$HOME; x", "-o", "--help", "--"];
  serve("default/facts", ["sh", "-c", script, "sh", ...words], [], {
    CAXTON_TOKEN: "the-secret",
    CAXTON_SECRET_MODEL: "the-secret",
  });
  const { result } = await agent.run({ queue: "facts", idempotencyKey: "a b", retryDelayMs: 0 });
  expect(String(result).split("\n")).toEqual(
    expect.arrayContaining([
      "CAXTON_TASK_IDEMPOTENCY_KEY=a b",
      `CAXTON_TASK_SENDER=${agent.address("facts")}`,
      "CAXTON_TASK_CONTENT_TYPE=application/json",
      `${words.join("|")}|`,
    ]),
  );
  expect(result).not.toContain("the-secret");
});

test("bytes pass unchanged in both directions", async () => {
  const code = `export const onMessage = async ({ content }, ctx) => (await ctx.task("cat", content)).content;`;
  await node.deploy("bytes", code, {});
  serve("cat", ["cat"]);
  const binary = Buffer.from(Uint8Array.from({ length: 2_000_000 }, (_, i) => i % 256));
  for (const sent of [binary, Buffer.from("\uFEFF ü\0\r\n"), Buffer.from(" [1.0, 1e999]\n")])
    expect(sent.equals((await node.client.ask("default/bytes/one", sent)).bytes)).toBe(true);
});

test("a command has its whole input even if the program is killed", async () => {
  // Leaves the process group, so that the watchdog does not kill it before it reads.
  const reader = `const fs = require("fs");
    process.on("SIGUSR2", () => { fs.writeFileSync("count", fs.readFileSync(0).length + "\\n"); process.exit(); });
    fs.writeFileSync("reader", process.pid + "\\n");
    setInterval(() => {}, 1000);`;
  const start = `require("child_process").spawn(process.execPath, ["-e", process.argv[1]], { detached: true, stdio: [0] })`;
  const program = serve("whole", [process.execPath, "-e", start, reader]);
  await agent.send({ queue: "whole", bytes: 2_000_000, attemptsMax: 1 });
  const pid = await pidIn("reader");
  program.child.kill("SIGKILL");
  await program.code;
  process.kill(pid, "SIGUSR2");
  expect(await pidIn("count")).toBe(2_000_000);
});

test("a program without a folder for inputs takes no task", async () => {
  const program = serve("homeless", ["cat"], [], { TMPDIR: join(folder, "absent") });
  expect(await program.code).toBe(2);
  expect(program.log()).toContain("Set TMPDIR");
});

test("a cancellation kills a process group that ignores SIGTERM, and a stopped command has no result", async () => {
  serve("stopped", ["sh"], ["--grace", "1s"]);
  const stubborn = "trap '' TERM; sleep 600 & echo $! > stubborn; wait";
  await agent.send({ queue: "stopped", inputs: [stubborn] });
  const pid = await pidIn("stubborn");
  await node.client.cancel(agent.address("stopped"), "stopped");
  const inputs = ["trap 'echo $$ > asked; exit 0' TERM; sleep 600 & wait"];
  const order = { queue: "stopped", inputs, attemptTimeoutMs: 1000, attemptsMax: 1 };
  expect(await agent.run(order, "timed")).toMatchObject({ code: "OUTCOME_UNKNOWN" });
  await Promise.all([ended(pid), pidIn("asked")]);
});

test("the first signal waits for the running commands", async () => {
  const program = serve("drained", ["sh"], ["--slots", "1", "--queue-slots", "3"]);
  const script = "echo $$ > drained; until [ -e go ]; do sleep 0.02; done; echo finished";
  const outcome = agent.run({ queue: "drained", inputs: [script] });
  await pidIn("drained");
  expect(await agent.queue("drained")).toMatchObject({ slots: 1, queueSlots: 3 });
  program.child.kill("SIGTERM");
  await program.logged("waiting for 1 command");
  writeFileSync(join(folder, "go"), "");
  expect([await program.code, (await outcome).result]).toEqual([EXIT.ok, "finished\n"]);
});

test("the second signal stops the commands, and reports their interruption", async () => {
  const program = serve("aborted");
  const inputs = ["trap 'exit 0' TERM; sleep 600 & echo $! > aborted; wait"];
  const outcome = agent.run({ queue: "aborted", inputs, attemptsMax: 1 });
  const pid = await pidIn("aborted");
  program.child.kill("SIGINT");
  await program.logged("waiting for");
  program.child.kill("SIGINT");
  expect([await program.code, (await outcome).code]).toEqual([EXIT.interrupted, "OUTCOME_UNKNOWN"]);
  await ended(pid);
});

test("an abort interrupts a command whatever its exit code, but keeps a complete result", async () => {
  const program = serve("late", ["sh"], ["--grace", "10m"]);
  const child = `trap 'echo $$ > complete' TERM; : > trapped; until [ -e leave ]; do sleep 0.02; done`;
  const inputs = [
    `(${child}) > /dev/null 2>&1 & until [ -e trapped ]; do sleep 0.02; done; echo done`,
    ...[0, 65].map((code) => `trap 'exit ${code}' TERM; sleep 600 & echo $! > late-${code}; wait`),
  ];
  const outcomes = agent.runAll({ queue: "late", inputs, attemptsMax: 1 });
  await Promise.all(["complete", "late-0", "late-65"].map(pidIn));
  program.child.kill("SIGINT");
  await program.logged("waiting for");
  program.child.kill("SIGINT");
  // The report of the result waits for the command's child.
  await until(async () => (await agent.queue("late"))?.running === 1);
  writeFileSync(join(folder, "leave"), "");
  const interrupted = {
    code: "OUTCOME_UNKNOWN",
    error: expect.stringContaining("AbortError: The program is stopping"),
  };
  expect(await outcomes).toMatchObject([{ result: "done\n" }, interrupted, interrupted]);
});

test("no command outlives a program that is killed", async () => {
  const program = serve("killed");
  await agent.send({ queue: "killed", inputs: ["sleep 600 & echo $! > killed; wait"] });
  const pid = await pidIn("killed");
  program.child.kill("SIGKILL");
  await ended(pid);
});

test("a command that can't run stops the program", async () => {
  const file = join(folder, "script");
  const refusal = async (command: string) => {
    const { code, stderr } = await caxton("task", "serve", "never", "--", command);
    return `${code} ${stderr}`;
  };
  for (const command of ["no-such-command", folder, "echo hi"])
    expect(await refusal(command)).toMatch(/^2 error: Can't run .*no such executable/);
  for (const first of ["#!/bin/sh\r", "#!/usr/bin/env nosuchshell"]) {
    writeFileSync(file, `${first}\n`, { mode: 0o755 });
    expect(await refusal(file)).toMatch(/^2 error: Can't run .*its interpreter/);
  }
  writeFileSync(file, "#!/usr/bin/env sh\n");
  const program = serve("removed", [file]);
  await program.logged("serving default/removed");
  rmSync(file);
  await agent.send({ queue: "removed" });
  expect(await program.code).toBe(EXIT.usage);
});

test("a program waits until the cluster version has tasks", async () => {
  const directory = join(folder, "older");
  const older = await startServerProcess({ directory, sets: ["cluster.versionMax=11"] });
  onTestFinished(() => older.dispose());
  const program = serve("early", ["sh"], [], { CAXTON_ENDPOINT: older.endpoint });
  await program.logged("needs cluster version 12");
  await older.kill("SIGTERM");
  const sets = [`api.grpc.port=${older.grpcPort}`];
  const raised = await startServerProcess({ directory, sets });
  onTestFinished(() => raised.dispose());
  await program.logged("serving");
});

test("the node's refusal of a flag stops the program", async () => {
  const program = serve("refused", ["sh"], ["--lease", "0s"]);
  expect(await program.code).toBe(EXIT.invalid);
  expect(program.log()).toContain("lease_ms");
});

test("lists queues and tasks, with their texts escaped, and the tasks of an actor", async () => {
  const address = agent.address("list.v2");
  await agent.outcomes("list.v2");
  const { attempts, server } = agent.serve("list.v2", (task) => {
    task.progress("\x1b[31mhalf");
    throw new Error("first\n\x1b[2Jsecond");
  });
  const order = { queue: "list.v2", idempotencyKey: "order-7", retryDelayMs: 3_600_000 };
  await agent.send(order);
  await until(() => attempts.length === 1);
  expect((await caxton("task", "queues")).stdout).toMatch(/list\.v2 +served /);
  await server.stop();
  await until(async () => (await agent.queue("list.v2"))!.programs === 0);
  expect((await caxton("task", "queues")).stdout).toMatch(
    /list\.v2 +unserved +1 +0 +0m \d+s +0 +0/,
  );
  const { stdout } = await caxton("task", "list", "list.v2");
  expect(stdout).toMatch(
    /\norder-7 +default\/tasks\/list\.v2 +backoff for .*half.*first.*second\n$/,
  );
  expect(stdout).not.toContain("\x1b");
  expect(JSON.parse((await caxton("task", "list", "list.v2", "-o", "json")).stdout)).toMatchObject([
    { idempotencyKey: "order-7", attempts: 1, progress: "\x1b[31mhalf" },
  ]);
  expect((await caxton("task", "list", "a b")).code).toBe(EXIT.invalid);
  expect((await caxton("__complete", "--", "task", "list", "lis")).stdout).toBe("list.v2\tqueue\n");
  expect((await caxton("actor", "inspect", address)).stdout).toMatch(
    /tasks: +1 in the queue list\.v2/,
  );
  const plan = (await caxton("actor", "revert", address, "--to", "1", "--dry-run")).stdout;
  expect(plan).toMatch(/0 HTTP calls, 1 task and[^]* task .* list\.v2\n/);
  expect(plan).not.toContain("leaves out");
});

test("a deployment warns of a package that needs sockets, and a refusal names it", async () => {
  const deploy = (top: string) => {
    const files = {
      "index.ts": 'import { query } from "pg"; export const onMessage = () => query();',
      "node_modules/pg/index.js": `${top}; exports.query = require("pg-pool").query;`,
      "node_modules/pg-pool/index.js": "exports.query = () => process.env.PGHOST;",
    };
    const value = { language: "typescript", files };
    return node.client.deploy({
      manifest: manifestOf("pg", {}),
      source: { $case: "bundle", value },
    });
  };
  const finding = { at: "package pg", hint: expect.stringContaining("docs/agents/tasks.md") };
  await expect(deploy("null.x")).rejects.toMatchObject({ findings: [{ at: "program" }, finding] });
  expect((await deploy("")).warnings).toMatchObject([finding]);
});
