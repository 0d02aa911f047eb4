/** Sleeping actors on real servers, together with kills, history, reverts, backups, the archive, erasure and takeovers. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { connect } from "../../sdk/client-ts/index.ts";
import { archiveAt, caughtUp, testFolder } from "../backup/archive-folder.ts";
import { restore } from "../backup/restore-support.ts";
import { TestCluster } from "../support/cluster.ts";
import { runCommand } from "../support/command-line.ts";
import { filesWith, QUICK } from "../support/erasure.ts";
import { type ServerOptions, type ServerProcess, startServerProcess } from "../support/server.ts";
import { manifest, refusal, Wire } from "../support/wire.ts";
import { allAsleep, SLEEPY } from "../support/sleepy-servers.ts";

const KEYS = Array.from({ length: 18 }, (_, i) => `k${i}`);
const at = (key: string) => `default/list/${key}`;
const POLL = { timeout: 60_000, interval: 250 };

/** Each actor has a variable, a value that is too large for the index, a far timer, and a handler that waits. */
const source = (version: string) => `
let items: string[] = [];
export async function onMessage(message: any, ctx: any) {
  if (message.text === "wait") {
    const event = ctx.event("go", { timeoutMs: 3_600_000 });
    ctx.reply(event.path);
    items.push((await event.message).text);
    return;
  }
  if (message.text !== "") {
    items.push(message.text);
    ctx.state.put("last", message.text + " ".repeat(3000));
    setTimeout(() => items.push("late"), 3_600_000);
  }
  return "${version} " + items.join() + " " + ctx.state.getText("last")?.trim();
}`;

function wireTo(server: ServerProcess): Wire {
  const wire = new Wire(server.endpoint);
  onTestFinished(() => wire.close());
  return wire;
}

async function start(options: ServerOptions): Promise<ServerProcess> {
  const server = await startServerProcess(options);
  onTestFinished(() => server.dispose());
  return server;
}

async function deploy(
  { endpoint }: ServerProcess,
  version: string,
  resetMemory = false,
): Promise<void> {
  const client = connect({ endpoint });
  onTestFinished(() => client.close());
  const value = { language: "typescript", files: { "index.ts": source(version) } };
  const list = manifest("list", "{reentrant: true}");
  await client.deploy({ manifest: list, source: { $case: "bundle", value }, resetMemory });
}

function askAll(server: ServerProcess, text: (key: string) => string): Promise<string[]> {
  const wire = wireTo(server);
  return Promise.all(KEYS.map((key) => wire.askText(at(key), text(key))));
}

async function caxton({ endpoint }: ServerProcess, ...args: string[]): Promise<string> {
  const { code, stdout, stderr } = await runCommand(args, { CAXTON_ENDPOINT: endpoint });
  expect(code, stderr).toBe(0);
  return stdout;
}

const shown = (server: ServerProcess) => askAll(server, () => "");
const withBoth = (version: string) => KEYS.map((key) => `${version} a-${key},b-${key} b-${key}`);

test("sleepers outlive a kill, have their history, and come back from a backup and from the archive", async () => {
  const folder = testFolder();
  const [directory, archive, file] = ["data", "archive", "backup"].map((name) =>
    join(folder, name),
  ) as [string, string, string];
  const sets = [...SLEEPY, `backup.url=${archive}`, "backup.intervalMs=100"];
  let server = await start({ directory, sets });
  await deploy(server, "v1");
  for (const letter of ["a", "b"]) {
    await askAll(server, (key) => `${letter}-${key}`);
    await allAsleep([server], KEYS.length);
  }
  await server.kill("SIGKILL");
  server = await start({ directory, sets });

  expect(await caxton(server, "actor", "history", at("k7"))).toMatch(/a-k7.*b-k7/s);
  expect(await caxton(server, "state", "get", at("k7"), "last")).toContain("b-k7");
  const found = await caxton(server, "actor", "find", "list", "--where", "items[1].endsWith('7')");
  expect(found.match(/k\d+/g)?.sort()).toEqual(["k17", "k7"]);

  await caxton(server, "backup", "create", file);
  await caughtUp(await archiveAt(archive));
  expect(await caxton(server, "backup", "verify", "--from", archive, "--replay")).not.toBe("");
  for (const [name, from] of Object.entries({ file: [file], archive: ["--from", archive] })) {
    const to = join(folder, `from-${name}`);
    const { code, output } = await restore([...from, "--to-directory", to]);
    expect(code, output).toBe(0);
    expect(await shown(await start({ directory: to })), name).toEqual(withBoth("v1"));
  }

  await caxton(server, "actor", "revert", at("k0"), "--to", "turn:1", "--yes");
  expect(await shown(server)).toEqual(withBoth("v1").with(0, "v1 a-k0 a-k0"));
});

test("the disk keeps no byte of a deleted sleeper", async () => {
  const server = await start({ sets: [...SLEEPY, ...QUICK] });
  await deploy(server, "v1");
  const textOf = (key: string) => (key === "k5" ? "SECRET" : `kept-${key}`);
  await wireTo(server).askText(at("gone-key"), "SECRET");
  await askAll(server, textOf);
  await allAsleep([server], KEYS.length + 1);
  const blobs = join(server.directory, "blobs");
  expect(filesWith("SECRET", blobs)).not.toEqual([]);
  expect(filesWith("gone-key", blobs)).toContainEqual(expect.stringContaining("(index)"));

  for (const key of ["k5", "gone-key"]) await caxton(server, "actor", "delete", at(key), "--yes");
  await expect.poll(() => filesWith("SECRET", server.directory), POLL).toEqual([]);
  await expect.poll(() => filesWith("gone-key", blobs), POLL).toEqual([]);
  const expected = KEYS.map((key) => `v1 ${textOf(key)} ${textOf(key)}`);
  expect(await shown(server)).toEqual(expected.with(5, "v1  undefined"));
});

test("a node with a damaged index refuses its sleepers, starts despite an unfinished reset, and goes on after a repair", async () => {
  const options = { directory: testFolder(), sets: SLEEPY };
  let server = await start(options);
  await deploy(server, "v1");
  await askAll(server, (key) => `a-${key}`);
  await askAll(server, () => "wait");
  await allAsleep([server], KEYS.length);
  await server.kill("SIGTERM");
  const parts = filesWith("CXI1", options.directory)
    .filter((name) => /^blobs\S+$/.test(name))
    .map((name) => join(options.directory, name))
    .map((path) => ({ path, content: readFileSync(path) }));
  for (const { path, content } of parts) writeFileSync(path, Buffer.alloc(content.length));

  server = await start(options);
  const answers = await Promise.allSettled(KEYS.map((key) => wireTo(server).askText(at(key), "")));
  const refused = answers.filter(({ status }) => status === "rejected");
  expect(refused.length).toBeGreaterThanOrEqual(KEYS.length - 1);
  const first = KEYS[answers.indexOf(refused[0]!)]!;
  const { detail } = await refusal(wireTo(server).askText(at(first), ""));
  expect(detail?.code).toBe("ACTOR_UNREADABLE");
  await expect(deploy(server, "v2", true)).rejects.toThrow(/sleeping actors/);
  await server.kill("SIGTERM");

  server = await start(options);
  await server.kill("SIGTERM");
  for (const { path, content } of parts) writeFileSync(path, content);
  server = await start(options);
  expect(await shown(server)).toEqual(KEYS.map((key) => `v2  a-${key}`));
});

test("another node takes sleepers over, with their open handlers and the deployments that they have missed", async () => {
  const cluster = await TestCluster.start(["a", "b"], [...SLEEPY, "retention.logMs=0"]);
  onTestFinished(() => cluster.dispose());
  const servers = ["a", "b"].map((id) => cluster.node(id).server);
  const server = servers[0]!;
  await deploy(server, "v1");
  await askAll(server, (key) => `a-${key}`);
  await allAsleep(servers, KEYS.length);
  for (const version of ["v2", "v3"]) await deploy(server, version);
  const wire = wireTo(server);
  const waiting = KEYS.slice(0, 8);
  const paths = await Promise.all(waiting.map((key) => wire.askText(at(key), "wait")));
  await allAsleep(servers, KEYS.length);
  // The node that is lost has sleepers of its own.
  await allAsleep([cluster.node("b").server], 2);

  await cluster.kill("b");
  for (const path of paths) {
    const url = `http://127.0.0.1:${server.restPort}${path}`;
    const post = async () => (await fetch(url, { method: "POST", body: "went" })).ok;
    await expect.poll(post, POLL).toBe(true);
  }
  const items = (key: string) => (waiting.includes(key) ? `a-${key},went` : `a-${key}`);
  expect(await shown(server)).toEqual(KEYS.map((key) => `v3 ${items(key)} a-${key}`));
});
