/** The topic stream keeps or refuses each message. Only the node deletes, and only settled messages. */
import { DiscardPolicy, jetstream, jetstreamManager } from "@nats-io/jetstream";
import { nanos } from "@nats-io/transport-node";
import { expect, onTestFinished, test, vi } from "vitest";
import type { StreamSizes } from "../../../src/api/nats/streams.ts";
import { trimTopics } from "../../../src/api/nats/topic-retention.ts";
import {
  connectAs,
  type DoorNode,
  newDirectory,
  startDoorNode,
  startDoorServer,
} from "../../support/gateway-node.ts";
import { bytes } from "../../support/wire.ts";
import { listeningLog } from "./support.ts";

const POLL = { timeout: 30_000 };
const STREAM = "CAXTON_test_TOPICS";
const SMALL = { topicBytesMax: 1024 * 1024 };
const TINY_MAILBOX = "{subscribe: [feed], limits: {mailboxMessagesMax: 1}}";

/** About a hundred of these fill the small stream. */
const large = (n: number) => `feed ${`${n}`.padStart(10_000, "0")}`;
const inOrder = (n: number) => `${n} ${n} ${(n * (n + 1)) / 2} 0`;

async function withSubscriber(sizes: Partial<StreamSizes>, spec = "{subscribe: [feed]}") {
  const [directory, server] = [newDirectory(), await startDoorServer()];
  const { log, lines } = listeningLog();
  const connection = await connectAs(server, "node");
  const jsm = await jetstreamManager(connection);
  let node: DoorNode | undefined;
  const stop = async () => {
    await node?.stop();
    node = undefined;
  };
  const start = async (...sets: string[]) => {
    await stop();
    const options = { directory: directory.path, server, partitions: 1, sizes, sets, log };
    return (node = await startDoorNode(options));
  };
  onTestFinished(async () => {
    await Promise.all([connection.close(), stop()]);
    await server.dispose();
    directory.remove();
  });
  const first = await start();
  await first.deploy("sequence", spec);
  return {
    first,
    start,
    stop,
    connection,
    jsm,
    logged: () => lines().map(({ msg }) => msg),
    info: () => jsm.streams.info(STREAM),
    publish: (text: string, topic = "feed") =>
      jetstream(connection).publish(`caxton.v1.topic.${topic}`, text),
    received: async () => {
      const { value } = await node!.kernel.actors.getState("default/sequence/default", "feed");
      return Buffer.from(value).toString();
    },
  };
}

test("a full stream refuses messages, and the subscriber gets all that it has acknowledged", async () => {
  const { start, stop, publish, received } = await withSubscriber(SMALL);
  await stop();
  let n = 0;
  const flood = async () => {
    for (; n < 300; n++) await publish(large(n + 1));
  };
  await expect(flood()).rejects.toThrow("maximum bytes exceeded");
  expect(n).toBeGreaterThan(90);
  await start();
  await expect.poll(() => flood().then(() => n), POLL).toBe(300);
  await expect.poll(received, POLL).toBe(inOrder(300));
});

test("trims no message that a subscriber lacks", async () => {
  const { first, start, stop, info, publish, received } = await withSubscriber(SMALL, TINY_MAILBOX);
  await first.kernel.agents.suspend("default", "sequence", "to be full");
  await stop();
  for (let n = 1; n <= 5; n++) await publish(large(n), "other");
  for (const n of [1, 2]) await publish(large(n));
  for (let n = 1; n <= 75; n++) await publish(large(n), "other");
  await start();
  await expect.poll(async () => (await info()).state.first_seq, POLL).toBeGreaterThan(6);
  const { kernel } = await start();
  await kernel.agents.resume("default", "sequence");
  await expect.poll(received, POLL).toBe(inOrder(2));
  // Clients that read the stream still find the newer half.
  await expect.poll(async () => (await info()).state.messages, POLL).toBeLessThan(53);
  expect((await info()).state.messages).toBeGreaterThan(48);
});

test("an old message is deleted only when it is settled", async () => {
  const { first, start, stop, info, publish, received } = await withSubscriber(
    { topicAgeMs: 1, stall: { stoppedMs: 3_600_000, hungMs: 3_600_000 } },
    TINY_MAILBOX,
  );
  await first.kernel.agents.suspend("default", "sequence", "to be full");
  await stop();
  for (const n of [1, 2, 3]) await publish(`feed ${n}`);
  const { kernel } = await start();
  await expect.poll(async () => (await info()).state.first_seq, POLL).toBeGreaterThan(1);
  expect((await info()).state).toMatchObject({ first_seq: 2, messages: 2 });
  await kernel.agents.resume("default", "sequence");
  await expect.poll(received, POLL).toBe(inOrder(3));
  await expect.poll(async () => (await info()).state.messages, POLL).toBe(0);
});

test("a young message stays when older ones are deleted", async () => {
  const { stop, jsm, info, publish } = await withSubscriber({});
  await stop();
  const storeNext = async () => {
    await publish("feed 1");
    const storedMs = Date.parse((await info()).state.last_ts);
    await expect.poll(Date.now).toBeGreaterThan(storedMs + 1);
    return storedMs;
  };
  await storeNext();
  const youngMs = await storeNext();
  const now = vi.spyOn(Date, "now").mockReturnValue(youngMs + 1000);
  onTestFinished(() => now.mockRestore());
  const ports = { jsm, ageMs: 1000, isTrimmedByAll: () => true };
  const { state } = await trimTopics(ports, STREAM, () => Promise.resolve(2));
  expect(state).toMatchObject({ first_seq: 2, messages: 1 });
});

test("the stream of an earlier release refuses from the cluster version on in which all nodes trim", async () => {
  const { start, stop, jsm, info, publish } = await withSubscriber(SMALL);
  await stop();
  const earlier = { discard: DiscardPolicy.Old, max_age: nanos(86_400_000) };
  await jsm.streams.update(STREAM, earlier);
  await start("cluster.versionMax=7");
  // The second trim shows that the check with the first one has ended.
  for (let trims = 0; trims < 2; trims++) {
    for (let n = 0; n < 60; n++) await publish(large(n), "other");
    await expect.poll(async () => (await info()).state.messages, POLL).toBeLessThan(53);
  }
  expect((await info()).config).toMatchObject(earlier);
  await start();
  await expect
    .poll(async () => (await info()).config, POLL)
    .toMatchObject({ discard: DiscardPolicy.New, max_age: 0 });
});

test("an agent's message that the stream refuses waits, and is neither overtaken nor makes others repeat", async () => {
  const { first, connection, jsm, logged, received } = await withSubscriber({});
  await first.deploy("probe", "{publish: [feed]}");
  const [heard, events]: [string[], string[]] = [[], []];
  connection.subscribe("caxton.v1.events.default.probe.x", {
    callback: (_error, message) => void events.push(message.string()),
  });
  connection.subscribe("caxton.v1.topic.feed", {
    callback: (_error, message) => void heard.push(message.string()),
  });
  // Like a stream that is almost full, this one has space only for small messages.
  await jsm.streams.update(STREAM, { max_msg_size: 5000 });
  const emit = (text: string) =>
    first.kernel.messages.send({
      receiver: "default/probe/x",
      contentType: "text/plain",
      content: bytes(`emit feed ${text}`),
    });
  // Messages that have waited run in batches, so the large event shares its frame with its neighbours.
  const texts = Array.from({ length: 60 }, (_, i) => (i === 44 ? large(45) : `feed ${i + 1}`));
  await first.kernel.agents.suspend("default", "probe", "to collect messages");
  for (const text of texts) await emit(text);
  await first.kernel.agents.resume("default", "probe");
  await expect.poll(logged, POLL).toContain("delayed event delivery, trying again");
  await jsm.streams.update(STREAM, { max_msg_size: -1 });
  await expect.poll(received, POLL).toBe(inOrder(60));
  await connection.flush();
  expect(events).toEqual(texts);
  // On a server that is not the node's own, subscribers also hear the refused attempts.
  expect(heard.filter((text) => text !== large(45))).toEqual(texts.toSpliced(44, 1));
});
