/** An agent in TypeScript on a real kernel: docs/agents/typescript.md is what is promised. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pino } from "pino";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { startKernel } from "../../src/node/start-kernel.ts";
import type { RunningKernel } from "../../src/node/node-kernel.ts";
import { loadConfig } from "../../src/base/config/config.ts";
import { CaxtonError } from "../../src/base/errors.ts";
import { openEmbeddedStorage, type Storage } from "../../src/storage/index.ts";
import { typeScriptFixture } from "../support/typescript-agent.ts";

const SPEC = {
  attemptsMax: 1,
  // An endless loop would take many seconds to use up the default.
  limits: { fuelPerMessage: 5_000_000_000 },
  supervision: { restartsMax: 1000 },
  config: { colour: "blue" },
  flags: { on: true },
};

const directory = mkdtempSync(join(tmpdir(), "caxton-typescript-"));
const config = loadConfig({
  sets: [
    `storage.directory=${directory}`,
    "workers.count=1",
    "partitions.count=4",
    "limits.buildCpuMsMax=5000",
    "limits.messageBytesMax=262144",
    "limits.bundleBytesMax=8388608",
  ],
});
let storage: Storage;
let kernel: RunningKernel;

/** The findings, or whether something changed. */
async function deploy(
  name: string,
  files: ReadonlyMap<string, string>,
  spec: object = SPEC,
): Promise<string[] | boolean> {
  try {
    const { changed } = await kernel.agents.deploy({
      manifest: JSON.stringify({
        apiVersion: "caxton/v1",
        kind: "Agent",
        metadata: { name },
        spec,
      }),
      source: { kind: "source", language: "typescript", files },
      resetMemory: false,
    });
    return changed;
  } catch (error) {
    if (!(error instanceof CaxtonError)) throw error;
    return error.findings.map(({ at, message, hint }) => `${at}: ${message} ${hint ?? ""}`);
  }
}

beforeAll(async () => {
  storage = await openEmbeddedStorage(config.storage);
  kernel = await startKernel({ storage, config, log: pino({ level: "silent" }) });
  expect(await deploy("script", typeScriptFixture())).toBe(true);
});

afterAll(async () => {
  await kernel.stop();
  await storage.close();
  rmSync(directory, { recursive: true, force: true });
});

async function reply(key: string, text: string) {
  const { reply } = await kernel.messages.ask({
    receiver: `default/script/${key}`,
    content: Buffer.from(text),
    contentType: "text/plain",
    timeoutMs: 20_000,
  });
  return { type: reply.contentType, content: Buffer.from(reply.content) };
}

async function ask(key: string, text: string): Promise<string> {
  return (await reply(key, text)).content.toString();
}

async function json(key: string, text: string): Promise<unknown> {
  return JSON.parse(await ask(key, text));
}

async function failure(key: string, text: string): Promise<CaxtonError> {
  try {
    const answer = await ask(key, text);
    throw new Error(`${text} replied ${answer}`);
  } catch (error) {
    if (error instanceof CaxtonError) return error;
    throw error;
  }
}

describe("a handler's reply", () => {
  test.each([
    ["count", "text/plain", Buffer.from("1")],
    ["bytes", "application/octet-stream", Buffer.of(1, 2, 255)],
    ["seen", "application/json", Buffer.from("[]")],
    ["nothing", "text/plain", Buffer.alloc(0)],
    ["early", "text/plain", Buffer.from("early")],
  ])("%s: what it returns", async (text, type, content) => {
    expect(await reply("replies", text)).toEqual({ type, content });
  });
});

test("a Map, a Set and an ArrayBuffer are sent with what they contain", async () => {
  const text = `const tags = new Map([["a", new Set([1, 2])], ["b", {}]]);
    export async function onMessage(m, ctx) {
      if (m.text === "bytes") return crypto.subtle.digest("SHA-1", new Uint8Array(1));
      ctx.state.put("tags", tags);
      const pairs = new Map([[{ id: 1 }, 2], [{ id: 2 }, 3]]);
      return [ctx.state.getJson("tags"), pairs, JSON.stringify(tags), "toJSON" in tags];
    }`;
  expect(await deploy("maps", new Map([["index.ts", text]]))).toBe(true);
  const ask = async (what: string) => {
    const content = Buffer.from(what);
    return (await kernel.messages.ask({ receiver: "default/maps/a", content })).reply;
  };
  expect(JSON.parse(Buffer.from((await ask("")).content).toString())).toEqual([
    ...[
      { a: [1, 2], b: {} },
      [
        [{ id: 1 }, 2],
        [{ id: 2 }, 3],
      ],
      "{}",
      false,
    ],
  ]);
  const { contentType, content } = await ask("bytes");
  expect([contentType, content.length]).toEqual(["application/octet-stream", 20]);
});

test("variables last, files and packages are bundled, state and settings are there", async () => {
  expect([await ask("a", "count"), await ask("a", "count"), await ask("b", "count")]).toEqual([
    "1",
    "2",
    "1",
  ]);
  expect(await ask("a", "shout grün")).toBe("GRÜN!");
  expect(await json("k y", "json x")).toEqual({
    text: "x",
    count: 0,
    self: "default/script/k y",
    key: "k y",
  });
  expect(await json("a", "state")).toEqual(["grün", { a: [1] }, null, ["json", "text"]]);
  expect(await json("a", "settings")).toEqual(["blue", null, true, false]);
});

test("the same files are the same version, other settings leave memory alone", async () => {
  const again = (spec?: object) => deploy("again", typeScriptFixture(), spec);
  expect([await again(), await again()]).toEqual([true, false]);
  const count = async () => {
    const content = Buffer.from("count");
    const receiver = "default/again/one";
    const { reply } = await kernel.messages.ask({ receiver, content, contentType: "text/plain" });
    return Buffer.from(reply.content).toString();
  };
  expect(await count()).toBe("1");
  expect(await again({ ...SPEC, config: { colour: "red" } })).toBe(true);
  expect(await count()).toBe("2");
});

test("random values of the top level are each actor's own, and stay", async () => {
  const text = `const id = crypto.randomUUID(); let n = 0;
    export const onMessage = () => id + " " + Math.random() + " " + ++n;`;
  expect(await deploy("ids", new Map([["index.ts", text]]))).toBe(true);
  expect(await deploy("ids2", new Map([["index.ts", text]]))).toBe(true);
  const say = async (receiver: string) => {
    const message = { content: Buffer.alloc(0), contentType: "text/plain" };
    const { reply } = await kernel.messages.ask({ receiver: `default/${receiver}`, ...message });
    return Buffer.from(reply.content).toString().split(" ");
  };
  const first = [await say("ids/a"), await say("ids/b"), await say("ids2/a")];
  expect(new Set(first.map(([id]) => id)).size).toBe(3);
  expect(await say("ids/a")).toEqual([first[0]![0], expect.any(String), "2"]);
});

test("globals are there", async () => {
  expect(await json("globals", "globals")).toEqual([
    ...["1970-01-01T00:00:00.000Z", true, true, 36, 4, "grün", true, "YWJj", "abc", "object"],
  ]);
  expect(await json("globals", "timers")).toEqual(["microtask", "first", "second", 3]);
  expect(await ask("globals", "log")).toBe("logged");
});

describe("await", () => {
  test("a reply, several replies, a timer", async () => {
    expect(await ask("await", "ask default/script/other count")).toBe("1 after 1");
    expect(await json("await", "ask-twice default/script/other")).toEqual(["A!", "B!"]);
    expect(await ask("await", "sleep 20")).toBe("slept");
  });

  test("other messages wait in order while a handler is open", async () => {
    const asking = ask("order", "ask default/script/slow sleep 200");
    const noted = ask("order", "note between");
    await Promise.all([asking, noted]);
    expect(await json("order", "seen")).toEqual(["asking sleep 200", "got slept", "between"]);
  });

  test("a deadline passes, and a call back into an open handler fails at once", async () => {
    expect(await ask("deadline", "ask-late default/script/sleeper")).toBe("ASK_TIMEOUT");
    expect(await ask("cycle", "ask-self")).toBe("REENTRANT_ASK");
  });

  test("a failure rolls back its own segment", async () => {
    expect(await failure("steps", "two-steps default/script/other")).toMatchObject({
      code: "AGENT_FAILED",
    });
    expect(await ask("steps", "count")).toBe("2");
  });

  test("a timer that outlasts its handler", async () => {
    expect(await ask("later", "later")).toBe("set");
    await expect.poll(() => json("later", "seen")).toEqual(["later"]);
  });
});

test("a message arrives as it was sent, or its sender gets an error", async () => {
  const source = `
    export async function onMessage(m, ctx) {
      if (m.text === "") return m.headers;
      const to = "default/odd/other";
      const half = "default/odd/" + "\u{1F600}"[0];
      const long = "x".repeat(70000);
      const tries = [[to, { a: "b\\0c" }], [half, {}], [to, { "": "x" }], [to, { a: long }]];
      return Promise.all(tries.map(async ([to, headers]) => {
        try {
          return (await ctx.ask(to, "", { headers })).json();
        } catch (error) {
          return error.message;
        }
      }));
    }`;
  expect(await deploy("odd", new Map([["index.ts", source]]))).toBe(true);
  const { reply } = await kernel.messages.ask({
    ...{ receiver: "default/odd/first", contentType: "text/plain" },
    content: Buffer.from("try"),
  });
  expect(JSON.parse(Buffer.from(reply.content).toString())).toEqual([
    { a: "b\0c" },
    "the receiver has half of a surrogate pair",
    "the name of a header must not be empty nor hold a zero byte",
    "a header or field of the message has 70002 bytes, more than 65535",
  ]);
});

test("headers are read right whatever their characters and lengths", async () => {
  const source = `export const onMessage = (m) => [m.headers, ["ab", "cb", "b"].map((name) => m.header(name) ?? null)];`;
  expect(await deploy("headed", new Map([["index.ts", source]]))).toBe(true);
  // A field's length is stored before it, as two bytes. In UTF-8, those of 200 are invalid, and those of 0xa9c3 are "é".
  for (const ab of ["", "é😀", "x".repeat(200 - 3), "x".repeat(0xa9c3 - 3)]) {
    const headers = { ab, cb: "last" };
    const { reply } = await kernel.messages.ask({
      ...{ receiver: "default/headed/a", contentType: "text/plain", headers },
      content: Buffer.alloc(0),
    });
    expect(JSON.parse(Buffer.from(reply.content).toString())).toEqual([
      headers,
      [ab, "last", null],
    ]);
  }
});

test("a message that was read and then frozen still has its headers", async () => {
  const source = `export const onMessage = (m) => m.id && Object.freeze(m).headers;`;
  expect(await deploy("frozen", new Map([["index.ts", source]]))).toBe(true);
  const headers = { a: "b" };
  const { reply } = await kernel.messages.ask({
    ...{ receiver: "default/frozen/a", contentType: "text/plain", headers },
    content: Buffer.alloc(0),
  });
  expect(JSON.parse(Buffer.from(reply.content).toString())).toEqual(headers);
});

describe("a failure", () => {
  test("names the author's files", async () => {
    const { code, message } = await failure("fails", "throw oh dear");
    expect(code).toBe("AGENT_FAILED");
    expect(message).toMatch(
      /Error: oh dear\n +at deeper \(index\.ts:\d+:\d+\)\n +at onMessage \(index\.ts:\d+:\d+\)$/,
    );
  });

  test.each([
    ["forever", "HANDLER_NEVER_SETTLES", /no reply and no timer/],
    ["spin", "FUEL_EXHAUSTED", /fuel/],
    ["recurse", "AGENT_FAILED", /RangeError: Maximum call stack size exceeded\n +at recurse/],
    ["fill", "AGENT_FAILED", /out of memory/],
    ["fetch", "AGENT_FAILED", /EGRESS_DENIED/],
    ["process", "AGENT_FAILED", /process is not there: use ctx\.config/],
    ["unknown", "AGENT_FAILED", /TypeError: what is unknown\?/],
  ])("%s", async (text, code, reason) => {
    const error = await failure("fails", text);
    expect(error.code).toBe(code);
    expect(error.message).toMatch(reason);
    expect(await ask("fails", "shout still here")).toBe("STILL HERE!");
  });

  test.each([
    ["refuse the card was declined", "AGENT_REFUSED", /^the card was declined$/],
    ["ask-refused default/script/bank", "AGENT_REFUSED", /^the card was declined$/],
    ["throw-odd 0", "AGENT_FAILED", /^.*null/],
    ["throw-odd 1", "AGENT_FAILED", /an exception without text/],
    ["throw-odd 2", "AGENT_FAILED", /a text/],
    ["throw-odd 3", "AGENT_FAILED", /an object/],
    ["throw-odd 4", "AGENT_FAILED", /an exception without text/],
    ["throw-odd 5", "AGENT_FAILED", /an exception without text/],
    ["throw-odd 6", "AGENT_FAILED", /an exception without text/],
    ["send-odd address", "INVALID_ADDRESS", /"nowhere" is not an address/],
    ["send-odd symbol", "AGENT_FAILED", /TypeError: cannot convert symbol to string/],
    ["send-odd function", "AGENT_FAILED", /TypeError: a function can't be sent/],
    ["send-odd cycle", "AGENT_FAILED", /TypeError: a circular reference/],
    ["send-odd large", "MESSAGE_TOO_LARGE", /passes 262144/],
    ["send-odd key", "HOST_CALL_INVALID", /a key has 1 to 1024 bytes/],
    ["send-odd twice", "AGENT_FAILED", /has replied already/],
    ["send-odd extension", "AGENT_FAILED", /must not be empty nor hold a zero byte/],
  ])("%s", async (text, code, reason) => {
    const error = await failure("odd", text);
    expect(error.message).toMatch(reason);
    expect(error.code).toBe(code);
  });

  test("names the author's files after an await that another turn ends, also in dead letters", async () => {
    const source = `
      export async function onMessage() {
        await new Promise((resolve) => setTimeout(resolve, 5));
        throw new Error("late");
      }`;
    expect(await deploy("late", new Map([["index.ts", source]]))).toBe(true);
    const receiver = "default/late/x";
    const asked = kernel.messages.ask({ receiver, content: Buffer.from("") });
    const trace = "Error: late\n    at onMessage (index.ts:4:19)";
    await expect(asked).rejects.toThrow(trace);
    const { items } = await kernel.deadLetters.list({ agent: "late" }, { pageSize: 1 });
    expect(items[0]!.reason).toBe(trace);
  });

  test("names what led to it", async () => {
    const text = `export async function onMessage({ text }) {
      const gone = new TypeError("the database is gone");
      if (text === "cause") throw new Error("no booking", { cause: gone });
      if (text === "any") await Promise.any([Promise.reject(gone), Promise.reject("no way")]);
      throw { status: 404 };
    }`;
    expect(await deploy("causes", new Map([["index.ts", text]]))).toBe(true);
    const reason = async (what: string) => {
      const message = { content: Buffer.from(what), contentType: "text/plain" };
      const asked = kernel.messages.ask({ receiver: "default/causes/a", ...message });
      return asked.then(String, (error: unknown) => (error as CaxtonError).message);
    };
    expect(await reason("cause")).toMatch(
      /^Error: no booking\n +at onMessage \(index\.ts:3:\d+\)\ncaused by TypeError: the database is gone\n +at onMessage \(index\.ts:2:\d+\)$/,
    );
    expect(await reason("any")).toMatch(/^AggregateError[^]*database is gone[^]*by "no way"$/);
    expect(await reason("object")).toBe('{"status":404}');
  });

  test("of a deep stack can be caught", async () => {
    expect(await ask("fails", "recurse-caught")).toBe("RangeError");
  });
});

describe("a deployment is refused", () => {
  test.each([
    ["syntax", "let a = ;", /^index\.ts:1:9: Unexpected ";"/],
    ["a missing file", 'import "./none";', /^index\.ts:1:8: Could not resolve "\.\/none"/],
    ["a missing package", 'import "left-pad";', /npm install left-pad/],
    [
      "a built-in",
      'import fs from "node:fs"; fs.statSync(".");',
      /"fs" is part of Node\.js.* Keep data in variables/,
    ],
    ["an await", "const a = await 1;", /^index\.ts:1:\d+: The top level of an agent can't await/],
    ["no handler", "export const a = 1;", /exports no function onMessage/],
    [
      "a top level that throws",
      'throw new Error("no");',
      /Error: no\n +at .*\(?index\.ts:1:\d+\)?/,
    ],
    ["a top level that never ends", "for (;;);", /used all its fuel|ran longer/],
    ["an effect at the top level", 'fetch("x");', /only possible while a message is handled/],
    [
      "a bundle over the limit",
      `export const onMessage = () => ${JSON.stringify("x".repeat(8400000))};`,
      /limits\.bundleBytesMax is 8388608/,
    ],
  ])("%s", async (_, source, finding) => {
    const spec = { limits: { fuelPerDeployment: 1_000_000_000 } };
    const findings = await deploy("refused", new Map([["index.ts", source]]), spec);
    expect(String(findings)).toMatch(finding);
  });
});

test("a deployment that takes long holds up nothing else", async () => {
  const endless = new Map([["index.ts", "for (;;);"]]);
  let isDone = false;
  // Ends with the node, or at limits.buildCpuMsMax if builds are shared.
  void deploy("long", endless, { limits: { fuelPerDeployment: 1e12 } }).then(() => (isDone = true));
  expect(await deploy("other", typeScriptFixture())).toBe(true);
  expect((await kernel.agents.suspend("default", "other", "for a test")).status).toBe("suspended");
  await kernel.agents.delete("default", "other");
  expect(isDone).toBe(false);
});
