import { expect, test } from "vitest";
import { checkTopics, mayUseTopic } from "../../../../src/actors/agent/topic-access.ts";

const DECLARED = new Map([
  ["pay", { topics: { subscribe: [], publish: [] } }],
  ["shop", { topics: { subscribe: ["pay.done.*", "prices.>"], publish: ["alarms"] } }],
]);
const namespaces = { find: (name: string) => DECLARED.get(name) };

test.each([
  ["shop", "publish", "shop.>", true],
  ["shop", "publish", "shop", false],
  ["shop", "publish", "shopping.x", false],
  ["shop", "publish", "alarms", true],
  ["shop", "publish", "pay.done.x", false],
  ["shop", "subscribe", "pay.done.x", true],
  ["shop", "subscribe", "pay.done.*", true],
  ["shop", "subscribe", "pay.done.>", false],
  ["shop", "subscribe", "pay.done", false],
  ["shop", "subscribe", "pay.*.x", false],
  ["shop", "subscribe", "prices.*.>", true],
  ["shop", "subscribe", "prices", false],
  ["shop", "subscribe", ">", false],
  ["pay", "subscribe", "prices.eur", false],
  ["open", "subscribe", "prices.eur", true],
  ["open", "subscribe", ">", true],
  ["open", "subscribe", "pay", true],
  ["open", "subscribe", "pay.done.x", false],
  ["open", "publish", "pay.>", false],
] as const)("%s may %s %s: %s", (namespace, use, wanted, expected) => {
  expect(mayUseTopic(namespaces, namespace, use, wanted)).toBe(expected);
});

test.each([
  ["shop", { publish: ["shop.a", "pay.x"] }, 'publish: ["alarms","pay.x"]'],
  ["open", { subscribe: ["open.a", "news", "pay.x"] }, 'subscribe: ["news","pay.x"]'],
])("names the whole list that the namespace %s needs", (namespace, topics, line) => {
  expect(() => checkTopics(namespaces, { namespace, ...topics })).toThrow(
    expect.objectContaining({
      code: "TOPIC_NOT_ALLOWED",
      findings: [expect.objectContaining({ message: expect.stringContaining(line) })],
    }),
  );
});
