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
import { wrongPartitionCount } from "../../actors/log/index.ts";

export interface HeirPlan {
  readonly partition: number;
  readonly firstFrameNo: number;
  /** Hash of the blob with the frames. */
  readonly frames: string;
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
}

export function textOf(value: Uint8Array | undefined): string | undefined {
  return value && asBuffer(value).toString("base64");
}

export function storedFrames(frames: readonly Buffer[]): Buffer {
  const writer = new BinaryWriter();
  writer.list(frames, (frame) => writer.block(frame));
  return writer.finish();
}

/** `partitions` is the configured number. Rejects with INVALID_CONFIG if another one is decided. */
export async function finishRepartition(
  storage: Storage,
  partitions: number,
  faultPoint?: (name: string) => void,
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

async function carryOut(
  storage: Storage,
  sha256: string,
  faultPoint: ((name: string) => void) | undefined,
): Promise<void> {
  const { log, records } = storage;
  const plan = decodeJson<RepartitionPlan>(await blobOf(storage, sha256));
  const window = new AppendWindow(storage);
  for (const { partition, firstFrameNo, frames } of plan.heirs) {
    const reader = new BinaryReader(await blobOf(storage, frames));
    const last = await log.lastSequence(partition);
    if (last === 0) await log.setFirstSequence(partition, firstFrameNo);
    for (const [i, frame] of reader.list(() => reader.block()).entries())
      if (firstFrameNo + i > last) await window.add(partition, firstFrameNo + i, frame);
    faultPoint?.("repartition.appending");
  }
  await window.written();
  for (const { key, before, after } of plan.records) {
    const { value, revision = 0 } = (await records.get(key)) ?? {};
    if (textOf(value) !== before || before === after) continue;
    if (after === undefined) await records.delete(key, revision);
    else await records.put(key, Buffer.from(after, "base64"), revision);
    faultPoint?.("repartition.after-record");
  }
}

async function blobOf({ blobs }: Storage, sha256: string): Promise<Buffer> {
  const content = await blobs.get(sha256);
  if (content !== undefined) return asBuffer(content);
  throw new CaxtonError("STORAGE_CORRUPT", `The blob ${sha256} of a repartition is missing.`);
}
