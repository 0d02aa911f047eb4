/** The migration of the first release's data: all that it can contain, kills in its middle, and the way back. */
import { jetstream, jetstreamManager } from "@nats-io/jetstream";
import { connect } from "@nats-io/transport-node";
import { cpSync, existsSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { smallDisk } from "../integration/nats/small-disk.ts";
import { runCommand } from "../support/command-line.ts";
import { startNatsServer } from "../support/nats-servers.ts";
import { LAUNCHER, runServerToItsEnd } from "../support/server.ts";
import { bytes, manifest, refusal, type Wire } from "../support/wire.ts";
import { command, moduleOf, type Node, startNode, temporaryDirectory } from "./nodes.ts";
import { launcherOf, OLDEST } from "./versions.ts";

const launcher = launcherOf(OLDEST);
const KEYS = Array.from({ length: 12 }, (_, actor) => `k${actor}`);

const add = (wire: Wire): Promise<string[]> =>
  Promise.all(KEYS.map((key) => wire.askText(`default/adder/${key}`, "1")));
const sums = (rounds: number): string[] => KEYS.map(() => `${rounds} ${rounds}`);

/** Runs today's command line, which both versions serve. */
async function run({ server }: Node, ...args: string[]): Promise<string> {
  const { code, stdout, stderr } = await runCommand(args, { CAXTON_ENDPOINT: server.endpoint });
  expect(code, stderr).toBe(0);
  return stdout;
}

async function list(node: Node, ...args: string[]): Promise<Record<string, unknown>[]> {
  return JSON.parse(await run(node, ...args, "--output", "json")) as Record<string, unknown>[];
}

async function copyToJetStream(
  version: string,
  from: string,
  to: string,
  ...more: string[]
): Promise<void> {
  const engines = ["--from", "embedded", "--to", "jetstream", "--to-directory", to];
  const sets = ["--set", `storage.directory=${from}`, "--set", "storage.sizeBytesMax=67108864"];
  await command(version, ["storage", "copy", ...engines, ...sets, ...more]);
}

/** Returns what a node says about its actors and dead letters, without what a restart changes. */
async function viewOf(node: Node) {
  const actors = (await list(node, "actor", "list")).map((actor) => ({
    ...actor,
    address: actor["address"],
    frame: 0,
    lastActiveMs: 0,
    memoryBytes: 0,
    restorableUntilMs: 0,
    turnFrame: 0,
  }));
  return { actors, deadLetters: await list(node, "dead-letter", "list") };
}

test.for(["embedded", "jetstream"])(
  "continues after kills, and the first release runs on the copy of its %s data",
  async (engine) => {
    const directory = temporaryDirectory();
    const options = { directory, sets: [`storage.engine=${engine}`, "snapshots.turnsMax=100"] };
    const earlier = await startNode({ ...options, launcher });
    await earlier.wire.deploy(manifest("adder"), moduleOf(launcher, "adder"));
    for (let round = 1; round < 50; round++) await add(earlier.wire);
    await earlier.server.kill("SIGKILL");
    const killAt = async (point: string): Promise<void> => {
      const { code, stderr } = await runServerToItsEnd({
        ...options,
        env: { CAXTON_FAULT_POINT: point },
      });
      expect(code, stderr).toBeNull();
    };
    const copy = join(directory, "before-upgrade");

    await killAt("migration-copying:3");
    expect(existsSync(copy)).toBe(false);
    await killAt("migration-checkpoint-stored:1");
    // No partition is migrated yet, so the first release still runs on the data. Its copy is then out of date.
    const again = await startNode({ ...options, launcher });
    expect(await add(again.wire)).toEqual(sums(50));
    await again.server.kill("SIGTERM");
    await killAt("migration-checkpoint-stored:3");
    await killAt("migration-checkpoint-stored:2");

    const upgraded = await startNode(options);
    expect(upgraded.server.log()).toContainEqual(
      expect.objectContaining({ msg: "migrated partitions", done: 1, of: 1 }),
    );
    expect(await add(upgraded.wire)).toEqual(sums(51));
    expect(await add(upgraded.wire)).toEqual(sums(52));
    await upgraded.server.kill("SIGTERM");

    let back = copy;
    if (engine === "jetstream") {
      back = temporaryDirectory();
      await copyToJetStream(launcher, copy, back);
    }
    const downgraded = await startNode({ ...options, launcher, directory: back });
    expect(await add(downgraded.wire)).toEqual(sums(51));
  },
);

/** Writes each kind of entry and control that the first release has. */
async function useEverything(node: Node): Promise<void> {
  const { wire } = node;
  const deploy = (name: string, module: string, spec?: string, resetMemory = false) =>
    wire.deploy(manifest(name, spec), moduleOf(launcher, module), resetMemory);
  const send = (to: string, text: string) =>
    wire.send({ receiver: `default/${to}`, content: bytes(text) });
  const letters = (count: number) =>
    expect.poll(() => list(node, "dead-letter", "list")).toHaveLength(count);
  for (const name of ["asker", "ticker", "table-grower"]) await deploy(name, name);
  await deploy("adder", "adder", "{limits: {mailboxMessagesMax: 2}}");
  await deploy("passing", "adder", "{durability: ephemeral}");
  for (const name of ["counter", "deleted", "emptied"]) await deploy(name, "counter-v1");
  for (const key of KEYS) {
    for (const to of ["counter", "deleted", "emptied"])
      await wire.askText(`default/${to}/${key}`, "add");
    await wire.askText(`default/asker/${key}`, `default/adder/${key} 9000 1`);
    await wire.askText(`default/asker/${key}`, `default/passing/${key} 9000 1`);
    await wire.askText(`default/ticker/${key}`, "set 1 3600000 later");
    await wire.askText(`default/ticker/${key}`, "set 2 3600000 never");
    await wire.askText(`default/ticker/${key}`, "cancel 2");
  }
  await wire.askText("default/table-grower/a", "grow");
  expect(await wire.askText("default/asker/a", "default/asker/a 9000 x")).toMatch(/REENTRANT_ASK/);
  expect(await wire.askText("default/asker/a", "default/nobody/a 9000 x")).toMatch(/NOT_FOUND/);
  const failing = `export function onMessage(message) { if (message.text === "fail") throw new Error("no"); }
    export const exportState = () => 1;
    export function importState() { if (Date.now() > 1e12 + VERSION) throw new Error("no"); }`;
  const slowRetries = manifest("failing", "{backoff: {initialMs: 600000, maxMs: 600000}}");
  for (const version of ["1", "2"]) {
    await wire.deployTypeScript(slowRetries, { "index.ts": failing.replace("VERSION", version) });
    await send("failing/held", "hello");
    await expect
      .poll(() => run(node, "actor", "inspect", "default/failing/held"))
      .toMatch(version === "1" ? /idle/ : /quarantined/);
  }
  await send("failing/waiting", "fail");
  await expect.poll(() => run(node, "actor", "list", "--status", "backoff")).toContain("waiting");
  await deploy("counter", "counter-v2");
  await wire.askText("default/counter/k0", "add");
  await send("emptied/k0", "wait long");
  await deploy("emptied", "counter-v1", "{attemptsMax: 2}", true);
  await run(node, "actor", "reset", "default/adder/k0", "--yes");
  await send("deleted/k0", "wait long");
  await send("deleted/k0", "add");
  await run(node, "agent", "delete", "deleted", "--yes");
  await letters(2);
  const [first, second] = await list(node, "dead-letter", "list");
  await run(node, "dead-letter", "retry", first!["id"] as string);
  await run(node, "dead-letter", "drop", second!["id"] as string, "--yes");
  // The first release put asks into the mailboxes of suspended agents, and refused the third one.
  await run(node, "agent", "suspend", "adder");
  for (const key of ["x", "y", "z"]) await send(`asker/${key}`, "default/adder/full 3600000 1");
  await letters(2);
  await expect
    .poll(() => run(node, "actor", "list", "--agent", "asker", "--status", "open"))
    .toMatch(/(?:default\/.*){2}/s);
}

test.for([
  { from: "frames alone", signal: "SIGKILL" as const },
  { from: "checkpoints", signal: "SIGTERM" as const },
])("recovers from $from what the first release recovers", async ({ signal }) => {
  const directory = temporaryDirectory();
  const earlier = await startNode({ launcher, directory });
  await useEverything(earlier);
  const stopped = await list(earlier, "actor", "list");
  const versions = new Map(stopped.map(({ address, version }) => [address, version]));
  await earlier.server.kill(signal);
  const upgraded = await startNode({ directory });
  const reference = await startNode({ launcher, directory: join(directory, "before-upgrade") });
  await expect.poll(() => run(reference, "actor", "list")).not.toContain("recovering");
  const { actors: recovered, deadLetters } = await viewOf(reference);
  // The first release upgraded idle actors at its start. They now wait for their next message.
  const kept = recovered.map((actor) => ({ ...actor, version: versions.get(actor.address) }));
  const expected = { actors: kept, deadLetters };
  await expect.poll(() => viewOf(upgraded)).toEqual(expected);

  const answersOf = async (node: Node): Promise<string[]> => {
    await run(node, "agent", "resume", "adder");
    await expect.poll(() => list(node, "actor", "list", "--status", "open")).toEqual([]);
    const actors = ["adder/full", "adder/k0", "adder/k1", "counter/k0", "counter/k1", "emptied/k0"];
    const asked = [...actors, "table-grower/a"].map((to) =>
      node.wire.askText(`default/${to}`, "1"),
    );
    return Promise.all(asked);
  };
  expect(await answersOf(upgraded)).toEqual(await answersOf(reference));
});

test("changes nothing if the disk has no space for the copy", async ({ skip }) => {
  const disk = await smallDisk(100);
  if (disk === undefined) return skip();
  const options = { directory: join(disk.directory, "data"), via: disk.via };
  const earlier = await startNode({ ...options, launcher });
  await earlier.wire.deploy(manifest("adder"), moduleOf(launcher, "adder"));
  await add(earlier.wire);
  await earlier.server.kill("SIGTERM");
  disk.fill(4);
  expect((await runServerToItsEnd(options)).stderr).toMatch(/no space for the copy/);
  expect(await add((await startNode({ ...options, launcher })).wire)).toEqual(sums(2));
});

test("migrates a copy of the data directory, after today's version has moved it to the other engine", async () => {
  const [original, backup, directory] = [
    temporaryDirectory(),
    temporaryDirectory(),
    temporaryDirectory(),
  ];
  const earlier = await startNode({ launcher, directory: original });
  await earlier.wire.deploy(manifest("adder"), moduleOf(launcher, "adder"));
  await add(earlier.wire);
  await earlier.server.kill("SIGTERM");
  cpSync(original, backup, { recursive: true });
  const nats = await startNatsServer();
  onTestFinished(() => nats.dispose());
  const toCluster = copyToJetStream(
    LAUNCHER,
    backup,
    directory,
    "--set",
    "cluster.enabled=true",
    "--set",
    `storage.nats.servers=${nats.url}`,
  );
  await expect(toCluster).rejects.toThrow(/A cluster does not migrate/);
  await copyToJetStream(LAUNCHER, backup, directory);
  const { wire } = await startNode({ directory, sets: ["storage.engine=jetstream"] });
  expect(await add(wire)).toEqual(sums(2));
});

test("replays the modules of each kit, and upgrades a program to today's runtime", async () => {
  const directory = temporaryDirectory();
  const kits = ["probe", "probe-c", "probe-rust", "probe-go", "probe-component"];
  const program = (greeting: string) => ({
    "index.ts": `let count = 0;
      export const onMessage = (message, ctx) => { ctx.state.put("count", ++count); return "${greeting} " + count; };
      export const exportState = () => count;
      export const importState = (state) => { count = state; };`,
  });
  const use = (wire: Wire): Promise<string[]> =>
    Promise.all(kits.map((kit) => wire.askText(`default/${kit}/a`, "count 3")));
  const earlier = await startNode({ launcher, directory });
  for (const kit of kits) await earlier.wire.deploy(manifest(kit), moduleOf(launcher, kit));
  await earlier.wire.deployTypeScript(manifest("program"), program("older"));
  await earlier.wire.ask({ receiver: "default/program/a", id: "first" });
  await earlier.wire.askText("default/program/b", "");
  // The actor `a` is upgraded before the migration, and the actor `b` after it.
  await earlier.wire.deployTypeScript(manifest("program"), program("old"));
  await earlier.wire.askText("default/program/a", "");
  await use(earlier.wire);
  await earlier.server.kill("SIGKILL");

  const node = await startNode({ directory });
  expect(await use(node.wire)).toEqual(kits.map(() => "6"));
  expect(await node.wire.askText("default/program/a", "")).toBe("old 3");
  expect(await node.wire.askText("default/program/b", "")).toBe("old 2");
  expect(await list(node, "state", "history", "default/program/a")).toHaveLength(3);
  expect(await run(node, "message", "trace", "--message", "first")).toContain("default/program/a");
  await node.wire.deployTypeScript(manifest("program"), program("new"));
  expect(await node.wire.askText("default/program/a", "")).toBe("new 4");
});

test("recognises message ids whose frames are trimmed, and takes each message of NATS clients once", async () => {
  const nats = await startNatsServer();
  const connection = await connect({ servers: nats.url });
  onTestFinished(() => connection.close().then(() => nats.dispose()));
  const publish = () => jetstream(connection).publish("caxton.v1.send.default.adder.nats", "1");
  const sets = [
    "storage.engine=jetstream",
    `storage.nats.servers=${nats.url}`,
    "partitions.count=1",
  ];
  sets.push("snapshots.turnsMax=100", "retention.logMs=0");
  const options = { directory: temporaryDirectory(), sets };
  const sent = { receiver: "default/adder/a", id: "sent", content: bytes("1") };
  const asked = { ...sent, id: "asked" };
  const open = {
    receiver: "default/asker/a",
    id: "open",
    content: bytes("default/slow/a 3600000 1"),
  };

  const earlier = await startNode({ ...options, launcher });
  for (const [name, module] of [
    ["adder", "adder"],
    ["slow", "adder"],
    ["asker", "asker"],
  ] as const) {
    await earlier.wire.deploy(manifest(name), moduleOf(launcher, module));
  }
  await run(earlier, "agent", "suspend", "slow");
  await earlier.wire.send(sent);
  const { reply } = await earlier.wire.ask(asked);
  await refusal(earlier.wire.ask(open, 100));
  await publish();
  await expect.poll(() => run(earlier, "actor", "list")).toContain("default/adder/nats");
  const { streams } = await jetstreamManager(connection);
  const [log] = await streams.names("_caxton.*.log.*").next();
  const end = (await streams.info(log!)).state.last_seq;
  while ((await streams.info(log!)).state.first_seq <= end) await add(earlier.wire);
  await earlier.server.kill("SIGKILL");
  await publish();

  const node = await startNode(options);
  const { wire } = node;
  // Other content shows that the migration has not found the message: it would be refused otherwise.
  expect(await wire.send({ ...sent, content: bytes("2") })).toMatchObject({ duplicate: true });
  expect(await wire.ask(asked)).toMatchObject({ duplicate: true, reply });
  expect(await wire.ask({ ...asked, receiver: "default/adder/b" })).toMatchObject({
    duplicate: false,
  });
  await run(node, "agent", "resume", "slow");
  expect(Buffer.from((await wire.ask(open)).reply!.content).toString()).toBe("1 1");
  await expect.poll(() => wire.askText("default/adder/nats", "0")).toMatch(/^2 /);
});
