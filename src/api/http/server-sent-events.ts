/** Settings of all responses with server-sent events. */

/** Time between two comments that keep proxies from closing a silent connection. */
export const HEARTBEAT_MS = 15_000;

/** Headers that keep caches and proxies from holding a response back. */
export const STREAM_HEADERS = { "cache-control": "no-store", "x-accel-buffering": "no" };

export const EVENT_HEADERS = {
  "content-type": "text/event-stream; charset=utf-8",
  ...STREAM_HEADERS,
};
