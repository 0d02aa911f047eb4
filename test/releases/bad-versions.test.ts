/** Versions that fail their callers without a failed turn, and versions that resist being taken back. */
import { randomUUID } from "node:crypto";
import { afterAll, beforeAll, expect, test } from "vitest";
import { type CaxtonClient, connect } from "../../sdk/client-ts/index.ts";
import { runCommand } from "../support/command-line.ts";
import { type ServerProcess, startServerProcess } from "../support/server.ts";
import { manifest } from "../support/wire.ts";

const HOUR_MS = 3_600_000;
const KEYS = Array.from({ length: 60 }, (_, key) => key);
const ROLLOUT = { steps: [{ percent: 50, holdMs: HOUR_MS }], rollbackIf: { messagesMin: 10 } };
let server: ServerProcess;
let client: CaxtonClient;

beforeAll(async () => {
  server = await startServerProcess();
  client = connect({ endpoint: server.endpoint, attemptsMax: 1 });
});

afterAll(async () => {
  client.close();
  await server.dispose();
});

const caxton = async (...args: string[]) =>
  (await runCommand(args, { CAXTON_ENDPOINT: server.endpoint })).stdout;
const ask = async (address: string, text = "") =>
  (await client.ask(`default/${address}`, text)).text;
const rolloutOf = async (name: string) =>
  (await client.releases.getRollout({ namespace: "default", name })).rollout!;
const get = (path: string) =>
  fetch(`http://127.0.0.1:${server.restPort}/agents/default/${path}`).then((each) => each.text());

function deploy(name: string, code: string, spec = {}, more = {}) {
  const value = { language: "typescript", files: { "index.ts": code } };
  const source = { $case: "bundle", value } as const;
  return client.deploy({ manifest: manifest(name, JSON.stringify(spec)), source, ...more });
}

const app = (body: string) => `export default { async fetch(_, ctx) { ${body} } };`;
const handler = (body: string) => `export async function onMessage(message, ctx) { ${body} }`;
const FINE_APP = app('return new Response("fine");');
const HANGS = `await ctx.sleep(${HOUR_MS});`;
const route = (more = {}) => ({
  http: [{ method: "GET", path: "/{id}", key: "{id}", public: true, ...more }],
});

test.for([
  { name: "plain", body: 'return new Response("no", { status: 503 });' },
  {
    name: "streamed",
    body: `const pull = async (stream) => { await ctx.sleep(1); stream.enqueue(new Uint8Array(1)); stream.close(); };
      return new Response(new ReadableStream({ pull }), { status: 502 });`,
  },
  { name: "late", body: HANGS, more: { timeoutMs: 1500 } },
])("takes back a version whose responses are errors: $name", async ({ name, body, more }) => {
  await deploy(name, FINE_APP, route(more));
  await deploy(name, app(body), { ...route(more), upgrade: ROLLOUT });
  await expect
    .poll(async () => {
      await Promise.all(KEYS.map((key) => get(`${name}/${key}`)));
      return (await rolloutOf(name)).state;
    })
    .toBe("rolled-back");
});

test("does not count a status of 4xx, and refuses 5xx in a rehearsal", async () => {
  await deploy("site", FINE_APP, route());
  await get("site/a");
  const answering = (status: number) => app(`return new Response("no", { status: ${status} });`);
  await expect(
    deploy("site", answering(500), { ...route(), upgrade: { rehearse: {} } }),
  ).rejects.toMatchObject({ code: "REHEARSAL_FAILED" });
  await deploy("site", answering(404), { ...route(), upgrade: { ...ROLLOUT, rehearse: {} } });
  await Promise.all(KEYS.map((key) => get(`site/${key}`)));
  const { stable, canary } = await rolloutOf("site");
  expect(stable!.messages + canary!.messages).toBe(KEYS.length);
  expect(canary!.failures).toBe(0);
});

test.for(["client", "agent"])(
  "takes back a version for the timeouts of its callers: %s",
  async (caller) => {
    const name = `slow-for-${caller}`;
    const timeoutMs = 1500;
    await deploy(name, handler('return "fine";'));
    await deploy(name, handler(HANGS), { upgrade: ROLLOUT });
    if (caller === "agent") {
      const asking = `await ctx.ask(message.text, "", { timeoutMs: ${timeoutMs} }).catch(() => {}); return "";`;
      await deploy("asker", handler(asking));
    }
    const call = (key: number) =>
      caller === "agent"
        ? ask(`asker/${randomUUID()}`, `default/${name}/${key}`)
        : client.ask(`default/${name}/${key}`, "", { timeoutMs });
    await expect
      .poll(async () => {
        await Promise.allSettled(KEYS.map(call));
        return (await rolloutOf(name)).state;
      })
      .toBe("rolled-back");
  },
);

test("passes no step on sends whose handlers have not ended, and names their actors in an abort", async () => {
  await deploy("stuck", handler(""));
  const upgrade = { ...ROLLOUT, steps: [{ percent: 50, holdMs: 0 }] };
  await deploy("stuck", handler(HANGS), { upgrade });
  await Promise.all(KEYS.map((key) => client.send(`default/stuck/${key}`, "")));
  await expect
    .poll(async () => (await rolloutOf("stuck")).reason)
    .toMatch(/has handled 0 of 10 \(messagesMin\), and has not finished \d\d more/);
  expect(await caxton("rollout", "abort", "stuck")).toMatch(
    /\d\d actors \(default\/stuck\/.*until their open handlers have ended; after 5m/,
  );
});

test("waits for the work of a version that is taken back, and ends no work of earlier versions", async () => {
  const game = (label: string, work: string) =>
    `let count = 0;
    ${handler(`if (message.text === "work") { ${work} } return "${label} " + ++count;`)}`;
  await deploy("game", game("A", HANGS), { reentrant: true });
  await client.send("default/game/old", "work");
  expect(await ask("game/old")).toBe("A 1");
  await deploy("game", game("B", ""), { reentrant: true });
  await Promise.all(["timer", "handler"].map((key) => ask(`game/${key}`)));
  const work = `if (ctx.self.endsWith("timer")) setInterval(() => {}, 50); else ${HANGS}`;
  const upgrade = { drainMs: HOUR_MS };
  await deploy("game", game("C", work), { reentrant: true, upgrade });
  await ask("game/timer", "work");
  await client.send("default/game/handler", "work");
  expect(await ask("game/handler")).toBe("C 2");
  expect(await caxton("agent", "rollback", "game")).toMatch(/game\/handler\).*after 1h/);
  expect(await ask("game/timer")).toBe("C 3");
  expect(await caxton("agent", "inspect", "game")).toMatch(/timers.*game\/timer/);
  expect(await ask("game/old")).toBe("A 2");
});

test("keeps the earlier state of an actor whose handlers the way back has ended", async () => {
  const code = (label: string) =>
    `let count = 0; ${handler(`if (message.text) ${HANGS} return "${label} " + ++count;`)}`;
  await deploy("forced", code("A"));
  expect(await ask("forced/x")).toBe("A 1");
  await deploy("forced", code("B"), { upgrade: { drainMs: 100 } });
  expect(await ask("forced/x")).toBe("B 2");
  await client.send("default/forced/x", "hang");
  await expect.poll(() => caxton("actor", "inspect", "default/forced/x")).toContain("open");
  await caxton("agent", "rollback", "forced");
  expect(await ask("forced/x")).toBe("A 3");
  expect(await caxton("dead-letter", "list")).toContain("default/forced/x");
  await caxton("agent", "rollback", "forced", "--restore", "--yes");
  expect(await ask("forced/x")).toBe("A 2");
});

test("counts the actors that a restore changes, and names those that it does not", async () => {
  const code = (label: string) => `let count = 0; ${handler(`return "${label} " + ++count;`)}`;
  await deploy("named", code("A"));
  await Promise.all(["named/asleep", "named/upgraded"].map((address) => ask(address)));
  await deploy("named", code("B"));
  await Promise.all(["named/upgraded", "named/new"].map((address) => ask(address)));
  const restore = () => caxton("agent", "rollback", "named", "--restore", "--yes");
  const said = ": 1\n  not restored: 1 actor (default/named/new)\n";
  expect(await restore()).toContain(`get their earlier state${said}`);
  expect(await restore()).toContain(`nothing more; actors that the first one has counted${said}`);
  await deploy("named", code("A"), { config: { price: "500" } });
  expect(await restore()).toMatch(/earlier state: 0\n {2}not restored: \d actors/);
});

/** Adds each text to a variable and to the key-value state, and answers with both. */
const notes = (label: string) =>
  `let seen = "", kept = ""; ${handler(`kept = (ctx.state.getText("kept") ?? "") + message.text; seen += message.text;
    ctx.state.put("kept", kept); if (message.text === "b") ctx.state.put("bad", "yes");
    return "${label} " + seen + " " + kept;`)}`;

/** Has the actors note "a" with a good version, and "b" with a bad one. Returns the good version. */
async function spoil(name: string, keys: string[]) {
  const { agent } = await deploy(name, notes("A"));
  await Promise.all(keys.map((key) => ask(`${name}/${key}`, "a")));
  await deploy(name, notes("B"));
  await Promise.all(keys.map((key) => ask(`${name}/${key}`, "b")));
  return agent!.version;
}

test("says what a restore does to actors that are pinned or were reset", async () => {
  const version = await spoil("kinds", ["bad", "good", "reset"]);
  await client.releases.pinActor({ address: "default/kinds/bad" });
  await client.releases.pinActor({ address: "default/kinds/good", version });
  await client.actors.resetActor({ address: "default/kinds/reset" });
  expect(await ask("kinds/good", "c")).toBe("A abc abc");
  const said = await caxton("agent", "rollback", "kinds", "--restore", "--yes");
  expect(said).toContain("earlier state: 0\n  not restored: 3 actors");
  expect(said).toContain("when you unpin them: 1");
  await deploy("kinds", notes("C"));
  expect(await caxton("actor", "unpin", "default/kinds/good")).not.toContain("earlier state");
  expect(await caxton("actor", "unpin", "default/kinds/bad")).toContain("earlier state");
  expect([await ask("kinds/good"), await ask("kinds/bad")]).toEqual(["C abc abc", "C a a"]);
});

test.for(["operator", "deployment"])(
  "a pending restore outlasts a reset of the memory: %s",
  async (name) => {
    const [agent, address] = [{ namespace: "default", name }, `default/${name}/x`];
    await spoil(name, ["x"]);
    await client.agents.suspendAgent(agent);
    await client.releases.rollBackAgent({ ...agent, restore: true });
    if (name === "operator") await client.actors.resetActor({ address });
    else await deploy(name, notes("C"), {}, { resetMemory: true });
    await client.agents.resumeAgent(agent);
    expect(await ask(`${name}/x`, "c")).toMatch(/^[AC] c ac$/);
    // The replay for an expression begins with the restored key-value state.
    expect(await caxton("actor", "eval", address, "kept")).toContain("ac");
  },
);

/** Has the actor `x` note "a" with a good version, and begin `work` with a bad one. Then rolls back with a restore. */
async function restoreBusy(name: string, work: string, spec = {}): Promise<string> {
  const code = (label: string, more: string) =>
    `let seen = ""; ${handler(`seen += message.text; if (message.text === "b") { ${more} } return "${label} " + seen;`)}`;
  await deploy(name, code("A", ""), spec);
  await ask(`${name}/x`, "a");
  await deploy(name, code("B", work), spec);
  await ask(`${name}/x`, "b");
  return caxton("agent", "rollback", name, "--restore", "--yes");
}

test("a restore ends the timers of the bad version, and the log says so", async () => {
  const work = `setInterval(() => {}, 1); setTimeout(() => {}, ${HOUR_MS});`;
  await restoreBusy("ticking", work);
  expect(await ask("ticking/x", "c")).toBe("A ac");
  await expect
    .poll(() => caxton("agent", "logs", "ticking"))
    .toMatch(/began to restore the actor, which drops its unfinished work.*timers: 2/);
});

test.for([
  ["unawaited", "", {}],
  ["reentrant", 'ctx.reply(""); await', { reentrant: true }],
] as const)("a message waits for the restore of a busy actor: %s", async ([name, waits, spec]) => {
  const gate = `let open; const opened = new Promise((resolve) => (open = resolve)); let passed = 0;
    ${handler(`if (message.text === "open") open(); if (message.text === "passed") passed++;
      await opened; return String(passed);`)}`;
  await deploy("gate", gate, { reentrant: true });
  const to = `"default/gate/${name}"`;
  const work = `${waits} ctx.ask(${to}, "").then(() => ctx.send(${to}, "passed"));`;
  await restoreBusy(name, work, spec);
  await client.send(`default/${name}/x`, "c");
  await ask(`gate/${name}`, "open");
  await expect.poll(() => ask(`gate/${name}`)).toBe("1");
  expect(await ask(`${name}/x`, "d")).toBe("A acd");
});

test("lists the changes of a restore, and undoes a revert that follows a restore or a reset", async () => {
  await spoil("undone", ["restored", "reset"]);
  await client.actors.resetActor({ address: "default/undone/reset" });
  await caxton("agent", "rollback", "undone", "--restore", "--yes");
  const address = "default/undone/restored";
  const changes = async (pageToken = ""): Promise<string[]> => {
    const page = await client.state.listStateChanges({ address, pageSize: 1, pageToken });
    const own = page.changes.map(
      ({ key, value, deleted, sender }) =>
        `${sender === "restore" ? "restore " : ""}${key}=${deleted ? "-" : Buffer.from(value).toString()}`,
    );
    return page.nextPageToken === "" ? own : [...own, ...(await changes(page.nextPageToken))];
  };
  await expect
    .poll(() => changes())
    .toEqual(["kept=a", "kept=ab", "bad=yes", "restore bad=-", "restore kept=a"]);
  for (const [key, answer] of Object.entries({ restored: "A a a", reset: "A  ab" })) {
    const said = await caxton("actor", "revert", `default/undone/${key}`, "--to", "2", "--yes");
    expect(said).toContain("takes back 0 turns and a reset or restore.");
    await caxton(.../To undo it: caxton (.*)/.exec(said)![1]!.split(" "), "--yes");
    expect(await ask(`undone/${key}`)).toBe(answer);
  }
});
