/** A cluster of the previous version is upgraded one node at a time, while clients use it. */
import { randomBytes } from "node:crypto";
import { setTimeout as delay } from "node:timers/promises";
import { expect, onTestFinished, test } from "vitest";
import { CLUSTER_VERSION } from "../../src/base/cluster-version.ts";
import { TestCluster } from "../support/cluster.ts";
import { runCommand } from "../support/command-line.ts";
import { digestOf, MIB, PASSER } from "../support/large-contents.ts";
import { RawProgram } from "../support/raw-program.ts";
import { LAUNCHER } from "../support/server.ts";
import { TaskAgent } from "../support/task-agent.ts";
import { bytes, manifest, refusal } from "../support/wire.ts";
import { askKeeper, deployKeeper } from "./keeper.ts";
import { clientOf } from "./nodes.ts";
import { launcherOf, PREVIOUS, PREVIOUS_CLUSTER_VERSION } from "./versions.ts";

const NODES = ["a", "b", "c"];
/** The default log is too small for large contents. */
const SETS = ["partitions.count=8", "snapshots.turnsMax=100", "storage.sizeBytesMax=536870912"];
/** Each agent has one actor in each partition. */
const KEYS = Array.from({ length: 8 }, (_, actor) => `k${actor}`);
/** Callers without a pause would take the CPU from the node that starts. Each pauses for a different time, so that they don't call in bursts. */
const [PACE_MS, PACE_STEP_MS] = [200, 30];

test("nodes of two versions take partitions over from each other, and callers notice nothing", async () => {
  const previous = launcherOf(PREVIOUS);
  const cluster = await TestCluster.start([], SETS);
  onTestFinished(() => cluster.dispose());
  await Promise.all(NODES.map((id) => cluster.add(id, undefined, previous)));
  const wireOf = (id: string) => cluster.node(id).wire;
  /** Number of messages that each actor has counted, by its address. */
  const counts = new Map<string, number>();

  const deploy = async (via: string, agent: string): Promise<void> => {
    await deployKeeper(wireOf(via), agent);
    for (const key of KEYS) {
      const receiver = `default/${agent}/${key}`;
      counts.set(receiver, 0);
      await wireOf(via).send({ receiver, content: bytes("wait") });
    }
  };

  /** Replaces a node, while all actors are asked through the two others. */
  const replace = async (id: string, signal: NodeJS.Signals, launcher: string): Promise<void> => {
    const others = NODES.filter((other) => other !== id);
    let isOver = false;
    const callers = [...counts].map(async ([address, before], i) => {
      for (let count = before + 1; !isOver; count++) {
        const memory = await askKeeper(wireOf(others[count % 2]!), address, "add");
        expect(memory.count).toBe(count);
        counts.set(address, count);
        await delay(PACE_MS + i * PACE_STEP_MS);
      }
    });
    const restart = async (): Promise<void> => {
      await cluster.add(id, await cluster.stop(id, signal), launcher);
      const env = { CAXTON_ENDPOINT: cluster.node(id).server.endpoint };
      const moved = await runCommand(["cluster", "rebalance", "--wait"], env);
      expect(moved.stdout).toMatch(new RegExp(`${id} [23]`));
    };
    await Promise.all([restart().finally(() => (isOver = true)), ...callers]);
  };

  const taskAgent = (): TaskAgent =>
    new TaskAgent({ client: clientOf(cluster.node("a")) }, "typescript");
  const deployPasser = (edit: string): Promise<unknown> =>
    wireOf("a").deployTypeScript(manifest("passer"), {
      "index.ts": `${PASSER}\nconsole.debug("${edit}");`,
    });
  const large = {
    receiver: "default/passer/first",
    id: "large",
    content: randomBytes(MIB),
    headers: { do: "ask", to: "default/passer/second" },
  };

  await deploy("a", "early");
  await replace("a", "SIGTERM", LAUNCHER);
  await deploy("a", "late");
  // Nodes of the previous version could not read its parts.
  await deployPasser("mixed");
  expect((await refusal(wireOf("a").ask(large))).detail?.code).toBe("MESSAGE_TOO_LARGE");
  const absent = { receiver: large.receiver, id: "absent", client: "", sender: "" };
  const cancel = (wire = wireOf("a")) =>
    wire.call(wire.messages.cancelMessage.bind(wire.messages), absent);
  await expect(cancel()).rejects.toThrow(/Cancelling a message/);
  const program = () => new RawProgram(cluster.node("a").server.endpoint, { queue: "q" });
  expect((await program().ended)?.details).toMatch(/Serving a queue/);
  const early = taskAgent();
  await early.deploy();
  expect(await early.run({ queue: "q" }, "early")).toMatchObject({
    code: "AGENT_NOT_FOUND",
  });
  // Nodes of the previous version must continue with all that the new node has written. This also undoes the upgrade.
  await replace("b", "SIGTERM", LAUNCHER);
  await replace("a", "SIGKILL", previous);
  await replace("b", "SIGKILL", previous);
  const clusterVersion = async (): Promise<number> => {
    const env = { CAXTON_ENDPOINT: cluster.node("a").server.endpoint };
    const { stdout } = await runCommand(["cluster", "status", "--output", "json"], env);
    return (JSON.parse(stdout) as { clusterVersion: number }).clusterVersion;
  };
  for (const id of ["a", "b"]) await replace(id, "SIGTERM", LAUNCHER);
  expect(await clusterVersion()).toBe(PREVIOUS_CLUSTER_VERSION);
  await replace("c", "SIGTERM", LAUNCHER);
  await expect.poll(clusterVersion).toBe(CLUSTER_VERSION);
  await cancel();
  const [outcome, served] = [taskAgent().run({ queue: "q" }), program()];
  await served.succeed((await served.task()).lease, "done");
  expect(await outcome).toMatchObject({ result: "done" });
  await deployPasser("upgraded");
  await wireOf("a").ask(large);
  // The partitions of this node continue from the new formats.
  await replace("a", "SIGKILL", LAUNCHER);
  const { duplicate, reply } = await wireOf("b").ask(large);
  expect([duplicate, digestOf(reply!.content)]).toEqual([true, digestOf(large.content)]);

  for (const agent of ["early", "late"])
    await askKeeper(wireOf("c"), `default/${agent}/gate`, "open");
  for (const [address, count] of counts) {
    const memory = () => askKeeper(wireOf("b"), address, "show");
    await expect.poll(memory).toMatchObject({ count, waiting: 0, woken: 1 });
  }
});
