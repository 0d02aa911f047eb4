/** The files of trimmed segments are reused with their old bytes: those must never count, and all commits must. */
import { cp, readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { expect, test } from "vitest";
import {
  alignCommit,
  commitHeadBytesAt,
  decodeCommitHead,
} from "../../../../src/storage/embedded/commit-codec.ts";
import { pageAligned } from "../../../../src/storage/embedded/direct-io.ts";
import { type FileSystem, nodeFileSystem } from "../../../../src/storage/embedded/file-system.ts";
import { type RecoveredLog, recoverLog } from "../../../../src/storage/embedded/log-recovery.ts";
import { segmentName } from "../../../../src/storage/embedded/segment-file.ts";
import { frameOf } from "../frames.ts";
import {
  acked,
  codeOf,
  collect,
  failingFileSystem,
  fillLog,
  openSmall,
  SMALL_SEGMENT_BYTES,
  systemError,
  temporaryDirectory,
} from "../support.ts";

const SIZE = { sizeBytesMax: 5 * SMALL_SEGMENT_BYTES };
const SECTOR_BYTES = 512;
/** Start of a commit. */
const MAGIC = Buffer.from("CXCM");

const recover = (directory: string): Promise<RecoveredLog> =>
  recoverLog(nodeFileSystem, join(directory, "log"));

/**
 * Appends frames of that size and keeps only the newest ones, until the log has filled its files several times. Then
 * returns copies of the directory after each append, as a killed server leaves them, and the last sequence of each.
 */
async function reusingLog(
  frameBytes: number,
  { kept, copies }: { kept: number; copies: number },
): Promise<{ directory: string; last: number }[]> {
  const root = await temporaryDirectory();
  const storage = await openSmall(join(root, "living"), SIZE);
  const killed: { directory: string; last: number }[] = [];
  while (killed.length < copies) {
    const last = await acked(storage, 0, frameOf("f", frameBytes));
    await storage.log.trim(0, last + 1 - kept);
    if (storage.log.usage().bytesAppended < 3 * SIZE.sizeBytesMax) continue;
    const directory = join(root, `killed-${last}`);
    await cp(join(root, "living"), directory, { recursive: true });
    killed.push({ directory, last });
  }
  return killed;
}

test("old commits of a reused file do not count, wherever the log ends", async () => {
  let withOldCommits = 0;
  // More than a segment takes: the log also ends where a segment does, with a prepared one after it.
  const killed = await reusingLog(700, { kept: 3, copies: 20 });
  for (const { directory, last } of killed) {
    const { end, torn, index } = await recover(directory);
    expect([index.last(0), torn]).toEqual([last, undefined]);
    const content = await readFile(join(directory, "log", segmentName(end.segment)));
    if (content.includes(MAGIC, end.position)) withOldCommits += 1;
    const storage = await openSmall(directory, SIZE);
    expect(await acked(storage, 0, frameOf("on", 700))).toBe(last + 1);
    await storage.close();
  }
  expect(withOldCommits).toBeGreaterThan(10);
});

test.each([
  ["one of many", 700, 20],
  ["the only one", 10_000, 2],
])(
  "a damaged commit of the oldest segment is refused, %s in its file",
  async (_, frameBytes, kept) => {
    const [{ directory } = { directory: "" }] = await reusingLog(frameBytes, { kept, copies: 1 });
    const { segments, end } = await recover(directory);
    const { number, nonce } = segments[0]!;
    expect(end.segment).toBeGreaterThan(number);
    const path = join(directory, "log", segmentName(number));
    const whole = await readFile(path);
    for (let at = SECTOR_BYTES; ;) {
      const headBytes = commitHeadBytesAt(whole, at, nonce);
      if (headBytes === undefined) break;
      const { bytes } = decodeCommitHead(whole.subarray(at, at + headBytes))!;
      for (let offset = 0; offset < bytes; offset += offset < headBytes ? 3 : 211) {
        const damaged = Buffer.from(whole);
        damaged[at + offset]! ^= 1;
        await writeFile(path, damaged);
        expect(await codeOf(recover(directory))).toBe("STORAGE_CORRUPT");
      }
      at += alignCommit(bytes);
    }
  },
);

/** Which sectors of the last write reach the disk when the power fails. */
const ARRIVING: readonly ((sector: number) => boolean)[] = [
  () => false,
  () => true,
  (sector) => sector === 0,
  (sector) => sector > 0,
  (sector) => sector % 2 === 0,
];

/**
 * A disk that fails for good after so many writes, counted from the start or from when the first file is reused. Of the
 * write that fails some sectors arrive.
 */
function failingDisk(
  writes: number,
  from: "start" | "reuse",
  arrives: (sector: number) => boolean,
): FileSystem {
  let left = from === "start" ? writes : Infinity;
  let failed = false;
  const disk = failingFileSystem(({ name, path }) => {
    if (name === "rename" && path.endsWith(".segment")) left = Math.min(left, writes);
    return failed && name !== "close" && name !== "read" ? systemError("EIO") : undefined;
  });
  const write: FileSystem["write"] = async (fd, bytes, position) => {
    if (failed || left-- > 0) return disk.write(fd, bytes, position);
    failed = true;
    for (let at = 0; at < bytes.length; at += SECTOR_BYTES) {
      if (!arrives(at / SECTOR_BYTES)) continue;
      const sector = pageAligned(SECTOR_BYTES);
      sector.set(bytes.subarray(at, at + SECTOR_BYTES));
      await nodeFileSystem.write(fd, sector.subarray(0, bytes.length - at), position + at);
    }
    throw systemError("EIO");
  };
  return { ...disk, write };
}

test("power that fails at any write, again and again, loses and revives no frame", async () => {
  const directory = await temporaryDirectory();
  await (await openSmall(directory, SIZE)).close();
  /** Newest content of each frame. */
  const frames = new Map<number, Uint8Array>();
  let last = 0;
  const rounds = 120;
  for (let round = 0; round <= rounds; round++) {
    const arrives = ARRIVING[round % ARRIVING.length]!;
    // Every third time it fails early, while a start repairs what the one before has left.
    const disk =
      round % 3 === 0
        ? failingDisk(round % 4, "start", arrives)
        : failingDisk(round % 17, "reuse", arrives);
    const opening = openSmall(directory, {
      ...SIZE,
      fileSystem: round === rounds ? nodeFileSystem : disk,
    });
    if (round < rounds && (await codeOf(opening)) !== "resolved") continue;
    const storage = await opening;
    const found = await collect(storage.log.scan(0, 1));
    // The frame in flight may be there, too.
    expect([last, last + 1]).toContain(found.at(-1)?.sequence ?? 0);
    last = found.at(-1)?.sequence ?? 0;
    expect(found.length).toBeGreaterThanOrEqual(Math.min(last, 2));
    for (const { sequence, frame } of found) {
      expect(Buffer.compare(frame, frames.get(sequence)!)).toBe(0);
    }
    for (let code = "resolved"; round < rounds && code === "resolved";) {
      const frame = frameOf(`${round} ${last + 1}`, 100 + ((last * 3_790 + round) % 9_000));
      frames.set(last + 1, frame);
      code = await codeOf(storage.log.append(0, last, frame, 1));
      if (code !== "resolved") break;
      last += 1;
      await storage.log.trim(0, last - 2);
    }
    await storage.close();
  }
  expect(last).toBeGreaterThan(500);
}, 90_000);

test("the files that wait for reuse can be freed while the log is written", async () => {
  const directory = await temporaryDirectory();
  const storage = await openSmall(directory);
  await storage.log.trim(0, await fillLog(storage, 0, 10_000));
  const segments = (): number => storage.log.usage().bytes / SMALL_SEGMENT_BYTES;
  await expect.poll(segments).toBeLessThan(20);
  expect(segments()).toBeGreaterThan(16);
  const append = (): Promise<number> => acked(storage, 0, frameOf("f", 10_000));
  await Promise.all([storage.freeReusable!(), append(), append()]);
  expect(segments()).toBeLessThan(7);
  const last = await append();
  await storage.close();
  expect((await recover(directory)).index.last(0)).toBe(last);
});
