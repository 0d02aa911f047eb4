/** Passes on the parts of a reply, for clients that show it while it grows. */
import type { Writable } from "node:stream";
import { hasCode } from "../../base/errors.ts";
import { withTimeout } from "../../base/with-timeout.ts";
import {
  type Message,
  type MessageServiceService,
  type OutgoingMessage,
  SubscribeMessagesRequest,
} from "../../gen/caxton/v1/message.ts";
import type { IncomingCall } from "../request.ts";
import type { GuardedMethods } from "./guard.ts";

/**
 * Time for the reply to a call over MCP or A2A. Most clients leave earlier. Unless their call is cancelled, the node keeps its
 * ask for this time.
 */
export const CALL_TIMEOUT_MS = 3_600_000;
const PART = "part";
/** Time for parts that arrive after their reply. */
const LAST_PARTS_MS = 200;

/**
 * Called with each part that the actor sends before the reply itself. Calls `sent` when the part has left the send buffer.
 * A client that reads too slowly gets no more parts.
 */
export type OnPart = (part: Message, sent: () => void) => void;

export interface PartOptions {
  readonly messages: GuardedMethods<MessageServiceService>;
  readonly call: IncomingCall;
  /** Closes when the client leaves. The ask goes on, but no longer counts against limits.subscriptionsMax. */
  readonly response: Writable;
  /** The ask. Its id is also the id of its conversation. */
  readonly message: Pick<OutgoingMessage, "receiver" | "id">;
  readonly onPart: OnPart;
}

/** Calls `ask` and resolves with its reply. */
export async function askWithParts<T>(
  { messages, call, response, message: { receiver, id }, onPart }: PartOptions,
  ask: () => Promise<T>,
): Promise<T> {
  const passed = Promise.withResolvers<undefined>();
  const revoked = Promise.withResolvers<never>();
  const request = SubscribeMessagesRequest.create({ repliesFrom: receiver, conversationId: id });
  const subscribe = await messages.subscribeMessages(request, call);
  const { leave } = subscribe({
    write: ({ message }, sent) => {
      const isAnswer = message?.inReplyTo === id;
      if (isAnswer && message.performative === PART) {
        onPart(message, sent);
        return;
      }
      sent();
      if (isAnswer) passed.resolve(undefined);
    },
    ended: (error) => {
      passed.resolve(undefined);
      // The token of a login may expire during a long call. That ends the parts, but the reply still comes.
      const isTokenGone = hasCode(error, "UNAUTHENTICATED") && call.caller.kind === "token";
      if (isTokenGone || hasCode(error, "PERMISSION_DENIED")) revoked.reject(error);
    },
  });
  response.once("close", () => leave?.());
  try {
    const reply = await Promise.race([ask(), revoked.promise]);
    await withTimeout(LAST_PARTS_MS, passed.promise);
    return reply;
  } finally {
    leave?.();
  }
}
