/** One team fills the history of a node, and another team keeps its own. The tests share a server, and run in order. */
import { cpSync, mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from "vitest";
import { type CaxtonClient, connect } from "../../sdk/client-ts/index.ts";
import { partitionOfReceiver } from "../../src/actors/message/address.ts";
import { hashesOf } from "../../src/actors/log/excerpts.ts";
import type { HistoryRecord } from "../../src/actors/log/kept-starts.ts";
import { nodeIdentity } from "../../src/actors/log/node-identity.ts";
import { PastCode } from "../../src/history/rebuild/past-code.ts";
import { Past } from "../../src/history/rebuild/past.ts";
import type { HistoryStart, PastSource } from "../../src/history/rebuild/source.ts";
import { storedSource } from "../../src/history/rebuild/stored-source.ts";
import { loadConfig } from "../../src/base/config/config.ts";
import { openEmbeddedStorage } from "../../src/storage/index.ts";
import { restore } from "../backup/restore-support.ts";
import { runCommand } from "../support/command-line.ts";
import { filesWith } from "../support/erasure.ts";
import { type ServerProcess, startServerProcess } from "../support/server.ts";
import { readAll } from "../support/teams.ts";
import { BYTES_MAX, CROWDED, deployTeller, flood, metric, POLL, upload } from "./crowded-node.ts";
import { turn } from "./reverted-agent.ts";

const KEYS = ["a", "b", "c", "d"];
const [A, B, C, D] = KEYS.map((key) => `pay/bank/${key}`) as [string, string, string, string];
const SHOPS = KEYS.map((key) => `shop/upload/${key}`);
const PRIVATE = { callers: ["pay"] };

const folder = mkdtempSync(join(tmpdir(), "caxton-shares-"));
let directory = join(folder, "data");
let server: ServerProcess;
let client: CaxtonClient;
let beganMs: number;
let afterFirstMs: number;
/** The past of `pay` as it was read from the whole log. */
let original: Awaited<ReturnType<typeof pastOfPay>>;

async function start(env = {}): Promise<void> {
  server = await startServerProcess({ directory, sets: CROWDED, env });
  client = connect({ endpoint: server.endpoint });
}

async function say(address: string, ...texts: string[]): Promise<string> {
  let reply = "";
  for (const text of texts) reply = (await client.ask(address, text)).text;
  return reply;
}

const atTime = (value: number) => ({ point: { $case: "timeMs", value } }) as const;
const notesAt = async (address: string, at: ReturnType<typeof turn | typeof atTime>) =>
  (await client.history.evaluateActor({ address, expression: "notes.join()", at })).value!.json;

/** Returns all steps, and the variables, state and timers after each turn. */
async function pastOf(address: string) {
  const events = await readAll(client.history.streamActorHistory({ address, limit: 1000 }));
  const steps = events.flatMap(({ step }) => step ?? []);
  const moments = [];
  for (const number of new Set(steps.map((step) => step.turn))) {
    const { moment, ...contents } = await client.history.getPastActor({
      address,
      at: turn(number),
    });
    moments.push({ ...contents, moment: { ...moment, reach: undefined } });
  }
  return { steps, moments };
}

async function pastOfPay() {
  const all = [];
  for (const address of [A, B, C, D]) all.push(await pastOf(address));
  return all;
}

/** Reads a copy of the records, because the server has locked them. */
function listedExcerptBlobs(): string[] {
  const copy = mkdtempSync(join(folder, "records-"));
  for (const name of ["records.db", "records.db-wal"])
    cpSync(join(directory, name), join(copy, name));
  using records = new DatabaseSync(join(copy, "records.db"));
  const rows = records
    .prepare("SELECT CAST(value AS TEXT) AS json FROM records WHERE key LIKE 'history/%'")
    .all();
  return rows.flatMap(({ json }) =>
    hashesOf((JSON.parse(json as string) as HistoryRecord).excerpts ?? []),
  );
}

const losses = () => server.log().filter((line) => /excerpts/.test(JSON.stringify(line)));

/** Reads the data of a server that has stopped. */
async function openStopped(path: string) {
  const { storage: settings, limits } = loadConfig({
    sets: [...CROWDED, `storage.directory=${path}`],
  });
  const storage = await openEmbeddedStorage(settings);
  onTestFinished(() => storage.close());
  const bounds = async () => ({ position: 0, timeMs: 0 });
  const ports = { ...(await nodeIdentity(storage, 2)), limits, bounds };
  const pastOver = (source: PastSource) =>
    new Past({ ...ports, source, code: new PastCode(source) });
  return { stored: storedSource(storage), pastOver };
}

beforeAll(async () => {
  await start();
  await deployTeller(client, "shop/upload");
  await deployTeller(client, "pay/bank", { callers: ["shop", "pay"] });
  await deployTeller(client, "pay/vault", PRIVATE);
  await say(A, "note one");
  beganMs = (await pastOf(A)).steps[0]!.atMs;
  afterFirstMs = Date.now();
  await say(SHOPS[0]!, "note ONLY-OF-SHOP", `tell ${A} ${SHOPS[1]} ${B} pay/vault/a ${C} ${D}`);
  await say(A, `tell ${SHOPS.join(" ")} ${B} ${C} ${D}`, "sleep 5", "in 1", "note two");
  for (const to of [B, C, ...SHOPS.slice(2)]) await say(A, `ask ${to} note asked`);
  for (const from of SHOPS) await say(from, `ask ${D} sleep 1`);
  await expect(say(B, "fail")).rejects.toMatchObject({ code: "AGENT_FAILED" });
  await say(C, "note before-reset");
  await client.actors.resetActor({ address: C });
  await deployTeller(client, "pay/bank", { callers: ["shop", "pay"] }, 2);
  for (const address of [A, B, C, D]) await say(address, "note upgraded");
  await say(D, "in 3600000");
  original = await pastOfPay();
  expect(await metric(server, "caxton_history_start_timestamp_seconds")).toBeLessThan(
    beganMs / 1000,
  );
  await flood(server, client);
  const isLost = () =>
    notesAt(SHOPS[0]!, turn(1)).then(
      () => false,
      () => true,
    );
  await vi.waitUntil(() => upload(server, client).then(isLost), POLL);
}, 180_000);

afterAll(async () => {
  client.close();
  await server.dispose();
  rmSync(folder, { recursive: true, force: true });
});

test("the heavy writer loses its past, and the quiet team keeps exactly the one that it had", async () => {
  await expect(notesAt(SHOPS[0]!, turn(1))).rejects.toMatchObject({ code: "HISTORY_UNAVAILABLE" });
  expect(await pastOfPay()).toEqual(original);
  expect(new Set(original.flatMap(({ steps }) => steps.map(({ kind }) => kind))).size).toBe(5);
  expect(await notesAt(A, atTime(afterFirstMs))).toBe('"one"');
  expect(losses()).toEqual([]);
  await expect.poll(() => metric(server, "caxton_history_bytes"), POLL).toBeLessThan(BYTES_MAX);
});

test("each actor is told its own reach", async () => {
  const reachOf = async (address: string) =>
    (await client.history.getPastActor({ address })).moment!.reach!.timeMs;
  expect(await reachOf(A)).toBeLessThanOrEqual(beganMs);
  expect(await reachOf(SHOPS[0]!)).toBeGreaterThan(afterFirstMs);
});

test("an excerpt has nothing of another team but its messages to this one", () => {
  const inExcerpts = (text: string) => filesWith(text, directory).join().includes("(excerpt)");
  expect(["from:shop/upload/a", "ONLY-OF-SHOP"].map(inExcerpts)).toEqual([true, false]);
});

test("the kept past goes on over later floods, a retried dead letter and a kill", async () => {
  await say(B, "note mended");
  const { deadLetters } = await client.deadLetters.listDeadLetters({ namespace: "pay" });
  await client.deadLetters.retryDeadLetter({ id: deadLetters[0]!.id });
  await say(A, `ask ${B} note later`, "note three");
  await say(B, "read");
  const before = await pastOfPay();
  expect(before[1]!.steps.length).toBe(original[1]!.steps.length + 4);
  await server.kill("SIGTERM");
  client.close();
  await start({ CAXTON_FAULT_POINT: "excerpt.after-store:2" });
  let hasEnded = false;
  void server.ended.then(() => (hasEnded = true));
  const uploaded = () => upload(server, client).catch(() => undefined);
  await expect.poll(() => uploaded().then(() => hasEnded), POLL).toBe(true);
  client.close();
  await start();
  await flood(server, client);
  expect(await pastOfPay()).toEqual(before);
  expect(losses()).toEqual([]);
  const blobs = join(directory, "blobs");
  const excerpts = () =>
    readdirSync(blobs, { recursive: true, encoding: "utf8" }).filter(
      (name) => name.length > 64 && readFileSync(join(blobs, name)).includes("CXE1"),
    );
  await vi.waitFor(() => {
    expect(
      excerpts()
        .map((name) => basename(name))
        .sort(),
    ).toEqual(listedExcerptBlobs().sort());
  }, POLL);
}, 180_000);

test("reverts and forks take their state from the kept past", async () => {
  await client.actors.forkActor({ address: A, key: "fork", at: turn(1), release: true });
  expect(await say("pay/bank/fork", "read")).toBe("one");
  await client.actors.revertActor({ address: A, to: atTime(afterFirstMs) });
  expect(await say(A, "note again")).toBe("one,again");
  const before = [await pastOf(A), await pastOf("pay/bank/fork")];
  await flood(server, client);
  expect([await pastOf(A), await pastOf("pay/bank/fork")]).toEqual(before);
}, 120_000);

test("messages that a team refuses don't use up its share", async () => {
  const refused = `ask pay/vault/a ${"x".repeat(100_000)}`;
  for (let i = 0; i < 10; i++) await say(`shop/upload/r${i}`, refused);
  await flood(server, client);
  expect(await notesAt(A, turn(1))).toBe('"one"');
}, 120_000);

test("a later excerpt begins with the images of its own actors", async () => {
  // Entries of more than a thirty-second of the bound end an excerpt.
  await say(C, `read ${"x".repeat(BYTES_MAX / 25)}`);
  await flood(server, client);
  await say(C, "note last");
  const before = await pastOf(C);
  await flood(server, client);
  expect(await pastOf(C)).toEqual(before);
  expect(losses()).toEqual([]);
}, 120_000);

test("a backup file has the kept past", async () => {
  const before = await pastOf(B);
  const file = join(folder, "backup");
  const created = await runCommand(["--endpoint", server.endpoint, "backup", "create", file]);
  expect(created.code, created.stderr).toBe(0);
  client.close();
  await server.kill("SIGTERM");
  directory = join(folder, "restored");
  const restored = await restore([file, "--to-directory", directory], CROWDED);
  expect(restored.code, restored.output).toBe(0);
  await start();
  expect(await pastOf(B)).toEqual(before);
}, 120_000);

test("a walk goes on in the excerpt that has replaced the history ahead of it", async () => {
  const { turn: newest } = (await client.history.getPastActor({ address: C })).moment!;
  await server.kill("SIGTERM");
  const { stored, pastOver } = await openStopped(directory);
  const [first, second] = await stored.starts(partitionOfReceiver(C, 2), "pay");
  expect(second!.excerpt).toBeDefined();
  const { stateFrameNo, timeMs } = second!;
  const deletedCheckpoint = { stateFrameNo, timeMs, sha256: "0".repeat(64) };
  const trimmedLog = { stateFrameNo: first!.stateFrameNo, timeMs: 0, sha256: undefined };
  for (const outdated of [[first!, deletedCheckpoint], [trimmedLog]]) {
    const listings: HistoryStart[][] = [outdated];
    const source = {
      ...stored,
      starts: async (id: number, namespace?: string) =>
        listings.pop() ?? stored.starts(id, namespace),
    };
    const past = pastOver(source);
    const copy = await past.open(C, { kind: "earliest" });
    const turns = [];
    while (await copy.nextTurn()) turns.push(copy.turn);
    expect(turns).toEqual(Array.from({ length: newest }, (_, i) => i + 1));
    await past.close();
  }
});

test("a turn runs again from the excerpt that has replaced the snapshot before it", async () => {
  await server.kill("SIGTERM");
  client.close();
  await start();
  await say(C, "note overtaken");
  const { turn: newest } = (await client.history.getPastActor({ address: C })).moment!;
  await server.kill("SIGTERM");
  client.close();
  const earlier = join(folder, "earlier");
  cpSync(directory, earlier, { recursive: true });
  await start();
  await flood(server, client);
  await server.kill("SIGTERM");
  const [before, after] = [await openStopped(earlier), await openStopped(directory)];
  let current = before.stored;
  const past = before.pastOver({
    starts: (...of) => current.starts(...of),
    revision: (id) => current.revision(id),
    get log() {
      return current.log;
    },
    get blobs() {
      return current.blobs;
    },
  });
  const copy = await past.open(C, { kind: "turn", turn: newest });
  const { timeMs } = copy;
  current = after.stored;
  const { logs } = await copy.rerun();
  expect(logs[0]!.text).toContain("overtaken");
  expect([copy.turn, copy.timeMs]).toEqual([newest, timeMs]);
  await past.close();
}, 120_000);
