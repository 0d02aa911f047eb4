import { expect, test } from "vitest";
import {
  MessageFeed,
  type PartitionFrames,
} from "../../../../src/actors/pool/calls/message-feed.ts";

test("a new watcher learns the frames of only those partitions that the node still has", () => {
  const owned = new Set([0, 1]);
  const feed = new MessageFeed(
    () => undefined,
    (partition) => owned.has(partition),
  );
  const watch = (): PartitionFrames => {
    let frames: PartitionFrames = [];
    feed.watch({ began: (missed) => (frames = missed), published: () => undefined });
    return frames;
  };
  const publish = (partition: number, frame: number): void => {
    const bytes = new Uint8Array();
    feed.publish({ kind: "messages", observation: 1, partition, frame, messages: [], bytes });
  };
  watch();
  publish(0, 5);
  publish(1, 7);
  owned.delete(0);
  feed.forget([0]);
  publish(0, 6);
  expect(watch()).toEqual([[1, 7]]);
  owned.add(0);
  publish(0, 20);
  expect(watch()).toEqual([
    [1, 7],
    [0, 20],
  ]);
});
