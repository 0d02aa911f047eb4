/** A kernel that writes an archive into a folder, and the reader of that archive. */
import { randomBytes } from "node:crypto";
import * as fs from "node:fs";
import { join } from "node:path";
import { describe, expect, onTestFinished, test } from "vitest";
import { type BaseHead, type BatchHead, RECORDS_TRACK } from "../../src/backup/archive/layout.ts";
import type { Archive } from "../../src/backup/archive/archive.ts";
import {
  TombstoneStore,
  Deletions,
  tombstoneIdOf,
  tombstonesIn,
} from "../../src/actors/log/tombstones.ts";
import { logPosition } from "../../src/actors/partition/state/turn-index.ts";
import { TIMELINE_PARENT } from "../../src/backup/archive/timeline-records.ts";
import { decodeJson, encodeJson, NODE_RECORD, RECOVERED_RECORD } from "../../src/storage/index.ts";
import { AgentKernel } from "../support/agent-kernel.ts";
import { until } from "../support/until.ts";
import {
  archiveAt,
  archivedBytes,
  archivedTotal,
  caughtUp,
  COUNTER,
  frameNumbers,
  newestReader,
  objectsIn,
  readRestore,
  testFolder,
} from "./archive-folder.ts";

const NO_HISTORY = ["retention.logMs=0", "snapshots.intervalMs=100"];

async function start(url: string, sets: readonly string[] = []) {
  const own = [`backup.url=${url}`, "backup.intervalMs=50", "storage.sizeBytesMax=67108864"];
  const node = await AgentKernel.start([...own, "partitions.count=2", ...sets]);
  let stopped: Promise<void> | undefined;
  const stop = (): Promise<void> => (stopped ??= AgentKernel.prototype.stop.call(node));
  onTestFinished(stop);
  return Object.assign(node, { stop });
}

async function count(node: AgentKernel, key: string, times: number, text = ""): Promise<number> {
  let reply = "";
  for (let i = 0; i < times; i++) reply = await node.ask(`counter/${key}`, text);
  return Number(reply);
}

async function failure(node: AgentKernel) {
  await until(() => node.kernel.archive!.progress.isFailing);
  return (await node.kernel.archive!.status()).lastError!;
}

/** Returns the error of a node that has just started, and fails as soon as that node uploads. */
async function refusal(node: AgentKernel) {
  const archive = node.kernel.archive!;
  await until(() => archive.progress.isFailing || archive.progress.objects > 0);
  expect(archive.progress.objects, "uploaded objects").toBe(0);
  return failure(node);
}

/** Puts a file in place of the archive's folder, so that every request fails. Returns the function that undoes it. */
async function takeAway(folder: string, node: AgentKernel): Promise<() => void> {
  fs.rmSync(folder);
  fs.symlinkSync(import.meta.filename, folder);
  expect(await failure(node)).toMatchObject({ code: "ARCHIVE_UNAVAILABLE", resolved: false });
  return () => {
    fs.symlinkSync(`${folder}.real`, `${folder}.next`);
    fs.renameSync(`${folder}.next`, folder);
  };
}

function linkedFolder(): string {
  const folder = join(testFolder(), "archive");
  fs.mkdirSync(`${folder}.real`);
  fs.symlinkSync(`${folder}.real`, folder);
  return folder;
}

test("archives each moment, over checkpoints, deployments and a restart, and then rests", async () => {
  const folder = testFolder();
  const archive = await archiveAt(folder);
  const node = await start(folder, ["snapshots.turnsMax=100"]);
  await node.deploy("counter", COUNTER);
  await count(node, "ada-lovelace", 150);
  const earlierMs = (await (await caughtUp(archive)).span())!.toMs;
  await caughtUp(archive);
  await node.deploy("other", COUNTER);
  await count(node, "ada-lovelace", 100);
  await node.restart();
  await count(node, "ada-lovelace", 50);
  const reader = await caughtUp(archive);

  expect(await archive.timelines()).toHaveLength(1);
  expect(await archivedTotal(reader, "ada-lovelace")).toBe(300);
  expect(await archivedTotal(reader, "ada-lovelace", earlierMs)).toBe(150);
  const agentsAt = async (atMs: number) =>
    [...(await reader.records(atMs)).keys()].filter((key) => key.startsWith("agents/"));
  expect(await agentsAt(earlierMs)).toEqual(["agents/default/counter"]);
  expect(await agentsAt(Date.now())).toEqual(["agents/default/counter", "agents/default/other"]);
  for (const partition of [0, 1]) {
    for await (const { sequence, frame } of node.storage.log.scan(partition, 1)) {
      if (sequence > (await reader.end(partition))!.frameNo) break;
      const [archived] = await reader.log.readRanges(partition, [
        { sequence, offset: 0, length: frame.length },
      ]);
      expect(Buffer.compare(archived!, frame)).toBe(0);
    }
  }
  expect(objectsIn(folder).join()).not.toMatch(/lovelace|counter/);

  // While nothing happens, the end advances, and only the marks are replaced.
  await caughtUp(archive);
  const objects = objectsIn(folder).length;
  for (let i = 0; i < 4; i++) await caughtUp(archive);
  expect(objectsIn(folder).length).toBeLessThanOrEqual(objects + 1);
});

test("expires what is older than backup.keepMs on an idle server, and keeps what the span needs", async () => {
  const folder = testFolder();
  const archive = await archiveAt(folder);
  const node = await start(folder, ["backup.keepMs=1000", ...NO_HISTORY]);
  await node.deploy("counter", COUNTER);
  await count(node, "sleeper", 3);
  await caughtUp(archive);
  const inode = (name: string): number => fs.statSync(join(folder, name)).ino;
  const { moduleSha256 } = (await (await newestReader(archive)).revision(1))!;
  const module = objectsIn(folder).find((name) => name.includes(moduleSha256))!;
  const uploaded = inode(module);
  await count(node, "a", 1, "a passing remark");
  // The actor's memory may have the text for longer.
  const logHasRemark = async () =>
    (await archivedBytes(folder, /log|frames/)).includes("a passing remark");
  await until(logHasRemark);
  await node.deploy("other", COUNTER);
  await count(node, "a", 20, "x".repeat(5000));
  const lastMs = Date.now();

  await until(async () => !(await logHasRemark()));
  const bases = () => objectsIn(folder).filter((name) => name.includes("/bases/"));
  await until(
    async () => bases().length === 3 && (await (await caughtUp(archive)).span())!.fromMs > lastMs,
  );
  await node.stop();
  const reader = await newestReader(archive);
  expect(await archivedTotal(reader, "a")).toBe(21);
  expect(await archivedTotal(reader, "sleeper")).toBe(3);
  expect(inode(module)).toBe(uploaded);
  const heads = await Promise.all(bases().map((name) => archive.objects.open<BaseHead>(name)));
  const blobs = objectsIn(folder).flatMap((name) => /blobs.(\w{64})/.exec(name)?.[1] ?? []);
  expect(new Set(blobs)).toEqual(new Set(heads.flatMap(({ head }) => head.blobs)));
});

test("continues a restored server in a new timeline, and expires the abandoned one", async () => {
  const folder = testFolder();
  const archive = await archiveAt(folder);
  const node = await start(folder, ["backup.keepMs=2000"]);
  const { timeline: first } = await caughtUp(archive);
  const { records } = node.storage;
  const identity = decodeJson<object>((await records.get(NODE_RECORD))!.value);
  await records.put(NODE_RECORD, encodeJson({ ...identity, restoredAtS: 1 }), null);
  const parent = { timeline: first.id, atMs: 5, cut: [1, 1] };
  await TIMELINE_PARENT.write(node.storage, parent, null);
  await node.restart();

  await until(async () => (await newestReader(archive)).timeline.id !== first.id);
  expect((await caughtUp(archive)).timeline.parent).toEqual(parent);
  await until(() => !objectsIn(folder).join().includes(first.id));
  expect((await node.kernel.archive!.status()).timelines).toMatchObject([{ parent: first.id }]);
});

test("tells a missing, cut or damaged object, and reads the frames before it", async () => {
  const folder = testFolder();
  const archive = await archiveAt(folder);
  const node = await start(folder, ["partitions.count=1"]);
  await node.deploy("counter", COUNTER);
  for (const text of ["first", "second", "third"]) {
    await caughtUp(archive);
    await count(node, "a", 1, text + randomBytes(10_000).toString("hex"));
  }
  await node.stop();
  const all = await frameNumbers(await newestReader(archive), 0);
  const isLarge = (name: string) => fs.statSync(join(folder, name)).size > 9000;
  const batch = objectsIn(folder).filter((name) => name.includes("/log/") && isLarge(name))[1]!;
  const { moduleSha256 } = (await (await newestReader(archive)).revision(1))!;
  const blob = objectsIn(folder).find((name) => name.includes(moduleSha256))!;
  const flipped = (at: number) => (bytes: Buffer) =>
    bytes.map((byte, i) => (i === at ? ~byte : byte));
  const faults = [
    [/is missing/, undefined],
    [/is cut off/, (bytes: Buffer) => bytes.subarray(0, -1)],
    [/is cut off/, (bytes: Buffer) => bytes.subarray(0, 0)],
    [/has a damaged header/, flipped(9)],
    [/is damaged in block 0/, flipped(50)],
    [/is damaged in block 1/, flipped(5000)],
  ] as const;
  for (const [text, change] of faults) {
    const intact = [batch, blob].map(
      (name) => [join(folder, name), fs.readFileSync(join(folder, name))] as const,
    );
    for (const [path, bytes] of intact) {
      if (change === undefined) fs.rmSync(path);
      else fs.writeFileSync(path, change(bytes));
    }
    const reader = await newestReader(archive);
    const error = { code: "ARCHIVE_DAMAGED", message: expect.stringMatching(text) as string };
    let read = 0;
    const scan = async (): Promise<void> => {
      for await (const { sequence } of reader.log.scan(0, 1)) read = sequence;
    };
    await expect(scan()).rejects.toMatchObject(error);
    expect(read).toBe(all.length - 2);
    if (change === undefined) expect(await reader.blobs.get(moduleSha256)).toBeUndefined();
    else await expect(reader.blobs.get(moduleSha256)).rejects.toMatchObject(error);
    for (const [path, bytes] of intact) fs.writeFileSync(path, bytes);
  }
  expect(await archivedTotal(await newestReader(archive), "a")).toBe(3);
});

test("has the records of the times before a change that it has lost", async () => {
  const folder = testFolder();
  const archive = await archiveAt(folder);
  const node = await start(folder);
  await node.deploy("counter", COUNTER);
  const quietMs = Date.now() + 1;
  // Batches with frames stay, and say that the records have not changed.
  for (let i = 0; i < 3; i++) await count(node, "a", 1).then(() => caughtUp(archive));
  const before = objectsIn(folder);
  await node.deploy("other", COUNTER);
  const changedMs = (await (await caughtUp(archive)).span())!.toMs;
  await count(node, "a", 1).then(() => caughtUp(archive));
  await node.stop();
  for (const name of objectsIn(folder).filter(
    (each) => /\/log\//.test(each) && !before.includes(each),
  )) {
    const { runs } = (await archive.objects.open<BatchHead>(name)).head;
    if (runs.some(({ track }) => track === RECORDS_TRACK)) fs.rmSync(join(folder, name));
  }
  const reader = await newestReader(archive);
  expect([...(await reader.records(quietMs)).keys()]).toContain("agents/default/counter");
  await expect(reader.records(changedMs)).rejects.toMatchObject({ code: "ARCHIVE_DAMAGED" });
});

test("encrypts, tells a wrong key from damage, and changes the key", async () => {
  const [folder, keys] = [testFolder(), testFolder()];
  const [oldKey, newKey] = ["ab".repeat(32), "cd".repeat(32)];
  const withKeys = (...lines: string[]): string[] => {
    const file = join(keys, randomBytes(4).toString("hex"));
    fs.writeFileSync(file, lines.join("\n"));
    return [`backup.keyFile=${file}`];
  };
  const sets = withKeys(oldKey);
  const useKeys = (...lines: string[]) =>
    fs.writeFileSync(sets[0]!.split("=")[1]!, lines.join("\n"));
  const node = await start(folder, [...sets, "backup.keepMs=1000"]);
  await node.deploy("counter", COUNTER);
  await count(node, "a", 2);
  await caughtUp(await archiveAt(folder, sets));
  for (const wrong of [[], withKeys(newKey)]) {
    const reader = await newestReader(await archiveAt(folder, wrong));
    await expect(reader.span()).rejects.toMatchObject({ code: "ARCHIVE_KEY_WRONG" });
  }
  await expect(archiveAt(folder, withKeys("secret"))).rejects.toThrow("64 hex digits");

  useKeys(newKey);
  await node.restart();
  expect(await refusal(node)).toMatchObject({ code: "ARCHIVE_KEY_WRONG" });
  expect(await count(node, "a", 1)).toBe(3);
  useKeys(newKey, oldKey);
  const changedMs = Date.now();
  const both = await archiveAt(folder, sets);
  await until(async () => (await (await caughtUp(both)).span())!.fromMs > changedMs);
  await caughtUp(both);
  await node.stop();
  const onlyNew = await archiveAt(folder, withKeys(newKey));
  const reader = await newestReader(onlyNew);
  expect(await archivedTotal(reader, "a")).toBe(3);

  const { moduleSha256 } = (await reader.revision(1))!;
  for (const name of objectsIn(folder).filter((each) => each.includes(moduleSha256))) {
    const bytes = fs.readFileSync(join(folder, name));
    bytes[5000]! ^= 1;
    fs.writeFileSync(join(folder, name), bytes);
  }
  const damaged = (await newestReader(onlyNew)).blobs.get(moduleSha256);
  await expect(damaged).rejects.toMatchObject({ code: "ARCHIVE_DAMAGED" });
});

test("begins a timeline in an encrypted archive only with its key, or with the line none", async () => {
  const [folder, file] = [testFolder(), join(testFolder(), "keys")];
  const [key, otherKey] = ["ab".repeat(32), "cd".repeat(32)];
  const disk = `storage.directory=${testFolder()}`;
  const withKeys = (...lines: string[]) => {
    fs.writeFileSync(file, lines.join("\n"));
    return start(folder, [disk, `backup.keyFile=${file}`]);
  };
  const archives = async (node: AgentKernel, restoredAtS: number) => {
    await until(async () => {
      const { timeline, timelines } = await node.kernel.archive!.status();
      return timelines.some(({ id, toMs }) => id === timeline && toMs > 0);
    });
    const { records } = node.storage;
    const identity = decodeJson<object>((await records.get(NODE_RECORD))!.value);
    await records.put(NODE_RECORD, encodeJson({ ...identity, restoredAtS }), null);
    await node.stop();
  };
  const isRefused = async (starting: () => Promise<AgentKernel>, why: string) => {
    const before = objectsIn(folder);
    const node = await starting();
    const message = expect.stringContaining(why) as string;
    expect(await refusal(node)).toMatchObject({ code: "ARCHIVE_KEY_WRONG", message });
    expect(await node.ask("counter/a")).toBe("AGENT_NOT_FOUND");
    await node.stop();
    expect(objectsIn(folder)).toEqual(before);
  };
  await archives(await withKeys(key), 1);
  await isRefused(() => start(folder, [disk]), "backup.keyFile is not set");
  await isRefused(() => withKeys(otherKey, "none"), "a key that backup.keyFile does not have");
  await archives(await withKeys("none"), 1);
  // The timeline has begun without encryption, and still needs the line.
  await isRefused(() => start(folder, [disk]), "backup.keyFile is not set");
  await archives(await withKeys("none"), 2);
  await archives(await withKeys(otherKey, key), 2);
  expect(await (await archiveAt(folder)).timelines()).toHaveLength(3);
});

/** Returns the tombstones that a restore writes, and the later changes that it finds. */
async function restoreOf(archive: Archive, toMs: number) {
  const { restore, records } = await readRestore(archive, toMs);
  return { marks: tombstonesIn(records), later: await restore.laterChanges(() => undefined) };
}

describe("while the archive is down", () => {
  test("restores the tombstones that a restart has kept from the archive", async () => {
    const folder = linkedFolder();
    const archive = await archiveAt(folder);
    const node = await start(folder, ["partitions.count=1"]);
    for (const agent of ["counter", "other"]) await node.deploy(agent, COUNTER);
    const beforeMs = Date.now();
    for (const key of ["once", "twice", "later"]) await count(node, key, 1);
    await caughtUp(archive);
    const putBack = await takeAway(folder, node);
    const erase = (key: string) => node.kernel.erasure.deleteActor(`default/counter/${key}`);
    for (const key of ["once", "twice"]) await erase(key);
    await node.kernel.agents.delete("default", "other");
    const stored = await node.storage.records.list("");
    const wanted = tombstonesIn(stored.map(({ key, value }) => [key, value]));
    await count(node, "twice", 1);
    const duringMs = Date.now();
    await until(() => Date.now() > duringMs);
    for (const key of ["twice", "later"]) await erase(key);
    await node.restart(putBack);
    await caughtUp(archive);

    const { marks, later } = await restoreOf(archive, duringMs);
    const positionsOf = (all: typeof marks) =>
      new Map([...all].map(([id, { positions }]) => [id, positions]));
    expect(positionsOf(marks)).toEqual(positionsOf(wanted));
    const once = tombstoneIdOf("default/counter/once");
    expect(marks.get(once)!.atMs).toBe(wanted.get(once)!.atMs);
    const deletions = new Deletions(marks);
    const hiddenAt = (timeMs: number) =>
      ["once", "twice", "later"].filter((key) =>
        deletions.covers(`default/counter/${key}`, timeMs),
      );
    expect([hiddenAt(beforeMs), hiddenAt(duringMs + 1)]).toEqual([["once", "twice"], []]);
    expect(later.erased).toEqual(["default/counter/later", "default/counter/twice"]);
  });

  test("restores no tombstone of a later erasure that the records have too early", async () => {
    const folder = testFolder();
    const archive = await archiveAt(folder);
    const node = await start(folder, ["partitions.count=1"]);
    // Changes of the records that were joined in a long outage have the time of the first one.
    const tombstone = { atMs: Date.now(), positions: { 0: logPosition(1000, 0) } };
    await new TombstoneStore(node.storage).change(
      [tombstoneIdOf("default/counter/a")],
      () => tombstone,
    );
    const { toMs } = (await (await caughtUp(archive)).span())!;
    expect((await restoreOf(archive, toMs)).marks).toEqual(new Map());
  });

  test("keeps the log until it is archived", async () => {
    const folder = linkedFolder();
    const archive = await archiveAt(folder);
    const node = await start(folder, ["partitions.count=1", ...NO_HISTORY]);
    await node.deploy("counter", COUNTER);
    await caughtUp(archive);
    const putBack = await takeAway(folder, node);
    await count(node, "a", 100, "x".repeat(100_000));
    const duringMs = Date.now();
    // The restart drops the copies in memory, so only the log has the frames.
    await node.restart();
    await node.deploy("other", COUNTER);
    await count(node, "a", 100, "x".repeat(100_000));
    putBack();

    const reader = await caughtUp(archive);
    expect((await reader.span())!.gaps).toEqual([]);
    expect(await archivedTotal(reader, "a", duringMs)).toBe(100);
    expect(await archivedTotal(reader, "a")).toBe(200);
    await until(async () => (await node.kernel.archive!.status()).lastError!.resolved);
  });

  test("keeps serving when the log gets full, and records a gap", async () => {
    const folder = linkedFolder();
    const archive = await archiveAt(folder);
    const node = await start(folder, ["partitions.count=1", ...NO_HISTORY]);
    await node.deploy("counter", COUNTER);
    await count(node, "a", 5);
    await count(node, "erased", 1);
    // The span must have begun.
    await caughtUp(archive);
    const beforeMs = Date.now();
    const before = await frameNumbers(await caughtUp(archive), 0);
    const putBack = await takeAway(folder, node);
    await count(node, "short-lived", 1);
    for (const key of ["erased", "short-lived"])
      await node.kernel.erasure.deleteActor(`default/counter/${key}`);
    let total = 0;
    await until(
      async () => (total = (await count(node, "a", 5, "x".repeat(200_000))) || total) >= 400,
    );
    const duringMs = Date.now();
    putBack();

    const reader = await caughtUp(archive);
    const [gap, ...others] = (await reader.span())!.gaps;
    expect([gap!.fromMs < duringMs, duringMs < gap!.toMs, others]).toEqual([true, true, []]);
    expect(node.kernel.archive!.progress.gaps).toBe(1);
    expect((await frameNumbers(reader, 0)).slice(0, before.length)).toEqual(before);
    expect(await archivedTotal(reader, "a", gap!.fromMs)).toBe(5);
    expect(await archivedTotal(reader, "a")).toBe(total);
    // The gap begins after the last upload that the node saw succeed, which may be one before the last that is in the folder.
    expect((await restoreOf(archive, Math.min(beforeMs, gap!.fromMs))).later).toMatchObject({
      erased: ["default/counter/erased"],
      unnamed: 1,
      unknownAfterMs: undefined,
    });
  });
});

test("refuses the archive of another server, and fills an emptied one again", async () => {
  const folder = linkedFolder();
  const archive = await archiveAt(folder);
  const owner = await start(folder);
  await caughtUp(archive);
  const stranger = await start(folder);
  expect(await refusal(stranger)).toMatchObject({
    code: "ARCHIVE_FOREIGN",
    message: `${folder} has the archive of another server.`,
  });
  expect(await stranger.ask("counter/a")).toBe("AGENT_NOT_FOUND");
  expect(await archive.timelines()).toHaveLength(1);
  await stranger.stop();

  const putBack = await takeAway(folder, owner);
  fs.rmSync(`${folder}.real`, { recursive: true });
  fs.mkdirSync(`${folder}.real`);
  putBack();
  expect(await (await caughtUp(archive)).starts(0)).toHaveLength(1);
});

test("begins a timeline after an accepted loss of archived frames, and keeps the old one", async () => {
  const [folder, disks] = [testFolder(), testFolder()];
  const archive = await archiveAt(folder);
  const runOn = async (disk: string) => {
    const node = await start(folder, [`storage.directory=${join(disks, disk)}`]);
    await node.deploy("counter", COUNTER);
    await count(node, "a", 2);
    await caughtUp(archive);
    await node.stop();
  };
  await runOn("lost");
  fs.cpSync(join(disks, "lost"), join(disks, "behind"), { recursive: true });
  await runOn("lost");
  const node = await start(folder, [`storage.directory=${join(disks, "behind")}`]);
  expect(await failure(node)).toMatchObject({ code: "ARCHIVE_FOREIGN" });
  await node.storage.records.put(RECOVERED_RECORD, Buffer.from("yes"), null);
  await caughtUp(archive);
  const readers = (await archive.timelines()).map((each) => archive.reader(each));
  expect(await Promise.all(readers.map((each) => archivedTotal(each, "a")))).toEqual([4, 2]);
  expect(await node.storage.records.get(RECOVERED_RECORD)).toBeUndefined();
});

test("restores an agent whose record was not uploaded before a restart", async () => {
  const folder = linkedFolder();
  const archive = await archiveAt(`${folder}.real`);
  const node = await start(folder);
  await caughtUp(archive);
  const putBack = await takeAway(folder, node);
  await node.deploy("counter", COUNTER);
  await count(node, "a", 1);
  const toMs = Date.now();
  await node.restart();
  putBack();
  await caughtUp(archive);
  const { records } = await readRestore(archive, toMs);
  expect([...records.keys()]).toContain("agents/default/counter");
});

test("uploads a blob again with the next base if the archive has lost it", async () => {
  const folder = testFolder();
  const archive = await archiveAt(folder);
  const node = await start(folder);
  await node.deploy("counter", COUNTER);
  await count(node, "a", 1);
  const { moduleSha256, originalSha256 } = (await (await caughtUp(archive)).revision(1))!;
  const pathOf = (sha256: string) =>
    join(
      folder,
      objectsIn(folder).find((name) => name.includes(sha256))!,
    );
  fs.truncateSync(pathOf(originalSha256), 10);
  fs.rmSync(pathOf(moduleSha256));
  await node.deploy("other", COUNTER);
  const reader = await caughtUp(archive);
  expect(await reader.blobs.get(originalSha256)).toBeDefined();
  expect(await archivedTotal(reader, "a")).toBe(1);
});

test("refuses a second server that runs on a copy of the data", async () => {
  const [folder, disks] = [testFolder(), testFolder()];
  const archive = await archiveAt(folder);
  const on = (disk: string) => start(folder, [`storage.directory=${join(disks, disk)}`]);
  const first = await on("original");
  await first.deploy("counter", COUNTER);
  await caughtUp(archive);
  await first.stop();
  fs.cpSync(join(disks, "original"), join(disks, "copy"), { recursive: true });

  const nodes = await Promise.all([on("original"), on("copy")]);
  const isRefused = ({ kernel }: AgentKernel) => kernel.archive!.progress.isFailing;
  await until(() => nodes.some(isRefused));
  const [winner, loser] = isRefused(nodes[0]) ? nodes.toReversed() : nodes;
  expect(await count(loser!, "a", 7)).toBe(7);
  expect(await count(winner!, "a", 2)).toBe(2);
  await loser!.restart();
  expect(await failure(loser!)).toMatchObject({ code: "ARCHIVE_FOREIGN" });
  expect(await archivedTotal(await caughtUp(archive), "a")).toBe(2);
});
