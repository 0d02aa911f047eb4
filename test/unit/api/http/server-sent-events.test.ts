import { IncomingMessage, ServerResponse } from "node:http";
import { Socket } from "node:net";
import { expect, onTestFinished, test, vi } from "vitest";
import { startHeartbeat } from "../../../../src/api/http/server-sent-events.ts";

test.for<[string, (response: ServerResponse) => unknown]>([
  ["ended", (response) => response.end()],
  ["destroyed", (response) => response.destroy()],
  ["closed", (response) => response.emit("close")],
])("stops the heartbeat of a response that is %s", ([, end]) => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const response = new ServerResponse(new IncomingMessage(new Socket()));
  let beats = 0;
  startHeartbeat(response, () => beats++);
  vi.advanceTimersByTime(30_000);
  end(response);
  vi.advanceTimersByTime(30_000);
  expect([beats, vi.getTimerCount()]).toEqual([2, 0]);
});
