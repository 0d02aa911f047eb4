/** Answers as the samples of the AI SDK do. The body of a request is the model's URL. */
import { createOpenAICompatible } from "@ai-sdk/openai-compatible";
import { streamText } from "ai";

export default {
  async fetch(request: Request): Promise<Response> {
    const model = createOpenAICompatible({ name: "m", baseURL: await request.text() })("m");
    return streamText({ model, prompt: "Say a word." }).toUIMessageStreamResponse();
  },
};
