/** The spans of an agent's HTTP calls and tasks, as a collector gets them. */
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { afterAll, beforeAll, expect, test } from "vitest";
import { TaskRejection } from "../../sdk/client-ts/index.ts";
import { newTraceId } from "../../src/base/tracing/trace.ts";
import { startCollector } from "../support/collector.ts";
import { aborted, TaskAgent } from "../support/task-agent.ts";
import { until } from "../support/until.ts";
import { KitNode } from "./kit-node.ts";

const CALLER = `
export async function onMessage(message) {
  const { url, body, answer } = message.json();
  const init = { method: body ? "POST" : "GET", body, headers: { "x-answer": encodeURIComponent(answer) } };
  return fetch(url, init).then((response) => response.text(), ({ code }) => code);
}`;

/** Answers with the status and the parts that the request names. */
const service = createServer((request, response) => {
  const [status, ...parts] = decodeURIComponent(request.headers["x-answer"] as string).split("|");
  request.resume().on("end", () => {
    response.writeHead(Number(status), { "content-type": "text/event-stream" });
    for (const part of parts) response.write(`data: ${part}\n\n`);
    response.end();
  });
});
const collector = await startCollector();
const node = new KitNode(["tracing.sampleRatio=0", `tracing.endpoint=${collector.endpoint}`]);
const agent = new TaskAgent(node, "typescript");
let port: number;

beforeAll(async () => {
  await Promise.all([node.start(), once(service.listen(0, "127.0.0.1"), "listening")]);
  ({ port } = service.address() as AddressInfo);
  await node.deploy("caller", CALLER, {
    reentrant: true,
    egress: [{ host: `http://127.0.0.1:${port}` }],
  });
  await agent.deploy();
});

afterAll(async () => {
  await node.stop();
  await collector.stop();
  service.close();
});

/** Asks in a new trace. Resolves with its spans of the kind CLIENT, when there are `count`. */
async function traced(receiver: string, content: object, count = 1) {
  const traceId = newTraceId();
  await fetch(`${node.origin}/api/v1/messages:ask`, {
    method: "POST",
    headers: {
      "content-type": "application/json",
      traceparent: `00-${traceId}-${"1".repeat(16)}-01`,
    },
    body: JSON.stringify({ receiver, content: JSON.stringify(content) }),
  });
  const all = () => collector.spans.filter((span) => span.traceId === traceId);
  const calls = () => all().filter(({ kind }) => kind === 3);
  await until(() => calls().length >= count);
  const turns = all().filter(({ name }) => name === "caxton.turn");
  for (const call of calls()) {
    expect(turns.map(({ spanId }) => spanId)).toContain(call.parentSpanId);
    expect(Object.values(call.attributes).join() + call.name + call.error!).not.toContain(
      "PRIVATE",
    );
  }
  return calls();
}

async function spanOf(path: string, body: object | undefined, answer: string) {
  const url = new URL(`${path}?key=PRIVATE`, `http://127.0.0.1:${port}`);
  return (await traced("default/caller/a", { url, body: JSON.stringify(body), answer }))[0]!;
}

test.concurrent.for([
  ["/PRIVATE", undefined, "200", "GET", undefined],
  ["/PRIVATE", undefined, "404", "GET", "404"],
  ["/v1/messages", { to: { model: "PRIVATE" } }, '200|{"input_tokens":1}', "POST", undefined],
  ["/v1/responses", { model: "PRIVATE words" }, "200", "POST", undefined],
] as const)("a call to %s with %j, answered with %s", async ([path, body, answer, name, error]) => {
  const span = await spanOf(path, body, answer);
  expect(span).toMatchObject({ name, error });
  expect(span.attributes).toEqual({
    "caxton.actor": "default/caller/a",
    "caxton.attempts": 1n,
    "http.request.method": name,
    "http.response.status_code": BigInt(answer.slice(0, 3)),
    "server.address": "127.0.0.1",
    "server.port": BigInt(port),
    "error.type": error,
  });
});

test.concurrent("a call that no rule allows has a span with the error's code", async () => {
  const [span] = await traced("default/caller/a", { url: "http://127.0.0.1:1/PRIVATE" });
  expect(span).toMatchObject({ name: "GET", error: "EGRESS_DENIED" });
});

/** The model comes last, after texts and members that look like it. */
const request = {
  messages: [{ content: 'PRIVATE } "model": "PRIVATE" \\', input: { model: "PRIVATE" } }],
  system: "model",
  model: "m-1",
};

test.concurrent.for([
  [
    "/v1/chat/completions",
    "chat",
    "openai",
    '{"usage":{"prompt_tokens":7,"cache_read_input_tokens":5,"completion_tokens":3,"total_tokens":10}}',
  ],
  ["/v1/responses", "chat", "openai", '{"usage":{"input_tokens":7,"output_tokens":3}}'],
  [
    "/v1/messages",
    "chat",
    "anthropic",
    '{"input_tokens":2,"cache_read_input_tokens":5,"output_tokens":1}|"PRIVATE"|{"output_tokens":3}',
  ],
  [
    "/v1beta/models/m-1:streamGenerateContent",
    "generate_content",
    "gcp.gemini",
    '{"promptTokenCount":7,"candidatesTokenCount":1,"thoughtsTokenCount":2}',
  ],
] as const)("a model call to %s", async ([path, operation, provider, answer]) => {
  expect(await spanOf(path, request, `200|${answer}`)).toMatchObject({
    name: `${operation} m-1`,
    attributes: {
      "gen_ai.operation.name": operation,
      "gen_ai.provider.name": provider,
      "gen_ai.request.model": "m-1",
      "gen_ai.usage.input_tokens": 7n,
      "gen_ai.usage.output_tokens": 3n,
    },
  });
});

test("each attempt at a task has a span, which is the parent that its program gets", async () => {
  const { attempts } = agent.serve("traced", (task) => {
    if (task.attempt === 1) throw new Error("PRIVATE");
    return task.attempt === 2 ? aborted(task) : "done";
  });
  const order = { queue: "traced", retryDelayMs: 0, attemptTimeoutMs: 2000 };
  const spans = await traced(agent.address("traced"), order, 3);
  expect(spans).toMatchObject(
    ["failed", "timeout", undefined].map((error, i) => ({
      name: "caxton.task",
      error,
      attributes: { "caxton.queue": "default/traced", "caxton.task.attempt": BigInt(i + 1) },
    })),
  );
  const parents = spans.map(({ traceId, spanId }) => `00-${traceId}-${spanId}-01`);
  expect(attempts.map(({ traceparent }) => traceparent)).toEqual(parents);
  expect(new Set(parents).size).toBe(3);
});

test("a task that is rejected or ended by its agent has one span", async () => {
  agent.serve("ended", (task) => {
    if (task.text === "reject") throw new TaskRejection("PRIVATE");
    task.progress("begun");
    return aborted(task);
  });
  const order = {
    queue: "ended",
    inputs: ["reject", "abort"],
    watches: true,
    abortsAtProgress: true,
  };
  const spans = await traced(agent.address("ended"), order, 2);
  expect(spans.map(({ error }) => error!).sort()).toEqual(["cancelled", "rejected"]);
});
