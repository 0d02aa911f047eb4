import { createOpenAICompatible } from "@ai-sdk/openai-compatible";
import { generateText, type ModelMessage } from "ai";
import type { Message } from "caxton";

const model = createOpenAICompatible({ name: "m", baseURL: "http://model.invalid/v1" })("m");

export async function chat(messages: ModelMessage[], text: string) {
  messages.push({ role: "user", content: text });
  const answer = await generateText({ model, messages });
  messages.push({ role: "assistant", content: answer.text });
  return answer.text;
}

const history: ModelMessage[] = [];
export const onMessage = (message: Message) => chat(history, message.text);
