/** Paths, origins, host names and end users of routes, on a node that has no tokens. */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { readAgent } from "../../cli/agent-source.ts";
import { type CaxtonClient, connect } from "../../sdk/client-ts/index.ts";
import { startChromium } from "../support/chromium.ts";
import { runCommand } from "../support/command-line.ts";
import { issuersSetting, startProvider, type TestProvider } from "../support/oidc.ts";
import { type ServerProcess, startServerProcess } from "../support/server.ts";
import { agentManifest } from "../support/teams.ts";
import { bearer, callAt, deployMirror, replyWith } from "./route-calls.ts";

const BASE = "/agents/shop/web";
const HOST = { host: "web.shop.localhost" };
const FRIEND = "https://app.example.org";
const FOREIGN = "https://other.example.org";

let provider: TestProvider;
let server: ServerProcess;
let client: CaxtonClient;

const call = (line: string, headers?: Record<string, string>) =>
  callAt(server.restPort, line, headers);
const tokenFor = async (key: string, user: string, lifetimeMs = 0) =>
  (await client.tokens.createUserToken({ address: `shop/web/${key}`, user, lifetimeMs })).secret;
const originOf = (agent: string) => `http://${agent}.shop.localhost:${server.restPort}`;

beforeAll(async () => {
  provider = await startProvider();
  server = await startServerProcess({
    sets: [
      issuersSetting({ ...provider.issuer, name: "customers", routesOnly: true }),
      "api.rest.agentHosts=chat.example.org=shop/web",
      "api.allowedHosts=api.shop.localhost",
      "log.level=debug",
      "api.rest.corsOrigins=https://friend-of-node.example.org",
    ],
  });
  client = connect({ endpoint: server.endpoint, attemptsMax: 1 });
  const http = [
    { method: "ANY", path: "/files/*", public: true },
    { method: "PUT", path: "/named", public: true, origins: [FRIEND] },
    { method: "GET", path: "/all", public: true, origins: ["*"] },
    { method: "ANY", path: "/staff" },
    { method: "ANY", path: "/me", users: ["customers"], key: "{user}", origins: [originOf("api")] },
    { method: "GET", path: "/rooms/{id}", users: true, key: "{id}" },
    { method: "GET", path: "/lobby", users: true, public: true },
    { method: "GET", path: "/*", public: true },
  ];
  await deployMirror(client, "shop/web", { http, supervision: { restartsMax: 100 } });
  await deployMirror(client, "shop/api", { http });
});

afterAll(async () => {
  client.close();
  await Promise.all([server.dispose(), provider.stop()]);
});

describe("a request", () => {
  test("of any method reaches a wildcard, with the rest of its path, its origin and its base", async () => {
    const { json } = await call(`PROPFIND ${BASE}/files/a/r%C3%A9.txt?x=1`, { "http-user": "ada" });
    expect(json.headers).toEqual({
      ...{ "http-method": "PROPFIND", "http-path": "/files/a/r%C3%A9.txt", "http-query": "x=1" },
      ...{ "http-origin": `http://127.0.0.1:${server.restPort}`, "http-base": BASE },
      ...{ "http-param-rest": "a/ré.txt", "http-stream-ms": expect.any(String) as string },
    });
    expect((await call(`GET ${BASE}`)).json.headers["http-param-rest"]).toBe("");
    expect((await call(`POST ${BASE}/filesystem`)).status).toBe(405);
  });

  test("does not pass a route by percent-encoding its path", async () => {
    for (const path of ["/%6De", "/rooms%2Fa"]) {
      expect((await call(`GET ${BASE}${path}`)).json.code).toBe("INVALID_ARGUMENT");
    }
    expect((await call(`GET ${BASE}/%6Dore`)).status).toBe(200);
  });

  test.each([["a=1\nb=2"], [["a=1", "b=2\r\nc=3"]]])(
    "gets no cookie from a line break in %j",
    async (value) => {
      const { json, headers } = await call(`GET ${BASE}/${replyWith({ "Set-Cookie": value })}`);
      expect([json.code, headers["set-cookie"]]).toEqual(["AGENT_FAILED", undefined]);
    },
  );

  test("keeps the node's vary beside that of the agent", async () => {
    const varyFor = async (vary: string) =>
      (await call(`GET ${BASE}/${replyWith({ Vary: vary })}`)).headers.vary;
    expect(await varyFor("accept-language")).toBe("accept-language, origin");
    expect(await varyFor("Origin, accept")).toBe("Origin, accept");
  });

  test("keeps its connection for longer than proxies keep an idle one", async () => {
    const { headers } = await call(`GET ${BASE}/`, { connection: "keep-alive" });
    expect(Number(/timeout=(\d+)/.exec(String(headers["keep-alive"]))![1])).toBeGreaterThan(120);
  });

  test("gets several cookies, each confined to the agent", async () => {
    const cookies = ["a=1; Expires=Fri, 01 Jan 2100 00:00:00 GMT", "b=2; Path=/"];
    const { headers } = await call(`GET ${BASE}/${replyWith({ "set-cookie": cookies })}`);
    expect(headers["set-cookie"]).toEqual([`${cookies[0]}; Path=${BASE}`, `b=2; Path=${BASE}`]);
  });
});

describe("a route with origins", () => {
  const preflight = (path: string, origin: string) =>
    call(`OPTIONS ${path}`, {
      ...{ origin, "access-control-request-method": "PUT" },
      "access-control-request-headers": "x-own",
    });

  test("answers a preflight without a turn, and lets the page read all headers", async () => {
    const before = (await call(`PUT ${BASE}/named`)).json.turns;
    const allowed = {
      "access-control-allow-origin": FRIEND,
      "access-control-allow-credentials": "true",
    };
    expect(await preflight(`${BASE}/named`, FRIEND)).toMatchObject({
      status: 204,
      headers: { ...allowed, "access-control-allow-headers": "x-own" },
    });
    const own = { "x-count": "3", vary: "accept", "access-control-allow-origin": "*" };
    const { json, headers } = await call(`PUT ${BASE}/named${replyWith(own)}`, { origin: FRIEND });
    expect(json.turns).toBe(before + 1);
    expect(headers).toMatchObject({ ...allowed, vary: "accept, origin" });
    expect(headers["access-control-expose-headers"]).toMatch(/caxton-stream.*x-count/);
    const failed = await call(`PUT ${BASE}/named?fail`, { origin: FRIEND });
    expect(failed).toMatchObject({ headers: allowed, json: { code: "AGENT_FAILED" } });
  });

  test("refuses a foreign page", async () => {
    for (const { status, json, headers } of [
      await preflight(`${BASE}/named`, FOREIGN),
      await call(`PUT ${BASE}/named`, { origin: FOREIGN }),
    ]) {
      expect([status, json.code]).toEqual([403, "ORIGIN_NOT_ALLOWED"]);
      expect(json.detail).toContain(FOREIGN);
      expect(headers["access-control-allow-origin"]).toBeUndefined();
    }
  });

  test("allows no cookies to pages that only * allows", async () => {
    const { headers } = await call(`GET ${BASE}/all`, { origin: FOREIGN });
    expect(headers["access-control-allow-origin"]).toBe("*");
    expect(headers["access-control-allow-credentials"]).toBeUndefined();
  });

  test("is not needed by a public route, and is by all others", async () => {
    const open = await call(`POST ${BASE}/files`, { origin: FOREIGN });
    expect([open.status, open.headers["access-control-allow-origin"]]).toEqual([200, undefined]);
    const token = bearer(await tokenFor("a", "ada"));
    const refused = [
      await call(`POST ${BASE}/staff`, { origin: FOREIGN }),
      await call(`GET ${BASE}/staff`, { "sec-fetch-site": "cross-site" }),
      await call(`GET ${BASE}/rooms/a`, { origin: "null", ...token }),
    ];
    expect(refused.map(({ json }) => json.code)).toEqual(Array(3).fill("ORIGIN_NOT_ALLOWED"));
    const rebound = await call(`GET ${BASE}/staff`, { host: "other.example.org" });
    expect(rebound.json.code).toBe("HOST_NOT_ALLOWED");
  });

  test("is not needed by an application with Hono's cors()", async () => {
    const folder = mkdtempSync(join(tmpdir(), "caxton-cors-"));
    const hono = join(import.meta.dirname, "../../node_modules/hono/dist");
    const source = `import { Hono } from "${hono}/index.js";
      import { cors } from "${hono}/middleware/cors/index.js";
      export default new Hono().use(cors({ origin: "${FRIEND}" })).put("/x", (c) => c.text("put"));`;
    const http = [{ method: "ANY", path: "/*", public: true }];
    writeFileSync(join(folder, "index.ts"), source);
    writeFileSync(join(folder, "agent.yaml"), agentManifest("shop/hono", { http }));
    await client.deploy(
      await readAgent(folder, {}).finally(() => rmSync(folder, { recursive: true })),
    );
    const headers = { "access-control-allow-origin": FRIEND };
    expect(await preflight("/agents/shop/hono/x", FRIEND)).toMatchObject({ status: 204, headers });
    const answer = await call("PUT /agents/shop/hono/x", { origin: FRIEND });
    expect(answer).toMatchObject({ text: "put", headers });
  });
});

describe("an agent's own host", () => {
  test.for(["web.shop.localhost:8080", "Chat.Example.org."])(
    "%s has its routes at the root, and no API",
    async (host) => {
      for (const path of ["/api/v1/agents", "/events/a", "/agents/shop/api/", "/staff"]) {
        const { json, headers } = await call(`GET ${path}`, { host });
        expect(json).toMatchObject({ actor: "shop/web/default", headers: { "http-base": "" } });
        expect(json.headers["http-path"]).toBe(path);
        expect(headers["content-security-policy"]).toBeUndefined();
      }
    },
  );

  test("sets no cookie and no policy for other hosts", async () => {
    const own = {
      "set-cookie": ["a=1; Path=/; doMain = shop.localhost; HttpOnly", "domain=2"],
      "clear-site-data": '"cookies"',
      "content-security-policy": "img-src 'self'",
    };
    const { headers } = await call(`GET /${replyWith(own)}`, HOST);
    expect(headers["set-cookie"]).toEqual(["a=1; Path=/; HttpOnly", "domain=2"]);
    expect(headers["content-security-policy"]).toBe("img-src 'self'");
    expect(headers["clear-site-data"]).toBeUndefined();
  });

  test("leaves other names and the agent's usual paths as they were", async () => {
    for (const host of ["none.shop.localhost", "api.shop.localhost"]) {
      expect((await call("GET /api/v1/agents", { host })).json).toHaveProperty("agents");
    }
    const { json, headers } = await call(`GET ${BASE}/x`, HOST);
    expect(json.headers).toMatchObject({ "http-base": BASE, "http-path": "/x" });
    expect(headers["content-security-policy"]).toContain("sandbox");
  });

  test("is in the report of a deployment, and in agent inspect", async () => {
    const http = [{ path: "/", users: ["custmers"] }];
    const { url, warnings } = await deployMirror(client, "shop/new", { http });
    expect(url).toBe(`${originOf("new")}/`);
    expect(warnings).toMatchObject([{ at: "spec.http.0.users" }]);
    const env = { CAXTON_ENDPOINT: server.endpoint };
    const { stdout } = await runCommand(["agent", "inspect", "shop/web"], env);
    expect(stdout).toContain(`http://chat.example.org:${server.restPort}/`);
    const other = await client.agents.getAgent({ namespace: "shop", name: "api" });
    expect(other.url).toBe(`http://127.0.0.1:${server.restPort}/agents/shop/api/`);
  });

  test("gives a page in Chromium storage, cookies and its routes, but not the API", async () => {
    const browser = await startChromium();
    try {
      const page = await browser.newPage();
      const read = (url: string, init = {}) =>
        page.evaluate(
          `fetch(${JSON.stringify(url)}, ${JSON.stringify(init)}).then((r) => r.json(), () => "blocked")`,
        );
      await page.goto(`${originOf("web")}/?page`);
      expect(await page.evaluate("localStorage.a = 1, localStorage.a")).toBe("1");
      await read(`/${replyWith({ "set-cookie": "a=1; Domain=shop.localhost" })}`);
      expect(await read("/staff", { method: "POST" })).toMatchObject({
        headers: { cookie: "a=1" },
      });
      expect(await read(`http://localhost:${server.restPort}/api/v1/agents`)).toBe("blocked");

      await page.goto(`${originOf("api")}/agents/shop/web/?page`);
      expect(await read(`${BASE}/files`)).toBe("blocked");
      expect(await read(`${BASE}/all`)).toMatchObject({ actor: "shop/web/default" });

      await page.goto(`${originOf("api")}/api/v1/agents`);
      expect(await page.evaluate("document.cookie")).toBe("");
      const init = {
        method: "PUT",
        credentials: "include",
        headers: bearer(await provider.mint()),
      };
      expect(await read(`${originOf("web")}/me`, init)).toMatchObject({ user: "customers:tester" });
      expect(await read(`${originOf("web")}/named`, init)).toBe("blocked");
    } finally {
      await browser.close();
    }
  });
});

describe("an end user", () => {
  test("reaches the actor of a token by header or query, and the token goes nowhere", async () => {
    const env = { CAXTON_ENDPOINT: server.endpoint };
    const made = await runCommand(["auth", "token", "for-user", "shop/web/a/b", "Zoë"], env);
    const token = made.stdout.trim();
    const referer = `http://localhost/?access_token=${token}`;
    for (const { json, text } of [
      await call(`GET ${BASE}/rooms/a%2Fb?x=1`, bearer(token)),
      await call(`GET ${BASE}/rooms/a%2Fb?access%5Ftoken=${token}&x=1`, { referer }),
    ]) {
      expect(json).toMatchObject({ actor: "shop/web/a/b", user: "Zoë" });
      expect(json).toMatchObject({ sender: "user@shop.web:Zo%C3%AB" });
      expect(json.headers["http-query"]).toBe("x=1");
      expect(text).not.toContain("caxton_user");
    }
    const open = await call(`GET ${BASE}/files?access_token=${token}`, bearer(token));
    expect(open.text).not.toMatch(/caxton_user|Zoë/);
    await call(`GET /nothing/${token}`);
    expect(server.lines.join()).not.toContain(token);
  });

  test("reaches no other actor", async () => {
    const token = bearer(await tokenFor("a", "ada"));
    for (const path of [`${BASE}/rooms/b`, `${BASE}/me`, "/agents/shop/api/rooms/a"]) {
      expect((await call(`GET ${path}`, token)).json.code).toBe("PERMISSION_DENIED");
    }
    const { records } = await client.audit.listAuditRecords({ caller: "user@shop.web:ada" });
    expect(records).toContainEqual(
      expect.objectContaining({ target: "shop/web/b", result: "PERMISSION_DENIED" }),
    );
  });

  test("needs a token that is whole, unchanged, and has not expired", async () => {
    const [start, claims, signature] = (await tokenFor("a", "ada")).split(".");
    const [, others] = (await tokenFor("a", "bob")).split(".");
    for (const [headers, reason] of [
      [{}, "The route is for end users. Send"],
      [bearer(`${start}.${claims}`), "is not complete"],
      [bearer(`${start}.${others}.${signature}`), "has a wrong signature"],
      [bearer(await provider.mint()), "does not take this token"],
    ] as const) {
      const { status, json } = await call(`GET ${BASE}/rooms/a`, headers);
      expect([status, json.detail]).toEqual([401, expect.stringContaining(reason)]);
    }
    const short = bearer(await tokenFor("a", "ada", 1));
    await expect
      .poll(async () => (await call(`GET ${BASE}/rooms/a`, short)).text)
      .toMatch(/expired at/);
  });

  test("is optional at a public route, but must be real", async () => {
    expect((await call(`GET ${BASE}/lobby`)).json).not.toHaveProperty("user");
    const token = bearer(await tokenFor("default", "ada"));
    const { json } = await call(`GET ${BASE}/lobby?access_token=stale`, token);
    expect(json).toMatchObject({ user: "ada", headers: { "http-query": "" } });
    expect((await call(`GET ${BASE}/lobby`, bearer("guess"))).status).toBe(401);
  });

  test("of an issuer has an actor that no other name leads to", async () => {
    const { json } = await call(`GET ${BASE}/me`, bearer(await provider.mint({ sub: "a/b:c%" })));
    expect(json).toMatchObject({ actor: "shop/web/customers:a%2Fb%3Ac%25" });
    expect(json.headers).not.toHaveProperty("authorization");
    expect((await client.logins.listIssuers({})).issuers).toEqual([]);
  });

  test("sees no exception of the agent", async () => {
    const { json, text } = await call(
      `GET ${BASE}/rooms/a?fail`,
      bearer(await tokenFor("a", "ada")),
    );
    expect(json.code).toBe("AGENT_FAILED");
    expect(text).not.toContain("a private reason");
  });

  test("loses an open stream when the token expires", async () => {
    await call(`GET ${BASE}/rooms/live`, bearer(await tokenFor("live", "ada")));
    const query = `stream&access_token=${await tokenFor("live", "ada", 3000)}`;
    const response = await fetch(`http://127.0.0.1:${server.restPort}${BASE}/rooms/live?${query}`);
    expect(response.status).toBe(200);
    await expect(response.text()).rejects.toThrow("terminated");
  });

  test.for([
    [{ user: "" }, "INVALID_ARGUMENT"],
    [{ user: "a\nb" }, "INVALID_ARGUMENT"],
    [{ lifetimeMs: 86_400_001 }, "INVALID_ARGUMENT"],
    [{ address: "web" }, "INVALID_ADDRESS"],
  ] as const)("gets no token with %j", async ([fields, code]) => {
    const request = { address: "shop/web/a", user: "ada", ...fields };
    await expect(client.tokens.createUserToken(request)).rejects.toMatchObject({ code });
  });

  test("loses a token that needed no login when the node begins to need one", async () => {
    const token = bearer(await tokenFor("a", "ada"));
    await client.tokens.createToken({ name: "first" });
    expect((await call(`GET ${BASE}/rooms/a`, token)).json.detail).toContain("no longer accepts");
    const atApi = await call("GET /api/v1/version", bearer(await provider.mint()));
    expect([atApi.status, atApi.json.detail]).toEqual([401, expect.stringContaining("routesOnly")]);
  });
});
