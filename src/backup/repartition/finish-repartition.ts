/**
 * Carries out a repartition that is decided, or abandons one that is not. Each node does that before it reads anything else.
 *
 * 1. The write that adds the plan to the record `node/repartition` decides. Until then, the data is that of the old partitions.
 * 2. Each later step can be repeated, also by several nodes at once, and changes nothing that a running node has changed since.
 */
import { asBuffer } from "../../base/bytes.ts";
import { CaxtonError } from "../../base/errors.ts";
import {
  AppendWindow,
  decodeJson,
  REPARTITION,
  REPARTITION_RECORD,
  type Storage,
} from "../../storage/index.ts";
import { BinaryReader, BinaryWriter } from "../../actors/message/index.ts";
import { checkpointAsOf, wrongPartitionCount } from "../../actors/log/index.ts";

export const FRAMES_MAGIC = 0x31485843; // "CXH1"
export const MAGIC_BYTES = 4;

type FaultPoint = (name: string) => void;

export interface HeirPlan {
  readonly partition: number;
  readonly firstFrameNo: number;
  readonly lastFrameNo: number;
  /** Hashes of the blob with these frames, and of the checkpoint that the first one references. */
  readonly frames: string;
  readonly sha256: string;
}

/** The values are base64. Undefined stands for no record. */
export interface RecordPlan {
  readonly key: string;
  readonly before: string | undefined;
  readonly after: string | undefined;
}

export interface RepartitionPlan {
  readonly heirs: readonly HeirPlan[];
  readonly records: readonly RecordPlan[];
  /** For each old partition, the oldest frame that undelivered events need, or the first new one. */
  readonly floors: readonly number[];
  /** The blobs of the old partitions. An erasure would not find them, so they can't wait for the sweep. */
  readonly garbage: readonly string[];
}

export function base64Of(value: Uint8Array | undefined): string | undefined {
  return value && asBuffer(value).toString("base64");
}

export function storedFrames(frames: readonly Buffer[]): Buffer {
  const writer = new BinaryWriter();
  writer.u32(FRAMES_MAGIC);
  writer.list(frames, (frame) => writer.block(frame));
  return writer.finish();
}

/** `partitions` is the configured number. Rejects with INVALID_CONFIG if another one is decided. */
export async function finishRepartition(
  storage: Storage,
  partitions: number,
  faultPoint?: FaultPoint,
): Promise<void> {
  const { value: begun, revision } = await REPARTITION.read(storage);
  if (begun === undefined) return;
  if (begun.plan !== undefined) {
    if (begun.partitions !== partitions) throw wrongPartitionCount(begun.partitions, partitions);
    try {
      await carryOut(storage, begun.plan, faultPoint);
    } catch (error) {
      // A node that has finished first may have deleted the plan's blobs, or trimmed its frames.
      if ((await REPARTITION.read(storage)).revision === revision) throw error;
    }
  }
  await storage.records.delete(REPARTITION_RECORD, revision);
  // The command may have decided meanwhile.
  await finishRepartition(storage, partitions, faultPoint);
}

/** Ends and trims the old partitions' logs, which is possible before the others exist. On JetStream, more logs leave less space for each. */
export async function shrinkOldLogs(storage: Storage, sha256: string): Promise<void> {
  const { heirs, floors } = decodeJson<RepartitionPlan>(await blobOf(storage, sha256));
  await appendFrames(
    storage,
    heirs.filter(({ partition }) => partition < floors.length),
  );
  for (const [partition, floor] of floors.entries()) await storage.log.trim(partition, floor);
}

async function appendFrames(
  storage: Storage,
  heirs: readonly HeirPlan[],
  faultPoint?: FaultPoint,
): Promise<void> {
  const { log } = storage;
  const window = new AppendWindow(storage);
  for (const { partition, firstFrameNo, lastFrameNo, frames, sha256 } of heirs) {
    const last = await log.lastSequence(partition);
    if (
      last >= firstFrameNo &&
      (await checkpointAsOf(log, partition, firstFrameNo))?.sha256 !== sha256
    ) {
      const text = `An earlier release has written to partition ${partition} during its split.`;
      throw new CaxtonError("STORAGE_CORRUPT", text);
    }
    if (last >= lastFrameNo) continue;
    if (last === 0) await log.setFirstSequence(partition, firstFrameNo);
    const reader = new BinaryReader(await blobOf(storage, frames), MAGIC_BYTES);
    for (const [i, frame] of reader.list(() => reader.block()).entries())
      if (firstFrameNo + i > last) await window.add(partition, firstFrameNo + i, frame);
    faultPoint?.("repartition.appending");
  }
  await window.written();
}

async function carryOut(storage: Storage, sha256: string, faultPoint?: FaultPoint): Promise<void> {
  const { blobs, records } = storage;
  const plan = decodeJson<RepartitionPlan>(await blobOf(storage, sha256));
  await appendFrames(storage, plan.heirs, faultPoint);
  for (const { key, before, after } of plan.records) {
    const { value, revision = 0 } = (await records.get(key)) ?? {};
    if (base64Of(value) !== before || before === after) continue;
    if (after === undefined) await records.delete(key, revision);
    else await records.put(key, Buffer.from(after, "base64"), revision);
    faultPoint?.("repartition.after-record");
  }
  for (const each of [...plan.garbage, ...plan.heirs.map(({ frames }) => frames)]) {
    await blobs.delete(each);
    faultPoint?.("repartition.after-deletion");
  }
}

async function blobOf({ blobs }: Storage, sha256: string): Promise<Buffer> {
  const content = await blobs.get(sha256);
  if (content !== undefined) return asBuffer(content);
  throw new CaxtonError("STORAGE_CORRUPT", `The blob ${sha256} of a repartition is missing.`);
}
