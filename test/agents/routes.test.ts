/** The runtime skips work for the usual request of a route and its response. These are the cases that need that work. */
import { beforeAll, expect, test } from "vitest";
import {
  FLAG_CLIENT,
  FLAG_REPLY,
  FLAG_TIMER,
  FLAG_WANTS_REPLY,
  NOTICE_CORRELATION,
} from "../../src/actors/message/envelope-codes.ts";
import type { Message } from "../../src/actors/message/message.ts";
import type { LoadedModule } from "../../src/actors/wasm/loaded-module.ts";
import type { Turn } from "./solo.ts";
import { build, Running } from "./variables/versions.ts";

const INDEX = `
  let kept;
  /** Returns a body of 120 chunks. Each has passed this many transformers. */
  const counted = (stages) => {
    let stream = ReadableStream.from(Array.from({ length: 120 }, () => "x"));
    for (let i = 0; i < stages; i++)
      stream = stream.pipeThrough(new TransformStream({ transform: (chunk, out) => out.enqueue(chunk) }));
    return new Response(stream);
  };
  async function* words() { yield "hä"; yield "12"; }
  async function* refilled() { const buffer = new Uint8Array(1); for (buffer[0] of [65, 66, 67]) yield buffer; }
  /** Its cleanup takes two turns. */
  async function* cleaning(...chunks) {
    try { yield* chunks; } finally { await fetch("http://a.test/first"); await fetch("http://a.test/second"); }
  }
  const post = (body, signal) => new Request("http://a.test", { method: "POST", body, signal });
  const early = new Response(new Blob(["early"]).stream()).text();
  const routes = {
    early: async () => new Response(await early),
    badAnswer: () => new Response(cleaning(1)),
    badUpload: () => fetch(post(cleaning(1))),
    aborted: () => fetch(post(cleaning(new Uint8Array(200_000)), AbortSignal.timeout(0))),
    left: (_, ctx) => new Response(cleaning("a", ctx.sleep(1).then(() => "b"))),
    stuck: () => fetch(post(cleaning(new Promise(() => {})), AbortSignal.timeout(0))),
    endless: () => fetch(post((async function* () { try { yield 1; } finally { await new Promise(() => {}); } })())),
    cloned: () => fetch(post(cleaning(1)).clone()),
    again: async (request) => {
      const proxied = post(request.body.pipeThrough(new TransformStream()));
      const copies = [new Request(proxied), new Request(proxied), proxied];
      return new Response((await Promise.all(copies.map((one) => one.text()))).join());
    },
    show: (request) => Response.json([request.url, request.method, [...request.headers]]),
    transfer: async (request, ctx) => {
      (await request.body.getReader().read()).value.buffer.transfer();
      return Response.json([request.headers.get("accept"), ctx.streamId]);
    },
    keep: (request) => ((kept = { request }), new Response()),
    keepHeaders: ({ headers }) => ((kept = { headers }), new Response()),
    kept: async () => Response.json([(kept.request ?? kept).headers.get("accept"), kept.request?.signal.aborted, await kept.request?.text()]),
    wait: (request) => ((kept = { request }), new Promise(() => {})),
    copy: (request) => ((kept = { request: new Request(request) }), new Promise(() => {})),
    text: () => new Response("ab"),
    json: () => Response.json("ab"),
    status: () => new Response("ab", { status: 201 }),
    header: () => new Response("ab", { headers: { etag: "1" } }),
    type: () => Response.json("ab", { headers: { "content-type": "text/html" } }),
    types: () => new Response("ab", { headers: [["content-type", "application/json"], ["content-type", "a/b"]] }),
    hole: () => new Response(ReadableStream.from(["a", undefined, "b"])),
    words: async () => new Response(await new Response(ReadableStream.from(["hä", "12"])).text()),
    upload: () => fetch("http://a.test", { method: "POST", body: ReadableStream.from(["hä", "12"]), headers: [["cookie", "a=1"], ["cookie", "b=2"]] }),
    generated: () => new Response(words()),
    reused: () => fetch(new Request("http://a.test", { method: "POST", body: refilled() })),
    reusedText: async () => new Response(await new Response(refilled()).text()),
    reusedStream: () => fetch("http://a.test", { method: "POST", body: ReadableStream.from(refilled()) }),
    reusedStreamBack: () => new Response(ReadableStream.from(refilled())),
    reusedBack: () => new Response(refilled()),
    polyfill: () => (delete ReadableStream.from, new Response(words())),
    cheap: () => counted(0),
    expensive: () => counted(29),
    calls: async () => Response.json([(await fetch("http://a.test")).status, (await fetch("http://a.test")).status]),
  };
  export default { fetch: (request, ctx) => routes[new URL(request.url).pathname.split("/")[1]](request, ctx) };
  export const onMessage = () => String(kept.request.signal.aborted);`;

let code: LoadedModule;
beforeAll(async () => void (code = await build(INDEX)));

function call({ solo }: Running, path: string, more: Record<string, string> = {}): Turn {
  const own = {
    "http-method": "POST",
    "http-origin": "http://a.test",
    "http-path": path,
    "http-stream-ms": "9000",
  };
  const headers = { accept: "a/b", ...own, ...more };
  return solo.deliver({
    flags: FLAG_CLIENT | FLAG_WANTS_REPLY,
    replyWith: "r",
    content: "hi",
    headers,
  });
}

/** Returns a turn, and the turns in which its response continues after each pause. */
function turnsFrom(actor: Running, turn: Turn): Turn[] {
  const pause = turn.effects.find((effect) => effect.kind === "timer" && effect.delayMs === 0);
  if (pause?.kind !== "timer") return [turn];
  const next = actor.solo.deliver({ flags: FLAG_TIMER, correlation: pause.id });
  return [turn, ...turnsFrom(actor, next)];
}

const messagesOf = ({ effects }: Turn): Message[] =>
  effects.flatMap((effect) => ("message" in effect ? [effect.message] : []));
const textOf = (turn: Turn): string =>
  messagesOf(turn)
    .map(({ content }) => Buffer.from(content).toString())
    .join("");

test.each(["x", "ä"])("tells the node's headers from similar ones of the client: %s", (value) => {
  const turn = call(new Running(code), "/show", { "keep-path": value, "http-query": `q=${value}` });
  expect(JSON.parse(textOf(turn))).toEqual([
    `http://a.test/show?q=${encodeURIComponent(value)}`,
    "POST",
    [
      ["accept", "a/b"],
      ["content-length", "2"],
      ["host", "a.test"],
      ["keep-path", value],
    ],
  ]);
});

test("keeps the headers and the id of the stream if the program transfers the buffer of the body first", () => {
  expect(textOf(call(new Running(code), "/transfer"))).toBe('["a/b","r"]');
});

test.each([
  ["/keep", ["a/b", false, "hi"]],
  ["/keepHeaders", ["a/b", null, null]],
])("an upgrade carries what %s has stored without reading it", (path, shown) => {
  const actor = new Running(code);
  call(actor, path);
  const upgraded = actor.upgrade(code);
  expect(upgraded.report!.lost).toEqual([]);
  expect(JSON.parse(textOf(call(upgraded, "/kept", { accept: "c/d" })))).toEqual(shown);
});

test.each(["/wait", "/copy"])("a cancellation aborts a signal that %s has not read yet", (path) => {
  const actor = new Running(code);
  call(actor, path);
  actor.solo.deliver({ flags: FLAG_REPLY, correlation: BigInt(NOTICE_CORRELATION) });
  expect(actor.ask()).toBe("true");
});

test.each([
  ["/text", "text/plain;charset=UTF-8", {}],
  ["/json", "application/json", {}],
  ["/status", "text/plain;charset=UTF-8", { "http-status": "201" }],
  ["/header", "text/plain;charset=UTF-8", { etag: "1" }],
  ["/type", "text/html", {}],
  ["/types", "application/json, a/b", {}],
])("replies with the head of %s", (path, contentType, headers) => {
  const [reply] = messagesOf(call(new Running(code), path));
  expect([reply!.contentType, { ...reply!.headers }]).toEqual([
    contentType,
    { "http-status": "200", ...headers },
  ]);
});

test("sends a plain response in parts if it does not fit into the turn", () => {
  const turn = call(new Running(code), "/text", { "http-part-bytes": "1" });
  expect([textOf(turn), turn.isOpen]).toEqual(["a", true]);
});

test.each([
  ["/cheap", 50, 50],
  ["/expensive", 5, 20],
])("sends fewer chunks in a turn if they take many steps: %s", (path, least, most) => {
  const actor = new Running(code);
  const counts = turnsFrom(actor, call(actor, path)).map((turn) => textOf(turn).length);
  expect(counts.reduce((a, b) => a + b)).toBe(120);
  // The first turn decides whether the body is streamed at all.
  expect(counts[0]).toBe(50);
  expect(counts[1]).toBeGreaterThanOrEqual(least);
  expect(counts[1]).toBeLessThanOrEqual(most);
});

test("reads a body of many steps in short turns, even if it must be sent whole", () => {
  const actor = new Running(code);
  const headers = { "http-method": "GET", "http-path": "/expensive" };
  const request = { flags: FLAG_CLIENT | FLAG_WANTS_REPLY, replyWith: "r", headers };
  const turns = turnsFrom(actor, actor.solo.deliver(request));
  expect(textOf(turns.at(-1)!)).toBe("x".repeat(120));
  // The limit of chunks alone would give three turns.
  expect(turns.length).toBeGreaterThan(4);
});

test("tells apart two responses of `fetch` that have no headers", () => {
  const actor = new Running(code);
  let turn = call(actor, "/calls");
  for (const status of ["200 OK", "404 OK"]) {
    const ask = turn.effects.find((effect) => effect.kind === "ask")!;
    turn = actor.solo.deliver({
      flags: FLAG_REPLY,
      correlation: ask.number,
      content: `HTTP/1.1 ${status}\r\n\r\n`,
    });
  }
  expect(textOf(turn)).toBe("[200,404]");
});

test("a body with an undefined chunk fails, and does not end there", () => {
  expect(() => call(new Running(code), "/hole")).toThrow("a Uint8Array or a string, not undefined");
});

test.each([
  ["/words", /^hä12$/],
  ["/upload", /\r\ncookie: a=1; b=2\r\n.*\r\nhä12$/s],
  ["/generated", /^hä12$/],
  ["/reused", /\r\nABC$/],
  ["/reusedText", /^ABC$/],
  ["/reusedStream", /\r\nABC$/],
  ["/reusedStreamBack", /^ABC$/],
  ["/reusedBack", /^ABC$/],
  ["/early", /^early$/],
  ["/polyfill", /^hä12$/],
])("%s sends each chunk as it was given, and strings as UTF-8", (path, sent) => {
  expect(textOf(call(new Running(code), path))).toMatch(sent);
});

test("a request with a stream can be used again", () => {
  expect(textOf(call(new Running(code), "/again"))).toBe("hi,hi,hi");
});

/** Answers the turn's call of this URL. */
function answer({ solo }: Running, { effects }: Turn, url: string): Turn {
  const ask = effects
    .filter((effect) => effect.kind === "ask")
    .find(({ message }) => Buffer.from(message.content).includes(url));
  expect(ask, url).toBeDefined();
  const content = "HTTP/1.1 200 OK\r\n\r\n";
  return solo.deliver({ flags: FLAG_REPLY, correlation: ask!.number, content });
}

test.each([
  ["/badAnswer", "not [object Number]"],
  ["/badUpload", "not [object Number]"],
  ["/aborted", "timeout"],
])("a handler fails only after the cleanup of its generator: %s", (path, error) => {
  const actor = new Running(code);
  const turn = turnsFrom(actor, call(actor, path)).at(-1)!;
  const second = answer(actor, turn, "/first");
  expect(() => turnsFrom(actor, answer(actor, second, "/second"))).toThrow(error);
});

test.each([
  ["/stuck", "timeout"],
  ["/cloned", "not [object Number]"],
])("a failed upload does not wait for a source that may never end: %s", (path, error) => {
  const actor = new Running(code);
  expect(() => turnsFrom(actor, call(actor, path))).toThrow(error);
});

test("a failed upload waits only 30 s for a cleanup", () => {
  const actor = new Running(code);
  const { effects } = call(actor, "/endless");
  const limit = effects.filter((one) => one.kind === "timer").find((one) => one.delayMs === 30_000);
  const expire = () => actor.solo.deliver({ flags: FLAG_TIMER, correlation: limit!.id });
  expect(() => turnsFrom(actor, expire())).toThrow("not [object Number]");
});

test("a response ends when its caller leaves, and its generator cleans up at the next chunk", () => {
  const actor = new Running(code);
  const turn = call(actor, "/left", { "http-stream-stop": "yes" });
  expect(answer(actor, turn, "").isOpen).toBe(false);
  const sleep = turn.effects.filter((one) => one.kind === "timer").find((one) => one.delayMs === 1);
  const woken = actor.solo.deliver({ flags: FLAG_TIMER, correlation: sleep!.id });
  answer(actor, answer(actor, woken, "/first"), "/second");
});

test.each(["", 'import "node:async_hooks";'])(
  "a generator is a body in a program that names no stream, and ends after a bad chunk: %s",
  async (top) => {
    const index = `${top} const ended = Promise.withResolvers();
    async function* chunks(last) { try { yield "a"; yield last; } finally { ended.resolve(true); } }
    export default { async fetch() {
      const { name } = await new Response(chunks(1)).text().catch((error) => error);
      return new Response(chunks(name + await ended.promise));
    } };`;
    expect(textOf(call(new Running(await build(index)), "/"))).toBe("aTypeErrortrue");
  },
);

test("sends a chunk that fills half of the memory", async () => {
  const index = `export default { fetch: () => new Response(ReadableStream.from([new Uint8Array(9 << 20)])) };`;
  const actor = new Running(await build(index, 256));
  const sent = turnsFrom(actor, call(actor, "/")).map((turn) => textOf(turn).length);
  expect(sent.reduce((sum, length) => sum + length)).toBe(9 << 20);
});
