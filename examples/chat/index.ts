import { type Context, isInterrupted } from "caxton";
import { type Said, wordsOf } from "./model.ts";
import page from "./page.html";

const MESSAGES_MAX = 40;
const QUESTION_LENGTH_MAX = 4000;
const ATTEMPTS_MAX = 3;

// Each chat is an actor with its own variables. They survive crashes, and new versions of this file.
let messages: Said[] = [];
/** Id of the response that is being written. */
let answering: string | undefined;

export default {
  async fetch(request: Request, ctx: Context): Promise<Response> {
    const path = new URL(request.url).pathname.replace(/^\/chats\/[^/]+/, "");
    switch (`${request.method} ${path}`) {
      case "GET /":
        return new Response(page, { headers: { "content-type": "text/html; charset=utf-8" } });
      case "GET /messages":
        return Response.json({ messages, isAnswering: answering !== undefined });
      case "POST /messages":
        return answer(await request.text(), ctx);
      case "GET /answer":
        return answering ? ctx.resume(answering) : new Response(null, { status: 204 });
      default:
        return new Response("There is nothing here.", { status: 404 });
    }
  },
};

/** Responds with server-sent events. The answer is finished and kept even if the browser leaves. */
function answer(question: string, ctx: Context): Response {
  if (question.trim() === "" || question.length > QUESTION_LENGTH_MAX) {
    return new Response(`Write 1 to ${QUESTION_LENGTH_MAX} characters.`, { status: 400 });
  }
  if (answering) return new Response("Wait for the last answer.", { status: 409 });
  messages = [...messages.slice(-MESSAGES_MAX), { role: "user", content: question }];
  answering = ctx.streamId;
  const body = new ReadableStream<Uint8Array>({
    async start(stream) {
      const send = (event: object): void =>
        stream.enqueue(new TextEncoder().encode(`data: ${JSON.stringify(event)}\n\n`));
      try {
        const content = await generate(send, ctx);
        if (content !== "") messages.push({ role: "assistant", content });
      } catch (error) {
        ctx.log.error(error);
        send({ error: "The model has failed. 'caxton agent logs' says why." });
      } finally {
        answering = undefined;
        // A cancellation has closed the stream already.
        if (!ctx.signal.aborted) stream.close();
      }
    },
  });
  return new Response(body, { headers: { "content-type": "text/event-stream" } });
}

async function generate(send: (event: object) => void, ctx: Context): Promise<string> {
  for (let attempt = 1; ; attempt++) {
    let content = "";
    try {
      for await (const text of wordsOf(messages, ctx)) {
        content += text;
        send({ text });
      }
      return content;
    } catch (error) {
      // The user has pressed Stop, and the node has closed the connection to the model. The words so far are the answer.
      if (ctx.signal.aborted) return content;
      // A crash has cut the connection to the model, which can only begin again.
      if (!isInterrupted(error) || attempt === ATTEMPTS_MAX) throw error;
      send({ restart: true });
    }
  }
}
