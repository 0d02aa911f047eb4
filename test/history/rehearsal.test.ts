/** New code on the logged inputs of real actors: `actor replay --with`, dry runs, the first step of rollouts, and exports. */
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import type { CaxtonClient } from "../../sdk/client-ts/index.ts";
import { readRecording } from "../../src/history/shadow-replay/recording-file.ts";
import { EXIT } from "../../src/base/exit-codes.ts";
import { runCommand } from "../support/command-line.ts";
import { type ServerProcess, startServerProcess } from "../support/server.ts";
import { agentManifest, Callers, readAll, WITH_OPERATOR } from "../support/teams.ts";
import { until } from "../support/until.ts";
import { AgentFolders, NO_DIFFERENCE, type PlainReport } from "./rehearsal-folders.ts";

const SECRET = "the-key-of-the-model";
const root = mkdtempSync(join(tmpdir(), "caxton-rehearsal-"));
let server: ServerProcess;
let callers: Callers;
let client: CaxtonClient;
let agents: AgentFolders;
let origin: string;
let requests = 0;

const model = createServer((request, response) => {
  requests++;
  request.resume().on("end", () => {
    response.write("one ");
    setTimeout(() => response.write("two "), 10);
    setTimeout(() => response.end("three"), 20);
  });
});

beforeAll(async () => {
  await new Promise<void>((resolve) => model.listen(0, "127.0.0.1", resolve));
  origin = `http://127.0.0.1:${(model.address() as AddressInfo).port}`;
  mkdirSync(join(root, "secrets"));
  writeFileSync(join(root, "secrets/model"), SECRET, { mode: 0o600 });
  const sets = [
    `egress.secretsDirectory=${join(root, "secrets")}`,
    "partitions.count=1",
    "egress.allowedAddresses=127.0.0.1",
  ];
  server = await startServerProcess({ sets, env: WITH_OPERATOR });
  callers = new Callers(server);
  client = callers.admin;
  const token = WITH_OPERATOR.CAXTON_OPERATOR_TOKEN;
  agents = new AgentFolders(root, { CAXTON_ENDPOINT: server.endpoint, CAXTON_TOKEN: token });
});

afterAll(async () => {
  callers.close();
  model.close();
  await server.dispose();
  rmSync(root, { recursive: true });
});

const ask = async (address: string, text: string): Promise<string> =>
  (await client.ask(`default/${address}`, text)).text;

describe("an agent with every kind of effect", () => {
  const code = () => `
let count = 0;
let ticks = 0;
let ticking;
let release;
const tick = () => { if (++ticks === 3) clearInterval(ticking); };
export async function onMessage(message, ctx) {
  const word = message.text;
  ctx.state.put("count", ++count);
  if (word === "echo") return "echo " + count;
  if (word === "ticks") return String(ticks);
  if (word === "tick") return void (ticking = setInterval(tick, 5));
  if (word === "chance") return [Math.random(), crypto.randomUUID(), Date.now(), ctx.variant("tone")];
  if (word === "sleep") return ctx.sleep(5).then(() => "slept");
  if (word === "hold") return new Promise((resolve) => (release = resolve));
  if (word === "release") return void release("released");
  if (word === "ask") {
    ctx.emit("asked", { count });
    const all = ["p", "q"].map((key) => ctx.ask("default/all/" + key, "echo"));
    return (await Promise.all(all)).map(({ text }) => text);
  }
  if (word === "event") {
    const { path, message: settled } = ctx.event("go", { timeoutMs: 60000 });
    ctx.state.put("event", path);
    return (await settled).text;
  }
  if (word === "abort") {
    const controller = new AbortController();
    const { message: never } = ctx.event("never", { timeoutMs: 60000, signal: controller.signal });
    controller.abort();
    return never.catch(() => "aborted");
  }
  const body = "a long prompt ".repeat(200) + "the end";
  const response = await fetch("${origin}/chat", { method: "POST", body, signal: AbortSignal.timeout(60000) });
  if (word === "pipe") return ctx.pipe(response);
  for await (const part of response.body) ctx.write(part);
  return "streamed";
}
export default {
  fetch: async (request) => new Response((await fetch("${origin}/page")).body, { headers: { "x-count": String(count) } }),
};`;
  const spec = () => ({
    reentrant: true,
    egress: [{ host: origin, headers: { authorization: "Bearer {{secrets.model}}" } }],
    http: [{ method: "GET", path: "/page", key: "a", public: true }],
    flags: { tone: { split: { dry: 100, warm: 0 } } },
  });
  const edited = (...pairs: [string, string][]): string =>
    agents.write(
      "all",
      pairs.reduce((text, pair) => text.replace(...pair), code()),
      spec(),
    );
  const state = (key: string) =>
    client.state.getState({ address: "default/all/a", key }).then(
      ({ entry }) => Buffer.from(entry!.value).toString(),
      () => undefined,
    );
  let eventPath: string;

  beforeAll(async () => {
    await agents.deploy("all", code(), spec());
    for (const word of ["echo", "chance", "sleep", "ask", "stream", "pipe", "abort", "tick"]) {
      await ask("all/a", word);
    }
    await until(async () => (await ask("all/a", "ticks")) === "3");
    await agents.ok("flag", "set", "default/all", "tone", "warm");
    expect(await ask("all/a", "chance")).toContain("warm");
    const rest = `http://127.0.0.1:${server.restPort}`;
    expect(await (await fetch(`${rest}/agents/default/all/page`)).text()).toBe("one two three");
    const waits = [ask("all/a", "hold"), ask("all/a", "event")];
    await until(async () => (await state("event")) !== undefined);
    eventPath = (await state("event"))!;
    await ask("all/a", "release");
    await fetch(rest + eventPath, { method: "POST", body: "settled" });
    expect(await Promise.all(waits)).toEqual(["released", "settled"]);
    await ask("all/a", "echo");
  });

  test("shows no difference for code that behaves the same, and sends and changes nothing", async () => {
    const facts = async () => [
      requests,
      await state("count"),
      await agents.ok("agent", "versions", "default/all"),
      (await client.actors.getActor({ address: "default/all/p" })).actor,
    ];
    const before = await facts();
    const same = await agents.replay("all/a", edited());
    expect(same).toMatchObject(NO_DIFFERENCE);
    expect(same.turnsCompared).toBeGreaterThan(25);
    expect(Number(same["fuelAfter"]) / Number(same["fuelBefore"])).toBeCloseTo(1, 1);
    // Another variable makes another program, which gets the state through an upgrade.
    const upgraded = edited(["let count", "export let unused = [1];\nlet count"]);
    const turnsCompared = same.turnsCompared - 1;
    expect(await agents.replay("all/a", upgraded, "--since", "2")).toMatchObject({
      ...NO_DIFFERENCE,
      turnsCompared,
    });
    expect(await facts()).toEqual(before);
  });

  test("matches replies and timers by order when their numbers have moved", async () => {
    const extra = 'ctx.send("default/all/r", "echo"); clearTimeout(setTimeout(tick, 1)); ';
    const folder = edited(['ctx.emit("asked"', `${extra}ctx.emit("asked"`]);
    const report = await agents.replay("all/a", folder);
    expect(report).toMatchObject({ differentTurns: 1, ends: 0, turnsNotCompared: 0 });
    expect(report.findings[0]!.changes).toContainEqual({
      name: "send default/all/r",
      after: "echo",
    });
  });

  test("ends at a call that the log has no answer for, and goes on from the next calm point", async () => {
    const folder = edited(['"the end"', '"another end"']);
    const text = await agents.ok("actor", "replay", "default/all/a", "--with", folder);
    expect(text).toMatch(/- http 127.*a long prompt the end\n.*\+ http 127.*prompt another end\n/);
    expect(text).toMatch(/the comparison ends: the log has no answer to the call "http 127/);
    expect(text).toMatch(/0 new failures, 0 failures gone, 2 turns with other effects/);
    expect(text).toMatch(/not compared: \d+ turns\n.*went on 2 times from the real state/);
  });

  test("exports a test that passes without the server, and that has no secret and no token", async () => {
    const file = join(edited(), "all.test.yaml");
    const { stderr } = await agents.caxton(
      "actor",
      "export",
      "default/all/a",
      file,
      "--since",
      "2",
    );
    expect(stderr).toContain("the file has users' data");
    const text = readFileSync(file, "utf8");
    expect(text).toContain("state event: /events/default/all/a/TOKEN");
    for (const secret of [SECRET, eventPath]) expect(text).not.toContain(secret);
    const { hasPassed, output } = await agents.test(edited());
    expect(hasPassed, output).toBe(true);
    expect(output).toContain("pass 1");
  });
});

describe("a cart", () => {
  const CART = `
let total = 0;
export function onMessage(message) {
  if (message.text === "coupon") throw new Error("unknown coupon");
  total += Number(message.text);
  return { total };
}`;
  const CHANGED = CART.replace("total +=", 'if (message.text === "7") total++;\n  total +=');
  const BROKEN = CART.replace('=== "coupon"', '=== "coupon" || message.text === "7"');
  const MENDED = CART.replace('throw new Error("unknown coupon")', "return { total: --total }");
  const SPEC = { attemptsMax: 2, backoff: { initialMs: 1 } };
  const cart = (code: string, upgrade = {}) => agents.write("cart", code, { ...SPEC, upgrade });
  const version = async () =>
    (await client.agents.getAgent({ namespace: "default", name: "cart" })).agent!.version;

  beforeAll(async () => {
    await agents.deploy("cart", CART, SPEC);
    for (const text of ["1", "2", "7"]) await ask("cart/alice", text);
    await ask("cart/bob", "5");
    await expect(client.ask("default/cart/bob", "coupon", { id: "incident" })).rejects.toThrow();
    await ask("cart/bob", "6");
  });

  test("a dry run reports a planted change of behaviour, and deploys nothing", async () => {
    const before = await version();
    const text = await agents.ok("agent", "deploy", cart(CHANGED), "--dry-run");
    expect(text).toContain("would be deployed");
    expect(text).toContain("default/cart/alice, turn 3: other effects");
    expect(text).toContain('- reply: {"total":10}\n  + reply: {"total":11}');
    expect(text).toContain(
      "compared 6 logged turns of 2 actors: 0 new failures, 0 failures gone, 1 turn",
    );
    expect(await version()).toBe(before);
    const small = ["--dry-run", "--actors", "1", "--turns", "2", "-o", "json"];
    const answer = await agents.ok("agent", "deploy", cart(CHANGED), ...small);
    const { rehearsal } = JSON.parse(answer) as { rehearsal: PlainReport };
    expect(rehearsal).toMatchObject({ actors: 1, turnsCompared: 2, differentTurns: 1 });
  });

  test("a dry run also gives the new code the data that the old code has made", async () => {
    const code = (item: string, read: string): string =>
      `const rows = []; export function onMessage({ text }) { rows.push(${item}); return rows.map((row) => ${read}).join(); }`;
    await agents.deploy("rows", code("text", "row"));
    for (const text of ["a", "b"]) await ask("rows/a", text);
    const folder = agents.write("rows", code("Array.of(text)", "row.join()"));
    expect(await agents.ok("agent", "deploy", folder, "--dry-run")).toMatch(
      /after an upgrade just before this turn: .*TypeError/,
    );
  });

  test("reports new failures, and failures that are gone", async () => {
    const broken = await agents.replay("cart/alice", cart(BROKEN));
    expect(broken.findings).toMatchObject([{ kind: "new_failure", turn: 3 }]);
    expect(broken.findings[0]!.text).toMatch(/unknown coupon[^]*index\.ts:4/);
    const mended = await agents.replay("cart/bob", cart(MENDED), "--since", "incident");
    expect(mended).toMatchObject({ turnsCompared: 2, fixedFailures: 1, differentTurns: 1 });
  });

  test("gives a caller without the right to read contents only the counts", async () => {
    await client.access.setRole({ name: "blind", permissions: ["agents.view", "agents.deploy"] });
    const { secret } = await client.tokens.createToken({
      name: "blind",
      role: "blind",
      scope: "*",
    });
    const env = { CAXTON_ENDPOINT: server.endpoint, CAXTON_TOKEN: secret };
    const dry = await runCommand(["agent", "deploy", cart(CHANGED), "--dry-run"], env);
    expect(dry.stdout).toContain("1 finding not shown: that needs the permission contents.read");
    const folder = cart(CHANGED, { rehearse: { stopOn: "differences" } });
    const stopped = await runCommand(["agent", "deploy", folder], env);
    expect(stopped.stderr).toContain("REHEARSAL_FAILED");
    const passed = await runCommand(
      ["agent", "deploy", cart(CHANGED, { rehearse: {} }), "--dry-run"],
      env,
    );
    expect(passed.stdout).toContain("1 turn with other effects");
    expect(dry.stdout + stopped.stderr + passed.stdout).not.toMatch(/alice|"total"/);
  });

  test("refuses bad requests with the reason", async () => {
    const value = { language: "typescript", files: { "index.ts": CART } };
    const request = {
      manifest: agentManifest("default/cart"),
      source: { $case: "bundle", value },
    } as const;
    for (const [extra, code] of [
      [{ address: "default/all/a" }, "INVALID_ARGUMENT"],
      [{ address: "default/cart/nobody" }, "ACTOR_NOT_FOUND"],
      [{ actorsMax: 1001 }, "INVALID_ARGUMENT"],
      [{ manifest: agentManifest("default/absent") }, "AGENT_NOT_FOUND"],
    ] as const) {
      const reports = readAll(client.history.rehearseAgent({ ...request, ...extra }));
      await expect(reports).rejects.toMatchObject({ code });
    }
    const lossy = await agents.replay(
      "cart/alice",
      cart(CART.replaceAll("total", "sum")),
      "--since",
      "2",
    );
    expect(lossy).toMatchObject({ turnsCompared: 0, turnsNotCompared: 2 });
    expect(lossy.findings[0]!.text).toContain("can't take the actor's state: total has data");
  });

  test("an exported incident fails until the code is mended, and expectations can be edited or accepted", async () => {
    const file = join(cart(CART), "coupon.test.yaml");
    await agents.ok("actor", "export", "default/cart/bob", file, "--at", "incident");
    expect((await agents.caxton("actor", "export", "default/cart/bob", file)).code).toBe(
      EXIT.usage,
    );
    const faulty = await agents.test(cart(CART));
    expect(faulty).toMatchObject({
      hasPassed: false,
      output: expect.stringContaining("unknown coupon"),
    });
    const renamed = () =>
      cart(MENDED.replaceAll(/total(?!:)/g, "sum"), { rename: { total: "sum" } });
    expect(await agents.test(renamed())).toMatchObject({ hasPassed: true });
    const exported = readFileSync(file, "utf8");
    writeFileSync(file, exported.replace("expect: success", 'expect: [reply: {"total": 0}]'));
    const accepted = await agents.test(renamed(), "--accept");
    expect(accepted.output).toMatch(/- reply: {"total":0}\n.*\+ reply: {"total":4}/);
    expect(readFileSync(file, "utf8")).toContain(`- reply: '{"total":4}'`);
    writeFileSync(file, exported.replace("start: ", "start: x"));
    expect((await agents.test(renamed())).output).toMatch(
      /scenes.0.start: is damaged[^]*RECORDING_INVALID/,
    );
  });

  test("spec.upgrade.rehearse stops a deployment before any actor gets it", async () => {
    const before = await version();
    const steps = [{ percent: 50, holdMs: 600_000 }];
    for (const [code, rehearse, shown] of [
      [BROKEN, {}, "default/cart/alice, turn 3: fails: AGENT_FAILED"],
      [CHANGED, { stopOn: "differences" }, '+ reply: {"total":11}'],
    ] as const) {
      const stopped = await agents.caxton("agent", "deploy", cart(code, { rehearse, steps }));
      expect(stopped.stderr).toContain(shown);
      expect(stopped.stderr).toContain("REHEARSAL_FAILED");
    }
    const agent = { namespace: "default", name: "cart" };
    await expect(client.releases.getRollout(agent)).rejects.toMatchObject({
      code: "ROLLOUT_NOT_FOUND",
    });
    expect(await version()).toBe(before);
    const text = await agents.ok("agent", "deploy", cart(CHANGED, { rehearse: {} }));
    expect(text).toContain("1 turn with other effects");
    expect(await ask("cart/alice", "7")).toBe('{"total":18}');
    // The turns of the version before would differ again, so only the new one counts.
    const next = cart(`export let more = [];${CHANGED}`, { rehearse: { stopOn: "differences" } });
    expect(await agents.ok("agent", "deploy", next)).toContain(
      "compared 1 logged turn of 1 actor: no difference",
    );
  });
});

test("gives the ticks of an interval of the top level to the new code", async () => {
  const code = "let n = 0;\nsetInterval(() => n++, 20);\nexport const onMessage = () => String(n);";
  await agents.deploy("clock", code);
  await expect.poll(async () => Number(await ask("clock/a", ""))).toBeGreaterThan(3);
  await agents.ok("agent", "suspend", "default/clock");
  const folder = agents.write("clock", `export let more = [];\n${code}`);
  expect(await agents.replay("clock/a", folder, "--since", "2")).toMatchObject(NO_DIFFERENCE);
});

test.each([
  ["again", "export const importTimers = arm;"],
  [
    "rest",
    "export const importTimers = ([one]) => { timer = setTimeout(idle, one.dueMs - Date.now()); };",
  ],
  ["top", "arm();"],
])("timers that are set after an upgrade or a revert are no difference: %s", async (name, line) => {
  const code = (version: number) => `
export let v${version} = [];
let timer;
const idle = () => {};
function arm() { clearTimeout(timer); timer = setTimeout(idle, 3600000); }
export function onMessage({ text }) { if (text === "arm") arm(); else clearTimeout(timer); return text; }
${line}`;
  const address = `${name}/a`;
  await agents.deploy(name, code(1));
  await ask(address, name === "top" ? "clear" : "arm");
  await agents.deploy(name, code(2));
  await ask(address, "arm");
  await agents.ok("actor", "revert", `default/${address}`, "--to", "1", "--yes");
  await ask(address, "arm");
  const history = await agents.ok("actor", "history", `default/${address}`);
  expect(history.split("none: the code sets its timers again")).toHaveLength(
    name === "top" ? 1 : 3,
  );
  const folder = agents.write(name, code(3));
  expect(await agents.replay(address, folder)).toMatchObject({
    ...NO_DIFFERENCE,
    turnsCompared: 3,
  });
  await agents.ok("actor", "export", `default/${address}`, join(folder, "a.test.yaml"));
  const { hasPassed, output } = await agents.test(agents.write(name, code(2)));
  expect(hasPassed, output).toBe(true);
});

test.each([
  [" \n", "is empty"],
  ["# A test\rrecording: 1\r", "end with CR alone"],
  ["# A test\r\n", "has only comments"],
  ["- a list", 'has no key "recording"'],
])("says what is wrong with the recording %j", (text, words) => {
  const findings = [{ at: "file", message: expect.stringContaining(words) }];
  expect(() => readRecording(text)).toThrow(expect.objectContaining({ findings }));
});

test("refuses to export more turns than a file may have", async () => {
  await agents.deploy("sink", "export function onMessage() {}");
  await Promise.all(Array.from({ length: 10_000 }, () => client.send("default/sink/a", "")));
  await ask("sink/a", "");
  const args = ["default/sink/a", join(root, "large.test.yaml"), "--since", "earliest"];
  expect((await agents.caxton("actor", "export", ...args)).stderr).toContain("RECORDING_TOO_LARGE");
});
