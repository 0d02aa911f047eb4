/** A model with the streaming protocol of OpenAI, which hands out words when the test says so. */
import { EventEmitter, on } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { json } from "node:stream/consumers";

export interface ModelCall {
  readonly messages: readonly { readonly role: string; readonly content: unknown }[];
  readonly authorization: string | undefined;
  /** Resolves when the connection is closed, by either side. */
  readonly closed: Promise<unknown>;
  say(words: string): void;
  end(): void;
  /** Breaks the connection in the middle of the answer. */
  breakOff(): void;
}

export interface PacedModel {
  readonly origin: string;
  /** Resolves with the oldest call that the test has not taken yet. */
  next(): Promise<ModelCall>;
  close(): void;
}

export async function startPacedModel(): Promise<PacedModel> {
  const events = new EventEmitter();
  const calls = on(events, "call");
  const server = createServer((request, response) => {
    const send = (choice: object): void => {
      response.write(
        `data: ${JSON.stringify({ id: "1", choices: [{ index: 0, ...choice }] })}\n\n`,
      );
    };
    void json(request).then((body) => {
      response.writeHead(200, { "content-type": "text/event-stream" }).flushHeaders();
      events.emit("call", {
        messages: (body as ModelCall).messages,
        authorization: request.headers.authorization,
        closed: new Promise((resolve) => response.once("close", resolve)),
        say: (content) => send({ delta: { content } }),
        breakOff: () => void response.destroy(),
        end() {
          send({ delta: {}, finish_reason: "stop" });
          response.end("data: [DONE]\n\n");
        },
      } satisfies ModelCall);
    });
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  return {
    origin: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    next: async () => ((await calls.next()).value as [ModelCall])[0],
    close: () => server.close().closeAllConnections(),
  };
}
