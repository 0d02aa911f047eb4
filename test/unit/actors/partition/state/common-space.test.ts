/** One namespace can't use up what all namespaces of a partition have in common. */
import { expect, test } from "vitest";
import { hashAddressText, partitionOf } from "../../../../../src/actors/message/address.ts";
import { encodeEnvelope } from "../../../../../src/actors/message/envelope.ts";
import type { AgentShareInfo } from "../../../../../src/actors/partition/query-protocol.ts";
import { DeadLetterStore } from "../../../../../src/actors/partition/state/dead-letter-store.ts";
import { clientIdsWith } from "../../../../support/client-ids.ts";
import { ShardDriver } from "../../../../support/shard-driver.ts";
import { fixtureModule } from "../../../../support/wire.ts";

test.each([
  ["number", 3, Infinity],
  ["size", 100, 3500],
])(
  "the namespace with the most dead letters loses them when their %s is too large",
  (_, count, bytes) => {
    const store = new DeadLetterStore();
    const receivers = ["small/a/k", ...Array.from({ length: 9 }, () => "flood/a/k")];
    for (const [seq, receiver] of receivers.entries()) {
      const envelope = encodeEnvelope({
        flags: 0,
        id: "",
        sender: "",
        receiver,
        content: Buffer.alloc(1000),
      });
      store.add({ seq, envelope, logPosition: 0, code: "", reason: "", attempts: 1, atMs: 0 });
    }
    const limits = { deadLettersMax: count, deadLetterBytesMax: bytes, largeDeadLetterBytesMax: 0 };
    for (const seq of store.excess(limits, 100)) store.evict(seq);
    expect([...store.values()].map(({ seq }) => seq)).toEqual([0, 8, 9]);
    expect(store.bytesOf("flood")).toBe(2 * store.bytesOf("small/a"));
  },
);

test.each([
  ["small ones exceed their space", [2e6, 2e6, 1000, 1000], 8e6, [2]],
  ["large ones exceed theirs", [1000, 2e6, 2e6], 3e6, [1]],
])(
  "evicts a dead letter of the same kind if %s",
  (_, lengths, largeDeadLetterBytesMax, evicted) => {
    const store = new DeadLetterStore();
    for (const [seq, length] of lengths.entries()) {
      const content = Buffer.alloc(length);
      const envelope = encodeEnvelope({ flags: 0, id: "", sender: "", receiver: "n/a/k", content });
      store.add({ seq, envelope, logPosition: 0, code: "", reason: "", attempts: 1, atMs: 0 });
    }
    const limits = { deadLettersMax: 100, deadLetterBytesMax: 1500, largeDeadLetterBytesMax };
    expect(store.excess(limits, 100)).toEqual(evicted);
  },
);

test("dead letters to invented namespaces count for their sender", () => {
  const store = new DeadLetterStore();
  for (let seq = 0; seq < 10; seq++) {
    const [receiver, code] =
      seq < 2 ? ["small/a/k", "AGENT_FAILED"] : [`x${seq}/a/k`, "AGENT_NOT_FOUND"];
    const content = Buffer.alloc(0);
    const envelope = encodeEnvelope({ flags: 0, id: "", sender: "flood/a/k", receiver, content });
    store.add({ seq, envelope, logPosition: 0, code, reason: "", attempts: 1, atMs: 0 });
  }
  store.countForSenders();
  const limits = { deadLettersMax: 5, deadLetterBytesMax: Infinity, largeDeadLetterBytesMax: 0 };
  expect(store.excess(limits, 100)).toEqual([2, 3, 4, 5, 6]);
});

test("the last tenth of the client ids is left to namespaces that have few", () => {
  const ids = clientIdsWith(100, 1_000_000, 1000);
  for (let i = 0; !ids.isOverShare("flood") && i < 100; i++) {
    ids.accept({ key: `flood/a/k\0client\0${i}`, digest: 1, wantsReply: false }, 0, 1);
  }
  expect([ids.size, ids.isOverShare("small"), ids.hasSpace(0)]).toEqual([90, false, true]);
  ids.expire(1000);
  expect(ids.isOverShare("flood")).toBe(false);
});

test("replies that exceed the bytes of the client ids leave the last tenth to small namespaces", () => {
  const wasm = fixtureModule("echo");
  const small = ["a", "b", "c", "d", "e", "f"];
  const agents = ["shop", ...small].map((namespace) => ({ name: `${namespace}/echo`, wasm }));
  const driver = new ShardDriver(agents, 1, { clientIdBytesMax: 65_536 });
  let id = 0;
  const ask = (namespace: string, bytes: number) =>
    driver.ask(`${namespace}/echo/a`, "x".repeat(bytes), `id-${++id}`)?.kind;
  expect([ask("shop", 100_000), ask("shop", 1)]).toEqual(["reply", "refused"]);
  expect([ask("a", 4000), ask("a", 4000), ask("a", 1)]).toEqual(["reply", "reply", "refused"]);
  // The reserves of all namespaces are limited too.
  const outcomes = small.slice(1).map((namespace) => ask(namespace, 7000));
  expect(outcomes).toEqual(["reply", "reply", "reply", "refused", "refused"]);
});

test("the new actors of one namespace don't unload the few of another", () => {
  const wasm = fixtureModule("adder");
  const driver = new ShardDriver(
    [
      { name: "pay/a", wasm },
      { name: "shop/a", wasm },
    ],
    1,
    { liveActorsMax: 20 },
  );
  driver.ask("pay/a/k", "1");
  for (let key = 0; key < 100; key++) driver.ask(`shop/a/${key}`, "1");
  const shares = driver.query({ kind: "agents", partition: 0 }) as AgentShareInfo[];
  const [pay, shop] = shares.map(({ memoryBytes }) => memoryBytes);
  expect(shop).toBe(19 * pay!);
});

test("a namespace runs and sends while the messages of another wait for a partition", () => {
  const wasm = fixtureModule("sequence");
  const agents = [
    { name: "sequence", wasm },
    { name: "pay/sequence", wasm },
  ];
  const driver = new ShardDriver(agents, 4, { outboxBytesMax: 10_000 });
  const forward = (from: string, partition: number) =>
    driver.ask(from, `a 1 ${driver.addressIn(partition, "sequence")}`) !== undefined;
  const acknowledge = (destination: number) =>
    driver.handle({ kind: "acknowledged", source: 0, destination, n: 1000 });
  const shop = driver.addressIn(0, "sequence");
  let sent = 0;
  while (sent < 1000 && forward(shop, 1)) sent++;
  expect(sent).toBeLessThan(1000);
  const keys = Array.from({ length: 20 }, (_, key) => `pay/sequence/${key}`);
  const pay = keys.find((address) => partitionOf(hashAddressText(address), 4) === 0)!;
  for (let count = 0; count < sent; count++) {
    expect(forward(pay, 2)).toBe(true);
    acknowledge(2);
  }
  acknowledge(1);
  expect(forward(shop, 1)).toBe(true);
});
