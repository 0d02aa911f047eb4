/** A node on NATS servers with the settings and topologies that operators use. */
import { join } from "node:path";
import { jetstream } from "@nats-io/jetstream";
import { connect, type NodeConnectionOptions } from "@nats-io/transport-node";
import { afterAll, expect, test } from "vitest";
import { reservePort } from "../../support/ports.ts";
import { fixtureModule, manifest } from "../../support/wire.ts";
import { startNats, startNode } from "./node-process.ts";
import { removeFolders, temporaryFolder } from "./support.ts";

const STORE_BYTES = 4 * 1024 ** 3;
/** More than the smallest limit of the servers below. */
const MESSAGES = 12;

afterAll(removeFolders);

const pem = (name: string): string => join(import.meta.dirname, "tls", `${name}.pem`);

/** Sends and publishes to an agent, before and after a kill of the node. */
async function expectNodeToWork(
  url: string,
  sets: readonly string[],
  clientOptions: NodeConnectionOptions,
): Promise<void> {
  await using client = await connect(clientOptions);
  const js = jetstream(client);
  for (const round of [1, 2]) {
    const { wire, server } = await startNode(url, { sets: ["partitions.count=2", ...sets] });
    if (round === 1)
      await wire.deploy(manifest("adder", "{subscribe: [news]}"), fixtureModule("adder"));
    for (let n = 0; n < MESSAGES; n++) {
      // The second start reads the dead letters of these.
      await js.publish("caxton.v1.send.default.nobody.a", "1");
      await js.publish("caxton.v1.send.default.adder.default", "1");
      await js.publish("caxton.v1.topic.news", "1");
      await wire.askText("default/adder/default", "0");
    }
    const sum = async () => parseInt(await wire.askText("default/adder/default", "0"));
    await expect.poll(sum).toBe(round * MESSAGES * 2);
    await server.kill("SIGKILL");
  }
}

test("works with required sizes, low limits for consumers, and TLS before the greeting", async () => {
  const account = "max_bytes_required: true, max_ack_pending: 5, max_mem: 0";
  const limits = "max_request_batch: 5, duplicate_window: 30s";
  const store = `store_dir: "${temporaryFolder()}", max_file_store: ${STORE_BYTES}`;
  const files = `cert_file: "${pem("server")}", key_file: "${pem("server-key")}"`;
  const server = await startNats({
    jetstream: false,
    configuration: `
      jetstream { ${store}, limits { ${limits} } }
      accounts { A { jetstream { ${account} }, users: [{ user: a }] } }
      no_auth_user: a
      tls { ${files}, handshake_first: false }`,
  });
  const { url, port, pid } = server;
  // The start of a test's server waits for a plain greeting.
  server.reconfigure((text) => text.replace("handshake_first: false", "handshake_first: true"));
  process.kill(pid!, "SIGHUP");
  await expect.poll(() => server.log()).toContain("Reloaded server configuration");
  const tls = { caFile: pem("ca"), handshakeFirst: true };
  const sets = [`storage.nats.tls.ca=${pem("ca")}`];
  await expectNodeToWork(url, sets, { servers: `localhost:${port}`, tls });
});

test("reaches the streams of another domain through a leaf node", async () => {
  const port = await reservePort();
  const store = `store_dir: "${temporaryFolder()}", max_file_store: ${STORE_BYTES}`;
  const hub = await startNats({
    jetstream: false,
    configuration: `jetstream { ${store}, domain: hub }\nleafnodes { listen: "127.0.0.1:${port}" }`,
  });
  const leaf = await startNats({
    jetstream: false,
    configuration: `server_name: leaf\nleafnodes { remotes: [{ url: "nats://127.0.0.1:${port}" }] }`,
  });
  await expectNodeToWork(leaf.url, ["storage.nats.domain=hub"], { servers: hub.url });
});

test("uses the streams of another account through an API prefix", async () => {
  const services = ["$JS.ACK.>", "_caxton.>", "caxton.v1.events.>", "caxton.v1.topic.>"];
  const exports = services.map((subject) => `{ service: "${subject}" }`);
  const imports = services.map(
    (subject) => `{ service: { account: STORE, subject: "${subject}" } }`,
  );
  const { url } = await startNats({
    storeBytesMax: STORE_BYTES,
    user: "store",
    password: "store",
    configuration: `
      accounts {
        STORE {
          jetstream: enabled
          users: [{ user: store, password: store }]
          exports: [{ service: "$JS.API.>", response_type: stream }, ${exports.join()}]
        }
        NODE {
          users: [{ user: node }]
          imports: [
            { service: { account: STORE, subject: "$JS.API.>" }, to: "JS.store.API.>" }, ${imports.join()}
          ]
        }
      }
      no_auth_user: node`,
  });
  const client = { servers: url, user: "store", pass: "store" };
  await expectNodeToWork(url, ["storage.nats.apiPrefix=JS.store.API"], client);
});
