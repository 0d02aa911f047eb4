/**
 * Learns that a client of MCP has cancelled a call. Since version 2026-07-28, the client closes the connection. Earlier clients send a
 * notification with the id of their request, which is unique only in their session.
 *
 * Owns the calls of earlier clients that are in flight on this node, and the notifications that have come before their calls.
 */
import { LruCache } from "../../base/collections/lru-cache.ts";
import { CaxtonError, ensureError } from "../../base/errors.ts";
import type { RpcExchange } from "../json-rpc/json-rpc.ts";

export const SESSION_HEADER = "mcp-session-id";
/** Enough for about 20,000 keys. */
const AHEAD_LENGTH_MAX = 1_000_000;
const KEY_LENGTH_MAX = 1000;
/** Time after a notification within which the request that it has overtaken must begin. A client that reconnects may use its session's ids again later. */
const AHEAD_MS_MAX = 2000;
const CANCELLED_AHEAD = "The call was cancelled before it began.";

/** Calls `cancel` if the client cancels, until the returned function is called. Throws MESSAGE_CANCELLED if it has already. */
export type WatchCancellation = (cancel: () => Promise<unknown>) => () => void;

const calls = new Map<string, () => void>();
/** Arrival times of notifications that match no call. A notification can overtake a large request. */
const ahead = new LruCache<string, number>(AHEAD_LENGTH_MAX);

/** The key includes the caller's name, so that a session's id is of no use to another caller. */
function keyOf({ call, request }: RpcExchange, requestId: unknown): string | undefined {
  const session = request.headers[SESSION_HEADER];
  return session === undefined ? undefined : JSON.stringify([call.caller.name, session, requestId]);
}

function loggingFailure({ api }: RpcExchange, cancel: () => Promise<unknown>): () => void {
  return () => {
    cancel().catch((error: unknown) => {
      api.log.warn({ reason: ensureError(error).message }, "failed to cancel a tool call");
    });
  };
}

export function byDisconnect(exchange: RpcExchange): WatchCancellation {
  return (cancel) => {
    const { response } = exchange;
    if (response.closed) throw new CaxtonError("MESSAGE_CANCELLED", CANCELLED_AHEAD);
    const listener = loggingFailure(exchange, cancel);
    response.once("close", listener);
    return () => response.off("close", listener);
  };
}

export function byNotification(exchange: RpcExchange, requestId: unknown): WatchCancellation {
  return (cancel) => {
    const key = keyOf(exchange, requestId);
    if (key === undefined) return () => undefined;
    const notifiedMs = ahead.get(key) ?? -Infinity;
    ahead.delete(key);
    if (exchange.beganMs < notifiedMs + AHEAD_MS_MAX)
      throw new CaxtonError("MESSAGE_CANCELLED", CANCELLED_AHEAD);
    calls.set(key, loggingFailure(exchange, cancel));
    return () => calls.delete(key);
  };
}

/** Handles `notifications/cancelled`. The protocol has no answer for a call that is unknown or has ended. */
export function notifyCancelled(exchange: RpcExchange, requestId: unknown): void {
  const key = keyOf(exchange, requestId);
  if (key === undefined) return;
  const listener = calls.get(key);
  if (listener !== undefined) listener();
  else if (key.length <= KEY_LENGTH_MAX) ahead.set(key, performance.now(), key.length);
}
