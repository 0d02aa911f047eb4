import { spawn, spawnSync } from "node:child_process";
import { globSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import type { Command } from "commander";
import { parseTarGzip } from "nanotar";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { parse } from "yaml";
import { tokenIn } from "../../cli/connection.ts";
import { createProgram } from "../../cli/program.ts";
import { EXIT } from "../../src/base/exit-codes.ts";
import { LAUNCHER, type ServerProcess, startServerProcess } from "../support/server.ts";
import { type Outcome, runCommand } from "../support/command-line.ts";
import { fixtureModule, fixturePath } from "../support/wire.ts";
import { TESTED_ELSEWHERE } from "./tested-elsewhere.ts";
import { VERSION } from "../../src/base/version.ts";

let server: ServerProcess;
const folder = mkdtempSync(join(tmpdir(), "caxton-cli-"));

beforeAll(async () => {
  server = await startServerProcess();
});

afterAll(async () => {
  await server.dispose();
  rmSync(folder, { recursive: true });
});

/** All command lines of these tests. */
const given: string[] = [];

/** Starts a command in a process of its own: it reads standard input, or does not end by itself. */
function start(args: readonly string[], stdin = "") {
  given.push(args.join(" "));
  const env = { ...process.env, CAXTON_ENDPOINT: server.endpoint };
  const child = spawn(LAUNCHER, args, { env, stdio: ["pipe", "pipe", "pipe"] });
  child.stdin.end(stdin);
  let stdout = "";
  let stderr = "";
  child.stdout.on("data", (chunk: Buffer) => (stdout += chunk.toString()));
  child.stderr.on("data", (chunk: Buffer) => (stderr += chunk.toString()));
  const ended = new Promise<Outcome>((resolve) => {
    child.once("close", (code) => resolve({ code, stdout, stderr }));
  });
  return { child, ended };
}

function caxton(...args: string[]): Promise<Outcome> {
  return caxtonWith({}, ...args);
}

function caxtonWith(env: Record<string, string>, ...args: string[]): Promise<Outcome> {
  given.push(args.join(" "));
  return runCommand(args, { CAXTON_ENDPOINT: server.endpoint, ...env });
}

async function json(...args: string[]): Promise<unknown> {
  const { code, stdout, stderr } = await caxton(...args, "-o", "json");
  expect({ code, stderr }).toMatchObject({ code: EXIT.ok });
  return JSON.parse(stdout) as unknown;
}

test("deploys, suspends, resumes and deletes an agent", async () => {
  const path = join(folder, "greeter");
  mkdirSync(path);
  writeFileSync(join(path, "greeter.wasm"), fixtureModule("echo"));
  writeFileSync(
    join(path, "agent.yaml"),
    "apiVersion: caxton/v1\nkind: Agent\nmetadata: {name: greeter}\n",
  );
  const deployed = await caxton("agent", "deploy", path);
  expect(deployed).toMatchObject({ code: EXIT.ok });
  expect(deployed.stdout).toMatch(/^default\/greeter is deployed, version [0-9a-f]{12}\n$/);
  expect(deployed.stderr).toMatch(/static: passed[^]*sandbox: passed[^]*contract: passed/);
  expect((await caxton("agent", "deploy", path)).stdout).toContain("is unchanged");

  expect((await caxton("agent", "list")).stdout).toMatch(
    /^NAMESPACE +NAME[^]*default +greeter +running/,
  );
  expect(await json("agent", "inspect", "greeter")).toMatchObject({
    name: "greeter",
    status: "running",
    manifest: { limits: { memoryPagesMax: 256 } },
  });

  const asked = await caxton("message", "ask", "--to", "default/greeter/x", "--content", "hello");
  expect(asked).toEqual({ code: EXIT.ok, stdout: "hello", stderr: "" });

  expect((await caxton("agent", "suspend", "greeter", "--reason", "tea")).code).toBe(EXIT.ok);
  expect(await json("agent", "inspect", "default/greeter")).toMatchObject({
    status: "suspended",
    reason: "tea",
  });
  expect((await caxton("agent", "resume", "greeter")).code).toBe(EXIT.ok);
  expect((await caxton("agent", "delete", "greeter")).code).toBe(EXIT.ok);
  expect(await caxton("agent", "inspect", "greeter")).toMatchObject({
    code: EXIT.notFound,
    stdout: "",
  });
});

describe("with an agent", () => {
  beforeAll(async () => {
    const manifest = join(folder, "probe.yaml");
    const spec = "spec: {attemptsMax: 1}";
    writeFileSync(
      manifest,
      `apiVersion: caxton/v1\nkind: Agent\nmetadata: {name: other}\n${spec}\n`,
    );
    const args = ["--name", "probe", "--manifest", manifest];
    expect(await caxton("agent", "deploy", fixturePath("probe"), ...args)).toMatchObject({
      code: EXIT.ok,
    });
  });

  test("reads content from standard input and detects its type", async () => {
    const args = ["message", "ask", "--to", "default/probe/in", "-", "-o", "json"];
    const { stdout } = await start(args, "self").ended;
    expect(JSON.parse(stdout)).toMatchObject({ reply: { content: "default/probe/in" } });
    const described = await caxton(
      ...["message", "ask", "--to", "default/probe/in", "--content", "message"],
      ...["--performative", "query-if", "--id", "m1", "--header", "a=1", "--client", "me"],
    );
    expect(described.stdout).toContain("m1|me|default/probe/in|query-if|text/plain|");
  });

  test("reports a duplicate message id", async () => {
    const send = () =>
      caxton("message", "send", "--to", "default/probe/dup", "--content", "self", "--id", "d1");
    expect((await send()).stdout).toMatch(/^d1 is accepted \(partition \d, frame \d+\)\n$/);
    expect((await send()).stdout).toContain("d1 was already accepted");
  });

  test("finds and cancels a running message, and says why others are not cancelled", async () => {
    const source = join(folder, "sleeper.ts");
    writeFileSync(source, "export const onMessage = (_, ctx) => ctx.sleep(600_000);");
    await caxton("agent", "deploy", source, "--name", "sleeper");
    const to = "default/sleeper/one";
    const cancel = async (...args: string[]) =>
      (await caxton("message", "cancel", to, ...args)).stdout;
    for (const id of ["runs", "waits"])
      await caxton("message", "send", "--to", to, "--content", "", "--id", id, "--client", "me");
    await expect
      .poll(async () => (await caxton("actor", "inspect", to)).stdout)
      .toMatch(/^handler: +runs from me$/m);
    expect(await json("actor", "inspect", to)).toHaveProperty("waits.0.messageId", "runs");
    expect(await cancel("waits", "--client", "me")).toBe(
      "waits is cancelled before its handler has begun\n",
    );
    expect(await cancel("waits", "--client", "me")).toBe("waits has already ended\n");
    expect(await cancel("runs")).toContain("add --sender");
    expect(await cancel("runs", "--sender", "me")).toBe(
      "runs is cancelled, and its handler is stopping\n",
    );
    expect(await json("message", "cancel", to, "absent", "--sender", "*")).toEqual({
      outcome: "not_found",
    });
    await expect
      .poll(async () => (await caxton("actor", "history", to)).stdout)
      .toContain("the code learns that its message is cancelled");
    expect((await caxton("message", "trace", "--message", "runs")).stdout).toContain(
      `cancel of ${to}: the message was cancelled`,
    );
    await caxton("agent", "delete", "sleeper", "--yes");
  });

  test("shows state, and inspects, resets and releases actors", async () => {
    const to = "default/probe/kept";
    await caxton("message", "ask", "--to", to, "--content", "put colour blue");
    expect((await caxton("state", "get", to, "colour")).stdout).toBe("blue");
    expect(await json("state", "list", to)).toMatchObject([{ key: "colour", value: "blue" }]);
    expect(await caxton("state", "get", to, "shape")).toMatchObject({ code: EXIT.notFound });
    expect(await json("actor", "inspect", to)).toMatchObject({ address: to, stateKeys: 1 });
    expect((await caxton("actor", "list", "--agent", "probe")).stdout).toContain(to);
    const byKey = ["--agent", "probe", "--key-prefix", to.split("/")[2]!];
    expect((await caxton("actor", "list", ...byKey)).stdout).toContain(to);
    expect((await caxton("actor", "reset", to, "--yes")).code).toBe(EXIT.ok);
    expect((await caxton("actor", "release", to)).stdout).toBe(`${to} is released\n`);
    expect((await caxton("state", "get", to, "colour")).stdout).toBe("blue");
  });

  test("lists, pauses, resumes and triggers schedules", async () => {
    const spec =
      "schedules: [{name: hour, cron: '@hourly', key: planned, content: put colour red}]";
    const file = join(folder, "planned.yaml");
    const head = "apiVersion: caxton/v1\nkind: Agent\nmetadata: {name: planned}";
    writeFileSync(file, `${head}\nspec: {${spec}}\n`);
    await caxton("agent", "deploy", fixturePath("probe"), "--manifest", file);
    const to = "default/planned/planned";
    expect((await caxton("schedule", "pause", "planned/hour")).stdout).toBe(
      "planned/hour is paused\n",
    );
    expect((await caxton("schedule", "trigger", "default/planned/hour")).stdout).toBe(
      `sent the message to ${to}\n`,
    );
    await expect.poll(async () => (await caxton("state", "get", to, "colour")).stdout).toBe("red");
    expect((await caxton("schedule", "resume", "planned/hour")).stdout).toMatch(
      / runs next \S+ \S+/,
    );
    const [row] = (await json("schedule", "list", "--agent", "planned")) as object[];
    expect(row).toMatchObject({ name: "hour", paused: false, receiver: to });
    expect(await caxton("schedule", "pause", "hour")).toMatchObject({ code: EXIT.usage });
    expect((await caxton("schedule", "pause", "planned/day")).stderr).toContain(
      "SCHEDULE_NOT_FOUND",
    );
    await caxton("agent", "delete", "planned", "--yes");
  });

  test("shows a message trace and the history of state", async () => {
    const to = "default/probe/traced";
    const ask = ["message", "ask", "--to", to, "--conversation", "talk", "--id", "t1"];
    await caxton(...ask, "--content", "put colour blue");
    const lines = (await caxton("message", "trace", "talk")).stdout.split("\n");
    expect(lines[1]).toMatch(
      / arrived +default\/probe\/traced +- +t1 +request of \S+: put colour blue$/,
    );
    expect(lines[2]).toMatch(
      / handled +default\/probe\/traced +[0-9a-f]{12} +t1 +put colour, reply to \S+$/,
    );
    expect(lines[3]).toMatch(/ arrived +\S+ +- +\S+ +inform of default\/probe\/traced: ok$/);
    const events = [{ kind: "arrived" }, { kind: "handled", effects: [{ kind: "state_put" }, {}] }];
    expect(await json("message", "trace", "--message", "t1")).toMatchObject({
      complete: true,
      events: [...events, {}],
    });
    expect(await caxton("message", "trace")).toMatchObject({ code: EXIT.usage });
    const history = await caxton("state", "history", to, "-o", "custom-columns=K:key,V:value");
    expect(history.stdout).toBe("K       V\ncolour  blue\n");
  });

  test("prints failures with hint, code and trace id; retries and drops the dead letter", async () => {
    const failed = await caxton(
      ...["message", "ask", "--to", "default/probe/bad", "--content", "throw boom"],
    );
    expect(failed).toMatchObject({ code: EXIT.failure, stdout: "" });
    expect(failed.stderr).toMatch(
      /^error: .*boom[^]*fix: [^]*code: AGENT_[^]*trace: [0-9a-f]{32}\n$/,
    );
    const letters = (await json("dead-letter", "list")) as { id: string }[];
    expect(letters).toMatchObject([{ message: { receiver: "default/probe/bad" }, attempts: 1 }]);
    expect((await caxton("dead-letter", "retry", letters[0]!.id)).stdout).toMatch(/ is back in/);
    // The retry fails again and makes a new dead letter.
    const again = async () => (await json("dead-letter", "list")) as { id: string }[];
    await expect.poll(again).toHaveLength(1);
    expect((await caxton("dead-letter", "drop", (await again())[0]!.id)).code).toBe(EXIT.ok);
    expect(await json("dead-letter", "list")).toEqual([]);
  });

  test("prints messages as they become durable", async () => {
    const args = ["message", "stream", "--address", "default/probe/seen", "--count", "1"];
    const { child, ended } = start([...args, "-o", "json"]);
    await new Promise<void>((resolve) =>
      child.stderr.on("data", (chunk: Buffer) => {
        if (chunk.toString().includes("subscribed")) resolve();
      }),
    );
    await caxton("message", "send", "--to", "default/probe/seen", "--content", "self");
    const { code, stdout } = await ended;
    expect(code).toBe(EXIT.ok);
    expect(JSON.parse(stdout)).toMatchObject({
      message: { receiver: "default/probe/seen", content: "self" },
    });
    const resumed = await caxton("message", "stream", "--resume", "x");
    expect(resumed).toMatchObject({ code: EXIT.invalid });
  });

  test("prints names and custom columns", async () => {
    expect(await caxton("agent", "list", "-o", "name")).toMatchObject({
      ...{ code: EXIT.ok, stdout: "default/probe\n" },
    });
    const columns = "custom-columns=NAME:.name,PAGES:manifest.limits.memoryPagesMax,NONE:nothing";
    expect((await caxton("agent", "inspect", "probe", "-o", columns)).stdout).toBe(
      "NAME   PAGES  NONE\nprobe  256    -\n",
    );
  });

  test("colours a status, but not with --no-color", async () => {
    const colours = { FORCE_COLOR: "1" };
    const coloured = await caxtonWith(colours, "agent", "list");
    expect(coloured.stdout).toContain("\x1b[32mrunning\x1b[39m");
    const plain = await caxtonWith(colours, "--no-color", "agent", "list");
    expect(plain.stdout).toMatch(/^NAMESPACE [^\x1b]* running [^\x1b]*$/);
  });

  test("--watch prints the answer and then changes", async () => {
    const args = ["actor", "list", "--agent", "probe", "--watch", "--interval", "20ms"];
    const { child, ended } = start(args);
    const chunks: string[] = [];
    const came = new Promise((resolve) =>
      child.stdout.on("data", (chunk: Buffer) => {
        chunks.push(chunk.toString());
        if (chunks.length === 1) start(["message", "ask", "--to", "default/probe/watched"]);
        if (chunk.toString().includes("default/probe/watched")) resolve(chunk);
      }),
    );
    await came;
    child.kill();
    await ended;
    expect(chunks[0]).toMatch(/^ADDRESS +STATUS/);
    expect(chunks.slice(1).join("")).toMatch(/^\+ default\/probe\/watched +\w+/m);
  });

  test("top prints once without a terminal", async () => {
    const { code, stdout } = await caxton("top", "--interval", "1ms");
    expect(code).toBe(EXIT.ok);
    const screen = /^\S+ {3}(\S+) .*ready[^]*turns\/s \d[^]*^WORKER[^]*^AGENT[^]*probe/m;
    expect(screen.exec(stdout)?.[1]).toBe(VERSION);
    expect(await json("top", "--interval", "1ms")).toMatchObject({
      agents: [{ agent: "default/probe", status: "running" }],
      total: { partitions: [0, 1, 2, 3], ready: true },
    });
  });

  test("bash completes names from the server", async () => {
    await caxton("message", "ask", "--to", "default/probe/tabbed");
    const script = `eval "$("$0" completion bash)"
      COMP_WORDS=("$0" --endpoint "$1" message send --to default/probe/tab)
      COMP_CWORD=6
      _caxton "$0"
      printf '%s\\n' "\${COMPREPLY[@]}"`;
    // The script gives up soon when the server does not answer.
    const completed = () =>
      spawnSync("bash", ["-c", script, LAUNCHER, server.endpoint]).stdout.toString();
    await expect.poll(completed).toBe("default/probe/tabbed\n");
  });

  test("prints kept log lines and then new ones", async () => {
    const say = (key: string, content: string) =>
      caxton("message", "ask", "--to", `default/probe/${key}`, "--content", content);
    const { child, ended } = start(["agent", "logs", "probe", "-f", "--actor", "logs"]);
    const first = new Promise((resolve) => child.stdout.once("data", resolve));
    await say("logs", "log 2 one");
    await first;
    await say("elsewhere", "console two");
    const warnings = await caxton("agent", "logs", "probe", "--level", "warn", "--actor", "logs");
    expect(warnings.stdout).toMatch(/^[\d-]{10} [\d:.]{12}Z warn {2}default\/probe\/logs one\n$/);
    child.kill();
    expect((await ended).stdout).not.toContain("two");
    expect(await json("agent", "logs", "probe", "--tail", "1")).toMatchObject({
      address: "default/probe/elsewhere",
      level: "info",
      rolledBack: false,
    });
    expect(await caxton("agent", "logs", "nobody")).toMatchObject({ code: EXIT.notFound });
  });

  test("shows the supervision tree and the node", async () => {
    expect((await caxton("supervisor", "tree")).stdout).toMatch(/^node [^]*probe/);
    expect((await caxton("node", "status", "-o", "wide")).stdout).toMatch(
      /ready: +yes[^]*PARTITION[^]*messageBytesMax +4194304/,
    );
    expect((await caxton("cluster", "status")).stdout).toMatch(
      /^All 4 partitions work on 1 node\. \S+ runs alone, without a cluster\.\n/,
    );
    expect(await json("health")).toEqual({ ready: true, notReady: [] });
    expect(await json("version")).toMatchObject({ server: { apiVersion: "caxton.v1" } });
  });
});

test("a connection sends the newest token that its file has had", () => {
  const folder = mkdtempSync(join(tmpdir(), "caxton-token-"));
  const tokenFile = join(folder, "token");
  writeFileSync(tokenFile, "first\n");
  const token = tokenIn(tokenFile) as () => string;
  const seen = ["second\n", "", "two\nlines"].map(
    (text) => (writeFileSync(tokenFile, text), token()),
  );
  rmSync(folder, { recursive: true });
  expect([...seen, token()]).toEqual(Array(4).fill("second"));
});

test("does not print an excess argument, which may be a secret", () => {
  const { status, stderr } = spawnSync(LAUNCHER, ["secret", "set", "bank", "the-key"], {
    encoding: "utf8",
  });
  expect([status, stderr]).toEqual([EXIT.usage, expect.stringContaining("too many arguments")]);
  expect(stderr).not.toContain("the-key");
});

test("a support bundle has diagnostics and no private data", async () => {
  const path = join(folder, "bundle.tar.gz");
  const manifest = join(folder, "secretive.yaml");
  const spec = {
    config: { token: 'tell-nobody-"1"' },
    egress: [
      {
        host: "example.com",
        paths: ["/tell-nobody-2"],
        headers: { authorization: "Token tell-nobody-3" },
      },
    ],
    http: [{ path: "/tell-nobody-4", public: true }],
    tools: [{ name: "look", description: "Looks.", content: "tell-nobody-5" }],
    attemptsMax: 1,
  };
  const metadata = { name: "secretive" };
  writeFileSync(
    manifest,
    JSON.stringify({ apiVersion: "caxton/v1", kind: "Agent", metadata, spec }),
  );
  await caxton("agent", "deploy", fixturePath("probe"), "--manifest", manifest);
  const token = `caxton_${"0".repeat(56)}`;
  const told = [
    ...['tell-nobody-"1"', "tell-nobody-3", "Bearer tell-nobody-6", token],
    "https://me:tell-nobody@example.com/hook/tell-nobody-a-long-key?key=tell-nobody",
    "/events/default/secretive/a/tell-nobody",
  ].join(" ");
  for (const verb of ["log 3", "fail"]) {
    await caxton("message", "ask", "--to", "default/secretive/b", "--content", `${verb} ${told}`);
  }
  const secret = ["--to", "default/secretive/a", "--content", "put key tell-nobody-either"];
  await caxton("message", "send", ...secret);
  const { files } = (await json("support", "bundle", "--file", path)) as { files: string[] };
  const unpacked = await parseTarGzip(readFileSync(path));
  const texts = new Map(unpacked.map(({ name, text }) => [name.split("/")[1]!, text]));
  expect([...texts.keys()].sort()).toEqual(files);
  expect(files).toEqual([
    ...["agents.json", "cluster.json", "config.json", "dead-letters.json", "machine.json"],
    ...["metrics.txt", "nodes.json", "server.log", "supervisor.json", "versions.json"],
  ]);
  expect(texts.get("agents.json")).toContain('"token"');
  expect(texts.get("metrics.txt")).toContain("caxton_ready 1");
  expect(texts.get("agents.json")).toContain('"authorization"');
  expect(texts.get("server.log")).toContain("https://(hidden)@example.com/hook/(hidden)?(hidden)");
  expect([...texts.values()].join("")).not.toMatch(new RegExp(`.{0,80}(tell-nobody|${token})`));
  expect(await caxton("support", "bundle", "--file", path)).toMatchObject({ code: EXIT.usage });
});

describe("texts of agents and clients", () => {
  const HOSTILE =
    "\x1b[31mred\x1b]0;title\x07\x9b2J\u202eexe\u2066\rover\nerror: forged\n  code: FORGED";
  const RAW = /[\x00-\x09\x0b-\x1f\x7f-\x9f\u202e\u2066]|^(error: forged| {2}code: FORGED)/m;
  const to = "default/hostile/a\u202eb";
  const ask = (content: string) => ["message", "ask", "--to", to, "--content", content];
  const key = "k\x1b[2J\u202e\nerror:";

  beforeAll(async () => {
    await caxton("agent", "deploy", fixturePath("probe"), "--name", "hostile");
    await caxton(...ask(`put ${key} ${HOSTILE}`));
    await caxton(...ask(`log 3 ${HOSTILE}`));
  });

  test("can't control the terminal or forge lines, in any format", async () => {
    for (const args of [
      ask(`fail ${HOSTILE}`),
      ["agent", "logs", "hostile"],
      ["agent", "suspend", "hostile", "--reason", HOSTILE],
      ["agent", "inspect", "hostile"],
      ["agent", "resume", "hostile"],
      ["state", "list", to],
      ["actor", "list"],
      ["supervisor", "tree"],
      ["agent", "\x1b[31m"],
    ]) {
      for (const format of ["table", "name", "json", "yaml"]) {
        const { stdout, stderr } = await caxton(...args, "-o", format);
        expect(stdout + stderr, `${args[1]} as ${format}`).toMatch(/./);
        expect(stdout + stderr, `${args[1]} as ${format}`).not.toMatch(RAW);
      }
    }
    expect((await caxton("agent", "logs", "hostile")).stdout).toContain(
      "\\x0dover\n    error: forged",
    );
  });

  test("keep their values in JSON and YAML", async () => {
    const entry = { key, value: HOSTILE };
    expect(await json("state", "get", to, key)).toMatchObject(entry);
    expect(parse((await caxton("state", "get", to, key, "-o", "yaml")).stdout)).toMatchObject(
      entry,
    );
  });

  test("are raw as contents in a pipe, and escaped on a terminal", async () => {
    expect((await caxton("state", "get", to, key)).stdout).toBe(HOSTILE);
    const { isTTY } = process.stdout;
    process.stdout.isTTY = true;
    const { stdout } = await caxton(...ask(`get ${key}`)).finally(
      () => (process.stdout.isTTY = isTTY),
    );
    expect(stdout).toBe(
      "\\x1b[31mred\\x1b]0;title\\x07\\x9b2J\\u202eexe\\u2066\\x0dover\nerror: forged\n  code: FORGED\n",
    );
  });

  test("are escaped in the log of the node, in both formats", () => {
    const log = JSON.stringify(new URL("../../src/base/log/log.ts", import.meta.url).href);
    const program = `import { createLogger } from ${log};
      const text = process.argv[1];
      for (const format of ["json", "pretty"]) createLogger({ level: "info", format }).info({ text }, text);`;
    const { stderr } = spawnSync(process.execPath, ["-e", program, HOSTILE], { encoding: "utf8" });
    expect(JSON.parse(stderr.split("\n")[0]!)).toMatchObject({ msg: HOSTILE });
    expect(stderr).toContain("INFO: \\x1b[31mred");
    expect(stderr).not.toMatch(RAW);
  });

  test("have no way around cli/terminal.ts", () => {
    const files = globSync(join(import.meta.dirname, "../../cli/**/*.ts"));
    const writing = files.filter((file) =>
      /std(out|err)\.write|console\.\w+\(/.test(readFileSync(file, "utf8")),
    );
    expect(writing.map((file) => basename(file))).toEqual(["terminal.ts"]);
  });
});

test("validates, shows, compares and reloads the configuration", async () => {
  const file = join(folder, "caxton.yaml");
  writeFileSync(file, "limits: {messageBytesMx: 1}\n");
  const bad = await caxton("config", "validate", file);
  expect(bad.code).toBe(EXIT.invalid);
  expect(bad.stderr).toMatch(
    /limits\.messageBytesMx: unknown key\n {2}fix: Did you mean "messageBytesMax"\?/,
  );
  writeFileSync(file, "limits: {messageBytesMax: 1000}\nlog: {level: warn}\n");
  expect((await caxton("config", "validate", file)).stdout).toBe(`${file} is valid.\n`);
  const shown = await caxton("config", "show");
  expect(shown.stdout).toMatch(/^api\.rest\.port +0 +flag$/m);
  expect(shown.stdout).toMatch(/^limits\.messageBytesMax +4194304 +default$/m);
  const { stdout } = await caxton("config", "diff", file);
  expect(stdout).toMatch(/^limits\.messageBytesMax +4194304 +1000 +reload$/m);
  expect(stdout).toMatch(/^partitions\.count +4 +16 +restart$/m);
  expect(await json("config", "reload")).toEqual({ applied: [], needsRestart: [] });
  expect((await caxton("config", "docs")).stdout).toMatch(/^log\.level +"info" +CAXTON_LOG_LEVEL/m);
});

test("creates, lists and revokes tokens, and prints the secret alone", async () => {
  const created = await caxton("auth", "token", "create", "laptop", "--expires", "1d");
  expect(created.stdout).toMatch(/^caxton_[0-9a-f]{56}\n$/);
  expect(created.stderr).toContain("It is not shown again.");
  const tokenFile = join(folder, "laptop.token");
  writeFileSync(tokenFile, created.stdout);
  const refused = await caxton("auth", "token", "list");
  expect(refused).toMatchObject({ code: EXIT.denied, stdout: "" });
  expect(refused.stderr).toContain("fix: Name a file with your token in CAXTON_TOKEN_FILE");
  const env = { CAXTON_TOKEN_FILE: tokenFile };
  const revoked = await caxtonWith(env, "auth", "token", "revoke", "laptop", "--even-last");
  expect(revoked.stdout).toBe("Revoked 1 token.\n");
});

test("sets a secret from standard input, lists and removes it", async () => {
  const set = await start(["secret", "set", "bank", "--namespace", "shop"], "s3cret\n").ended;
  expect(set).toEqual({ code: EXIT.ok, stdout: "Set bank for the agents in shop.\n", stderr: "" });
  expect((await caxton("secret", "list")).stdout).toMatch(/^NAMESPACE +NAME +CHANGED\nshop +bank /);
  const other = await caxton("secret", "remove", "bank");
  expect(other).toMatchObject({ code: EXIT.notFound, stdout: "" });
  const removed = await caxton("secret", "remove", "bank", "--namespace", "shop");
  expect(removed.stdout).toBe("Removed bank from shop.\n");
});

test("declares, shows and deletes a namespace", async () => {
  const create = ["namespace", "create", "pay", "--caller", "shop/cart", "--caller", "support"];
  expect((await caxton(...create)).stdout).toBe("pay is declared\n");
  expect((await caxton(...create)).stdout).toBe("pay was declared already\n");
  expect((await caxton("namespace", "create", "pay")).stderr).toContain("NAMESPACE_EXISTS");
  expect((await caxton("namespace", "list")).stdout).toMatch(/\npay +yes +0 +shop\/cart,support/);
  expect((await caxton("namespace", "inspect", "pay")).stdout).toMatch(/publish:? +pay\.>\n/i);
  const { stdout } = await caxton("namespace", "inspect", "pay", "--manifest");
  expect(parse(stdout)).toMatchObject({ spec: { callers: ["shop/cart", "support"] } });
  expect(await caxton("namespace", "delete", "pay")).toMatchObject({ code: EXIT.ok });
  expect(await caxton("namespace", "inspect", "pay")).toMatchObject({ code: EXIT.notFound });
});

test("these tests run every command that calls a server", () => {
  const leaves = (command: Command, path: string): string[] =>
    command.commands.length === 0
      ? [path]
      : command.commands.flatMap((inner) => leaves(inner, `${path} ${inner.name()}`.trim()));
  const expected = leaves(createProgram(), "").filter((path) => !TESTED_ELSEWHERE.includes(path));
  expect(
    expected.filter((path) => !given.some((line) => `${line} `.startsWith(`${path} `))),
  ).toEqual([]);
});

test("lists every finding of a refused manifest", async () => {
  const manifest = join(folder, "bad.yaml");
  writeFileSync(manifest, "apiVersion: caxton/v1\nkind: Agent\nmetadata: {nme: x}\n");
  const { code, stderr } = await caxton(
    ...["agent", "deploy", fixturePath("echo"), "--manifest", manifest],
  );
  expect(code).toBe(EXIT.invalid);
  expect(stderr).toContain("metadata.name: is required");
  expect(stderr).toContain('metadata.nme: unknown key (Did you mean "name"?)');
});

test("ignores empty variables", async () => {
  const empty = { CAXTON_TOKEN_FILE: "", CAXTON_CA_FILE: "", CAXTON_ENDPOINT: "" };
  const { stderr } = await caxtonWith(empty, "version", "--endpoint", server.endpoint);
  expect(stderr).toBe("");
});

test("fails if its output can't be written, but not if nobody reads it", async () => {
  const script = '"$0" version > /dev/full';
  const env = { ...process.env, CAXTON_ENDPOINT: server.endpoint };
  const full = spawnSync("sh", ["-c", script, LAUNCHER], { env, encoding: "utf8" });
  expect(full.status).toBe(EXIT.failure);
  expect(full.stderr).toMatch(/^error: The output can't be written: ENOSPC.*\n$/);
  const { child, ended } = start(["version"]);
  child.stdout.destroy();
  expect(await ended).toEqual({ code: EXIT.ok, stdout: "", stderr: "" });
});

test("reads a slow pipe, and writes more output than a pipe holds", async () => {
  await caxton("agent", "deploy", fixturePath("echo"), "--name", "piped");
  // The content exceeds the pipe's buffer, so the writer pauses while the command reads.
  const writer = '{ printf %s "$1"; sleep 0.2; }';
  // The reader pauses after the first byte, so the pipe is full when the command has ended its work.
  const slowly = "{ dd bs=1 count=1; sleep 0.5; cat; }";
  const script = `${writer} | "$0" message ask --to default/piped/a - | ${slowly} | wc -c`;
  const env = { ...process.env, CAXTON_ENDPOINT: server.endpoint };
  const args = ["-c", script, LAUNCHER, "x".repeat(120_000)];
  const { stdout, stderr } = spawnSync("sh", args, { env, encoding: "utf8" });
  expect(Number(stdout), stderr).toBe(120_000);
});
