/** Headers, heartbeat and event format of all responses with server-sent events. */
import type { ServerResponse } from "node:http";

const HEARTBEAT_MS = 15_000;
/** Time for the client to read the last events before the connection is closed. */
export const LAST_READ_MS = 5000;

/** Headers that keep caches and proxies from holding a response back. */
export const STREAM_HEADERS = { "cache-control": "no-store", "x-accel-buffering": "no" };

export const EVENT_HEADERS = {
  "content-type": "text/event-stream; charset=utf-8",
  ...STREAM_HEADERS,
};

export function jsonEvent(name: "message" | "error" | "cancelled", data: unknown): string {
  return `event: ${name}\ndata: ${JSON.stringify(data)}\n\n`;
}

/** Calls `beat` regularly until the response ends. `beat` should write a comment, because proxies close idle connections. */
export function startHeartbeat(response: ServerResponse, beat: () => void): void {
  const timer = setInterval(() => {
    if (response.writableEnded || response.destroyed) clearInterval(timer);
    else beat();
  }, HEARTBEAT_MS).unref();
  response.once("close", () => clearInterval(timer));
}
