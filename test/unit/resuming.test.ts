/** When a subscription gives up: the streams are made by hand, so that interruptions come at exact moments. */
import { Readable } from "node:stream";
import { expect, onTestFinished, test, vi } from "vitest";
import { resuming } from "../../sdk/client-ts/resuming.ts";
import type { Channel, EventStream } from "../../sdk/client-ts/channel.ts";
import type { SubscribeMessagesResponse } from "../../src/gen/caxton/v1/message.ts";

/** A stream that opens and is interrupted without an event. */
function interrupted(): EventStream<SubscribeMessagesResponse> {
  return {
    opened: Promise.resolve(),
    close: () => undefined,
    resumeToken: "position",
    async *[Symbol.asyncIterator]() {
      await new Promise((resolve) => setImmediate(resolve));
      throw new Error("interrupted");
      yield* [];
    },
  };
}

/** The attempts that are counted in four interruptions, if a stream that was open for `timeoutMs` counts as recovered. */
async function attemptsOf(timeoutMs: number): Promise<number[]> {
  const attempts: number[] = [];
  const channel = {
    timeoutMs,
    mayRepeat: (_: unknown, attempt: number) => Promise.resolve(attempts.push(attempt) < 4),
  } as unknown as Channel;
  const events = resuming(channel, interrupted, {});
  await expect(events[Symbol.asyncIterator]().next()).rejects.toThrow("interrupted");
  return attempts;
}

test("an interruption after a long quiet time is a first one", async () => {
  expect(await attemptsOf(0)).toEqual([1, 1, 1, 1]);
});

test("a stream that breaks again and again is given up", async () => {
  expect(await attemptsOf(30_000)).toEqual([1, 2, 3, 4]);
});

test("two loops over one subscription get each event once, also after an interruption", async () => {
  const channel = { timeoutMs: 30_000, mayRepeat: async () => true } as unknown as Channel;
  const subscribe = ({ resumeToken = "" }): EventStream<SubscribeMessagesResponse> => ({
    ...interrupted(),
    ...(resumeToken !== "" && {
      async *[Symbol.asyncIterator]() {
        yield { resumeToken: "only" } as SubscribeMessagesResponse;
      },
    }),
  });
  const events = resuming(channel, subscribe, {});
  const seen = await Promise.all([1, 2].map(() => Readable.from(events).toArray()));
  expect(seen.flat()).toEqual([{ resumeToken: "only" }]);
});

test("all loops fail with the subscription, and the next one continues behind the last event", async () => {
  let mayRepeat = false;
  const channel = { timeoutMs: 30_000, mayRepeat: async () => mayRepeat } as unknown as Channel;
  const subscribe = ({ resumeToken = "" }): EventStream<SubscribeMessagesResponse> => {
    const unread = [{ resumeToken: `${resumeToken}+` } as SubscribeMessagesResponse];
    return {
      ...interrupted(),
      async *[Symbol.asyncIterator]() {
        yield* unread.splice(0);
        if (resumeToken === "") yield* interrupted();
      },
    };
  };
  const events = resuming(channel, subscribe, {});
  const loops = await Promise.allSettled([1, 2].map(() => Readable.from(events).toArray()));
  expect(loops.map(({ status }) => status)).toEqual(["rejected", "rejected"]);
  mayRepeat = true;
  expect(await Readable.from(events).toArray()).toEqual([{ resumeToken: "++" }]);
});

test("time in which a quiet stream was open does not count as interruption", async () => {
  vi.useFakeTimers({ toFake: ["Date"] });
  onTestFinished(() => void vi.useRealTimers());
  const leftMs: number[] = [];
  const channel = {
    timeoutMs: 30_000,
    mayRepeat: (_: unknown, __: number, endMs: number) =>
      Promise.resolve(leftMs.push(endMs - Date.now()) < 3),
  } as unknown as Channel;
  const quiet = (): EventStream<SubscribeMessagesResponse> => {
    setImmediate(() => vi.advanceTimersByTime(20_000));
    return interrupted();
  };
  const events = resuming(channel, quiet, {});
  await expect(events[Symbol.asyncIterator]().next()).rejects.toThrow("interrupted");
  expect(leftMs).toEqual([30_000, 30_000, 30_000]);
});
