import { pino } from "pino";
import { expect, test } from "vitest";
import { checkLogEnd } from "../../../../src/actors/log/lost-log-ends.ts";
import type { LogEnd } from "../../../../src/actors/partition/state/outbox.ts";
import { PartitionContended } from "../../../../src/actors/log/restart-recovery.ts";

const LAST_FRAME = 7;

/** Two partitions; 3 sends to 5. */
function pair(acknowledgedN: number, newestN: number, n: number): LogEnd[] {
  return [
    { partition: 3, cursors: [], sent: [{ destination: 5, acknowledgedN, newestN }] },
    { partition: 5, cursors: n === 0 ? [] : [[3, n]], sent: [] },
  ];
}

function check(
  own: LogEnd,
  others: LogEnd[],
  { frameNo = 0, isLossAccepted = false, last = LAST_FRAME } = {},
) {
  return checkLogEnd(
    { ...own, lastFrameNo: LAST_FRAME },
    { others, frameNo, isLossAccepted },
    {
      storage: { log: { lastSequence: async () => last } },
      clock: { wallMs: () => 2000, monotonicMs: () => 0 },
      log: pino({ enabled: false }),
    },
  );
}

const corrupt = (text: string) => ({
  code: "STORAGE_CORRUPT",
  message: expect.stringContaining(text),
});

test.each([
  [0, 0, 0],
  [0, 4, 0],
  [2, 4, 2],
  [2, 4, 4],
])("accepts both logs if %i of %i messages are acknowledged and %i taken", async (...numbers) => {
  const ends = pair(...numbers);
  for (const own of ends) expect(await check(own, ends, { frameNo: LAST_FRAME })).toBeUndefined();
});

test("refuses a log that lacks a message which another partition has taken", async () => {
  const ends = pair(2, 3, 4);
  await expect(check(ends[0]!, ends)).rejects.toMatchObject(corrupt("5 has taken its message 4"));
  expect(await check(ends[1]!, ends)).toBeUndefined();
});

test("refuses a log that lacks a message which it had acknowledged", async () => {
  const ends = pair(2, 4, 1);
  await expect(check(ends[1]!, ends)).rejects.toMatchObject(corrupt("had taken message 2"));
  expect(await check(ends[0]!, ends)).toBeUndefined();
});

test("refuses a log that ends before a frame which was reported as durable", async () => {
  const checked = check(pair(0, 0, 0)[0]!, [], { frameNo: LAST_FRAME + 1 });
  await expect(checked).rejects.toMatchObject(corrupt("frame 8 was durable"));
});

test("recovers again if another node has written to the log meanwhile", async () => {
  const ends = pair(2, 3, 4);
  await expect(check(ends[0]!, ends, { last: 8 })).rejects.toBeInstanceOf(PartitionContended);
});

test("skips the lost numbers if the operator has accepted the loss", async () => {
  const [sender, receiver] = [pair(2, 3, 4), pair(2, 4, 1)];
  const accepted = { isLossAccepted: true };
  expect(await check(sender[0]!, sender, accepted)).toMatchObject({ sent: [[5, 4]], received: [] });
  expect(await check(receiver[1]!, receiver, accepted)).toMatchObject({
    sent: [],
    received: [[3, 2]],
  });
});

test.each([
  [[2, 4, 3], [3]],
  [[2, 4, 4], []],
  [[2, 4, 1], []],
] as const)(
  "keeps unfinished contents only if their stubs can follow: %j",
  async (numbers, intact) => {
    const ends = pair(...(numbers as [number, number, number]));
    expect(await check(ends[1]!, ends, { isLossAccepted: true })).toMatchObject({ intact });
  },
);
