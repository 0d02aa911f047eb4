import { expect, onTestFinished, test } from "vitest";
import { TestCluster } from "../../support/cluster.ts";
import { runCommand } from "../../support/command-line.ts";
import { startNatsServer } from "../../support/nats-servers.ts";
import { TcpProxy } from "../../support/tcp-proxy.ts";
import { fixtureModule, manifest } from "../../support/wire.ts";

const ACTORS = 12;

test("calls that were lost while their owner reconnected are repeated", async () => {
  const server = await startNatsServer({ storeBytesMax: 8 * 1024 ** 3 });
  const proxy = await TcpProxy.start(server.port);
  const cluster = await TestCluster.start(["a", "b"], [], {
    servers: [server],
    urlsFor: (node) => Promise.resolve([node === "b" ? proxy.url : server.url]),
    dispose: () => proxy.close().then(() => server.dispose()),
  });
  onTestFinished(() => cluster.dispose());
  const { wire, server: node } = cluster.node("a");
  await wire.deploy(manifest("adder"), fixtureModule("adder"));
  const env = { CAXTON_ENDPOINT: node.endpoint };
  expect((await runCommand(["cluster", "rebalance", "--wait"], env)).stdout).toContain("b 2");

  proxy.swallowAnswers();
  const sums = Array.from({ length: ACTORS }, (_, actor) =>
    wire.askText(`default/adder/${actor}`, "1"),
  );
  // An actor of node a has answered, so the asks for node b have left. It is back too soon to count as dead.
  await Promise.any(sums);
  proxy.cut();

  expect(await Promise.all(sums)).toEqual(sums.map(() => "1 1"));
});
