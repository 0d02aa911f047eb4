/** Agents call HTTP servers, read their responses in parts and wait for people, and the node is killed meanwhile. */
import { createHmac } from "node:crypto";
import { once } from "node:events";
import { readdirSync, readFileSync, rmSync } from "node:fs";
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { afterAll, beforeAll, expect, test } from "vitest";
import { readAgent } from "../../cli/agent-source.ts";
import { connect, type Content } from "../../sdk/client-ts/index.ts";
import { startModelServer } from "../support/model-server.ts";
import { ENCRYPTION_KEY, type ServerProcess, startServerProcess } from "../support/server.ts";
import { bytes, manifest, Wire, WireError } from "../support/wire.ts";

const AGENT = `
import type { Context, Message } from "caxton";

let writeLate: (() => void) | undefined;
let answered = 0;

function answerOutside(message: Message, ctx: Context, asked: unknown[]): unknown {
  const { authorization = "no token", "http-param-id": id } = message.headers;
  if (message.text === "never") return ctx.sleep(Infinity);
  if (message.text === "fail") throw new Error("This is only for the log.");
  if (message.text !== "page") return [...asked, id, authorization, ctx.key, ++answered];
  const headers = { "http-status": "201", "x-mine": "1" };
  ctx.reply("<p>größer</p>", { contentType: "text/html", headers });
}

export async function onMessage(message: Message, ctx: Context) {
  const { "http-method": method, "http-path": path, "http-query": query } = message.headers;
  if (method !== undefined) return answerOutside(message, ctx, [method, path, query]);
  const { url, ...init } = message.json<{ url: string }>();
  if (url === "scheduled") {
    const runs = ctx.state.getText("runs") ?? "";
    ctx.state.put("runs", runs + message.sender + " " + message.headers["scheduled-at"] + "\\n");
    return;
  }
  if (url === "parts") {
    writeLate?.();
    writeLate = () => ctx.write("for somebody else");
    ctx.write("first");
    await ctx.sleep(100);
    return "first and last";
  }
  if (url.endsWith("/order")) {
    await fetch(url, init);
    const approval = ctx.event("approval", { timeoutMs: 3_600_000 });
    ctx.state.put("path", approval.path);
    return { said: (await approval.message).text };
  }
  if (url.endsWith("/piped")) return ctx.pipe(await fetch(url));
  if (url.endsWith("/words")) {
    const words: string[] = [];
    try {
      const decoder = new TextDecoder();
      for await (const part of (await fetch(url, init)).body!) {
        words.push(decoder.decode(part));
        ctx.state.put("words", words.join());
      }
    } catch (error) {
      words.push((error as { code: string }).code);
    }
    return words;
  }
  if (url.endsWith("/forwarded")) {
    const { body } = await fetch(url.replace("forwarded", "long"));
    return (await fetch(url, { method: "POST", body })).text();
  }
  try {
    if (url.endsWith("/aborted")) {
      const ending = new AbortController();
      const aborted = fetch(url, { signal: ending.signal });
      if (url.endsWith("/wait/aborted")) {
        const { path, message } = ctx.event("abort", { timeoutMs: 3_600_000 });
        ctx.state.put("path", path);
        await message;
      }
      ending.abort();
      await aborted;
    }
    const response = await fetch(url, init);
    const { status, headers } = response;
    const body = await response.text();
    const text = body.length > 1000 ? body.length : body;
    return { status, from: headers.get("x-from"), url: response.url, text };
  } catch (error) {
    return { code: (error as { code?: string }).code };
  }
}
`;

const DAY_MS = 86_400_000;
const ONE_RUN = /^caxton\/schedule\/new-year \d{4}-01-01T00:00:00\.000Z\n$/;

interface Seen {
  readonly method: string | undefined;
  readonly url: string | undefined;
  readonly headers: IncomingMessage["headers"];
  readonly body: string;
}

const seen: Seen[] = [];
/** Requests below /wait, which are answered when the test says so. */
const waiting: ServerResponse[] = [];
/** Responses that go on when the test says so. */
const speaking: ServerResponse[] = [];
const LONG = "0123456789".repeat(100_000);
const server = createServer((request, response) => {
  void text(request).then((body) => {
    const { method, url, headers } = request;
    seen.push({ method, url, headers, body });
    if (url?.startsWith("/wait") === true) waiting.push(response);
    else if (url === "/words" || url === "/piped") {
      response.write("one");
      speaking.push(response);
    } else if (url === "/long") response.end(LONG);
    else if (url === "/forwarded") response.end(String(body === LONG));
    else if (url === "/moved") response.writeHead(302, { location: "/long" }).end();
    else if (url === "/secret") response.end(`You sent ${String(headers["x-secret"])}`);
    else response.writeHead(201, { "x-from": "outside" }).end(`${method} ${body}`);
  });
});
let base: string;
let node: ServerProcess;
let wire: Wire;

beforeAll(async () => {
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  base = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  await start();
  const egress = [
    { host: base, paths: ["/secret"], headers: { "x-secret": "{{secrets.stored}}" } },
    { host: base, paths: ["/limited"], callsPerMinuteMax: 1 },
    { host: base, headers: { authorization: "Bearer {{secrets.KEY}}" } },
  ];
  const schedules = [{ name: "new-year", cron: "@yearly", content: { url: "scheduled" } }];
  const http = [
    { path: "/github", signature: { scheme: "github", secret: "KEY" }, bodyBytesMax: 1000 },
    { method: "PUT", path: "/forms/{id}", key: "form-{id}", public: true, requestsMax: 3 },
    { path: "/forms/{id}", public: true, timeoutMs: 100, requestsMax: 1, key: "busy" },
  ];
  const spec = JSON.stringify({ egress, schedules, http });
  await wire.deployTypeScript(manifest("caller", spec), {
    "index.ts": AGENT,
  });
});

afterAll(async () => {
  await node.dispose();
  rmSync(node.directory, { recursive: true, force: true });
  server.closeAllConnections();
  server.close();
});

/** Starts a node, with a wall clock that is ahead by some time. */
async function start(directory?: string, aheadMs = 0): Promise<void> {
  const setClock = `const { now } = Date; Date.now = () => now() + ${aheadMs};`;
  node = await startServerProcess({
    ...(directory !== undefined && { directory }),
    sets: ["egress.allowedAddresses=127.0.0.1", "log.level=debug"],
    env: {
      CAXTON_SECRET_KEY: "s3cret",
      NODE_OPTIONS: `--import data:text/javascript,${encodeURIComponent(setClock)}`,
    },
  });
  wire = new Wire(node.endpoint);
}

/** Returns the messages that an actor got by its schedule, or an empty text if there were none. */
async function scheduledRuns(): Promise<string> {
  const { state } = wire;
  const request = { address: "default/caller/default", key: "runs" };
  const found = await wire.call(state.getState.bind(state), request).catch(() => undefined);
  return Buffer.from(found?.entry?.value ?? []).toString();
}

/** Has an actor make a request. Returns what the actor replies. */
async function call(id: string, url: string, init: object = {}): Promise<unknown> {
  const content = bytes(JSON.stringify({ url, ...init }));
  const receiver = `default/caller/${id}`;
  const { reply } = await wire.ask({ receiver, id, contentType: "application/json", content });
  return JSON.parse(Buffer.from(reply!.content).toString());
}

/** Returns a text that an actor has put into its state. Empty if there is none yet. */
async function stateOf(id: string, key: string): Promise<string> {
  const { state } = wire;
  const address = `default/caller/${id}`;
  const answer = wire.call(state.getState.bind(state), { address, key });
  const { entry } = await answer.catch(() => ({ entry: undefined }));
  return Buffer.from(entry?.value ?? []).toString();
}

test("a response comes back, and the node adds the secrets", async () => {
  const init = { method: "POST", headers: { "x-mine": "1" }, body: "hällo" };
  expect(await call("posts", `${base}/things?a=1#part`, init)).toEqual({
    ...{ status: 201, from: "outside", url: `${base}/things?a=1`, text: "POST hällo" },
  });
  expect(seen).toEqual([
    {
      ...{ method: "POST", url: "/things?a=1", body: "hällo" },
      headers: expect.objectContaining({
        ...{ authorization: "Bearer s3cret", "x-mine": "1" },
        "idempotency-key": expect.stringMatching(/./) as string,
      }) as object,
    },
  ]);
});

test("responses and requests may be longer than a message", async () => {
  const answer = { status: 200, from: null, url: `${base}/long`, text: LONG.length };
  expect(await call("moved", `${base}/moved`)).toEqual(answer);
  const redirect = { status: 302, from: null, url: `${base}/moved`, text: "" };
  expect(await call("looks", `${base}/moved`, { redirect: "manual" })).toEqual(redirect);
  expect(await call("forwards", `${base}/forwarded`)).toBe(true);
});

test("a URL without a rule is refused", async () => {
  expect(await call("elsewhere", "https://example.org/")).toEqual({ code: "EGRESS_DENIED" });
  expect(await call("nowhere", `https://${"a".repeat(300)}/`)).toEqual({});
});

test("a secret is used at once, and only the server that it is for sees it", async () => {
  const client = connect({ endpoint: node.endpoint });
  const values = ["the-first-value", "the-second-value"];
  const answers: unknown[] = [];
  expect(await call("early", `${base}/secret`)).toEqual({ code: "SECRET_NOT_FOUND" });
  for (const value of values) {
    const change = { namespace: "default", name: "stored", value };
    answers.push(
      await client.secrets.setSecret(change),
      await call(value.slice(4), `${base}/secret`),
    );
  }
  expect(seen.flatMap(({ headers }) => headers["x-secret"] ?? [])).toEqual(values);
  const twoLines = { namespace: "default", name: "stored", value: "two\nlines" };
  const findings = [{ at: "value" }];
  await expect(client.secrets.setSecret(twoLines)).rejects.toMatchObject({ findings });
  const { secrets } = await client.secrets.listSecrets({});
  expect(secrets.map((secret) => Object.keys(secret))).toEqual([
    ["namespace", "name", "changedAtMs"],
  ]);

  const backup: Uint8Array[] = [];
  for await (const { data } of client.node.createBackup({})) backup.push(data);
  const trace = { messageId: "first-value", conversationId: "", timeoutMs: 0 };
  const { events } = await client.messages.traceMessage(trace);
  const contents = events.map(({ message }) => message?.content ?? new Uint8Array());
  answers.push(await client.node.getDiagnostics({}), await client.node.getConfig({}));
  client.close();
  // The memory of the actors is stored at the end.
  const { directory } = node;
  await node.kill("SIGTERM");
  const log = JSON.stringify(node.log());
  const files = readdirSync(directory, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map((entry) => readFileSync(join(entry.parentPath, entry.name)));
  await start(directory);
  answers.push(await call("after", `${base}/secret`));

  const outputs = [JSON.stringify(answers), log];
  for (const stored of [backup, contents, files]) {
    const text = Buffer.concat(stored).toString("latin1");
    expect(text.includes("You sent ***")).toBe(true);
    outputs.push(text);
  }
  const found = [...values, ENCRYPTION_KEY].filter((secret) =>
    outputs.some((text) => text.includes(secret)),
  );
  expect(found).toEqual([]);
});

test("a request that is aborted is not sent, or its connection is closed", async () => {
  expect(await call("aborts", `${base}/aborted`)).toEqual({ code: DOMException.ABORT_ERR });
  expect(seen.map(({ url }) => url)).not.toContain("/aborted");
  const reply = call("aborts-late", `${base}/wait/aborted`);
  await expect.poll(() => waiting.length).toBe(1);
  const closed = once(waiting.pop()!, "close");
  const path = await stateOf("aborts-late", "path");
  await fetch(`http://127.0.0.1:${node.restPort}${path}`, { method: "POST" });
  expect(await reply).toEqual({ code: DOMException.ABORT_ERR });
  await closed;
});

test("parts of a reply go to the client that waits for this reply, also those of an HTTP response", async () => {
  const client = connect({ endpoint: node.endpoint });
  const ask = (onPart: (part: Content) => void): Promise<unknown> =>
    client.ask("default/caller/writes", { url: "parts" }, { replyWith: "mine", onPart });
  const failing = ask(() => {
    throw new Error("can't show this part");
  });
  await expect(failing).rejects.toThrow("can't show this part");
  const parts: string[] = [];
  await expect(ask(({ text }) => parts.push(text))).rejects.toThrow("has replied already");
  expect(parts).toEqual([]);
  await client.send(
    "default/caller/other",
    { url: "scheduled" },
    { id: "same", conversationId: "other" },
  );
  const options = { id: "same", onPart: ({ text }: Content) => parts.push(text) };
  const whole = client.ask("default/caller/pipes", { url: `${base}/piped` }, options);
  await expect.poll(() => parts).toEqual(["one"]);
  speaking[0]!.write("two ");
  speaking[0]!.write(Buffer.from("€").subarray(0, 2));
  await expect.poll(() => parts).toEqual(["one", "two "]);
  speaking.shift()!.end(Buffer.from("€").subarray(2));
  expect((await whole).text).toBe("onetwo €");
  expect(parts).toEqual(["one", "two ", "€"]);
  // The other conversation has a message with the same id, but none of these parts.
  const { events } = await client.messages.traceMessage({ conversationId: "other" });
  expect(new Set(events.map(({ messageId }) => messageId))).toEqual(new Set(["same"]));
  client.close();
});

test("after kill -9, a PUT is repeated as a whole, a POST is unknown if it had left, as is the rest of a GET, and a missed run comes", async () => {
  const body = "x".repeat(5000);
  const post = { method: "POST", body: "5 EUR" };
  await call("first", `${base}/limited`, post);
  const ask = (): Promise<unknown[]> =>
    Promise.all([
      call("writer", `${base}/wait/put`, { method: "PUT", body }),
      call("payer", `${base}/wait/post`, post),
      call("listener", `${base}/words`),
      // Waits for the next minute, or for a new run of the node.
      call("second", `${base}/limited`, post),
    ]);
  const lost = ask().catch((error: unknown) => error);
  await expect.poll(() => waiting.length).toBe(2);
  const words = (): Promise<string> => stateOf("listener", "words");
  await expect.poll(words).toBe("one");
  speaking[0]!.write("two");
  await expect.poll(words).toBe("one,two");
  const { directory } = node;
  await node.kill("SIGKILL");
  expect(await lost).toBeInstanceOf(WireError);
  await start(directory, 366 * DAY_MS);
  const answers = ask();
  await expect.poll(() => waiting.length).toBe(3);
  waiting[2]!.end("again");
  expect(await answers).toEqual([
    expect.objectContaining({ status: 200, text: "again" }),
    { code: "OUTCOME_UNKNOWN" },
    ["one", "two", "OUTCOME_UNKNOWN"],
    expect.objectContaining({ status: 201 }),
  ]);
  expect(seen.filter(({ url }) => url === "/limited")).toHaveLength(2);
  const puts = seen.filter(({ url }) => url === "/wait/put");
  expect(puts.map((request) => request.body)).toEqual([body, body]);
  expect(new Set(puts.map(({ headers }) => headers["idempotency-key"])).size).toBe(1);
  await expect.poll(scheduledRuns).toMatch(ONE_RUN);
});

/** Sends a request to a route of the agent. Returns the status, and the body or the code of the error. */
async function outside(
  method: string,
  path: string,
  body: string,
  headers: Record<string, string> = {},
): Promise<[number, unknown]> {
  const url = `http://127.0.0.1:${node.restPort}/agents/default/caller${path}`;
  const response = await fetch(url, { method, body, headers });
  const answer = (await response.json()) as { code?: string };
  return [response.status, answer.code ?? answer];
}

test("a signed webhook is answered once, and any other is refused", async () => {
  const sign = (body: string, delivery: string) => {
    const hmac = createHmac("sha256", "s3cret").update(body).digest("hex");
    return { "x-hub-signature-256": `sha256=${hmac}`, "x-github-delivery": delivery };
  };
  const first = [200, ["POST", "/github", "a=1", null, "no token", "default", 1]];
  expect(await outside("POST", "/github?a=1", "{}", sign("{}", "d1"))).toEqual(first);
  expect(await outside("POST", "/github?a=1", "{}", sign("{}", "d1"))).toEqual(first);
  const refused = [401, "SIGNATURE_INVALID"];
  expect(await outside("POST", "/github", "{ }", sign("{}", "d2"))).toEqual(refused);
  expect(await outside("POST", "/github", "{}")).toEqual(refused);
  const long = "x".repeat(1001);
  const tooLarge = [413, "MESSAGE_TOO_LARGE"];
  expect(await outside("POST", "/github", long, sign(long, "d3"))).toEqual(tooLarge);
  const second = await outside("POST", "/github", "{}", sign("{}", "d4"));
  expect(second).toEqual([200, expect.arrayContaining([2]) as unknown]);
  const failed = await fetch(`http://127.0.0.1:${node.restPort}/agents/default/caller/github`, {
    method: "POST",
    body: "fail",
    headers: sign("fail", "d5"),
  });
  // The sender sees neither the exception nor the places in the files of the agent.
  const detail = "The agent failed on this message.";
  expect(await failed.json()).toMatchObject({ code: "AGENT_FAILED", detail });
});

test("a public route needs no token, and can't fill a mailbox", async () => {
  const put = (path: string) => outside("PUT", path, "", { "http-param-id": "forged" });
  const reply = ["PUT", "/forms/a%2Fb", "", "a/b", "no token", "form-a/b", 1];
  expect(await put("/forms/a%2Fb")).toEqual([200, reply]);
  expect(await put("/forms/%ff")).toEqual([400, "INVALID_ARGUMENT"]);
  expect(await put("/forms")).toEqual([404, "UNKNOWN_PATH"]);
  expect(await outside("DELETE", "/forms/1", "")).toEqual([405, "METHOD_NOT_ALLOWED"]);
  const page = await fetch(`http://127.0.0.1:${node.restPort}/agents/default/caller/forms/1`, {
    method: "PUT",
    body: "page",
  });
  expect([page.status, await page.text()]).toEqual([201, "<p>größer</p>"]);
  expect(Object.fromEntries(page.headers)).toMatchObject({
    ...{ "content-type": "text/html; charset=utf-8", "x-mine": "1" },
    "content-security-policy": expect.stringMatching(/^sandbox /) as string,
  });
  const many = await Promise.all(Array.from({ length: 20 }, () => put("/forms/2")));
  expect(new Set(many.map(([status]) => status))).toEqual(new Set([200, 429]));
  expect(await outside("POST", "/forms/1", "never")).toEqual([504, "ASK_TIMEOUT"]);
  expect(await outside("POST", "/forms/1", "never")).toEqual([429, "OVERLOADED"]);
});

test("after kill -9, an event is settled once at its URL, and no finished request or run is repeated", async () => {
  const order = { method: "POST", body: "5 EUR" };
  const ask = (): Promise<unknown> => call("waits~for/anna", `${base}/order`, order);
  const path = (): Promise<string> => stateOf("waits~for/anna", "path");
  const post = async (to: string, body: string): Promise<[number, unknown]> => {
    const url = `http://127.0.0.1:${node.restPort}${to}`;
    const response = await fetch(url, { method: "POST", body });
    const content = await response.text();
    return [response.status, content === "" ? "" : (JSON.parse(content) as { code: string }).code];
  };
  const lost = ask().catch((error: unknown) => error);
  await expect.poll(path).toMatch(/^\/events\//);
  const { directory } = node;
  await node.kill("SIGKILL");
  expect(await lost).toBeInstanceOf(WireError);
  await start(directory);
  const answer = ask();
  const right = await path();
  expect(await post(`${right}x`, "no")).toEqual([404, "EVENT_NOT_FOUND"]);
  expect(await post(right, "yes")).toEqual([204, ""]);
  expect(await answer).toEqual({ said: "yes" });
  expect(await post(right, "yes")).toEqual([204, ""]);
  expect(await post(right, "no")).toEqual([404, "EVENT_NOT_FOUND"]);
  expect(seen.filter(({ url }) => url === "/order")).toHaveLength(1);
  expect(await scheduledRuns()).toMatch(ONE_RUN);
  const { messages } = wire;
  const trace = { messageId: "waits~for/anna", conversationId: "", timeoutMs: 0 };
  const { events } = await wire.call(messages.traceMessage.bind(messages), trace);
  const arrived = events.filter(({ message }) => message !== undefined);
  expect(arrived.map(({ message }) => message!.receiver)).toEqual([
    ...["default/caller/waits~for/anna", `caxton/http/${new URL(base).host}`],
    ...["default/caller/waits~for/anna", "caxton/event/approval"],
    ...["default/caller/waits~for/anna", "client"],
  ]);
});

test("the unchanged packages for models and tools run in an agent", async () => {
  const { server: model, url } = await startModelServer();
  const folder = join(import.meta.dirname, "../agents/fixtures/model-sdks");
  const { source } = await readAgent(join(folder, "index.ts"), {});
  const client = connect({ endpoint: node.endpoint });
  const rest = `http://127.0.0.1:${node.restPort}`;
  const egress = [{ host: url }, { host: rest }];
  const tools = [{ name: "weather", description: "Tells the weather." }];
  await client.deploy({ manifest: manifest("models", JSON.stringify({ egress, tools })), source });
  const talk = async (name: string, at = url): Promise<unknown> =>
    (await client.ask(`default/models/${name}`, { name, url: at })).json();
  const text = "There is rain in Oslo.";
  const parts = ["There ", "is ", "rain ", "in ", "Oslo."];
  expect(await talk("openai")).toEqual([text, parts]);
  expect(await talk("anthropic")).toEqual([
    ...["tool_use", ['{"city":', '"Oslo"}']],
    [{ type: "text", text }],
  ]);
  expect(await talk("ai")).toEqual([text, 2, parts]);
  expect(await talk("mcp", rest)).toEqual([{ type: "text", text: "rain in Rome" }]);
  client.close();
  model.closeAllConnections();
  model.close();
});
