/** Topic messages that a subscriber does not accept become dead letters before they stop the stream for ever. */
import { jetstream } from "@nats-io/jetstream";
import { expect, onTestFinished, test } from "vitest";
import {
  connectAs,
  newDirectory,
  startDoorNode,
  startDoorServer,
} from "../../support/gateway-node.ts";
import { listeningLog } from "./support.ts";

const POLL = { timeout: 30_000 };

async function withStuckSubscriber(sizes: { topicBytesMax?: number; topicAgeMs?: number }) {
  const [directory, server] = [newDirectory(), await startDoorServer()];
  const { log, lines } = listeningLog();
  const node = await startDoorNode({
    directory: directory.path,
    server,
    partitions: 1,
    sizes: { ...sizes, stuckMs: 300 },
    log,
  });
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
  return { letters, publish, node, lines };
}

test("a waiting message becomes a dead letter when it and newer ones fill the stream", async () => {
  const { letters, publish, node } = await withStuckSubscriber({ topicBytesMax: 1024 * 1024 });
  await node.deploy("adder", "{subscribe: [feed]}");
  // These are settled, and need no space.
  for (let n = 0; n < 9; n++) await publish("other", "x".repeat(100_000));
  for (const n of [1, 2]) await publish("feed", `${n}`);
  const fill = async () => (await publish("other", "x".repeat(20_000)), letters);
  await expect.poll(fill, POLL).toEqual(["MAILBOX_FULL 2"]);
});

test("a waiting message becomes a dead letter when it is as old as the stream allows", async () => {
  const { letters, publish } = await withStuckSubscriber({ topicAgeMs: 5000 });
  for (const n of [1, 2]) await publish("feed", `feed ${n}`);
  await expect.poll(() => letters, POLL).toEqual(["MAILBOX_FULL feed 2"]);
});

test("waiting messages become dead letters when a deployment ends the subscription", async () => {
  const { letters, publish, node, lines } = await withStuckSubscriber({});
  for (const n of [1, 2]) await publish("feed", `feed ${n}`);
  await expect
    .poll(() => lines().map(({ msg }) => msg), POLL)
    .toContain("topic messages can't be accepted now");
  // The task's failure becomes a warning in the node's status if it lasts.
  await expect
    .poll(
      () => JSON.stringify(lines().filter(({ task }) => task === "draining the topic stream")),
      POLL,
    )
    .toContain("are stuck: default/sequence.");
  await node.deploy("sequence", "{limits: {mailboxMessagesMax: 1}}");
  await expect.poll(() => letters, POLL).toEqual(["TOPIC_NOT_ALLOWED feed 2"]);
});
