/** States of a stream that real servers pass through too quickly for a test. cluster.test.ts has the others. */
import { expect, onTestFinished, test, vi } from "vitest";
import type { JetStreamApi } from "../../../../src/storage/jetstream/client/jetstream-api.ts";
import { incompleteCopies } from "../../../../src/storage/jetstream/incomplete-copies.ts";

interface Read {
  readonly lag: number;
  readonly last: number;
  readonly desired?: readonly string[];
}

/** Server a leads, b is current, and c lags. Reads fail after the given ones, and each takes 50 ms. */
function named(...reads: Read[]): Promise<string[]> {
  vi.useFakeTimers({ toFake: ["performance"] });
  onTestFinished(() => void vi.useRealTimers());
  const streamInfo = async () => {
    vi.advanceTimersByTime(50);
    const { lag, last, desired } = reads.shift()!;
    const replicas = [
      { name: "b", peer: "B", active: 1, current: true },
      { name: "c", peer: "C", active: 1, current: lag === 0, lag },
    ];
    return {
      config: { name: "log", num_replicas: desired?.length ?? 3 },
      state: { last_seq: last },
      cluster: { leader: "a", replicas, desired: { replicas: desired?.map((name) => ({ name })) } },
    };
  };
  return incompleteCopies({ streamInfo } as unknown as JetStreamApi, ["log"]);
}

test.each([
  [[1, 3, 2], []],
  [[1, 1, 1], []],
  [[1, 1, 2, 2], ["c"]],
  [[2, 0], []],
  [[1, 2, 3, 4], ["c"]],
])("a replica of a busy stream with the lags %j is named: %j", async (lags, names) => {
  expect(await named(...lags.map((lag, last) => ({ lag, last })))).toEqual(names);
});

test("names a replica that keeps its lag in an idle stream", async () => {
  expect(await named({ lag: 1, last: 1 }, { lag: 1, last: 1 })).toEqual(["c"]);
});

test("names a server that has not joined a stream yet", async () => {
  expect(await named({ lag: 0, last: 1, desired: ["a", "b", "c", "d"] })).toEqual(["d"]);
});
