/** `caxton actor revert` and `caxton actor fork`, on a real server. */
import { readFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import type { CaxtonClient } from "../../sdk/client-ts/index.ts";
import { runCommand } from "../support/command-line.ts";
import { type ServerProcess, startServerProcess } from "../support/server.ts";
import { agentManifest, Callers, OPERATOR_TOKEN, WITH_OPERATOR } from "../support/teams.ts";
import { until } from "../support/until.ts";
import { deployCode, shopCode, tell, turn } from "./reverted-agent.ts";

const HOUR_MS = 3_600_000;
const SINK = `const ids = []; export function onMessage(m) { if (m.text === "ordered") ids.push(m.id); return ids; }`;

let server: ServerProcess;
let callers: Callers;
let client: CaxtonClient;
let origin: string;
const idempotencyKeys: string[] = [];
const orders = createServer((request, response) => {
  idempotencyKeys.push(String(request.headers["idempotency-key"]));
  request.resume().on("end", () => response.end("ok"));
});

beforeAll(async () => {
  await new Promise<void>((resolve) => orders.listen(0, "127.0.0.1", resolve));
  origin = `http://127.0.0.1:${(orders.address() as AddressInfo).port}`;
  const sets = [
    "snapshots.intervalMs=1000",
    "egress.allowedAddresses=127.0.0.1",
    "limits.actorCopyBytesMax=400000",
  ];
  server = await startServerProcess({ sets, env: WITH_OPERATOR });
  callers = new Callers(server);
  client = callers.admin;
  await deployCode(client, "shop", shopCode(origin), {
    egress: [{ host: origin, methods: ["POST"] }],
  });
  await deployCode(client, "sink", SINK);
});

afterAll(async () => {
  callers.close();
  orders.close();
  await server.dispose();
});

const caxton = (...args: string[]) =>
  runCommand(args, { CAXTON_ENDPOINT: server.endpoint, CAXTON_TOKEN: OPERATOR_TOKEN });
async function ok(...args: string[]): Promise<string> {
  const { code, stdout, stderr } = await caxton(...args);
  expect(code, stderr).toBe(0);
  return stdout;
}
const shop = (address: string, ...texts: string[]) => tell(client, address, ...texts);
const actorAt = async (address: string) => (await client.actors.getActor({ address })).actor!;
const revert = (address: string, to: number, more = {}) =>
  client.actors.revertActor({ address, to: turn(to), ...more });
const fork = (address: string, key: string, at: number, more = {}) =>
  client.actors.forkActor({ address, key, at: turn(at), ...more });
const failure = (code: string, text = "") => ({
  code,
  message: expect.stringContaining(text) as string,
});

async function deployFixture(name: string, fixture: string, more = {}) {
  const value = readFileSync(join(import.meta.dirname, `../agents/fixtures/${fixture}/agent.wasm`));
  const manifest = agentManifest(`default/${name}`);
  await client.deploy({ manifest, source: { $case: "module", value }, ...more });
}

describe("a revert", () => {
  test("changes memory, key-value state and timers together, and the printed command undoes it", async () => {
    const address = "default/shop/it's";
    await shop(address, "add a", `in ${HOUR_MS}`, "add b", "drop a", `in ${2 * HOUR_MS}`);
    const output = await ok("actor", "revert", address, "--to", "2", "--yes");
    expect(output).toContain("takes back 3 turns");
    expect(output).toContain(
      String.raw`To undo it: caxton actor revert 'default/shop/it'\''s' --to 5`,
    );
    expect(await actorAt(address)).toMatchObject({ turns: 6, timers: 1, stateKeys: 1 });
    expect(await shop(address, "add c")).toMatchObject({
      items: ["a", "c"],
      keys: ["item-a", "item-c"],
    });

    await ok("actor", "revert", address, "--to", "5", "--yes");
    expect(await shop(address, "show")).toMatchObject({ items: ["a", "b"], keys: ["item-b"] });
    expect((await actorAt(address)).timers).toBe(2);

    expect(await ok("actor", "history", address)).toMatch(
      /turn 6: revert.*\n.*after turn 2\n[^]*turn 8: revert.*\n.*after turn 5\n/,
    );
    expect(await ok("actor", "eval", address, "items", "--at", "6")).toMatch(/^\[\s*"a"\s*\]/);
    expect(await ok("actor", "replay", address, "--eval", "items.length")).toMatch(
      /^turn 6: revert .* 1$/m,
    );
    const { changes } = await client.state.listStateChanges({ address, prefix: "item-b" });
    expect(changes.map(({ deleted, sender }) => [deleted, sender === "revert"])).toEqual([
      [false, false],
      [true, true],
      [false, true],
    ]);
  });

  test("goes back to a message, to a revert, and to before the first turn", async () => {
    const address = "default/shop/points";
    await client.ask(address, "add a", { id: "first" });
    await shop(address, "add b");
    await ok("actor", "revert", address, "--to", "first", "--yes");
    await ok("actor", "revert", address, "--to", "0", "--yes");
    expect(await shop(address, "show")).toMatchObject({ items: [], keys: [] });
    await ok("actor", "revert", address, "--to", "3", "--yes");
    expect(await shop(address, "show")).toMatchObject({ items: ["a"] });
    // The message is not handled again.
    expect((await client.ask(address, "add a", { id: "first" })).duplicate).toBe(true);
  });

  test("lists what stays done, and no id, token or key is used twice after it or in a fork", async () => {
    const address = "default/shop/orders";
    await shop(address, "add a");
    const order = async (to: string) => (await shop(to, "order")) as unknown as string[];
    const made = await order(address);
    const { turns } = await actorAt(address);
    const plan = await ok("actor", "revert", address, "--to", "1", "--dry-run");
    expect(plan).toContain("These stay done: 1 send, 1 event, 1 HTTP call and 1 reply.");
    expect(plan).toMatch(
      new RegExp(
        `send .* default/sink/all\n.* event .* orders\n.* http +${idempotencyKeys[0]} +POST ${origin}/orders\n`,
      ),
    );
    expect((await actorAt(address)).turns).toBe(turns);

    await revert(address, 1);
    made.push(...(await order(address)));
    await fork(address, "other-orders", 1);
    made.push(...(await order("default/shop/other-orders")));
    let ids: string[] = [];
    await until(
      async () =>
        (ids = (await shop("default/sink/all", "show")) as unknown as string[]).length === 3,
    );
    expect(new Set([...made, ...ids, ...idempotencyKeys]).size).toBe(15);
  });

  test("refuses a point inside a handler, and names the nearest ones", async () => {
    const address = "default/shop/inside";
    await shop(address, "add a", "sleep 1", "add b");
    const refusal = failure("POINT_BUSY", "Nearest points that work: turn 1 and turn 3.");
    await expect(revert(address, 2)).rejects.toMatchObject(refusal);
    await expect(fork(address, "never", 2)).rejects.toMatchObject(refusal);
    expect((await actorAt(address)).turns).toBe(4);
  });

  test("fails the open handler of a stuck actor, which then handles its mailbox", async () => {
    const address = "default/shop/stuck";
    await shop(address, "add a", "add b");
    const stuck = client.ask(address, `sleep ${HOUR_MS}`).catch((error: unknown) => error);
    await until(async () => (await actorAt(address)).status === "ACTOR_STATUS_OPEN");
    await client.send(address, "add c");
    const output = await ok("actor", "revert", address, "--to", "1", "--yes");
    expect(output).toContain("Open handlers that fail and leave dead letters: 1.");
    expect(output).toMatch(/The actor was busy.* --to 2\n/);
    expect(await stuck).toMatchObject(failure("AGENT_FAILED", "reverted"));
    expect(await shop(address, "show")).toMatchObject({ items: ["a", "c"] });
    expect((await actorAt(address)).timers).toBe(0);
  });

  test("fires an overdue timer again, and says so before", async () => {
    const address = "default/shop/overdue";
    // The endless interval is never due.
    await shop(address, "every Infinity", "in 30");
    await until(async () => (await actorAt(address)).turns === 3);
    expect(await ok("actor", "revert", address, "--to", "2", "--yes")).toContain(
      "overdue and fire at once: 1.",
    );
    await until(async () => (await actorAt(address)).turns === 5);
    expect(await shop(address, "show")).toMatchObject({ fired: ["30"] });
  });

  test("takes back only the turns that the caller has seen, and a repeated call changes nothing", async () => {
    const address = "default/shop/seen";
    await shop(address, "add a", "add b");
    const { newestTurn } = await revert(address, 1, { dryRun: true });
    await shop(address, "add c");
    await expect(revert(address, 1, { ifTurn: newestTurn })).rejects.toMatchObject(
      failure("ACTOR_CHANGED", "at turn 3 now"),
    );
    expect(await revert(address, 1, { ifTurn: 3 })).toMatchObject({
      duplicate: false,
      undoTurn: 3,
    });
    await shop(address, "add d");
    expect(await revert(address, 1, { ifTurn: 3 })).toMatchObject({ duplicate: true, undoTurn: 3 });
    await expect(revert(address, 2, { ifTurn: 3 })).rejects.toMatchObject(failure("ACTOR_CHANGED"));
    expect(await shop(address, "show")).toMatchObject({ items: ["a", "d"] });
  });

  test("with --yes, reverts an actor that has turns all the time", async () => {
    const address = "default/shop/ticking";
    await shop(address, "add a", "every 2");
    await ok("actor", "revert", address, "--to", "1", "--yes");
    expect(await shop(address, "show")).toMatchObject({ items: ["a"], fired: [] });
  });

  test("refuses bad requests, and changes nothing", async () => {
    const address = "default/shop/bad";
    await shop(address, "noise 600000", "add a");
    await deployCode(client, "volatile", SINK, { durability: "ephemeral" });
    await client.ask("default/volatile/a", "show");
    await expect(revert(address, 1)).rejects.toMatchObject(
      failure("ACTOR_TOO_LARGE", "limits.actorCopyBytesMax is 400000"),
    );
    await expect(revert(address, 3)).rejects.toMatchObject(failure("POINT_NOT_FOUND"));
    await expect(revert("default/shop/absent", 0)).rejects.toMatchObject(
      failure("ACTOR_NOT_FOUND"),
    );
    await expect(revert("default/volatile/a", 0)).rejects.toMatchObject(
      failure("HISTORY_UNAVAILABLE", "ephemeral"),
    );
    await expect(client.actors.revertActor({ address })).rejects.toMatchObject(
      failure("INVALID_ARGUMENT"),
    );
    await expect(fork(address, "", 0)).rejects.toMatchObject(failure("INVALID_ARGUMENT"));
    await expect(fork(address, "k".repeat(300), 0)).rejects.toMatchObject(
      failure("INVALID_ADDRESS"),
    );
    expect((await actorAt(address)).turns).toBe(2);
  });

  test("needs the rights to read and to operate, and is audited", async () => {
    const address = "default/shop/guarded";
    await shop(address, "add a");
    const request = { address, to: turn(0) };
    for (const [role, lacking] of [
      ["reader", "agents.operate"],
      ["operator", "contents.read"],
    ] as const) {
      const { actors } = await callers.as(`a-${role}`, role, "default");
      const refusal = { message: expect.stringContaining(lacking) as string };
      await expect(actors.revertActor(request)).rejects.toMatchObject(refusal);
      await expect(actors.forkActor({ address, key: "copy" })).rejects.toMatchObject(refusal);
    }
    const own = await callers.as("own", "deployer", "default/shop/mine");
    await expect(own.actors.forkActor({ address, key: "mine" })).rejects.toThrow(/contents.read/);
    await (await callers.as("ada", "deployer", address)).actors.revertActor(request);
    const { records } = await client.audit.listAuditRecords({ caller: "token:ada", result: "OK" });
    expect(records).toContainEqual(
      expect.objectContaining({ target: address, detail: "to turn 0" }),
    );
  });
});

describe("a fork", () => {
  test("goes on from the past under its own address, and leaves the original alone", async () => {
    const address = "default/shop/original";
    await shop(address, "add a", "add b");
    expect(await ok("actor", "fork", address, "a/copy", "--at", "1")).toContain(
      "default/shop/a/copy is a fork",
    );
    expect(await fork(address, "a/copy", 1)).toMatchObject({ duplicate: true });
    await expect(fork(address, "a/copy", 2)).rejects.toMatchObject(failure("ACTOR_EXISTS"));
    expect(await shop("default/shop/a/copy", "add c")).toMatchObject({
      ...{ self: "default/shop/a/copy", items: ["a", "c"], keys: ["item-a", "item-c"] },
    });
    await expect(fork(address, "a/copy", 1)).rejects.toMatchObject(failure("ACTOR_EXISTS"));
    await expect(fork(address, "original", 1)).rejects.toMatchObject(failure("ACTOR_EXISTS"));
    expect(await shop(address, "show")).toMatchObject({ items: ["a", "b"] });
    expect(await ok("actor", "history", "default/shop/a/copy")).toMatch(
      /turn 1: fork.*\n.*default\/shop\/original after turn 1/,
    );
  });

  test("with timers does nothing until it is released", async () => {
    const [address, held] = ["default/shop/timed", "default/shop/timed-held"];
    await shop(address, "in 30");
    expect(await ok("actor", "fork", address, "timed-held", "--at", "1")).toContain(
      `caxton actor release ${held}`,
    );
    await ok("actor", "fork", address, "timed-free", "--at", "1", "--release");
    await until(async () => (await actorAt("default/shop/timed-free")).turns === 2);
    expect(await actorAt(held)).toMatchObject({ turns: 1, status: "ACTOR_STATUS_QUARANTINED" });
    await ok("actor", "release", held);
    await until(async () => (await actorAt(held)).turns === 2);
    expect(await shop(held, "show")).toMatchObject({ fired: ["30"] });
  });

  test("counts against the quota of actors", async () => {
    await deployCode(client, "single", SINK, { quota: { actorsMax: 1 } });
    await client.ask("default/single/a", "show");
    await expect(fork("default/single/a", "b", 1)).rejects.toMatchObject(
      failure("ACTOR_QUOTA_EXCEEDED"),
    );
  });
});

describe("a point of another version", () => {
  test("is upgraded with its timers, and a later rollback does not take the revert back", async () => {
    const address = "default/versions/a";
    const code = (version: number) => `
let items = [];
const remind = () => void items.push("reminded");
export const importTimers = (timers) => timers.forEach(({ dueMs }) => setTimeout(remind, dueMs - Date.now()));
export function onMessage({ text }) {
  if (text === "remind") setTimeout(remind, ${HOUR_MS});
  else if (text !== "show") items.push(text);
  return { items, version: ${version} };
}`;
    await deployCode(client, "versions", code(1));
    await shop(address, "a", "remind", "b");
    await deployCode(client, "versions", code(2));
    await shop(address, "c");
    expect((await actorAt(address)).restorableUntilMs).not.toBe(0);
    expect(await ok("actor", "revert", address, "--to", "2", "--yes")).toContain(
      "The state is upgraded from version",
    );
    expect(await shop(address, "show")).toEqual({ items: ["a"], version: 2 });
    expect(await actorAt(address)).toMatchObject({ timers: 1, restorableUntilMs: 0 });
    expect((await fork(address, "b", 2)).actor!.status).toBe("ACTOR_STATUS_QUARANTINED");

    await deployCode(client, "versions", code(2), { limits: { memoryPagesMax: 777 } });
    await revert(address, (await actorAt(address)).turns);
    expect(await shop(address, "d")).toEqual({ items: ["a", "d"], version: 2 });
  });

  test("of a compiled agent passes through its own export, or is refused", async () => {
    const ask = async (key: string) => (await client.ask(`default/counter/${key}`, "add")).text;
    await deployFixture("counter", "counter-v1");
    for (let i = 0; i < 14; i++) await ask("a");
    await fork("default/counter/a", "b", 2);
    expect(await ask("b")).toBe("v1: 3");
    await deployFixture("counter", "counter-v2");
    await ask("a");
    await expect(revert("default/counter/a", 13)).rejects.toMatchObject(
      failure("STATE_NOT_COPYABLE", "can't be upgraded"),
    );
    await revert("default/counter/a", 5);
    expect(await ask("a")).toBe("v2: 15");
  });
});

describe("a compiled agent", () => {
  test("gets its timers back with their contents", async () => {
    const address = "default/ticker/a";
    await deployFixture("ticker", "ticker");
    await client.ask(address, "set 7 30 early");
    await until(async () => (await actorAt(address)).turns === 2);
    await client.ask(address, `set 7 ${HOUR_MS} late`);
    await revert(address, 1);
    await until(async () => (await actorAt(address)).turns === 5);
    expect((await client.ask(address, "show")).text).toBe("7:early");
    expect((await actorAt(address)).timers).toBe(0);
  });

  test("whose memory has no images is reverted if it exports its state", async () => {
    const count = async (agent: string) =>
      Buffer.from((await client.ask(`default/${agent}/a`, "")).bytes).readUInt32LE();
    await deployFixture("table", "table-counter");
    for (let i = 0; i < 3; i++) await count("table");
    await revert("default/table/a", 1);
    expect(await count("table")).toBe(2);

    await deployFixture("grower", "table-grower");
    await count("grower");
    await expect(revert("default/grower/a", 1)).rejects.toMatchObject(
      failure("STATE_NOT_COPYABLE", "only a replay"),
    );
  });
});
