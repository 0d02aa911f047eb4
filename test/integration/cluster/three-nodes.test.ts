/** Three nodes work as one server, and go on when one of them is killed. */
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { jetstream } from "@nats-io/jetstream";
import { connect } from "@nats-io/transport-node";
import { afterAll, beforeAll, expect, test } from "vitest";
import type { SubscribeMessagesResponse } from "../../../src/gen/caxton/v1/message.ts";
import { TestCluster } from "../../support/cluster.ts";
import { runCommand } from "../../support/command-line.ts";
import { bytes, fixtureModule, manifest, Wire } from "../../support/wire.ts";

const ACTORS = 12;
/** Each caller pauses this much longer than the one before, so that they don't call in bursts. */
const PAUSE_STEP_MS = 5;

let cluster: TestCluster;

beforeAll(async () => {
  cluster = await TestCluster.start(["a", "b", "c"]);
  await cluster.node("a").wire.deploy(manifest("adder"), fixtureModule("adder"));
});

afterAll(() => cluster.dispose());

async function sumOf(wire: Wire, receiver: string): Promise<number> {
  return Number((await wire.askText(receiver, "0")).split(" ")[0]);
}

test("a subscriber gets the messages of all nodes once, also after it has resumed on another node", async () => {
  const { wire } = cluster.node("a");
  const sendAll = (round: string): Promise<unknown> =>
    Promise.all(
      Array.from({ length: ACTORS }, (_, actor) =>
        wire.send({
          receiver: `default/adder/s${actor}`,
          id: `${round}-${actor}`,
          content: bytes("1"),
        }),
      ),
    );
  const ids = (round: string): string[] =>
    Array.from({ length: ACTORS }, (_, actor) => `${round}-${actor}`).sort();
  const live = await watch(cluster.node("a").wire, "");
  await sendAll("live");
  await expect.poll(() => [...live.ids].sort()).toEqual(ids("live"));
  live.stop();
  await sendAll("missed");
  const resumed = await watch(cluster.node("b").wire, live.token());
  await sendAll("later");
  await expect
    .poll(() => [...resumed.ids].sort())
    .toEqual([...ids("missed"), ...ids("later")].sort());
  resumed.stop();
});

test("callers notice nothing while a node is stopped, started again and given partitions", async () => {
  const wires = ["a", "c"].map((id) => cluster.node(id).wire);
  let isOver = false;
  const callers = Array.from({ length: ACTORS }, async (_, actor) => {
    for (let calls = 1; !isOver; calls++) {
      const sum = await wires[calls % 2]!.askText(`default/adder/m${actor}`, "1");
      expect(sum.split(" ")[0]).toBe(String(calls));
      await delay(actor * PAUSE_STEP_MS);
    }
  });
  const restart = async (): Promise<void> => {
    await cluster.add("b", await cluster.stop("b", "SIGTERM"));
    const env = { CAXTON_ENDPOINT: cluster.node("a").server.endpoint };
    const moved = await runCommand(["cluster", "rebalance", "--wait"], env);
    expect(moved.stdout).toContain("b 1");
    isOver = true;
  };
  await Promise.all([restart(), ...callers]);
});

test("every node answers for all actors, and a killed node takes nothing with it", async () => {
  const wires = [...cluster.nodes.values()].map(({ wire }) => wire);
  const add = async (wire: Wire, actor: number, id: string): Promise<void> => {
    const receiver = `default/adder/k${actor}`;
    await wire.send({ receiver, id, contentType: "text/plain", content: bytes("1") });
  };
  for (const [i, wire] of wires.entries()) {
    for (let actor = 0; actor < ACTORS; actor++) await add(wire, actor, `${i}-${actor}`);
  }
  for (const wire of wires) {
    for (let actor = 0; actor < ACTORS; actor++)
      expect(await sumOf(wire, `default/adder/k${actor}`)).toBe(3);
  }
  const listed = clientOfAll();
  await sumOf(listed, "default/adder/k0");
  const killed = cluster.kill("b");
  const rest = [cluster.node("a").wire, cluster.node("c").wire, listed];
  await Promise.all(
    Array.from({ length: ACTORS }, (_, actor) => add(rest[actor % 3]!, actor, `after-${actor}`)),
  );
  await killed;
  for (const wire of rest) {
    for (let actor = 0; actor < ACTORS; actor++)
      expect(await sumOf(wire, `default/adder/k${actor}`)).toBe(4);
  }
  listed.close();
  // A new node with the name of the lost one takes its place.
  const { wire } = await cluster.add("b");
  for (let actor = 0; actor < ACTORS; actor++)
    expect(await sumOf(wire, `default/adder/k${actor}`)).toBe(4);
});

test("what NATS clients send is handled once, on whatever node, also when one is killed", async () => {
  const connection = await connect({ servers: cluster.nats.url });
  const publisher = jetstream(connection);
  const rounds = 40;
  for (let round = 0; round < rounds; round++) {
    if (round === rounds / 2) void cluster.kill("c");
    const sent = Array.from({ length: ACTORS }, (_, actor) =>
      publisher.publish(`caxton.v1.send.default.adder.n${actor}`, "1"),
    );
    await Promise.all(sent);
  }
  await connection.close();
  const { wire } = cluster.node("b");
  for (let actor = 0; actor < ACTORS; actor++) {
    await expect.poll(() => sumOf(wire, `default/adder/n${actor}`)).toBe(rounds);
  }
});

/** A gRPC client without the client library, with the addresses of all nodes and the settings that the docs recommend. */
function clientOfAll(): Wire {
  const page = readFileSync(join(import.meta.dirname, "../../../docs/operate/cluster.md"), "utf8");
  const [, settings] = /```json\n([^]*?)```/.exec(page)!;
  const addresses = [...cluster.nodes.values()].map(({ server }) => server.endpoint);
  return new Wire(`ipv4:${addresses.join(",")}`, { "grpc.service_config": settings! });
}

/** Subscribes to the messages that the agent gets. Resolves when the subscription has started. */
async function watch(wire: Wire, resumeToken: string) {
  const seen: string[] = [];
  let token = resumeToken;
  const filter = { address: "default/adder", performatives: [], conversationId: "" };
  const call = wire.messages.subscribeMessages({
    ...filter,
    repliesFrom: "",
    client: "",
    resumeToken,
  });
  call.on("error", () => undefined);
  call.on("data", (event: SubscribeMessagesResponse) => {
    if (event.message?.sender === "client") seen.push(event.message.id);
    if (event.resumeToken !== "") token = event.resumeToken;
  });
  await once(call, "metadata");
  return {
    ids: seen,
    token: () => token,
    stop: () => {
      call.cancel();
    },
  };
}
