/** One of three nodes with their own nats-servers has a full disk. */
import { afterAll, expect, onTestFinished, test } from "vitest";
import { smallDisk } from "../integration/nats/small-disk.ts";
import { removeFolders } from "../integration/nats/support.ts";
import { fixtureModule, manifest } from "../support/wire.ts";
import { addToAll, clientOf, PATIENTLY, REPEATING, spreadOver, statusAt } from "./clients.ts";
import { IDS, Machines } from "./machines.ts";

afterAll(removeFolders);

test("the other nodes take over while a disk is full, and its server catches up afterwards", async ({
  skip,
}) => {
  const disk = await smallDisk(200);
  if (disk === undefined) return skip();
  const machines = new Machines();
  onTestFinished(() => machines.dispose());
  machines.options.set("c", { directory: disk.directory, via: disk.via });
  await machines.setAddresses(1);
  await machines.start(...IDS);
  await machines.node("a").wire.deploy(manifest("adder"), fixtureModule("adder"));
  const [a, b, c] = IDS.map((id) => clientOf(machines.node(id), REPEATING));
  await spreadOver(a!, IDS);
  let sum = 0;
  await addToAll(c!, "k", ++sum);

  disk.fill(0);
  // Needs more than the free bytes in the last pages of the files.
  for (let i = 0; i < 50; i++) await addToAll([a, b, c][i % 3]!, "k", ++sum);
  const owners = async () => (await statusAt(a!)).partitions.map(({ owner }) => owner).sort();
  await expect.poll(owners, PATIENTLY).toEqual(["a", "a", "b", "b"]);
  await addToAll(c!, "k", ++sum);

  disk.empty();
  await spreadOver(a!, IDS);
  // Writes now need the server whose disk was full.
  await machines.stop("SIGKILL", "a");
  await addToAll(c!, "k", ++sum);
});
