/** Topics: clients and agents publish, agents and clients subscribe. */
import { jetstream, jetstreamManager } from "@nats-io/jetstream";
import { headers, type NatsConnection } from "@nats-io/transport-node";
import { afterEach, beforeEach, expect, test } from "vitest";
import {
  connectAs,
  type DoorNode,
  newDirectory,
  startDoorNode,
  startDoorServer,
} from "../../support/gateway-node.ts";
import type { NatsServer } from "../../support/nats-servers.ts";
import { bytes } from "../../support/wire.ts";
import { until } from "../../support/until.ts";

const DEDUP_WINDOW_MS = 1000;
/** A frame has 1 MB, and limits.messageBytesMax of this node is 16 MiB. */
const PAYLOAD_BYTES_MAX = 20_000_000;

let directory: ReturnType<typeof newDirectory>;
let server: NatsServer;
let client: NatsConnection;
let node: DoorNode;

beforeEach(async () => {
  directory = newDirectory();
  server = await startDoorServer({ maxPayloadBytes: PAYLOAD_BYTES_MAX });
  client = await connectAs(server, "client");
  await start();
});

afterEach(async () => {
  await client.close();
  await node.stop();
  await server.dispose();
  directory.remove();
});

async function start(): Promise<void> {
  const sets = [`limits.dedupWindowMs=${DEDUP_WINDOW_MS}`];
  node = await startDoorNode({ directory: directory.path, server, partitions: 4, sets });
}

async function stateOf(agent: string, key: string): Promise<string | undefined> {
  try {
    const { value } = await node.kernel.actors.getState(`default/${agent}/default`, key);
    return Buffer.from(value).toString();
  } catch {
    return undefined;
  }
}

/** Returns the state of `sequence` after it got 1 to n, each once and in order. */
function inOrder(n: number): string {
  return `${n} ${n} ${(n * (n + 1)) / 2} 0`;
}

async function publish(topic: string, from: number, to: number): Promise<void> {
  const js = jetstream(client);
  for (let n = from; n <= to; n++) await js.publish(`caxton.v1.topic.${topic}`, `feed ${n}`);
}

test("every agent that subscribes gets each message once and in order, others none", async () => {
  await node.deploy("sequence", "{subscribe: [feeds.*]}");
  await node.deploy("adder", '{subscribe: ["numbers.>"]}');
  await publish("feeds.one", 1, 50);
  await publish("feeds", 1, 3);
  await publish("feeds.one.more", 1, 3);
  const js = jetstream(client);
  for (const amount of ["1", "2", "3"]) await js.publish("caxton.v1.topic.numbers.a.b", amount);
  await until(async () => (await stateOf("adder", "total")) === "6 3");
  await expect.poll(() => stateOf("sequence", "feed")).toBe(inOrder(50));
});

test("a message that no frame can hold arrives whole, and so do the later ones", async () => {
  await node.deploy("sequence", "{subscribe: [feeds.*]}");
  const sizes: number[] = [];
  node.kernel.messages.subscribe({
    filter: {},
    deliver: ({ message }) => sizes.push(message.content.length) > 0,
    drained: () => Promise.resolve(),
    closed: () => undefined,
  });
  await jetstream(client).publish("caxton.v1.topic.feeds.one", Buffer.alloc(16_000_000));
  await publish("feeds.one", 1, 3);
  await expect.poll(() => stateOf("sequence", "feed")).toBe(inOrder(3));
  await expect.poll(() => sizes).toEqual([16_000_000, 6, 6, 6]);
});

test.for([
  ["the topic stream", 17_000_000, "caxton.v1.topic.feeds.one"],
  // Its dead letter has no space for the content.
  ["the topic stream", PAYLOAD_BYTES_MAX - 1000, "caxton.v1.topic.feeds.one"],
  ["the send stream", 3_000_000, "caxton.v1.send.default.sequence.default"],
] as const)(
  "%s refuses %i bytes visibly, and delivers the later messages",
  async ([, size, subject]) => {
    await node.deploy("sequence", "{subscribe: [feeds.*]}");
    const letters = client.subscribe("caxton.v1.events.dead-letter", { max: 1 });
    await client.flush();
    const js = jetstream(client);
    await js.publish(subject, Buffer.alloc(size));
    for (const n of [1, 2, 3]) await js.publish(subject, `feed ${n}`);
    await expect.poll(() => stateOf("sequence", "feed")).toBe(inOrder(3));
    for await (const letter of letters) {
      expect(letter.headers?.get("Caxton-Error-Code")).toBe("MESSAGE_TOO_LARGE");
    }
  },
);

test("two agents of one partition both get it", async () => {
  for (const name of ["adder", "sequence", "echo", "probe"]) {
    await node.deploy(name, "{subscribe: [shared]}");
  }
  const seen = new Set<string>();
  const leave = node.kernel.messages.subscribe({
    filter: {},
    deliver: ({ message }) => {
      if (message.headers["topic"] === "shared") seen.add(message.receiver);
      return true;
    },
    drained: () => Promise.resolve(),
    closed: () => undefined,
  });
  await jetstream(client).publish("caxton.v1.topic.shared", "1 1");
  await until(() => seen.size === 4);
  leave();
});

test("a subscription is durable: what came while no node ran is not missed, nor done twice", async () => {
  await node.deploy("sequence", "{subscribe: [feeds.*]}");
  await publish("feeds.one", 1, 20);
  await until(async () => (await stateOf("sequence", "feed")) === inOrder(20));
  for (let n = 1; n <= 3; n++) {
    await node.stop();
    await publish("feeds.one", n * 20 + 1, (n + 1) * 20);
    await start();
    await until(async () => (await stateOf("sequence", "feed")) === inOrder((n + 1) * 20));
  }
});

/** Restarts the node. Returns when it has replaced its JetStream consumer, with the position where that starts. */
async function restart(): Promise<number | undefined> {
  await using connection = await connectAs(server, "node");
  const { consumers } = await jetstreamManager(connection);
  const list = () => consumers.list("CAXTON_test_TOPICS").next();
  await until(async () => (await list()).length === 1);
  const [old] = await list();
  await node.stop();
  await start();
  await until(async () => (await list()).every(({ name }) => name !== old!.name));
  return (await list())[0]!.config.opt_start_seq;
}

test("keeps its position over restarts without messages in between", async () => {
  await node.deploy("sequence", "{subscribe: [feeds.*]}");
  await publish("feeds.one", 1, 3);
  await until(async () => (await stateOf("sequence", "feed")) === inOrder(3));
  expect([await restart(), await restart()]).toEqual([4, 4]);
});

test("delivers nothing twice while one subscriber waits for longer than ids are kept", async () => {
  await node.deploy("adder", "{subscribe: [slow], limits: {mailboxMessagesMax: 1}}");
  await node.deploy("sequence", "{subscribe: [slow, fast]}");
  await node.kernel.agents.suspend("default", "adder", "to be full");
  const js = jetstream(client);
  const publishBoth = async (n: number): Promise<void> => {
    await js.publish("caxton.v1.topic.slow", `1 ${n}`);
    await js.publish("caxton.v1.topic.fast", `2 ${n}`);
    const counts = () => Promise.all(["1", "2"].map((sender) => stateOf("sequence", sender)));
    await expect.poll(counts).toEqual([inOrder(n), inOrder(n)]);
  };
  await publishBoth(1);
  await publishBoth(2);
  const forgottenMs = Date.now() + DEDUP_WINDOW_MS;
  await until(() => Date.now() > forgottenMs);
  // A partition forgets old ids when it gets a new one.
  await js.publish("caxton.v1.topic.fast", "3 1");
  await until(async () => (await stateOf("sequence", "3")) === inOrder(1));
  await restart();
  await node.kernel.agents.resume("default", "adder");
  await publishBoth(3);
  await expect.poll(() => stateOf("adder", "total")).toBe("3 3");
});

test("what agents emit on a topic they publish goes to clients and agents; other topics don't", async () => {
  await node.deploy("probe", "{publish: [numbers.*]}");
  await node.deploy("adder", "{subscribe: [numbers.*]}");
  const topics = client.subscribe("caxton.v1.topic.>", { max: 1 });
  await client.flush();
  const emit = (topic: string): Promise<unknown> =>
    node.kernel.messages.send({
      receiver: "default/probe/x",
      contentType: "text/plain",
      content: bytes(`emit ${topic} 5`),
    });
  await emit("secret");
  await emit("numbers.five");
  await until(async () => (await stateOf("adder", "total")) === "5 1");
  for await (const message of topics) {
    expect(message.subject).toBe("caxton.v1.topic.numbers.five");
    expect(message.headers?.get("Caxton-Sender")).toBe("default/probe/x");
  }
});

test("what a subscriber can't take does not hold up the others", async () => {
  await node.deploy("echo", "{subscribe: [mixed], limits: {messageBytesMax: 4}}");
  await node.deploy("adder", "{subscribe: [mixed]}");
  const letters = client.subscribe("caxton.v1.events.dead-letter", { max: 1 });
  await client.flush();
  await jetstream(client).publish("caxton.v1.topic.mixed", "000007", { headers: headers() });
  await until(async () => (await stateOf("adder", "total")) === "7 1");
  for await (const letter of letters) {
    expect(letter.headers?.get("Caxton-Error-Code")).toBe("MESSAGE_TOO_LARGE");
  }
});
