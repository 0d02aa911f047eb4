/** Finds the messages that arrived with a committed frame, for subscriptions and message traces. */
import { readFrameHeader } from "../../storage/frame-codec.ts";
import { type EntryVisitor, IGNORED_ENTRIES, visitEntries } from "../../storage/frame-entries.ts";
import { partitionOf } from "./address.ts";
import { isPart } from "./content-parts.ts";
import { sentMessageAt } from "./effects.ts";
import { FLAG_CLIENT } from "./envelope-codes.ts";
import { envelopeFlags, receiverHash } from "./envelope.ts";
import { servedByNode } from "./served-by-node.ts";

/**
 * Returns the messages that the frame accepted, the messages that actors sent within the partition, and the replies to
 * clients. A large message is returned as its stub.
 */
export function committedMessages(
  frame: Buffer,
  partition: number,
  partitions: number,
): { offset: number; length: number }[] {
  const found: { offset: number; length: number }[] = [];
  const add = (bytes: Buffer, offset: number): void => {
    if (!isPart(bytes, offset)) found.push({ offset, length: bytes.readUInt32LE(offset) });
  };
  const addLocal = (bytes: Buffer, offset: number): void => {
    if (arrivesHere(bytes, offset, partition, partitions)) add(bytes, offset);
  };
  const visitor: EntryVisitor = {
    ...IGNORED_ENTRIES,
    accepted: (_flags, _source, _incarnation, _n, bytes, offset) => add(bytes, offset),
    turn: (_turn, bytes, from, to) => {
      for (let at = from; at < to; at += bytes.readUInt32LE(at)) {
        const message = sentMessageAt(bytes, at);
        if (message !== undefined) addLocal(bytes, message);
      }
    },
    systemSend: (_sendNo, bytes, offset) => addLocal(bytes, offset),
  };
  visitEntries(frame, readFrameHeader(frame), visitor);
  return found;
}

/**
 * Whether a sent message arrives with the commit of its frame. This is the case if the receiver is a client or an actor
 * of the same partition, or if the node itself serves the address.
 */
export function arrivesHere(
  bytes: Buffer,
  offset: number,
  partition: number,
  partitions: number,
): boolean {
  if ((envelopeFlags(bytes, offset) & FLAG_CLIENT) !== 0) return true;
  if (servedByNode(bytes, offset) !== undefined) return true;
  return partitionOf(receiverHash(bytes, offset), partitions) === partition;
}
