import { expect, test } from "vitest";
import { restoreProgress } from "../../../../src/api/nats/topic-consumer.ts";
import { TopicProgress } from "../../../../src/api/nats/topic-progress.ts";

test("the consumer of a restored topic stream knows what was delivered behind a waiting message", async () => {
  const old = new TopicProgress();
  old.read(5, 1)!.add("default/quick");
  old.read(6, 2);
  old.settle(6);
  const restored = new TopicProgress();
  const add = (_: string, { metadata }: { metadata: Record<string, string> }) =>
    restored.merge(metadata, 4);
  const stream = { config: { name: "TOPICS" }, state: { last_ts: new Date(900).toISOString() } };
  const range = { first: 5, last: 6, progress: old.metadata() };
  await restoreProgress({ consumers: { add } } as never, stream as never, range as never);
  expect([restored.read(5, 800), restored.read(6, 900)]).toEqual([
    new Set(["default/quick"]),
    undefined,
  ]);
});
