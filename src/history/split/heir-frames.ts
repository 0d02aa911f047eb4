/** Writes the frames with which an heir's log begins: the entry of its checkpoint, and the messages that its actors had in flight. */
import {
  CHECKPOINT_ENTRY_BYTES,
  type CheckpointFields,
  FRAME_HEADER_BYTES,
  FrameWriter,
  MOVED_OVERHEAD_BYTES,
} from "../../storage/frame-codec.ts";
import { envelopeParts, hashAddress } from "../../actors/message/index.ts";
import {
  heirIndexOf,
  type PartitionLogEnd,
  type PartitionState,
} from "../../actors/partition/index.ts";

/** Every engine takes frames of this size. A larger message gets a frame of its own, which is no larger than the one that it came from. */
const FRAME_BYTES = 256 * 1024;

export interface HeirMail {
  readonly parent: PartitionState;
  readonly incarnation: number;
  readonly log: PartitionLogEnd;
  /** The messages in flight of all heirs. */
  readonly envelopes: readonly Buffer[];
}

export function heirFrames(
  { parent, incarnation, log, envelopes }: HeirMail,
  heir: PartitionState,
  checkpoint: CheckpointFields,
): { frames: Buffer[]; messages: number } {
  // A message goes to its sender's outbox, so that the sender's later messages can't overtake it.
  const own = envelopes.filter((envelope) => {
    const { sender, receiver } = envelopeParts(envelope, 0);
    const hash = hashAddress(envelope, sender, receiver - sender);
    const index = heirIndexOf(hash, parent.partitions, heir.partitions);
    return heir.id === parent.id + index * parent.partitions;
  });
  const { elapsedMs, wallMs, lastNowMs } = parent.time;
  const times = { timeMs: Math.max(wallMs, lastNowMs), elapsedMs, wallMs };
  const fixed = { ...times, flags: 0, partition: heir.id, epoch: log.epoch, incarnation };
  const checkpointFrameNo = log.lastFrameNo + 1;
  let previousCrc = log.lastCrc;
  const frames = [undefined, ...batchesOf(own)].map((batch, i) => {
    const writer = new FrameWriter(FRAME_HEADER_BYTES + (batch?.bytes ?? CHECKPOINT_ENTRY_BYTES));
    if (batch === undefined) writer.checkpoint(checkpoint);
    for (const each of batch?.envelopes ?? []) writer.systemSend(0, each, 0, each.length);
    const frameNo = checkpointFrameNo + i;
    const sealed = writer.seal({ ...fixed, frameNo, previousCrc, checkpointFrameNo });
    previousCrc = sealed.payloadCrc;
    return sealed.frame;
  });
  return { frames, messages: own.length };
}

function batchesOf(envelopes: readonly Buffer[]): { envelopes: Buffer[]; bytes: number }[] {
  const batches: ReturnType<typeof batchesOf> = [];
  for (const envelope of envelopes) {
    // The entry of a system send has as many bytes before the message as that of a moved message.
    const bytes = MOVED_OVERHEAD_BYTES + envelope.length;
    if ((batches.at(-1)?.bytes ?? Infinity) + bytes > FRAME_BYTES)
      batches.push({ envelopes: [], bytes: 0 });
    batches.at(-1)!.envelopes.push(envelope);
    batches.at(-1)!.bytes += bytes;
  }
  return batches;
}
