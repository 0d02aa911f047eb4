import { expect, onTestFinished, test } from "vitest";
import { connect } from "../../sdk/client-ts/index.ts";
import { TestCluster } from "../support/cluster.ts";
import { deployNotes, filesWith, GONE, hasErased, plantAll, QUICK } from "../support/erasure.ts";
import { startNatsCluster } from "../support/nats-servers.ts";

const POLL = { timeout: 120_000, interval: 1000 };
/** A nats-server compacts the Raft log of a quiet stream every two to three minutes. */
const COMPACTED = { timeout: 300_000, interval: 5000 };

test(
  "no replica keeps a byte of deleted actors, although a node is killed",
  { timeout: 600_000 },
  async () => {
    const nats = await startNatsCluster({ storeBytesMax: 8 * 1024 ** 3 });
    const network = { ...nats, urlsFor: () => Promise.resolve(nats.urls) };
    const cluster = await TestCluster.start(
      ["a", "b", "c"],
      [...QUICK, "storage.nats.replicas=3"],
      network,
    );
    const client = connect({ endpoint: cluster.node("a").server.endpoint });
    onTestFinished(async () => {
      client.close();
      await cluster.dispose();
    });
    await deployNotes(cluster.node("a").server, "notes");
    await plantAll(client);
    const servers = () => [...cluster.nodes.values()].map(({ server }) => server);
    for (const { directory } of nats.servers) {
      await expect
        .poll(() => filesWith("SECRET", directory).join(), POLL)
        .toMatch(/BLOBS.*EVENTS.*LOG.*TOPICS/);
    }
    const folders = [...nats.servers, ...servers()].map(({ directory }) => directory);
    expect(filesWith("SECRET", ...folders).join()).toContain("agent-logs");

    for (const key of GONE) await client.actors.deleteActor({ address: `default/notes/${key}` });
    let lines = "";
    const other = connect({ endpoint: cluster.node("b").server.endpoint });
    for await (const { text } of other.agents.streamAgentLog({
      namespace: "default",
      name: "notes",
    }))
      lines += text;
    other.close();
    expect(lines).toContain("KEPT-b");
    expect(lines).not.toContain("SECRET");
    // On a slow machine, the round for the first deletions may be over. The round for this one can only end after the kill.
    await client.actors.deleteActor({ address: "default/notes/c" });
    await cluster.add("b", await cluster.stop("b", "SIGKILL"));
    // A failure shows what the nodes have logged last.
    const outcome = () =>
      servers().some(hasErased) || servers().flatMap((each) => each.lines.slice(-3));
    await expect.poll(outcome, POLL).toBe(true);
    await expect.poll(() => filesWith("SECRET", ...folders), COMPACTED).toEqual([]);
    expect((await client.ask("default/notes/b", "read")).text).toBe("notes: KEPT-b");
  },
);
