/** Nodes lose power on disks that forget what was not synced. Needs what test/support/power-disk.ts names. */
import { afterAll, expect, onTestFinished, test, type TestContext } from "vitest";
import { removeFolders } from "../integration/nats/support.ts";
import { PowerDisk } from "../support/power-disk.ts";
import { runServerToItsEnd, startServerProcess } from "../support/server.ts";
import { fixtureModule, manifest, Wire } from "../support/wire.ts";
import { addToAll, clientOf, REPEATING } from "./clients.ts";
import { IDS, Machines } from "./machines.ts";

afterAll(removeFolders);

async function diskOr(skip: TestContext["skip"]): Promise<PowerDisk> {
  const disk = await PowerDisk.create().catch((error: unknown) => skip(String(error)));
  onTestFinished(() => disk.dispose());
  return disk;
}

test.for(["embedded", "jetstream"])(
  "a single node starts after a power loss at each step of its first start, and keeps what it acknowledges: %s",
  async (engine, { skip }) => {
    const disk = await diskOr(skip);
    const sets = [`storage.engine=${engine}`, "log.level=debug"];
    const options = { directory: disk.directory, via: disk.via, sets };
    for (const step of [/stage started/, /"name":"storage"/, /"name":"kernel"/]) {
      await disk.replace();
      await runServerToItsEnd(options, step, "SIGKILL");
      await disk.cutPower();
      for (let sum = 1; sum <= 2; sum++) {
        const server = await startServerProcess(options);
        const wire = new Wire(server.endpoint);
        if (sum === 1) await wire.deploy(manifest("adder"), fixtureModule("adder"));
        expect(await wire.askText("default/adder/a", "1")).toBe(`${sum} ${sum}`);
        await disk.cutPower();
        wire.close();
      }
    }
  },
);

test("a cluster keeps what it acknowledges when one, two and all machines lose power", async ({
  skip,
}) => {
  const disks = new Map<string, PowerDisk>();
  for (const id of IDS) disks.set(id, await diskOr(skip));
  const machines = new Machines();
  onTestFinished(() => machines.dispose());
  for (const [id, { directory, via }] of disks) machines.options.set(id, { directory, via });
  await machines.setAddresses(1);
  const cutPower = (ids: readonly string[]) =>
    Promise.all(ids.map((id) => disks.get(id)!.cutPower()));

  // The first power loss comes while the servers elect their first leader.
  const founders = IDS.map((id) =>
    runServerToItsEnd(machines.optionsOf(id), /started the node's nats-server/, "SIGKILL"),
  );
  await Promise.race(founders);
  await cutPower(IDS);
  await machines.start(...IDS);
  await machines.node("a").wire.deploy(manifest("adder"), fixtureModule("adder"));
  let sum = 0;
  for (const ids of [IDS, ["a"], ["b", "c"], IDS]) {
    await addToAll(clientOf(machines.node("a"), REPEATING), "k", ++sum);
    await machines.stop("SIGKILL", ...ids);
    await cutPower(ids);
    await machines.start(...ids);
  }
  await addToAll(clientOf(machines.node("c"), REPEATING), "k", ++sum);
}, 300_000);
