/** A server on loopback with the APIs of OpenAI and Anthropic, and some paths for plain HTTP clients. */
import { once } from "node:events";
import { createServer, type IncomingHttpHeaders, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { buffer } from "node:stream/consumers";
import { gzipSync } from "node:zlib";

export interface Seen {
  readonly path: string;
  readonly headers: IncomingHttpHeaders;
  /** The last message to a model, or the query of a plain request. */
  readonly prompt: string;
  readonly response: ServerResponse;
}

interface Question {
  readonly messages: readonly { role: string; content: string | { content?: string }[] }[];
  readonly stream?: boolean;
  readonly tools?: readonly unknown[];
  readonly response_format?: unknown;
}

/** An answer as a whole and as events. */
interface Answer {
  readonly whole: unknown;
  readonly events: readonly Record<string, unknown>[];
}

/**
 * The model repeats the last message, or calls the tool `price` with it. The first answer to a prompt that begins with
 * "hold" never ends: a stream stops after its first word. The first two requests with the prompt "cut" lose their connections.
 */
export async function startModelApi(): Promise<{ url: string; seen: Seen[]; close(): void }> {
  const seen: Seen[] = [];
  const server = createServer((request, response) => {
    void buffer(request).then((body) => {
      const { pathname: path, search } = new URL(request.url!, "http://api");
      const { headers, method } = request;
      if (!path.includes("/v1/")) {
        seen.push({ path, headers, prompt: search.slice(1), response });
        answerPlainly(path, { method, headers, bytes: body.length }, response);
        return;
      }
      const question = JSON.parse(body.toString()) as Question;
      const { content, role } = question.messages.at(-1)!;
      const prompt = typeof content === "string" ? content : content[0]!.content!;
      const isHeld = prompt.startsWith("hold") && !seen.some((one) => one.prompt === prompt);
      seen.push({ path, headers, prompt, response });
      const callsTool = question.tools !== undefined && role === "user" && prompt === content;
      const text = question.response_format ? `{"item": "${prompt}"}` : `You said: ${prompt}`;
      const answer = (path.endsWith("/messages") ? anthropic : openai)(text, callsTool && prompt);
      if (prompt === "unknown") json(response, { error: { message: "no such model" } }, 404);
      else if (prompt === "cut" && seen.filter((one) => one.prompt === prompt).length <= 2)
        response.destroy();
      else if (question.stream) stream(response, answer, isHeld);
      else if (!isHeld) json(response, answer.whole);
    });
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  return { url, seen, close: () => server.close().closeAllConnections() };
}

function answerPlainly(path: string, echo: unknown, response: ServerResponse): void {
  if (path === "/echo") json(response, echo);
  if (path === "/gzip") response.setHeader("content-encoding", "gzip").end(gzipSync("tea"));
  if (path === "/long") response.end("x".repeat(1_500_000));
  if (path === "/endless") response.write("first\n");
  if (path === "/broken") response.write("first\n", () => response.destroy());
  if (path === "/login") {
    const cookies = ["a=1; Expires=Fri, 01 Jan 2100 00:00:00 GMT", "b=2"];
    response.writeHead(302, { location: "/echo", "set-cookie": cookies }).end();
  }
}

function json(response: ServerResponse, value: unknown, status = 200): void {
  response.writeHead(status, { "content-type": "application/json" }).end(JSON.stringify(value));
}

function stream(response: ServerResponse, { events }: Answer, isHeld: boolean): void {
  const texts = events.map((event) => {
    const name = typeof event["type"] === "string" ? `event: ${event["type"]}\n` : "";
    return `${name}data: ${JSON.stringify(event)}\n\n`;
  });
  response.writeHead(200, { "content-type": "text/event-stream" });
  const end = isHeld ? texts.findIndex((text) => text.includes('"You ')) + 1 : undefined;
  for (const text of texts.slice(0, end)) response.write(text);
  if (!isHeld) response.end("type" in events[0]! ? "" : "data: [DONE]\n\n");
}

const wordsOf = (text: string): string[] => text.split(/(?<= )/);

function openai(text: string, item: string | false): Answer {
  const head = { id: "c", created: 1, model: "m" };
  const called = { name: "price", arguments: JSON.stringify({ item }) };
  const calls = { tool_calls: [{ index: 0, id: "t", type: "function", function: called }] };
  const message = {
    role: "assistant",
    ...(item ? { content: null, ...calls } : { content: text }),
  };
  const end = { index: 0, finish_reason: item ? "tool_calls" : "stop" };
  const deltas = item ? [calls] : wordsOf(text).map((content) => ({ content }));
  const choices = [{ role: "assistant" }, ...deltas].map((delta) => ({ index: 0, delta }));
  return {
    whole: { ...head, object: "chat.completion", choices: [{ ...end, message }] },
    events: [...choices, { ...end, delta: {} }].map((choice) => ({
      ...{ ...head, object: "chat.completion.chunk", choices: [choice] },
    })),
  };
}

function anthropic(text: string, item: string | false): Answer {
  const usage = { input_tokens: 1, output_tokens: 1 };
  const head = { id: "m", type: "message", role: "assistant", model: "m", usage };
  const call = { type: "tool_use", id: "t", name: "price" };
  const end = { stop_reason: item ? "tool_use" : "end_turn" };
  const deltas = item
    ? [{ type: "input_json_delta", partial_json: JSON.stringify({ item }) }]
    : wordsOf(text).map((word) => ({ type: "text_delta", text: word }));
  const start = item ? { ...call, input: {} } : { type: "text", text: "" };
  return {
    whole: { ...head, ...end, content: [item ? { ...call, input: { item } } : { ...start, text }] },
    events: [
      { type: "message_start", message: { ...head, content: [] } },
      { type: "content_block_start", index: 0, content_block: start },
      ...deltas.map((delta) => ({ type: "content_block_delta", index: 0, delta })),
      { type: "content_block_stop", index: 0 },
      { type: "message_delta", delta: end, usage },
      { type: "message_stop" },
    ],
  };
}
