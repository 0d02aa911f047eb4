/** Nodes that run their own nats-servers are upgraded one at a time. The servers of the two versions have different settings. */
import { expect, onTestFinished, test } from "vitest";
import { IDS, Machines } from "../cluster-cases/machines.ts";
import { removeFolders } from "../integration/nats/support.ts";
import { LAUNCHER } from "../support/server.ts";
import { askKeeper, deployKeeper } from "./keeper.ts";
import { launcherOf, PREVIOUS } from "./versions.ts";

const ACTORS = Array.from({ length: 8 }, (_, actor) => `default/keeper/k${actor}`);

test("the nats-servers of two versions replicate the data, and carry calls between the nodes", async () => {
  const machines = new Machines();
  onTestFinished(() => machines.dispose().finally(removeFolders));
  await machines.setAddresses(1);
  const start = (launcher: string, ...ids: string[]): Promise<void> => {
    for (const id of ids) {
      const sets = ["partitions.count=4"];
      machines.options.set(id, { ...machines.options.get(id)!, sets, launcher });
    }
    return machines.start(...ids);
  };
  let count = 0;
  const askThroughAll = async (): Promise<void> => {
    for (const { wire } of machines.running.values()) {
      const memories = await Promise.all(ACTORS.map((actor) => askKeeper(wire, actor, "add")));
      count++;
      expect(memories.map((memory) => memory.count)).toEqual(ACTORS.map(() => count));
    }
  };

  await start(launcherOf(PREVIOUS), ...IDS);
  await deployKeeper(machines.node(IDS[0]!).wire, "keeper");
  for (const id of IDS) {
    await machines.stop("SIGTERM", id);
    // While the second node is down, each write needs a server of each version.
    await askThroughAll();
    await start(LAUNCHER, id);
    await askThroughAll();
  }
});
