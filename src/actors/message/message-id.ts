/**
 * Creates ids for the messages that actors send. An id has 22 hex digits: 8 for the incarnation of the log, 3 for the
 * partition, and 11 for the number of the message in its partition. These ids are never used twice, and creating an id
 * needs no look-up.
 */
export const ACTOR_MESSAGE_ID_BYTES = 22;
const PREFIX_BYTES = 11;
const DIGITS = Buffer.from("0123456789abcdef", "latin1");

export function messageIdPrefix(incarnation: number, partition: number): Buffer {
  const text = incarnation.toString(16).padStart(8, "0") + partition.toString(16).padStart(3, "0");
  return Buffer.from(text, "latin1");
}

export function messageIdOf(prefix: Buffer, sendNo: number): string {
  const bytes = Buffer.alloc(ACTOR_MESSAGE_ID_BYTES);
  writeMessageId(bytes, 0, prefix, sendNo);
  return bytes.toString("latin1");
}

export function writeMessageId(out: Buffer, at: number, prefix: Buffer, sendNo: number): void {
  for (let i = 0; i < PREFIX_BYTES; i++) out[at + i] = prefix[i]!;
  let low = sendNo >>> 0;
  let high = Math.floor(sendNo / 0x100000000);
  for (let i = ACTOR_MESSAGE_ID_BYTES - 1; i >= PREFIX_BYTES + 3; i--) {
    out[at + i] = DIGITS[low & 15]!;
    low >>>= 4;
  }
  for (let i = PREFIX_BYTES + 2; i >= PREFIX_BYTES; i--) {
    out[at + i] = DIGITS[high & 15]!;
    high >>>= 4;
  }
}

/**
 * Returns the idempotency key of an HTTP call or a task. The message id alone is not enough: ephemeral actors, restored servers and
 * copies of the data use ids again, but at other times.
 */
export function idempotencyKeyOf(messageId: string, turnNowMs: number): string {
  return `${messageId}-${Math.floor(turnNowMs)}`;
}

/** Returns the number in the id of a message that an actor has sent. */
export function sendNoOf(id: string): number {
  return Number.parseInt(id.slice(PREFIX_BYTES), 16);
}
