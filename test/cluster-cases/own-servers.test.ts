/** Three nodes with their own nats-servers lose machines and disks, and get new addresses. The cases share the data. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { removeFolders, temporaryFolder } from "../integration/nats/support.ts";
import { runServerToItsEnd } from "../support/server.ts";
import { bytes, fixtureModule, manifest, refusal } from "../support/wire.ts";
import { actorsOf, addToAll, clientOf, PATIENTLY, REPEATING, spreadOver } from "./clients.ts";
import { IDS, Machines } from "./machines.ts";

const machines = new Machines();
let sum = 0;

beforeAll(async () => {
  await machines.setAddresses(1);
  await machines.start(...IDS);
  await machines.node("a").wire.deploy(manifest("adder"), fixtureModule("adder"));
});

afterAll(async () => {
  await machines.dispose();
  removeFolders();
});

/** Expects through each of the nodes that all earlier additions have taken effect once. */
async function addThrough(...ids: string[]): Promise<void> {
  for (const id of ids) await addToAll(clientOf(machines.node(id), REPEATING), "k", ++sum);
}

const whole = () => spreadOver(clientOf(machines.node("a")), IDS);

test("the leader's machine is lost with its nats-server, and comes back", async () => {
  const { leader } = await whole();
  await addThrough(...IDS);
  await machines.stop("SIGKILL", leader);
  // These clients don't repeat their messages.
  for (const id of IDS) if (id !== leader) await addToAll(clientOf(machines.node(id)), "k", ++sum);
  await machines.start(leader);
  await whole();
  await addThrough(leader);
});

test("a node restarts its nats-server after a crash", async () => {
  await whole();
  const crashed = machines.natsPid("b");
  process.kill(crashed, "SIGKILL");
  await addThrough(...IDS);
  // A server that led no stream is missed by nothing.
  await expect.poll(() => machines.natsPid("b"), PATIENTLY).not.toBe(crashed);
  await whole();
});

test("nothing is stored while two machines are off, and the cluster continues when one is back", async () => {
  const { partitions } = await whole();
  await machines.stop("SIGKILL", "b", "c");
  const messages = actorsOf("adder", "k").map((receiver) => ({ receiver, id: "without-majority" }));
  const { wire } = machines.node("a");
  const streaming = clientOf(machines.node("a"), { timeoutMs: PATIENTLY.timeout });
  const streamed = actorsOf("adder", "streamed");
  const sends = Promise.allSettled(streamed.map((actor) => streaming.send(actor, "1")));
  const asks = Promise.allSettled(streamed.map((actor) => streaming.ask(actor, "1")));
  const refused = await Promise.all(
    messages.map((message) => refusal(wire.send({ ...message, content: bytes("1") }))),
  );
  // The first code is for the partitions of the remaining node, the second one for those of the others.
  expect(new Set(refused.map(({ detail }) => detail?.code))).toEqual(
    new Set(["STORAGE_UNAVAILABLE", "PARTITION_UNAVAILABLE"]),
  );
  await sends;
  await machines.start("b");
  await asks;
  const client = clientOf(machines.node("a"), REPEATING);
  await Promise.all(messages.map(({ receiver, id }) => client.send(receiver, bytes("1"), { id })));
  sum++;
  await addThrough("a", "b");
  // An ask that went on waiting would have overtaken the retry of the send before it.
  const dropped = streamed.filter((_, p) => partitions[p]!.owner !== "a");
  for (const actor of dropped) expect((await client.ask(actor, "1")).text).toBe("1 1");
  await machines.start("c");
});

test("all nodes stop, and come back with new addresses and ports", async () => {
  await whole();
  await machines.stop("SIGTERM", ...IDS);
  await machines.setAddresses(11);
  await machines.start(...IDS);
  await addThrough(...IDS);
});

test("all machines crash, and come back with addresses that others had", async () => {
  await whole();
  await machines.stop("SIGKILL", ...IDS);
  await machines.setAddresses(12);
  await machines.start(...IDS);
  await addThrough(...IDS);
});

describe("in the place of a stopped node", () => {
  /** The node stays stopped until the last of these tests has ended. */
  async function stopC(): Promise<void> {
    if (!machines.running.has("c")) return;
    await whole();
    await machines.stop("SIGTERM", "c");
  }

  afterAll(async () => {
    if (!machines.running.has("c")) await machines.start("c");
  });

  test("refuses a second node with the id of a running one", async () => {
    await stopC();
    const { sets = [], env = {} } = machines.optionsOf("c");
    const { stderr } = await runServerToItsEnd({ sets: [...sets, "node.id=a"], env });
    expect(stderr).toContain("a is the id of another running node");
    await addThrough("a", "b");
  });

  test("refuses the data directory of another cluster with the same secret, before its server joins", async () => {
    const other = new Machines();
    await other.setAddresses(21);
    await other.start(...IDS).finally(() => other.dispose());
    await stopC();
    const { directory } = other.options.get("c")!;
    const options = { ...machines.optionsOf("c"), directory };
    const { stderr } = await runServerToItsEnd(options, /started the node's nats-server/);
    expect(stderr).toContain(`${directory} holds data of another cluster with the same secret`);
    expect(stderr).not.toContain("started the node's nats-server");
    await addThrough("a", "b");
  });

  test("refuses a data directory with another secret", async () => {
    await stopC();
    const env = { CAXTON_CLUSTER_SECRET: "the secret of another cluster" };
    const { stderr } = await runServerToItsEnd({ ...machines.optionsOf("c"), env });
    expect(stderr).toContain(
      "holds data of another cluster, or of this cluster with another secret",
    );
  });
});

test("a node that joins with an empty directory fetches all data, and its old one is refused", async () => {
  await whole();
  await machines.stop("SIGKILL", "c");
  const old = machines.optionsOf("c");
  machines.options.set("c", { directory: temporaryFolder() });
  await machines.start("c");
  await machines.stop("SIGTERM", "c");
  const { stderr } = await runServerToItsEnd(old, /started the node's nats-server/);
  expect(stderr).toContain("holds outdated data: the cluster has replaced or removed c since");
  await machines.start("c");
  await whole();
  // Writes now need the server that was empty.
  await machines.stop("SIGKILL", "a");
  await addThrough("b", "c");
});

test("a node that starts without a majority ends when it finds other data", async () => {
  await machines.stop("SIGTERM", "b");
  writeFileSync(join(machines.options.get("a")!.directory, "nats/data-id"), "other data");
  await expect(machines.start("a")).rejects.toThrow("another cluster with the same secret");
});
