/** Topic messages that a subscriber does not accept become dead letters before they would be lost. */
import { jetstream, jetstreamManager } from "@nats-io/jetstream";
import { expect, onTestFinished, test } from "vitest";
import {
  connectAs,
  newDirectory,
  startDoorNode,
  startDoorServer,
} from "../../support/gateway-node.ts";

const POLL = { timeout: 30_000 };

async function withStuckSubscriber(sizes: { topicBytesMax?: number; topicAgeMs?: number }) {
  const [directory, server] = [newDirectory(), await startDoorServer()];
  const node = await startDoorNode({ directory: directory.path, server, partitions: 1, sizes });
  const client = await connectAs(server, "client");
  onTestFinished(async () => {
    await Promise.all([client.close(), node.stop()]);
    await server.dispose();
    directory.remove();
  });
  await node.deploy("sequence", "{subscribe: [feed], limits: {mailboxMessagesMax: 1}}");
  await node.kernel.agents.suspend("default", "sequence", "to be full");
  const letters: string[] = [];
  client.subscribe("caxton.v1.events.dead-letter", {
    callback: (_error, { headers, data }) =>
      void letters.push(`${headers?.get("Caxton-Error-Code")} ${Buffer.from(data).toString()}`),
  });
  const publish = (topic: string, text: string) =>
    jetstream(client).publish(`caxton.v1.topic.${topic}`, text);
  return { letters, publish, node, server };
}

test("a waiting message becomes a dead letter before newer ones push it out of the stream", async () => {
  const { letters, publish } = await withStuckSubscriber({ topicBytesMax: 1024 * 1024 });
  // These are settled, and need no space.
  for (let n = 0; n < 9; n++) await publish("other", "x".repeat(100_000));
  for (const n of [1, 2]) await publish("feed", `feed ${n}`);
  for (let n = 0; n < 8; n++) await publish("other", "x".repeat(100_000));
  await expect
    .poll(() => publish("other", "more").then(() => letters), POLL)
    .toEqual(["MAILBOX_FULL feed 2"]);
});

test("a waiting message becomes a dead letter when it is as old as the stream allows", async () => {
  const { letters, publish } = await withStuckSubscriber({ topicAgeMs: 5000 });
  for (const n of [1, 2]) await publish("feed", `feed ${n}`);
  await expect.poll(() => letters, POLL).toEqual(["MAILBOX_FULL feed 2"]);
});

test("waiting messages become dead letters when a deployment ends the subscription", async () => {
  const { letters, publish, node, server } = await withStuckSubscriber({});
  for (const n of [1, 2, 3]) await publish("feed", `feed ${n}`);
  // Subscriptions are noted just before the progress is saved.
  const manager = await connectAs(server, "node");
  const { consumers } = await jetstreamManager(manager);
  const saved = async () => JSON.stringify(await consumers.list("CAXTON_test_TOPICS").next());
  await expect.poll(saved, POLL).toContain('readUpTo\\":3');
  await manager.close();
  await node.deploy("sequence", "{limits: {mailboxMessagesMax: 1}}");
  await publish("feed", "feed 4");
  await expect.poll(() => letters, POLL).toEqual([2, 3].map((n) => `TOPIC_NOT_ALLOWED feed ${n}`));
});
