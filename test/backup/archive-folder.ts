/** Looks into the archive that a test's server writes. */
import { existsSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { onTestFinished } from "vitest";
import type { ArchiveReader } from "../../src/backup/archive/archive-reader.ts";
import { type Archive, openArchive } from "../../src/backup/archive/archive.ts";
import { PastCode } from "../../src/history/rebuild/past-code.ts";
import { Past } from "../../src/history/rebuild/past.ts";
import { ArchiveRestore } from "../../src/backup/restore/archive-restore.ts";
import { loadConfig } from "../../src/base/config/config.ts";
import { hasCode } from "../../src/base/errors.ts";
import { filesIn } from "../support/files-in.ts";
import { until } from "../support/until.ts";

/** An agent that counts its messages, and keeps only the newest text. */
export const COUNTER = `let total = 0;
  export function onMessage(message, ctx) {
    ctx.state.put("total", String(++total));
    return total;
  }`;

/** Returns a new folder, which is deleted when the test ends. */
export function testFolder(): string {
  const folder = mkdtempSync(join(tmpdir(), "caxton-archive-"));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  return folder;
}

export function archiveAt(url: string, sets: readonly string[] = []): Promise<Archive> {
  const { backup, egress } = loadConfig({ sets });
  return openArchive({ ...backup, egress, url });
}

export async function newestReader(archive: Archive): Promise<ArchiveReader> {
  return archive.reader((await archive.timelines()).at(-1)!);
}

/** Reads all that a restore needs. Returns the restore, and the records that it writes. */
export async function readRestore(
  archive: Archive,
  toMs?: number,
  timeline?: string,
): Promise<{ restore: ArchiveRestore; records: Map<string, Uint8Array> }> {
  const restore = await ArchiveRestore.open(archive, { timeline, toMs, progress: () => undefined });
  const records = new Map<string, Uint8Array>();
  for await (const { head, body } of restore.entries())
    if (head.kind === "record") records.set(head.key, body);
  return { restore, records };
}

/** Waits until the newest timeline has everything up to now. */
export async function caughtUp(archive: Archive): Promise<ArchiveReader> {
  const nowMs = Date.now();
  let reader!: ArchiveReader;
  await until(async () => {
    try {
      reader = await newestReader(archive);
      return ((await reader.span())?.toMs ?? 0) > nowMs;
    } catch (error) {
      // A base may expire between the listing and the reading.
      if (hasCode(error, "ARCHIVE_NOT_FOUND") || hasCode(error, "ARCHIVE_DAMAGED")) return false;
      throw error;
    }
  });
  return reader;
}

/** Returns the names of the objects in a folder. */
export function objectsIn(folder: string): string[] {
  return existsSync(folder) ? filesIn(folder).filter((name) => !name.startsWith("partial/")) : [];
}

/** Returns the contents of all objects in a folder without encryption, decompressed. */
export async function archivedBytes(folder: string, names = /./): Promise<Buffer> {
  const { objects } = await archiveAt(folder);
  const contents: Buffer[] = [];
  for (const name of objectsIn(folder).filter((each) => names.test(each))) {
    try {
      const { head, blockCount, blocks } = await objects.open(name);
      contents.push(Buffer.from(JSON.stringify(head)));
      if (blockCount > 0) contents.push(...(await blocks(0, blockCount - 1)));
    } catch (error) {
      if (existsSync(join(folder, name))) throw error;
    }
  }
  return Buffer.concat(contents);
}

/** Rebuilds an actor of COUNTER from the archive alone, runs its code, and returns its count. */
export async function archivedTotal(reader: ArchiveReader, key: string, timeMs?: number) {
  const past = new Past({
    ...(await reader.identity()),
    limits: loadConfig({}).limits,
    source: reader,
    code: new PastCode(reader),
    bounds: () => Promise.resolve({ position: 0, timeMs: 0 }),
  });
  try {
    const point =
      timeMs === undefined ? { kind: "now" as const } : { kind: "time" as const, timeMs };
    const copy = await past.open(`default/counter/${key}`, point);
    await copy.memory();
    return Number(copy.actor?.state.get("total")?.toString());
  } finally {
    await past.close();
  }
}

/** Reads all frames of a partition from the oldest one on, and returns their numbers. */
export async function frameNumbers(reader: ArchiveReader, partition: number, from = 1) {
  const numbers: number[] = [];
  for await (const { sequence } of reader.log.scan(partition, from)) numbers.push(sequence);
  return numbers;
}
