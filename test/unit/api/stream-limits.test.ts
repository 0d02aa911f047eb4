/** An operator may remove the limits of a stream. NATS then reports `max_age` 0 and `max_bytes` -1. */
import type { JetStreamManager, JsMsg } from "@nats-io/jetstream";
import { expect, test } from "vitest";
import { sendStreamOf } from "../../../src/api/nats/send-stream.ts";
import { TopicOverflow } from "../../../src/api/nats/topic-overflow.ts";
import type { Logger } from "../../../src/base/log/log.ts";
import type { GatewaySubjects } from "../../../src/base/nats/subjects.ts";

const HOUR_NS = 3600e9;

/** Has a stream that grows by a message of 100 bytes with each request. */
function growing(config: { max_age: number; max_bytes: number }): JetStreamManager {
  let n = 0;
  const state = () => ({ first_seq: 1, last_seq: ++n, messages: n, bytes: 100 * n });
  const info = async () => ({ created: "", config, state: state() });
  return { streams: { info } } as unknown as JetStreamManager;
}

test.each([
  [{ max_age: 0, max_bytes: 1e6 }, true],
  [{ max_age: 2 * HOUR_NS, max_bytes: -1 }, true],
  [{ max_age: HOUR_NS, max_bytes: -1 }, false],
  [{ max_age: 0, max_bytes: 300 }, false],
])("only a limit that is set ends the wait of a topic message: %j", async (config, mayWait) => {
  const log = { warn: () => undefined } as unknown as Logger;
  const overflow = new TopicOverflow({ jsm: growing(config), log }, "topics");
  const message = { seq: 1, time: new Date(Date.now() - HOUR_NS / 1e6) } as JsMsg;
  overflow.mayWait(message, "default/a");
  await overflow.check(1, true);
  await overflow.check(1, true);
  expect(overflow.mayWait(message, "default/a")).toBe(mayWait);
});

test.each([
  [-1, false],
  [150, true],
])("a send stream is half full only if it has a limit: %i", async (max_bytes, isHalfFull) => {
  const stream = sendStreamOf(growing({ max_age: 0, max_bytes }), {} as GatewaySubjects);
  expect(await stream.state()).toMatchObject({ isHalfFull });
});
