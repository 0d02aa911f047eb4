/** Restores from the archive of one server, which keeps running meanwhile. The tests build on each other. */
import { randomBytes } from "node:crypto";
import {
  cpSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { openArchive } from "../../src/backup/archive/archive.ts";
import { type BatchHead, RECORDS_TRACK } from "../../src/backup/archive/layout.ts";
import { backupSchema } from "../../src/base/config/config-backup.ts";
import { egressSchema } from "../../src/base/config/config-egress.ts";
import { EXIT } from "../../src/base/exit-codes.ts";
import { reservePort } from "../support/ports.ts";
import { removeFolders, temporaryFolder } from "../integration/nats/support.ts";
import { runServerToItsEnd, type ServerProcess, startServerProcess } from "../support/server.ts";
import { until } from "../support/until.ts";
import { bytes, fixtureModule, manifest, refusal, Wire } from "../support/wire.ts";
import { restore, restoreInOwnProcess, startOffline, toTime } from "./restore-support.ts";

const ADDER = "default/adder/a";
const folder = temporaryFolder();
const url = join(folder, "archive");
const keyFile = join(folder, "key");
const KEY = [`backup.keyFile=${keyFile}`];
const ARCHIVING = [...KEY, `backup.url=${url}`, "backup.intervalMs=50", "snapshots.intervalMs=100"];

const started: { server: ServerProcess; wire: Wire }[] = [];
const replyIds: string[] = [];
let original: Wire;
/** Times at which the sum was 1, and 11 with a second agent. */
let [firstMs, secondMs] = [0, 0];

async function start(directory: string, sets: readonly string[] = []) {
  const server = await startServerProcess({ directory: join(folder, directory), sets });
  started.push({ server, wire: new Wire(server.endpoint) });
  return started.at(-1)!;
}

async function add(wire: Wire, amount: number, receiver = ADDER): Promise<number> {
  const { reply } = await wire.ask({
    receiver,
    contentType: "text/plain",
    content: bytes(`${amount}`),
  });
  replyIds.push(reply!.id);
  return Number.parseInt(Buffer.from(reply!.content).toString());
}

function open(at = url) {
  return openArchive({
    ...backupSchema.parse({ keyFile }),
    egress: egressSchema.parse({}),
    url: at,
  });
}

/** Resolves with the present time, and the id of the timeline, when the timeline has that time. */
async function archivedNow(index = 0, at = url): Promise<[nowMs: number, timeline: string]> {
  const [nowMs, archive] = [Date.now(), await open(at)];
  let id = "";
  await until(async () => {
    const timeline = (await archive.timelines().catch(() => []))[index];
    id = timeline?.id ?? "";
    return ((timeline && (await archive.reader(timeline).span()))?.toMs ?? 0) > nowMs;
  });
  return [nowMs, id];
}

function into(directory: string, ...args: string[]): string[] {
  return ["--from", url, "--to-directory", join(folder, directory), ...args];
}

async function sumAfterRestore(directory: string, ...args: string[]): Promise<number> {
  expect(await restore(into(directory, ...args), KEY)).toMatchObject({ code: EXIT.ok });
  const { server, wire } = await start(directory);
  return add(wire, 0).finally(() => server.dispose());
}

beforeAll(async () => {
  writeFileSync(keyFile, randomBytes(32).toString("hex"));
  original = (await start("original", ARCHIVING)).wire;
  await original.deploy(manifest("adder"), fixtureModule("adder"));
  await archivedNow();
  await add(original, 1);
  [firstMs] = await archivedNow();
  await original.deploy(manifest("other"), fixtureModule("adder"));
  await add(original, 10);
  secondMs = Date.now();
  await until(() => Date.now() > secondMs);
  // These follow at once, so that the archive may have their records at the time before them.
  const { agents } = original;
  await original.call(agents.deleteAgent.bind(agents), { namespace: "default", name: "other" });
  await original.deploy(manifest("adder", "{config: {a: b}}"), fixtureModule("adder"), true);
  await add(original, 100);
  await archivedNow();
});

afterAll(async () => {
  for (const { server, wire } of started) await server.dispose().then(() => wire.close());
  removeFolders();
});

test("a dry run names the time, the timeline and the data, and writes nothing", async () => {
  const [, timeline] = await archivedNow();
  const { code, output } = await restore(into("dry", "--dry-run", ...toTime(firstMs)), KEY);
  expect(code).toBe(EXIT.ok);
  expect(output).toContain(`timeline ${timeline} as of ${new Date(firstMs).toISOString()}`);
  expect(output).toMatch(/4 partitions, [1-9]\d* frames, [1-9]\d* blobs/);
  expect(output).toContain("Later changes are undone");
  expect(existsSync(join(folder, "dry"))).toBe(false);
});

test("refuses wrong times, keys, archives and targets, and touches nothing", async () => {
  writeFileSync(join(folder, "other-key"), randomBytes(32).toString("hex"));
  mkdirSync(join(folder, "used"));
  writeFileSync(join(folder, "used/notes"), "mine");
  const silent = [
    `backup.s3.endpoint=http://127.0.0.1:${await reservePort()}`,
    "backup.s3.timeoutMs=500",
  ];
  const login = ["backup.s3.accessKeyId=test", `backup.s3.secretAccessKeyFile=${keyFile}`];
  const cases: [expected: RegExp, args: string[], sets?: string[]][] = [
    [/before the start.*reaches from.*RESTORE_TIME_UNAVAILABLE/s, into("none", "--to-time", "1h")],
    [/after the end.*RESTORE_TIME_UNAVAILABLE/s, into("none", ...toTime(Date.now() + 3_600_000))],
    [/ARCHIVE_KEY_WRONG/, into("none"), [`backup.keyFile=${join(folder, "other-key")}`]],
    [/ARCHIVE_UNAVAILABLE/, into("none", "--from", "s3://bucket/x"), [...silent, ...login]],
    [/used is not empty/, into("used")],
    [/either a file or an archive/, into("none", "file.backup")],
  ];
  const refused = async ([expected, args, sets = KEY]: (typeof cases)[number]): Promise<void> => {
    const { code, output } = await restore(args, sets);
    expect(output).toMatch(expected);
    expect(code).not.toBe(EXIT.ok);
  };
  await Promise.all(cases.map(refused));
  expect(existsSync(join(folder, "none"))).toBe(false);
  expect(readdirSync(join(folder, "used"))).toEqual(["notes"]);
});

test("says how to name a file, an archive and its key", async () => {
  const cases: [expected: RegExp, ...args: string[]][] = [
    [/is a folder.*--from .*archive\n.*BACKUP_UNREADABLE/s, "restore", url, "--dry-run"],
    [/is a folder.*--from .*archive\n.*BACKUP_UNREADABLE/s, "verify", url],
    [/is a bucket.*--from s3:/, "verify", "s3://bucket/x"],
    [/absent does not exist/, "restore", join(folder, "absent"), "--dry-run"],
    [/a backup file without --from/, "restore", "--from", keyFile, "--dry-run"],
    [/--set backup.keyFile=FILE/, "restore", "--from", url, "--dry-run", "--key-file", keyFile],
  ];
  const refused = async ([expected, ...args]: (typeof cases)[number]): Promise<void> => {
    const { code, output } = await startOffline(["backup", ...args]).finished;
    expect(output).toMatch(expected);
    expect(code).not.toBe(EXIT.ok);
  };
  await Promise.all(cases.map(refused));
});

test.each([
  ["missing", (file: string) => rmSync(file)],
  ["cut off", (file: string) => writeFileSync(file, readFileSync(file).subarray(0, -9))],
  ["damaged", (file: string) => writeFileSync(file, readFileSync(file).fill(7, 60))],
])("names the latest time that works if an object is %s", async (name, spoil) => {
  const copy = join(folder, `archive ${name}`);
  const [, timeline] = await archivedNow();
  cpSync(url, copy, { recursive: true, filter: (path) => !path.endsWith("/partial") });
  const { objects } = await open(copy);
  const batches: string[] = [];
  for await (const found of objects.bucket.walk(timeline)) batches.push(found.name);
  for (const batch of batches.filter((each) => each.includes("/log/")).sort()) {
    const { runs } = (await objects.open<BatchHead>(batch)).head;
    const isLater = Number(/(\d{14})-\w+$/.exec(batch)![1]) > secondMs;
    if (isLater && runs.some(({ track }) => track !== RECORDS_TRACK)) spoil(join(copy, batch));
  }
  const { output } = await restoreInOwnProcess(into("spoilt", "--from", copy), KEY);
  expect(output).toContain("ARCHIVE_DAMAGED");
  expect(output).toContain("can be restored is");
  const latest = /can be restored is (\S+Z)/.exec(output)![1]!;
  expect(Date.parse(latest)).toBeGreaterThanOrEqual(firstMs);
  const again = await restore(["--from", copy, "--dry-run", "--to-time", latest], KEY);
  expect(again.code, again.output).toBe(EXIT.ok);
});

test.each([
  ["embedded", "restore.after-blob"],
  ["jetstream", "restore.before-records"],
])(
  "no node starts on a restore to %s that was killed, and a second try works",
  async (engine, point) => {
    const args = into(engine, "--to", engine, ...toTime(firstMs));
    const killed = await restore(args, KEY, { CAXTON_FAULT_POINT: point });
    expect([killed.code === EXIT.ok, killed.output]).toEqual([false, ""]);
    const [directory, sets] = [join(folder, engine), [`storage.engine=${engine}`]];
    expect((await runServerToItsEnd({ directory, sets })).stderr).toContain("RESTORE_UNFINISHED");
    expect(await restore(args, KEY)).toMatchObject({ code: EXIT.ok });
    const { server, wire } = await start(engine, sets);
    expect(await add(wire, 0)).toBe(1);
    expect((await refusal(add(wire, 0, "default/other/a"))).detail?.code).toBe("AGENT_NOT_FOUND");
    await server.kill("SIGTERM");
  },
);

test("a drill has the agents of its time, and gets a timeline that is never chosen by itself", async () => {
  const { output } = await restore(into("drill", ...toTime(secondMs)), KEY);
  expect(output).toContain("caxton backup resume");
  const { server, wire } = await start("drill", ARCHIVING);
  expect(await add(wire, 5, "default/other/a")).toBe(5);
  expect(await add(wire, 1000)).toBe(1011);
  const [, drill] = await archivedNow(1);
  await server.kill("SIGKILL");
  expect(await add(original, 100)).toBe(200);
  const [, timeline] = await archivedNow();

  const unsure = await restore(into("none"), KEY);
  expect(unsure.output).toContain("RESTORE_TIMELINE_NEEDED");
  expect(unsure.output).toContain(
    `restored from ${timeline} as of ${new Date(secondMs).toISOString()}`,
  );
  expect(await sumAfterRestore("emergency", "--timeline", timeline)).toBe(200);
  expect(await sumAfterRestore("second", "--timeline", drill)).toBe(1011);
  expect(await sumAfterRestore("before-fork", "--timeline", drill, ...toTime(firstMs))).toBe(1);
  expect(new Set(replyIds).size).toBe(replyIds.length);
});

test("has an agent that lived too briefly for the archive to see its record", async () => {
  const brief = join(folder, "brief archive");
  const { server, wire } = await start("brief", [...KEY, `backup.url=${brief}`]);
  await archivedNow(0, brief);
  await wire.deploy(manifest("brief"), fixtureModule("adder"));
  await add(wire, 7, "default/brief/a");
  const livedMs = Date.now() + 1;
  await until(() => Date.now() > livedMs);
  const agent = { namespace: "default", name: "brief" };
  const before = await wire.call(wire.agents.getAgent.bind(wire.agents), agent);
  await wire.call(wire.agents.deleteAgent.bind(wire.agents), agent);
  await server.kill("SIGTERM");

  const args = into("was brief", "--from", brief, ...toTime(livedMs));
  expect(await restore(args, KEY)).toMatchObject({ code: EXIT.ok });
  const restored = (await start("was brief")).wire;
  expect(await add(restored, 1, "default/brief/a")).toBe(8);
  const after = await restored.call(restored.agents.getAgent.bind(restored.agents), agent);
  const { version, language, moduleBytes, status } = before.agent!;
  expect(after.agent).toMatchObject({ version, language, moduleBytes, status });
});
