/** Excerpts of the history need cluster version 8, and are also made of what the last release has written. */
import { expect, onTestFinished, test } from "vitest";
import { connect } from "../../sdk/client-ts/index.ts";
import { CROWDED, deployTeller, flood } from "../history/crowded-node.ts";
import { turn } from "../history/reverted-agent.ts";
import { filesWith } from "../support/erasure.ts";
import type { ServerOptions } from "../support/server.ts";
import { startNode, temporaryDirectory } from "./nodes.ts";
import { launcherOf, PREVIOUS, PREVIOUS_CLUSTER_VERSION } from "./versions.ts";

test("makes no excerpt that the last release would delete, and keeps that release's turns in one later", async () => {
  const directory = temporaryDirectory();
  const start = async (options: ServerOptions) => {
    const { server } = await startNode({ directory, sets: CROWDED, ...options });
    const client = connect({ endpoint: server.endpoint });
    onTestFinished(() => client.close());
    return { server, client };
  };
  const launcher = launcherOf(PREVIOUS);
  let { server, client } = await start({ launcher });
  for (const agent of ["pay/bank", "shop/upload"]) await deployTeller(client, agent);
  await server.kill("SIGTERM");

  const held = [...CROWDED, `cluster.versionMax=${PREVIOUS_CLUSTER_VERSION}`];
  ({ server, client } = await start({ sets: held }));
  await client.ask("pay/bank/a", "note one");
  await flood(server, client);
  expect(filesWith('"excerpts"', directory)).toEqual([]);
  await server.kill("SIGTERM");

  ({ server, client } = await start({
    launcher,
    sets: [...CROWDED, "retention.logBytesMax=20000000"],
  }));
  for (const note of ["two", "three"]) await client.ask("pay/bank/a", `note ${note}`);
  await server.kill("SIGTERM");

  ({ server, client } = await start({}));
  await flood(server, client);
  const request = { address: "pay/bank/a", expression: "notes.join()", at: turn(2) };
  expect((await client.history.evaluateActor(request)).value!.json).toBe('"one,two"');
}, 240_000);
