/** A standby reads on while the owner deletes the blobs and frames of the checkpoint that the standby has loaded. */
import { expect, onTestFinished, test } from "vitest";
import { readBytesOf } from "../../bench/harness/process-stat.ts";
import { sum } from "../../src/base/collections/long-lists.ts";
import { TestCluster, type TestNode } from "../support/cluster.ts";
import { filesWith, hasErased, QUICK } from "../support/erasure.ts";
import { fixtureModule, manifest } from "../support/wire.ts";
import { clientOf, metric, PATIENTLY, REPEATING, statusAt } from "./clients.ts";

const IDS = ["a", "b", "c"];
const ACTORS = Array.from({ length: 400 }, (_, i) => `default/probe/${i}`);
/** A standby reads twice a second. If the log is trimmed before it gets to it, it has to load a checkpoint. */
const SETS = [...QUICK, "retention.logMs=4000", "cluster.mode=active-passive"];
const GONE = "default/probe/gone";
/** The value is so small that its actor stays awake, and so in each checkpoint. */
const valueOf = (address: string): string => address.padEnd(3000, "x");

test(
  "a standby takes over after it has read past checkpoints, trimmed logs and an erasure",
  { timeout: 300_000 },
  async () => {
    const cluster = await TestCluster.start(IDS, SETS);
    onTestFinished(() => cluster.dispose());
    await cluster.node("a").wire.deploy(manifest("probe"), fixtureModule("probe"));
    const { leader } = await statusAt(clientOf(cluster.node("a")));
    const owner = cluster.node(leader);
    const others = IDS.filter((id) => id !== leader).map((id) => cluster.node(id));
    const client = clientOf(others[0]!, REPEATING);
    const ask = async (address: string, text: string): Promise<string> =>
      (await client.ask(address, text)).text;
    const askAll = (text: (address: string) => string): Promise<string[]> =>
      Promise.all(ACTORS.map((address) => ask(address, text(address))));
    const counts = ACTORS.map(() => 1);
    let next = 0;
    /** Changes single actors until the node has written this many checkpoints. */
    const checkpoints = async (node: TestNode, count: number): Promise<void> => {
      const total = (): Promise<number> => metric(node, "checkpoints_total");
      for (let left = count; left > 0; left--) {
        const [i, before] = [next++, await total()];
        expect(await ask(ACTORS[i]!, "count 1")).toBe(String(++counts[i]!));
        await expect.poll(total, PATIENTLY).toBeGreaterThan(before);
      }
    };
    await askAll(() => "count 1");
    await ask(GONE, "put key SECRET");
    await askAll((address) => `put key ${valueOf(address)}`);
    await checkpoints(owner, 4);
    await expect.poll(() => metric(owner, "cluster_standbys_missing"), PATIENTLY).toBe(0);
    expect(filesWith("SECRET", cluster.nats.directory)).not.toEqual([]);

    const read = (): number => sum(others.map(({ server }) => readBytesOf(server.pid)));
    const written = (): Promise<number> => metric(owner, "snapshot_written_bytes_total");
    const [readBefore, writtenBefore] = [read(), await written()];
    await checkpoints(owner, 20);
    await client.actors.deleteActor({ address: GONE });
    await expect.poll(() => hasErased(owner.server), PATIENTLY).toBe(true);
    await checkpoints(owner, 20);
    expect(read() - readBefore).toBeLessThan(((await written()) - writtenBefore) / 2);

    await cluster.kill(leader);
    expect(await askAll(() => "get key")).toEqual(ACTORS.map(valueOf));
    expect(await askAll(() => "count 0")).toEqual(counts.map(String));
    await expect(client.actors.getActor({ address: GONE })).rejects.toMatchObject({
      code: "ACTOR_NOT_FOUND",
    });
    await checkpoints(cluster.node((await statusAt(client)).leader), 4);
    expect(filesWith("SECRET", cluster.nats.directory)).toEqual([]);
    for (const node of others) expect(await metric(node, "state_divergences_total")).toBe(0);
  },
);
