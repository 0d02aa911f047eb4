import { expect, onTestFinished, test } from "vitest";
import { TestCluster } from "../../support/cluster.ts";
import { runCommand } from "../../support/command-line.ts";
import { fixtureModule, manifest, refusal } from "../../support/wire.ts";

const ADDRESSES = Array.from({ length: 12 }, (_, key) => `default/adder/${key}`);

test("the repeat of a deployment whose node has crashed reaches all partitions", async () => {
  const cluster = await TestCluster.start([]);
  onTestFinished(() => cluster.dispose());
  const [{ wire, server }, crashing] = await Promise.all([
    cluster.add("a"),
    cluster.add("b", undefined, undefined, { CAXTON_FAULT_POINT: "deploy.after-record:1" }),
  ]);
  const module = fixtureModule("adder");
  await wire.deploy(manifest("adder"), module);
  const env = { CAXTON_ENDPOINT: server.endpoint };
  expect((await runCommand(["cluster", "rebalance", "--wait"], env)).stdout).toContain("a 2");
  const second = manifest("adder", `{config: {number: "2"}}`);
  await refusal(crashing.wire.deploy(second, module));
  // Node a reads the new record when it takes over the partitions of node b.
  await Promise.all(ADDRESSES.map((address) => wire.askText(address, "1")));

  const { agent } = await wire.deploy(second, module);

  for (const address of ADDRESSES) {
    const { actor } = await wire.call(wire.actors.getActor.bind(wire.actors), { address });
    expect(actor!.version, address).toBe(agent!.version);
  }
});
