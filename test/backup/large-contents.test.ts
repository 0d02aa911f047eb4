/** Large contents together with splits, the archive, erasure and the shares of the history. */
import { randomBytes } from "node:crypto";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { connect } from "../../sdk/client-ts/index.ts";
import { CROWDED, deployTeller, flood } from "../history/crowded-node.ts";
import { runCommand } from "../support/command-line.ts";
import { filesWith, QUICK } from "../support/erasure.ts";
import { digestOf, MIB, PASSER, seenBy } from "../support/large-contents.ts";
import { startServerProcess } from "../support/server.ts";
import { manifest } from "../support/wire.ts";
import { archiveAt, caughtUp, testFolder } from "./archive-folder.ts";
import { restore, runStorage } from "./restore-support.ts";

const POLL = { timeout: 60_000, interval: 250 };
const CONTENT = randomBytes(2 * MIB);
const DIGEST = digestOf(CONTENT);
/** Each agent has an actor in both partitions. A split moves all but `passer/d`. */
const KEYS = ["a", "d"];
const ROOMY = "storage.sizeBytesMax=536870912";

async function start(directory: string, sets: readonly string[]) {
  const server = await startServerProcess({ directory, sets: [ROOMY, ...sets] });
  const client = connect({ endpoint: server.endpoint });
  const stop = async (signal: NodeJS.Signals) => {
    client.close();
    await server.kill(signal);
  };
  onTestFinished(() => stop("SIGKILL"));
  const deploy = (name: string) => {
    const value = { language: "typescript", files: { "index.ts": PASSER } };
    const text = manifest(name, JSON.stringify({ attemptsMax: 1 }));
    return client.deploy({ manifest: text, source: { $case: "bundle", value } });
  };
  const ask = (to: string, headers: Record<string, string>, id?: string, content = CONTENT) =>
    client.ask(`default/${to}`, content, { headers, ...(id && { id }) });
  const caxton = async (...args: string[]) => {
    const { code, stdout, stderr } = await runCommand(["--endpoint", server.endpoint, ...args]);
    expect(code, stderr).toBe(0);
    return stdout;
  };
  return { server, client, stop, deploy, ask, caxton };
}

type Node = Awaited<ReturnType<typeof start>>;

/** Leaves the content in the past of actors, in mailboxes, in open handlers, in kept replies and in a dead letter. */
async function fill({ client, deploy, ask, caxton }: Node): Promise<void> {
  await Promise.all([deploy("passer"), deploy("waiting")]);
  await caxton("agent", "suspend", "waiting");
  for (const key of KEYS) {
    await ask(`passer/${key}`, { do: "send", to: `default/waiting/${key}` });
    await ask(`passer/${key}`, { do: "echo" }, `echo-${key}`);
  }
  await expect(ask("passer/broken", { do: "fail" })).rejects.toThrow("broken");
  await client.send("default/waiting/direct", CONTENT);
}

async function expectFilled({ client, ask, caxton }: Node): Promise<void> {
  await caxton("agent", "resume", "waiting");
  for (const key of KEYS) {
    const again = await ask(`passer/${key}`, { do: "echo" }, `echo-${key}`);
    expect([again.duplicate, digestOf(again.bytes)]).toEqual([true, DIGEST]);
    expect(await seenBy(client, `default/passer/${key}`)).toEqual([DIGEST, DIGEST]);
    await expect
      .poll(() => seenBy(client, `default/waiting/${key}`), POLL)
      .toEqual(["before", CONTENT, "after"].map(digestOf));
  }
  expect(await seenBy(client, "default/waiting/direct")).toEqual([DIGEST]);
  await ask("passer/broken", { do: "mend" });
  const { deadLetters } = await client.deadLetters.listDeadLetters({ namespace: "default" });
  await client.deadLetters.retryDeadLetter({ id: deadLetters[0]!.id });
  expect(await seenBy(client, "default/passer/broken")).toEqual(["mended", DIGEST]);
}

test("a split keeps them, and so does a crash after their turns", async () => {
  const directory = join(testFolder(), "data");
  const old = await start(directory, ["partitions.count=2"]);
  await fill(old);
  await old.stop("SIGTERM");
  const sets = [ROOMY, "partitions.count=2", `storage.directory=${directory}`];
  const split = await runStorage(["repartition", "--partitions", "8"], sets);
  expect(split.code, split.output).toBe(0);
  const heir = await start(directory, ["partitions.count=8"]);
  await expectFilled(heir);
  await heir.stop("SIGKILL");
  const { client } = await start(directory, ["partitions.count=8"]);
  expect(await seenBy(client, "default/waiting/direct")).toEqual([DIGEST]);
});

test("a restore from the archive has them", async () => {
  const folder = testFolder();
  const [archive, restored] = [join(folder, "archive"), join(folder, "restored")];
  const sets = ["partitions.count=2", "snapshots.intervalMs=200"];
  const backup = [`backup.url=${archive}`, "backup.intervalMs=50"];
  const original = await start(join(folder, "data"), [...sets, ...backup]);
  await fill(original);
  await caughtUp(await archiveAt(archive));
  await original.stop("SIGKILL");
  const { code, output } = await restore(
    ["--from", archive, "--to-directory", restored],
    [ROOMY, ...sets],
  );
  expect(code, output).toBe(0);
  await expectFilled(await start(restored, sets));
});

test("an erasure leaves no part of a deleted actor", async () => {
  const directory = join(testFolder(), "data");
  const node = await start(directory, [...QUICK, "limits.dedupWindowMs=1000"]);
  const { client, deploy, ask, caxton } = node;
  const secret = Buffer.concat([CONTENT, Buffer.from("SECRET")]);
  await Promise.all([deploy("passer"), deploy("waiting")]);
  await caxton("agent", "suspend", "waiting");
  await ask("passer/kept", { do: "echo" }, "kept");
  await ask("passer/gone", { do: "send", to: "default/waiting/gone" }, undefined, secret);
  await ask("passer/gone", { do: "echo" }, undefined, secret);
  await expect(ask("passer/gone", { do: "fail" }, undefined, secret)).rejects.toThrow("broken");
  expect(filesWith("SECRET", directory)).not.toEqual([]);
  for (const agent of ["passer", "waiting"])
    await client.actors.deleteActor({ address: `default/${agent}/gone` });
  await expect.poll(() => filesWith("SECRET", directory), POLL).toEqual([]);
  expect(await seenBy(client, "default/passer/kept")).toEqual([DIGEST]);
}, 120_000);

test("the history of a quiet namespace keeps them while another one fills the log", async () => {
  const limits = ["limits.effectsBytesMax=100000", `limits.sentBytesMax=${MIB}`];
  const node = await start(join(testFolder(), "data"), [...CROWDED, ...limits]);
  const content = CONTENT.subarray(0, 130_000);
  await Promise.all([node.deploy("passer"), deployTeller(node.client, "shop/upload")]);
  await node.ask("passer/a", { do: "echo" }, undefined, content);
  await node.ask("passer/a", { do: "note" }, undefined, Buffer.from("later"));
  await flood(node.server, node.client);
  const past = await node.caxton("actor", "eval", "default/passer/a", "seen", "--at", "1");
  expect(past).toContain(digestOf(content));
  expect(past).not.toContain(digestOf("later"));
}, 120_000);
