/** A message of a stream is handled or becomes a dead letter, but not both, although a restart reads it again. */
import { jetstream, jetstreamManager } from "@nats-io/jetstream";
import { expect, onTestFinished, test } from "vitest";
import {
  connectAs,
  newDirectory,
  startDoorNode,
  startDoorServer,
} from "../../support/gateway-node.ts";
import { listeningLog } from "./support.ts";

const LETTERS = "CAXTON_test_DEAD_LETTERS";

/** Has a suspended agent whose mailboxes take one message. */
async function start(partitions = 1) {
  const [directory, server] = [newDirectory(), await startDoorServer()];
  const { log, lines } = listeningLog();
  const options = { directory: directory.path, server, partitions, log };
  const [client, own] = [await connectAs(server, "client"), await connectAs(server, "node")];
  const scene = {
    node: await startDoorNode(options),
    streams: (await jetstreamManager(own)).streams,
    letters: new Set<string>(),
    publish: (subject: string, text: string) =>
      jetstream(client).publish(`caxton.v1.${subject}`, text),
    logged: () => lines().map(({ msg }) => msg),
    total: async (): Promise<string> => {
      const { value } = await scene.node.kernel.actors.getState("default/adder/default", "total");
      return Buffer.from(value).toString();
    },
    unsettled: async (): Promise<number> =>
      (await scene.streams.info("CAXTON_test_SEND")).state.messages,
    async restart(between: () => Promise<unknown>, sets: string[] = []) {
      await scene.node.stop();
      await between();
      scene.node = await startDoorNode({ ...options, sets });
    },
  };
  onTestFinished(async () => {
    await Promise.all([client.close(), own.close(), scene.node.stop()]);
    await server.dispose();
    directory.remove();
  });
  client.subscribe("caxton.v1.events.dead-letter", {
    callback: (_error, { data }) => void scene.letters.add(Buffer.from(data).toString()),
  });
  await scene.node.deploy("adder", "{subscribe: [feed], limits: {mailboxMessagesMax: 1}}");
  await scene.node.kernel.agents.suspend("default", "adder", "to be full");
  return scene;
}

test("a message with a dead letter is not accepted when the reason is gone", async () => {
  const scene = await start();
  const { streams, letters, publish } = scene;
  // The stream stores the letters, but the node never learns that.
  await streams.update(LETTERS, { no_ack: true });
  for (const text of ["1", "20"]) await publish("topic.feed", text);
  await expect.poll(scene.logged).toContain("topic messages can't be accepted now");
  await publish("send.default.echo.a", "sent");
  await scene.node.deploy("adder");
  await expect.poll(() => [...letters].toSorted()).toEqual(["20", "sent"]);
  await scene.node.deploy("echo");
  await scene.node.deploy("adder", "{subscribe: [feed]}");
  await scene.node.kernel.agents.resume("default", "adder");
  await scene.restart(() => streams.update(LETTERS, { no_ack: false }));
  await publish("topic.feed", "300");
  await expect.poll(scene.total).toBe("301 2");
  await expect.poll(scene.unsettled).toBe(0);
  await expect(scene.node.kernel.actors.getState("default/echo/a", "none")).rejects.toMatchObject({
    code: "ACTOR_NOT_FOUND",
  });
});

test("an accepted message gets no dead letter when the limits are lower", async () => {
  const scene = await start();
  const { letters, publish } = scene;
  await scene.node.deploy("sequence");
  for (const text of ["1", "2"]) await publish("send.default.adder.stuck", text);
  // It overtakes the waiting message, and so stays in the stream.
  await publish("send.default.sequence.a", "accepted".repeat(100));
  await publish("send.default.nobody.a", "first");
  await expect.poll(() => [...letters]).toEqual(["first"]);
  await scene.restart(() => Promise.resolve(), ["limits.messageBytesMax=100"]);
  await publish("send.default.nobody.a", "second");
  await expect.poll(() => [...letters]).toEqual(["first", "second"]);
});

test("the send stream is emptied after a restart, although a consumer reads several partitions", async () => {
  const scene = await start(32);
  await scene.node.deploy("sequence");
  for (const text of ["1", "2"]) await scene.publish("send.default.adder.stuck", text);
  // Some partitions get none of these, and so make their consumers read them all again.
  for (let key = 0; key < 16; key++) await scene.publish(`send.default.sequence.${key}`, "1");
  const { actors } = scene.node.kernel;
  for (let key = 0; key < 16; key++)
    await expect.poll(() => actors.get(`default/sequence/${key}`)).toBeDefined();
  await scene.restart(() => Promise.resolve());
  await scene.node.kernel.agents.resume("default", "adder");
  await expect.poll(scene.unsettled).toBe(0);
});
