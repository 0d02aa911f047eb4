/** Asks a language model, and sends its words to the user as they arrive. */
import { isInterrupted } from "caxton";
import type { Exchange } from "./exchanges.ts";

export interface Call {
  readonly id: string;
  readonly function: { readonly name: string; readonly arguments: string };
}

export interface Said {
  readonly role: "system" | "user" | "assistant" | "tool";
  readonly content: string | null;
  readonly tool_calls?: readonly Call[];
  readonly tool_call_id?: string;
}

/** An event of the model's stream. A call of a tool arrives in pieces. */
interface Chunk {
  readonly error?: { readonly message: string };
  readonly choices?: readonly { readonly delta: Delta }[];
}

interface Delta {
  readonly content?: string | null;
  readonly tool_calls?: readonly {
    readonly index: number;
    readonly id?: string;
    readonly function: Partial<Call["function"]>;
  }[];
}

const ATTEMPTS_MAX = 3;

export async function askModel(
  messages: readonly Said[],
  tools: readonly object[],
  exchange: Exchange,
): Promise<Said> {
  for (let attempt = 1; ; attempt++) {
    try {
      return await answerTo(messages, tools, exchange);
    } catch (error) {
      // The node or the model has stopped in the middle of the answer, so the model has to begin again.
      if (!isInterrupted(error) || attempt === ATTEMPTS_MAX) throw error;
      exchange.restart();
    }
  }
}

async function answerTo(
  messages: readonly Said[],
  tools: readonly object[],
  exchange: Exchange,
): Promise<Said> {
  const { ctx } = exchange;
  const response = await fetch(`${ctx.config("url")!}/chat/completions`, {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: JSON.stringify({ model: ctx.config("model"), messages, tools, stream: true }),
  });
  if (!response.ok) {
    throw new Error(`the model answers ${response.status}: ${await response.text()}`);
  }
  let content = "";
  const calls: Call[] = [];
  for await (const { error, choices = [] } of chunksOf(response)) {
    if (error !== undefined) throw new Error(`the model has failed: ${error.message}`);
    const { content: words, tool_calls: pieces = [] } = choices[0]?.delta ?? {};
    if (typeof words === "string" && words !== "") {
      content += words;
      exchange.say(words);
    }
    for (const { index, id, function: called } of pieces) {
      const { id: known = "", function: before = { name: "", arguments: "" } } = calls[index] ?? {};
      const name = before.name + (called.name ?? "");
      const given = before.arguments + (called.arguments ?? "");
      calls[index] = { id: id ?? known, function: { name, arguments: given } };
    }
  }
  const tool_calls = calls.map((call) => ({ type: "function", ...call }));
  return { role: "assistant", content, ...(calls.length > 0 && { tool_calls }) };
}

/** Reads server-sent events. Each has a line with JSON. */
async function* chunksOf(response: Response): AsyncGenerator<Chunk> {
  let rest = "";
  for await (const part of response.body!.pipeThrough(new TextDecoderStream())) {
    const lines = (rest + part).split("\n");
    rest = lines.pop()!;
    for (const line of lines) {
      if (line.startsWith("data: {")) yield JSON.parse(line.slice("data: ".length)) as Chunk;
    }
  }
}
