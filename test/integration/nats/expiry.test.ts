/** Actors don't expire while NATS holds up a message for them. */
import { jetstream, jetstreamManager } from "@nats-io/jetstream";
import { pino } from "pino";
import { expect, onTestFinished, test } from "vitest";
import { partitionOfReceiver } from "../../../src/actors/message/address.ts";
import { ignoring } from "../../../src/base/errors.ts";
import { EVENT_CONSUMER } from "../../../src/api/index.ts";
import { earlierMetadata } from "../../../src/api/nats/streams.ts";
import { loadConfig } from "../../../src/base/config/config.ts";
import { startKernel } from "../../../src/node/start-kernel.ts";
import { openEmbeddedStorage } from "../../../src/storage/index.ts";
import {
  connectAs,
  newDirectory,
  startDoorNode,
  startDoorServer,
} from "../../support/gateway-node.ts";
import { bytes, fixtureModule, manifest } from "../../support/wire.ts";

const POLL = { timeout: 30_000 };
const TINY_MAILBOX = "limits: {mailboxMessagesMax: 1}";

async function started(partitions: number) {
  const [directory, server] = [newDirectory(), await startDoorServer()];
  const node = await startDoorNode({ directory: directory.path, server, partitions });
  const client = await connectAs(server, "client");
  onTestFinished(async () => {
    await Promise.all([client.close(), node.stop()]);
    await server.dispose();
    directory.remove();
  });
  const { actors, messages } = node.kernel;
  const actor = (address: string) =>
    actors.get(`default/${address}`).catch(ignoring("ACTOR_NOT_FOUND"));
  const send = (address: string, text: string) =>
    messages.send({ receiver: `default/${address}`, content: bytes(text) });
  return {
    node,
    server,
    actor,
    send,
    publish: (subject: string, text: string) =>
      jetstream(client).publish(`caxton.v1.${subject}`, text),
    /** Creates an actor, and waits for its expiry. Older actors that nothing holds up are due by then. */
    seeExpire: async (address: string, meanwhile?: () => Promise<unknown>) => {
      await send(address, "1");
      await expect.poll(async () => (await meanwhile?.(), actor(address)), POLL).toBeUndefined();
    },
  };
}

test("a subscriber outlasts a stall that another subscriber causes, and expires in steady traffic", async () => {
  const { node, actor, send, publish, seeExpire } = await started(1);
  await node.deploy("probe", `{subscribe: [feed], ${TINY_MAILBOX}}`);
  await node.deploy("echo", "{expireAfterIdleMs: 2s}");
  await node.deploy("adder", "{subscribe: [feed], expireAfterIdleMs: 1s}");
  await node.kernel.agents.suspend("default", "probe", "to be full");
  await send("probe/default", "count 1");
  for (const text of ["1", "2"]) await publish("topic.feed", text);
  await send("adder/default", "1");
  await seeExpire("echo/a");
  expect(await actor("adder/default")).toBeDefined();
  await node.kernel.agents.delete("default", "probe");
  await seeExpire("adder/other", () => publish("topic.feed", "1"));
});

test("a subscriber outlasts a restored topic message, which may be older than its time says", async () => {
  const { node, server, actor, send, publish, seeExpire } = await started(1);
  await node.deploy("probe", `{subscribe: [feed], ${TINY_MAILBOX}}`);
  await node.deploy("echo", "{expireAfterIdleMs: 2s}");
  await node.deploy("adder", "{subscribe: [other]}");
  await send("adder/idle", "1");
  await seeExpire("echo/a");
  await node.kernel.agents.suspend("default", "probe", "to be full");
  await send("probe/default", "count 1");
  const { stream, seq } = await publish("topic.feed", "1");
  const admin = await connectAs(server, "node");
  onTestFinished(() => admin.close());
  const { streams } = await jetstreamManager(admin);
  const { metadata } = (await streams.info(stream)).config;
  const restored = earlierMetadata([
    { name: stream, created: "earlier", isCertain: true, upTo: seq },
  ]);
  await streams.update(stream, { metadata: { ...metadata, ...restored } });
  await node.deploy("adder", "{subscribe: [other], expireAfterIdleMs: 1s}");
  for (let n = 0; n < 2; n++) await seeExpire("echo/a");
  expect(await actor("adder/idle")).toBeDefined();
  await node.kernel.agents.delete("default", "probe");
  await expect.poll(() => actor("adder/idle"), POLL).toBeUndefined();
});

test("an actor outlasts the waiting sends of another partition that fill their shared consumer", async () => {
  const { node, actor, send, publish, seeExpire } = await started(32);
  await node.deploy("probe", `{${TINY_MAILBOX}}`);
  await node.deploy("adder");
  await node.kernel.agents.suspend("default", "probe", "to be full");
  await send("probe/a", "count 1");
  const full = (await actor("probe/a"))!.partition;
  const keys = Array.from({ length: 400 }, (_, i) => `k${i}`);
  const keyIn = (partition: number) =>
    keys.find((key) => partitionOfReceiver(`default/adder/${key}`, 32) === partition)!;
  const [held, free] = [keyIn(full ^ 16), keyIn(full ^ 1)];
  for (let n = 0; n < 90; n++) await publish("send.default.probe.a", "0".repeat(50_000));
  await publish(`send.default.adder.${held}`, "1");
  await send(`adder/${held}`, "1");
  expect((await actor(`adder/${held}`))!.partition).toBe(full ^ 16);
  await node.deploy("adder", "{expireAfterIdleMs: 1s}");
  for (let n = 0; n < 2; n++) await seeExpire(`adder/${free}`);
  expect(await actor(`adder/${held}`)).toBeDefined();
  await node.kernel.agents.delete("default", "probe");
  await seeExpire(`adder/${held}`, () => publish("send.default.adder.busy", "1"));
});

/** Returns a function that looks up an idle actor, in a kernel whose gateway never starts. */
async function idleActor(expireAfterIdleMs: string, expectedConsumer?: string) {
  const directory = newDirectory();
  const sets = [`storage.directory=${directory.path}`, "workers.count=1", "partitions.count=1"];
  const config = loadConfig({ sets: [...sets, "storage.sizeBytesMax=67108864"] });
  const storage = await openEmbeddedStorage(config.storage);
  const log = pino({ enabled: false });
  const kernel = await startKernel({ storage, config, log, expectedConsumer });
  onTestFinished(async () => {
    await kernel.stop();
    await storage.close();
    directory.remove();
  });
  await kernel.agents.deploy({
    manifest: manifest("adder", `{expireAfterIdleMs: ${expireAfterIdleMs}}`),
    source: { kind: "module", bytes: fixtureModule("adder") },
    resetMemory: false,
  });
  await kernel.messages.send({ receiver: "default/adder/a", content: bytes("1") });
  return () => kernel.actors.get("default/adder/a").catch(ignoring("ACTOR_NOT_FOUND"));
}

test("nothing expires before the gateway has started", async () => {
  const withNats = await idleActor("1s", EVENT_CONSUMER);
  await expect.poll(await idleActor("2s"), POLL).toBeUndefined();
  expect(await withNats()).toBeDefined();
});
