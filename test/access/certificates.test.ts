/** A server whose clients log in with certificates, all made by `caxton tls`. */
import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import type { IncomingMessage } from "node:http";
import { get } from "node:https";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Readable } from "node:stream";
import { text } from "node:stream/consumers";
import { afterAll, beforeAll, expect, test } from "vitest";
import { parse } from "yaml";
import { type CaxtonClient, connect, type ConnectOptions } from "../../sdk/client-ts/index.ts";
import { EXIT } from "../../src/base/exit-codes.ts";
import { makeCertificate } from "../support/certificates.ts";
import { runCommand } from "../support/command-line.ts";
import { type ServerProcess, startServerProcess } from "../support/server.ts";

const folder = mkdtempSync(join(tmpdir(), "caxton-certificates-"));
const path = (file: string) => join(folder, file);
const read = (file: string) => readFileSync(path(file), "utf8");
const pair = (name: string) => ({ cert: read(`${name}.crt`), key: read(`${name}.key`) });
const tls = (authority: string, ...words: string[]) =>
  runCommand(["tls", ...words, "--directory", path(authority)]);
const openssl = (words: string) =>
  execFileSync("openssl", words.split(" "), { cwd: folder, stdio: "pipe" });
const clients: CaxtonClient[] = [];
let server: ServerProcess;
let endpoint: string;

beforeAll(async () => {
  const { stdout } = await tls("own", "init", "caxton.example.org");
  const printed = (parse(stdout) as { api: { tls: Record<string, string> } }).api.tls;
  await tls("other", "init");
  await Promise.all([tls("own", "client", "ops"), tls("other", "client", "ops")]);
  writeFileSync(path("trusted.crt"), readFileSync(printed["clientCa"]!));
  const settings = Object.entries({ ...printed, clientCa: path("trusted.crt") });
  server = await startServerProcess({
    sets: [
      ...settings.map(([name, file]) => `api.tls.${name}=${file}`),
      "auth.admins=cert:ops",
      "api.rest.corsOrigins=*",
    ],
  });
  endpoint = `https://127.0.0.1:${server.grpcPort}`;
});

afterAll(async () => {
  for (const each of clients) each.close();
  await server.dispose();
  rmSync(folder, { recursive: true });
});

function client(options: Partial<ConnectOptions>): CaxtonClient {
  clients.push(connect({ endpoint, ca: read("own/ca.crt"), attemptsMax: 1, ...options }));
  return clients.at(-1)!;
}

async function https(options: object) {
  const usual = {
    host: "127.0.0.1",
    port: server.restPort,
    path: "/api/v1/caller",
    ca: read("own/ca.crt"),
  };
  const [response] = (await once(get({ ...usual, ...options }), "response")) as [IncomingMessage];
  return `${response.statusCode} ${await text(response)}`;
}

async function expectRefusal(shown: object, reason: string) {
  await expect(client(shown).node.getVersion({})).rejects.toMatchObject({
    code: "UNAUTHENTICATED",
    message: expect.stringContaining(reason),
  });
  expect(await https(shown)).toMatch(new RegExp(`^401 .*${reason}`));
}

test("names a client by its URI, or else by its common name", async () => {
  await tls("own", "client", "spiffe://example.org/shop");
  const shop = client({ ...pair("own/shop"), tlsName: "caxton.example.org" });
  expect(await shop.access.getCaller({})).toMatchObject({
    subject: "cert:spiffe://example.org/shop",
  });
  await expect(shop.node.getConfig({})).rejects.toMatchObject({ status: "PERMISSION_DENIED" });
  expect(await https(pair("own/ops"))).toContain('"subject":"cert:ops"');
  expect(await https({ ...pair("own/ops"), port: server.httpPort, path: "/metrics" })).toMatch(
    /^200/,
  );
});

test("needs a login for calls, but none for health checks", async () => {
  await expectRefusal({}, "no token and no client certificate");
  for (const shown of [{}, pair("other/ops")]) {
    expect(await https({ ...shown, port: server.httpPort, path: "/readyz" })).toBe("200 ready\n");
  }
});

test("lets a token win over a certificate", async () => {
  const { secret: token } = await client(pair("own/ops")).tokens.createToken({ name: "script" });
  for (const shown of [{}, pair("own/ops"), pair("other/ops")]) {
    expect(await client({ ...shown, token }).access.getCaller({})).toMatchObject({
      subject: "token:script",
    });
  }
  await expect(client({ ...pair("own/ops"), token: "wrong" }).node.getVersion({})).rejects.toThrow(
    "token is unknown",
  );
});

test("refuses a certificate of another authority", async () => {
  await expectRefusal(pair("other/ops"), "is not from an authority in api.tls.clientCa");
  await expectRefusal(
    makeCertificate(folder, "ops"),
    "is not from an authority in api.tls.clientCa",
  );
  await expectRefusal(pair("own/server"), "may not be used by clients");
});

test("refuses a certificate whose authority only has the name of ours", async () => {
  openssl("x509 -in own/ca.crt -signkey other/ca.key -clrext -out twin.crt");
  openssl("req -new -key own/ops.key -subj /CN=ops -out ops.csr");
  openssl("x509 -req -in ops.csr -CA twin.crt -CAkey other/ca.key -out copied.crt");
  await expectRefusal(
    { cert: read("copied.crt"), key: read("own/ops.key") },
    "is not from an authority",
  );
});

test("accepts a certificate of an intermediate authority, on each new connection", async () => {
  const root = makeCertificate(folder, "root");
  writeFileSync(path("authority.ext"), "basicConstraints=critical,CA:true\n");
  openssl("x509 -req -in root.csr -signkey root.key -extfile authority.ext -out root.pem");
  makeCertificate(folder, "middle");
  openssl(
    "x509 -req -in middle.csr -CA root.pem -CAkey root.key -extfile authority.ext -out middle.pem",
  );
  const { key } = makeCertificate(folder, "leaf");
  openssl("x509 -req -in leaf.csr -CA middle.pem -CAkey middle.key -out leaf.pem");
  writeFileSync(path("trusted.crt"), read("own/ca.crt") + readFileSync(root.certFile, "utf8"));
  const shown = {
    cert: read("leaf.pem") + read("middle.pem"),
    key,
    headers: { connection: "close" },
  };
  await expect.poll(() => https(shown)).toContain("cert:leaf");
  expect(await https(shown)).toContain("cert:leaf");
});

test("accepts a certificate that comes with an expired copy of its renewed authority", async () => {
  makeCertificate(folder, "renewed");
  writeFileSync(path("renewed.ext"), "basicConstraints=critical,CA:true\n");
  const sign = "x509 -req -in renewed.csr -signkey renewed.key -extfile renewed.ext";
  openssl(`${sign} -days 0 -out before.pem`);
  openssl(`${sign} -out renewed.pem`);
  const { key } = makeCertificate(folder, "kept");
  openssl("x509 -req -in kept.csr -CA renewed.pem -CAkey renewed.key -out kept.pem");
  writeFileSync(path("trusted.crt"), read("own/ca.crt") + read("renewed.pem"));
  const cert = read("kept.pem") + read("before.pem");
  const shown = { cert, key, headers: { connection: "close" } };
  await expect.poll(() => https(shown)).toContain("cert:kept");
});

test("refuses the certificate that a browser sends by itself", async () => {
  for (const headers of [{ origin: "https://example.org" }, { "sec-fetch-site": "same-origin" }]) {
    expect(await https({ ...pair("own/ops"), headers })).toMatch(/^401 .*browser/);
  }
});

test("ends the streams and connections of a certificate that expires", async () => {
  await tls("own", "client", "ops", "--name", "brief", "--expires", "3s");
  const brief = client(pair("own/brief"));
  const stream = brief.subscribe({});
  await stream.opened;
  await expect(Readable.from(stream).toArray()).rejects.toThrow('"ops" expired at');
  await expect(brief.node.getVersion({})).rejects.toThrow("expired at");
  await expectRefusal(pair("own/brief"), "expired at");
});

test("the command line logs in with a certificate, also from a context", async () => {
  const env = { CAXTON_CONTEXTS_FILE: path("contexts.json") };
  const to = [
    "--endpoint",
    endpoint,
    "--ca-file",
    path("own/ca.crt"),
    "--cert-file",
    path("own/ops.crt"),
  ];
  const withKey = (name: string) => [...to, "--key-file", path(`${name}.key`)];
  expect((await runCommand(["auth", "whoami", ...withKey("own/ops")])).stdout).toContain(
    "cert:ops",
  );
  expect((await runCommand(["version", ...to])).stderr).toContain("needs both");
  expect((await runCommand(["version", ...withKey("other/ops")])).stderr).toContain(
    "belong together",
  );
  await runCommand(["context", "set", "ops", ...withKey("own/ops")], env);
  expect((await runCommand(["auth", "whoami", "--context", "ops"], env)).stdout).toContain(
    "cert:ops",
  );
});

test("'caxton tls' keeps keys private, replaces no file, and refuses bad names", async () => {
  const before = [pair("own/ca"), pair("own/ops")];
  for (const name of ["ca", "server", "ops"])
    expect(statSync(path(`own/${name}.key`)).mode & 0o777).toBe(0o600);
  const refused = [
    ["init"],
    ["server"],
    ["client", "ops"],
    ["client", "ca"],
    ["client", "../up"],
    ["server", "example.org:443"],
  ];
  for (const words of refused)
    expect(await tls("own", ...words)).toMatchObject({ code: EXIT.usage });
  expect([pair("own/ca"), pair("own/ops")]).toEqual(before);
  expect(await tls("own", "server", "10.0.0.5", "--name", "next")).toMatchObject({ code: EXIT.ok });
  execFileSync("openssl", [
    "verify",
    "-x509_strict",
    "-verify_ip",
    "10.0.0.5",
    "-CAfile",
    path("own/ca.crt"),
    path("own/next.crt"),
  ]);
});

test("keeps the streams of an authority while another is added, and ends them when it is removed", async () => {
  const old = client(pair("own/ops"));
  const stream = old.subscribe({});
  await stream.opened;
  writeFileSync(path("trusted.crt"), read("other/ca.crt") + read("own/ca.crt"));
  await expect.poll(() => https({ ...pair("other/ops"), agent: false })).toMatch(/^200/);
  await old.node.getVersion({});
  writeFileSync(path("trusted.crt"), read("other/ca.crt"));
  await expect(Readable.from(stream).toArray()).rejects.toThrow("no longer in api.tls.clientCa");
  await expect(old.node.getVersion({})).rejects.toMatchObject({ code: "UNAUTHENTICATED" });
  await client(pair("other/ops")).node.getVersion({});
});
