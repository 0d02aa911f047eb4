/** Reverts and forks of actors that are larger than a frame and a NATS message, while servers are killed. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { connect } from "../../sdk/client-ts/index.ts";
import { TestCluster } from "../support/cluster.ts";
import { startServerProcess } from "../support/server.ts";
import { deployCode, shopCode, tell, turn } from "./reverted-agent.ts";

const ADDRESS = "default/shop/large";
/** Memory that can't be compressed. */
const NOISE = "noise 3000000";

test("a kill between the parts of a revert changes nothing, and one after it keeps the revert", async () => {
  const directory = mkdtempSync(join(tmpdir(), "caxton-revert-"));
  const sets = [
    "partitions.count=1",
    "limits.frameBytesMax=163840",
    "limits.effectsBytesMax=32768",
    "limits.messageBytesMax=16384",
  ];
  const start = async (env = {}) => {
    const server = await startServerProcess({ directory, sets, env });
    const client = connect({ endpoint: server.endpoint, attemptsMax: 1 });
    onTestFinished(async () => {
      client.close();
      await server.dispose();
    });
    return { server, client };
  };
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const request = { address: ADDRESS, to: turn(2), ifTurn: 3 };

  // The copy takes about 17 frames, and all before it about 10.
  let { server, client } = await start({ CAXTON_FAULT_POINT: "log.after-append-before-ack:16" });
  const limits = { effectsBytesMax: 32_768, messageBytesMax: 16_384 };
  await deployCode(client, "shop", shopCode(), { limits });
  const { noise } = await tell(client, ADDRESS, NOISE, "add a", "add b");
  await expect(client.actors.revertActor(request)).rejects.toThrow();
  expect((await server.ended).signal).toBe("SIGKILL");

  ({ server, client } = await start());
  const { actor } = await client.actors.getActor({ address: ADDRESS });
  expect(actor).toMatchObject({ turns: 3, stateKeys: 2 });
  expect(await client.actors.revertActor(request)).toMatchObject({ duplicate: false });
  await server.kill("SIGKILL");

  ({ client } = await start());
  expect(await client.actors.revertActor(request)).toMatchObject({ duplicate: true });
  expect(await tell(client, ADDRESS, "show")).toMatchObject({
    items: ["a"],
    keys: ["item-a"],
    noise,
  });
});

test("each node of a cluster reverts and forks, and the others keep that when one is lost", async () => {
  const cluster = await TestCluster.start(["a", "b", "c"]);
  const clients = ["a", "b", "c"].map((id) =>
    connect({ endpoint: cluster.node(id).server.endpoint }),
  );
  onTestFinished(async () => {
    for (const client of clients) client.close();
    await cluster.dispose();
  });
  const [first, , last] = clients;
  await deployCode(first!, "shop", shopCode());
  const { noise } = await tell(first!, ADDRESS, NOISE, "add a", "add b", "add c");
  for (const [i, { actors }] of clients.entries()) {
    await actors.revertActor({ address: ADDRESS, to: turn(4 - i), ifTurn: 4 + i });
    await actors.forkActor({ address: ADDRESS, key: `fork-${i}` });
  }
  await cluster.kill("a");
  const expected = {
    large: ["a"],
    "fork-0": ["a", "b", "c"],
    "fork-1": ["a", "b"],
    "fork-2": ["a"],
  };
  for (const [key, items] of Object.entries(expected)) {
    expect(await tell(last!, `default/shop/${key}`, "show")).toMatchObject({ items, noise });
  }
});
