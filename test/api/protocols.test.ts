/** Programs outside call agents over MCP and A2A, and the node is killed meanwhile. */
import { Role, type SendMessageRequest, TaskState } from "@a2a-js/sdk";
import { type Client as A2aClient, ClientFactory } from "@a2a-js/sdk/client";
import { Client, StreamableHTTPClientTransport } from "@modelcontextprotocol/client";
import { afterAll, beforeAll, expect, test } from "vitest";
import { connect as connectCaxton } from "../../sdk/client-ts/index.ts";
import type { DeployAgentResponse } from "../../src/gen/caxton/v1/agent.ts";
import { type ServerProcess, startServerProcess } from "../support/server.ts";
import { manifest, Wire } from "../support/wire.ts";

const SHOP = `
import { TerminalError, type Context, type Message } from "caxton";

let orders = 0;

export async function onMessage(message: Message, ctx: Context): Promise<unknown> {
  if (message.text === "file") {
    const headers = { "content-disposition": 'attachment; filename="café.txt"; title=é' };
    return ctx.reply("menu", { headers });
  }
  if (message.contentType === "text/plain") return message.text.toUpperCase();
  if (message.text.includes("amount")) {
    ctx.reply(message.content, { contentType: "application/json" });
    return;
  }
  const { item, step } = message.json<{ item: string; step: string }>();
  if (item === "gold") throw new TerminalError("We have no gold.");
  ctx.write("packing " + item);
  if (item === "odd") return ctx.reply("done", { performative: "part" });
  if (item === "slow") await ctx.sleep(600_000);
  if (item === "nothing") await ctx.sleep(Infinity);
  // Long enough for a test to kill the node.
  if (item === "desk") await ctx.sleep(1000);
  return { step, customer: ctx.key, order: ++orders };
}
`;

const ORDER = {
  name: "order",
  description: "Orders an item.",
  input: {
    type: "object",
    properties: {
      customer: { type: "string", "x-mcp-header": "Customer" },
      item: { type: "string", minLength: 2 },
      amount: { type: "integer" },
    },
    required: ["customer", "item"],
    additionalProperties: false,
  },
  key: "{customer}",
  content: { step: "ordered" },
  cancellable: true,
};
const SHOUT = {
  name: "shout",
  description: "Repeats a text in capitals.",
  input: { type: "object", required: ["text"] },
  content: "{text}!",
};

let node: ServerProcess;
let deployed: DeployAgentResponse;

async function start(directory?: string): Promise<void> {
  node = await startServerProcess(directory === undefined ? {} : { directory });
}

beforeAll(async () => {
  await start();
  const wire = new Wire(node.endpoint);
  const http = [{ path: "/file", public: true, bodyBytesMax: 5_000_000 }];
  // Too little memory for that body, so that the deployment has a warning.
  const spec = JSON.stringify({ tools: [ORDER, SHOUT], http, limits: { memoryPagesMax: 256 } });
  deployed = await wire.deployTypeScript(manifest("shop", spec), { "index.ts": SHOP });
  wire.close();
});

afterAll(() => node.dispose());

function connectA2a(): Promise<A2aClient> {
  return new ClientFactory().createFromUrl(`http://127.0.0.1:${node.restPort}/a2a/default/shop/`);
}

/** Returns a request to order an item. The context is the customer. */
function order(customer: string, item: string, returnImmediately = false): SendMessageRequest {
  const part = { metadata: undefined, filename: "", mediaType: "" };
  return {
    tenant: "",
    message: {
      messageId: `${customer}-${item}`,
      contextId: customer,
      taskId: "",
      role: Role.ROLE_USER,
      parts: [{ ...part, content: { $case: "data", value: { item, step: "asked" } } }],
      metadata: undefined,
      extensions: [],
      referenceTaskIds: [],
    },
    configuration: {
      acceptedOutputModes: [],
      taskPushNotificationConfig: undefined,
      returnImmediately,
    },
    metadata: undefined,
  };
}

async function connect(mode: "legacy" | "auto"): Promise<Client> {
  const client = new Client({ name: "test", version: "1" }, { versionNegotiation: { mode } });
  const url = new URL(`http://127.0.0.1:${node.restPort}/mcp`);
  await client.connect(new StreamableHTTPClientTransport(url));
  return client;
}

test.each([
  ["auto", "2026-07-28"],
  ["legacy", "2025-11-25"],
] as const)("the official client lists and calls tools (%s)", async (mode, version) => {
  const client = await connect(mode);
  expect(client.getNegotiatedProtocolVersion()).toBe(version);
  const { tools } = await client.listTools();
  expect(tools).toEqual([
    { name: "shop_order", description: ORDER.description, inputSchema: ORDER.input },
    { name: "shop_shout", description: SHOUT.description, inputSchema: SHOUT.input },
  ]);
  const order = async (item: unknown, options = {}): Promise<unknown> => {
    const call = { name: "shop_order", arguments: { customer: `ada/${mode}`, item } };
    return client.callTool(call, options);
  };
  const parts: unknown[] = [];
  const onprogress = ({ message }: { message?: string | undefined }): number => parts.push(message);
  const result = { step: "ordered", customer: `ada/${mode}`, order: 1 };
  expect(await order("tea", { onprogress })).toMatchObject({
    content: [{ type: "text", text: JSON.stringify(result) }],
    structuredContent: result,
  });
  expect(parts).toEqual(["packing tea"]);
  expect(await client.callTool({ name: "shop_shout", arguments: { text: "hi" } })).toMatchObject({
    content: [{ type: "text", text: "HI!" }],
  });
  const textOf = async (item: unknown): Promise<unknown> => {
    const failed = (await order(item)) as { isError: boolean; content: [{ text: string }] };
    expect(failed.isError).toBe(true);
    return failed.content[0].text;
  };
  expect(await textOf("gold")).toMatch(/^AGENT_REFUSED: .*We have no gold\./);
  expect(await textOf("x")).toMatch(/^INVALID_ARGUMENT: .*\nitem: /);
  await expect(client.callTool({ name: "shop_nothing" })).rejects.toThrow("Unknown tool");
  await client.close();
});

test("the official A2A client sends messages and follows tasks", async () => {
  const client = await connectA2a();
  const card = await client.getAgentCard();
  expect(card.skills.map(({ id }) => id)).toEqual(["order", "shout"]);
  const result = { step: "asked", customer: "carl", order: 1 };
  const artifacts = [{ parts: [{ content: { $case: "data", value: result } }] }];
  const state = TaskState.TASK_STATE_COMPLETED;
  const task = await client.sendMessage(order("carl", "tea"));
  expect(task).toMatchObject({ contextId: "carl", status: { state }, artifacts });
  // The same message again is the same task.
  expect(await client.sendMessage(order("carl", "tea"))).toMatchObject({ artifacts });
  const { id } = task as { id: string };
  expect(await client.getTask({ id, tenant: "" })).toMatchObject({ status: { state }, artifacts });
  const events: unknown[] = [];
  for await (const { payload } of client.sendMessageStream(order("carl", "cup"))) {
    events.push(payload);
  }
  const said = { parts: [{ content: { value: "packing cup" } }] };
  expect(events).toMatchObject([
    { $case: "task", value: { status: { state: TaskState.TASK_STATE_WORKING } } },
    { $case: "statusUpdate", value: { status: { message: said } } },
    {
      $case: "artifactUpdate",
      value: { artifact: { parts: [{ content: { value: { order: 2 } } }] } },
    },
    { $case: "statusUpdate", value: { status: { state } } },
  ]);
  const refused = await client.sendMessage(order("carl", "gold"));
  expect(refused).toMatchObject({ status: { state: TaskState.TASK_STATE_REJECTED } });
  await expect(client.cancelTask({ id, tenant: "", metadata: undefined })).rejects.toThrow(
    "has ended",
  );
  const unknown = Buffer.from('["carl","never"]').toString("base64url");
  await expect(client.getTask({ id: unknown, tenant: "" })).rejects.toThrow("no ask with this id");
});

test("the official A2A client cancels a task, also twice", async () => {
  const client = await connectA2a();
  const cancel = (id: string) => client.cancelTask({ id, tenant: "", metadata: undefined });
  const { id } = (await client.sendMessage(order("dora", "slow", true))) as { id: string };
  const tasks = [await cancel(id), await cancel(id), await client.getTask({ id, tenant: "" })];
  for (const task of tasks) expect(task.status?.state).toBe(TaskState.TASK_STATE_CANCELED);
  const unknown = Buffer.from('["dora","never"]').toString("base64url");
  await expect(cancel(unknown)).rejects.toThrow("no such task");
});

test.each(["auto", "legacy"] as const)(
  "the official client cancels only its own call (%s)",
  async (mode) => {
    const library = connectCaxton({ endpoint: node.endpoint });
    // Both clients give their calls the same request id.
    const begin = async (customer: string) => {
      const client = await connect(mode);
      await client.listTools();
      const [stop, begun] = [new AbortController(), Promise.withResolvers<unknown>()];
      const call = { name: "shop_order", arguments: { customer, item: "slow" } };
      const calling = client.callTool(call, { signal: stop.signal, onprogress: begun.resolve });
      await Promise.race([begun.promise, calling]);
      const isOpen = async () =>
        (await library.actors.getActor({ address: `default/shop/${customer}` })).waits.length > 0;
      const cancel = async (): Promise<void> => {
        stop.abort(new Error("stopped"));
        await expect(calling).rejects.toThrow("stopped");
        await expect.poll(isOpen).toBe(false);
        await client.close();
      };
      return { isOpen, cancel };
    };
    const [first, second] = [await begin(`first-${mode}`), await begin(`second-${mode}`)];
    await first.cancel();
    expect(await second.isOpen()).toBe(true);
    await second.cancel();
    library.close();
  },
);

test("a notification that overtakes its call cancels it", async () => {
  const post = (message: object) =>
    fetch(`http://127.0.0.1:${node.restPort}/mcp`, {
      method: "POST",
      headers: {
        "content-type": "application/json",
        accept: "application/json, text/event-stream",
        "mcp-session-id": "overtaken",
      },
      body: JSON.stringify({ jsonrpc: "2.0", ...message }),
    });
  await post({ method: "notifications/cancelled", params: { requestId: 1 } });
  const params = { name: "shop_order", arguments: { customer: "overtaken", item: "slow" } };
  const response = await post({ id: 1, method: "tools/call", params });
  expect(await response.text()).toContain("MESSAGE_CANCELLED");
  // A client that has reconnected uses the id again.
  params.arguments.item = "tea";
  expect(await (await post({ id: 1, method: "tools/call", params })).text()).toContain('"order":1');
});

test.each(["auto", "legacy"] as const)(
  "a call with an id outlives its client, and a retry gets its result (%s)",
  async (mode) => {
    const client = await connect(mode);
    await client.listTools();
    const _meta = { "caxton/message-id": mode };
    const call = {
      name: "shop_order",
      arguments: { customer: `eve-${mode}`, item: "desk" },
      _meta,
    };
    const stop = new AbortController();
    const onprogress = (): void => stop.abort(new Error("left"));
    await expect(client.callTool(call, { signal: stop.signal, onprogress })).rejects.toThrow(
      "left",
    );
    expect(await client.callTool(call)).toMatchObject({ structuredContent: { order: 1 } });
    await client.close();
  },
);

test.each(["auto", "legacy"] as const)(
  "a tool that is not cancellable goes on (%s)",
  async (mode) => {
    const library = connectCaxton({ endpoint: node.endpoint });
    const name = `plain-${mode}`;
    const spec = JSON.stringify({ tools: [{ ...ORDER, cancellable: undefined }] });
    const value = { language: "typescript", files: { "index.ts": SHOP } };
    await library.deploy({ manifest: manifest(name, spec), source: { $case: "bundle", value } });
    const client = await connect(mode);
    await client.listTools();
    const call = { name: `${name}_order`, arguments: { customer: "eve", item: "desk" } };
    const stop = new AbortController();
    const onprogress = (): void => stop.abort(new Error("left"));
    await expect(client.callTool(call, { signal: stop.signal, onprogress })).rejects.toThrow(
      "left",
    );
    expect(await client.callTool(call)).toMatchObject({ structuredContent: { order: 2 } });
    await library.agents.deleteAgent({ namespace: "default", name });
    library.close();
    await client.close();
  },
);

test("callers that use the same id get only their own parts", async () => {
  const [a2a, mcp] = [await connectA2a(), await connect("auto")];
  // The client learns from the list which arguments it has to send as headers too.
  await mcp.listTools();
  const library = connectCaxton({ endpoint: node.endpoint });
  const overA2a = async (customer: string, item: string): Promise<unknown[]> => {
    const request = order(customer, item);
    const parts: unknown[] = [];
    const message = { ...request.message!, messageId: "1" };
    for await (const { payload } of a2a.sendMessageStream({ ...request, message })) {
      if (payload?.$case !== "statusUpdate") continue;
      for (const { content } of payload.value.status?.message?.parts ?? [])
        parts.push(content?.value);
    }
    return parts;
  };
  const overMcp = async (customer: string, item: string): Promise<unknown[]> => {
    const parts: unknown[] = [];
    const call = {
      name: "shop_order",
      arguments: { customer, item },
      _meta: { "caxton/message-id": "1" },
    };
    await mcp.callTool(call, { onprogress: ({ message }) => parts.push(message) });
    return parts;
  };
  const overLibrary = async (customer: string, item: string, client = ""): Promise<unknown[]> => {
    const parts: unknown[] = [];
    const options = { id: "1", client, onPart: ({ text }: { text: string }) => parts.push(text) };
    await library.ask(`default/shop/${customer}`, { item }, options);
    return parts;
  };
  // These three wait for a second, and the others ask meanwhile.
  const slow = [overA2a("ann", "desk"), overMcp("bea", "desk"), overLibrary("cy", "desk")];
  const quick = [overA2a("ann/b", "pen"), overMcp("dan", "ink"), overLibrary("cy", "mug", "other")];
  const items = ["desk", "desk", "desk", "pen", "ink", "mug"];
  expect(await Promise.all([...slow, ...quick])).toEqual(items.map((item) => [`packing ${item}`]));
  library.close();
  await mcp.close();
});

test("an ask gets its parts and a reply that has the performative of a part", async () => {
  const library = connectCaxton({ endpoint: node.endpoint });
  const parts: string[] = [];
  const onPart = ({ text }: { text: string }) => parts.push(text);
  const reply = await library.ask("default/shop/eve", { item: "odd" }, { onPart });
  expect([reply.text, parts]).toEqual(["done", ["packing odd", "done"]]);
  library.close();
});

test("a repeated A2A message finds its task at once while the task is working", async () => {
  const client = await connectA2a();
  const working = { status: { state: TaskState.TASK_STATE_WORKING } };
  const request = order("eve", "nothing", true);
  const task = await client.sendMessage(request);
  expect([task, await client.sendMessage(request)]).toMatchObject([working, working]);
  const leaving = new AbortController();
  const { value } = await client.sendMessageStream(request, { signal: leaving.signal }).next();
  expect(value).toMatchObject({ payload: { $case: "task", value: working } });
  leaving.abort();
  const next = (taskId: string) =>
    client.sendMessage({ ...request, message: { ...request.message!, taskId } });
  await expect(next((task as { id: string }).id)).rejects.toThrow("takes one message");
  await expect(next("unknown")).rejects.toThrow("no such task");
});

test("work that waits for a suspended agent is not reported as failed, nor as safe to repeat", async () => {
  const [a2a, mcp] = await Promise.all([connectA2a(), connect("auto")]);
  const caxton = connectCaxton({ endpoint: node.endpoint });
  const shop = { namespace: "default", name: "shop" };
  const { id } = (await a2a.sendMessage(order("gus", "nothing", true))) as { id: string };
  const begun = Promise.withResolvers<unknown>();
  const call = { name: "shop_order", arguments: { customer: "hal", item: "nothing" } };
  const calling = mcp.callTool(call, { onprogress: begun.resolve });
  await begun.promise;
  await caxton.agents.suspendAgent(shop);
  try {
    await expect(a2a.getTask({ id, tenant: "" })).rejects.toThrow(/suspended/);
    expect(await calling).toMatchObject({
      content: [{ text: expect.stringContaining("may still run") }],
      _meta: { "caxton/error": { code: "AGENT_SUSPENDED", noEffect: false } },
    });
    // New work is refused, and never runs.
    expect(await a2a.sendMessage(order("ida", "nothing"))).toMatchObject({
      status: { state: TaskState.TASK_STATE_FAILED },
    });
    const refused = JSON.stringify(await mcp.callTool(call));
    expect(refused).toMatch(/AGENT_SUSPENDED.*agent resume/);
    expect(refused).not.toContain("may still run");
  } finally {
    await caxton.agents.resumeAgent(shop);
    caxton.close();
    await mcp.close();
  }
});

test("a route sends a file name with an accent, and its deployment warns of a limit without effect", async () => {
  const url = `http://127.0.0.1:${node.restPort}/agents/default/shop/file`;
  const response = await fetch(url, { method: "POST", body: "file" });
  expect(await response.text()).toBe("menu");
  expect(response.headers.get("content-disposition")).toContain("filename*=UTF-8''caf%C3%A9.txt");
  expect(deployed.warnings).toMatchObject([{ at: "spec.http.0.bodyBytesMax" }]);
});

test("an EventSource gets an id before any message, and continues from its newest id", async () => {
  const messages = `http://127.0.0.1:${node.restPort}/api/v1/messages`;
  const first = async (field: string, query = "", headers = {}): Promise<string> => {
    const { body } = await fetch(`${messages}:stream?repliesFrom=default/shop/fay${query}`, {
      headers,
    });
    let text = "";
    for await (const part of body!.pipeThrough(new TextDecoderStream())) {
      const [, value] = new RegExp(`^${field}: (.+)\\n\\n`, "m").exec((text += part)) ?? [];
      if (value !== undefined) return value;
    }
    throw new Error(`The stream has ended: ${text}`);
  };
  const ids: string[] = [];
  for (const content of ["seen", "missed"]) {
    ids.push(await first("id"));
    const body = JSON.stringify({
      receiver: "default/shop/fay",
      contentType: "text/plain",
      content,
    });
    const headers = { "content-type": "application/json" };
    await (await fetch(`${messages}:ask`, { method: "POST", headers, body })).text();
  }
  const data = await first("data", `&resumeToken=${ids[0]}`, { "last-event-id": ids[1] });
  expect(JSON.parse(data)).toMatchObject({ message: { content: "MISSED" } });
});

test("requests and results keep the digits of numbers, and files beside texts", async () => {
  const post = async (path: string, method: string, params: string): Promise<string> => {
    const body = `{"jsonrpc":"2.0","id":9007199254740993,"method":"${method}","params":${params}}`;
    const headers = { "content-type": "application/json" };
    const url = `http://127.0.0.1:${node.restPort}${path}`;
    return (await fetch(url, { method: "POST", headers, body })).text();
  };
  const order = '{"customer":"bo","item":"tea","amount":9007199254740995}';
  const result = await post("/mcp", "tools/call", `{"name":"shop_order","arguments":${order}}`);
  expect(result).toContain('"id":9007199254740993,');
  expect(result).toContain(`"structuredContent":${order.slice(0, -1)},"step":"ordered"}`);
  const message = `{"messageId":"exact","parts":[{"data":${order}}]}`;
  expect(await post("/a2a/default/shop", "SendMessage", `{"message":${message}}`)).toContain(
    `"data":${order}`,
  );
  const bill = '[{"text":"Which amount?"},{"raw":"AAE=","filename":"bill.pdf"}]';
  expect(
    await post("/a2a/default/shop", "SendMessage", `{"message":{"messageId":"2","parts":${bill}}}`),
  ).toContain(`"data":${bill}`);
});

test("calls and tasks go on after kill -9, and a repeated call gets their result", async () => {
  const call = {
    name: "shop_order",
    arguments: { customer: "grace", item: "desk" },
    _meta: { "caxton/message-id": "order-1" },
  };
  const client = await connect("auto");
  const parts = Promise.withResolvers<unknown>();
  const lost = client
    .callTool(call, { onprogress: parts.resolve })
    .catch((error: unknown) => error);
  const task = await (await connectA2a()).sendMessage(order("alan", "desk", true));
  expect(task).toMatchObject({ status: { state: TaskState.TASK_STATE_WORKING } });
  await parts.promise;
  const { directory } = node;
  await node.kill("SIGKILL");
  // Otherwise this client would wait for a minute.
  await client.close();
  expect(await lost).toBeInstanceOf(Error);
  await start(directory);
  const again = await connect("auto");
  for (let i = 0; i < 2; i++) {
    expect((await again.callTool(call)).structuredContent).toMatchObject({ order: 1 });
  }
  await again.close();
  const a2a = await connectA2a();
  const { id } = task as { id: string };
  await expect
    .poll(async () => (await a2a.getTask({ id, tenant: "" })).artifacts)
    .toMatchObject([{ parts: [{ content: { value: { customer: "alan", order: 1 } } }] }]);
});

test("malformed requests are refused as the protocol says", async () => {
  const post = async (
    body: unknown,
    headers: Record<string, string> = {},
    path = "/mcp",
  ): Promise<[number, unknown]> => {
    const response = await fetch(`http://127.0.0.1:${node.restPort}${path}`, {
      method: "POST",
      headers: { "content-type": "application/json", ...headers },
      body: JSON.stringify(body),
    });
    const text = await response.text();
    return [response.status, text === "" ? undefined : JSON.parse(text)];
  };
  const request = (method: string, params = {}) => ({ jsonrpc: "2.0", id: 1, method, params });
  const code = (number: number) => ({ error: { code: number } });
  const version = "2026-07-28";
  const meta = {
    "io.modelcontextprotocol/protocolVersion": version,
    "io.modelcontextprotocol/clientCapabilities": {},
  };
  const current = { "mcp-protocol-version": version, "mcp-method": "tools/list" };
  const list = request("tools/list", { _meta: meta });
  expect(await post([])).toMatchObject([400, code(-32_600)]);
  expect(await post({ jsonrpc: "2.0", method: "notifications/initialized" })).toEqual([
    202,
    undefined,
  ]);
  expect(await post(request("prompts/list"))).toMatchObject([200, code(-32_601)]);
  // Clients of earlier versions refuse any field in this result.
  expect(await post(request("ping"))).toEqual([200, { jsonrpc: "2.0", id: 1, result: {} }]);
  const numbered = { name: "shop_shout", _meta: { "caxton/message-id": 7 } };
  expect(await post(request("tools/call", numbered))).toMatchObject([200, code(-32_602)]);
  expect(await post(request("tools/list", { cursor: "shop_order" }))).toMatchObject([
    200,
    { result: { tools: [{ name: "shop_shout" }] } },
  ]);
  expect(await post(request("tools/list"), {}, "/mcp/other")).toMatchObject([
    200,
    { result: { tools: [] } },
  ]);
  expect(await post(list, current)).toMatchObject([200, { result: { resultType: "complete" } }]);
  expect(await post(list)).toMatchObject([400, code(-32_020)]);
  expect(await post(request("tools/list"), current)).toMatchObject([400, code(-32_602)]);
  const tea = { name: "shop_order", arguments: { customer: "zoë", item: "tea" } };
  const call = request("tools/call", { ...tea, _meta: meta });
  const named = { ...current, "mcp-method": "tools/call", "mcp-name": "shop_order" };
  const earlier = request("tools/call", {
    ...tea,
    _meta: { "io.modelcontextprotocol/protocolVersion": "2025-11-25" },
  });
  for (const [body, headers] of [
    [call, named],
    [call, { ...named, "mcp-param-customer": "ada" }],
    [earlier, named],
    [request("tools/call", tea), { "mcp-name": "shop_shout" }],
    [request("tools/call", { ...tea, arguments: {} }), { "mcp-param-customer": "ada" }],
  ] as const) {
    expect(await post(body, headers)).toMatchObject([400, code(-32_020)]);
  }
  const zoe = { ...named, "mcp-param-customer": "=?base64?em/Dqw==?=" };
  expect(await post(call, zoe)).toMatchObject([
    200,
    { result: { structuredContent: { order: 1 } } },
  ]);
  const batch = [request("ping"), { jsonrpc: "2.0", method: "x" }, { ...request("x"), id: 2 }];
  expect(await post(batch)).toMatchObject([
    200,
    [
      { id: 1, result: {} },
      { id: 2, ...code(-32_601) },
    ],
  ]);
  const unbatched = [200, [code(-32_600), code(-32_600)]];
  expect(await post(batch, { "mcp-protocol-version": "2025-06-18" })).toMatchObject(unbatched);
  expect(await post(Array.from({ length: 101 }, () => request("ping")))).toMatchObject([
    400,
    code(-32_600),
  ]);
  const old = { "mcp-protocol-version": "1900-01-01" };
  expect(await post(request("tools/list"), old)).toMatchObject([400, code(-32_022)]);
  expect(await post(list, { ...current, origin: "https://evil.example" })).toMatchObject([
    403,
    { code: "ORIGIN_NOT_ALLOWED" },
  ]);
  const { status } = await fetch(`http://127.0.0.1:${node.restPort}/mcp`);
  expect(status).toBe(405);
  const a2a = "/a2a/default/shop";
  for (const [method, answer] of Object.entries({
    ListTasks: -32_004,
    GetExtendedAgentCard: -32_004,
    ListTaskPushNotificationConfigs: -32_003,
    Unknown: -32_601,
    "message/send": -32_009,
    GetTask: -32_001,
  })) {
    expect(await post(request(method), {}, a2a)).toMatchObject([200, code(answer)]);
  }
  const empty = request("SendMessage", { message: { messageId: "1", parts: [] } });
  const data = [{ "@type": "type.googleapis.com/google.rpc.ErrorInfo" }];
  for (const [version, number] of Object.entries({ "1.0.2": -32_602, "1.1": -32_009 })) {
    const answer = await post(empty, { "a2a-version": version }, a2a);
    expect(answer).toMatchObject([200, { error: { code: number, data } }]);
  }
});
