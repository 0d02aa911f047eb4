/** A restarted node is ready when its own nats-server has all data, whatever the state of the other servers. */
import { connect } from "@nats-io/transport-node";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { connect as connectClient } from "../../sdk/client-ts/index.ts";
import { clusterKeys } from "../../src/storage/jetstream/nats-server/cluster-keys.ts";
import { reservePort } from "../support/ports.ts";
import { NODE_USER } from "../../src/storage/jetstream/nats-server/managed-config.ts";
import { removeFolders } from "../integration/nats/support.ts";
import { fixtureModule, manifest } from "../support/wire.ts";
import { addToAll, clientOf, PATIENTLY, REPEATING, statusAt } from "./clients.ts";
import { IDS, Machines } from "./machines.ts";

const machines = new Machines();

beforeAll(async () => {
  await machines.setAddresses(1);
  await machines.start(...IDS);
  await machines.node("a").wire.deploy(manifest("adder"), fixtureModule("adder"));
});

afterAll(async () => {
  await machines.dispose();
  removeFolders();
});

/** Creates a stream that only two of the servers keep, so that neither can complete its copy without the other. */
async function streamOnTwo(): Promise<[string, string]> {
  const secret = machines.optionsOf("a").env!["CAXTON_CLUSTER_SECRET"]!;
  const login = { user: NODE_USER, pass: clusterKeys(secret, "default").node };
  const nats = await connect({ servers: `${machines.hostOf("a")}:${machines.natsPort}`, ...login });
  const name = "CAXTON_default_PAIR";
  const config = JSON.stringify({ name, subjects: ["pair"], num_replicas: 2, max_bytes: 1024 });
  const answer = await nats.request(`$JS.API.STREAM.CREATE.${name}`, config, { timeout: 30_000 });
  await nats.close();
  const { cluster } = answer.json<{ cluster: { leader: string; replicas: { name: string }[] } }>();
  return [cluster.leader, cluster.replicas[0]!.name];
}

test("a restarted node gets ready while another one is lost", async () => {
  await machines.stop("SIGTERM", "c");
  await addToAll(clientOf(machines.node("a"), REPEATING), "k", 1);
  await machines.stop("SIGKILL", "b");
  await machines.start("c");
  const client = clientOf(machines.node("c"), REPEATING);
  await addToAll(client, "k", 2);
  await expect.poll(async () => (await statusAt(client)).incompleteCopies).toEqual(["b"]);
  await machines.start("b");
});

test("a restarted node is not ready until its copy is complete", async () => {
  const [restarted, other] = await streamOnTwo();
  await machines.stop("SIGTERM", other);
  await machines.stop("SIGTERM", restarted);
  const [grpc, http] = [await reservePort(), await reservePort()];
  const sets = [`api.grpc.port=${grpc}`, `api.http.port=${http}`, "log.level=info"];
  const waits = Promise.withResolvers<string>();
  const logged = (line: string): void => {
    if (line.includes("to complete its copy")) waits.resolve("waits");
  };
  machines.options.set(restarted, { ...machines.options.get(restarted)!, sets, logged });
  const starting = machines.start(restarted);
  const readyz = async () => (await fetch(`http://127.0.0.1:${http}/readyz`)).text();
  await expect.poll(readyz, PATIENTLY).not.toContain("starting");
  // The node is also not ready while its first check runs, so the test waits for a result.
  expect(await Promise.race([waits.promise, starting.then(() => "ready")])).toBe("waits");

  const reason = "storage: the node's copy of the data is not complete yet";
  const client = connectClient({ endpoint: `127.0.0.1:${grpc}`, ...REPEATING });
  onTestFinished(() => client.close());
  await addToAll(client, "meanwhile", 1);
  expect(await readyz()).toContain(reason);
  expect((await client.node.getStatus({})).status!.notReady).toContain(reason);
  expect(machines.running.has(restarted)).toBe(false);

  await Promise.all([starting, machines.start(other)]);
  await expect.poll(readyz, PATIENTLY).toBe("ready\n");
});
