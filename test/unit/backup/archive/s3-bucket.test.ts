/** The bucket against a server with the habits of Amazon S3 and Google Cloud Storage that SeaweedFS lacks. */
import { createHash } from "node:crypto";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer as createProxy, type ServerResponse } from "node:http";
import { createServer } from "node:https";
import { type AddressInfo, connect, type Server } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { buffer } from "node:stream/consumers";
import { afterAll, beforeEach, expect, onTestFinished, test } from "vitest";
import { openBucket } from "../../../../src/backup/archive/bucket.ts";
import { loadConfig } from "../../../../src/base/config/config.ts";
import { makeCertificate } from "../../../support/certificates.ts";

type Answer = (response: ServerResponse) => void;
const refusal =
  (status: number, code: string): Answer =>
  (response) =>
    response.writeHead(status).end(`<Error><Code>${code}</Code></Error>`);
const content: Answer = (response) => response.writeHead(206).end("whole");
const cut: Answer = (response) =>
  response.writeHead(206, { "content-length": 5 }).write("wh", () => response.destroy());
const slowDowns = (count: number) => Array<Answer>(count).fill(refusal(503, "SlowDown"));

const folder = mkdtempSync(join(tmpdir(), "caxton-s3-"));
const tls = makeCertificate(folder, "s3");
const secret = join(folder, "secret");
writeFileSync(secret, "user:p@ss:word");
let answers: Answer[];
let tunnels: unknown[];
let checksums: boolean[];
beforeEach(() => void ([answers, tunnels, checksums] = [[], [], []]));

const s3 = createServer(tls, (request, response) => {
  void buffer(request).then((body) => {
    const md5 = createHash("md5").update(body).digest("base64");
    if (request.method === "PUT") checksums.push(request.headers["content-md5"] === md5);
    (answers.shift() ?? (() => response.end()))(response);
  });
});
const proxy = createProxy().on("connect", ({ headers }, socket) => {
  tunnels.push(atob(headers["proxy-authorization"]!.slice("Basic ".length)));
  socket.write("HTTP/1.1 200 OK\r\n\r\n");
  const onward = connect(s3Port, "127.0.0.1").on("error", () => socket.destroy());
  socket
    .on("error", () => onward.destroy())
    .pipe(onward)
    .pipe(socket);
});
const listen = async (server: Server) => {
  await once(server.listen(0, "127.0.0.1"), "listening");
  return (server.address() as AddressInfo).port;
};
const [s3Port, tunnelPort] = [await listen(s3), await listen(proxy)];
afterAll(() => {
  for (const server of [s3, proxy]) server.close().closeAllConnections();
  rmSync(folder, { recursive: true });
});

const TRUSTED = `egress.caFile=${tls.certFile}`;
async function open(sets = [TRUSTED], retriesReads = true) {
  const { backup, egress } = loadConfig({
    sets: [
      `backup.s3.endpoint=https://127.0.0.1:${s3Port}`,
      "backup.s3.accessKeyId=id",
      `backup.s3.secretAccessKeyFile=${secret}`,
      ...sets,
    ],
  });
  const bucket = await openBucket({ ...backup, egress, url: "s3://backups/a", retriesReads });
  onTestFinished(() => bucket.close());
  return bucket;
}

test("trusts the bucket's authority only if egress.caFile names it", async () => {
  await (await open()).delete("x");
  await expect((await open([])).delete("x")).rejects.toThrow(/self-signed/);
});

test.each([
  [[], []],
  [["backup.s3.useProxy=true"], ["user:p@ss:word"]],
  [["backup.s3.useProxy=true", "egress.noProxy=example.org, 127.0.0.1"], []],
])("uses egress.proxy only on request: %j", async (sets, logins) => {
  const named = [`egress.proxy=http://127.0.0.1:${tunnelPort}`, `egress.proxyLoginFile=${secret}`];
  await (await open([TRUSTED, ...named, ...sets])).delete("x");
  expect(tunnels).toEqual(logins);
});

test("sends a checksum with each PUT, as Object Lock demands", async () => {
  const bucket = await open();
  await bucket.put("x", [Buffer.from("two "), Buffer.alloc(3 << 20, "parts")]);
  await bucket.put("x", []);
  await bucket.putIfAbsent("x", [Buffer.from("first")]);
  expect(checksums).toEqual([true, true, true]);
});

test("deletes an absent object, but not in an absent bucket", async () => {
  answers = [refusal(404, "NoSuchKey"), refusal(404, "NoSuchBucket")];
  const bucket = await open();
  await bucket.delete("x");
  await expect(bucket.delete("x")).rejects.toThrow(/404 NoSuchBucket/);
});

test("retries a read that is cut off, and a page of a listing that is throttled", async () => {
  const page =
    (key: string, more = ""): Answer =>
    (response) =>
      response.end(
        `<ListBucketResult>${more}<Contents><Key>a/timelines/${key}</Key></Contents></ListBucketResult>`,
      );
  const ids = ["20260101T000000-000000", "20260102T000000-000000"] as const;
  const next = "<NextContinuationToken>t</NextContinuationToken>";
  answers = [page(ids[0], next), ...slowDowns(3), page(ids[1]), cut, content];
  const bucket = await open();
  expect(await bucket.list("timelines")).toEqual(ids);
  expect(String(await bucket.get("x", 0, 5))).toBe("whole");
});

test.each([
  ["a refusal", true, [refusal(403, "AccessDenied"), content]],
  ["failures that outlast the timeout", true, Array<Answer>(100).fill(cut)],
  ["a failure, if the caller retries by itself", false, [cut, content]],
])("reports %s", async (_, retriesReads, later) => {
  answers = [content, ...later];
  const bucket = await open([TRUSTED, "backup.s3.timeoutMs=1000"], retriesReads);
  await bucket.get("x", 0, 5);
  await expect(bucket.get("x", 0, 5)).rejects.toMatchObject({ code: "ARCHIVE_UNAVAILABLE" });
});
