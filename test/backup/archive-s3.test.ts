/** A server that archives to a real S3 server, and the commands that read that archive. */
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { createServer, request } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { Readable } from "node:stream";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import type { Archive } from "../../src/backup/archive/archive.ts";
import { runCommand } from "../support/command-line.ts";
import { type ServerProcess, startServerProcess } from "../support/server.ts";
import { until } from "../support/until.ts";
import { archiveAt, archivedTotal, caughtUp, testFolder } from "./archive-folder.ts";
import { askCounter, deployCounter } from "./counter-client.ts";
import { restore, startOffline, toTime } from "./restore-support.ts";
import { BUCKET, type SeaweedFs, startSeaweedFs } from "./seaweedfs.ts";

const URL = `s3://${BUCKET}/some/prefix`;
const FULL = "<Error><Code>QuotaExceeded</Code><Message>The bucket is full.</Message></Error>";
let s3: SeaweedFs;
let server: ServerProcess;
let archive: Archive;
let fault: "down" | "slow" | "stalled" | "full" | undefined;

/** Stands between the server and S3. */
const proxy = createServer((incoming, response) => {
  const { method, url: path, headers } = incoming;
  if (fault === "down") return void incoming.socket.destroy();
  if (fault === "slow") return;
  if (fault === "full" && method === "PUT") return void response.writeHead(507).end(FULL);
  const onward = request({ host: "127.0.0.1", port: s3.port, method, path, headers }, (answer) => {
    response.writeHead(answer.statusCode!, answer.headers);
    if (fault === "stalled" && answer.statusCode === 206) response.flushHeaders();
    else answer.pipe(response);
  });
  incoming.pipe(onward.on("error", () => response.destroy()));
});

const status = (...args: string[]) =>
  runCommand(["backup", "status", ...args], { CAXTON_ENDPOINT: server.endpoint });

async function metric(name: string): Promise<number> {
  const text = await (await fetch(`http://127.0.0.1:${server.httpPort}/metrics`)).text();
  return Number(new RegExp(`^caxton_backup_${name} (.*)$`, "m").exec(text)![1]);
}

beforeAll(async () => {
  [s3] = await Promise.all([startSeaweedFs(), once(proxy.listen(0, "127.0.0.1"), "listening")]);
  const { port } = proxy.address() as AddressInfo;
  const sets = [`backup.url=${URL}`, "backup.intervalMs=100", "backup.s3.timeoutMs=500"];
  server = await startServerProcess({ sets: [...sets, ...s3.sets(port), "partitions.count=2"] });
  archive = await archiveAt(URL, s3.sets());
  await deployCounter(server);
}, 120_000);

afterAll(async () => {
  archive.close();
  await server.dispose();
  proxy.close().closeAllConnections();
  await s3.stop();
});

test("shows the span that can be restored, with and without a server", async () => {
  await askCounter(server, "a");
  const reader = await caughtUp(archive);
  expect(await archivedTotal(reader, "a")).toBe(1);
  await until(async () => (await metric("failing")) === 0);
  const offline = ["--from", URL, ...s3.sets().flatMap((set) => ["--set", set])];
  for (const { code, stdout } of [await status(), await status(...offline)]) {
    expect(stdout).toContain(`${URL} can restore any time from 20`);
    expect(stdout).toMatch(new RegExp(`^${reader.timeline.id} +20.*Z +20.*Z +0 +\\d{6,} +-$`, "m"));
    expect(code).toBe(0);
  }
  const answer = await fetch(`http://127.0.0.1:${server.restPort}/api/v1/backup/status`);
  expect(await answer.json()).toMatchObject({ url: URL, timeline: reader.timeline.id });
  expect(await metric("uploaded_bytes_total")).toBeGreaterThan(100_000);
});

test("restores a time from the bucket, and replays its turns", async () => {
  for (let i = 0; i < 2; i++) await askCounter(server, "restored");
  const { toMs } = (await (await caughtUp(archive)).span())!;
  await caughtUp(archive);
  expect(await askCounter(server, "restored")).toBe(3);
  await caughtUp(archive);
  const directory = join(testFolder(), "data");
  const [restored, verified] = await Promise.all([
    restore(
      ["--from", URL, "--to-directory", directory, ...toTime(toMs)],
      [...s3.sets(), "partitions.count=2"],
    ),
    startOffline(["backup", "verify", "--from", URL, "--replay"], s3.sets()).finished,
  ]);
  expect([restored, verified]).toMatchObject([{ code: 0 }, { code: 0 }]);
  expect(verified.output).toMatch(/is complete: [34] turns ran again with the same effects/);
  const second = await startServerProcess({ directory, sets: ["partitions.count=2"] });
  onTestFinished(() => second.dispose());
  expect(await askCounter(second, "restored")).toBe(3);
});

test("says why an archive can't be read", async () => {
  const file = join(testFolder(), "secret");
  writeFileSync(file, "wrong");
  const sets = s3.sets().flatMap((set) => ["--set", set]);
  const refused = await status(
    "--from",
    URL,
    ...sets,
    "-s",
    `backup.s3.secretAccessKeyFile=${file}`,
  );
  expect(refused.stderr).toMatch(/403 SignatureDoesNotMatch[^]*code: ARCHIVE_UNAVAILABLE/);
  const empty = await status("--from", `s3://${BUCKET}/other`, ...sets);
  expect(empty.stderr).toMatch(/has no archive[^]*code: ARCHIVE_NOT_FOUND/);
  expect(empty.code).not.toBe(0);
});

test("lets only the first of two writers create an object, lists folders, and deletes", async () => {
  const { bucket } = archive.objects;
  const log = "20260101T000000-000000/log";
  const [hour, file] = ["2026-01-01T00", `${"0".repeat(14)}-${"0".repeat(16)}`];
  const name = `${log}/${hour}/${file}`;
  for (const text of ["first", "second"]) await bucket.putIfAbsent(name, [Buffer.from(text)]);
  expect(String(await bucket.get(name, 1, 100))).toBe("irst");
  expect(await bucket.get(name, 100, 100)).toHaveLength(0);
  for (const stray of [`${log}/`, `${log}/.DS_Store`, `${name}.bak`]) await bucket.put(stray, []);
  expect([await bucket.list(log), await bucket.list(`${log}/${hour}`, "0")]).toEqual([
    [hour],
    [file],
  ]);
  expect(await Readable.from(bucket.walk(log)).toArray()).toEqual([{ name, bytes: 5 }]);
  await bucket.delete(name);
  expect(await bucket.get(name, 0, 1)).toBeUndefined();
});

test.each([
  ["down", /socket hang up|ECONNRESET/],
  ["slow", /timed out/],
  ["stalled", /timed out/],
  ["full", /507 QuotaExceeded: The bucket is full/],
] as const)("keeps serving while the bucket is %s, and catches up", async (how, why) => {
  await until(async () => (await metric("failing")) === 0);
  fault = how;
  await until(async () => (await metric("failing")) === 1);
  const total = await askCounter(server, how);
  const { code, stderr } = await status();
  expect(stderr).toMatch(why);
  expect(code).not.toBe(0);
  const age = await metric("end_age_seconds");
  await until(async () => (await metric("end_age_seconds")) > age);
  fault = undefined;
  const reader = await caughtUp(archive);
  expect(await archivedTotal(reader, how)).toBe(total);
  expect((await reader.span())!.gaps).toEqual([]);
});
