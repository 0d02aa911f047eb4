/**
 * Detects that a partition's log has lost its newest frames, before the partition is opened.
 *
 * Storage servers that acknowledge frames before syncing them to disk can lose the newest frames in a power failure, and a
 * surviving replica may lag. The number of lost frames can be different for each partition. A log has lost its end if
 * 1. an earlier owner has reported a later frame as durable,
 * 2. another partition has received messages that this log does not show as sent, so new messages would reuse their numbers, or
 * 3. another partition has deleted messages because this one acknowledged them, but this log does not show them as received.
 */
import type { Clock } from "../../base/clock.ts";
import { CaxtonError } from "../../base/errors.ts";
import type { Logger } from "../../base/log/log.ts";
import type { Log } from "../../storage/index.ts";
import type { SkipLost } from "../partition/control.ts";
import type { LogEnd } from "../partition/state/outbox.ts";
import { sendNoMinOf } from "./node-identity.ts";
import { PartitionContended } from "./restart-recovery.ts";

/** Facts from outside a log that show how far it must reach. They may be old, but must have been durable before the partition is opened. */
export interface LogEndEvidence {
  readonly others: readonly LogEnd[];
  /** Number of a frame that was durable. 0 if none is known. */
  readonly frameNo: number;
  /** True if the operator wants to continue without the lost frames. */
  readonly isLossAccepted: boolean;
}

type Numbers = [partition: number, n: number][];

/** Returns the numbers of the last messages received from and sent to each partition, according to `others`, where they are higher than in `own`. */
export function missingNumbers(
  own: LogEnd,
  others: readonly LogEnd[],
): { readonly received: Numbers; readonly sent: Numbers } {
  const ownCursors = new Map(own.cursors);
  const ownSent = new Map(own.sent.map(({ destination, newestN }) => [destination, newestN]));
  const [received, sent]: [Numbers, Numbers] = [[], []];
  for (const { partition, ...other } of others) {
    const { acknowledgedN = 0 } = other.sent.find((to) => to.destination === own.partition) ?? {};
    if (acknowledgedN > (ownCursors.get(partition) ?? 0)) received.push([partition, acknowledgedN]);
    const [, takenN = 0] = other.cursors.find(([source]) => source === own.partition) ?? [];
    if (takenN > (ownSent.get(partition) ?? 0)) sent.push([partition, takenN]);
  }
  return { received, sent };
}

/**
 * Throws STORAGE_CORRUPT if the log has lost its end. Throws PartitionContended if another node has written to the log since
 * it was read, because the comparison is then meaningless. If the loss is accepted, returns the entry that skips the numbers
 * of the lost messages.
 */
export async function checkLogEnd(
  own: LogEnd & { readonly lastFrameNo: number },
  { others, frameNo, isLossAccepted }: LogEndEvidence,
  ports: { storage: { log: Pick<Log, "lastSequence"> }; clock: Clock; log: Logger },
): Promise<SkipLost | undefined> {
  const { partition, lastFrameNo } = own;
  const { received, sent } = missingNumbers(own, others);
  const [proof] = [
    ...sent.map(([other, n]) => `partition ${other} has taken its message ${n}`),
    ...received.map(([other, n]) => `it had taken message ${n} of partition ${other}`),
    ...(frameNo > lastFrameNo ? [`frame ${frameNo} was durable`] : []),
  ];
  if (proof !== undefined) {
    const lastSequence = await ports.storage.log.lastSequence(partition);
    if (lastSequence !== lastFrameNo) throw new PartitionContended(partition);
    const lost = `the log of partition ${partition} ends too early, at frame ${lastFrameNo}: ${proof}`;
    const text = `The storage servers have lost acknowledged frames: ${lost}.`;
    if (!isLossAccepted) throw new CaxtonError("STORAGE_CORRUPT", text);
    ports.log.error({ partition, lastFrameNo, received, sent }, "skipped lost frames");
  }
  if (!isLossAccepted) return undefined;
  const sendNoMin = sendNoMinOf({ restoredAtS: Math.floor(ports.clock.wallMs() / 1000) });
  const intact = stillSending(own, others).filter(
    (id) => !received.some(([other]) => other === id),
  );
  return { kind: "skip-lost", received, sent, sendNoMin, intact };
}

/** Returns the partitions that have further messages for `own`. Only these can have the stub or abort of an unfinished large content. */
function stillSending(own: LogEnd, others: readonly LogEnd[]): number[] {
  const cursors = new Map(own.cursors);
  const hasMore = ({ partition, sent }: LogEnd): boolean =>
    sent.some(
      ({ destination, newestN }) =>
        destination === own.partition && newestN > (cursors.get(partition) ?? 0),
    );
  return others.filter(hasMore).map(({ partition }) => partition);
}
