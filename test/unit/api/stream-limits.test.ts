/** An operator may remove the limit of a stream. NATS then reports `max_bytes` -1. */
import type { JetStreamManager, JsMsg } from "@nats-io/jetstream";
import { expect, onTestFinished, test, vi } from "vitest";
import { sendStreamOf } from "../../../src/api/nats/send-stream.ts";
import { TopicOverflow, type TopicOverflowPorts } from "../../../src/api/nats/topic-overflow.ts";
import { CaxtonError, decodeError, encodeError } from "../../../src/base/errors.ts";
import type { Logger } from "../../../src/base/log/log.ts";
import type { GatewaySubjects } from "../../../src/base/nats/subjects.ts";

const HOUR_MS = 3_600_000;

/** Has a stream that grows by a message of 100 bytes with each request. */
function growing(config: { max_bytes: number }): JetStreamManager {
  let n = 0;
  const state = () => ({ first_seq: 1, last_seq: ++n, messages: n, bytes: 100 * n });
  const info = async () => ({ created: "", config, state: state() });
  return { streams: { info } } as unknown as JetStreamManager;
}

test.each([
  [1e6, 2 * HOUR_MS, true],
  [-1, 2 * HOUR_MS, true],
  [-1, HOUR_MS, false],
  [110, 2 * HOUR_MS, false],
])(
  "only a limit that is reached ends the wait of a topic message: %i bytes, %i ms",
  async (max_bytes, ageMs, mayWait) => {
    const log = { warn: () => undefined } as unknown as Logger;
    const jsm = growing({ max_bytes });
    const actors = { stall: async () => "stopped" as const };
    const stall = { stoppedMs: 0, hungMs: 0 };
    const overflow = new TopicOverflow({ jsm, log, ageMs, stall, actors }, "topics");
    const message = { seq: 1, time: new Date(Date.now() - HOUR_MS) } as JsMsg;
    const refuse = () =>
      overflow.mayWait(message, "default/a/default", new CaxtonError("MAILBOX_FULL"));
    refuse();
    overflow.checkSpace(await jsm.streams.info("topics"), 1);
    await overflow.checkSubscribers();
    expect(refuse()).toBe(mayWait);
  },
);

test("a subscriber that accepts messages between the refusals of a quota is not stuck", () => {
  const now = vi.spyOn(performance, "now");
  onTestFinished(() => now.mockRestore());
  const ports = { ageMs: 0, stall: { stoppedMs: 30_000, hungMs: 600_000 } } as TopicOverflowPorts;
  const overflow = new TopicOverflow(ports, "topics");
  const refuseAt = (ms: number) => {
    now.mockReturnValue(ms);
    return overflow.mayWait(
      { seq: 1, time: new Date(0) } as JsMsg,
      "a/b/default",
      new CaxtonError("STORAGE_QUOTA_EXCEEDED"),
    );
  };
  expect([refuseAt(0), refuseAt(599_000)]).toEqual([true, true]);
  overflow.accepted("a/b/default");
  expect([refuseAt(1_198_000), refuseAt(1_199_000)]).toEqual([true, false]);
});

test("a refusal of growth, also by another node, does not count as time with a full log", () => {
  using now = vi.spyOn(performance, "now");
  const ports = { ageMs: 0, stall: { stoppedMs: 30_000, hungMs: 600_000 } } as TopicOverflowPorts;
  const overflow = new TopicOverflow(ports, "topics");
  const refuseAt = (ms: number, isGrowthRefusal: boolean) => {
    now.mockReturnValue(ms);
    const error = decodeError(
      encodeError(new CaxtonError("STORAGE_FULL", "", { isGrowthRefusal })),
    );
    return overflow.mayWait({ seq: 1, time: new Date(0) } as JsMsg, "a/b/default", error);
  };
  expect([0, HOUR_MS].map((ms) => refuseAt(ms, true))).toEqual([true, true]);
  expect([1, 30_001].map((ms) => refuseAt(HOUR_MS + ms, false))).toEqual([true, false]);
});

test.each([
  [-1, false],
  [150, true],
])("a send stream is half full only if it has a limit: %i", async (max_bytes, isHalfFull) => {
  const stream = sendStreamOf(growing({ max_bytes }), {} as GatewaySubjects);
  expect(await stream.state()).toMatchObject({ isHalfFull });
});
