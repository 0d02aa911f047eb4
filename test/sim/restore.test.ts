/** Restores the logs of simulated runs to random times, and recovers each partition from the result as a node does. */
import { expect, test } from "vitest";
import type { RevisionRecord } from "../../src/actors/agent/agent-records.ts";
import { newestCheckpoint } from "../../src/actors/log/newest-checkpoint.ts";
import { PartitionRecovery } from "../../src/actors/partition/checkpoint/recovery.ts";
import type { PartitionState } from "../../src/actors/partition/state/partition-state.ts";
import { sequenceOf } from "../../src/actors/partition/state/turn-index.ts";
import { PastCode } from "../../src/history/rebuild/past-code.ts";
import type { HistoryStart, PastSource } from "../../src/history/rebuild/source.ts";
import { cutEntries } from "../../src/backup/restore/cut-entries.ts";
import { type Cut, findCut } from "../../src/backup/restore/find-cut.ts";
import { asBuffer } from "../../src/base/bytes.ts";
import type { SeededRandom } from "../../src/base/random.ts";
import {
  FRAME_FLAG_EPOCH,
  FRAME_HEADER_BYTES,
  type FrameHeader,
  FrameWriter,
  readFrameHeader,
} from "../../src/storage/frame-codec.ts";
import { checkpointOf } from "../../src/storage/frame-entries.ts";
import type { Blobs, Log, LogRecord } from "../../src/storage/index.ts";
import { applyFrame, wakeAll } from "../support/sleepers.ts";
import { Shadow } from "./shadow.ts";
import { difference } from "./state-dump.ts";
import { drawSwarm, fork, type Swarm } from "./swarm.ts";
import { World } from "./world.ts";

const INCARNATION = 0xc0ffee;
const RESTORES = 6;
/** Seeds from 1108 on run clusters, whose clocks differ. `RESTORE_SEEDS=200` tries the first 200 instead. */
const SEEDS = process.env["RESTORE_SEEDS"]
  ? Array.from({ length: Number(process.env["RESTORE_SEEDS"]) }, (_, i) => i + 1)
  : [1061, 1062, 1063, 1064, 1108, 1118, 1131];

interface Run {
  readonly swarm: Swarm;
  readonly logs: readonly (readonly Buffer[])[];
  readonly blobs: ReadonlyMap<string, { readonly content: Buffer }>;
  readonly revision: (id: number) => RevisionRecord;
}

/** Returns all frames and blobs that a run has written. Undefined if its servers have lost some. */
async function runOf(seed: number): Promise<Run | undefined> {
  const swarm = drawSwarm(seed);
  const world = new World(swarm);
  await world.run();
  const { frames, blobs, hasLostTail } = world["log"];
  const logs = Array.from({ length: swarm.partitions }, (_, partition) =>
    Array.from({ length: frames.written(partition) }, (__, i) => frames.frame(partition, i + 1)!),
  );
  world.close();
  const revision = (id: number) => world["operator"].revisions.get(id) as RevisionRecord;
  return hasLostTail ? undefined : { swarm, logs, blobs: blobs["blobs"], revision };
}

function sealedAtLatest(frame: Buffer): number {
  const { flags, wallMs, timeMs } = readFrameHeader(frame);
  return flags === FRAME_FLAG_EPOCH ? timeMs : wallMs;
}

function logOf(logs: readonly (readonly LogRecord[])[]): Log {
  async function* scan(partition: number, from: number) {
    yield* logs[partition]!.filter(({ sequence }) => sequence >= from);
  }
  return { scan } as unknown as Log;
}

/** An archive of the run, with only some of its checkpoints, and with the first `lengths` frames. */
function archiveOf(run: Run, lengths: readonly number[], random: SeededRandom): PastSource {
  const logs = run.logs.map((log, p) =>
    log.slice(0, lengths[p]).map((frame, i) => ({ sequence: i + 1, frame })),
  );
  const starts = logs.map((log): HistoryStart[] => [
    { stateFrameNo: 0, sha256: undefined, timeMs: 0 },
    ...log.flatMap(({ frame }) => {
      const checkpoint = checkpointOf(frame);
      return checkpoint && random.chance(0.5)
        ? { ...checkpoint, timeMs: readFrameHeader(frame).timeMs }
        : [];
    }),
  ]);
  // Simulated agents have no modules.
  const get = (sha256: string) => Promise.resolve(run.blobs.get(sha256)?.content ?? Buffer.of());
  const readRange = async (sha256: string, offset: number, length: number) =>
    (await get(sha256)).subarray(offset, offset + length);
  return {
    log: logOf(logs),
    blobs: { get, readRange },
    starts: (partition) => Promise.resolve(starts[partition]!),
    revision: (id) => Promise.resolve(run.revision(id)),
  };
}

async function restore(run: Run, source: PastSource, toMs: number) {
  const { partitions } = run.swarm;
  const logs = run.logs.map((): LogRecord[] => []);
  const blobs = new Map<string, Uint8Array>();
  const ports = {
    source,
    code: new PastCode(source),
    partitions,
    incarnation: INCARNATION,
  };
  let cut: Cut | undefined;
  for await (const { head, body } of cutEntries({
    source,
    find: async () => (cut = await findCut({ ...ports, toMs, nearMs: toMs + 10_000 })),
    listings: () => Promise.resolve([new Map()]),
  })) {
    if (head.kind === "blob") blobs.set(head.sha256, body);
    if (head.kind === "frame") logs[head.partition]!.push({ sequence: head.sequence, frame: body });
  }
  const stored = { get: (sha256: string) => Promise.resolve(blobs.get(sha256)) } as Blobs;
  const blobOf = (sha256: string) => blobs.get(sha256);
  const states: PartitionState[] = [];
  for (const [id, log] of logs.entries()) {
    const identity = { id, partitions, incarnation: INCARNATION };
    const recovery = new PartitionRecovery(identity, run.revision);
    const { state } = recovery;
    const start = await newestCheckpoint(logOf(logs), stored, id, log.at(-1)?.sequence ?? 0);
    if (start !== undefined) recovery.begin(start.sha256, asBuffer(start.content));
    for (const { sequence, frame } of log) {
      if (sequence > (start?.stateFrameNo ?? 0))
        applyFrame(recovery, sequence, asBuffer(frame), blobOf);
    }
    wakeAll(recovery, blobOf);
    // A node keeps this checkpoint, and deletes the others.
    expect(recovery.finish().checkpointSha256).toBe(start?.sha256);
    for (const { sha256 } of state.images.durable) expect(blobs.has(sha256!)).toBe(true);
    states.push(state);
  }
  return { cut: cut!, logs, states };
}

function checkRestored(run: Run, { cut, logs, states }: Awaited<ReturnType<typeof restore>>): void {
  for (const [id, state] of states.entries()) {
    const shadow = new Shadow(id, run.swarm, INCARNATION, run.revision);
    const frames = run.logs[id]!.slice(0, cut.partitions[id]!.end.frameNo);
    frames.forEach((frame, i) => shadow.apply(i + 1, frame));
    expect(difference(state, shadow.state)).toBeUndefined();
    for (const receiver of states.filter((each) => each !== state)) {
      const outbox = state.outbox(receiver.id);
      const accepted = receiver.cursors.get(id) ?? 0;
      // The sender can send exactly those messages again that the receiver lacks.
      const lacking = outbox.from(accepted + 1, Infinity);
      expect(lacking.length).toBe(outbox.newestN - accepted);
      for (const { position } of lacking)
        expect(sequenceOf(position)).toBeGreaterThanOrEqual(logs[id]![0]!.sequence);
    }
  }
}

test("a restore to any time loses and repeats no message between partitions", async () => {
  const seen = new Set<string>();
  for (const seed of SEEDS) {
    const run = await runOf(seed);
    if (run === undefined) continue;
    const random = fork(seed, "restores");
    const times = run.logs.map((log) => log.map(sealedAtLatest));
    for (let n = 0; n < RESTORES; n++) {
      const toMs = times.flat()[random.below(times.flat().length)]!;
      const isWhole = n % 2 === 0;
      const lengths = run.logs.map(({ length }) => (isWhole ? length : 1 + random.below(length)));
      const restored = await restore(run, archiveOf(run, lengths, random), toMs);
      checkRestored(run, restored);
      for (const [id, { start, end }] of restored.cut.partitions.entries()) {
        // Frames after a jump of the clock may have any time.
        const wanted = [...times[id]!, Infinity].findIndex((wallMs) => wallMs > toMs);
        if (isWhole) expect(end.frameNo, `seed ${seed}`).toBeGreaterThanOrEqual(wanted);
        if (end.wallMs > toMs) seen.add("extended");
        if (end.frameNo < Math.min(wanted, lengths[id]!)) seen.add("shrunk");
        if (start.sha256 !== undefined) seen.add("from a checkpoint");
        const later = run.logs[id]!.slice(
          restored.cut.partitions[id]!.checkpointFrameNo,
          end.frameNo,
        );
        if (later.some((frame) => checkpointOf(frame))) seen.add("past a checkpoint");
      }
    }
  }
  expect([...seen].sort()).toEqual([
    "extended",
    "from a checkpoint",
    "past a checkpoint",
    "shrunk",
  ]);
});

test("a damaged checkpoint costs nothing, and a damaged frame only the times after it", async () => {
  const run = (await runOf(SEEDS[0]!))!;
  const lengths = run.logs.map(({ length }) => length);
  const source = archiveOf(run, lengths, fork(1, "restores"));
  const endMs = Math.max(...run.logs.map((log) => readFrameHeader(log.at(-1)!).wallMs));
  const whole = await restore(run, source, endMs);
  const checkpoints = whole.cut.partitions.flatMap(({ start }) => start.sha256 ?? []);
  expect(checkpoints).not.toEqual([]);
  const get = async (sha256: string) =>
    checkpoints.includes(sha256) ? undefined : source.blobs.get(sha256);
  const older = await restore(run, { ...source, blobs: { ...source.blobs, get } }, endMs);
  expect(older.cut).toMatchObject({ reachedMs: endMs, damage: undefined });
  checkRestored(run, older);

  const logs = run.logs.with(0, run.logs[0]!.with(-1, Buffer.from("damaged")));
  const damaged = {
    ...source,
    log: logOf(logs.map((log) => log.map((frame, i) => ({ sequence: i + 1, frame })))),
  };
  const { cut } = await restore(run, damaged, endMs);
  expect(cut.damage?.code).toBe("STORAGE_CORRUPT");
  const earlier = await restore(run, damaged, cut.reachedMs);
  expect(earlier.cut).toMatchObject({ reachedMs: cut.reachedMs, damage: undefined });
  checkRestored(run, earlier);
});

test("an epoch frame belongs to a cut from the time at which it was sealed", async () => {
  const run = (await runOf(SEEDS[0]!))!;
  const headers = run.logs[0]!.map((frame) => readFrameHeader(frame));
  const last = headers.at(-1)!;
  // A search reads the frames of at least 10 s after the wanted time.
  const middle = headers.find(({ wallMs }) => wallMs > last.wallMs - 9000)!;
  const next = { frameNo: last.frameNo + 1, epoch: last.epoch + 1, previousCrc: last.payloadCrc };
  const isInCut = async (own: Partial<FrameHeader>, toMs: number): Promise<boolean> => {
    const header = { ...last, ...next, flags: FRAME_FLAG_EPOCH, ...own };
    const { frame } = new FrameWriter(FRAME_HEADER_BYTES).seal(header);
    const taken = { ...run, logs: run.logs.with(0, [...run.logs[0]!, frame]) };
    const { cut } = await restore(taken, archiveOf(taken, [], fork(1, "restores")), toMs);
    return cut.partitions[0]!.end.frameNo === next.frameNo;
  };
  const slow = { wallMs: last.timeMs + 100, timeMs: last.timeMs + 1500 };
  expect(await isInCut(slow, slow.timeMs - 1), "before a slow start has ended").toBe(false);
  expect(await isInCut(slow, slow.timeMs), "after it").toBe(true);
  const { wallMs } = middle;
  expect(await isInCut({ wallMs }, wallMs), "by a clock that is behind").toBe(true);
  const superseded = { wallMs, timeMs: wallMs, frameNo: middle.frameNo + 1 };
  expect(await isInCut(superseded, wallMs), "superseded").toBe(false);
});
