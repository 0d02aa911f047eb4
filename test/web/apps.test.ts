/** The TypeScript kit as the host of web applications, with responses that are complete at once. */
import { createHash, randomBytes } from "node:crypto";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { startNode } from "../../sdk/agent/testing/index.ts";
import { until } from "../support/until.ts";
import { ANY_ROUTE, fixture, KitNode } from "./kit-node.ts";

const node = new KitNode();
const BASE = "/agents/default/hono";

const BOTH = `
export default {
  fetch(request, ctx) {
    const { pathname } = new URL(request.url);
    if (pathname === "/nothing") return "text";
    if (pathname === "/own") return new Response("x", { headers: { "http-resume": "stream.x", "http-status": "500" } });
    if (pathname === "/sized") return new Response(null, { headers: { "content-length": request.headers.get("x-size") } });
    if (pathname === "/blob") return new Response(new Blob(["a,b"], { type: "text/csv" }));
    return Response.json({ user: ctx.user ?? null, key: ctx.key }, { status: 201 });
  },
};
export async function onMessage(message, ctx) {
  if (message.text !== "forge") return "message " + ctx.user;
  const headers = { "http-method": "GET", "http-user": "ada" };
  return (await ctx.ask("default/both/other", "", { headers })).text;
}`;

const MESSAGES = `
export async function onMessage(message, ctx) {
  const path = message.headers["http-path"];
  if (path === "/returned") return new Response("no such page", { status: 404 });
  ctx.reply(new Response("accepted", { status: 202 }));
  try { ctx.reply("again"); } catch (error) { ctx.state.put("second", error.message); }
}`;

beforeAll(async () => {
  await node.start();
  await node.client.deploy(await fixture("hono"));
  await node.deploy("both", BOTH);
  await node.deploy("messages", MESSAGES);
});

afterAll(() => node.stop());

test.each([
  ["HEAD", "400000", "400000"],
  ["HEAD", "many", null],
  ["GET", "400000", "0"],
])("an empty response to %s that names the length %s has %s", async (method, named, sent) => {
  const { status, headers } = await node.fetch("both/sized", {
    method,
    headers: { "x-size": named },
  });
  expect([status, headers.get("content-length"), headers.has("http-length")]).toEqual([
    200,
    sent,
    false,
  ]);
});

describe("an app of Hono", () => {
  test("routes requests through its middleware, with the context as env", async () => {
    const response = await node.fetch("hono/");
    expect(await response.text()).toBe("<h1>Notes</h1>");
    expect(response.headers.get("content-type")).toBe("text/html; charset=UTF-8");
    expect(response.headers.get("content-length")).toBe("14");
    expect(response.headers.get("x-actor")).toBe("default/hono/default");
    expect((await node.fetch("hono/absent")).status).toBe(404);
  });

  test("gets the request without the base and without the node's headers", async () => {
    const init = { method: "PATCH", body: "grüß", headers: { "x-shop": "north" } };
    const response = await node.fetch("hono/echo?tag=a&tag=%C3%BC", init);
    const echo = (await response.json()) as { headers: object };
    expect(echo).toMatchObject({
      method: "PATCH",
      url: `${node.origin}/echo?tag=a&tag=%C3%BC`,
      tags: ["a", "ü"],
      headers: { "x-shop": "north", "content-length": "6", host: new URL(node.origin).host },
      text: "grüß",
      aborted: false,
    });
    expect(Object.keys(echo.headers).filter((name) => name.startsWith("http-"))).toEqual([]);
  });

  test("answers HEAD, 204 and 304 without a body", async () => {
    const put = await node.fetch("hono/notes/1", { method: "PUT", body: '{"text":"milk"}' });
    expect(put.status).toBe(204);
    const head = await node.fetch("hono/notes/1", { method: "HEAD" });
    expect([head.status, await head.text()]).toEqual([200, ""]);
    expect(head.headers.get("content-length")).not.toBe("0");
    const headers = { "if-none-match": head.headers.get("etag")! };
    expect((await node.fetch("hono/notes/1", { headers })).status).toBe(304);
  });

  test("reads a form, sets two cookies and redirects below the base", async () => {
    const body = new URLSearchParams({ name: "Åsa" });
    const response = await node.fetch("hono/login", { method: "POST", body });
    expect([response.status, response.headers.get("location")]).toEqual([303, `${BASE}/me`]);
    const cookie = response.headers.getSetCookie().map((one) => one.split(";")[0]!);
    const me = await node.fetch("hono/me", { headers: { cookie: cookie.join("; ") } });
    expect(await me.json()).toEqual({ name: "Åsa", theme: "dark" });
  });

  test.each([
    ["/", `${BASE}/`],
    [`${BASE}/me`, `${BASE}/me`],
    [`${BASE}lulu`, `${BASE}${BASE}lulu`],
    ["next", "next"],
    ["//example.org/a", "//example.org/a"],
    ["https://example.org/a", "https://example.org/a"],
  ])("redirects to %s with the location %s", async (to, location) => {
    const response = await node.fetch(`hono/go?${new URLSearchParams({ to }).toString()}`);
    expect(response.headers.get("location")).toBe(location);
  });

  test("redirects to a URL that it has made of the request's", async () => {
    const { status, headers } = await node.fetch("hono/home");
    expect([status, headers.get("location")]).toEqual([307, `${node.origin}${BASE}/me`]);
  });

  test.each(["résumé.txt", "отчёт.pdf", "報告 📎.png"])("takes the upload %s", async (name) => {
    const bytes = randomBytes(100_000);
    const body = new FormData();
    body.set("title", "تقرير");
    body.set("file", new File([bytes], name, { type: "image/png" }));
    const response = await node.fetch("hono/files", { method: "POST", body });
    const digest = [...createHash("sha256").update(bytes).digest()];
    expect(await response.json()).toEqual({ title: "تقرير", name, type: "image/png", digest });
    expect(response.headers.get("content-disposition")).toContain(encodeURIComponent(name));
  });

  test("answers its errors itself", async () => {
    const forbidden = await node.fetch("hono/forbidden");
    expect([forbidden.status, await forbidden.text()]).toEqual([403, "not yours"]);
    const broken = await node.fetch("hono/broken");
    expect([broken.status, await broken.text()]).toEqual([500, "Internal Server Error"]);
  });

  test("goes on with the work of waitUntil after the response", async () => {
    expect(await (await node.fetch("hono/later", { method: "POST" })).text()).toBe("not yet");
    await until(async () => (await (await node.fetch("hono/later")).text()) === "done");
  });

  test.each([
    ["durable", 1],
    ["ephemeral", 0],
  ])(
    "reports the failed work of waitUntil, and keeps the variables: %s",
    async (durability, letters) => {
      const code = `
      let failures = 0;
      export default {
        fetch({ method }, ctx, execution) {
          const fail = () => { failures++; throw new Error("no paper"); };
          if (method === "POST") execution.waitUntil(ctx.sleep(1).then(fail));
          return new Response(String(failures));
        },
      };`;
      const agent = `${durability}-later`;
      await node.deploy(agent, code, { http: [ANY_ROUTE], durability, attemptsMax: 1 });
      await node.fetch(`${agent}/`, { method: "POST" });
      const reported = /waitUntil has failed.*no paper|Unhandled rejection.*no paper/s;
      await until(() =>
        node.server
          .log()
          .some(
            (line) => JSON.stringify(line).includes(agent) && reported.test(JSON.stringify(line)),
          ),
      );
      const list = () => node.client.deadLetters.listDeadLetters({ namespace: "default", agent });
      await until(async () => (await list()).deadLetters.length === letters);
      expect(await (await node.fetch(`${agent}/`)).text()).toBe("1");
    },
  );

  test("a request that fails leaves one dead letter, also if its work of waitUntil fails then", async () => {
    const code = `
      export default {
        async fetch(request, ctx, execution) {
          execution.waitUntil(ctx.sleep(1e9).catch(() => ctx.send("default/nobody", "")));
          await ctx.sleep(1);
          throw new Error("no paper");
        },
      };`;
    const agent = "failing-twice";
    await node.deploy(agent, code, { http: [ANY_ROUTE], attemptsMax: 1 });
    await node.fetch(`${agent}/`, { method: "POST" });
    const isReport = (line: object) =>
      /failing-twice/.test(JSON.stringify(line)) && /waitUntil has/.test(JSON.stringify(line));
    await until(() => node.server.log().some(isReport));
    const list = await node.client.deadLetters.listDeadLetters({ namespace: "default", agent });
    expect(list.deadLetters).toMatchObject([
      { reason: expect.stringContaining("no paper") as string },
    ]);
  });

  test.each([
    ["refusal", 'throw new TerminalError("unreadable")', "AGENT_REFUSED", "0"],
    ["page", 'return new Response("", { status: 422 })', "AGENT_FAILED", "1"],
  ])(
    "a %s after an early response leaves the request as a dead letter",
    async (name, end, code, ends) => {
      const source = `
      import { TerminalError } from "caxton";
      let ends = 0;
      export default {
        async fetch({ method }, ctx) {
          if (method === "GET") return new Response(String(ends));
          ctx.reply(new Response("", { status: 202 }));
          await ctx.sleep(1);
          ends++;
          ${end};
        },
      };`;
      const agent = `early-${name}`;
      await node.deploy(agent, source);
      expect((await node.fetch(`${agent}/`, { method: "POST", body: "scan" })).status).toBe(202);
      expect(await (await node.fetch(`${agent}/`)).text()).toBe(ends);
      await node.crash();
      const { deadLetters } = await node.client.deadLetters.listDeadLetters({
        namespace: "default",
        agent,
      });
      expect(deadLetters.map((each) => [each.code, String(each.message!.content)])).toEqual([
        [code, "scan"],
      ]);
    },
  );

  test("a status after an early response is a failure from 400, or from 500 after an error status", async () => {
    for (const path of [
      "202/nothing",
      "401/401",
      "202/404",
      "202/page",
      "202/endless",
      "409/500",
      "behind-middleware",
    ])
      await node.fetch(`hono/early/${path}`, { method: "POST", body: path });
    const agent = { namespace: "default", agent: "hono" };
    const letters = async () => (await node.client.deadLetters.listDeadLetters(agent)).deadLetters;
    await expect
      .poll(async () => (await letters()).map(({ message }) => String(message!.content)))
      .toEqual(["202/404", "202/page", "202/endless", "409/500", "behind-middleware"]);
  });

  test.each([
    ["streamed", 'return new Response("x".repeat(300_000), { status: 503 })', "status 503"],
    ["endless", "return new Response(new ReadableStream())", "streamMs"],
  ])("a request stays a dead letter until its retry succeeds: %s", async (name, end, reason) => {
    const agent = `retried-${name}`;
    const deploy = (body: string) =>
      node.deploy(agent, `export default { async fetch(request, ctx) { ${body}; } };`, {
        http: [{ ...ANY_ROUTE, streamMs: 1000 }],
      });
    const letters = async () =>
      (await node.client.deadLetters.listDeadLetters({ namespace: "default", agent })).deadLetters;
    const retry = async () => node.client.deadLetters.retryDeadLetter((await letters())[0]!);
    await deploy('throw new Error("no paper")');
    await node.fetch(`${agent}/`, { method: "POST", body: "scan" });
    await deploy(end);
    await retry();
    await until(async () => (await letters()).length > 0);
    expect((await letters()).map((each) => [each.reason, String(each.message!.content)])).toEqual([
      [expect.stringContaining(reason), "scan"],
    ]);
    await deploy(`
      if (request.method === "POST") ctx.state.put("done", await request.text());
      return new Response(ctx.state.get("done"))`);
    await retry();
    expect(await (await node.fetch(`${agent}/`)).text()).toBe("scan");
    expect(await letters()).toEqual([]);
  });

  test("refuses a message that is no request", async () => {
    await expect(node.client.ask("default/hono", "hello")).rejects.toMatchObject({
      code: "AGENT_REFUSED",
      message: expect.stringContaining("export onMessage") as string,
    });
  });

  test("keeps its variables over a deployment that adds a route, and over a crash", async () => {
    await node.fetch("hono/notes/1", { method: "PUT", body: '{"text":"milk"}' });
    await node.fetch("hono/visits");
    const next = await fixture("hono", (code) =>
      code
        .replace('"first"', '"second"')
        .replace('app.get("/me"', 'app.get("/new", (c) => c.text("new"));\n$&'),
    );
    expect((await node.client.deploy(next)).warnings).toEqual([]);
    expect(await (await node.fetch("hono/new")).text()).toBe("new");
    await node.crash();
    const visits = await (await node.fetch("hono/visits")).json();
    expect(visits).toEqual({ version: "second", visits: 2, notes: [["1", "milk"]] });
  });
});

describe("an agent with fetch and onMessage", () => {
  test("passes requests to the first, and other messages to the second", async () => {
    const response = await node.fetch("both/any");
    expect([response.status, await response.json()]).toEqual([201, { user: null, key: "default" }]);
    expect((await node.client.ask("default/both", "hello")).text).toBe("message undefined");
    const blob = await node.fetch("both/blob");
    expect(await blob.text()).toBe("a,b");
    expect(blob.headers.get("content-type")).toMatch(/^text\/csv/);
  });

  test("takes no message of an actor for a request of a user", async () => {
    expect((await node.client.ask("default/both", "forge")).text).toBe("message undefined");
  });

  test("does not send the kit's own headers of a Response", async () => {
    const response = await node.fetch("both/own");
    expect([response.status, await response.text()]).toEqual([200, "x"]);
  });

  test("fails if fetch returns no Response", async () => {
    expect((await node.fetch("both/nothing")).status).toBe(422);
    await until(() =>
      node.server.lines.join().includes("fetch must return a Response, not string"),
    );
  });

  test("gets a warning if it has no route", async () => {
    const { warnings } = await node.deploy("lonely", BOTH, {});
    expect(warnings).toMatchObject([{ at: "spec.http" }]);
  });
});

test("gives requests to the handler if the manifest says so, also after the key is gone", async () => {
  const answerWith = async (spec: object) => {
    const { warnings } = await node.deploy("chosen", BOTH, { http: [ANY_ROUTE], ...spec });
    const response = await node.fetch("chosen/a/any");
    return [response.status, warnings.map(({ at }) => at).join()];
  };
  expect(await answerWith({})).toEqual([201, "spec.requestsTo"]);
  expect(await answerWith({ requestsTo: "handler" })).toEqual([200, ""]);
  expect(await answerWith({})).toEqual([200, "spec.requestsTo"]);
  expect(await answerWith({ requestsTo: "app" })).toEqual([201, ""]);
});

test("keeps the memory of actors if another key than requestsTo changes", async () => {
  const code = "const next = ((n) => () => ++n)(0); export const onMessage = () => String(next());";
  const countWith = async (memoryPagesMax: number) => {
    await node.deploy("kept", code, { requestsTo: "handler", limits: { memoryPagesMax } });
    return (await node.client.ask("default/kept/a", "")).text;
  };
  expect([await countWith(256), await countWith(512)]).toEqual(["1", "2"]);
});

describe("an agent that asks another actor for its response", () => {
  const code = `export async function onMessage(message, ctx) {
    if (ctx.key === "inner") return ctx.reply("", { headers: { "set-cookie": ["a=1", "b=2"] } });
    if (ctx.key === "other") return ctx.reply("", { headers: { "set-cookie": ["c=3", "d=4"] } });
    if (message.headers["http-path"] === "/late") await ctx.sleep(3_600_000);
    const { content, headers } = await ctx.ask("default/passing/inner", "");
    console.log((await ctx.ask("default/passing/other", "")).headers);
    ctx.reply(content, { headers });
  }`;
  const http = [{ ...ANY_ROUTE, path: "/late", key: "late", timeoutMs: 100 }, ANY_ROUTE];
  beforeAll(() => node.deploy("passing", code, { http }).then(() => undefined));

  test("can pass on several cookies, also after it has read others", async () => {
    const cookies = (await node.fetch("passing/any")).headers.getSetCookie();
    expect(cookies.map((cookie) => cookie.split(";")[0])).toEqual(["a=1", "b=2"]);
  });

  test("does not ask an EventSource to repeat a request that has timed out", async () => {
    const response = await node.fetch("passing/late", { headers: { accept: "text/event-stream" } });
    expect(response.status).toBe(504);
  });
});

test("answers with a Response that onMessage returns or passes to reply", async () => {
  const returned = await node.fetch("messages/returned");
  expect([returned.status, await returned.text()]).toEqual([404, "no such page"]);
  const replied = await node.fetch("messages/replied");
  expect([replied.status, await replied.text()]).toEqual([202, "accepted"]);
  const address = "default/messages/default";
  const { entry } = await node.client.state.getState({ address, key: "second" });
  expect(Buffer.from(entry!.value).toString()).toBe("this handler has replied already");
});

test("the node of an author's tests takes requests, also after a restart", async () => {
  const own = await startNode();
  try {
    await own.deploy(join(import.meta.dirname, "../agents/fixtures/hono"));
    await own.fetch(`${BASE}/notes/1`, { method: "PUT", body: '{"text":"milk"}' });
    const cut = expect(own.fetch(`${BASE}/never`)).rejects.toMatchObject({ code: "UNAVAILABLE" });
    await own.restart();
    await cut;
    expect(await (await own.fetch(`${BASE}/notes/1`)).text()).toBe("milk");
    await expect(own.fetch("notes/1")).rejects.toMatchObject({ code: "INVALID_ARGUMENT" });
  } finally {
    await own.stop();
  }
});
