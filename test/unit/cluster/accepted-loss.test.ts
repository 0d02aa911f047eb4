import { expect, test } from "vitest";
import { Takeovers } from "../../../src/cluster/takeovers.ts";
import { LOSS_ACCEPTED_RECORD } from "../../../src/storage/index.ts";
import { recordsInMemory } from "../../support/records-in-memory.ts";

const records = recordsInMemory();

/** Returns a node that knows of owners for these partitions. */
function nodeWith(open: number[]): Takeovers {
  const scheduler = { after: () => () => undefined };
  const clock = { monotonicMs: () => 0 };
  const newestFrame = (partition: number) => (open.includes(partition) ? 1 : undefined);
  const parts = {
    members: { newestFrame, alive: () => [] },
    partitions: { logEnds: () => Promise.resolve([]) },
    placement: { version: 1 },
  };
  return new Takeovers({ storage: { records }, scheduler, clock } as never, parts as never);
}

test("a damaged partition does not extend an accepted loss for the others", async () => {
  const accepted = async () => {
    const all = [0, 1, 2].map((partition) => nodeWith([]).evidence(partition));
    return (await Promise.all(all)).map(({ isLossAccepted }) => isLossAccepted);
  };
  await records.put(LOSS_ACCEPTED_RECORD, Buffer.from("caxton cluster recover"), null);
  expect(await accepted()).toEqual([true, true, true]);
  await nodeWith([0]).endAcceptedLoss(3);
  await nodeWith([2]).endAcceptedLoss(3);
  expect(await accepted()).toEqual([false, true, false]);
  await nodeWith([1]).endAcceptedLoss(3);
  expect(await records.get(LOSS_ACCEPTED_RECORD)).toBeUndefined();
});
