import { afterAll, beforeAll, beforeEach, expect, test } from "vitest";
import { TestCluster } from "../../support/cluster.ts";
import { runCommand } from "../../support/command-line.ts";
import { startNatsServer } from "../../support/nats-servers.ts";
import { TcpProxy } from "../../support/tcp-proxy.ts";
import { fixtureModule, manifest } from "../../support/wire.ts";

const ACTORS = 12;

let cluster: TestCluster;
/** Node b reaches NATS through it. */
let proxy: TcpProxy;

beforeAll(async () => {
  const server = await startNatsServer({ storeBytesMax: 8 * 1024 ** 3 });
  proxy = await TcpProxy.start(server.port);
  cluster = await TestCluster.start(["a", "b"], [], {
    servers: [server],
    urlsFor: (node) => Promise.resolve([node === "b" ? proxy.url : server.url]),
    dispose: () => proxy.close().then(() => server.dispose()),
  });
  await cluster.node("a").wire.deploy(manifest("adder"), fixtureModule("adder"));
});

beforeEach(async () => {
  const env = { CAXTON_ENDPOINT: cluster.node("a").server.endpoint };
  const rebalance = async () => (await runCommand(["cluster", "rebalance", "--wait"], env)).stdout;
  await expect.poll(rebalance).toContain("b 2");
});

afterAll(() => cluster.dispose());

test("calls that were lost while their owner reconnected are repeated", async () => {
  const { wire } = cluster.node("a");
  proxy.swallowAnswers();
  const sums = Array.from({ length: ACTORS }, (_, actor) =>
    wire.askText(`default/adder/lost-${actor}`, "1"),
  );
  // An actor of node a has answered, so the asks for node b have left. It is back too soon to count as dead.
  await Promise.any(sums);
  proxy.cut();

  expect(await Promise.all(sums)).toEqual(sums.map(() => "1 1"));
});

test("a node that has lost its partitions without noticing does not answer with their old state", async () => {
  const [a, b] = [cluster.node("a"), cluster.node("b")];
  const keys = Array.from({ length: ACTORS }, (_, actor) => `default/adder/${actor}`);
  const addAll = (): Promise<string[]> => Promise.all(keys.map((key) => a.wire.askText(key, "1")));
  await addAll();
  proxy.disturb({ held: ["requests", "answers"] });
  expect(await addAll()).toEqual(keys.map(() => "2 2"));
  await a.wire.deploy(manifest("later"), fixtureModule("adder"));

  const read = async (node: typeof a, path: string): Promise<unknown> => {
    const response = await fetch(`http://127.0.0.1:${node.server.restPort}/api/v1/${path}`);
    if (response.status === 503) return "refused";
    // Leaves out values that change without a message, for example at a checkpoint.
    return JSON.parse(await response.text(), (key, value: unknown) =>
      ["frame", "memoryBytes", "status", "traceId", "turnFrame"].includes(key) ? undefined : value,
    );
  };
  const paths = [
    ...keys.flatMap((key) => [`actors/${key}`, `actors/${key}/state`, `actors/${key}/state/total`]),
    ...["actors", "actors/default/later/1", "agents", "agents/default/later"],
  ];
  const current = await Promise.all(paths.map((path) => read(a, path)));
  expect(current).not.toContain("refused");
  const reads = Promise.all(paths.map((path) => read(b, path)));
  // Node b has got the reads when it answers a later request.
  await fetch(`http://127.0.0.1:${b.server.httpPort}/metrics`);
  proxy.heal();

  for (const [i, answer] of (await reads).entries()) {
    if (answer !== "refused") expect(answer, paths[i]).toEqual(current[i]);
  }
});
