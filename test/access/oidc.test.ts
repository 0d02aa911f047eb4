/** A server that accepts the tokens of real OpenID providers, and everything that tokens and providers can do wrong. */
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo, Socket } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Readable } from "node:stream";
import {
  Client,
  ClientCredentialsProvider,
  StreamableHTTPClientTransport,
} from "@modelcontextprotocol/client";
import { SignJWT, UnsecuredJWT } from "jose";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { type CaxtonClient, connect, type ConnectOptions } from "../../sdk/client-ts/index.ts";
import { keyHider } from "../../src/base/hidden-keys.ts";
import { makeCertificate } from "../support/certificates.ts";
import { issuersSetting, newSigningKey, startProvider } from "../support/oidc.ts";
import { type ServerProcess, startServerProcess } from "../support/server.ts";
import { fixtureModule, manifest } from "../support/wire.ts";

const folder = mkdtempSync(join(tmpdir(), "caxton-oidc-"));
const certificate = makeCertificate(folder, "provider");
const staff = await startProvider();
const ci = await startProvider({ tls: certificate });
const flaky = await startProvider();
/** Only the proxy of this test ever hears this name. */
const FAR = "https://login.invalid/0c7e5f4a-57d1-4b55-9a53-1f2e3d4c5b6a/v2.0";
const tunnels: string[] = [];
const proxy = createServer().on("connect", ({ url }, socket: Socket) => {
  tunnels.push(url!);
  socket.end("HTTP/1.1 403 Forbidden\r\n\r\n");
});
const clients: CaxtonClient[] = [];
let server: ServerProcess;
let admin: CaxtonClient;
let base: string;

beforeAll(async () => {
  flaky.state = "down";
  await once(proxy.listen(0, "127.0.0.1"), "listening");
  const { port } = proxy.address() as AddressInfo;
  const issuers = issuersSetting(
    { ...staff.issuer, audience: "caxton, api://caxton", scopes: "openid" },
    {
      name: "ci",
      url: ci.url,
      audience: "caxton",
      caFile: certificate.certFile,
      userClaim: "email",
      groupsClaim: "kubernetes.io.namespace",
      requiredClaims: { owner: ["example", "example-labs"] },
      clockToleranceMs: 0,
    },
    { name: "flaky", url: flaky.url, audience: "caxton" },
    { name: "far", url: FAR, audience: "caxton" },
  );
  server = await startServerProcess({
    env: { CAXTON_AUTH_ISSUERS: issuers.slice(issuers.indexOf("=") + 1) },
    sets: [
      "auth.admins=group:admins,group:programs,users@ci,users@flaky",
      `egress.proxy=http://127.0.0.1:${port}`,
      "log.level=debug",
    ],
  });
  base = `http://127.0.0.1:${server.restPort}`;
  admin = client(await staff.mint({ groups: ["admins"] }));
  const route = "{ http: [{ method: GET, path: /, public: true }] }";
  for (const name of ["echo", "sequence"]) {
    await admin.deploy({
      manifest: manifest(name, route),
      source: { $case: "module", value: fixtureModule(name) },
    });
  }
});

afterAll(async () => {
  for (const each of clients) each.close();
  await server.dispose();
  await Promise.all([staff.stop(), ci.stop(), flaky.stop()]);
  proxy.close();
  rmSync(folder, { recursive: true });
});

function client(token?: ConnectOptions["token"]): CaxtonClient {
  clients.push(connect({ endpoint: server.endpoint, token, attemptsMax: 1 }));
  return clients.at(-1)!;
}

async function callerOf(token: string | Promise<string>) {
  const response = await fetch(`${base}/api/v1/caller`, {
    headers: { authorization: `Bearer ${await token}` },
  });
  return {
    status: response.status,
    ...((await response.json()) as { detail?: string; subject?: string }),
  };
}

const inSeconds = (seconds: number) => Math.floor(Date.now() / 1000) + seconds;
const JOB = { email: "job@example.org", owner: "example" };

describe("a token", () => {
  test("names its user and groups, and gives nothing without a grant", async () => {
    const token = await staff.mint({
      sub: "dev",
      groups: ["shop"],
      aud: ["other", "api://caxton"],
    });
    expect(await callerOf(token)).toMatchObject({
      subject: "user:dev",
      memberOf: ["users", "group:shop"],
    });
    await expect(client(token).ask("default/echo/a", "hi")).rejects.toMatchObject({
      status: "PERMISSION_DENIED",
    });
    expect(
      await callerOf(ci.mint({ ...JOB, "kubernetes.io": { namespace: "shop" } })),
    ).toMatchObject({
      subject: "user@ci:job@example.org",
      memberOf: ["users@ci", "group@ci:shop"],
    });
  });

  test("is refused for another audience", async () => {
    expect(await callerOf(staff.mint({ aud: "mail" }))).toMatchObject({
      status: 401,
      detail: expect.stringContaining('is for the audience "mail", not for "caxton'),
    });
  });

  test("is refused after its expiry", async () => {
    expect(await callerOf(staff.mint({ exp: inSeconds(-90) }))).toMatchObject({
      status: 401,
      detail: expect.stringMatching(/expired at .* by 60000 ms \(clockToleranceMs\)/),
    });
  });

  test("is accepted from a clock that differs a little", async () => {
    for (const times of [{ exp: inSeconds(-10) }, { nbf: inSeconds(30), iat: inSeconds(30) }]) {
      expect(await callerOf(staff.mint(times))).toMatchObject({ status: 200 });
    }
  });

  const claims = { iss: staff.url, aud: "caxton", sub: "dev", exp: inSeconds(3600) };
  const withOtherPayload = async () => {
    const [own, other] = [await staff.mint(), await staff.mint({ groups: ["admins"] })];
    return own.split(".").with(1, other.split(".")[1]!).join(".");
  };
  test.each([
    ["is not signed", () => new UnsecuredJWT(claims).encode()],
    [
      'is signed with "HS256"',
      () => new SignJWT(claims).setProtectedHeader({ alg: "HS256" }).sign(Buffer.alloc(32)),
    ],
    ["has a wrong signature", withOtherPayload],
    ["is not a complete JSON Web Token", async () => `${(await staff.mint()).split(".")[0]}.x.y`],
    [
      'the issuer "https://other.invalid", which is not in',
      () => staff.mint({ iss: "https://other.invalid" }),
    ],
    ['the claim "exp" is missing', () => staff.mint({ exp: undefined })],
    ["which is no time in seconds", () => staff.mint({ exp: Date.now() })],
    ["is not valid before", () => staff.mint({ nbf: inSeconds(600) })],
    ["is for the audience nothing", () => staff.mint({ aud: undefined })],
    ['has nothing in the claim "sub"', () => staff.mint({ sub: undefined })],
    ["printable characters", () => staff.mint({ sub: "two\nlines" })],
    ['has "stranger" in the claim "owner"', () => ci.mint({ ...JOB, owner: "stranger" })],
    ["has not verified", () => ci.mint({ ...JOB, email_verified: false })],
  ])("is refused with the reason: %s", async (reason, make) => {
    const token = await make();
    expect(await callerOf(token)).toMatchObject({
      status: 401,
      detail: expect.stringContaining(reason),
    });
    await expect(client(token).node.getVersion({})).rejects.toMatchObject({
      code: "UNAUTHENTICATED",
    });
  });

  test("may have 500 groups with long names", async () => {
    const groups = Array.from({ length: 499 }, (_, n) =>
      `CN=Team-${n},OU=Groups,DC=example,DC=org`.padEnd(85, "Xq"),
    );
    const token = await staff.mint({ groups: [...groups, "admins"] });
    expect(token.length).toBeGreaterThan(58_000);
    expect((await client(token).ask("default/echo/many", "hi")).text).toBe("hi");
    expect(await callerOf(token)).toMatchObject({ status: 200, memberOf: { length: 501 } });
    const metrics = await fetch(`http://127.0.0.1:${server.httpPort}/metrics`, {
      headers: { authorization: `Bearer ${token}` },
    });
    expect(metrics.status).toBe(200);
    const tooLong = await staff.mint({ groups: [...groups, ...groups.slice(0, 100)] });
    expect((await callerOf(tooLong)).detail).toContain("fewer groups");
    expect(() => client(tooLong)).toThrow("fewer groups");
  });

  test("keeps the order of concurrent calls while it is verified", async () => {
    for (const round of [1, 2, 3, 4, 5]) {
      const [sender, to] = [
        client(await staff.mint({ groups: ["admins"] })),
        `default/sequence/${round}`,
      ];
      await sender.logins.listIssuers({});
      const sent = [];
      for (let n = 1; n <= 100; n++) {
        sent.push(sender.send(to, `s ${n}`));
        if (n % 5 === 0) await new Promise(setImmediate);
      }
      await Promise.all(sent);
      await sender.ask(to, "s 101");
      const { entry } = await admin.state.getState({ address: to, key: "s" });
      expect(Buffer.from(entry!.value).toString()).toBe("101 101 5151 0");
    }
  });

  test("ends its streams when it expires, unless the client has the next one", async () => {
    const brief = await ci.mint({ ...JOB, exp: inSeconds(3) });
    let token = brief;
    const renewing = client(() => token);
    const [fixed, renewed] = [client(brief), renewing].map((each) =>
      each.subscribe({ address: "default/echo/long" }),
    );
    await Promise.all([fixed!.opened, renewed!.opened]);
    token = await ci.mint(JOB);
    const ended = Readable.from(fixed!).toArray().catch(String);
    await expect.poll(() => callerOf(brief)).toMatchObject({ status: 401 });
    expect(await ended).toContain("expired at");
    await renewing.send("default/echo/long", "later");
    const { value } = await renewed![Symbol.asyncIterator]().next();
    expect(value).toMatchObject({ message: { content: Buffer.from("later") } });
  });

  test("reaches no agent, log or support bundle, but that of a webhook arrives", async () => {
    const own = await staff.mint();
    const foreign = [
      await staff.mint({ iss: "https://hooks.invalid" }),
      await staff.mint({ aud: "hook" }),
    ];
    const events = admin.subscribe({ address: "default/echo", performatives: ["request"] });
    await events.opened;
    const seen = events[Symbol.asyncIterator]();
    for (const token of [own, ...foreign]) {
      const headers = { authorization: `Bearer ${token}`, cookie: `a=1; t=${token}` };
      expect((await fetch(`${base}/agents/default/echo?t=${token}`, { headers })).status).toBe(200);
      const arrived = JSON.stringify((await seen.next()).value);
      expect(arrived.split(token).length - 1).toBe(token === own ? 0 : 3);
    }
    events.close();
    await fetch(`${base}/mcp?token=${own}`);
    expect(server.lines.join("\n")).not.toContain(own.split(".")[2]);
    expect(keyHider([])(`got ${own} today`)).toBe("got (hidden) today");
  });
});

describe("a provider", () => {
  test("may be down at the start, and is called through the proxy", async () => {
    await expect(client(await staff.mint({ iss: FAR })).node.getVersion({})).rejects.toMatchObject({
      code: "ISSUER_UNAVAILABLE",
      retryable: true,
    });
    expect(tunnels).toContain("login.invalid:443");
    const token = await flaky.mint();
    expect(await callerOf(token)).toMatchObject({
      status: 503,
      detail: expect.stringContaining('the issuer "flaky"'),
    });
    flaky.state = "up";
    await expect.poll(() => callerOf(token)).toMatchObject({ subject: "user@flaky:tester" });
  });

  test("may change its keys, and a withdrawn key ends its streams", async () => {
    const old = await flaky.mint();
    const stream = client(old).subscribe({ address: "default/echo/rotation" });
    await stream.opened;
    await flaky.rotateKeys({ keepsOld: false });
    expect(await callerOf(flaky.mint())).toMatchObject({ status: 200 });
    await expect(Readable.from(stream).toArray()).rejects.toThrow("has withdrawn");
    expect(await callerOf(old)).toMatchObject({ status: 401 });
  });

  test("is not asked for each unknown key", async () => {
    const { privateKey } = newSigningKey();
    const tokens = await Promise.all(
      Array.from({ length: 30 }, (_, n) => flaky.mint({}, { kid: `k${n}`, privateKey })),
    );
    const [startMs] = [Date.now(), flaky.requests.splice(0)];
    for (const { detail } of await Promise.all(tokens.map(callerOf)))
      expect(detail).toContain("the unknown key");
    const readings = flaky.requests.filter((path) => path === "/jwks").length;
    expect(readings).toBeLessThanOrEqual(1 + (Date.now() - startMs) / 2000);
  });

  test("that does not answer delays only tokens with an unknown key", async () => {
    flaky.state = "silent";
    flaky.requests.length = 0;
    let isAnswered = false;
    const waiting = callerOf(flaky.mint({}, newSigningKey())).finally(() => (isAnswered = true));
    await expect.poll(() => flaky.requests.length).toBe(1);
    for (const provider of [flaky, staff])
      expect(await callerOf(provider.mint())).toMatchObject({ status: 200 });
    expect(isAnswered).toBe(false);
    expect(await waiting).toMatchObject({
      status: 503,
      retryable: true,
      detail: expect.stringContaining("no answer in"),
    });
    expect(await callerOf(flaky.mint())).toMatchObject({ status: 200 });
  });
});

describe("a client without a login", () => {
  test("is refused, although the server has no tokens, and learns the issuers", async () => {
    await expect(client().node.getVersion({})).rejects.toMatchObject({ code: "UNAUTHENTICATED" });
    const { issuers } = await client("stale").logins.listIssuers({});
    expect(issuers.map(({ name, clientId }) => `${name} ${clientId}`)).toEqual([
      "default caxton-cli",
      "ci ",
      "flaky ",
      "far ",
    ]);
    expect(await (await fetch(`${base}/api/v1/issuers`)).json()).toMatchObject({
      issuers: { length: 4 },
    });
  });

  test.each(["/mcp", "/mcp/default", "/api/v1/agents"])(
    "finds the metadata in the refusal of %s",
    async (path) => {
      const refused = await fetch(base + path, { method: "POST" });
      const [, url] = /^Bearer resource_metadata="(.+)"$/.exec(
        refused.headers.get("www-authenticate")!,
      )!;
      expect(await (await fetch(url!)).json()).toMatchObject({
        resource: path.startsWith("/mcp") ? base + path : base,
        authorization_servers: [staff.url],
        scopes_supported: ["openid"],
      });
    },
  );

  test("logs in by itself if it is the official client of MCP", async () => {
    const authProvider = new ClientCredentialsProvider({
      clientId: "program",
      clientSecret: "secret",
      expectedIssuer: staff.url,
    });
    const mcp = new Client({ name: "test", version: "1" });
    await mcp.connect(new StreamableHTTPClientTransport(new URL(`${base}/mcp`), { authProvider }));
    expect(await mcp.listTools()).toHaveProperty("tools");
    await mcp.close();
    expect(staff.requests).toContain("/token");
  });
});

test("the card of an agent names the issuer", async () => {
  const headers = { authorization: `Bearer ${await staff.mint({ groups: ["admins"] })}` };
  const card = await fetch(`${base}/a2a/default/echo/.well-known/agent-card.json`, { headers });
  const openIdConnectUrl = `${staff.url}/.well-known/openid-configuration`;
  expect(await card.json()).toMatchObject({
    securitySchemes: { "oidc-default": { openIdConnectSecurityScheme: { openIdConnectUrl } } },
  });
});

test("the configuration shows the issuers as one setting, with their whole URLs", async () => {
  const { settings } = await admin.node.getConfig({});
  expect(settings.filter(({ key }) => key.startsWith("auth.issuers"))).toMatchObject([
    { source: "environment", value: expect.stringContaining(FAR) },
  ]);
});
