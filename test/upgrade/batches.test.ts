/** The client library with a node of the release that has no stream of messages, alone and in a cluster with a new node. */
import { expect, onTestFinished, test } from "vitest";
import { connect } from "../../sdk/client-ts/index.ts";
import { spreadOver } from "../cluster-cases/clients.ts";
import { TestCluster } from "../support/cluster.ts";
import { deployOrdered, sendNumbers } from "../support/ordered-agent.ts";
import { launcherOf, CLUSTER_VERSION_3 } from "./versions.ts";

test("overlapping calls work through an old node, and through a new one to the actors of the old one", async () => {
  const cluster = await TestCluster.start([], ["partitions.count=4"]);
  onTestFinished(() => cluster.dispose());
  // A new node that is alone would raise the cluster version.
  await cluster.add("old", undefined, launcherOf(CLUSTER_VERSION_3));
  await cluster.add("new");
  const clientOf = (id: string) => {
    const client = connect({ endpoint: cluster.node(id).server.endpoint });
    onTestFinished(() => client.close());
    return client;
  };
  const [viaOld, viaNew] = [clientOf("old"), clientOf("new")];
  await deployOrdered(viaNew, "default/ordered");
  await spreadOver(viaNew, ["new", "old"]);
  const actors = Array.from({ length: 16 }, (_, key) => `default/ordered/${key}`);
  await Promise.all(actors.map((actor) => sendNumbers(viaNew, actor, 1, 100)));
  await Promise.all(actors.map((actor) => viaOld.send(actor, "101")));
  const reports = await Promise.all(actors.map((actor) => viaOld.ask(actor, "report")));
  expect(reports.map(({ text }) => text)).toEqual(actors.map(() => "1 to 101"));
});
