/** The order and the bounds within which a partition logs large contents. */
import { expect, test } from "vitest";
import { encodePart, type PartHead } from "../../../../src/actors/message/content-parts.ts";
import { encodeEnvelope, envelopeParts } from "../../../../src/actors/message/envelope.ts";
import { messageIdOf, messageIdPrefix } from "../../../../src/actors/message/message-id.ts";
import type { LargeMessage } from "../../../../src/actors/partition/mail/part-writer.ts";
import { CLUSTER_VERSION } from "../../../../src/base/cluster-version.ts";
import type { NodeLimits } from "../../../../src/base/config/config-schema.ts";
import { MIB } from "../../../support/large-contents.ts";
import { ShardDriver } from "../../../support/shard-driver.ts";
import { fixtureModule } from "../../../support/wire.ts";

const ECHO = { name: "echo", wasm: fixtureModule("echo") };
const LARGE = "x".repeat(MIB);

function start(limits: Partial<NodeLimits> = {}, partitions = 2): ShardDriver {
  const driver = new ShardDriver([ECHO], partitions, limits);
  driver.handle({ kind: "cluster-version", version: CLUSTER_VERSION });
  driver.settle();
  return driver;
}

function headOf(driver: ShardDriver, from: number, to: number): PartHead {
  const [sender, receiver] = [driver.addressIn(from, "echo"), driver.addressIn(to, "echo")];
  return { id: messageIdOf(messageIdPrefix(7, from), 500), sender, receiver, isRouted: true };
}

function messageOf(head: PartHead, bytes: number): LargeMessage {
  return { ...head, envelope: encodeEnvelope({ ...head, flags: 0, content: Buffer.alloc(bytes) }) };
}

test("a relayed part waits until the partition has logged its cluster version", () => {
  const driver = new ShardDriver([ECHO], 2, { frameBytesMax: 65_536, effectsBytesMax: 49_152 });
  // The second message waits for the next frame, and the version's entry waits behind it.
  for (let i = 0; i < 2; i++) driver.submit(driver.addressIn(0, "echo"), "x".repeat(40_000));
  const head = headOf(driver, 1, 0);
  const { envelope } = messageOf(head, 2000);
  driver.relayEnvelope(1, 1, encodePart(head, envelope, envelopeParts(envelope, 0).content));
  driver.settle();
  const log = Buffer.concat(driver.log.get(0)!).toString("latin1");
  expect(log.match(new RegExp(`cluster-version|${head.id}`, "g"))).toEqual([
    "cluster-version",
    head.id,
  ]);
});

test("an agent starts no turn while its deferred ones exceed limits.largeInflightBytesMax", () => {
  const driver = start({ largeInflightBytesMax: MIB }, 1);
  const account = driver.processor.ports.shares.accountOf("default/echo");
  let peakBytes = 0;
  driver.onStep = () => (peakBytes = Math.max(peakBytes, account.deferredBytes));
  const asks = [0, 1, 2].map((i) =>
    driver.submit(`default/echo/${i}`, LARGE, { wantsReply: true }),
  );
  driver.settle();
  expect(asks.map((ask) => driver.resultOf(ask)?.kind)).toEqual(["reply", "reply", "reply"]);
  expect(Math.floor(peakBytes / MIB)).toBe(1);
});

test.for([
  { which: "first", before: [] },
  { which: "second", before: [0] },
])("a long upload waits while two others write to its $which destination", ({ before }) => {
  const driver = start();
  const long = messageOf(headOf(driver, 0, 1), 4 * MIB);
  const short = before.map((to) => messageOf(headOf(driver, 0, to), 2000));
  let written = 0;
  for (const messages of [[long], [long], [...short, long]])
    driver.processor.mail.parts.upload({ messages, isWanted: () => true, done: () => written++ });
  driver.settle();
  const begun = driver.state.contents.outgoing
    .values()
    .filter(({ head }) => head.receiver === long.receiver);
  expect([...begun]).toHaveLength(2);

  for (let n = 0; n < driver.relayed.length;) {
    n = driver.relayed.length;
    driver.handle({ kind: "acknowledged", source: 0, destination: 1, n });
    driver.settle();
  }
  expect(written).toBe(3);
});

test("after an accepted loss, aborts the contents that only their receivers know", () => {
  const driver = start();
  const forgotten = headOf(driver, 0, 1);
  driver.loss = {
    skip: { kind: "skip-lost", received: [], sent: [[1, 5]], sendNoMin: 1000 },
    unfinished: [forgotten, headOf(driver, 1, 0)],
  };
  driver.restart();
  const abort = { destination: 1, n: 6, text: "" };
  expect(driver.relayed).toEqual([abort]);
  driver.loss = {};
  driver.restart();
  expect(driver.relayed).toEqual([abort, abort]);
});

test("reports its unfinished contents with the end of its log", () => {
  const driver = start();
  const head = headOf(driver, 1, 0);
  const { envelope } = messageOf(head, MIB);
  driver.relayEnvelope(1, 1, encodePart(head, envelope, envelopeParts(envelope, 0).content));
  expect(driver.query({ kind: "log-end", partition: 0 })).toMatchObject({ unfinished: [head] });
});

test("frees a retry that times out behind its large message, and keeps other asks", () => {
  const driver = start();
  const ask = (id: string): number =>
    driver.submit(driver.addressIn(0, "echo"), LARGE, { id, wantsReply: true });
  const asks = [ask("first"), ask("first"), ask("other"), ask("first")];
  for (const requestId of asks.slice(1, 3))
    driver.handle({ kind: "forget", partition: 0, requestId });
  driver.settle();
  expect(asks.map((each) => driver.resultOf(each)?.duplicate)).toEqual([
    false,
    undefined,
    false,
    true,
  ]);
});
