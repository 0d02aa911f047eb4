import { request as httpRequest } from "node:http";
import { connect } from "node:net";
import { text } from "node:stream/consumers";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { readHttpRules } from "../../src/api/rest/schema.ts";
import { Router } from "../../src/api/rest/router.ts";
import openApi from "../../src/gen/openapi.json" with { type: "json" };
import { RawProgram } from "../support/raw-program.ts";
import { type ServerProcess, startServerProcess } from "../support/server.ts";
import { fixtureModule, manifest } from "../support/wire.ts";
import { testManagementPaths } from "./rest-management.ts";

type Json = Record<string, unknown>;

const SUBSCRIBER_BYTES_MAX = 65_536;
/** Together more than the socket buffers of a connection. */
const FLOOD = 60;
const SPEC = '{schedules: [{name: rare, cron: "@yearly"}]}';
const RULES = readHttpRules();
const router = new Router(RULES);
const called = new Set<string>();

let server: ServerProcess;
let base: string;

beforeAll(async () => {
  server = await startServerProcess({
    sets: [
      `limits.subscriberBytesMax=${SUBSCRIBER_BYTES_MAX}`,
      "limits.moduleBytesMax=1000000",
      "limits.manifestBytesMax=2000000",
      "api.rest.corsOrigins=https://other.example, https://console.example",
      "limits.messageBytesMax=200000",
    ],
  });
  base = `http://127.0.0.1:${server.restPort}`;
  for (const name of ["echo", "adder", "probe"]) expect((await deploy(name)).status).toBe(200);
});

afterAll(() => server.dispose());

interface Answered {
  readonly status: number;
  readonly headers: Headers;
  readonly json: Json;
}

async function call(
  verb: string,
  path: string,
  body?: unknown,
  headers: Record<string, string> = {},
): Promise<Answered> {
  const json =
    body === undefined
      ? {}
      : { body: JSON.stringify(body), headers: { "content-type": "application/json" } };
  const response = await fetch(base + path, {
    method: verb,
    ...json,
    headers: { ...json.headers, ...headers },
  });
  if (response.ok) called.add(methodOf(verb, path));
  const text = await response.text();
  const parsed = text === "" ? {} : (JSON.parse(text) as Json);
  return { status: response.status, headers: response.headers, json: parsed };
}

function methodOf(verb: string, path: string): string {
  return router.find(verb, path.split("?")[0]!).rule.method.name;
}

function pathOf({ id }: Json): string {
  return `/api/v1/dead-letters/${encodeURIComponent(String(id))}`;
}

function deploy(name: string): Promise<Answered> {
  const moduleBase64 = Buffer.from(fixtureModule(name)).toString("base64");
  return call("POST", "/api/v1/agents", { manifest: manifest(name, SPEC), moduleBase64 });
}

describe("the paths", () => {
  test("list, show, suspend, resume and delete agents", async () => {
    await deploy("sequence");
    const list = await call("GET", "/api/v1/agents?namespace=default");
    const names = (list.json["agents"] as Json[]).map(({ name }) => name);
    expect(names).toEqual(["adder", "echo", "probe", "sequence"]);
    const path = "/api/v1/agents/default/sequence";
    expect((await call("GET", path)).json["agent"]).toMatchObject({ status: "running" });
    const suspended = await call("POST", `${path}:suspend`, { reason: "for a while" });
    expect(suspended.json["agent"]).toMatchObject({ status: "suspended", reason: "for a while" });
    expect((await call("POST", `${path}:resume`)).json["agent"]).toMatchObject({
      status: "running",
    });
    expect(await call("DELETE", path)).toMatchObject({ status: 200, json: {} });
    expect((await call("GET", path)).json).toMatchObject({ code: "AGENT_NOT_FOUND" });
  });

  test("deploy the files of a form", async () => {
    const form = new FormData();
    form.set("manifest", new Blob([manifest("adder", SPEC)]), "agent.yaml");
    form.set("module", new Blob([new Uint8Array(fixtureModule("adder"))]), "agent.wasm");
    const response = await fetch(`${base}/api/v1/agents`, { method: "POST", body: form });
    expect(await response.json()).toMatchObject({ changed: false });
  });

  test("accept and return content as JSON, text or base64", async () => {
    const ask = async (message: Json): Promise<Json> => {
      const asked = await call("POST", "/api/v1/messages:ask?timeoutMs=20000", {
        receiver: "default/echo/rest",
        ...message,
      });
      return asked.json["reply"] as Json;
    };
    const value = { a: [1, "ü", null] };
    const json = "application/json";
    expect(await ask({ content: value })).toMatchObject({ contentType: json, content: value });
    expect(await ask({ content: "ü" })).toMatchObject({ content: "ü" });
    expect(await ask({ contentType: json, content: "ü" })).toMatchObject({ content: "ü" });
    const binary = { contentBase64: "AP8=", contentType: "application/octet-stream" };
    expect(await ask(binary)).toMatchObject(binary);
    expect(await ask(binary)).not.toHaveProperty("content");
  });

  test("accept a repeat with the same Idempotency-Key once", async () => {
    const message = { receiver: "default/adder/rest", content: "3" };
    const key = { "idempotency-key": "rest-1" };
    const first = await call("POST", "/api/v1/messages", message, key);
    expect(first.json).toMatchObject({ id: "rest-1", duplicate: false });
    const again = await call("POST", "/api/v1/messages", message, key);
    expect(again.json).toEqual({ ...first.json, duplicate: true });
    const other = await call("POST", "/api/v1/messages", { ...message, id: "other" }, key);
    expect(other.json["findings"]).toMatchObject([{ at: "id" }]);
  });

  test("return state with an ETag that changes with the value", async () => {
    const put = (value: string): Promise<Answered> =>
      call("POST", "/api/v1/messages:ask", {
        receiver: "default/probe/rest",
        content: `put a/b ${value}`,
      });
    await put("1");
    const path = "/api/v1/actors/default/probe/rest/state/a%2Fb";
    const first = await call("GET", path);
    const etag = first.headers.get("etag")!;
    expect(first.json["entry"]).toMatchObject({ key: "a/b", value: "1", valueBase64: "MQ==" });
    expect(await call("GET", path, undefined, { "if-none-match": etag })).toMatchObject({
      status: 304,
    });
    await put("2");
    const changed = await call("GET", path, undefined, { "if-none-match": etag });
    expect(changed).toMatchObject({ status: 200, json: { entry: { value: "2" } } });
    const list = await call("GET", "/api/v1/actors/default/probe/rest/state?prefix=a");
    expect(list.json["entries"]).toMatchObject([{ key: "a/b" }]);
    const history = await call("GET", "/api/v1/actors/default/probe/rest/state-changes");
    expect(history.json["changes"]).toMatchObject([{ value: "1" }, { value: "2" }]);
  });

  test("distinguish keys by their exact spelling, also with escaped slashes", async () => {
    for (const key of ["50~41", "50A", "a~20b", "a b", "~user", "a/b", "a%2Fb"]) {
      const receiver = `default/probe/${key}`;
      await call("POST", "/api/v1/messages:ask", { receiver, content: `put key ${key}` });
      const whole = `/api/v1/actors/${encodeURIComponent(receiver)}`;
      const parts = `/api/v1/actors/default/probe/${encodeURIComponent(key)}`;
      for (const path of [whole, parts]) {
        expect((await call("GET", path)).json["actor"]).toMatchObject({ address: receiver });
        const { json } = await call("GET", `${path}/state/key`);
        expect(json["entry"]).toMatchObject({ value: key });
        expect((await call("GET", `${path}/state`)).json["entries"]).toHaveLength(1);
      }
    }
  });

  test("cancel a message before it arrives", async () => {
    const message = { receiver: "default/echo/cancelled", id: "cancelled" };
    const { json } = await call("POST", "/api/v1/messages:cancel", message);
    expect(json).toEqual({ outcome: "not-found" });
    const asked = await call("POST", "/api/v1/messages:ask", { ...message, content: "x" });
    expect(asked).toMatchObject({ status: 409, json: { code: "MESSAGE_CANCELLED" } });
  });

  test("list queues and their tasks", async () => {
    const program = new RawProgram(server.endpoint, { queue: "idle", slots: 3 });
    const queues = async () => (await call("GET", "/api/v1/queues?namespace=default")).json;
    await expect.poll(queues).toMatchObject({ queues: [{ name: "idle", programs: 1, slots: 3 }] });
    expect((await call("GET", "/api/v1/queues/default/idle/tasks")).json).toEqual({ tasks: [] });
    program.write({ done: true });
  });

  test("trace a message", async () => {
    const message = { receiver: "default/echo/traced", id: "traced", content: "x" };
    await call("POST", "/api/v1/messages:ask", message);
    const { json } = await call("GET", "/api/v1/messages:trace?messageId=traced");
    expect(json).toMatchObject({
      complete: true,
      events: [{ kind: "arrived" }, { kind: "handled" }, { causeId: "traced" }],
    });
  });

  test("manage actors, dead letters and schedules", async () => {
    const page = await call("GET", "/api/v1/actors?agent=probe&namespace=default&pageSize=1");
    expect(page.json["actors"]).toMatchObject([
      { status: "idle", memoryBytes: expect.any(Number) },
    ]);
    const failing = { receiver: "default/probe/failing", content: "trap" };
    expect((await call("POST", "/api/v1/messages:ask", failing)).status).toBe(422);
    const actor = "/api/v1/actors/default/probe/failing";
    expect((await call("GET", actor)).json["actor"]).toMatchObject({ restarts: 0 });
    const letters = await call("GET", "/api/v1/dead-letters?agent=probe&namespace=default");
    const [letter] = letters.json["deadLetters"] as Json[];
    expect(letter).toMatchObject({ code: "AGENT_TRAPPED", message: { content: "trap" } });
    expect(await call("POST", `${pathOf(letter!)}:retry`)).toMatchObject({ status: 200 });
    const next = async (): Promise<Json | undefined> => {
      const { json } = await call("GET", "/api/v1/dead-letters?agent=probe&namespace=default");
      return (json["deadLetters"] as Json[]).find(({ id }) => id !== letter!["id"]);
    };
    await expect.poll(next, { timeout: 20_000 }).toBeDefined();
    expect((await call("DELETE", pathOf((await next())!))).status).toBe(200);
    expect((await call("POST", `${actor}:reset`)).status).toBe(200);
    expect(await call("POST", `${actor}:release`)).toMatchObject({ status: 200 });
    const reverted = await call("POST", `${actor}:revert`, { to: { turn: 0 } });
    expect(reverted.json).toMatchObject({ duplicate: false, effects: [] });
    const forked = await call("POST", `${actor}:fork`, { key: "forked" });
    expect(forked.json["actor"]).toMatchObject({ address: "default/probe/forked" });
    const forks = { namespace: "default", agent: "probe", keyPrefix: "fork" };
    const deleted = await call("POST", "/api/v1/actors:delete", forks);
    expect(deleted.json).toMatchObject({ addresses: ["default/probe/forked"] });
    expect(await call("DELETE", actor)).toMatchObject({ status: 200 });
    const rare = "/api/v1/schedules/default/echo/rare";
    for (const verb of ["pause", "resume", "trigger"]) await call("POST", `${rare}:${verb}`);
    const { json } = await call("GET", "/api/v1/schedules?agent=echo");
    expect(json["schedules"]).toMatchObject([{ name: "rare", paused: false }]);
  });

  test("show the node, its version and its supervision tree", async () => {
    const node = await call("GET", "/api/v1/node");
    expect(node.json["status"]).toMatchObject({ ready: true, workers: 1 });
    expect((await call("GET", "/api/v1/nodes")).json).toMatchObject({ nodes: [{ ready: true }] });
    expect((await call("GET", "/api/v1/activity")).json).toMatchObject({ partitionsMissing: 0 });
    expect((await call("GET", "/api/v1/version")).json).toMatchObject({ apiVersion: "caxton.v1" });
    const config = await call("GET", "/api/v1/node/config");
    expect(config.json["settings"]).toContainEqual({
      ...{ key: "limits.moduleBytesMax", value: "1000000", source: "flag", reloadable: false },
    });
    const reloaded = await call("POST", "/api/v1/node/config:reload");
    expect(reloaded.json).toEqual({ applied: [], needsRestart: [] });
    const { json } = await call("GET", "/api/v1/node/diagnostics");
    expect(json["metrics"]).toContain("caxton_ready 1");
    const lines = (json["logLines"] as string[]).map((line) => JSON.parse(line) as { msg: string });
    expect(lines).toContainEqual(expect.objectContaining({ msg: "stage started", name: "kernel" }));
    expect((await call("GET", "/api/v1/supervisor")).json["root"]).toMatchObject({ kind: "node" });
  });

  test("show a node without a cluster as the only node, and refuse to change a cluster", async () => {
    const { cluster } = (await call("GET", "/api/v1/cluster")).json as { cluster: Json };
    const [node] = cluster["nodes"] as Json[];
    expect(cluster["leader"]).toBe(node!["id"]);
    expect(node).toMatchObject({ reachable: true, leader: true, partitions: 4 });
    expect(cluster["partitions"]).toHaveLength(4);
    expect((cluster["partitions"] as Json[])[3]).toMatchObject({
      ...{ partition: 3, owner: node!["id"], open: true },
    });
    for (const change of ["drain", "undrain", "lead", "remove"]) {
      const path = `/api/v1/cluster/nodes/${String(node!["id"])}:${change}`;
      const refused = await call("POST", path);
      expect(refused).toMatchObject({ status: 409, json: { code: "CLUSTER_DISABLED" } });
      // This server can't do more. test/integration/cluster has a real cluster.
      called.add(methodOf("POST", path));
    }
  });

  test("accept a form text longer than a megabyte", async () => {
    const form = new FormData();
    form.append("manifest", `${"# filler\n".repeat(130_000)}${manifest("filled")}`);
    form.append("module", new Blob([Uint8Array.from(fixtureModule("echo"))]));
    const url = `http://127.0.0.1:${server.restPort}/api/v1/agents`;
    const response = await fetch(url, { method: "POST", body: form });
    expect(await response.json()).toMatchObject({ agent: { name: "filled" } });
  });

  test("answer HEAD like GET, without a body", async () => {
    for (const path of ["/api/v1/version", "/api/v1/docs", "/api/v1/messages:stream"]) {
      const response = await fetch(base + path, { method: "HEAD" });
      expect([response.status, await response.text()]).toEqual([200, ""]);
    }
  });
});

test("answers preflight and requests from pages of an allowed origin", async () => {
  const url = `http://127.0.0.1:${server.restPort}/api/v1/messages:ask`;
  const origin = "https://console.example";
  const wanted = "access-control-request";
  const wish = { origin, [`${wanted}-method`]: "PUT", [`${wanted}-headers`]: "x-mine" };
  const preflight = await fetch(url, { method: "OPTIONS", headers: wish });
  expect(preflight.status).toBe(204);
  expect(preflight.headers.get("access-control-allow-origin")).toBe(origin);
  expect(preflight.headers.get("access-control-allow-methods")).toBe("PUT");
  expect(preflight.headers.get("access-control-allow-headers")).toBe("x-mine");
  const message = { receiver: "default/echo/cors", content: "hi" };
  const asked = await call("POST", "/api/v1/messages:ask", message, { origin });
  expect(asked).toMatchObject({ status: 200, json: { reply: { content: "hi" } } });
  expect(asked.headers.get("access-control-allow-origin")).toBe(origin);
  expect(asked.headers.get("access-control-expose-headers")).toContain("caxton-trace-id");
});

describe("streams", () => {
  test("send messages as events", async () => {
    const stream = await events("/api/v1/messages:stream?address=default/echo/stream");
    await call("POST", "/api/v1/messages", { receiver: "default/echo/stream", content: { n: 1 } });
    const event = await stream.next();
    expect(event).toMatchObject({
      message: { receiver: "default/echo/stream", content: { n: 1 } },
    });
    stream.close();
  });

  test("send an agent's log as events, and end without follow", async () => {
    const said = { receiver: "default/probe/talks", content: "log 1 hello" };
    await call("POST", "/api/v1/messages:ask", said);
    const stream = await events("/api/v1/agents/default/probe/log?key=talks&level=info");
    expect(await stream.next()).toMatchObject({ text: "hello", level: "info" });
    expect(await stream.next()).toBeUndefined();
  });

  test("disconnect only the reader that does not read", async () => {
    const path = "/api/v1/messages:stream?address=default/echo/flood";
    const slow = connect(server.restPort, "127.0.0.1");
    slow.write(`GET ${path} HTTP/1.1\r\nhost: localhost\r\n\r\n`);
    await new Promise((resolve) => slow.once("readable", resolve));
    const quick = await events(path);
    const content = "x".repeat(190_000);
    for (let i = 0; i < FLOOD; i++) {
      await call("POST", "/api/v1/messages", { receiver: "default/echo/flood", content });
      expect(await quick.next()).toBeDefined();
    }
    quick.close();
    await expect.poll(() => codesOf("SubscribeMessages")).toContain("SUBSCRIBER_TOO_SLOW");
    slow.destroy();
  });
});

function codesOf(method: string): unknown[] {
  return server
    .log()
    .filter((line) => line["method"] === method)
    .map((line) => line["code"]);
}

async function events(path: string) {
  const abort = new AbortController();
  const response = await fetch(base + path, { signal: abort.signal });
  expect(response.headers.get("content-type")).toMatch(/^text\/event-stream/);
  called.add(methodOf("GET", path));
  const reader = response.body!.pipeThrough(new TextDecoderStream()).getReader();
  let text = "";
  return {
    /** Undefined at the end of the stream. */
    async next(): Promise<Json | undefined> {
      for (;;) {
        const end = text.indexOf("\n\n");
        if (end >= 0) {
          const event = text.slice(0, end);
          text = text.slice(end + 2);
          const data = /^data: (.*)$/m.exec(event)?.[1];
          if (data !== undefined) return JSON.parse(data) as Json;
          continue;
        }
        const { value, done } = await reader.read();
        if (done) return undefined;
        text += value;
      }
    },
    close: () => abort.abort(),
  };
}

describe("refuses", () => {
  const INVALID = "INVALID_ARGUMENT";
  const cases: [string, string, string, unknown, number, string, unknown][] = [
    ["an unknown path", "GET", "/api/v1/agnets", undefined, 404, "UNKNOWN_PATH", []],
    [
      "a method that the path does not support",
      "PUT",
      "/api/v1/agents",
      undefined,
      405,
      "METHOD_NOT_ALLOWED",
      [],
    ],
    [
      "a message, with all its invalid fields",
      "POST",
      "/api/v1/messages",
      { reciever: "x", headers: 3, performative: 7, content: "1", contentBase64: "MQ==" },
      400,
      INVALID,
      ["content", "reciever", "headers", "performative"],
    ],
    [
      "invalid query parameters",
      "GET",
      "/api/v1/actors?status=idel&pageSize=-1&foo=1&agent=a&agent=b",
      undefined,
      400,
      INVALID,
      ["status", "pageSize", "foo", "agent"],
    ],
    [
      "a page that is too large",
      "GET",
      "/api/v1/actors?pageSize=5000",
      undefined,
      400,
      INVALID,
      ["pageSize"],
    ],
    ["a list as body", "POST", "/api/v1/messages", [], 400, INVALID, ["body"]],
    ["a body where none belongs", "DELETE", "/api/v1/agents/a/b", {}, 400, INVALID, ["body"]],
    ["an invalid escape", "GET", "/api/v1/agents/a/%ff", undefined, 400, INVALID, ["path"]],
    [
      "invalid base64",
      "POST",
      "/api/v1/agents",
      { manifest: "", moduleBase64: "?" },
      400,
      INVALID,
      ["moduleBase64"],
    ],
    [
      "an unknown agent",
      "POST",
      "/api/v1/messages",
      { receiver: "default/none/x" },
      404,
      "AGENT_NOT_FOUND",
      [],
    ],
  ];
  test.each(cases)("%s", async (_, verb, path, body, status, code, places) => {
    const refused = await call(verb, path, body);
    expect(refused.headers.get("content-type")).toBe("application/problem+json");
    expect(refused.json).toMatchObject({ status, code, hint: expect.stringMatching(/./) });
    expect(refused.status).toBe(status);
    const findings = refused.json["findings"] as { at: string }[];
    expect(findings.map(({ at }) => at)).toEqual(places);
    expect(refused.headers.get("caxton-trace-id")).toBe(refused.json["traceId"]);
  });

  test("a body that is not JSON, or has another content type", async () => {
    const post = async (body: string, type: string): Promise<Json> => {
      const headers = { "content-type": type };
      const path = `${base}/api/v1/messages`;
      return (await (await fetch(path, { method: "POST", body, headers })).json()) as Json;
    };
    expect(await post("{", "application/json")).toMatchObject({ findings: [{ at: "body" }] });
    expect(await post("{}", "text/plain")).toMatchObject({ code: "UNSUPPORTED_MEDIA_TYPE" });
    expect(await post("x", "multipart/form-data")).toMatchObject({ findings: [{ at: "body" }] });
    const cut = '--x\r\ncontent-disposition: form-data; name="module"; filename="a"\r\n\r\nabc';
    expect(await post(cut, "multipart/form-data; boundary=x")).toMatchObject({
      findings: [{ at: "body" }],
    });
  });

  test.each(["//", "http://[/"])("the invalid URL %s", async (path) => {
    const status = await new Promise((resolve, reject) => {
      const sending = httpRequest({ port: server.restPort, path }, (response) => {
        response.resume();
        resolve(response.statusCode);
      });
      sending.on("error", reject);
      sending.end();
    });
    expect(status).toBe(404);
  });

  test("a body above the limit before it has arrived", async () => {
    const length = 100_000_000;
    const answer = await new Promise<[status: number, body: string]>((resolve, reject) => {
      const headers = { "content-type": "application/json", "content-length": length };
      const options = { method: "POST", path: "/api/v1/agents", headers };
      const sending = httpRequest({ port: server.restPort, ...options }, (response) => {
        void text(response).then((body) => resolve([response.statusCode!, body]), reject);
      });
      sending.on("error", reject);
      sending.write(Buffer.alloc(2_000_000, 0x20));
    });
    expect(answer[0]).toBe(413);
    expect(JSON.parse(answer[1])).toMatchObject({ code: "REQUEST_TOO_LARGE" });
  });

  test("a body above the limit, to a client that reads only after it has sent all", async () => {
    const body = Buffer.alloc(16_000_000, 0x20);
    const socket = connect(server.restPort, "127.0.0.1").pause();
    const answer = new Promise<string>((resolve, reject) => {
      socket.on("error", reject);
      socket.write(
        `POST /api/v1/agents/default/echo:suspend HTTP/1.1\r\nhost: localhost\r\ncontent-length: ${body.length}\r\n\r\n`,
      );
      socket.write(body, () => resolve(text(socket)));
    });
    expect(await answer).toMatch(/^HTTP\/1.1 413 .*REQUEST_TOO_LARGE/s);
  });

  test("a page of an origin that is not allowed", async () => {
    const origin = "https://evil.example";
    const answer = await call("GET", "/api/v1/version", undefined, { origin });
    expect(answer).toMatchObject({ status: 403, json: { code: "ORIGIN_NOT_ALLOWED" } });
    expect([...answer.headers.keys()].filter((name) => name.includes("allow"))).toEqual([]);
    expect(answer.headers.get("vary")).toBe("origin");
    const form = new FormData();
    form.set("manifest", manifest("planted"));
    form.set("moduleBase64", Buffer.from(fixtureModule("echo")).toString("base64"));
    const url = `${base}/api/v1/agents`;
    const sent = await fetch(url, { method: "POST", body: form, headers: { origin } });
    expect(sent.status).toBe(403);
    expect((await call("GET", "/api/v1/agents/default/planted")).status).toBe(404);
  });

  test("a page that uses DNS rebinding, also for metrics", async () => {
    const headers = { host: "evil.example" };
    const statusOf = (port: number, path: string): Promise<unknown> =>
      new Promise((resolve, reject) => {
        const sending = httpRequest({ port, path, headers }, (response) => {
          response.resume();
          resolve(response.statusCode);
        });
        sending.on("error", reject);
        sending.end();
      });
    expect(await statusOf(server.restPort, "/api/v1/agents")).toBe(403);
    expect(await statusOf(server.httpPort, "/metrics")).toBe(403);
    expect(await statusOf(server.httpPort, "/livez")).toBe(200);
  });

  test("null as a body", async () => {
    const refused = await call("POST", "/api/v1/agents/default/echo:suspend", null);
    expect(refused.json["findings"]).toMatchObject([{ at: "body" }]);
  });

  test("other methods of a path, and lists the allowed ones", async () => {
    const putting = await call("PUT", "/api/v1/agents/default/echo:suspend");
    expect(putting.headers.get("allow")).toBe("POST");
    const refused = await call("PATCH", "/api/v1/agents/default/echo");
    expect(refused.headers.get("allow")?.split(", ").sort()).toEqual(["DELETE", "GET"]);
  });
});

testManagementPaths(call);

describe("the OpenAPI description", () => {
  test("is served, with a documentation page", async () => {
    expect(await (await fetch(`${base}/api/v1/openapi.json`)).json()).toEqual(openApi);
    const page = await fetch(`${base}/api/v1/docs`);
    expect(page.headers.get("content-type")).toMatch(/^text\/html/);
    expect(await page.text()).toContain('fetch("openapi.json")');
  });

  test("has only paths that these tests call", () => {
    // test/access/matrix.test.ts calls these paths.
    const inMatrix = /\.(Access|Audit|History|Login|Namespace)Service\/|\/(GetAdvice|Batch)/;
    const own = RULES.filter(({ service, method }) => !inMatrix.test(`${service}/${method.name}`));
    expect([...called].sort()).toEqual(own.map(({ method }) => method.name).sort());
  });
});
