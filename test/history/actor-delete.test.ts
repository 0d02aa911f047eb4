import { rmSync } from "node:fs";
import { afterAll, beforeAll, expect, test } from "vitest";
import { connect } from "../../sdk/client-ts/index.ts";
import { runCommand } from "../support/command-line.ts";
import { type Client, deployNotes, plant } from "../support/erasure.ts";
import { type ServerProcess, startServerProcess } from "../support/server.ts";

const SETS = ["snapshots.intervalMs=200"];
const POLL = { timeout: 30_000 };
const DAY_MS = 86_400_000;
let server: ServerProcess;
let client: Client;

beforeAll(async () => {
  server = await startServerProcess({ sets: SETS });
  client = connect({ endpoint: server.endpoint });
  await deployNotes(server, "notes");
});

afterAll(async () => {
  client.close();
  await server.dispose();
  rmSync(server.directory, { recursive: true, force: true });
});

async function restart(env = {}): Promise<void> {
  client.close();
  await server.kill("SIGKILL");
  server = await startServerProcess({ sets: SETS, directory: server.directory, env });
  client = connect({ endpoint: server.endpoint });
}

async function caxton(...args: string[]): Promise<string> {
  const { stdout, stderr } = await runCommand(args, { CAXTON_ENDPOINT: server.endpoint });
  return stdout + stderr;
}

/** Returns the commands that show the text that `plant` has left. */
async function showing(address: string, text: string): Promise<string[]> {
  const commands = [
    ["state", "history", address],
    ["message", "trace", "--message", `note-${text}`],
    ["agent", "logs", address.split("/")[1]!],
    ["dead-letter", "list", "-o", "wide"],
    ["actor", "history", address],
  ];
  const found: string[] = [];
  for (const command of commands) {
    // An error may repeat the id of the message.
    const output = (await caxton(...command)).replaceAll(`note-${text}`, "");
    if (output.includes(text)) found.push(command.slice(0, 2).join(" "));
  }
  return found;
}
const ALL = ["state history", "message trace", "agent logs", "dead-letter list", "actor history"];

test("nothing shows the past of a deleted actor, also after a kill", async () => {
  const [anna, ben] = ["default/notes/anna~ä", "default/notes/ben"];
  const subscription = client.subscribe({ address: "default/notes" });
  await subscription.opened;
  await client.send(ben, "read");
  let resumeToken = "";
  for await ({ resumeToken } of subscription) break;
  await plant(client, anna, "SECRET-A");
  await plant(client, ben, "KEPT-B");
  expect(await showing(anna, "SECRET-A")).toEqual(ALL);

  const sinceMs = Date.now();
  const printed = await caxton("actor", "delete", anna, "--yes");
  const byMs = Date.parse(/gone from the storage by (.+?Z)/.exec(printed)![1]!);
  expect(Math.floor((byMs - sinceMs) / DAY_MS)).toBe(2);
  expect(await caxton("actor", "list")).not.toContain("anna");
  expect(await caxton("actor", "delete", anna, "--yes")).toContain("was deleted before");
  expect(await showing(anna, "SECRET-A")).toEqual([]);

  await restart();
  const repeated = client.ask(anna, "note SECRET-A", { id: "note-SECRET-A" });
  await expect(repeated).rejects.toMatchObject({ code: "ACTOR_DELETED" });
  expect(await caxton("actor", "list")).not.toContain("anna");
  await plant(client, anna, "NEW-A");
  expect((await client.ask(anna, "read")).text).toBe("notes: NEW-A");
  expect(await showing(anna, "SECRET-A")).toEqual([]);
  expect(await showing(anna, "NEW-A")).toEqual(ALL);
  expect(await showing(ben, "KEPT-B")).toEqual(ALL);
  let missed = "";
  for await (const { message } of client.subscribe({ address: "default/notes", resumeToken })) {
    missed += Buffer.from(message?.content ?? []).toString();
    if (missed.includes("NEW-A")) break;
  }
  expect(missed).toContain("KEPT-B");
  expect(missed).not.toContain("SECRET-A");
});

test("clients and actors that wait for a deleted actor get a failure", async () => {
  const address = "default/notes/busy";
  const inspect = async () => (await client.actors.getActor({ address })).actor!;
  const codeOf = (error: { code: string }): string => error.code;
  const open = client.ask(address, "wait").catch(codeOf);
  await expect.poll(inspect, POLL).toMatchObject({ status: "ACTOR_STATUS_OPEN" });
  const queued = client.ask(address, "read").catch(codeOf);
  const relayed = client.ask("default/notes/asker", `ask ${address}`).then(({ text }) => text);
  await expect.poll(inspect, POLL).toMatchObject({ mailboxMessages: 2 });
  expect(await client.actors.deleteActor({ address })).toMatchObject({ existed: true });
  expect(await Promise.all([open, queued, relayed])).toEqual(Array(3).fill("ACTOR_DELETED"));
  await expect(inspect()).rejects.toMatchObject({ code: "ACTOR_NOT_FOUND" });
});

test("refuses an address that it has no trace of", async () => {
  expect(await caxton("actor", "delete", "default/notes/typo", "--yes")).toContain(
    "ACTOR_NOT_FOUND",
  );
  expect(await caxton("actor", "delete", "default/typo/ben", "--yes")).toContain("AGENT_NOT_FOUND");
  expect(await caxton("actor", "delete", "no address", "--yes")).toContain("INVALID_ADDRESS");
});

test("a deleted actor frees its quota, and an agent with the name of a deleted one has no past", async () => {
  await deployNotes(server, "single", { quota: { actorsMax: 1 } });
  await client.ask("default/single/a", "read");
  await expect(client.ask("default/single/b", "read")).rejects.toMatchObject({
    code: "ACTOR_QUOTA_EXCEEDED",
  });
  await client.actors.deleteActor({ address: "default/single/a" });
  await expect.poll(() => client.ask("default/single/b", "read"), POLL).toBeDefined();

  await plant(client, "default/single/b", "SECRET-S");
  await caxton("agent", "delete", "single", "--yes", "--erase");
  await deployNotes(server, "single");
  await plant(client, "default/single/b", "NEW-S");
  expect(await showing("default/single/b", "SECRET-S")).toEqual([]);
  expect(await showing("default/single/b", "NEW-S")).toEqual(ALL);
});

test("an agent that is deleted without --erase leaves its past, but not to the next one with its name", async () => {
  const address = "default/plain/a";
  await deployNotes(server, "plain");
  await plant(client, address, "OLD-P");
  expect(await caxton("agent", "delete", "plain", "--yes")).toBe("plain is deleted\n");
  await deployNotes(server, "plain");
  await plant(client, address, "NEW-P");
  expect(await showing(address, "OLD-P")).toEqual(ALL.filter((each) => !each.endsWith(" history")));
  expect(await showing(address, "NEW-P")).toEqual(ALL);

  await caxton("agent", "delete", "plain", "--yes");
  expect(await caxton("agent", "delete", "plain", "--yes")).toContain("AGENT_NOT_FOUND");
  expect(await caxton("agent", "delete", "typo", "--yes", "--erase")).toContain("AGENT_NOT_FOUND");
  expect(await caxton("agent", "delete", "plain", "--yes", "--erase")).toContain("gone from");
  expect(await showing(address, "NEW-P")).toEqual([]);
});

test("completes the mark of a deletion that a kill has interrupted", async () => {
  const address = "default/notes/cut";
  await plant(client, address, "SECRET-C");
  await restart({ CAXTON_FAULT_POINT: "erasure.before-mark" });
  await expect(client.actors.deleteActor({ address })).rejects.toThrow();
  await restart();
  await plant(client, address, "NEW-C");
  await expect.poll(() => showing(address, "SECRET-C"), POLL).toEqual([]);
  await expect.poll(() => showing(address, "NEW-C"), POLL).toEqual(ALL);
});
