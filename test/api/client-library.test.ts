import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { createServer as createHttp2 } from "node:http2";
import { type AddressInfo, createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { CaxtonError, type CaxtonClient, connect } from "../../sdk/client-ts/index.ts";
import { OutgoingMessage } from "../../src/gen/caxton/v1/message.ts";
import { type ServerProcess, startServerProcess } from "../support/server.ts";
import { TcpProxy } from "../support/tcp-proxy.ts";
import { fixtureModule, manifest } from "../support/wire.ts";

const ROOT = join(import.meta.dirname, "../..");
const folder = mkdtempSync(join(tmpdir(), "caxton-client-"));

let server: ServerProcess;
let caxton: CaxtonClient;

function deploy(name: string, spec?: string) {
  const source = { $case: "module" as const, value: fixtureModule("adder") };
  return caxton.deploy({ manifest: manifest(name, spec), source });
}

async function failure(call: Promise<unknown>): Promise<unknown> {
  return call.then(
    () => undefined,
    (error: unknown) => error,
  );
}

beforeAll(async () => {
  server = await startServerProcess({ directory: join(folder, "data") });
  caxton = connect({ endpoint: server.endpoint, client: "tests" });
  await deploy("adder");
});

afterAll(async () => {
  caxton.close();
  await server.dispose();
  rmSync(folder, { recursive: true });
});

test("sends, asks, and answers a repeated id with the first result", async () => {
  const to = "default/adder/basic";
  const first = await caxton.send(to, "2");
  expect(first).toMatchObject({ duplicate: false });
  expect(await caxton.send(to, "2", { id: first.id })).toMatchObject({ duplicate: true });
  const reply = await caxton.ask(to, "3", { id: "three" });
  expect(reply).toMatchObject({ text: "5 2", duplicate: false, message: { sender: to } });
  expect(await caxton.ask(to, "3", { id: "three" })).toMatchObject({
    text: "5 2",
    duplicate: true,
  });
});

test("an answer says whether a subscription gets the reply too", async () => {
  await deploy("fleeting", "{durability: ephemeral}");
  const follows = async (fields: Partial<OutgoingMessage>) => {
    const usual = { receiver: "default/adder", content: Buffer.from("1"), conversationId: "talk" };
    const message = OutgoingMessage.create({ ...usual, ...fields });
    return (await caxton.messages.ask({ message })).replyFollows;
  };
  const tokenOfNow = async () => {
    const events = caxton.subscribe();
    await events.opened;
    events.close();
    return events.resumeToken;
  };
  const before = await tokenOfNow();
  expect(await follows({ id: "once" })).toBe(true);
  const retried = (subscriptionToken: string) =>
    follows({ id: "once", retryAgeMs: 0, subscriptionToken });
  expect(await retried(before)).toBe(true);
  expect(await retried(await tokenOfNow())).toBeUndefined();
  expect(await retried("of another server")).toBe(true);
  expect(await follows({ id: "once" })).toBeUndefined();
  expect(await follows({ id: "once", retryAgeMs: 0 })).toBe(true);
  expect(await follows({ receiver: "default/adder/ü ~/", replyWith: "other" })).toBe(true);
  expect(await follows({ conversationId: "" })).toBeUndefined();
  expect(await follows({ receiver: "default/fleeting" })).toBeUndefined();
  const receivers = ["fleeting", "adder", "adder/ü ~", "adder/a/b", "adder/a/", "adder//"];
  const asks = receivers.map((to) => caxton.ask(`default/${to}`, "1", { onPart: () => undefined }));
  expect(await Promise.all(asks)).toHaveLength(receivers.length);
});

test("rejects arguments that can't be sent, and goes on", async () => {
  const to = "default/adder/odd";
  for (const timeoutMs of [NaN, -1]) {
    expect(await failure(caxton.ask(to, "1", { timeoutMs }))).toBeInstanceOf(RangeError);
  }
  expect(await failure(caxton.ask(`${to}\ud800`, "1"))).toBeInstanceOf(RangeError);
  expect(await failure(caxton.send(`${to}\ud800`, "1"))).toBeInstanceOf(RangeError);
  for (const timeoutMs of [Infinity, 1e15]) {
    const error = await failure(caxton.ask(to, "1", { timeoutMs }));
    expect(error).toMatchObject({ code: "INVALID_ARGUMENT" });
  }
  expect((await caxton.ask(to, "3")).text).toBe("3 1");
});

test("calls every service, with default values for missing fields", async () => {
  await caxton.ask("default/adder/managed", "1");
  const { actors } = await caxton.actors.listActors({ agent: "adder" });
  expect(actors.map(({ address }) => address)).toContain("default/adder/managed");
  const { entry } = await caxton.state.getState({ address: "default/adder/managed", key: "total" });
  expect(Buffer.from(entry!.value).toString()).toBe("1 1");
  expect(await caxton.agents.getAgent({ namespace: "default", name: "adder" })).toMatchObject({
    agent: { name: "adder" },
  });
  expect((await caxton.node.getStatus({})).status).toMatchObject({ ready: true });
  expect((await caxton.supervisor.getTree({})).root?.children).not.toEqual([]);
  expect(await caxton.deadLetters.listDeadLetters({})).toMatchObject({ deadLetters: [] });
});

test("reports failures with code, hint, findings and trace id", async () => {
  const absent = await failure(caxton.agents.getAgent({ namespace: "default", name: "absent" }));
  expect(absent).toBeInstanceOf(CaxtonError);
  expect(absent).toMatchObject({
    ...{ code: "AGENT_NOT_FOUND", status: "NOT_FOUND", retryable: false, isAnswer: true },
    hint: expect.stringContaining("caxton agent list"),
    traceId: expect.stringMatching(/^[0-9a-f]{32}$/),
  });
  expect(await failure(caxton.send("default/absent/a b", "x"))).toMatchObject({
    message: expect.stringContaining("default/absent/a b"),
  });
  expect(await failure(caxton.deploy({ manifest: "kind: Agent" }))).toMatchObject({
    code: "INVALID_ARGUMENT",
    findings: [{ at: "module" }],
  });
  const nowhere = connect({ endpoint: "127.0.0.1:1", attemptsMax: 2 });
  expect(await failure(nowhere.send("a/b", "x"))).toMatchObject({
    ...{ code: "UNAVAILABLE", isAnswer: false, retryable: true },
  });
  nowhere.close();
});

test("says what to do about a program that is too large to be sent", async () => {
  const source = { $case: "module" as const, value: new Uint8Array(69_000_000) };
  expect(await failure(caxton.deploy({ manifest: manifest("large"), source }))).toMatchObject({
    code: "RESOURCE_EXHAUSTED",
    hint: expect.stringContaining("limits.moduleBytesMax") as string,
  });
});

test("retries a message until it is accepted", async () => {
  await deploy("narrow", "{limits: {mailboxMessagesMax: 1}}");
  const narrow = { namespace: "default", name: "narrow" };
  await caxton.agents.suspendAgent(narrow);
  await caxton.send("default/narrow/x", "1");
  const impatient = connect({ endpoint: server.endpoint, attemptsMax: 1 });
  expect(await failure(impatient.send("default/narrow/x", "2"))).toMatchObject({
    ...{ code: "MAILBOX_FULL", status: "RESOURCE_EXHAUSTED", retryable: true },
  });
  impatient.close();
  const sent = caxton.send("default/narrow/x", "2");
  await caxton.agents.resumeAgent(narrow);
  await sent;
  expect(await caxton.ask("default/narrow/x", "0")).toMatchObject({ text: "3 3" });
});

test("a subscription delivers new messages until its loop ends", async () => {
  const events = caxton.subscribe({ address: "default/adder/seen" });
  await events.opened;
  await caxton.send("default/adder/seen", "7", { conversationId: "c1" });
  const seen: unknown[] = [];
  for await (const { message } of events) {
    seen.push(message);
    break;
  }
  expect(seen).toMatchObject([
    { receiver: "default/adder/seen", sender: "tests", conversationId: "c1" },
  ]);
});

test("a subscription that breaks before its first message misses none", async () => {
  const proxy = await TcpProxy.start(Number(server.endpoint.split(":")[1]));
  const behind = connect({ endpoint: proxy.url });
  const events = behind.subscribe({ address: "default/adder/quiet" });
  await events.opened;
  const first = events[Symbol.asyncIterator]().next();
  proxy.cut();
  await caxton.send("default/adder/quiet", "7", { conversationId: "while it was away" });
  expect((await first).value).toMatchObject({
    message: { conversationId: "while it was away" },
  });
  behind.close();
  await proxy.close();
});

test("a subscription waits while a proxy can't reach the node", async () => {
  let calls = 0;
  const proxy = createHttp2((_, response) => {
    const isReachable = ++calls > 1;
    const type = isReachable ? "application/grpc" : "text/html";
    response.writeHead(isReachable ? 200 : 502, {
      "content-type": type,
      "caxton-resume-token": "start",
    });
    if (!isReachable) response.end("Bad Gateway");
  });
  await new Promise<void>((resolve) => proxy.listen(0, "127.0.0.1", resolve));
  const behind = connect({ endpoint: `127.0.0.1:${(proxy.address() as AddressInfo).port}` });
  const events = behind.subscribe();
  await events.opened;
  expect({ calls, resumeToken: events.resumeToken }).toEqual({ calls: 2, resumeToken: "start" });
  behind.close();
  proxy.close();
});

describe("with several endpoints", () => {
  const refusing = "127.0.0.1:1";

  test("calls the first node that can be reached, also where a repeat is not safe", async () => {
    const silent = createServer();
    await new Promise<void>((resolve) => silent.listen(0, "127.0.0.1", resolve));
    const { port } = silent.address() as AddressInfo;
    const endpoint = `${refusing}, 127.0.0.1:${port}, ${server.endpoint}`;
    const client = connect({ endpoint, inOrder: true, attemptsMax: 1 });
    const message = { ...OutgoingMessage.create(), receiver: "default/adder/listed" };
    await client.messages.sendMessage({ message: { ...message, content: Buffer.from("1") } });
    client.close();
    silent.close();
  });

  test("repeats calls and continues streams on another node when one is lost", async () => {
    const port = Number(server.endpoint.split(":")[1]);
    const [first, second] = [await TcpProxy.start(port), await TcpProxy.start(port)];
    const endpoint = [first.url, second.url];
    const client = connect({ endpoint, inOrder: true, attemptsMax: 1 });
    const events = client.subscribe({ address: "default/adder/moved" });
    await events.opened;
    const next = events[Symbol.asyncIterator]().next();
    first.swallowAnswers();
    const asked = client.ask("default/adder/moved", "7", { id: "asked-twice" });
    const unsafe = failure(client.messages.sendMessage({}));
    // The server has handled the message, but the client has not got the reply.
    await expect
      .poll(async () => (await caxton.ask("default/adder/moved", "0")).text)
      .toMatch(/^7 /);
    await first.close();
    expect(await asked).toMatchObject({ text: expect.stringMatching(/^7 /), duplicate: true });
    expect(await unsafe).toMatchObject({ isAnswer: false, isSent: true });
    expect((await next).value).toMatchObject({ message: { receiver: "default/adder/moved" } });
    await second.close();
    const lost = (await failure(client.node.getVersion({}))) as CaxtonError;
    expect(lost).toMatchObject({ code: "UNAVAILABLE", isSent: false });
    const tried = /Tried: (.*)\.$/.exec(lost.message)![1]!.split(", ");
    expect(tried.sort()).toEqual(endpoint.sort());
    client.close();
  });

  test.each([
    ["a:1,,b:2", 'An endpoint is missing in "a:1,,b:2"'],
    ["a:1,b", '"b" is not an endpoint'],
    [["a:1", "https://["], '"https://[" is not an endpoint'],
    [[], "The list of endpoints is empty."],
    ["https://a:1,b:2", "https://a:1 uses TLS, but b:2 does not"],
  ])("refuses the list %s", (endpoint, message) => {
    expect(() => connect({ endpoint })).toThrow(message);
  });
});

test("close() ends calls in flight", async () => {
  const { endpoint } = server;
  const closed = connect({ endpoint });
  const events = closed.subscribe({});
  await events.opened;
  const asked = failure(closed.ask("default/narrow/later", "1"));
  const reading = failure(events[Symbol.asyncIterator]().next());
  closed.close();
  expect(await asked).toMatchObject({ code: "CANCELLED" });
  expect(await reading).toMatchObject({ code: "CANCELLED" });
});

test("asks continue after kill -9 and a restart, and each takes effect once", async () => {
  const to = "default/adder/survivor";
  let asked = 0;
  let isOver = false;
  const asking = Array.from({ length: 4 }, async () => {
    while (!isOver) {
      asked++;
      await caxton.ask(to, "1");
    }
  });
  await caxton.ask(to, "0");
  await server.kill("SIGKILL");
  const { directory, grpcPort } = server;
  server = await startServerProcess({ directory, sets: [`api.grpc.port=${grpcPort}`] });
  await caxton.ask(to, "0");
  isOver = true;
  await Promise.all(asking);
  const { text } = await caxton.ask(to, "0");
  expect(text).toBe(`${asked} ${asked + 3}`);
});

test("a subscription continues after kill -9 and a restart without a gap or a repeat", async () => {
  const events = caxton.subscribe({ address: "default/adder" });
  await events.opened;
  const sent: string[] = [];
  const send = async (count: number): Promise<void> => {
    for (let i = 0; i < count; i++) {
      const { id } = await caxton.send(`default/adder/watched${i % 5}`, "1");
      sent.push(id);
    }
  };
  // The first ones may come before the node knows where it stands.
  await send(1);
  const seen: string[] = [];
  const reading = (async () => {
    for await (const { message } of events) {
      seen.push(message!.id);
      if (seen.length === 41) return;
    }
  })();
  await expect.poll(() => seen.length).toBe(1);
  await send(20);
  await expect.poll(() => seen.length).toBeGreaterThan(1);
  await server.kill("SIGKILL");
  const { directory, grpcPort } = server;
  server = await startServerProcess({ directory, sets: [`api.grpc.port=${grpcPort}`] });
  await send(20);
  await reading;
  expect(seen.sort()).toEqual(sent.sort());
});

test("the package is built from the same sources and works without the repository", () => {
  const dist = join(folder, "dist");
  execFileSync("tsc", ["-p", "sdk/client-ts", "--noCheck", "--outDir", dist], { cwd: ROOT });
  symlinkSync(join(ROOT, "node_modules"), join(folder, "node_modules"));
  writeFileSync(join(folder, "package.json"), `{"type": "module"}`);
  const program = `
    import { connect } from "./dist/sdk/client-ts/index.js";
    const caxton = connect({ endpoint: process.argv[1] });
    console.log((await caxton.ask("default/adder/packed", "4")).text);
    caxton.close();`;
  const args = ["--input-type=module", "--eval", program, server.endpoint];
  expect(execFileSync(process.execPath, args, { cwd: folder, encoding: "utf8" })).toBe("4 1\n");
});
