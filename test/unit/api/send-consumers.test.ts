import { expect, test } from "vitest";
import { SendConsumers, type SendConsumersPorts } from "../../../src/api/nats/send-consumers.ts";

/** Trims a stream whose messages 1 to 5 are for partition 1, which is on another node. */
async function trimmedUpTo(position: { incarnation: number; floor: number }): Promise<number> {
  let trim!: () => Promise<void>;
  let trimmed = 0;
  const messages = {
    openIngress: () => ({ knownPosition: async () => ({ ...position, upToS: 1 }) }),
    watchPartitions: () => () => undefined,
  };
  const tasks = { every: (_name: string, _ms: number, run: typeof trim) => (trim = run) };
  const stream = {
    state: async () => ({ incarnation: 7, earlier: [], first: 1, last: 5, isHalfFull: false }),
    hasAfter: async (partition: number, n: number) => partition === 1 && n < 5,
    trim: async (upTo: number) => void (trimmed = upTo),
  };
  const ports = { api: { kernel: { messages, tasks } }, stream, partitions: 2 };
  Object.assign(new SendConsumers(ports as unknown as SendConsumersPorts), { open: new Set([0]) });
  await trim();
  return trimmed;
}

test("keeps the messages of a partition whose position is one in another stream", async () => {
  expect(await trimmedUpTo({ incarnation: 7, floor: 3 })).toBe(3);
  expect(await trimmedUpTo({ incarnation: 6, floor: 900 })).toBe(0);
});
