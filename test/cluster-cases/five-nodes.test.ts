/** Three nodes with their own nats-servers grow to five, lose a majority of disks, and shrink. The cases share the data. */
import { afterAll, beforeAll, expect, test } from "vitest";
import { removeFolders, temporaryFolder } from "../integration/nats/support.ts";
import { runServerToItsEnd } from "../support/server.ts";
import { fixtureModule, manifest } from "../support/wire.ts";
import { addToAll, clientOf, FOR_STATUS, PATIENTLY, REPEATING, statusAt } from "./clients.ts";
import { IDS, Machines } from "./machines.ts";

const FIVE = [...IDS, "d", "e"];
const machines = new Machines(FIVE);
let sum = 0;

beforeAll(async () => {
  await machines.setAddresses(1);
  machines.peers = IDS;
  await machines.start(...IDS);
  await machines.node("a").wire.deploy(manifest("adder"), fixtureModule("adder"));
});

afterAll(async () => {
  await machines.dispose();
  removeFolders();
});

const add = (): Promise<void> => addToAll(clientOf(machines.node("a"), REPEATING), "k", ++sum);
const status = (id = "a") => statusAt(clientOf(machines.node(id)));
const remove = (node: string) => clientOf(machines.node("a")).cluster.removeNode({ node });

async function whole(id = "a"): Promise<void> {
  const wanted = { incompleteCopies: [], storageUnavailable: false };
  await expect.poll(() => status(id), FOR_STATUS).toMatchObject(wanted);
}

test("names incomplete copies until the new nodes have all streams", async () => {
  await add();
  machines.peers = FIVE;
  await machines.start("d", "e");
  await whole("e");
  // Three of five copies are left.
  await machines.stop("SIGKILL", "b", "c");
  await add();
  await machines.start("b", "c");
});

test("three empty nodes wait for a recovery from one of the other two, which keeps all data", async () => {
  await whole();
  await add();
  await machines.stop("SIGKILL", "c", "d", "e");
  const log: string[] = [];
  const logged = (line: string): void => void log.push(line);
  for (const id of FIVE.slice(2))
    machines.options.set(id, { directory: temporaryFolder(), logged });
  const replaced = machines.start("c", "d", "e");
  await expect.poll(() => log.join(), PATIENTLY).toContain("run 'caxton cluster recover'");
  await expect.poll(() => status(), FOR_STATUS).toMatchObject({ storageUnavailable: true });
  await expect(machines.recover("a")).rejects.toThrow("runs. Stop it");

  await machines.stop("SIGKILL", "a", "b");
  expect(await machines.recover("b", "--dry-run")).toContain("Nothing was changed");
  expect(await machines.recover("a")).toMatch(/may be lost.*\n +partition 0 +\d{4}-/);
  machines.options.set("b", { directory: temporaryFolder() });
  await Promise.all([replaced, machines.start("a", "b")]);
  await add();
});

test("refuses fewer peers than the data has copies", async () => {
  await whole();
  await expect(remove("e")).rejects.toMatchObject({ code: "NODE_NOT_REMOVABLE" });
  await machines.stop("SIGTERM", "e");
  machines.peers = IDS;
  const { stderr } = await runServerToItsEnd(machines.optionsOf("e"));
  expect(stderr).toContain("names 3 nodes, but the cluster keeps its data on 5");
  expect(stderr).toContain("caxton cluster remove");
  machines.peers = FIVE;
});

test("two stopped nodes are removed, and then two of the other three are a majority", async () => {
  await machines.stop("SIGTERM", "d");
  await add();
  await expect(remove("f")).rejects.toMatchObject({ code: "NODE_NOT_FOUND" });
  for (const id of ["d", "e"]) await remove(id);
  await whole();
  expect((await status("b")).nodes.map(({ id }) => id)).toEqual(IDS);
  const { stderr } = await runServerToItsEnd(machines.optionsOf("d"));
  expect(stderr).toContain("the cluster has replaced or removed d since");
  await machines.stop("SIGTERM", "c");
  await add();
  await expect(remove("c")).rejects.toThrow("A cluster needs 3 nodes");
  machines.peers = IDS;
  await machines.start("c");
  await whole("c");
});
