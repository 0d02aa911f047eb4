import type { Context } from "caxton";

export interface Said {
  readonly role: "system" | "user" | "assistant";
  readonly content: string;
}

const INSTRUCTIONS: Said = { role: "system", content: "Answer briefly, in plain text." };

/** Yields the answer as the model writes it. The packages `openai` and `ai` work here too. */
export function wordsOf(messages: readonly Said[], ctx: Context): AsyncGenerator<string> {
  return ctx.config("model") === undefined ? standIn(messages, ctx) : fromModel(messages, ctx);
}

async function* fromModel(messages: readonly Said[], ctx: Context): AsyncGenerator<string> {
  const model = ctx.config("model");
  const response = await fetch(`${ctx.config("url")!}/chat/completions`, {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: JSON.stringify({ model, messages: [INSTRUCTIONS, ...messages], stream: true }),
  });
  if (!response.ok) throw new Error(`status ${response.status}: ${await response.text()}`);
  let rest = "";
  for await (const part of response.body!.pipeThrough(new TextDecoderStream())) {
    const lines = (rest + part).split("\n");
    rest = lines.pop()!;
    for (const line of lines.filter((each) => each.startsWith("data: {"))) {
      const chunk = JSON.parse(line.slice("data: ".length)) as Chunk;
      if (chunk.error) throw new Error(chunk.error.message);
      const text = chunk.choices?.[0]?.delta.content;
      if (text) yield text;
    }
  }
}

interface Chunk {
  readonly error?: { readonly message: string };
  readonly choices?: readonly { readonly delta: { readonly content?: string | null } }[];
}

async function* standIn(messages: readonly Said[], ctx: Context): AsyncGenerator<string> {
  const count = messages.filter(({ role }) => role === "user").length;
  const text = `That was your question number ${count}. I only stand in for a model: agent.yaml says how to use a real one. Reload the page or kill the node while I write, and I go on.`;
  for (const word of text.split(/(?<= )/)) {
    yield word;
    await ctx.sleep(80);
  }
}
