/** Actors expire, destroy themselves and are deleted by prefix, on a real server with sleeping actors. */
import { readdirSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { type CaxtonClient, connect } from "../../sdk/client-ts/index.ts";
import { ownerHashOf } from "../../src/actors/partition/state/pack-owners.ts";
import { runCommand } from "../support/command-line.ts";
import { type ServerProcess, startServerProcess } from "../support/server.ts";
import { allAsleep, SLEEPY } from "../support/sleepy-servers.ts";
import { fixtureModule, manifest, Wire } from "../support/wire.ts";

const POLL = { timeout: 60_000, interval: 100 };
const SOURCE = `
const items: string[] = [];
export async function onMessage(message: any, ctx: any) {
  const [verb, rest] = message.text.split(" ");
  if (verb === "add") items.push(rest);
  if (verb === "add") ctx.state.put(rest, "set");
  if (verb === "timers") for (let i = 0; i < 30; i++) setTimeout(() => items.push(rest), 3_600_000);
  if (verb === "fail") throw new Error(rest);
  if (verb === "destroy") ctx.destroy();
  if (verb === "destroy" && rest) items.push((await ctx.ask(rest, "add asked")).text);
  return items.join();
}`;
let server: ServerProcess;
let client: CaxtonClient;

async function start(directory?: string, env = {}): Promise<void> {
  server = await startServerProcess({ sets: SLEEPY, env, ...(directory && { directory }) });
  client = connect({ endpoint: server.endpoint });
}

async function stop(signal: NodeJS.Signals = "SIGKILL"): Promise<void> {
  client.close();
  await server.kill(signal);
}

beforeAll(() => start());
afterAll(async () => {
  await stop();
  rmSync(server.directory, { recursive: true, force: true });
});

async function deploy(
  name: string,
  spec = "{}",
): Promise<(key: string, text: string) => Promise<string>> {
  const value = { language: "typescript", files: { "index.ts": SOURCE } };
  await client.deploy({ manifest: manifest(name, spec), source: { $case: "bundle", value } });
  return async (key, text) => (await client.ask(`default/${name}/${key}`, text)).text;
}

/** For tests with many actors: those of a compiled agent are much cheaper to put to sleep. */
async function deployEcho(name: string): Promise<void> {
  const source = { $case: "module", value: fixtureModule("echo") } as const;
  await client.deploy({ manifest: manifest(name), source });
}

async function caxton(...args: string[]): Promise<string> {
  const { stdout, stderr } = await runCommand(args, { CAXTON_ENDPOINT: server.endpoint });
  return stdout + stderr;
}

/** Returns a time after all that has happened, and before all that follows. */
async function passingTime(): Promise<string> {
  const ms = Date.now() + 1;
  await expect.poll(() => Date.now()).toBeGreaterThan(ms);
  return new Date(ms).toISOString();
}

async function keysOf(agent: string, ...more: string[]): Promise<string[]> {
  const text = await caxton("actor", "list", "--agent", agent, "-o", "name", ...more);
  return [...text.matchAll(/^default\/\S+?\/(.*)$/gm)].map(([, key]) => key!);
}

test("an actor destroys itself after its handler, and history and reverts know only its successor", async () => {
  const ask = await deploy("cart");
  const address = "default/cart/a";
  for (const item of ["old-1", "old-2", "old-3"]) await ask("a", `add ${item}`);
  const oldTime = await passingTime();
  const replies = [
    ask("a", "destroy default/cart/b"),
    ask("a", "add new-1"),
    ask("a", "add new-2"),
  ];
  expect(await Promise.all(replies)).toEqual(["old-1,old-2,old-3,asked", "new-1", "new-1,new-2"]);
  await stop();
  await start(server.directory);
  const history = await caxton("actor", "history", address);
  expect([history.includes("new-2"), history.includes("old-")]).toEqual([true, false]);
  expect(await caxton("actor", "inspect", address, "--at", "3")).toContain("POINT_NOT_FOUND");
  expect(await caxton("actor", "history", address, "--since", oldTime)).toContain("add new-1");
  for (const command of [
    ["inspect", "--at"],
    ["revert", "--yes", "--to"],
  ])
    expect(await caxton("actor", ...command, oldTime, address)).toContain("ACTOR_NOT_FOUND");
  expect(await caxton("state", "history", address)).toMatch(/old-1.*destroy|destroy.*old-1/);
  await expect(
    client.actors.revertActor({
      address,
      to: { point: { $case: "turn", value: 1 } },
      ifIncarnation: 1,
    }),
  ).rejects.toMatchObject({ code: "ACTOR_CHANGED" });
  await caxton("actor", "revert", address, "--to", "1", "--yes");
  expect(await ask("a", "")).toBe("new-1");
});

test("an actor that has ended can be inspected at a time of its life, until it is erased", async () => {
  const ask = await deploy("ended");
  const address = "default/ended/a";
  await ask("a", "add kept");
  const id = "the-last-one";
  await client.ask(address, "add last", { id });
  await ask("a", "destroy");
  expect(await keysOf("ended")).toEqual([]);
  expect(await caxton("actor", "history", address, "--until", id)).toContain("add kept");
  expect(await caxton("actor", "inspect", address, "--at", id)).toContain('"last"');
  expect(await caxton("actor", "inspect", address, "--at", "1")).toContain("POINT_NOT_FOUND");
  expect(await client.actors.deleteActor({ address })).toMatchObject({ existed: false });
  expect(await caxton("actor", "inspect", address, "--at", id)).toContain("POINT_NOT_FOUND");
});

test("a time before an actor began shows neither it nor the one that has ended", async () => {
  const ask = await deploy("later");
  const address = "default/later/a";
  await ask("a", "add old");
  const time = await passingTime();
  expect(await ask("a", "destroy")).toBe("old");
  expect(await caxton("actor", "inspect", address, "--at", time)).toContain('"old"');
  await client.ask(address, "add new", { id: "first-of-new" });
  expect(await caxton("actor", "inspect", address, "--at", time)).toContain("ACTOR_NOT_FOUND");
  expect(await caxton("actor", "history", address, "--since", time)).toContain("add new");
  const { events } = await client.messages.traceMessage({ messageId: "first-of-new" });
  expect(events.map(({ version }) => version).join("")).not.toBe("");
});

test("idle actors expire across a kill, except those with timers", async () => {
  const ask = await deploy("visit", "{expireAfterIdleMs: 1s}");
  await ask("timed", "timers late");
  await Promise.all(Array.from({ length: 50 }, (_, i) => ask(`k${i}`, "add one")));
  await stop();
  await start(server.directory);
  await expect.poll(() => keysOf("visit"), POLL).toEqual(["timed"]);
  expect(await ask("k1", "add two")).toBe("two");
});

test("a rollback needs consent to shorten the expiry, and a deployment warns", async () => {
  await deploy("basket", "{expireAfterIdleMs: 1s}");
  const ask = await deploy("basket");
  await ask("a", "add kept");
  const value = { language: "typescript", files: { "index.ts": SOURCE } };
  const { warnings } = await client.deploy({
    manifest: manifest("basket", "{expireAfterIdleMs: 1h}"),
    source: { $case: "bundle", value },
    dryRun: true,
  });
  expect(warnings).toMatchObject([{ at: "spec.expireAfterIdleMs" }]);
  expect(await caxton("agent", "rollback", "basket")).toMatch(/1000 ms[^]*--allow-expiry/);
  expect(await caxton("agent", "rollback", "basket", "--allow-expiry")).toContain("instead of");
  await expect.poll(() => keysOf("basket"), POLL).toEqual([]);
});

test("a compiled agent with a WebSocket route can't expire", async () => {
  const spec = "{expireAfterIdleMs: 1h, http: [{method: GET, path: /room, websocket: true}]}";
  const source = { $case: "module", value: fixtureModule("echo") } as const;
  await expect(
    client.deploy({ manifest: manifest("compiled", spec), source }),
  ).rejects.toMatchObject({
    code: "INVALID_MANIFEST",
    findings: [{ at: "spec.expireAfterIdleMs" }],
  });
});

test("lists sort by the last activity, across partitions and pages", async () => {
  const ask = await deploy("seen");
  const keys = ["m", "c", "x", "a", "q", "b"];
  const activeMs = async (key: string) =>
    (await client.actors.getActor({ address: `default/seen/${key}` })).actor!.lastActiveMs;
  for (const key of keys) {
    await ask(key, "add one");
    const atMs = await activeMs(key);
    await expect.poll(() => Date.now()).toBeGreaterThan(atMs);
  }
  expect(await keysOf("seen", "--order", "oldest")).toEqual(keys);
  const request = { agent: "seen", order: "ACTOR_ORDER_NEWEST", pageSize: 4 } as const;
  const first = await client.actors.listActors(request);
  const second = await client.actors.listActors({ ...request, pageToken: first.nextPageToken });
  expect([...first.actors, ...second.actors].map(({ address }) => address.at(-1))).toEqual(
    keys.toReversed(),
  );
});

test("a deletion by prefix has a dry run, and deletes exactly these actors with their history", async () => {
  await deployEcho("tenant");
  const gone = Array.from({ length: 1020 }, (_, i) => `ä 1/${i}`);
  const past = (key: string) =>
    caxton("actor", "history", `default/tenant/${key}`, "--until", "planted");
  for (const key of [gone[7]!, "b"])
    await client.ask(`default/tenant/${key}`, "add SECRET", { id: "planted" });
  await Promise.all(
    [...gone, "ä 10", "b"].map((key) => client.ask(`default/tenant/${key}`, "add SECRET")),
  );
  const remove = (...more: string[]) =>
    caxton("actor", "delete", "tenant", "--key-prefix", ...more);
  expect(await remove("ä 1/", "--dry-run")).toContain("Found 1020 actors");
  expect(await remove("ä 1/")).toContain("Add --yes");
  expect(await remove("", "--yes")).toContain("key_prefix");
  expect(await caxton("actor", "delete", "typo", "--key-prefix", "a", "--yes")).toContain(
    "AGENT_NOT_FOUND",
  );
  expect(await keysOf("tenant", "--limit", "2000")).toHaveLength(1022);
  expect(await remove("ä 1/", "--yes")).toContain("Deleted 1020 actors");
  expect((await keysOf("tenant")).sort()).toEqual(["b", "ä 10"]);
  expect([await past(gone[7]!), await past("b")].map((text) => text.includes("SECRET"))).toEqual([
    false,
    true,
  ]);
  expect(await client.actors.deleteActor({ address: `default/tenant/${gone[7]}` })).toMatchObject({
    existed: false,
  });
});

test("a deletion by prefix erases the dead letters and replies of ended actors", async () => {
  const ask = await deploy("left", "{attemptsMax: 1}");
  await ask("b", "add one");
  await ask("b", "destroy default/left/t/asked");
  const repeated = () => client.ask("default/left/t/replied", "add SECRET", { id: "planted" });
  await repeated();
  await expect(ask("t/failed", "fail SECRET")).rejects.toThrow();
  for (const key of ["t/replied", "t/failed"]) await ask(key, "destroy");
  expect(await keysOf("left")).toEqual(["t/asked"]);

  const request = { namespace: "default", agent: "left", keyPrefix: "t/", pageSize: 1 };
  const deleted: string[] = [];
  let pageToken = "";
  do {
    const page = await client.actors.deleteActors({ ...request, pageToken });
    deleted.push(...page.addresses.map((address) => address.split("/").at(-1)!));
    pageToken = page.nextPageToken;
  } while (pageToken !== "");
  expect(deleted.sort()).toEqual(["asked", "failed", "replied"]);
  expect((await client.actors.deleteActors({ ...request, dryRun: true })).addresses).toEqual([]);
  expect(await caxton("dead-letters", "list", "--json")).not.toContain("left");
  await expect(repeated()).rejects.toMatchObject({ code: "ACTOR_DELETED" });
});

test("a kill during a deletion by prefix leaves no history of the deleted actors", async () => {
  await deployEcho("cut");
  const addresses = Array.from({ length: 60 }, (_, i) => `default/cut/k${i}`);
  await Promise.all(
    addresses.map((address) => client.ask(address, "add SECRET", { id: "planted" })),
  );
  const past = (address: string) => caxton("actor", "history", address, "--until", "planted");
  expect(await past(addresses[0]!)).toContain("SECRET");
  await stop();
  await start(server.directory, { CAXTON_FAULT_POINT: "erasure.before-mark" });
  const request = { namespace: "default", agent: "cut", keyPrefix: "k" };
  await expect(client.actors.deleteActors(request)).rejects.toThrow();
  await stop();
  await start(server.directory);
  const { addresses: left } = await client.actors.deleteActors(request);
  const interrupted = addresses.filter((address) => !left.includes(address));
  expect(interrupted.length).toBeGreaterThan(1);
  for (const address of interrupted)
    await expect.poll(() => past(address), POLL).not.toContain("SECRET");
});

test("an actor whose timers are lost with their blob can be deleted", async () => {
  const ask = await deploy("lost");
  await ask("a", "add old");
  await ask("a", "timers late");
  await ask("b", "add one");
  const { partitions } = (await client.node.getStatus({})).status!;
  await allAsleep(
    [server],
    partitions.reduce((sum, { actors }) => sum + actors, 0),
  );
  await stop("SIGTERM");
  const owner = Buffer.alloc(4);
  owner.writeUInt32LE(ownerHashOf("default/lost/a"));
  const packs = readdirSync(server.directory, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile() && entry.parentPath.includes("blobs"))
    .map(({ parentPath, name }) => join(parentPath, name))
    .filter((path) => {
      const bytes = readFileSync(path);
      return bytes.includes("CXP1") && !bytes.includes("CXA2") && bytes.includes(owner);
    });
  expect(packs).not.toEqual([]);
  for (const path of packs) rmSync(path);
  await start(server.directory);
  await expect(ask("a", "")).rejects.toMatchObject({ code: "ACTOR_UNREADABLE" });
  expect(await caxton("actor", "delete", "lost", "--key-prefix", "a", "--dry-run")).toContain(
    "Found 1 actor ",
  );
  expect(await caxton("actor", "delete", "default/lost/a", "--yes")).toContain("is deleted");
  expect([await ask("a", "add new"), await ask("b", "")]).toEqual(["new", "one"]);
});

test("expiry and compiled code that calls destroy are refused while the cluster may have earlier nodes", async () => {
  const old = await startServerProcess({ sets: ["cluster.versionMax=8"] });
  const wire = new Wire(old.endpoint);
  onTestFinished(async () => {
    wire.close();
    await old.dispose();
  });
  await expect(wire.deploy(manifest("a"), fixtureModule("probe"))).rejects.toThrow(
    "An agent that calls destroy needs cluster version 9",
  );
  await expect(
    wire.deploy(manifest("a", "{expireAfterIdleMs: 1d}"), fixtureModule("echo")),
  ).rejects.toThrow("spec.expireAfterIdleMs needs cluster version 9");
});
