import type { Message } from "caxton";
import OpenAI from "openai";

const CITY = { type: "object", properties: { city: { type: "string" } } };
const weather = ({ city }: { city: string }): string => `rain in ${city}`;

let client: OpenAI | undefined;
/** Number of right answers that this actor has got. It is the reply to every message. */
let count = 0;

/** The content is the model's URL. The model first calls the tool and then answers, so a message makes two streamed calls. */
export async function onMessage(message: Message): Promise<string> {
  client ??= new OpenAI({ baseURL: `${message.text}/v1`, apiKey: "none" });
  const runner = client.chat.completions.runTools({
    model: "m",
    stream: true,
    messages: [{ role: "user", content: "How is the weather in Oslo?" }],
    tools: [
      {
        type: "function",
        function: { name: "weather", parameters: CITY, parse: JSON.parse, function: weather },
      },
    ],
  });
  if ((await runner.finalContent()) === "There is rain in Oslo.") count++;
  return String(count);
}
