/** The commands that look into the past of actors, against a real server. */
import { createServer, type Server } from "node:http";
import type { AddressInfo } from "node:net";
import { text } from "node:stream/consumers";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { type CaxtonClient, connect } from "../../sdk/client-ts/index.ts";
import { EXIT } from "../../src/base/exit-codes.ts";
import { runCommand } from "../support/command-line.ts";
import { type ServerProcess, startServerProcess } from "../support/server.ts";
import { fixtureModule, manifest } from "../support/wire.ts";

const SECRET = "sk-0123456789abcdef";
const PARTS = 25;

const source = (url: string, more = "") => `
const cart = { total: 0, items: [] };
${more}
export async function onMessage(message, ctx) {
  const [action, word] = message.text.split(" ");
  if (action === "add") { cart.total += Number(word); console.log("added", word); }
  if (action === "keep") { ctx.state.put("kéy", word); setTimeout(() => {}, 3_600_000); }
  if (action === "sleep") { ctx.reply("asleep"); await ctx.sleep(Infinity); }
  if (action === "item") cart.items.push(word);
  if (action === "throw") { console.log("about to fail"); throw new Error("boom"); }
  if (action === "late") { await fetch("${url}/chat"); throw new Error("late boom"); }
  if (action === "chat") {
    const body = JSON.stringify({ prompt: "Be brief.\\n".repeat(Number(word)) + "NEEDLE" });
    const headers = { "content-type": "application/json" };
    return (await fetch("${url}/chat", { method: "POST", headers, body })).text();
  }
  if (action === "stream") {
    let all = "";
    for await (const part of (await fetch("${url}/stream")).body) {
      all += new TextDecoder().decode(part);
    }
    return all;
  }
  return String(cart.total);
}`;

/** The fields of printed JSON that the tests read. */
interface Printed {
  readonly kind: string;
  readonly turn: number;
  readonly atMs: number;
  readonly fuel: number;
  readonly code: string;
  readonly reason: string;
  readonly response: object;
  readonly effects?: { request?: { part: boolean; content: { prompt: string } } }[];
  readonly events: Printed[];
}

let server: ServerProcess;
let client: CaxtonClient;
let model: Server;
let url: string;
let calls = 0;

const caxton = (...args: string[]) => runCommand(args, { CAXTON_ENDPOINT: server.endpoint });
async function lines(...args: string[]): Promise<Printed[]> {
  const { stdout, stderr } = await caxton(...args, "-o", "json");
  if (stdout === "") throw new Error(stderr);
  return stdout
    .trimEnd()
    .split("\n")
    .map((line) => JSON.parse(line) as Printed);
}
const json = async (...args: string[]) =>
  JSON.parse((await caxton(...args, "-o", "json")).stdout) as Printed;
const turnsOf = async (...args: string[]) =>
  (await lines("actor", "history", ...args)).slice(0, -1).map(({ turn }) => turn);

async function tell(key: string, ...texts: string[]): Promise<string> {
  const address = `default/shop/${key}`;
  for (const each of texts)
    await client.ask(address, each, { id: each.replace(" ", "-") }).catch(() => "");
  return address;
}

function deploy(name: string, more = "", spec = "") {
  const rule = `{host: "${url}", headers: {authorization: "Bearer {{secrets.model}}"}}`;
  const value = { language: "typescript", files: { "index.ts": source(url, more) } };
  const text = manifest(name, `{egress: [${rule}], ${spec}}`);
  return client.deploy({ manifest: text, source: { $case: "bundle", value } });
}

beforeAll(async () => {
  model = createServer((request, response) => {
    calls++;
    void text(request).then((body) => {
      if (request.url === "/chat")
        return response.end(`got ${body.length} with ${request.headers.authorization}`);
      let sent = 0;
      const timer = setInterval(() => {
        response.write(`w${++sent} `);
        if (sent < PARTS) return;
        clearInterval(timer);
        response.end();
      }, 15);
      return response;
    });
  });
  await new Promise<void>((resolve) => model.listen(0, "127.0.0.1", resolve));
  url = `http://127.0.0.1:${(model.address() as AddressInfo).port}`;
  server = await startServerProcess({
    sets: ["egress.allowedAddresses=127.0.0.1", "snapshots.intervalMs=1000"],
    env: { CAXTON_SECRET_MODEL: SECRET },
  });
  client = connect({ endpoint: server.endpoint });
  await deploy("shop");
});

afterAll(async () => {
  client.close();
  model.close();
  await server.dispose();
});

describe("actor history", () => {
  test("prints the newest turns with input, effects, log lines, version and fuel", async () => {
    const address = await tell("a b", "add 1", "add 2", "keep tea", "add 4");
    const { version } = (await client.actors.getActor({ address })).actor!;
    const [third, fourth, end] = await lines("actor", "history", address, "--limit", "2");
    expect(third).toMatchObject({
      ...{ kind: "turn", turn: 3, version, input: { id: "keep-tea", receiver: address } },
      effects: [
        { kind: "state_put", name: "kéy", value: "tea" },
        { kind: "timer_set", delayMs: 3_600_000 },
        { kind: "reply", message: { content: "3" } },
      ],
    });
    expect(fourth).toMatchObject({ turn: 4, logs: [{ level: "info", text: "added 4" }] });
    expect(fourth!.fuel).toBeGreaterThan(1000);
    expect(end).toMatchObject({ limited: true, reach: { timeMs: expect.any(Number) } });
    expect(await turnsOf(address)).toEqual([1, 2, 3, 4]);
    expect(await turnsOf(address, "--since", "2", "--until", "3")).toEqual([2, 3]);
    expect(await turnsOf(address, "--since", "add-2", "--limit", "1")).toEqual([2]);
    expect(await turnsOf(address, "--since", "30d", "--to", "add-2")).toEqual([1, 2]);
    expect(await turnsOf(address, "--since", new Date(fourth!.atMs).toISOString())).toContain(4);
  });

  test("shows whole HTTP requests with their responses, calls nobody, and has no secret", async () => {
    const address = await tell("chat", "chat 200", "chat 40000");
    const before = calls;
    const steps = await lines("actor", "history", address);
    const requests = steps.flatMap(({ effects = [] }) =>
      effects.flatMap((each) => each.request ?? []),
    );
    const prompts = requests.filter(({ part }) => !part).map(({ content }) => content.prompt);
    expect(prompts).toEqual([200, 40_000].map((times) => `${"Be brief.\n".repeat(times)}NEEDLE`));
    expect(steps[1]!.response).toMatchObject({ status: 200, method: "POST", url: `${url}/chat` });
    const { stdout } = await caxton("actor", "history", address, "--to", "chat-200", "-o", "wide");
    expect(stdout).toMatch(
      /http +POST \S+\/chat\n[^]*\| +Be brief\.\\n\n +\| +NEEDLE"\n[^]*response +200 for POST/,
    );
    expect(stdout).toContain("with Bearer ");
    expect(stdout + JSON.stringify(steps)).not.toContain(SECRET);
    expect(calls).toBe(before);
  });

  test("prints a streamed response as one, and counts none of its parts", async () => {
    const address = await tell("stream", "add 1", "stream it");
    const { stdout } = await caxton("actor", "history", address, "--limit", "2");
    const words = Array.from({ length: PARTS }, (_, i) => `w${i + 1}`).join(" ");
    expect(stdout).toMatch(
      /^turn 2 [^]*\nturns 3 to \d+ .*\n +response +200 for GET \S+\/stream\n/,
    );
    expect(stdout).toContain(`/stream\n            | ${words}\n`);
    expect((await turnsOf(address, "--since", "stream-it"))[0]).toBe(2);
  });

  test("has failures with their log lines, upgrades and resets", async () => {
    await deploy("other");
    const address = "default/other/x";
    for (const each of ["add 1", "throw", "add 2", "late"])
      await client.ask(address, each, { id: each.replace(" ", "-") }).catch(() => "");
    const { agent } = await deploy("other", "cart.items.push(1);");
    await client.ask(address, "add 3");
    await client.actors.resetActor({ address });
    const failures = (await lines("actor", "history", address, "--failed")).slice(0, -1);
    expect(failures.map(({ reason }) => /(late )?boom/.exec(reason)?.[0])).toEqual(
      expect.arrayContaining(["boom", "late boom"]),
    );
    expect(failures.every(({ code }) => code === "AGENT_FAILED")).toBe(true);
    expect(failures[0]).toMatchObject({
      input: { content: "throw" },
      logs: [{ text: "about to fail" }],
    });
    expect(failures.at(-1)).toMatchObject({
      reason: expect.stringContaining("index.ts"),
      handler: "late",
      response: { url: `${url}/chat`, status: 200 },
    });
    expect((await lines("actor", "history", address, "--limit", "3")).slice(0, -1)).toMatchObject([
      { kind: "upgrade", version: agent!.version },
      { kind: "turn", input: { content: "add 3" } },
      { kind: "control", control: "reset" },
    ]);
    expect((await caxton("actor", "eval", address, "cart.total")).stdout).toBe("0\n");
    expect((await caxton("actor", "eval", address, "cart.total", "--at", "2")).stdout).toBe("3\n");
  });

  test("keeps the contents of users from passing for its own lines", async () => {
    const address = "default/shop/forged";
    await client.ask(address, "item \x1b[2J\nturn 9  forged");
    const { stdout } = await caxton("actor", "history", address);
    expect(stdout).toContain("| item \\x1b[2J\n            | turn 9  forged\n");
  });
});

describe("one moment", () => {
  test("has the variables, the state and the timers of that point", async () => {
    const address = await tell("moment", "add 1", "keep tea", "add 2", "keep jam");
    expect(await json("actor", "inspect", address, "--variables", "--at", "add-2")).toMatchObject({
      ...{ address, turn: 3, reach: { timeMs: expect.any(Number) } },
      variables: [{ name: "cart", value: { total: 3, items: [] } }],
      state: [{ key: "kéy", value: "tea" }],
      timers: [{ dueInMs: expect.closeTo(3_600_000, -6) }],
    });
    expect(await json("actor", "inspect", address, "--at", "1")).toMatchObject({
      state: [],
      timers: [],
    });
    expect(await json("actor", "inspect", address)).toMatchObject({ status: "idle", turns: 4 });
  });

  test("shows an endless sleep as never due", async () => {
    const address = await tell("endless", "sleep");
    const inspect = ["actor", "inspect", address, "--at", "1"];
    const never = Number.MAX_SAFE_INTEGER;
    expect(await json(...inspect)).toMatchObject({ timers: [{ dueInMs: never }] });
    expect((await caxton(...inspect)).stdout).toContain("= never due");
    expect((await lines("actor", "history", address))[0]!.effects).toContainEqual(
      expect.objectContaining({ delayMs: never }),
    );
  });

  test("evaluates an expression without changing the actor", async () => {
    const address = await tell("eval", "add 5", "item LOG_LEVEL_INFO");
    expect((await caxton("actor", "eval", address, "cart.total += 100")).stdout).toBe("105\n");
    expect(await json("actor", "eval", address, "cart.items")).toMatchObject({
      turn: 2,
      value: ["LOG_LEVEL_INFO"],
    });
    expect((await client.ask(address, "add 1")).text).toBe("6");
  });

  test("is available over REST, and is audited without its expression", async () => {
    const address = await tell("rest", "add 5", "add 6");
    const post = (method: string, body: object) =>
      fetch(`http://127.0.0.1:${server.restPort}/api/v1/actors/${address}:${method}`, {
        ...{ method: "POST", headers: { "content-type": "application/json" } },
        body: JSON.stringify(body),
      });
    const answer = await post("eval", { expression: "cart.total", at: { turn: 1 } });
    expect(await answer.json()).toMatchObject({ moment: { turn: 1 }, value: { json: "5" } });
    expect(await (await post("history", { limit: 1 })).text()).toMatch(
      /"content":"add 6"[^]*"end":/,
    );
    expect((await post("inspect", { at: { turn: -1 } })).status).toBe(400);
    const audited = async () =>
      (await client.audit.listAuditRecords({ pageSize: 1000 })).records.filter(
        ({ target }) => target === address,
      );
    await expect
      .poll(audited)
      .toContainEqual(expect.objectContaining({ method: "EvaluateActor", result: "OK" }));
    expect(JSON.stringify(await audited())).not.toContain("cart.total");
  });

  test("of a compiled agent has its key-value state", async () => {
    await client.deploy({
      manifest: manifest("probe"),
      source: { $case: "module", value: fixtureModule("probe") },
    });
    for (const colour of ["red", "blue"]) await client.ask("default/probe", `put colour ${colour}`);
    const moment = await json("actor", "inspect", "default/probe", "--variables", "--at", "1");
    expect(moment).toMatchObject({ variables: [], state: [{ key: "colour", value: "red" }] });
  });
});

describe("actor replay", () => {
  /** Has more turns than one chunk of the turn index, which holds 4,096. */
  const long = "default/shop/long";

  beforeAll(async () => {
    for (let last = 500; last <= 5000; last += 500) {
      // Turn 4,500 must be the planted message, so the ones next to it are not sent at the same time.
      await Promise.all(Array.from({ length: 499 }, () => client.send(long, "add 1")));
      await client.ask(long, last === 4500 ? "add -4501" : "add 1", { id: `m${last}` });
    }
  }, 300_000);

  test(
    "finds a planted fault in turn 4,500 of 5,000 with one command",
    { timeout: 300_000 },
    async () => {
      const { code, stdout } = await caxton("actor", "replay", long, "--until", "cart.total < 0");
      expect(stdout).toMatch(
        /^cart.total < 0 is true after:\nturn 4500 .*\n.* id m4500\n +\| add -4501\n/,
      );
      expect(code).toBe(EXIT.ok);
      expect(await turnsOf(long, "--limit", "2")).toEqual([4999, 5000]);
    },
  );

  test("stops its work when the caller leaves", async () => {
    const until = "(() => { let i = 0; while (i < 300000) i++; return false; })()";
    // More than the node runs at once, each of which would take a minute.
    for (let i = 0; i < 10; i++) {
      const request = { address: long, until, eval: "1" };
      const first = async () => {
        for await (const { value } of client.history.replayActor(request))
          if (value) return value.step!.turn;
        return undefined;
      };
      await expect.poll(first).toBe(1);
    }
  });

  test("prints a value after each turn, and says why it has found nothing", async () => {
    const address = await tell("watch", "add 1", "item tea", "add 2");
    const replay = (...args: string[]) => caxton("actor", "replay", address, ...args);
    expect(await lines("actor", "replay", address, "--eval", "cart.items[0].length")).toMatchObject(
      [
        { turn: 1, code: "SCRIPT_FAILED" },
        { turn: 2, value: 3, messageId: "item-tea" },
        { turn: 3, value: 3 },
        { lastTurn: 3 },
      ],
    );
    expect(await replay("--until", "cart.items[0].length > 3")).toMatchObject({
      code: EXIT.notFound,
      stderr: expect.stringMatching(
        /false after 2 of the 3 steps of turns 1 to 3, and unknown after the rest.\n--until failed after 1 step/,
      ),
    });
    expect(await replay("--until", "cart.total > 0", "--since", "2")).toMatchObject({
      code: EXIT.notFound,
      stderr: expect.stringContaining("true already before turn 2"),
    });
    expect((await replay("--until", "basket.total")).stderr).toMatch(/basket[^]*SCRIPT_FAILED/);
    expect((await replay("--eval", "1 +")).stderr).toContain("SCRIPT_INVALID");
    expect((await replay()).code).toBe(EXIT.usage);
  });
});

test("names the versions in which an expression fails, and claims nothing about them", async () => {
  const old = (await deploy("renamed", 'export let plan = "free";')).agent!.version.slice(0, 12);
  for (const key of ["a", "b"]) await client.ask(`default/renamed/${key}`, "keep tea");
  await client.ask("default/renamed/c", "add 1");
  await deploy("renamed", 'export let tier = "free";', "upgrade: {rename: {plan: tier}}");
  await client.ask("default/renamed/c", "add 1");
  const replay = (until: string) =>
    caxton("actor", "replay", "default/renamed/c", "--until", until);
  expect((await replay('tier === "pro"')).stderr).toMatch(
    new RegExp(
      `false after 2 of the 3 steps[^]*tier is not defined[^]*failed in version ${old}\\.`,
    ),
  );
  // Their timers keep a and b on the old version.
  const find = (where: string) => caxton("actor", "find", "renamed", "--where", where);
  expect((await find('tier === "free"')).stderr).toMatch(
    new RegExp(`Found 1 of 1 actor for which[^]*2 other actors[^]*failed in version ${old}\\.`),
  );
  const either = '(typeof tier === "undefined" ? plan : tier) === "free"';
  expect((await find(either)).stderr).toContain("Found 3 of 3 actors.");
  expect((await replay(either)).stdout).toContain("is true after:\nturn 1 ");
});

test("message trace names the version, and shows the whole request", async () => {
  const address = await tell("traced", "chat 300");
  const { version } = (await client.actors.getActor({ address })).actor!;
  const { events } = await json("message", "trace", "--message", "chat-300");
  const handled = events.filter(({ kind }) => kind === "handled");
  expect(handled).toMatchObject([{ version }, { version }]);
  expect(handled[0]!.effects![0]!.request!.content.prompt).toMatch(/NEEDLE$/);
  const { stdout } = await caxton("message", "trace", "--message", "chat-300");
  expect(stdout).toContain(version.slice(0, 12));
  expect(stdout).toContain("NEEDLE");
});

test("refuses points and actors that it can't show, and says why", async () => {
  const address = await tell("errors", "add 1");
  await deploy("fleeting", "", "durability: ephemeral");
  const cases: [string[], RegExp][] = [
    [
      ["eval", address, "1", "--at", "30d"],
      /older than the history .* begins at \d{4}[^]*HISTORY_UNAVAILABLE/,
    ],
    [["eval", address, "1", "--at", "2999-01-01"], /in the future[^]*POINT_NOT_FOUND/],
    [["inspect", address, "--at", "2"], /newest one is turn 1[^]*POINT_NOT_FOUND/],
    [["history", address, "--since", "message:1"], /no message with the id 1[^]*POINT_NOT_FOUND/],
    [["eval", address, "1", "--at", "21:04"], /with the id 21:04[^]*Write a time like \d{4}-/],
    [["history", "default/shop/a b", "--since", "4", "--to", "1"], /later than the end/],
    [["history", "default/shop/nobody"], /ACTOR_NOT_FOUND/],
    [["history", "default/nobody"], /AGENT_NOT_FOUND/],
    [["history", "shop"], /INVALID_ADDRESS/],
    [["history", "default/fleeting/x"], /is ephemeral/],
    [["find", "fleeting", "--where", "true"], /is ephemeral/],
    [["eval", address, " "], /expression: is required/],
    [["eval", address, "1", "--at", ""], /Write a turn's number/],
    [["eval", address, "1", "--at", "2026-13-45"], /Write it like/],
    [["eval", address, "1", "--at", "turn:x"], /whole number/],
  ];
  for (const [args, expected] of cases) {
    const { code, stdout, stderr } = await caxton("actor", ...args);
    expect({ stdout, stderr }).toEqual({ stdout: "", stderr: expect.stringMatching(expected) });
    expect(code).not.toBe(EXIT.ok);
  }
});
