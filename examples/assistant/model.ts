/**
 * Stands in for a language model when there is none: a server that speaks the protocol of OpenAI and follows fixed rules.
 * It searches for the words of a question and returns what it finds.
 */
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { json } from "node:stream/consumers";
import { setTimeout } from "node:timers/promises";

interface Said {
  readonly role: string;
  readonly content: string | null;
}

type Say = (words: string) => void;

/**
 * Starts the server. Resolves with its base URL. `before` is called with each conversation. It may begin the answer with
 * words of its own, and delay the rest. `wordMs` is the time for each word.
 */
export async function startModel(
  before: (said: readonly Said[], say: Say) => Promise<void> = () => Promise.resolve(),
  wordMs = 0,
): Promise<string> {
  const server = createServer((request, response) => {
    void json(request).then(async (body) => {
      const { messages } = body as { messages: readonly Said[] };
      response.setHeader("content-type", "text/event-stream");
      const send = (delta: object): void => {
        const chunk = { object: "chat.completion.chunk", choices: [{ index: 0, delta }] };
        response.write(`data: ${JSON.stringify(chunk)}\n\n`);
      };
      await before(messages, (content) => send({ content }));
      const answer = answerTo(messages.at(-1)!);
      if (typeof answer !== "string") send(answer);
      else {
        for (const content of answer.split(/(?<= )/)) {
          send({ content });
          if (wordMs > 0) await setTimeout(wordMs);
        }
      }
      response.end("data: [DONE]\n\n");
    });
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  server.unref();
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}/v1`;
}

function answerTo({ role, content }: Said): object | string {
  const text = content ?? "";
  if (role === "tool") return inOwnWords(text);
  const wantsTicket = /\bticket\b/i.test(text);
  const call = wantsTicket
    ? {
        name: "open_ticket",
        arguments: JSON.stringify({ title: text.replace(/^.*ticket:? */i, "") }),
      }
    : { name: "search", arguments: JSON.stringify({ words: text }) };
  const calls = [{ index: 0, id: "call-1", type: "function", function: call }];
  return { role: "assistant", content: null, tool_calls: calls };
}

function inOwnWords(found: string): string {
  const [best = ""] = found.split("\n\n---\n\n");
  const [, page, text] = /^(\S+\.md)\n([^]*)$/.exec(best) ?? [];
  if (page !== undefined) return `${page} says:\n\n${text!}`;
  return found === "" ? "I found nothing about that." : found;
}
