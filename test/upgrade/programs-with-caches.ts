/** Programs whose packages keep state. An edit replaces "first" by "second". */

/** Answers like the APIs of OpenAI and Anthropic: with a call of the tool `find`, and after its result with a text. */
const MODEL = `
const answer = async (url, { body }) => {
  const { messages, tools } = JSON.parse(body);
  const isCall = tools !== undefined && !/"tool"|tool_result/.test(JSON.stringify(messages.at(-1)));
  const [id, name, input] = ["c" + messages.length, "find", { q: "tea" }];
  const calls = [{ id, type: "function", function: { name, arguments: JSON.stringify(input) } }];
  const message = { role: "assistant", content: isCall ? null : "done", ...(isCall && { tool_calls: calls }) };
  const usage = { prompt_tokens: 1, completion_tokens: 1, total_tokens: 2, input_tokens: 1, output_tokens: 1 };
  const content = [isCall ? { type: "tool_use", id, name, input } : { type: "text", text: "done" }];
  const anthropic = { type: "message", role: "assistant", content, stop_reason: isCall ? "tool_use" : "end_turn" };
  const openai = { created: 1, choices: [{ index: 0, message, finish_reason: isCall ? "tool_calls" : "stop" }] };
  return Response.json({ id, model: "m", usage, ...(String(url).endsWith("/messages") ? anthropic : openai) });
};
const options = { apiKey: "none", baseURL: "http://127.0.0.1/v1", fetch: answer };`;

const program = (top: string, body: string): string => `${MODEL}\n${top}
let count = 0;
export async function onMessage({ text }) { ${body}; return String(++count); }`;

const zod = (from: string): string =>
  program(
    `import { z } from "${from}";
    const Order = z.object({ first: z.string().min(1).optional(), n: z.number().int().default(1), kind: z.enum(["a", "b"]).optional(),
      mail: z.string().email().optional(), pay: z.discriminatedUnion("by", [z.object({ by: z.literal("card") })]).optional() }).describe("first");
    let Late;`,
    `Order.parse({ mail: "a@b.cd", kind: "a", pay: { by: "card" } }); Order.safeParse({ n: "x" }).error.issues; Order.shape; z.toJSONSchema?.(Order);
    (Late ??= Order.extend({ more: z.string().optional() })).parse({})`,
  );

const GRAPH = `import { createReactAgent } from "@langchain/langgraph/prebuilt";
  import { MemorySaver, MessagesAnnotation, StateGraph } from "@langchain/langgraph/web";
  import { ChatOpenAI } from "@langchain/openai";
  import { tool } from "@langchain/core/tools";
  import { ChatPromptTemplate } from "@langchain/core/prompts";
  import { z } from "zod";
  const tools = [tool(async ({ q }) => q, { name: "find", description: "first", schema: z.object({ q: z.string(), first: z.string().optional() }) })];
  const model = () => new ChatOpenAI({ model: "m", apiKey: "none", configuration: options });
  const thread = { configurable: { thread_id: "t" } };`;

const AGENTS = `import { Agent, MemorySession, OpenAIChatCompletionsModel, run, setTracingDisabled, tool } from "@openai/agents";
  import OpenAI from "openai";
  import { z } from "zod";
  setTracingDisabled(true);
  const find = tool({ name: "find", description: "first", parameters: z.object({ q: z.string().describe("first") }), execute: async ({ q }) => q });
  const agent = new Agent({ name: "a", instructions: "first", tools: [find], model: new OpenAIChatCompletionsModel(new OpenAI(options), "m") });`;

/** An edit of these keeps all data. */
export const WITH_CACHES: Readonly<Record<string, string>> = {
  zod: zod("zod"),
  "zod 3": zod("zod/v3"),
  openai: program(
    `import OpenAI from "openai"; const client = new OpenAI(options), history = [{ role: "system", content: "first" }]; let late;
    function connect() { if (late) return; late = new OpenAI({ ...options, project: "first" }); }`,
    `connect(); if (late.project !== "first") return late.project;
    for (const one of [client, late])
      history.push((await one.chat.completions.create({ model: "m", messages: history })).choices[0].message)`,
  ),
  "@anthropic-ai/sdk": program(
    `import Anthropic from "@anthropic-ai/sdk"; const client = new Anthropic(options), history = []; let late;`,
    `if (!late) late = new Anthropic(options);
    for (const one of [client, late])
      history.push(await one.messages.create({ model: "m", max_tokens: 9, system: "first", messages: [{ role: "user", content: text }] }))`,
  ),
  ai: program(
    `import { generateText, stepCountIs, tool, ToolLoopAgent } from "ai";
    import { createAnthropic } from "@ai-sdk/anthropic";
    import { createOpenAI } from "@ai-sdk/openai";
    import { createOpenAICompatible } from "@ai-sdk/openai-compatible";
    import { z } from "zod";
    const models = [createOpenAI(options).chat("m"), createAnthropic(options)("m"), createOpenAICompatible({ name: "a", ...options })("m")];
    const tools = { find: tool({ description: "first", inputSchema: z.object({ q: z.string().describe("first") }), execute: async ({ q }) => q }) };
    const agent = new ToolLoopAgent({ model: models[0], tools, instructions: "first" }), history = [];`,
    `for (const model of models)
      history.push(...(await generateText({ model, tools, system: "first", prompt: text, stopWhen: stepCountIs(3) })).response.messages);
    await agent.generate({ prompt: text })`,
  ),
  "small libraries": program(
    `import _ from "lodash"; import { DateTime } from "luxon"; import Mustache from "mustache"; import { nanoid } from "nanoid";
    import { v4, v7 } from "uuid"; import { createActor, createMachine } from "xstate";
    const door = createActor(createMachine({ initial: "a", states: { a: { on: { go: "b" } }, b: { on: { go: "c" } }, c: {} } })).start();`,
    `_.get({ a: { b: 1 } }, "a.b"); DateTime.now().plus({ days: 1 }).toISO(); Mustache.render("first {{a}}", { a: [v4(), v7(), nanoid()] });
    door.send({ type: "go" })`,
  ),
  hono: program(
    `import { Hono } from "hono"; import { cors } from "hono/cors";
    const app = new Hono().use(cors()).get("/a/:id", (c) => c.text(c.req.param("id"))).get("/first", (c) => c.json({})).get("/b/*", (c) => c.text(""));`,
    `for (const path of ["/a/1", "/b/c"]) await app.request(path)`,
  ),
  "packages that have only noted their work": program(
    `import Fuse from "fuse.js"; import Handlebars from "handlebars"; import i18next from "i18next"; import PQueue from "p-queue";
    const fuse = new Fuse([{ q: "first" }], { keys: ["q"] }), queue = new PQueue({ concurrency: "first".length });
    const render = Handlebars.compile("first{{#each all}}{{this}}{{/each}}");
    i18next.init({ lng: "en", initAsync: false, resources: { en: { translation: { hi: "first" } } } });`,
    `const all = [fuse.search("first")[0].item.q, await queue.add(() => render({ all: [""] })), i18next.t("hi", { count: 1 })];
    if (all.some((one) => one !== "first") || queue.concurrency !== "first".length) return all.join()`,
  ),
};

/** Like `WITH_CACHES`, but slow to build, so only the nightly run uses them. */
export const LARGE_WITH_CACHES: Readonly<Record<string, string>> = {
  "@openai/agents": program(
    `${AGENTS} const session = new MemorySession(); let history = [], current = agent;`,
    `await run(agent, text, { session }); ({ history, lastAgent: current } = await run(current, [...history, { role: "user", content: text }]));
    globalThis.chosen = [agent]`,
  ),
  LangGraph: program(
    `${GRAPH}
    const agent = createReactAgent({ llm: model(), tools, prompt: "first", checkpointer: new MemorySaver() });
    const chain = ChatPromptTemplate.fromMessages([["system", "first"], ["user", "{text}"]]).pipe(model()), history = [];
    const step = async () => ({ messages: [await chain.invoke({ text: "first" })] });
    const graph = new StateGraph(MessagesAnnotation).addNode("step", step).addEdge("__start__", "step").compile();`,
    `await agent.invoke({ messages: [["user", text]] }, thread); history.push(...(await graph.invoke({ messages: [["user", text]] })).messages)`,
  ),
  "@langchain/anthropic": program(
    `import { ChatAnthropic } from "@langchain/anthropic";
    const model = new ChatAnthropic({ model: "m", apiKey: "none", clientOptions: options }), history = [];`,
    `history.push(await model.invoke([["system", "first"], ["user", text]]))`,
  ),
};

/** For each: the top level, what a handler does with `text`, and an expression that shows the data. */
export const WITH_DATA: Readonly<
  Record<string, readonly [top: string, write: string, read: string]>
> = {
  "a client with the key of a user": [
    `${MODEL} import OpenAI from "openai"; let client;`,
    "client = new OpenAI({ ...options, apiKey: text })",
    "client.apiKey",
  ],
  "clients that the first message has given their keys": [
    `${MODEL} import OpenAI from "openai"; let a, b, c; function connect(apiKey) { if (b) return; b = new OpenAI({ ...options, apiKey }); }`,
    `let apiKey; apiKey = text.trim(); a ??= new OpenAI({ ...options, apiKey }); connect(text);
    c ??= new OpenAI(options); if (text === "a") c.apiKey = text`,
    "[a.apiKey, b.apiKey, c.apiKey]",
  ],
  "a client that a user has replaced": [
    `${MODEL} import OpenAI from "openai"; let client; const use = (apiKey) => (client = new OpenAI({ ...options, apiKey }));`,
    `client ??= new OpenAI(options); if (text === "a") use(text)`,
    "client.apiKey",
  ],
  "the partials of handlebars": [
    `import Handlebars from "handlebars"; const render = Handlebars.compile("{{> compiled}}");`,
    `if (text === "a") Handlebars.registerPartial("compiled", "{{n}}" + text)`,
    "render({ n: 1 })",
  ],
  "@openai/agents with sessions that handlers have made": [
    `${MODEL} ${AGENTS} const sessions = new Map(); let session;`,
    `for (const one of [(session ??= new MemorySession()), sessions.set(text, new MemorySession()).get(text)]) await run(agent, text, { session: one })`,
    "[await session.getItems(), await sessions.get('a').getItems()]",
  ],
  "LangGraph with a graph that a handler has made": [
    `${MODEL} ${GRAPH} let agent;`,
    `await (agent ??= createReactAgent({ llm: model(), tools, checkpointer: new MemorySaver() })).invoke({ messages: [["user", text]] }, thread)`,
    "(await agent.getState(thread)).values.messages.map((one) => one.content)",
  ],
  zod: [
    `import { z } from "zod"; const forms = [];`,
    `forms.push(z.object({ [text]: z.string().describe(text) })); forms[0].safeParse({})`,
    "forms.map((one) => [z.toJSONSchema(one), one.safeParse({ a: '' }).success])",
  ],
};
