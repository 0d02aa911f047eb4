/** Settings of all responses with server-sent events. */

/** Time between two comments that keep proxies from closing a silent connection. */
export const HEARTBEAT_MS = 15_000;

export const EVENT_HEADERS = {
  "content-type": "text/event-stream; charset=utf-8",
  "cache-control": "no-store",
  "x-accel-buffering": "no",
};
