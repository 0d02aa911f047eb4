/** An archive with a damaged end or with files of other programs, and a stop during which it does not answer. */
import { execFileSync } from "node:child_process";
import * as fs from "node:fs";
import { dirname, join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import type { ArchiveReader } from "../../src/backup/archive/archive-reader.ts";
import type { Archive } from "../../src/backup/archive/archive.ts";
import { describeArchive } from "../../src/backup/archive/describe-archive.ts";
import { expireArchive } from "../../src/backup/archive/expiry.ts";
import { TimelineIndex } from "../../src/backup/archive/timeline-index.ts";
import { TIMELINE_PARENT } from "../../src/backup/archive/timeline-records.ts";
import { EXIT } from "../../src/base/exit-codes.ts";
import { decodeJson, encodeJson, NODE_RECORD } from "../../src/storage/index.ts";
import { AgentKernel } from "../support/agent-kernel.ts";
import { until } from "../support/until.ts";
import { fixtureModule } from "../support/wire.ts";
import {
  archiveAt,
  caughtUp,
  newestReader,
  objectsIn,
  readRestore,
  testFolder,
} from "./archive-folder.ts";
import { startOffline } from "./restore-support.ts";

async function start(more: readonly string[] = []) {
  const folder = testFolder();
  const sets = ["backup.intervalMs=50", "storage.sizeBytesMax=67108864", "partitions.count=1"];
  const node = await AgentKernel.start([`backup.url=${folder}`, ...sets, ...more]);
  let stopped: Promise<void> | undefined;
  const stop = (): Promise<void> => (stopped ??= node.stop());
  onTestFinished(stop);
  await node.deploy("adder", fixtureModule("adder"));
  const archive = await archiveAt(folder);
  await caughtUp(archive);
  const { timeline } = await caughtUp(archive);
  return { folder, node, stop, archive, timeline };
}

/** Reads all that a restore needs, and returns the time that it reaches. */
async function restoredMs(archive: Archive, toMs?: number, timeline?: string): Promise<number> {
  return (await readRestore(archive, toMs, timeline)).restore.cut.reachedMs;
}

/** Makes the node begin a timeline, as a restored one does. */
async function beginTimeline(node: AgentKernel, archive: Archive): Promise<ArchiveReader> {
  const { records } = node.storage;
  const identity = decodeJson<object>((await records.get(NODE_RECORD))!.value);
  await records.put(NODE_RECORD, encodeJson({ ...identity, restoredAtS: 1 }), null);
  await node.restart();
  await until(async () => (await archive.timelines()).length === 2);
  return caughtUp(archive);
}

function newestBatch(folder: string): string {
  return join(
    folder,
    objectsIn(folder).findLast((name) => name.includes("/log/"))!,
  );
}

test("reports a damaged newest batch, until a later upload makes up for it", async () => {
  const { folder, node, archive, timeline } = await start();
  await node.ask("adder/a", "1");
  const copy = testFolder();
  await node.restart(() => {
    fs.truncateSync(newestBatch(folder));
    fs.cpSync(folder, copy, { recursive: true });
  });
  await caughtUp(archive);
  expect(await describeArchive(archive)).toMatchObject([{ problem: undefined, gaps: [] }]);
  expect(await restoredMs(archive)).toBeGreaterThan(0);
  expect(node.errors).toEqual([]);

  const spoilt = await archiveAt(copy);
  const { toMs } = (await (await newestReader(spoilt)).span())!;
  const message = expect.stringContaining(`restored is ${new Date(toMs).toISOString()}`) as string;
  for (const wanted of [undefined, toMs + 1]) {
    await expect(restoredMs(spoilt, wanted)).rejects.toMatchObject({
      code: "ARCHIVE_DAMAGED",
      message,
    });
  }
  expect(await restoredMs(spoilt, toMs)).toBe(toMs);
  const run = (command: string) => startOffline(["backup", command, "--from", copy]).finished;
  for (const { code, output } of await Promise.all(["verify", "status"].map(run))) {
    expect(output).toMatch(/log\/\S+ is cut off/);
    expect(output).toContain("ARCHIVE_DAMAGED");
    expect(code).not.toBe(EXIT.ok);
  }

  // A mark that is replaced between the listing and the reading is no damage.
  const index = new TimelineIndex(spoilt.objects, timeline);
  await index.newestMs();
  fs.rmSync(newestBatch(copy));
  expect(await index.endDamage()).toBeUndefined();
});

test("restores all spans although the object of a timeline is damaged, which its server repairs", async () => {
  const { folder, node, archive, timeline: first } = await start();
  const firstMs = (await (await caughtUp(archive)).span())!.toMs;
  // The id of a timeline has only the second in which it began.
  await until(() => Math.floor(Date.now() / 1000) > firstMs / 1000);
  const parent = { timeline: first.id, atMs: firstMs, cut: [1] };
  await TIMELINE_PARENT.write(node.storage, parent, null);
  const reader = await beginTimeline(node, archive);
  const [second, secondMs] = [reader.timeline, (await reader.span())!.toMs];
  const copy = testFolder();
  await node.restart(() => {
    fs.truncateSync(join(folder, "timelines", second.id), 50);
    fs.cpSync(folder, copy, { recursive: true });
  });

  const spoilt = await archiveAt(copy);
  expect(await restoredMs(spoilt, firstMs)).toBe(firstMs);
  expect(await restoredMs(spoilt, secondMs, second.id)).toBe(secondMs);
  await expect(restoredMs(spoilt)).rejects.toMatchObject({ code: "RESTORE_TIMELINE_NEEDED" });
  await expect(restoredMs(spoilt, firstMs, second.id)).rejects.toMatchObject({
    code: "ARCHIVE_DAMAGED",
    message: expect.stringMatching(`timelines/${second.id} is cut off.*--timeline`) as string,
    findings: [{ at: first.id }, { at: second.id }],
  });
  const { code, output } = await startOffline(["backup", "verify", "--from", copy]).finished;
  expect(output).toContain(`timelines/${second.id} is cut off`);
  expect(code).not.toBe(EXIT.ok);

  fs.truncateSync(join(copy, "timelines", first.id));
  expect(await restoredMs(spoilt, firstMs)).toBe(firstMs);
  fs.rmSync(join(copy, "server"));
  await expect(restoredMs(spoilt, firstMs)).rejects.toThrow(/is cut off.*server is missing/);

  await expect.poll(() => archive.timelines()).toEqual([first, { ...second, parent }]);
  expect(node.errors).toEqual([]);
});

test("ignores the files of other programs, and never deletes them", async () => {
  const { folder, node, stop, archive, timeline } = await start();
  const own = objectsIn(folder);
  const folders = new Set([...own.map(dirname), "partial", timeline.id, `${timeline.id}/log`]);
  const strays = [
    ...[...folders].flatMap((each) => [".DS_Store", "Thumbs.db"].map((file) => join(each, file))),
    ...own.map((name) => `${name} (copy)`),
    `${timeline.id}/log/old/notes`,
  ];
  for (const name of strays) {
    fs.mkdirSync(dirname(join(folder, name)), { recursive: true });
    fs.writeFileSync(join(folder, name), "not ours");
  }
  await node.restart();
  await node.ask("adder/a", "1");
  const askedMs = Date.now();
  await caughtUp(archive);
  expect(await restoredMs(archive)).toBeGreaterThanOrEqual(askedMs);

  // A second timeline lets the first one expire as a whole.
  const { id } = (await beginTimeline(node, archive)).timeline;
  await stop();
  const nowMs = Date.now() + 30 * 86_400_000;
  await expireArchive(archive, {
    timeline: id,
    keepMs: 1000,
    sinceMs: nowMs,
    nowMs,
    faultPoint: () => undefined,
  });
  expect(
    objectsIn(folder).filter((name) => name.includes(timeline.id) && !strays.includes(name)),
  ).toEqual([]);
  expect(strays.filter((name) => !fs.existsSync(join(folder, name)))).toEqual([]);
  expect(node.errors).toEqual([]);
});

test("says how far the archive reaches if the last upload does not end", async () => {
  const { folder, node, stop, archive, timeline } = await start();
  // Each upload reads the newest claim, and opening a pipe waits for its writer.
  const pipe = join(folder, timeline.id, "claims", "9".repeat(14));
  execFileSync("mkfifo", [pipe]);
  onTestFinished(() => fs.closeSync(fs.openSync(pipe, "r+")));
  await node.ask("adder/a", "1");
  await stop();
  const endMs = (await (await newestReader(archive)).end(0))!.untilMs;
  expect(node.errors).toMatchObject([
    {
      msg: "stopped before the archive was complete",
      archivedUntil: new Date(endMs).toISOString(),
      hint: expect.stringContaining("disks have what came later") as string,
    },
  ]);
});

test("uploads the last frames at a stop although a base does not end", async () => {
  const { node, stop } = await start(["backup.keepMs=2000"]);
  const { log } = node.storage;
  const [scan, begun] = [log.scan.bind(log), Promise.withResolvers()];
  // A base scans the log first, and the batches take their frames from memory.
  log.scan = async function* (partition, from) {
    log.scan = scan;
    begun.resolve(undefined);
    await new Promise(() => undefined);
    yield* scan(partition, from);
  };
  await node.ask("adder/a", "1");
  await begun.promise;
  await node.ask("adder/a", "1");
  await stop();
  expect(node.errors).toEqual([]);
});
