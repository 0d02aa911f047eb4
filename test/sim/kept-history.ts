/** Checks that a partition can be recovered from each start that its record of history lists. */
import type { AgentRevision } from "../../src/actors/agent/agent-revision.ts";
import { historyRecord, type KeptStart } from "../../src/actors/log/kept-starts.ts";
import { packsOfCheckpoint } from "../../src/actors/partition/checkpoint/checkpoint-packs.ts";
import { PartitionRecovery } from "../../src/actors/partition/checkpoint/recovery.ts";
import type { PartitionProcessor } from "../../src/actors/partition/processor.ts";
import { excerpts } from "../../src/history/excerpts/excerpts-job.ts";
import { PastCode } from "../../src/history/rebuild/past-code.ts";
import type { PastSource } from "../../src/history/rebuild/source.ts";
import { applyFrame, awakeCopyOf, wakeAll } from "../support/sleepers.ts";
import type { Coverage } from "./coverage.ts";
import { promise } from "./failure.ts";
import type { SimLog } from "./sim-log.ts";
import { difference } from "./state-dump.ts";

interface KeptHistoryPorts {
  readonly log: SimLog;
  readonly coverage: Coverage;
  readonly partitions: number;
  readonly incarnation: number;
  readonly revision: (id: number) => AgentRevision;
}

/** Called at the end of a run, when the live state has no changes that the log lacks. */
export async function checkKeptHistory(
  { id, state: live }: PartitionProcessor,
  ports: KeptHistoryPorts,
): Promise<void> {
  const { log, coverage, partitions, incarnation } = ports;
  const blobOf = (sha256: string) => log.blobs.get(sha256, "leader");
  const { value: record } = await historyRecord(id).read(log);
  const starts = record?.starts.filter(({ isWhole }) => isWhole) ?? [];
  for (const [index, { sha256, stateFrameNo, logFloor }] of starts.entries()) {
    const lacks = (what: string) => () => `start ${stateFrameNo} of partition ${id} lacks ${what}`;
    const named = new Set(starts.slice(index).flatMap(({ revisions }) => revisions));
    const recovery = new PartitionRecovery({ id, partitions, incarnation }, (revision) => {
      const isKept = named.has(revision) || live.revisions.ids.includes(revision);
      promise(isKept || log.hasLostTail, lacks(`revision ${revision}`));
      return ports.revision(revision);
    });
    recovery.onDivergence = (reason) => promise(false, () => reason);
    if (sha256 !== undefined) {
      const content = log.blobs.get(sha256, "leader");
      promise(content !== undefined, lacks("its checkpoint"));
      recovery.begin(sha256, content);
      const packs = recovery.base.checkpoint!.blobs.slice(1);
      promise(packs.join() === packsOfCheckpoint(content).join(), lacks("its list of packs"));
      for (const [pack] of packs) promise(log.blobs.get(pack, "leader") !== undefined, lacks(pack));
    }
    const frames = log.frames.records(id, logFloor, Infinity);
    promise(frames[0]?.sequence === logFloor, lacks(`frame ${logFloor}`));
    for (const { sequence, frame } of frames) {
      if (sequence > stateFrameNo) applyFrame(recovery, sequence, Buffer.from(frame), blobOf);
    }
    wakeAll(recovery, blobOf);
    recovery.finish();
    const found = difference(awakeCopyOf(live, ports.revision, blobOf), recovery.state);
    promise(found === undefined, () => `from start ${stateFrameNo} of partition ${id}: ${found}`);
    if (index < starts.length - 1) coverage.hit("recovery from an older start");
  }
  for (const [index, { stateFrameNo }] of starts.slice(1).entries())
    await checkExcerpts(id, starts[index]!, stateFrameNo, ports);
}

/** Each namespace's part of a stretch must lead to the same state as the whole. The job itself compares them. */
async function checkExcerpts(
  partition: number,
  start: KeptStart,
  lastFrameNo: number,
  ports: KeptHistoryPorts,
): Promise<void> {
  const { log } = ports;
  const scan = (_: number, from: number) => log.frames.records(partition, from, Infinity);
  const source = {
    log: {
      scan,
      readRanges: async (_: number, ranges: unknown[]) => ranges.map(() => Buffer.alloc(0)),
    },
    blobs: {
      get: async (sha256: string) => log.blobs.get(sha256, "leader"),
      readRange: async (sha256: string, offset: number, length: number) =>
        log.blobs.get(sha256, "leader")?.subarray(offset, offset + length),
    },
    revision: async (id: number) => ports.revision(id),
  } as unknown as PastSource;
  const wanted = new Map(["sim", "other"].map((namespace) => [namespace, "state" as const]));
  const request = {
    partition,
    start,
    lastFrameNo,
    wanted,
    partBytesMax: Infinity,
    totalBytesMax: Infinity,
  };
  const job = excerpts({ ports: { ...ports, source, code: new PastCode(source) } }, request);
  for await (const { inexact } of job) {
    promise(
      inexact.length === 0,
      () =>
        `start ${start.stateFrameNo} of partition ${partition} has no exact excerpt for ${inexact.join()}`,
    );
  }
}
