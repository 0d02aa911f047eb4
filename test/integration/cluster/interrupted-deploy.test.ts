import { expect, onTestFinished, test } from "vitest";
import { TestCluster } from "../../support/cluster.ts";
import { runCommand } from "../../support/command-line.ts";
import { fixtureModule, manifest, refusal, type Wire } from "../../support/wire.ts";

const ADDRESSES = Array.from({ length: 12 }, (_, key) => `default/adder/${key}`);

/** Starts two nodes, and lets one crash in a deployment after it has written the agent's record. */
async function interruptDeployment() {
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
  return { wire, module, second };
}

function versionsOf(wire: Wire): Promise<string[]> {
  const actors = ADDRESSES.map((address) =>
    wire.call(wire.actors.getActor.bind(wire.actors), { address }),
  );
  return Promise.all(actors.map(async (found) => (await found).actor!.version));
}

test("the repeat of a deployment whose node has crashed reaches all partitions", async () => {
  const { wire, module, second } = await interruptDeployment();
  // Node a reads the new record when it takes over the partitions of node b.
  await Promise.all(ADDRESSES.map((address) => wire.askText(address, "1")));

  const { agent } = await wire.deploy(second, module);

  expect(await versionsOf(wire)).toEqual(ADDRESSES.map(() => agent!.version));
});

test("the other nodes finish a deployment whose node has crashed", async () => {
  const { wire } = await interruptDeployment();
  await Promise.all(ADDRESSES.map((address) => wire.askText(address, "1")));
  const name = { namespace: "default", name: "adder" };
  const { agent } = await wire.call(wire.agents.getAgent.bind(wire.agents), name);

  await expect.poll(() => versionsOf(wire)).toEqual(ADDRESSES.map(() => agent!.version));
});
