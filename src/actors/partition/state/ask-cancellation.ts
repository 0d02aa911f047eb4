/** The part of a partition's state that lets a cancellation follow asks to their receivers. */
import { supports } from "../../../base/cluster-version.ts";
import type { BinaryReader, BinaryWriter } from "../../message/binary.ts";
import { CANCEL_HEADER, SHIELD_HEADER } from "../../message/envelope-codes.ts";
import { findHeader, receiverOf } from "../../message/envelope.ts";

/** How an ask takes part in cancellations. */
export interface AskCancellation {
  /** The actor that was asked. Empty if the node answers the ask, or if it was sent before the cluster had cancellations. */
  receiver: string;
  /** Whether the ask goes on when its handler is cancelled. */
  isShielded: boolean;
  /** Whether the receiver's work is cancelled whenever the ask ends without a reply. */
  cancelsReceiver: boolean;
}

/** A cancellation request that the partition has yet to send. */
export interface OwedRequest {
  readonly sender: string;
  readonly receiver: string;
}

const [SHIELDED, CANCELS_RECEIVER] = [1, 2];

/** Fills the fields from the ask's envelope. Leaves them empty while checkpoints can't store them. */
export function setCancellation(
  ask: AskCancellation,
  clusterVersion: number,
  bytes: Buffer,
  offset: number,
  isToActor: boolean,
): void {
  if (!supports(clusterVersion, "cancellation")) return;
  ask.isShielded = findHeader(bytes, offset, SHIELD_HEADER) !== undefined;
  if (!isToActor) return;
  ask.receiver = receiverOf(bytes, offset);
  ask.cancelsReceiver = findHeader(bytes, offset, CANCEL_HEADER) !== undefined;
}

export function writeAskCancellation(writer: BinaryWriter, ask: AskCancellation): void {
  writer.latin1(ask.receiver);
  writer.u8((ask.isShielded ? SHIELDED : 0) | (ask.cancelsReceiver ? CANCELS_RECEIVER : 0));
}

export function readAskCancellation(reader: BinaryReader, ask: AskCancellation): void {
  ask.receiver = reader.latin1();
  const bits = reader.u8();
  ask.isShielded = (bits & SHIELDED) !== 0;
  ask.cancelsReceiver = (bits & CANCELS_RECEIVER) !== 0;
}

export function writeOwedRequests(writer: BinaryWriter, owed: Map<number, OwedRequest>): void {
  writer.list(owed, ([ask, { sender, receiver }]) => {
    writer.f64(ask);
    writer.latin1(sender);
    writer.latin1(receiver);
  });
}

export function readOwedRequests(reader: BinaryReader, owed: Map<number, OwedRequest>): void {
  reader.list(() => owed.set(reader.f64(), { sender: reader.latin1(), receiver: reader.latin1() }));
}
