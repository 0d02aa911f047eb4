/** A counter, a chat and a streamed chat, for any platform with `fetch`. The body of a request names the program. */
import { createOpenAICompatible } from "@ai-sdk/openai-compatible";
import { generateText, type ModelMessage, streamText } from "ai";

export interface Memory {
  count: number;
  messages: ModelMessage[];
}

const model = createOpenAICompatible({ name: "m", baseURL: "http://model.invalid/v1" })("m");

/** Calls `changed` after each change of the memory. */
export async function respond(
  request: Request,
  memory: Memory,
  changed?: () => void,
): Promise<Response> {
  const program = await request.text();
  if (program === "counter") {
    memory.count++;
    changed?.();
    return new Response(String(memory.count));
  }
  const { messages } = memory;
  const remember = (role: "user" | "assistant", content: string): void => {
    messages.push({ role, content });
    changed?.();
  };
  remember("user", "What should I pack?");
  const onFinish = ({ text }: { text: string }): void => remember("assistant", text);
  if (program === "stream") return streamText({ model, messages, onFinish }).toTextStreamResponse();
  const answer = await generateText({ model, messages });
  onFinish(answer);
  return new Response(answer.text);
}
