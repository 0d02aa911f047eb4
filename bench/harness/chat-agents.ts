/** The chats of `real-agents` and `peer-workerd`, and the model that they call. */
import { mkdirSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { createServer, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { json } from "node:stream/consumers";
import { setTimeout as wait } from "node:timers/promises";
import { installedPackages } from "../../test/python/installed-packages.ts";

export const CHATS = ["openai", "ai", "agents", "python"] as const;
export type Chat = (typeof CHATS)[number];

/** The model's address in the agents' files. */
const MODEL_URL = "http://model.invalid";
const PYTHON_PACKAGES =
  `annotated-types==0.8.0 anyio==4.16.0 h11==0.16.0 httpcore2==2.18.2 httpx2==2.18.2 idna==3.22 jiter==0.21.0
  openai==3.76.1 pydantic==2.14.4 pydantic_core==2.50.5 sniffio==1.3.1 truststore==0.10.5 typing-inspection==0.4.5
  typing_extensions==4.16.0`.split(/\s+/);

/** Time between the words of a streamed answer. */
const WORD_MS = 15;

export const QUESTION = "What should I pack for a week in Oslo in November?";

/** Returns the model's answer to a conversation with this many questions. A lost history changes the answer. */
export function answerTo(questions: number, sentences = 8): string {
  return `Answer ${questions}.${" Take a warm coat, boots and an umbrella.".repeat(sentences)}`;
}

interface ChatMessage {
  readonly role: string;
  readonly content: string;
}

/** For each streamed answer, by its question: the time at which each word was sent, and the length of the text with it. */
export type SentWords = Map<string, { readonly atMs: number; readonly length: number }[]>;

/** Runs a stand-in for OpenAI's chat completions for the duration of `work`. It answers at once, or word by word if it is asked to stream. */
export async function withModel<T>(
  work: (url: string, sentWords: SentWords) => Promise<T>,
  sentences?: number,
): Promise<T> {
  const sentWords: SentWords = new Map();
  const server = createServer((request, response) => {
    void json(request).then((body) => {
      const { messages, stream } = body as { messages: ChatMessage[]; stream?: boolean };
      const content = answerTo(messages.filter(({ role }) => role === "user").length, sentences);
      if (stream === true) {
        const words = sentWords.getOrInsert(messages.at(-1)!.content, []);
        return streamWords(response, content, (length) =>
          words.push({ atMs: performance.now(), length }),
        );
      }
      response.setHeader("content-type", "application/json");
      return void response.end(completionOf(content));
    });
  });
  // A connection that the model closes while an agent reuses it would fail that call.
  server.keepAliveTimeout = 0;
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  try {
    return await work(`http://127.0.0.1:${(server.address() as AddressInfo).port}`, sentWords);
  } finally {
    server.closeAllConnections();
    server.close();
  }
}

export function completionOf(content: string): string {
  return JSON.stringify({
    id: "c",
    object: "chat.completion",
    created: 1,
    model: "m",
    choices: [{ index: 0, finish_reason: "stop", message: { role: "assistant", content } }],
    usage: { prompt_tokens: 1, completion_tokens: 1, total_tokens: 2 },
  });
}

export const wordsOf = (text: string): string[] => text.split(/(?= )/);

/** Returns an event of a streamed completion. */
export function chunkOf(choice: object): string {
  return `data: ${JSON.stringify({ id: "1", choices: [{ index: 0, ...choice }] })}\n\n`;
}

export const STREAM_END = `${chunkOf({ delta: {}, finish_reason: "stop" })}data: [DONE]\n\n`;

async function streamWords(
  response: ServerResponse,
  text: string,
  sent: (length: number) => void,
): Promise<void> {
  response.setHeader("content-type", "text/event-stream");
  let length = 0;
  for (const content of wordsOf(text)) {
    response.write(chunkOf({ delta: { content } }));
    sent((length += content.length));
    await wait(WORD_MS);
  }
  response.end(STREAM_END);
}

/** Writes a chat into a new folder, with its packages and the model's real address. */
export function writeChat(chat: Chat | "routes", folder: string, modelUrl: string): void {
  const source = join(import.meta.dirname, `../agents/chat-${chat}`);
  mkdirSync(folder, { recursive: true });
  for (const file of readdirSync(source)) {
    const text = readFileSync(join(source, file), "utf8");
    writeFileSync(join(folder, file), text.replace(MODEL_URL, modelUrl));
  }
  if (chat === "python") {
    const library = join(folder, ".venv/lib/python3");
    mkdirSync(library, { recursive: true });
    symlinkSync(installedPackages(PYTHON_PACKAGES), join(library, "site-packages"));
  } else {
    symlinkSync(join(import.meta.dirname, "../../node_modules"), join(folder, "node_modules"));
  }
}
