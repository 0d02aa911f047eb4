/**
 * Asks an actor. A browser has six connections for all tabs, so only the newest ask keeps any open. The others repeat their
 * request, which the node answers without handling the message again.
 */
import type {
  AskResponse,
  Message,
  SubscribeMessagesResponse,
} from "../../src/gen/caxton/v1/message.ts";
import { call, stream } from "./client.ts";
import { asApiError, BASE } from "./http.ts";
import type { Json } from "./json.ts";
import { OFTEN_MS } from "./load.ts";

const ASK_MS = 300_000;
const REPEAT_MS = 200;

interface Question {
  readonly id: string;
  readonly receiver: string;
}

export interface Listener {
  readonly part: (message: Json<Message>) => void;
  /** Called if later parts will be missed. */
  readonly replaced: () => void;
}

export async function ask(
  body: Question,
  listener: Listener,
  signal: AbortSignal,
): Promise<Json<Message>> {
  const endMs = performance.now() + ASK_MS;
  const asks = new BroadcastChannel(`caxton asks ${BASE.pathname}`);
  const newest = new AbortController();
  asks.addEventListener("message", () => newest.abort());
  asks.postMessage(null);
  const held = AbortSignal.any([signal, newest.signal]);
  try {
    await followParts(body, listener, held);
    return await reply(body, ASK_MS, held);
  } catch (error) {
    if (signal.aborted || !held.aborted) throw error;
  } finally {
    asks.close();
    newest.abort();
  }
  listener.replaced();
  for (;;) {
    try {
      return await reply(body, REPEAT_MS, signal);
    } catch (error) {
      if (asApiError(error).code !== "ASK_TIMEOUT" || performance.now() > endMs) throw error;
    }
    await new Promise((resolve) => setTimeout(resolve, OFTEN_MS));
  }
}

async function reply(body: Question, timeoutMs: number, signal: AbortSignal) {
  return (await call<AskResponse>("messages:ask", { body, query: { timeoutMs }, signal })).reply!;
}

/** Resolves when the stream is open, or has failed. The reply comes without it too. */
async function followParts(
  { id, receiver }: Question,
  { part }: Listener,
  signal: AbortSignal,
): Promise<void> {
  const query = { repliesFrom: receiver };
  const opening = stream<SubscribeMessagesResponse>("messages:stream", { query, signal });
  const follow = async (): Promise<void> => {
    for await (const { message } of await opening) {
      if (!signal.aborted && message?.inReplyTo === id && message.performative === "part")
        part(message);
    }
  };
  void follow().catch(() => undefined);
  await opening.catch(() => undefined);
}
