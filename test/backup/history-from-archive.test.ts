/** Looks into the past that only the archive has, and runs archived turns again. */
import { execFile } from "node:child_process";
import { readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { expect, onTestFinished, test } from "vitest";
import { connect } from "../../sdk/client-ts/index.ts";
import { BackupWriter, readBackupFile } from "../../src/base/backup-format.ts";
import { runCommand } from "../support/command-line.ts";
import { LAUNCHER, startServerProcess } from "../support/server.ts";
import { manifest } from "../support/wire.ts";
import { archiveAt, caughtUp, COUNTER, objectsIn, testFolder } from "./archive-folder.ts";

const ACTOR = "default/counter/a";
const ONE_PARTITION = ["partitions.count=1", "workers.count=1"];

async function start(directory: string, sets: readonly string[]) {
  const server = await startServerProcess({ directory, sets: [...ONE_PARTITION, ...sets] });
  const client = connect({ endpoint: server.endpoint });
  onTestFinished(async () => {
    client.close();
    await server.dispose();
  });
  return {
    stop: () => server.kill("SIGTERM"),
    run: (...args: string[]) => runCommand([...args, "--endpoint", server.endpoint]),
    deploy: (version: number) => {
      const files = { "index.ts": `${COUNTER}\nexport const version = ${version};` };
      const source = { $case: "bundle", value: { language: "typescript", files } } as const;
      return client.deploy({ manifest: manifest("counter"), source });
    },
    count: async (times: number) => {
      for (let i = 0; i < times; i++) await client.ask(ACTOR, "");
    },
    totalAt: (turn: number) =>
      client.history
        .evaluateActor({
          address: ACTOR,
          expression: "total",
          at: { point: { $case: "turn", value: turn } },
        })
        .then(
          ({ value }) => value!.json,
          (error: unknown) => (error as { code: string }).code,
        ),
  };
}

test("shows turns that only the archive has, also after a restore, but not those of a deleted actor", async () => {
  const folder = testFolder();
  const [url, data, restored] = ["archive", "data", "restored"].map((name) => join(folder, name));
  const forgetful = ["retention.logMs=0", "snapshots.turnsMax=100"];
  const sets = [...forgetful, `backup.url=${url}`, "backup.intervalMs=50"];
  const archive = await archiveAt(url!);
  let node = await start(data!, sets);
  await node.deploy(1);
  await caughtUp(archive);
  await node.count(150);
  await node.deploy(2);
  await node.count(200);
  await caughtUp(archive);
  await node.stop();

  node = await start(data!, forgetful);
  expect(await node.totalAt(7)).toBe("HISTORY_UNAVAILABLE");
  await node.stop();
  renameSync(url!, `${url}.away`);
  writeFileSync(url!, "");
  node = await start(data!, sets);
  expect(await node.totalAt(7)).toBe("ARCHIVE_UNAVAILABLE");
  expect(await node.totalAt(350)).toBe("350");
  await node.stop();
  rmSync(url!);
  renameSync(`${url}.away`, url!);

  node = await start(data!, sets);
  expect(await node.totalAt(7)).toBe("7");
  const { stdout } = await node.run("actor", "replay", ACTOR, "--until", "total === 349");
  expect(stdout).toMatch(/turn 349/i);
  await caughtUp(archive);
  const restore = ["backup", "restore", "--from", url!, "--to-directory", restored!];
  await promisify(execFile)(LAUNCHER, restore);
  // The restored server must not see these turns.
  await node.count(120);
  await node.stop();

  node = await start(restored!, sets);
  await expect.poll(async () => (await archive.timelines()).length).toBe(2);
  await caughtUp(archive);
  await node.count(230);
  await caughtUp(archive);
  const turns = [7, 200, 351, 400, 580];
  for (const turn of turns) await expect.poll(() => node.totalAt(turn)).toBe(String(turn));

  expect((await node.run("actor", "delete", ACTOR, "--yes")).code).toBe(0);
  await node.count(1);
  expect([await node.totalAt(1), await node.totalAt(7)]).toEqual(["1", "POINT_NOT_FOUND"]);
  await caughtUp(archive);
  await node.stop();

  const verify = ["backup", "verify", "--from", url!, "--replay"];
  const [first] = await archive.timelines();
  const only = [...verify, "--timeline", first!.id];
  expect((await runCommand(only)).stdout).toContain("470 turns ran again with the same effects");
  expect((await runCommand(verify)).stdout).toContain("is complete");
  const batches = objectsIn(url!).filter((name) => name.startsWith(`${first!.id}/log/`));
  const largest = batches
    .map((name) => ({ name, bytes: readFileSync(join(url!, name)) }))
    .reduce((a, b) => (a.bytes.length > b.bytes.length ? a : b));
  writeFileSync(join(url!, largest.name), largest.bytes.subarray(0, 100));
  const damaged = await runCommand(only);
  expect([damaged.code === 0, damaged.stderr]).toEqual([
    false,
    expect.stringContaining("ARCHIVE_DAMAGED"),
  ]);
});

test.each(["an upgrade", "a revert"])(
  "finds turns that no longer run as they did, also before %s",
  async (change) => {
    const folder = testFolder();
    const [file, changed] = [join(folder, "whole"), join(folder, "changed")];
    const node = await start(join(folder, "data"), []);
    await node.deploy(1);
    await node.count(5);
    const isUpgrade = change === "an upgrade";
    if (isUpgrade) await node.deploy(2).then(() => node.count(5));
    else expect((await node.run("actor", "revert", ACTOR, "--to", "2", "--yes")).code).toBe(0);
    await node.run("backup", "create", file);
    const verify = (name: string) => runCommand(["backup", "verify", name, "--replay"]);
    expect((await verify(file)).stdout).toContain(
      `${isUpgrade ? 10 : 5} turns ran again with the same effects`,
    );

    const writer = new BackupWriter();
    const parts: Buffer[] = [];
    for await (const { head, body } of readBackupFile(file)) {
      const isFirstRevision = head.kind === "record" && /^environments\/0*1$/.test(head.key);
      const starved = () =>
        Buffer.from(body.toString().replace(/"fuelPerMessage":\d+/, '"fuelPerMessage":10'));
      parts.push(
        head.kind === "begin"
          ? writer.begin(head)
          : writer.entry(head, isFirstRevision ? starved() : body),
      );
    }
    writeFileSync(changed, Buffer.concat([...parts, writer.end()]));
    expect((await runCommand(["backup", "verify", changed])).code).toBe(0);
    const { code, stderr } = await verify(changed);
    expect(code).not.toBe(0);
    expect(stderr).toMatch(/default\/counter\/a: message 1[^]*REPLAY_DIVERGED/);
  },
);
