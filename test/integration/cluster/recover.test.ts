/** `caxton cluster recover` on the files of real nats-servers. test/unit/backup/restore/fit-stores.test.ts has the kinds of lag. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import {
  cpSync,
  existsSync,
  globSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
} from "node:fs";
import { join } from "node:path";
import { afterAll, expect, test } from "vitest";
import { verifyBackup } from "../../../src/base/backup-format.ts";
import { addToAll, clientOf, PATIENTLY, REPEATING } from "../../cluster-cases/clients.ts";
import { IDS, Machines } from "../../cluster-cases/machines.ts";
import { LAUNCHER } from "../../support/server.ts";
import { fixtureModule, manifest } from "../../support/wire.ts";
import { removeFolders, temporaryFolder } from "../nats/support.ts";

const machines = new Machines();

afterAll(async () => {
  await machines.dispose();
  removeFolders();
});

/** Returns the text of the files in which a stream or a Raft group keeps its messages. */
function messagesIn(folder: string): string {
  const names = readdirSync(join(folder, "msgs")).filter((name) => name.endsWith(".blk"));
  return names.map((name) => readFileSync(join(folder, "msgs", name), "latin1")).join();
}

test(
  "recovers from a node whose blobs are behind its logs, and refuses one without them",
  { timeout: 240_000 },
  async () => {
    const sets = ["snapshots.intervalMs=200", "retention.logMs=0", "retention.logBytesMax=0"];
    for (const [id, own] of machines.options) machines.options.set(id, { ...own, sets });
    await machines.setAddresses(1);
    await machines.start(...IDS);
    const { directory } = machines.options.get("a")!;
    const store = join(directory, "nats/jetstream");
    const blobs = join(store, "CAXTON/streams/CAXTON_default_BLOBS");
    const hashes = (): Set<string> =>
      new Set(messagesIn(blobs).match(/(?<=\.blob\.)\w{64}(?=\.head)/g));
    /** Resolves when the log of each partition on `a` references a new checkpoint. */
    const add = async (sum: number): Promise<void> => {
      const before = hashes();
      await addToAll(clientOf(machines.node("a"), REPEATING), "k", sum);
      const lacksCheckpoint = (partition: number): boolean => {
        const frames = messagesIn(join(store, `CAXTON/streams/CAXTON_default_LOG_${partition}`));
        return ![...hashes().difference(before)].some((hash) =>
          frames.includes(Buffer.from(hash, "hex").toString("latin1")),
        );
      };
      await expect.poll(() => [0, 1, 2, 3].filter(lacksCheckpoint), PATIENTLY).toEqual([]);
    };
    await machines.node("a").wire.deploy(manifest("adder"), fixtureModule("adder"));
    await add(1);
    const groups = join(store, "$SYS/_js_");
    const group = readdirSync(groups).find(
      (name) => name.startsWith("S-") && /\.blob\.\w{64}/.test(messagesIn(join(groups, name))),
    );
    const paths = [blobs, join(groups, group!)];
    const earlier = temporaryFolder();
    process.kill(machines.natsPid("a"), "SIGSTOP");
    for (const [i, path] of paths.entries())
      cpSync(path, join(earlier, `${i}`), { recursive: true });
    process.kill(machines.natsPid("a"), "SIGCONT");
    await add(2);
    await machines.stop("SIGKILL", ...IDS);

    const decision = (): string[] =>
      ["cluster", "disk-id"].map((name) => readFileSync(join(directory, "nats", name), "utf8"));
    const undecided = decision();
    for (const path of paths) rmSync(join(path, "msgs"), { recursive: true });
    rmSync(join(paths[1]!, "snapshots"), { recursive: true, force: true });
    await expect(machines.recover("a")).rejects.toThrow(
      /Partition 0 can't open.*Partition 3 can't open.*--backup FILE, this command saves the state of [^\n]*\n *Nothing/s,
    );
    expect(await machines.recover("a", "--allow-damaged", "--dry-run")).toMatch(
      /Partition 3 can't open.* Its actors stay unavailable/,
    );
    expect(decision()).toEqual(undecided);

    for (const [i, path] of paths.entries()) {
      rmSync(path, { recursive: true });
      cpSync(join(earlier, `${i}`), path, { recursive: true });
    }
    const copies = join(directory, "recovery-check");
    const words = ["cluster", "recover", "--set", `storage.directory=${directory}`];
    const killed = spawn(LAUNCHER, words, { stdio: "ignore", detached: true });
    await expect
      .poll(() => globSync(`${copies}/**/*.blk`), { ...PATIENTLY, interval: 10 })
      .not.toEqual([]);
    // The CLI runs the command as its child.
    process.kill(-killed.pid!, "SIGKILL");
    await once(killed, "exit");
    const backup = join(earlier, "backup");
    expect(await machines.recover("a", "--backup", backup)).toContain("Nothing was changed");
    expect((await verifyBackup(backup)).begin.partitions).toBe(4);
    expect([decision(), existsSync(copies)]).toEqual([undecided, false]);
    expect(await machines.recover("a")).toContain("Partition 3 can't use its newest checkpoint");
    for (const id of ["b", "c"]) machines.options.set(id, { directory: temporaryFolder(), sets });
    mkdirSync(copies);
    await machines.start(...IDS);
    expect(existsSync(copies)).toBe(false);
    await addToAll(clientOf(machines.node("b"), REPEATING), "k", 3);
  },
);
