import {
  Agent,
  type AgentInputItem,
  OpenAIChatCompletionsModel,
  run,
  setTracingDisabled,
  user,
} from "@openai/agents";
import type { Message } from "caxton";
import OpenAI from "openai";

setTracingDisabled(true);
const client = new OpenAI({ baseURL: "http://model.invalid/v1", apiKey: "none" });
const model = new OpenAIChatCompletionsModel(client, "m");
const assistant = new Agent({ name: "assistant", instructions: "Answer briefly.", model });

export async function chat(items: AgentInputItem[], text: string) {
  items.push(user(text));
  const result = await run(assistant, items);
  items.push(...result.output);
  return result.finalOutput;
}

const history: AgentInputItem[] = [];
export const onMessage = (message: Message) => chat(history, message.text);
