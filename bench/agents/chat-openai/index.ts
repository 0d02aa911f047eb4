import type { Message } from "caxton";
import OpenAI from "openai";

const client = new OpenAI({ baseURL: "http://model.invalid/v1", apiKey: "none" });

export async function chat(messages: OpenAI.ChatCompletionMessageParam[], text: string) {
  messages.push({ role: "user", content: text });
  const { choices } = await client.chat.completions.create({ model: "m", messages });
  const { content } = choices[0]!.message;
  messages.push({ role: "assistant", content });
  return content;
}

const history: OpenAI.ChatCompletionMessageParam[] = [];
export const onMessage = (message: Message) => chat(history, message.text);
