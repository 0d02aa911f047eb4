/** The messages of a stuck receiver become dead letters before they stop a stream for ever. Those of a slow one never do. */
import { jetstream } from "@nats-io/jetstream";
import { headers as newHeaders } from "@nats-io/transport-node";
import { describe, expect, onTestFinished, test } from "vitest";
import type { StreamSizes } from "../../../src/api/nats/streams.ts";
import {
  connectAs,
  newDirectory,
  startDoorNode,
  startDoorServer,
} from "../../support/gateway-node.ts";
import { bytes } from "../../support/wire.ts";
import { listeningLog } from "./support.ts";

const POLL = { timeout: 30_000 };
const MIB = 1024 * 1024;
const SMALL = { topicBytesMax: MIB, sendBytesMax: MIB };
const IMPATIENT = { ...SMALL, stall: { stoppedMs: 300, hungMs: 300 } };
const TINY_MAILBOX = "{subscribe: [feed], limits: {mailboxMessagesMax: 1}}";
const FEED = "topic.feed";
const NAMESPACE =
  "apiVersion: caxton/v1\nkind: Namespace\nmetadata: {name: default}\nspec: {quota: {storedBytesMax: 1048576}}";
const OPEN_FOR_AN_HOUR = "wait 1 3600000";

async function withProbe(sizes: Partial<StreamSizes>, spec = TINY_MAILBOX, sets: string[] = []) {
  const [directory, server] = [newDirectory(), await startDoorServer()];
  const { log, lines } = listeningLog();
  const options = { directory: directory.path, server, partitions: 1, log, sets };
  const node = await startDoorNode({
    ...options,
    sizes: { stall: { stoppedMs: 300, hungMs: 3_600_000 }, ...sizes },
  });
  const client = await connectAs(server, "client");
  onTestFinished(async () => {
    await Promise.all([client.close(), node.stop()]);
    await server.dispose();
    directory.remove();
  });
  await node.deploy("probe", spec);
  await node.deploy("adder");
  const [letters, subscribers]: [string[], (string | undefined)[]] = [[], []];
  client.subscribe("caxton.v1.events.dead-letter", {
    callback: (_error, { headers, data }) => {
      letters.push(`${headers?.get("Caxton-Error-Code")} ${Buffer.from(data).toString()}`);
      subscribers.push(headers?.get("Caxton-Subscriber"));
    },
  });
  const publish = (subject: string, text: string, headers = newHeaders()) =>
    jetstream(client).publish(`caxton.v1.${subject}`, text, { headers });
  return {
    node,
    lines,
    letters,
    subscribers,
    publish,
    /** Opens a handler that does not end, and fills the mailbox. Then publishes a message that has to wait. */
    occupy: async (subject: string, key = "default") => {
      const actor = () => node.kernel.actors.get(`default/probe/${key}`).catch(() => undefined);
      await publish(subject, OPEN_FOR_AN_HOUR);
      await expect.poll(actor, POLL).toMatchObject({ status: "open" });
      await publish(subject, "count 1");
      await expect.poll(actor, POLL).toMatchObject({ mailboxMessages: 1 });
      await publish(subject, "count 2");
    },
    suspend: () => node.kernel.agents.suspend("default", "probe", "to be full"),
    /** Fills 95 % of a small stream with messages that are settled at once. */
    fill: async (subject: string) => {
      for (let n = 0; n < 10; n++) await publish(subject, "0".repeat(99_500));
    },
    /** Waits for three more checks that report the text. Such a report becomes a warning in the node's status if it lasts. */
    reported: async (text: string) => {
      const count = () => lines().filter((line) => JSON.stringify(line).includes(text)).length;
      const before = count();
      await expect.poll(count, POLL).toBeGreaterThanOrEqual(before + 3);
    },
  };
}

describe.each([
  ["topic", FEED, "topic.other"],
  ["send", "send.default.probe.default", "send.default.adder.a"],
])("in a full %s stream", (_name, subject, other) => {
  test("the messages of a busy receiver wait, until it is suspended", async () => {
    const { letters, occupy, fill, reported, suspend } = await withProbe(SMALL);
    await occupy(subject);
    await fill(other);
    await reported("default/probe/default (busy)");
    expect(letters).toEqual([]);
    await suspend();
    await expect.poll(() => letters, POLL).toEqual(["MAILBOX_FULL count 2"]);
  });

  test("the messages of a receiver that hangs become dead letters", async () => {
    const { letters, occupy, fill } = await withProbe(IMPATIENT);
    await occupy(subject);
    await fill(other);
    await expect.poll(() => letters, POLL).toEqual(["MAILBOX_FULL count 2"]);
  });

  test("messages that wait for the table of ids never become dead letters", async () => {
    const sets = ["limits.clientIdsMax=1", "limits.dedupWindowMs=3600000"];
    const { node, letters, publish, fill, reported, suspend } = await withProbe(
      IMPATIENT,
      TINY_MAILBOX,
      sets,
    );
    const content = { contentType: "text/plain", content: bytes("1") };
    await node.kernel.messages.send({ receiver: "default/adder/a", id: "first", ...content });
    await suspend();
    const headers = newHeaders();
    headers.set("Caxton-Message-Id", "second");
    await publish(subject, "count 1", headers);
    await fill(other);
    await reported("Messages wait for default/probe/default");
    expect(letters).toEqual([]);
  });
});

test("only the sends of the stuck receiver in a partition become dead letters", async () => {
  const { node, letters, occupy, publish, fill, reported } = await withProbe(SMALL);
  await node.deploy("sequence", "{limits: {mailboxMessagesMax: 1}}");
  await node.kernel.agents.suspend("default", "sequence", "to be full");
  for (const n of [1, 2]) await publish("send.default.sequence.a", `feed ${n}`);
  await occupy("send.default.probe.a", "a");
  await fill("send.default.adder.a");
  await reported("default/probe/a (busy)");
  expect(letters).toEqual(["MAILBOX_FULL feed 2"]);
});

test.for([FEED, "send.default.probe.default"])(
  "the operator learns of messages on %s that wait while other actors of the agent work",
  async (subject) => {
    const spec = "{subscribe: [feed], limits: {messageBytesMax: 2000, mailboxBytesMax: 3000}}";
    const { node, publish, reported } = await withProbe(
      { stall: { stoppedMs: 2500, hungMs: 3_600_000 } },
      spec,
    );
    for (const text of [OPEN_FOR_AN_HOUR, "x".repeat(2000), "x".repeat(2000)])
      await publish(subject, text);
    const work = {
      receiver: "default/probe/other",
      contentType: "text/plain",
      content: bytes("count 1"),
    };
    const working = setInterval(
      () => void node.kernel.messages.send(work).catch(() => undefined),
      100,
    );
    await reported(subject === FEED ? "default (QUOTA_EXHAUSTED)" : "default (behind)").finally(
      () => clearInterval(working),
    );
  },
);

test("sends wait while their backlog fills a quota, and are handled later", async () => {
  const { node, letters, publish, reported, suspend } = await withProbe(
    {},
    "{quota: {storedBytesMax: 1048576}}",
  );
  const large = `count ${"1".padStart(200_000, "0")}`;
  await suspend();
  for (let n = 0; n < 6; n++) await publish("send.default.probe.a", large);
  const probe = { receiver: "default/probe/b", contentType: "text/plain", content: bytes("now") };
  const send = () => node.kernel.messages.send(probe).catch((error: unknown) => error);
  await expect.poll(send, POLL).toMatchObject({ code: "STORAGE_QUOTA_EXCEEDED" });
  await publish("send.default.probe.a", "put last handled");
  await reported("Messages wait for default/probe/a");
  await node.kernel.agents.resume("default", "probe");
  const last = () => node.kernel.actors.getState("default/probe/a", "last").catch(() => undefined);
  await expect.poll(last, POLL).toBeDefined();
  expect(letters).toEqual([]);
});

test("a send becomes a dead letter if the backlog of another agent fills the quota for good", async () => {
  const { node, letters, publish, fill, suspend } = await withProbe(IMPATIENT, "{}");
  await node.kernel.namespaces.set({ manifest: NAMESPACE });
  await suspend();
  const send = (receiver: string, text: string) =>
    node.kernel.messages
      .send({ receiver, contentType: "text/plain", content: bytes(text) })
      .catch((error: unknown) => error);
  await expect
    .poll(() => send("default/probe/a", "x".repeat(200_000)), POLL)
    .toMatchObject({ code: "STORAGE_QUOTA_EXCEEDED" });
  await publish("send.default.adder.a", "1");
  await fill("send.default.adder.b");
  await expect.poll(() => letters[0], POLL).toBe("STORAGE_QUOTA_EXCEEDED 1");
});

test("the messages of a subscriber that stays over a quota become dead letters", async () => {
  const { node, letters, publish, fill } = await withProbe(
    IMPATIENT,
    "{subscribe: [feed], quota: {actorsMax: 1}}",
  );
  const create = (key: number) =>
    node.kernel.messages.send({
      receiver: `default/probe/${key}`,
      contentType: "text/plain",
      content: bytes("now"),
    });
  let key = 0;
  const createNext = () => create(key++).catch((error: unknown) => error);
  await expect.poll(createNext, POLL).toMatchObject({ code: "ACTOR_QUOTA_EXCEEDED" });
  await publish(FEED, "count 1");
  await fill("topic.other");
  await expect.poll(() => letters, POLL).toEqual(["ACTOR_QUOTA_EXCEEDED count 1"]);
});

test("a subscriber's dead letter names it, and other subscribers get the message", async () => {
  const { node, letters, subscribers, publish, suspend } = await withProbe({ topicAgeMs: 5000 });
  await node.deploy("sequence", "{subscribe: [feed]}");
  await suspend();
  for (const n of [1, 2]) await publish(FEED, `feed ${n}`);
  // The message is as old as the stream allows.
  await expect.poll(() => letters, POLL).toEqual(["MAILBOX_FULL feed 2"]);
  expect(subscribers).toEqual(["default/probe"]);
  const { value } = await node.kernel.actors.getState("default/sequence/default", "feed");
  expect(Buffer.from(value).toString()).toBe("2 2 3 0");
});

test("waiting messages become dead letters when a deployment ends the subscription", async () => {
  const { letters, publish, node, suspend, reported } = await withProbe({});
  await suspend();
  for (const n of [1, 2]) await publish(FEED, `feed ${n}`);
  await reported("default/probe/default (stopped)");
  await node.deploy("probe", "{limits: {mailboxMessagesMax: 1}}");
  await expect.poll(() => letters, POLL).toEqual(["TOPIC_NOT_ALLOWED feed 2"]);
});

test("the node logs when the stream of dead letters deletes its oldest ones", async () => {
  const { lines, fill } = await withProbe({ deadLetterBytesMax: 1.5 * MIB });
  const evictions = () => lines().filter(({ msg }) => String(msg).startsWith("evicted the oldest"));
  await fill("send.default.nobody.a");
  await fill("send.default.nobody.a");
  await expect.poll(() => evictions().at(-1), POLL).toMatchObject({ level: 50, upTo: 5 });
});

test("events that fill the log don't stop their own subscriber for ever", async () => {
  const sets = ["storage.sizeBytesMax=16777216"];
  const { node, letters } = await withProbe({ topicBytesMax: 8 * MIB }, "{publish: [feed]}", sets);
  await node.deploy("probe-c", TINY_MAILBOX);
  const send = (receiver: string, text: string) =>
    node.kernel.messages.send({ receiver, contentType: "text/plain", content: bytes(text) });
  for (const text of [OPEN_FOR_AN_HOUR, "count 1"]) await send("default/probe-c/default", text);
  const emit = () => send("default/probe/x", `emit feed ${"0".repeat(100_000)}`);
  const flood = async () => {
    for (;;) await emit();
  };
  await expect(flood()).rejects.toMatchObject({ code: "STORAGE_FULL" });
  await expect.poll(() => letters[0], POLL).toMatch(/^STORAGE_FULL/);
  await expect.poll(() => emit().then(() => "accepted"), POLL).toBe("accepted");
});
