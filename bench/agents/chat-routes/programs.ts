/** A counter, a chat and a streamed chat. The last segment of a request's path chooses one of them. */
import { createOpenAICompatible } from "@ai-sdk/openai-compatible";
import { generateText, type ModelMessage, streamText } from "ai";

/** The durable data of one actor or object. */
export interface Store {
  /** Adds one to the count, and returns it. */
  increment(): number;
  /** Adds a message, and returns the whole conversation. */
  append(message: ModelMessage): ModelMessage[];
}

type Program = (store: Store, question: string) => Response | Promise<Response>;

const model = createOpenAICompatible({ name: "m", baseURL: "http://model.invalid/v1" })("m");

const PROGRAMS: Readonly<Record<string, Program>> = {
  counter: (store) => new Response(String(store.increment())),

  async chat(store, question) {
    const messages = store.append({ role: "user", content: question });
    const { text } = await generateText({ model, messages });
    store.append({ role: "assistant", content: text });
    return new Response(text);
  },

  stream: (store, question) =>
    streamText({
      model,
      messages: store.append({ role: "user", content: question }),
      onFinish: ({ text }) => void store.append({ role: "assistant", content: text }),
    }).toTextStreamResponse(),
};

export async function respond(request: Request, store: Store): Promise<Response> {
  const name = request.url.slice(request.url.lastIndexOf("/") + 1);
  return PROGRAMS[name]!(store, await request.text());
}
