import { expect, test } from "vitest";
import type { OpenFrame } from "../../../../src/actors/partition/frames/open-frame.ts";
import { OutboxCatchUp } from "../../../../src/actors/partition/outbox-catch-up.ts";
import type { PartitionProcessor } from "../../../../src/actors/partition/processor.ts";
import { Outbox } from "../../../../src/actors/partition/state/outbox.ts";
import { logPosition } from "../../../../src/actors/partition/state/turn-index.ts";
import type { HostedPartition } from "../../../../src/actors/worker/hosted-partition.ts";
import { Relays } from "../../../../src/actors/worker/relays.ts";
import type { ShardOutput } from "../../../../src/actors/worker/shard-output.ts";

const MIB = 1024 * 1024;

/** Starts the catch-up of partition 1, which has missed messages. Each message has its own frame, and contains its number. */
function catchingUp(missed: number) {
  const outbox = new Outbox();
  const frames = { committedFrameNo: 0 };
  const processor = {
    id: 0,
    frames,
    state: { outbox: () => outbox },
  } as unknown as PartitionProcessor;
  const log = new Map<number, Buffer>();
  const reads: (() => void)[] = [];
  const sent: number[] = [];
  const relay = (_source: number, _destination: number, n: number, bytes: Buffer) => {
    expect(bytes.readUInt32LE()).toBe(n);
    sent.push(n);
  };
  const catchUp = new OutboxCatchUp(processor, {
    read: (_, ranges, done) =>
      void reads.push(() => done(ranges.map(({ sequence }) => log.get(sequence)!))),
    relay,
  });
  const relays = new Relays(new Map(), { relay } as unknown as ShardOutput);
  const commit = (count: number, length = 4) => {
    for (let i = 0; i < count; i++) {
      const n = outbox.add(logPosition(++frames.committedFrameNo, 0), length);
      const bytes = Buffer.alloc(length);
      bytes.writeUInt32LE(n);
      log.set(n, Buffer.from(bytes));
      const frame = { outbound: [{ destination: 1, n, offset: 0, length }], accepted: new Map() };
      relays.committed(
        { processor, catchUp } as HostedPartition,
        frame as unknown as OpenFrame,
        bytes,
      );
      // The memory of a frame is reused.
      bytes.fill(0);
    }
  };
  commit(missed);
  sent.length = 0;
  catchUp.resendFrom(1, 1);
  return { catchUp, sent, commit, finishRead: () => reads.shift()!() };
}

test.each([1, 1500])("ends a catch-up although %i messages commit during each read", (count) => {
  const { catchUp, sent, commit, finishRead } = catchingUp(2000);
  for (let i = 0; i < 2; i++) {
    commit(count);
    finishRead();
  }
  expect(catchUp.isLive(1)).toBe(true);
  expect(sent).toEqual(Array.from({ length: 2000 + 2 * count }, (_, i) => i + 1));
});

test("reads messages from the log that did not fit into memory during a catch-up", () => {
  const { catchUp, sent, commit, finishRead } = catchingUp(1);
  commit(2, 3 * MIB);
  commit(1);
  finishRead();
  expect(sent).toEqual([1, 2]);
  commit(1, 3 * MIB);
  finishRead();
  expect(sent).toEqual([1, 2, 3, 4, 5]);
  expect(catchUp.isLive(1)).toBe(true);
});

test("sends messages that are requested again before buffered ones", () => {
  const { catchUp, sent, commit, finishRead } = catchingUp(2);
  commit(1);
  catchUp.resendFrom(1, 1);
  finishRead();
  finishRead();
  expect(sent).toEqual([1, 2, 1, 2, 3]);
});
