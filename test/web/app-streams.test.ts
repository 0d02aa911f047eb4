/** Responses whose bodies the TypeScript kit sends as they appear. */
import { createHash } from "node:crypto";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { closingHeadersOf } from "../support/closing-reply.ts";
import { until } from "../support/until.ts";
import { ANY_ROUTE, fixture, KitNode, manifestOf } from "./kit-node.ts";

const node = new KitNode();
/** Responses of the model, which the tests write. */
const calls: ServerResponse[] = [];
const model = createServer((request, response) => {
  request.resume().on("end", () => calls.push(response));
});

const CHAT_ROUTE = { ...ANY_ROUTE, path: "/api/chat/{id}/*", key: "{id}", bodyBytesMax: 1_000_000 };
/** The memory that a deployment recommends for this route. */
const CHAT_PAGES = 435;

const PLAIN = `
let runs = 0;
const encode = (text) => new TextEncoder().encode(text);
const pattern = (length) => new Uint8Array(length).fill(7).fill(9, length - 5);
const streamOf = (pull) => new Response(new ReadableStream({ pull }, { highWaterMark: 0 }));
const [begun, gate, cleaned] = [0, 1, 2].map(() => Promise.withResolvers());
const stop = new AbortController();
const jobs = async (count) => { while (count-- > 0) await 0; };
const cleanUp = (ctx) => cleaned.resolve(fetch(ctx.config("model")).then((response) => response.text()).catch(String));
async function* gated(ctx, chunk) {
  try { begun.resolve(); await gate.promise; yield chunk; } finally { cleanUp(ctx); await cleaned.promise; await ctx.sleep(1); }
}
const upload = (ctx, body) => fetch(ctx.config("model"), { method: "POST", body, signal: stop.signal }).catch(() => cleaned.promise);
export async function onMessage(message, ctx) {
  const path = message.headers["http-path"] ?? message.text;
  let n = 0;
  if (path === "/stream") return upload(ctx, new ReadableStream({ pull: begun.resolve, cancel: () => cleanUp(ctx) }));
  if (path === "/generator") return upload(ctx, gated(ctx, pattern(200_000)));
  if (path === "/good" || path === "/bad") return new Response(gated(ctx, path === "/good" ? "a" : 1));
  if (path === "/cleaned") return cleaned.promise;
  if (path.startsWith("/abort/")) {
    await begun.promise;
    gate.resolve();
    await jobs(path.split("/")[2]);
    stop.abort();
    await jobs(50);
    await ctx.sleep(1);
    throw new Error("the waits of this handler end");
  }
  if (path === "/runs") return runs;
  if (path === "/proxy") return fetch(ctx.config("model"));
  if (path === "/large") return new Response(pattern(1_500_000));
  if (path === "/many") return streamOf((c) => (n++ < 300 ? c.enqueue(encode("ab")) : c.close()));
  if (path === "/down") return new Response(streamOf((c) => (n++ < 300 ? c.enqueue(encode("ab")) : c.close())).body, { status: 503 });
  if (path === "/short") return streamOf((c) => (n++ < 3 ? c.enqueue(encode("ab")) : c.close()));
  if (path === "/early") return streamOf((c) => c.error(new Error("at once")));
  if (path === "/replied") {
    ctx.reply(streamOf(async (c) => (await ctx.sleep(1), n++ < 2 ? c.enqueue(encode("ab")) : c.close())));
    return "ignored";
  }
  return streamOf(async (c) => {
    if (n++ === 0) return c.enqueue(encode("first "));
    if (n === 2) return await ctx.sleep(1), Date.now(), runs++, c.enqueue(encode("second"));
    throw new Error("secret reason");
  });
}`;

beforeAll(async () => {
  await once(model.listen(0, "127.0.0.1"), "listening");
  const url = `http://127.0.0.1:${(model.address() as AddressInfo).port}`;
  const spec = { reentrant: true, config: { model: url }, egress: [{ host: url }] };
  await node.start();
  const http = [{ ...ANY_ROUTE, path: "/endless", streamMs: 1000 }, CHAT_ROUTE, ANY_ROUTE];
  const manifest = manifestOf("streams", { ...spec, http, limits: { memoryPagesMax: CHAT_PAGES } });
  await node.client.deploy({ ...(await fixture("hono-streams")), manifest });
  await node.deploy("plain", PLAIN, { ...spec, http: [ANY_ROUTE] });
  const limits = { messageBytesMax: 20_000, effectsBytesMax: 30_000 };
  await node.deploy("small", PLAIN, { limits, http: [ANY_ROUTE] });
}, 120_000);

afterAll(async () => {
  await node.stop();
  model.close().closeAllConnections();
});

async function nextCall(): Promise<ServerResponse> {
  await until(() => calls.length > 0);
  return calls.shift()!;
}

function say(call: ServerResponse, content: string, isLast = false): void {
  if (!call.headersSent) call.setHeader("content-type", "text/event-stream");
  const delta = { role: "assistant", content };
  const choices = [{ index: 0, delta, finish_reason: isLast ? "stop" : null }];
  call.write(`data: ${JSON.stringify({ id: "c", choices })}\n\n`);
  if (isLast) call.end("data: [DONE]\n\n");
}

/** Returns a function that reads until the text so far has a word, or without one until the end. */
function reading(response: Response): (word?: string) => Promise<string> {
  const reader = response.body!.pipeThrough(new TextDecoderStream()).getReader();
  let text = "";
  return async (word) => {
    while (word === undefined || !text.includes(word)) {
      const { done, value } = await reader.read();
      if (done) break;
      text += value;
    }
    return text;
  };
}

async function seen(): Promise<Record<string, unknown>> {
  return (await (await node.fetch("streams/seen")).json()) as Record<string, unknown>;
}

describe("the AI SDK", () => {
  test("streams a chat word by word, lets a late reader resume it, and calls onFinish", async () => {
    const response = await node.fetch("streams/chat", { method: "POST" });
    expect(response.headers.get("x-vercel-ai-ui-message-stream")).toBe("v1");
    const [read, call] = [reading(response), await nextCall()];
    say(call, "Once");
    expect(await read("Once")).toContain('"delta":"Once"');
    const late = reading(await node.fetch("streams/chat"));
    expect(await late("Once")).toContain('"delta":"Once"');
    say(call, " more", true);
    const whole = await read();
    expect(whole).toMatch(/"delta":" more"[^]*data: \[DONE\]/);
    expect(await late()).toBe(whole);
    expect((await seen()).answer).toBe("Once more");
    expect((await node.fetch("streams/chat")).status).toBe(204);
  });

  test("streams text, also of an answer whose words all arrive at once", async () => {
    const read = reading(await node.fetch("streams/text", { method: "POST" }));
    const call = await nextCall();
    say(call, "Once");
    expect(await read("Once")).toBe("Once");
    call.cork();
    for (let i = 0; i < 200; i++) say(call, " a", i === 199);
    expect(await read()).toBe(`Once${" a".repeat(200)}`);
  });
});

describe("Hono", () => {
  test("sends server-sent events", async () => {
    const response = await node.fetch("streams/events");
    expect(response.headers.get("content-type")).toMatch(/^text\/event-stream/);
    expect((await response.text()).match(/^(event|data): .*/gm)).toEqual([
      ...["event: tick", "data: one", "event: tick", "data: two"],
    ]);
  });

  test("has its stream cancelled and its signal aborted after streamMs", async () => {
    const read = reading(await node.fetch("streams/endless"));
    expect(await read("begun")).toBe("begun");
    await until(async () => (await seen()).cancelled === true);
    expect(await seen()).toMatchObject({ aborted: true });
    await expect(read()).rejects.toThrow("terminated");
  });
});

test.each([
  ["an aborted stream", "/stream", 0],
  ["an aborted generator that runs", "/generator", 0],
  ["an aborted generator that pauses", "/generator", 50],
  ["a response that ends", "/good", 0],
  ["a response that fails", "/bad", 0],
])(
  "the cleanup of %s works for its own handler, also in the turn of another",
  async (key, path, jobs) => {
    const ask = (text: string) =>
      node.client.ask(`default/plain/${key.replaceAll(" ", "-")}`, text);
    const owner = ask(path).catch(() => undefined);
    await expect(ask(`/abort/${jobs}`)).rejects.toThrow("the waits of this handler end");
    void nextCall().then((call) => call.end("clean"));
    expect((await ask("/cleaned")).text).toBe("clean");
    await owner;
  },
);

describe("a Response", () => {
  test("of fetch is passed on as it arrives, with its head first", async () => {
    const answer = node.fetch("plain/proxy");
    const call = await nextCall();
    call.writeHead(201, { "x-from": "upstream", "http-status": "500" }).flushHeaders();
    const response = await answer;
    expect([response.status, response.headers.get("x-from")]).toEqual([201, "upstream"]);
    const read = reading(response);
    call.write("first");
    expect(await read("first")).toBe("first");
    call.end(" last");
    expect(await read()).toBe("first last");
  });

  test.each(["plain", "small"])(
    "that is larger than a message of %s goes in parts",
    async (agent) => {
      const bytes = await (await node.fetch(`${agent}/large`)).bytes();
      const expected = Buffer.alloc(1_500_000, 7).fill(9, 1_499_995);
      const digest = (all: Uint8Array) => createHash("sha256").update(all).digest("hex");
      expect(digest(bytes)).toBe(digest(expected));
    },
  );

  test("whose stream is complete at once is a plain reply", async () => {
    const response = await node.fetch("plain/short");
    expect([response.headers.get("content-length"), await response.text()]).toEqual([
      "6",
      "ababab",
    ]);
  });

  test("with more chunks than a turn takes is complete, also for a caller without parts", async () => {
    expect(await (await node.fetch("plain/many")).text()).toBe("ab".repeat(300));
    expect((await node.client.ask("default/plain", "/many")).text).toBe("ab".repeat(300));
  });

  test("that is streamed with a failure repeats its status in the reply", async () => {
    const headers = await closingHeadersOf(node.server.endpoint, "plain", () =>
      node.fetch("plain/down"),
    );
    expect(headers).toMatchObject({ "http-stream-status": "503" });
  });

  test("that is passed to reply keeps its handler open", async () => {
    expect(await (await node.fetch("plain/replied")).text()).toBe("abab");
  });

  test("that fails before its head fails the request", async () => {
    const response = await node.fetch("plain/early");
    expect(await response.json()).toMatchObject({
      code: "AGENT_FAILED",
      hint: expect.stringContaining("a request to a route, send it again") as string,
    });
  });

  test("that fails after its head keeps what it has sent, and is not run again", async () => {
    const response = await node.fetch("plain/fails");
    const read = reading(response);
    expect([response.status, await read("second")]).toEqual([200, "first second"]);
    await expect(read()).rejects.toThrow("terminated");
    expect(await (await node.fetch("plain/runs")).json()).toBe(1);
    const { deadLetters } = await node.client.deadLetters.listDeadLetters({});
    expect(deadLetters.filter(({ reason }) => reason.includes("secret"))).toMatchObject([
      { attempts: 1 },
    ]);
  });
});

describe.each(["streamText", "generateText", "openai", "anthropic"])("the error of %s", (sdk) => {
  async function outcome(end: (call: ServerResponse) => void): Promise<unknown> {
    const answer = node.fetch(`streams/call/${sdk}`, { method: "POST" });
    end(await nextCall());
    return (await answer).json();
  }

  test("is an interruption if the connection breaks within the answer", async () => {
    const broken = await outcome((call) => {
      call.writeHead(200, { "content-type": "text/event-stream" });
      call.write(": thinking\n\n", () => call.socket!.end());
    });
    expect(broken).toEqual({ isInterrupted: true, code: "OUTCOME_UNKNOWN" });
  });

  test("is an interruption if the connection breaks before the answer", async () => {
    expect(await outcome((call) => void call.socket!.end())).toMatchObject({ isInterrupted: true });
  });

  test("is no interruption if the server refuses the call", async () => {
    const refused = await outcome((call) => void call.writeHead(400).end("{}"));
    expect(refused).toEqual({ isInterrupted: false, code: null });
  });
});

describe("the manual's chat", () => {
  const question = { id: "q", role: "user", parts: [{ type: "text", text: "hi" }] };
  const post = (id: string, messages: readonly object[]): Promise<Response> =>
    node.fetch(`streams/api/chat/${id}`, { method: "POST", body: JSON.stringify({ messages }) });

  test("takes a file with a name outside Latin-1 twice, in the recommended memory", async () => {
    const url = `data:application/pdf;base64,${Buffer.alloc(745_000, 7).toString("base64")}`;
    const parts = [{ type: "file", mediaType: "application/pdf", filename: "請求書.pdf", url }];
    const messages: object[] = [{ id: "file", role: "user", parts }];
    for (let round = 0; round < 2; round++) {
      messages.push({ ...question, id: `q${round}` });
      const response = await post("file", messages);
      expect(response.status).toBe(200);
      say(await nextCall(), "Read", true);
      expect(await response.text()).toContain('"delta":"Read"');
    }
  }, 60_000);

  test("asks the model again after a crash, and keeps only the whole answer", async () => {
    const fileOf = (path: string) => readFileSync(new URL(path, import.meta.url), "utf8");
    const [sample] = /  history = \(await[^]*?\/stream".*/.exec(
      fileOf("../../docs/agents/web.md"),
    )!;
    expect(fileOf("../agents/fixtures/hono-streams/index.ts")).toContain(sample);
    const read = reading(await post("crash", [question]));
    say(await nextCall(), "Half");
    await read("Half");
    await node.crash();
    const again = await nextCall();
    const reloaded = await node.fetch("streams/api/chat/crash/stream");
    say(again, "Whole", true);
    expect(await reloaded.text()).toMatch(/"Half"[^]*"reset-step"[^]*"Whole"[^]*\[DONE\]/);
    const { parts } = (await (
      await node.fetch("streams/api/chat/crash/last")
    ).json()) as typeof question;
    expect(parts.filter(({ type }) => type === "text")).toMatchObject([{ text: "Whole" }]);
  }, 60_000);
});
