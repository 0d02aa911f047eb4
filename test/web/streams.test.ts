/** Responses that stream, on one node and on three: what their readers get when they come late, lag, or lose a node. */
import { once } from "node:events";
import { rmSync } from "node:fs";
import { get, type IncomingMessage, request } from "node:http";
import { createConnection } from "node:net";
import { gzipSync } from "node:zlib";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { cancel as cancelRequest } from "../../sdk/browser/caxton.ts";
import { partitionOfReceiver } from "../../src/actors/message/address.ts";
import { TestCluster } from "../support/cluster.ts";
import { runCommand } from "../support/command-line.ts";
import { type ServerProcess, startServerProcess } from "../support/server.ts";
import { manifest, Wire } from "../support/wire.ts";

/** A stream waits for the test's next order, which comes with a request of its own. */
const AGENT = `
let streamId;
let opened = 0;
let obey;
const orders = [];
const order = () => orders.shift() ?? new Promise((resolve) => (obey = resolve));

export default {
  async fetch(request, ctx) {
    const { pathname, searchParams } = new URL(request.url);
    const [, , action] = pathname.split("/");
    if (action === "opened") return Response.json(opened);
    if (action === "resume") return streamId ? ctx.resume(streamId) : new Response(null, { status: 204 });
    if (action === "order") {
      const text = await request.text();
      if (obey) obey(text);
      else orders.push(text);
      obey = undefined;
      return new Response("VERSION");
    }
    streamId = ctx.streamId;
    opened++;
    const pull = async (controller) => {
      const text = await order();
      await ctx.sleep(0);
      if (text === "end") controller.close();
      else if (text === "fail") controller.error(new Error("a secret of the agent"));
      else if (text === "book") {
        controller.enqueue(new TextEncoder().encode("booked"));
        try { await ctx.sleep(600_000); } finally { await ctx.sleep(50); opened--; }
      }
      else if (text === "trap") for (;;);
      else if (text === "much") controller.enqueue(new Uint8Array(2_000_000).fill(65));
      else controller.enqueue(new TextEncoder().encode(text));
    };
    const headers = { "content-type": searchParams.get("type") ?? "text/event-stream", "set-cookie": "first=1" };
    if (searchParams.has("chat")) headers["x-vercel-ai-ui-message-stream"] = "v1";
    return new Response(new ReadableStream({ pull }, { highWaterMark: 0 }), { status: 201, headers });
  },
};`;

const WRITER = `
export async function onMessage(message, ctx) {
  ctx.write(message.text);
  await ctx.sleep(1);
  return message.text + "data: last\\n\\n";
}`;

const route = (path: string, more: object = {}) => ({
  ...{ method: "ANY", path, key: "{key}", public: true, requestsMax: 1000 },
  ...more,
});
const SPEC = JSON.stringify({
  reentrant: true,
  attemptsMax: 1,
  upgrade: { drop: ["obey"] },
  limits: { fuelPerMessage: 200_000_000 },
  http: [
    route("/{key}/brief", { streamMs: 1000 }),
    route("/{key}/feed", { endsWithCaller: true, requestsMax: 1 }),
    route("/{key}/single", { requestsMax: 1 }),
    ...["only", "events", "chat", "text"].map((name) =>
      route(`/{key}/${name}`, { requestsMax: 1, cancellable: true }),
    ),
    route("/{key}/hook", { idHeader: "x-id" }),
    route("/{key}/private", { public: false }),
    route("/{key}/{action}", { cancellable: true }),
  ],
});

const deploy = (wire: Wire, version = "1") =>
  wire.deployTypeScript(manifest("feed", SPEC), { "index.ts": AGENT.replace("VERSION", version) });
const urlOf = (node: ServerProcess, path: string) =>
  `http://127.0.0.1:${node.restPort}/agents/default/feed/${path}`;
const event = (text: string) => `data: ${text}\n\n`;
/** Also leaves out the heartbeats, which come when the machine is slow. */
const withoutIds = (text: string) => text.replaceAll(/^(id: .*|:\n)\n/gm, "");
const lastId = (text: string) => [...text.matchAll(/^id: (.*)\n\n/gm)].at(-1)![1]!;

async function order(node: ServerProcess, key: string, ...texts: string[]): Promise<void> {
  for (const body of texts) {
    const response = await fetch(urlOf(node, `${key}/order`), { method: "POST", body });
    expect(response.status, await response.text()).toBe(200);
  }
}

/** Uses no `fetch`, which drops what it has not read when a connection breaks. */
async function open(node: ServerProcess, path: string, headers: Record<string, string> = {}) {
  const [response] = (await once(get(urlOf(node, path), { headers }), "response")) as [
    IncomingMessage,
  ];
  let text = "";
  response.setEncoding("utf8").on("data", (part: string) => (text += part));
  response.on("error", () => (text += "BROKEN"));
  /** Resolves with all text so far, when it has the words or the stream has ended. A break adds "BROKEN". */
  const until = async (words?: string): Promise<string> => {
    await expect
      .poll(() => response.closed || (words !== undefined && text.includes(words)))
      .toBe(true);
    return text;
  };
  return { response, until, cancel: () => response.destroy() };
}

describe("on one node", () => {
  let node: ServerProcess;
  let wire: Wire;
  const sets = ["limits.subscriberBytesMax=65536"];

  beforeAll(async () => {
    node = await startServerProcess({ sets });
    wire = new Wire(node.endpoint);
    await deploy(wire);
  });

  afterAll(async () => {
    wire.close();
    await node.dispose();
    rmSync(node.directory, { recursive: true, force: true });
  });

  test("the head and each part arrive while the handler is open", async () => {
    const { response, until } = await open(node, "live/open?type=text/plain");
    expect(response.statusCode).toBe(201);
    expect(response.headers["content-security-policy"]).toContain("sandbox");
    await order(node, "live", "one ");
    expect(await until("one")).toBe("one ");
    await order(node, "live", "two", "end");
    expect(await until()).toBe("one two");
  });

  test("Last-Event-ID continues after that event without a turn, and gets 204 at the end", async () => {
    const first = await open(node, "again/open");
    await order(node, "again", event("a") + "data: b", "\n\ndata: half");
    const seen = lastId(await first.until("data: half"));
    first.cancel();
    await order(node, "again", " and half\n\n");

    const second = await open(node, "again/open", { "last-event-id": seen });
    expect(second.response.statusCode).toBe(201);
    expect(second.response.headers).not.toHaveProperty("set-cookie");
    await order(node, "again", "end");
    const rest = await second.until();
    expect(withoutIds(rest)).toBe(event("half and half"));
    const third = await open(node, "again/open", { "last-event-id": lastId(rest) });
    expect(third.response.statusCode).toBe(204);
    expect(await (await fetch(urlOf(node, "again/opened"))).json()).toBe(1);
  });

  test.for([
    ["events", "", /^data: a\n\nevent: cancelled\ndata: {"code":"MESSAGE_CANCELLED"}\n\nBROKEN$/],
    ["chat", "?chat", /^data: a\n\nevent: cancelled\ndata: {"type":"abort"}\n\n$/],
    ["text", "?type=text/plain", /^data: a\n\nBROKEN$/],
  ] as const)(
    "all readers of a cancelled stream get its %s and its end",
    async ([kind, query, whole]) => {
      const key = `cancelled-${kind}`;
      const first = await open(node, `${key}/${kind}${query}`);
      await order(node, key, event("a"));
      const early = await open(node, `${key}/resume`);
      await early.until("data: a");
      const id = first.response.headers["caxton-stream"] as string;
      expect(await cancelRequest(urlOf(node, "another/open"), id)).toBe("not-found");
      await expect(cancelRequest(urlOf(node, `${key}/single`), id)).rejects.toMatchObject({
        code: "INVALID_ARGUMENT",
      });
      // The route has no space for another request.
      expect(await cancelRequest(urlOf(node, `${key}/${kind}`), id)).toBe("stopping");
      for (const { until } of [first, early, await open(node, `${key}/resume`)])
        expect(withoutIds(await until())).toMatch(whole);
      const seen = kind === "text" ? `${id}.${event("a").length}` : lastId(await first.until());
      const headers = { "last-event-id": seen, accept: "text/event-stream" };
      const after = await open(node, `${key}/open`, headers);
      expect(after.response.statusCode).toBe(409);
      expect(await after.until()).toContain("MESSAGE_CANCELLED");
      expect(await cancelRequest(urlOf(node, `${key}/open`), id)).toBe("not-found");
    },
  );

  test("a reader with HTTP/1.0 can't take a broken stream for a whole one", async () => {
    const url = new URL(urlOf(node, "ancient/open?type=text/plain"));
    const socket = createConnection(node.restPort, "127.0.0.1");
    const reset = once(socket, "error");
    socket.write(`GET ${url.pathname}${url.search} HTTP/1.0\r\n\r\n`);
    const [head] = (await once(socket, "data")) as [Buffer];
    await cancelRequest(url.href, /^caxton-stream: (\S+)/m.exec(head.toString())![1]!);
    expect(await Promise.race([reset, once(socket, "end")])).toMatchObject([
      { code: "ECONNRESET" },
    ]);
  });

  test("a route refuses an upload with a transfer coding that it does not decode", async () => {
    const headers = { "transfer-encoding": "gzip, chunked" };
    const upload = request(urlOf(node, "coded/order"), { method: "POST", headers }).end(
      gzipSync("a"),
    );
    const [response] = (await once(upload, "response")) as [IncomingMessage];
    expect(response.resume().statusCode).toBe(400);
  });

  test("the source of a cancelled stream finishes its compensation", async () => {
    const { response, until } = await open(node, "undone/open");
    await order(node, "undone", "book");
    await until("booked");
    await cancelRequest(urlOf(node, "undone/open"), response.headers["caxton-stream"] as string);
    await expect.poll(async () => (await fetch(urlOf(node, "undone/opened"))).json()).toBe(0);
    const { stdout } = await runCommand(["dead-letter", "list"], {
      CAXTON_ENDPOINT: node.endpoint,
    });
    expect(stdout).not.toContain("MESSAGE_CANCELLED");
  });

  test("the stream of a deleted actor ends with an error, and can't be resumed", async () => {
    const first = await open(node, "deleted/open");
    await order(node, "deleted", event("a"));
    const seen = lastId(await first.until("data: a"));
    await order(node, "deleted", event("private"));
    await first.until("private");
    const env = { CAXTON_ENDPOINT: node.endpoint };
    const listed = await runCommand(["actor", "list"], env);
    const [address] = /\S+\/deleted/.exec(listed.stdout)!;
    expect((await runCommand(["actor", "delete", address, "--yes"], env)).code).toBe(0);
    expect(await first.until()).toContain("ACTOR_DELETED");
    const second = await open(node, "deleted/open", { "last-event-id": seen });
    expect(await second.until()).not.toContain("private");
  });

  test("a late reader gets the whole stream that the agent names, also after its end", async () => {
    expect((await open(node, "late/resume")).response.statusCode).toBe(204);
    (await open(node, "late/open")).cancel();
    await order(node, "late", event("a"));
    const late = await open(node, "late/resume");
    await order(node, "late", event("b"), "end");
    const whole = await late.until();
    expect(withoutIds(whole)).toBe(event("a") + event("b"));
    expect(await (await open(node, "late/resume")).until()).toBe(whole);
  });

  test("the id of a stream opens no stream of another actor, and a changed one opens none", async () => {
    const { response, until } = await open(node, "mine/open");
    await order(node, "mine", event("private"), "end");
    await until();
    const id = response.headers["caxton-stream"] as string;
    const partitionOf = (key: string) => partitionOfReceiver(`default/feed/${key}`, 4);
    const neighbour = Array.from({ length: 999 }, (_, i) => `n${i}`).find(
      (key) => partitionOf(key) === partitionOf("mine"),
    )!;
    const statusOf = async (key: string, given: string) =>
      (await open(node, `${key}/open`, { "last-event-id": given })).response.statusCode;
    expect(await statusOf("mine", id)).toBe(201);
    expect(await statusOf(neighbour, id)).toBe(204);
    expect(await statusOf("mine", id.replace(/.{16}$/, "A".repeat(16)))).toBe(204);
    expect(await statusOf("mine", id.replace(/^stream\.\w+-/, "stream.0-"))).toBe(400);
  });

  test.for(["fail", "trap"])(
    "a handler's %s after the head breaks the response for all readers",
    async (how) => {
      const first = await open(node, `${how}/open`);
      await order(node, how, event("a"));
      const late = await open(node, `${how}/resume`);
      await late.until("data: a");
      await order(node, how, how);
      for (const { until } of [first, late, await open(node, `${how}/resume`)]) {
        const text = await until();
        expect(withoutIds(text)).toMatch(
          /^data: a\n\nevent: error\ndata: \{.*"code":.*\}\n\nBROKEN$/,
        );
        expect(text).not.toContain("secret");
      }
      const after = await open(node, `${how}/open`, {
        "last-event-id": lastId(await first.until()),
      });
      expect(await after.until()).toContain('"code":"AGENT_FAILED"');
    },
  );

  test("a reader that lags gets every byte, and others need not wait for it", async () => {
    const [lagging] = (await once(get(urlOf(node, "lag/open?type=text/plain")), "response")) as [
      AsyncIterable<Buffer>,
    ];
    await order(node, "lag", "much", "much", "end");
    const other = await fetch(urlOf(node, "lag/resume"));
    expect((await other.bytes()).length).toBe(4_000_000);
    let bytes = 0;
    for await (const chunk of lagging) bytes += chunk.length;
    expect(bytes).toBe(4_000_000);
  });

  test("a stream counts against requestsMax until its handler ends, also without a reader", async () => {
    (await open(node, "count/single")).cancel();
    const status = async () =>
      (await fetch(urlOf(node, "count/single"), { method: "HEAD" })).status;
    expect(await status()).toBe(429);
    await order(node, "count", "end");
    await expect.poll(status).toBe(201);
  });

  test("streamMs ends a stream that does not end by itself, and an EventSource gets a new one", async () => {
    await order(node, "endless", event("a"));
    const text = await (await open(node, "endless/brief")).until();
    expect(text).toMatch(/^data: a\n.*"code":"STREAM_EXPIRED".*BROKEN$/s);
    const seen = { "last-event-id": lastId(text) };
    expect((await open(node, "endless/brief", seen)).response.statusCode).toBe(504);
    await (await open(node, "endless/brief", { ...seen, accept: "text/event-stream" })).until();
    expect(await (await fetch(urlOf(node, "endless/opened"))).json()).toBe(2);
  });

  test("an EventSource gets a new stream after a reset and for a foreign id, but not after a failure", async () => {
    const accept = "text/event-stream";
    const idAfter = async (key: string, end: () => Promise<unknown>) => {
      await order(node, key, event("a"));
      const { until } = await open(node, `${key}/open`);
      await until("data: a");
      await end();
      return lastId(await until());
    };
    const statusOf = async (key: string, headers: Record<string, string>) => {
      const { response, cancel } = await open(node, `${key}/open`, headers);
      cancel();
      return response.statusCode;
    };
    const address = "default/feed/reset";
    const seen = {
      "last-event-id": await idAfter("reset", () =>
        runCommand(["actor", "reset", address, "--yes", "--endpoint", node.endpoint]),
      ),
    };
    expect(await statusOf("reset", seen)).toBe(422);
    expect(await statusOf("reset", { ...seen, accept })).toBe(201);
    const forged = seen["last-event-id"].replace(
      /stream\.(.{6})./,
      (all, start) => `stream.${start}${all.endsWith("A") ? "B" : "A"}`,
    );
    expect(await statusOf("restored", { "last-event-id": forged })).toBe(400);
    expect(await statusOf("restored", { "last-event-id": forged, accept })).toBe(201);
    const failed = await idAfter("own", () => order(node, "own", "fail"));
    expect(await statusOf("own", { "last-event-id": failed, accept })).toBe(422);
  });

  test("an EventSource is asked to connect again while its route is full", async () => {
    const first = await open(node, "busy/only");
    const { response, until } = await open(node, "busy/only", { accept: "text/event-stream" });
    expect(response.statusCode).toBe(200);
    expect(await until()).toMatch(/^retry: 1000\nevent: error\n.*OVERLOADED/);
    expect((await open(node, "busy/only")).response.statusCode).toBe(429);
    await order(node, "busy", "end");
    await first.until();
  });

  test("endsWithCaller ends the handler of a stream whose reader has left", async () => {
    const first = await open(node, "visit/feed");
    expect(Object.keys(first.response.headers).filter((name) => name.startsWith("http-"))).toEqual(
      [],
    );
    first.cancel();
    const status = async () => (await fetch(urlOf(node, "visit/feed"), { method: "HEAD" })).status;
    await expect.poll(status).toBe(201);

    await order(node, "whole", event("a"), "end");
    const body = async () => withoutIds(await (await open(node, "whole/feed")).until());
    await expect.poll(body).toBe(event("a"));
  });

  test("the limits of streams can be read back", async () => {
    const answer = await fetch(`http://127.0.0.1:${node.restPort}/api/v1/agents/default/feed`);
    expect(await answer.text()).toMatch(
      /"streamMs":1000,.*"streamMs":600000,"endsWithCaller":true/,
    );
  });

  test("an agent's description says which routes are cancellable", async () => {
    const answer = await fetch(`http://127.0.0.1:${node.restPort}/api/v1/agents/default/feed`);
    const routes = (await answer.text()).split('"path":"/{key}/');
    const paths = routes
      .filter((one) => one.includes('"cancellable":true'))
      .map((one) => one.split('"')[0]);
    expect(paths).toEqual(["only", "events", "chat", "text", "{action}"]);
  });

  test("refusals of routes give advice about routes, and a chat of the AI SDK gets an error that it can read", async () => {
    expect(await (await open(node, "no/such/path")).until()).toContain("spec.http");
    const chat = await open(node, "chat/brief?chat");
    expect(await chat.until()).toContain('data: {"type":"error","errorText":"STREAM_EXPIRED: ');
  });

  test("a repeated request gets the stream of the first", async () => {
    await order(node, "hook", event("once"), "end");
    const texts = [];
    for (const _ of [1, 2])
      texts.push(await (await open(node, "hook/hook", { "x-id": "7" })).until());
    expect(texts.map(withoutIds)).toEqual([event("once"), event("once")]);
    expect(await (await fetch(urlOf(node, "hook/opened"))).json()).toBe(1);
  });

  test("ctx.write streams only events, and only to a client that takes nothing else", async () => {
    const spec = "{ http: [{ path: /, public: true }] }";
    await wire.deployTypeScript(manifest("writer", spec), { "index.ts": WRITER });
    const post = async (body: string, accept: string) => {
      const url = `http://127.0.0.1:${node.restPort}/agents/default/writer/`;
      const response = await fetch(url, { method: "POST", body, headers: { accept } });
      return [response.headers.has("content-length") ? "whole" : "streamed", await response.text()];
    };
    const events = event("first") + event("last");
    expect(await post(event("first"), "text/event-stream")).toEqual(["streamed", events]);
    expect(await post(event("first"), "application/json, text/event-stream")).toEqual([
      "whole",
      events,
    ]);
    expect(await post("note ", "text/event-stream")).toEqual(["whole", `note ${event("last")}`]);
  });

  test("a stream goes on over a deployment and a kill", async () => {
    const first = await open(node, "kill/open");
    await order(node, "kill", event("a"));
    await deploy(wire, "2");
    await order(node, "kill", event("b"));
    const seen = lastId(await first.until("data: b"));
    await node.kill("SIGKILL");
    expect(await first.until()).toMatch(/BROKEN$/);

    node = await startServerProcess({ sets, directory: node.directory });
    await order(node, "kill", event("c"));
    const second = await open(node, "kill/open", { "last-event-id": seen });
    await order(node, "kill", event("d"), "end");
    expect(withoutIds(await second.until())).toBe(event("c") + event("d"));
  });

  test("a stream ends when its token is revoked, and that of a stranger goes on", async () => {
    const caxton = async (args: string, token = "") =>
      (
        await runCommand(args.split(" "), { CAXTON_ENDPOINT: node.endpoint, CAXTON_TOKEN: token })
      ).stdout.trim();
    const admin = await caxton("auth token create admin");
    const reader = await caxton("auth token create reader", admin);
    const { until } = await open(node, "token/private", { authorization: `Bearer ${reader}` });
    const stranger = await open(node, "stranger/open");
    await caxton("auth token revoke reader", admin);
    expect(await until()).toMatch(/"code":"UNAUTHENTICATED".*BROKEN$/s);
    await order(node, "stranger", event("a"), "end");
    expect(withoutIds(await stranger.until())).toBe(event("a"));
  });
});

test("readers on all nodes miss nothing while partitions move and a node is killed", async () => {
  const cluster = await TestCluster.start(["a", "b", "c"]);
  onTestFinished(() => cluster.dispose());
  const [a, b, c] = [cluster.node("a").server, cluster.node("b").server, cluster.node("c").server];
  const caxton = (...args: string[]) => runCommand(args, { CAXTON_ENDPOINT: a.endpoint });
  await deploy(cluster.node("a").wire);
  await expect
    .poll(async () => (await caxton("cluster", "rebalance", "--wait")).stdout)
    .toMatch(/c [12]/);
  const keys = Array.from({ length: 12 }, (_, i) => `k${i}`);
  const all = <T>(work: (key: string, i: number) => Promise<T>) => Promise.all(keys.map(work));
  const onA = await all((key) => open(a, `${key}/open`));
  const onC = await all((key) => open(c, `${key}/resume`));
  await all((key) => order(b, key, event("1")));
  const seen = await all(async (_, i) => lastId(await onC[i]!.until("data: 1")));

  await cluster.kill("c");
  await all((key) => order(b, key, event("2")));
  const onB = await all((key, i) => open(b, `${key}/open`, { "last-event-id": seen[i]! }));
  const draining = caxton("cluster", "drain", "b", "--wait");
  await all((key) => order(a, key, event("3"), event("4")));
  expect(await draining).toMatchObject({ code: 0 });
  await all((key) => order(a, key, "end"));

  const rest = ["2", "3", "4"].map(event).join("");
  for (const { until } of onA) expect(withoutIds(await until())).toBe(event("1") + rest);
  for (const { until } of onB) expect(withoutIds(await until())).toBe(rest);
});
