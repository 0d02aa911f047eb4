import { expect, test } from "vitest";
import { MessageFeed } from "../../../src/actors/pool/calls/message-feed.ts";
import type { CommittedMessages } from "../../../src/actors/worker/from-worker.ts";
import { systemClock } from "../../../src/base/clock.ts";
import { MessageWatch, type MessageWatchPorts } from "../../../src/cluster/message-watch.ts";

test("a repeated request to watch is answered with the frames that were posted", () => {
  const observations: number[] = [];
  const feed = new MessageFeed(
    (observation) => observations.push(observation),
    () => true,
  );
  const posted: unknown[] = [];
  const watch = new MessageWatch({
    host: { watchMessages: feed.watch.bind(feed) },
    clock: systemClock,
    post: (_to: string, message: unknown) => posted.push(message),
  } as unknown as MessageWatchPorts);
  const request = () => watch.received("other", { kind: "watch", request: 1 });
  const publish = (partition: number, number: number) => {
    const frame = { observation: 1, partition, frame: number } as CommittedMessages;
    feed.publish(frame);
    return { kind: "watch-published", frame };
  };
  request();
  const before = [publish(0, 4), publish(1, 7)];
  feed.forget([1]);
  request();
  const after = publish(0, 5);
  expect(posted).toEqual([...before, { kind: "watch-began", missed: [[0, 4]] }, after]);
  expect(observations).toEqual([1]);
});
