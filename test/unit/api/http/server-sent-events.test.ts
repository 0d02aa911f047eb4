import { EventEmitter } from "node:events";
import type { ServerResponse } from "node:http";
import { expect, onTestFinished, test, vi } from "vitest";
import { startHeartbeat } from "../../../../src/api/http/server-sent-events.ts";

test.for<[string, (response: ServerResponse) => unknown]>([
  ["ended", (response) => Object.assign(response, { writableEnded: true })],
  ["destroyed", (response) => Object.assign(response, { destroyed: true })],
  ["closed", (response) => response.emit("close")],
])("stops the heartbeat of a response that is %s", ([, end]) => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const response = new EventEmitter() as ServerResponse;
  let beats = 0;
  startHeartbeat(response, () => beats++);
  vi.advanceTimersByTime(30_000);
  end(response);
  vi.advanceTimersByTime(30_000);
  expect([beats, vi.getTimerCount()]).toEqual([2, 0]);
});
