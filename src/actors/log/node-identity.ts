/**
 * Reads and writes the identity record of a node's logs. The record has the incarnation of the logs and the number of
 * partitions.
 */
import { randomBytes } from "node:crypto";
import { CaxtonError } from "../../base/errors.ts";
import {
  JsonRecord,
  type NodeIdentity,
  NODE_RECORD,
  partitionCountHint,
  RESTORING_RECORD,
  type Storage,
} from "../../storage/index.ts";
import { sendNoOf } from "../message/message-id.ts";

/**
 * Upper bound for the number of messages that a partition sends in a second. It ensures that message numbers from
 * before and after a restore never collide.
 */
const SENDS_A_SECOND = 4096;
const EVENT_KEY_BYTES = 32;

/** Earlier versions of Caxton wrote no `eventKey`. */
const IDENTITY = new JsonRecord<Omit<NodeIdentity, "eventKey"> & Partial<NodeIdentity>>(
  NODE_RECORD,
);

export async function nodeIdentity(storage: Storage, partitions: number): Promise<NodeIdentity> {
  if (await storage.records.get(RESTORING_RECORD)) throw new CaxtonError("RESTORE_UNFINISHED");
  const { value: identity, revision } = await IDENTITY.read(storage);
  const eventKey = randomBytes(EVENT_KEY_BYTES).toString("base64url");
  if (identity === undefined) {
    await refuseLogsOfNobody(storage, partitions);
    const first = { incarnation: randomBytes(4).readUInt32LE(0), partitions, eventKey };
    const isWritten = (await IDENTITY.write(storage, first, 0)) !== undefined;
    // Another node of the cluster may have started at the same time and written the record first.
    return isWritten ? first : nodeIdentity(storage, partitions);
  }
  if (identity.partitions === partitions) {
    const { eventKey: known } = identity;
    if (known !== undefined) return { ...identity, eventKey: known };
    await IDENTITY.write(storage, { ...identity, eventKey }, revision);
    return nodeIdentity(storage, partitions);
  }
  throw wrongPartitionCount(identity.partitions, partitions);
}

export function wrongPartitionCount(stored: number, configured: number): CaxtonError {
  const message = `The data directory has ${stored} partitions, the configuration says ${configured}.`;
  const findings = [
    { at: "partitions.count", message, hint: partitionCountHint(stored, configured) },
  ];
  return new CaxtonError("INVALID_CONFIG", "The data directory has another number of partitions.", {
    findings,
  });
}

/**
 * Returns the lowest number for messages that actors send. Message ids are made from these numbers. The node that was
 * backed up may have sent more messages after the backup. Therefore a restored node starts with a number that is
 * computed from the time of the restore.
 */
export function sendNoMinOf({ restoredAtS = 0 }: Pick<NodeIdentity, "restoredAtS">): number {
  return Math.max(1, restoredAtS * SENDS_A_SECOND);
}

/**
 * Returns the idempotency key of an HTTP call from before `timedCallKeys`: its message id, plus the time of the last restore before the call.
 * The id alone may not be unique: if a restored server sends more than SENDS_A_SECOND messages a second, a later restore can reuse its message numbers.
 */
export function keyOfEarlierCall(messageId: string, restoresAtS: readonly number[] = []): string {
  const atS = restoresAtS.findLast((each) => sendNoOf(messageId) >= each * SENDS_A_SECOND);
  return atS === undefined ? messageId : `${messageId}-${atS}`;
}

/** Returns a number that distinguishes log positions of a restored node from those of the node that was backed up. */
export function positionIdentityOf({ incarnation, restoredAtS = 0 }: NodeIdentity): number {
  return (incarnation ^ restoredAtS) >>> 0;
}

/**
 * Throws if the storage has log frames but no identity record. This happens if an earlier copy into this storage did
 * not finish.
 */
async function refuseLogsOfNobody({ log }: Storage, partitions: number): Promise<void> {
  for (let partition = 0; partition < partitions; partition++) {
    if ((await log.lastSequence(partition)) === 0) continue;
    const text =
      "The storage has logs but no node identity: an earlier copy into it did not finish.";
    throw new CaxtonError("STORAGE_CORRUPT", `${text} Empty it and copy again.`);
  }
}
