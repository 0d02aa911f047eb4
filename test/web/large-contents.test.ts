/** Contents that exceed a frame, with the default limits. */
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { createServer, type IncomingMessage, request as httpRequest } from "node:http";
import type { AddressInfo } from "node:net";
import { buffer } from "node:stream/consumers";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { WebSocket } from "ws";
import { connect } from "../../sdk/browser/caxton.ts";
import { runCommand } from "../support/command-line.ts";
import { digestOf, MIB, PASSER, seenBy } from "../support/large-contents.ts";
import { until } from "../support/until.ts";
import { ANY_ROUTE, KitNode } from "./kit-node.ts";

const LARGEST = randomBytes(32 * MIB);
const SOME = LARGEST.subarray(7, 3 * MIB);
const SETS = ["storage.sizeBytesMax=2147483648", "limits.memoryBytesMax=6442450944"];
const node = new KitNode([...SETS, "workers.count=2"]);

/** The bodies that the outside server has got. It answers with them, except for the first request to `/hang`. */
const posted: string[] = [];
let hasHung = false;
const outside = createServer((request, response) => {
  void buffer(request).then((body) => {
    posted.push(digestOf(body));
    if (request.url !== "/hang" || hasHung) response.end(body);
    hasHung ||= request.url === "/hang";
  });
});
let url: string;

const at = (key: string): string => `default/passer/${key}`;
const ask = (key: string, content: unknown, headers: Record<string, string>, id?: string) =>
  node.client.ask(at(key), content, { headers, timeoutMs: 120_000, ...(id && { id }) });
const seen = (key: string): Promise<string[]> => seenBy(node.client, at(key));

function deploy(name: string, spec: object = {}) {
  const socket = { method: "GET", path: "/socket", websocket: true, public: true };
  const egress = [{ host: url, idempotent: true }];
  return node.deploy(name, PASSER, { attemptsMax: 1, http: [socket, ANY_ROUTE], egress, ...spec });
}

async function caxton(...args: string[]): Promise<string> {
  const { code, stdout, stderr } = await runCommand(["--endpoint", node.server.endpoint, ...args]);
  expect(code, stderr).toBe(0);
  return stdout;
}

beforeAll(async () => {
  await once(outside.listen(0, "127.0.0.1"), "listening");
  url = `http://127.0.0.1:${(outside.address() as AddressInfo).port}`;
  await node.start();
  await deploy("passer");
});

afterAll(async () => {
  outside.close().closeAllConnections();
  await node.stop();
});

// Comes first, because the trace reads the whole log, which the other tests fill.
test("the history replays their turns, and a trace has their size", async () => {
  await ask("past", SOME, { do: "ask", to: at("past-other") }, "traced");
  const trace = await node.client.messages.traceMessage(
    {
      messageId: "traced",
      timeoutMs: 120_000,
    },
    { timeoutMs: 120_000 },
  );
  const sizes = trace.events.filter(({ message }) => message).map((event) => event.contentBytes);
  expect(sizes).toEqual(Array.from({ length: 4 }, () => SOME.length));
  expect(await caxton("actor", "eval", at("past"), "seen")).toContain(digestOf(SOME));
});

describe("32 MiB pass", { timeout: 120_000 }, () => {
  test("from a client through two actors and back", async () => {
    const reply = await ask("first", LARGEST, { do: "ask", to: at("second") });
    expect(digestOf(reply.bytes)).toBe(digestOf(LARGEST));
  });

  test("in an HTTP call and its response", async () => {
    const reply = await ask("caller", LARGEST, { do: "post", to: url });
    expect(digestOf(reply.bytes)).toBe(digestOf(LARGEST));
  });

  test("to a route and back", async () => {
    const response = await node.fetch("passer/echo", { method: "POST", body: LARGEST });
    expect(digestOf(await response.bytes())).toBe(digestOf(LARGEST));
  });

  test("through the browser library", async () => {
    const got: unknown[] = [];
    const room = connect(`${node.origin.replace("http", "ws")}/agents/default/passer/socket`, {
      onmessage: (data) => got.push(data),
    });
    onTestFinished(() => room.close());
    expect(await room.send(LARGEST)).toBe(true);
    await until(() => got.length === 2);
    expect(digestOf(new Uint8Array(got[0] as ArrayBuffer))).toBe(digestOf(LARGEST));
  });

  test("in frames of a WebSocket, which small ones don't overtake", async () => {
    const socket = new WebSocket(
      `${node.origin.replace("http", "ws")}/agents/default/passer/socket`,
    );
    onTestFinished(() => socket.terminate());
    const got: string[] = [];
    socket.on("message", (data: Buffer) => got.push(digestOf(data)));
    socket.on("close", (code, reason) => got.push(`closed ${code} ${reason.toString()}`));
    await once(socket, "open");
    for (const frame of [LARGEST, Buffer.from("small")]) socket.send(frame);
    await until(() => got.length >= 4 || socket.readyState === socket.CLOSED);
    expect(got).toEqual([LARGEST, "after", "small", "after"].map(digestOf));
  });
});

test("refuses one byte more, and names the limit", async () => {
  await expect(ask("first", Buffer.alloc(32 * MIB + 1), {})).rejects.toMatchObject({
    code: "MESSAGE_TOO_LARGE",
    message: expect.stringContaining("limits.messageBytesMax") as string,
  });
});

test("small messages don't overtake a large one of a client or an actor", async () => {
  const sent = ["before", SOME, "after"];
  await Promise.all(sent.map((content) => node.client.send(at("ordered"), content)));
  const keys = ["a", "b", "c", "d"];
  for (const key of keys) await ask("sender", SOME, { do: "send", to: at(key) });
  for (const key of ["ordered", ...keys])
    await expect.poll(() => seen(key), { timeout: 30_000 }).toEqual(sent.map(digestOf));
});

test.each([
  ["asks", () => at("worker-")],
  ["HTTP calls", () => url],
])("a turn starts 200 %s of 200 KB", { timeout: 120_000 }, async (_, to) => {
  const content = SOME.subarray(0, 200_000);
  const reply = await ask("lead", content, { do: "spread", to: to(), count: "200" });
  expect(reply.json()).toEqual(Array.from({ length: 200 }, () => digestOf(content)));
});

test("an ephemeral actor gets and sends them, in order", async () => {
  await deploy("fleeting", { durability: "ephemeral", http: [] });
  const reply = await ask("durable", SOME, { do: "ask", to: "default/fleeting/a" });
  expect(digestOf(reply.bytes)).toBe(digestOf(SOME));
  await node.client.ask("default/fleeting/a", SOME, { headers: { do: "send", to: at("kept") } });
  await expect.poll(() => seen("kept")).toEqual(["before", SOME, "after"].map(digestOf));
});

test("a subscriber gets them whole and in order, also when it resumes", async () => {
  const digests = async (resumeToken: string, send: () => Promise<unknown>) => {
    const stream = node.client.subscribe({ address: at("watched"), resumeToken });
    await stream.opened;
    await send();
    const got: { digest: string; resumeToken: string }[] = [];
    for await (const event of stream) {
      got.push({ digest: digestOf(event.message!.content), resumeToken: event.resumeToken });
      if (got.at(-1)!.digest === digestOf("after")) break;
    }
    return got;
  };
  const live = await digests("", () => ask("sender", SOME, { do: "send", to: at("watched") }));
  expect(live.map(({ digest }) => digest)).toEqual(["before", SOME, "after"].map(digestOf));
  const resumed = await digests(live[0]!.resumeToken, () => Promise.resolve());
  expect(resumed.map(({ digest }) => digest)).toEqual([SOME, "after"].map(digestOf));
});

test("keeps the limits that a manifest sets", async () => {
  const limits = [
    [{ messageBytesMax: MIB }, "MESSAGE_TOO_LARGE", SOME],
    [{ effectsBytesMax: 300_000 }, "EFFECTS_TOO_LARGE", SOME.subarray(0, 200_000)],
    [{ sentBytesMax: 300_000 }, "EFFECTS_TOO_LARGE", SOME.subarray(0, 200_000)],
  ] as const;
  for (const [limit, code, content] of limits) {
    await deploy("limited", { limits: limit });
    const headers = { do: "spread", to: at("worker-"), count: "2" };
    await expect(node.client.ask("default/limited/a", content, { headers })).rejects.toMatchObject({
      code,
      message: expect.stringContaining(Object.keys(limit)[0]!) as string,
    });
  }
});

test.each([
  ["default", {}, true],
  ["little", { memoryPagesMax: 512 }, false],
  ["messages", { messageBytesMax: MIB }, false],
])("a route with bodyBytesMax sends one message if it can: %s", async (name, limits, isWhole) => {
  await deploy(name, { http: [{ ...ANY_ROUTE, bodyBytesMax: 4 * MIB }], limits });
  const post = (headers = {}) => node.fetch(`${name}/any`, { method: "POST", body: SOME, headers });
  expect(await (await post()).text()).toBe("done");
  expect(await seenBy(node.client, `default/${name}/default`)).toEqual([digestOf(SOME)]);
  expect((await post({ do: "fail" })).status).toBe(422);
  const agent = { agent: name, namespace: "default" };
  const { deadLetters } = await node.client.deadLetters.listDeadLetters(agent);
  const hasBody = deadLetters.map(({ message }) => digestOf(message!.content) === digestOf(SOME));
  expect(hasBody).toEqual([isWhole]);
  await node.client.ask(`default/${name}/default`, "", { headers: { do: "mend" } });
  const retry = node.client.deadLetters.retryDeadLetter({ id: deadLetters[0]!.id });
  if (isWhole) await retry;
  else await expect(retry).rejects.toMatchObject({ code: "DEAD_LETTER_OUTDATED" });
  expect(await seenBy(node.client, `default/${name}/default`)).toHaveLength(isWhole ? 3 : 2);
});

test("frees the bodies that a framework keeps in cycles", async () => {
  const code = `
    let kept;
    export function onMessage({ content }) {
      kept ??= new Uint8Array(24e6);
      const request = { content };
      request.self = request;
      return content.length;
    }`;
  await node.deploy("cycles", code, { http: [ANY_ROUTE], limits: { memoryPagesMax: 512 } });
  for (let round = 0; round < 12; round++) {
    const response = await node.fetch("cycles/", { method: "POST", body: Buffer.alloc(MIB) });
    expect(await response.text()).toBe(String(MIB));
  }
});

test("a body keeps the size of its parts if a deployment lowers the limits meanwhile", async () => {
  const http = [{ ...ANY_ROUTE, bodyBytesMax: 4 * MIB }];
  await deploy("lowered", { http, limits: { memoryPagesMax: 512 } });
  const headers = { expect: "100-continue" };
  const upload = httpRequest(`${node.origin}/agents/default/lowered/any`, {
    method: "POST",
    headers,
  });
  await once(upload, "continue");
  await deploy("lowered", { http, limits: { memoryPagesMax: 512, sentBytesMax: 0 } });
  const [response] = (await once(upload.end(SOME), "response")) as [IncomingMessage];
  expect(String(await buffer(response))).toBe("done");
});

test("a crash keeps the memory, the reply, the dead letter and the open call", async () => {
  await ask("crashed", SOME, { do: "ask", to: at("crashed-other") }, "once");
  await expect(ask("broken", SOME, { do: "fail" })).rejects.toMatchObject({ code: "AGENT_FAILED" });
  posted.length = 0;
  await ask("left", SOME, { do: "post-and-leave", to: `${url}/hang` });
  await until(() => hasHung);
  await node.crash();

  const again = await ask("crashed", SOME, { do: "ask", to: at("crashed-other") }, "once");
  expect([again.duplicate, digestOf(again.bytes)]).toEqual([true, digestOf(SOME)]);
  await until(() => posted.length === 2);
  expect(posted).toEqual([SOME, SOME].map(digestOf));
  await ask("broken", "", { do: "mend" });
  const { deadLetters } = await node.client.deadLetters.listDeadLetters({
    agent: "passer",
    namespace: "default",
  });
  expect(deadLetters.map(({ message }) => digestOf(message!.content))).toEqual([digestOf(SOME)]);
  await node.client.deadLetters.retryDeadLetter({ id: deadLetters[0]!.id });
  expect(await seen("broken")).toEqual(["mended", digestOf(SOME)]);
  await node.crash();
  for (const key of ["crashed", "crashed-other"]) expect(await seen(key)).toEqual([digestOf(SOME)]);
  expect(await seen("broken")).toEqual(["mended", digestOf(SOME)]);
}, 120_000);

describe("with a small log", { timeout: 180_000 }, () => {
  const content = LARGEST.subarray(0, 4 * MIB);
  const small = new KitNode(["limits.memoryBytesMax=6442450944"]);
  const askSmall = (key: string, headers: Record<string, string>, id?: string) =>
    small.client.ask(at(key), content, { headers, timeoutMs: 170_000, ...(id && { id }) });

  beforeAll(async () => {
    await small.start();
    await small.deploy("passer", PASSER, {});
  });

  afterAll(() => small.stop());

  test("more of them than it holds pass at once", async () => {
    const headers = { do: "spread", to: at("worker-"), count: "2" };
    const keys = ["a", "b", "c", "d", "e", "f"];
    for (const reply of await Promise.all(keys.map((key) => askSmall(key, headers))))
      expect(reply.json()).toEqual([content, content].map(digestOf));
    for (const key of [...keys, "worker-0"])
      expect(await seenBy(small.client, at(key))).toHaveLength(
        key === "worker-0" ? keys.length : 1,
      );
  });

  test("kept replies give way, and their asks are not handled again", async () => {
    for (let i = 0; i < 16; i++) {
      const reply = await askSmall("replier", { do: "echo" }, `echo-${i}`);
      expect(digestOf(reply.bytes)).toBe(digestOf(content));
    }
    await expect(askSmall("replier", { do: "echo" }, "echo-0")).rejects.toMatchObject({
      code: "REPLY_NOT_KEPT",
    });
    expect(await seenBy(small.client, at("replier"))).toHaveLength(16);
  });
});
