import { expect, test } from "vitest";
import {
  StreamsWatch,
  type StreamsWatchPorts,
} from "../../../../src/backup/archive/upload/streams-watch.ts";

test("advances the observation of the last copy while no copy succeeds, until the streams change", async () => {
  let lastSequences = "a";
  const ranges = () => Promise.reject(new Error("copying fails"));
  const watch = new StreamsWatch({
    storage: { records: { list: async () => [] } },
    waiting: { end: async () => ({ lastSequences, ranges }) },
    nowMs: () => 0,
  } as unknown as StreamsWatchPorts);
  const poll = () => expect(watch.poll()).rejects.toThrow("copying fails");
  await poll();
  expect(watch.observation).toBeUndefined();
  watch.inherit({ begunMs: 1, lastSequences: "a" });
  const inherited = watch.observation;
  expect(inherited?.begunMs).toBeGreaterThan(1);
  await poll();
  const last = watch.observation;
  expect(last).not.toBe(inherited);
  lastSequences = "b";
  await poll();
  expect(watch.observation).toBe(last);
});
