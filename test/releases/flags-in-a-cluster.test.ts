import { expect, onTestFinished, test } from "vitest";
import { connect } from "../../sdk/client-ts/index.ts";
import { TestCluster } from "../support/cluster.ts";
import { runCommand } from "../support/command-line.ts";
import { fixtureModule, manifest } from "../support/wire.ts";

const FLAG = { namespace: "default", agent: "probe", name: "prompt" };
const ADDRESSES = Array.from({ length: 24 }, (_, key) => `default/probe/${key}`);

test("a flag reaches all nodes, and a node that dies in a change takes no variant or count with it", async () => {
  const cluster = await TestCluster.start([]);
  onTestFinished(() => cluster.dispose());
  const nodes = await Promise.all([
    cluster.add("a"),
    cluster.add("b", undefined, undefined, { CAXTON_FAULT_POINT: "flag.after-record:2" }),
  ]);
  const [{ wire, server }] = nodes;
  const [a, b] = nodes.map((node) => connect({ endpoint: node.server.endpoint, attemptsMax: 1 }));
  onTestFinished(() => [a, b].forEach((client) => client!.close()));
  await wire.deploy(manifest("probe"), fixtureModule("probe"));
  const env = { CAXTON_ENDPOINT: server.endpoint };
  expect((await runCommand(["cluster", "rebalance", "--wait"], env)).stdout).toContain("a 2");
  const askAll = (text: string) => Promise.all(ADDRESSES.map((to) => wire.askText(to, text)));

  const split = ["one", "two"].map((name) => ({ name, weight: 50 }));
  // A new cluster raises its version when it has heard from all nodes.
  await expect.poll(() => b!.flags.setFlag({ ...FLAG, split }), { timeout: 20_000 }).toBeDefined();
  const variants = await askAll("variant prompt");
  expect(new Set(variants)).toEqual(new Set(["one", "two"]));
  await askAll("outcome ordered");
  const counted = await b!.flags.getFlagReport(FLAG);

  const more = [...split.map(({ name }) => ({ name, weight: 1 })), { name: "new", weight: 98 }];
  const change = { ...FLAG, split: more, keys: { named: "new" } };
  await expect(b!.flags.setFlag(change)).rejects.toThrow();

  await expect
    .poll(async () => (await a!.flags.getFlagReport(FLAG)).variants, { timeout: 20_000 })
    .toMatchObject([...counted.variants.map((one) => ({ ...one, weight: 1 })), { actors: 0 }]);
  expect(await askAll("variant prompt")).toEqual(variants);
  await expect.poll(() => wire.askText("default/probe/named", "variant prompt")).toBe("new");
});
