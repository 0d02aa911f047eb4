/** Agents in Python that answer HTTP requests, with FastAPI and without a framework. */
import { createHash, randomBytes } from "node:crypto";
import { text as readText } from "node:stream/consumers";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { closingHeadersOf } from "../support/closing-reply.ts";
import { until } from "../support/until.ts";
import { installedPackages } from "./installed-packages.ts";
import { WebServer } from "./web-server.ts";

const PACKAGES = [
  ...["fastapi==0.168.5", "starlette==1.11.2", "python-multipart==0.0.37", "anyio==4.16.0"],
  ...["annotated-doc==0.0.7", "idna==3.22", "opentelemetry-api==1.46.2", "sse-starlette==4.0.1"],
];

const server = new WebServer();

const caller =
  (agent: string) =>
  (path: string, init?: RequestInit): Promise<Response> =>
    fetch(`${server.origin}/agents/default/${agent}${path}`, { redirect: "manual", ...init });
const [shop, pages] = [caller("shop"), caller("pages")];
const jsonOf = async (response: Promise<Response>): Promise<unknown> => (await response).json();
const textOf = async (response: Promise<Response>): Promise<string> => (await response).text();
const sha256 = (bytes: Uint8Array): string => createHash("sha256").update(bytes).digest("hex");
const stateOf = (key: string): Promise<string> =>
  server.command("state", "get", "default/shop/default", key).catch(() => "");
const deadLetters = (): Promise<string> =>
  server.command("dead-letter", "list", "--output", "json");
const settle = (path: string, body: string): Promise<Response> =>
  fetch(server.origin + path, { method: "POST", body });
const putItem = (id: string, item: unknown): Promise<Response> =>
  shop(`/items/${id}`, {
    method: "PUT",
    headers: { "content-type": "application/json" },
    body: JSON.stringify(item),
  });
const dataOf = (events: string): unknown[] =>
  [...events.matchAll(/^data: (.*)$/gm)].map(([, data]): unknown => JSON.parse(data!));

/** Reads until the text matches, or the connection breaks. */
async function readUntil(response: Response, end?: RegExp): Promise<string> {
  let text = "";
  try {
    for await (const part of response.body!.pipeThrough(new TextDecoderStream())) {
      text += part;
      if (end?.test(text) === true) break;
    }
  } catch {
    text += "(broken)";
  }
  return text;
}

beforeAll(async () => {
  await server.start();
  await server.deploy("pages/agent.py");
}, 120_000);

afterAll(() => server.dispose());

describe("a handler in Python", () => {
  test("passes 32 MiB on and back with the default limits", { timeout: 120_000 }, async () => {
    await server.deploy("relay/agent.py");
    const body = randomBytes(32 * 1024 * 1024);
    const response = await caller("relay")("/", { method: "POST", body });
    expect(sha256(await response.bytes())).toBe(sha256(body));
  });

  test("gets the requests in place of the app if the manifest says so", async () => {
    await server.deploy("guarded/agent.py");
    expect(await textOf(caller("guarded")("/report"))).toBe("refused");
  });

  test("returns a Response with a status, several cookies and a location", async () => {
    const response = await pages("/created");
    expect([response.status, await response.json()]).toEqual([201, { made: true }]);
    expect(response.headers.get("location")).toBe("/agents/default/pages/there");
    expect(response.headers.getSetCookie().map((one) => one.split(";")[0])).toEqual(["a=1", "b=2"]);
  });

  test.each(["given", "assigned", "replied"])(
    "sets no cookie with a line break that was %s",
    async (how) => {
      const response = await pages(`/cookie/${how}`);
      expect([response.status, response.headers.getSetCookie()]).toEqual([422, []]);
    },
  );

  test("names the length of its answer to HEAD, and of no other", async () => {
    const responses = [await pages("/sized", { method: "HEAD" }), await pages("/sized")];
    expect(responses.map(({ headers }) => headers.get("content-length"))).toEqual(["400000", "0"]);
  });

  test("can't set the headers of the kit in a Response", async () => {
    const response = await pages("/forged");
    expect([response.status, await response.text()]).toEqual([200, "mine"]);
  });

  test("takes no user from the headers of another actor", async () => {
    expect(await textOf(pages("/impostor"))).toBe("user None");
  });

  test("sends and receives bodies that are larger than a message", async () => {
    const sent = Uint8Array.from({ length: 1_000_000 }, (_, at) => at % 250);
    expect(sha256(await (await pages("/large")).bytes())).toBe(sha256(sent));
    expect(await textOf(pages("/digest", { method: "POST", body: sent }))).toBe(sha256(sent));
  });

  test("refuses a body that is larger than its memory, and takes the next one", async () => {
    const post = (size: number) => pages("/digest", { method: "POST", body: Buffer.alloc(size) });
    expect(await textOf(post(15_000_000))).toContain("has no free memory for a body");
    expect(await textOf(post(500_000))).toBe(sha256(Buffer.alloc(500_000)));
  });

  test("frees the bodies that a framework keeps in cycles", async () => {
    for (let round = 0; round < 12; round++) {
      const body = Buffer.alloc(1_000_000);
      expect(await textOf(pages("/cycle", { method: "POST", body }))).toBe("1000000");
    }
  });

  test("whose body fails after the head breaks the connection, and runs once", async () => {
    const text = await readUntil(await pages("/broken"));
    expect(text).toMatch(/^data: True\n.*event: error\n.*AGENT_FAILED.*\(broken\)$/s);
    expect(await jsonOf(pages("/runs"))).toEqual({ runs: 1 });
  });
});

describe("an app of FastAPI", () => {
  beforeAll(async () => {
    server.usePackages(installedPackages(PACKAGES));
    await server.deploy("shop/main.py");
  }, 300_000);

  test("checks parameters and bodies, and runs plain functions and middleware", async () => {
    const made = await putItem("1", { name: "tea", price: "2.5" });
    expect([made.status, await made.json()]).toEqual([201, { name: "tea", price: 2.5 }]);
    expect(made.headers.get("x-version")).toBe("first");
    expect(await jsonOf(shop("/items/1?times=2"))).toBe("first: tea for 5.0 EUR");
    expect(await jsonOf(shop("/items/2"))).toEqual({ detail: "no such item" });
    const wrong = await putItem("x", { name: "tea" });
    expect([wrong.status, await wrong.json()]).toMatchObject([
      422,
      { detail: [{ loc: ["path", "id"] }, { loc: ["body", "price"] }] },
    ]);
    expect(await jsonOf(shop("/openapi.json"))).toMatchObject({
      info: { title: "first" },
      servers: [{ url: "/agents/default/shop" }],
    });
  });

  test("knows its URL, the user, the context and the state of its lifespan", async () => {
    const printed = await server.command(
      "auth",
      "token",
      "for-user",
      "default/shop/default",
      "ada",
    );
    const headers = { authorization: `Bearer ${printed.split("\n")[0]!}` };
    expect(await jsonOf(shop("/facts/caf%C3%A9?a=1", { headers }))).toEqual({
      ...{ word: "café", user: "ada", owner: "default", key: "default" },
      url: `${server.origin}/agents/default/shop/facts/café?a=1`,
    });
    expect(await jsonOf(shop("/facts/tea"))).toMatchObject({ user: null });
  });

  test("takes a form, sets cookies, and redirects below its base", async () => {
    const login = await shop("/login", { method: "POST", body: new URLSearchParams("name=ada") });
    expect([login.status, login.headers.get("location")]).toEqual([303, "/agents/default/shop/me"]);
    const cookie = login.headers.getSetCookie().map((one) => one.split(";")[0]!);
    const headers = { cookie: cookie.join("; ") };
    expect(await jsonOf(shop("/me", { headers }))).toEqual(["ada", "dark"]);
    const slash = await shop("/me/");
    expect(slash.headers.get("location")).toBe(`${server.origin}/agents/default/shop/me`);
  });

  test("takes an upload that Starlette would write to a disk", async () => {
    const content = randomBytes(3_000_000);
    const body = new FormData();
    body.set("note", "größer");
    body.set("file", new File([content], "お茶.bin"));
    expect(await jsonOf(shop("/files", { method: "POST", body }))).toEqual({
      ...{ name: "お茶.bin", note: "größer" },
      sha256: sha256(content),
    });
  });

  test("serves a folder of static files", async () => {
    const menu = await shop("/static/menu.txt");
    expect(menu.headers.get("content-type")).toBe("text/plain; charset=utf-8");
    expect(await menu.text()).toBe("tea and rice\n");
    expect((await shop("/static/wine.txt")).status).toBe(404);
  });

  test("answers before its background task ends", async () => {
    const path = (await jsonOf(shop("/mails", { method: "POST" }))) as string;
    await settle(path, "delivered");
    await until(async () => (await stateOf("mail")).includes("delivered"));
  });

  test("leaves a dead letter if a background task fails, and keeps its effects", async () => {
    expect((await shop("/parcels", { method: "POST" })).status).toBe(202);
    await until(async () => (await deadLetters()).includes("'parcel'"));
    expect(await stateOf("parcel")).toContain("lost");
  });

  test.each([
    ["raises", "'stamp'"],
    ["answers", "status 404 after ctx.reply"],
    ["breaks", "status 507 after ctx.reply"],
  ])("leaves a dead letter for an error after an early reply: %s", async (end, reason) => {
    expect((await shop("/letters/refuses", { method: "POST" })).status).toBe(404);
    expect(await textOf(shop(`/letters/${end}`, { method: "POST" }))).toBe("accepted");
    await until(async () => (await deadLetters()).includes(reason));
    // The client of the first request has seen its failure.
    expect(await deadLetters()).not.toContain("/letters/refuses");
  });

  test("logs an exception and answers 500, but lets a TerminalError reject the request", async () => {
    const wrong = await shop("/wrong");
    expect([wrong.status, await wrong.text()]).toEqual([500, "Internal Server Error"]);
    await until(() => server.log.includes("KeyError: 'tea'"));
    expect(await jsonOf(shop("/closed"))).toMatchObject({ code: "AGENT_REFUSED" });
  });

  test("says what to write for other messages and for WebSockets", async () => {
    const asked = server.command("message", "ask", "--to", "default/shop/default", "--content", "");
    await expect(asked).rejects.toThrow("write handle(message, ctx)");
    const { WebSocket } = await import("ws");
    const socket = new WebSocket(`${server.origin}/agents/default/shop/socket`);
    const refusal = await new Promise<AsyncIterable<Buffer>>((resolve) => {
      socket.once("unexpected-response", (_, response) => resolve(response));
    });
    expect(await readText(refusal)).toContain("write on_open");
  });

  test("streams more chunks than a turn takes, and is cancelled after streamMs", async () => {
    const numbers = Array.from({ length: 1000 }, (_, n) => `${n}\n`);
    expect(await textOf(shop("/numbers"))).toBe(numbers.join(""));
    await expect(textOf(shop("/endless"))).rejects.toThrow("terminated");
    await until(async () => (await stateOf("ticks")).includes("stopped"));
  });

  test("repeats the status of a streamed failure in the reply", async () => {
    const headers = await closingHeadersOf(server.endpoint, "shop", () =>
      shop("/numbers?status=503"),
    );
    expect(headers).toMatchObject({ "http-stream-status": "503" });
  });

  test("is cancelled when its caller leaves a route with endsWithCaller", async () => {
    await (await shop("/feed?name=feed")).body!.cancel();
    await expect.poll(() => stateOf("feed")).toContain("stopped");
  });

  test("continues server-sent events after a kill, for a reader that returns and for a new one", async () => {
    expect((await shop("/again")).status).toBe(204);
    const start = await readUntil(await shop("/answer"), /\n\n/);
    const [path] = dataOf(start) as [string];
    await server.start();
    const headers = { "last-event-id": /^id: (.*)$/m.exec(start)![1]! };
    const [rest, whole] = await Promise.all([shop("/answer", { headers }), shop("/again")]);
    await settle(path, "tea");
    expect(dataOf(await rest.text())).toEqual(["tea", "end"]);
    expect(dataOf(await whole.text())).toEqual([path, "tea", "end"]);
  });

  test("keeps its variables and app.state in a new version, which has its own routes and middleware", async () => {
    await putItem("7", { name: "rice", price: 1 });
    // The package must leave no timer behind, which would delay the upgrade.
    expect(dataOf(await textOf(shop("/menu")))).toEqual([1, 2]);
    const { requests } = (await jsonOf(shop("/counts"))) as { requests: number };
    const report = await server.deploy("shop/main.py", "second");
    expect(report).toMatch(/kept: .*app\.state\.requests/);
    const counts = await shop("/counts");
    expect(counts.headers.get("x-version")).toBe("second");
    expect(await counts.json()).toEqual({ starts: ["first", "second"], requests: requests + 1 });
    expect(await jsonOf(shop("/items/7"))).toBe("second: rice for 1.0 EUR");
    expect(await jsonOf(shop("/openapi.json"))).toMatchObject({ info: { title: "second" } });
  });
});
