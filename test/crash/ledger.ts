/**
 * Compares the numbers that were sent with the numbers that the actors have recorded. Used when all requests are
 * answered.
 */
import { type Wire, WireError } from "../support/wire.ts";

export interface Balance {
  /** Number of messages that were answered but never handled. */
  readonly lost: number;
  /** Number of messages that were handled more than once. */
  readonly doubled: number;
  /**
   * Number of messages that were handled out of order, or by an actor whose memory did not match its key-value state.
   */
  readonly strays: number;
  /** One line for each receiver and sender with lost messages. */
  readonly missing: readonly string[];
}

/** A client that sent the numbers from 1 to `sent` to a receiver. The receiver forwards them to a sink. */
export interface Sent {
  readonly name: string;
  readonly receiver: string;
  readonly sink: string;
  readonly sent: number;
}

/** Expected number of messages from one sender at one actor. */
interface Line {
  readonly address: string;
  readonly sender: string;
  readonly count: number;
}

export async function balanceOf(wire: Wire, streams: readonly Sent[]): Promise<Balance> {
  const balance = { lost: 0, doubled: 0, strays: 0, missing: [] as string[] };
  for (const { address, sender, count } of expectedOf(streams)) {
    const [found = 0, last = 0, sum = 0, strays = 0] = await recordedBy(wire, address, sender);
    if (found < count) {
      balance.lost += count - found;
      balance.missing.push(`${address} has ${found} of ${count} messages from ${sender}`);
    }
    balance.doubled += Math.max(0, found - count);
    balance.strays += strays;
    // The number of messages is right, but some of them are not the expected messages.
    const isOther = found === count && (last !== count || sum !== (count * (count + 1)) / 2);
    if (isOther && strays === 0) balance.strays++;
  }
  return balance;
}

/** Returns the expected messages of each client at its receiver, and of each receiver at its sink. */
function expectedOf(streams: readonly Sent[]): Line[] {
  const lines = streams.map(({ name, receiver, sent }) => {
    return { address: receiver, sender: name, count: sent };
  });
  const forwarded = new Map<string, Line>();
  for (const { receiver, sink, sent } of streams) {
    const sender = receiver.slice(receiver.lastIndexOf("/") + 1);
    const count = (forwarded.get(receiver)?.count ?? 0) + sent;
    forwarded.set(receiver, { address: sink, sender, count });
  }
  return [...lines, ...forwarded.values()];
}

/** Returns the count, the last one, the sum and the strays of the numbers that an actor has had from a sender. */
export async function recordedBy(wire: Wire, address: string, key: string): Promise<number[]> {
  const { state } = wire;
  try {
    const { entry } = await wire.call(state.getState.bind(state), { address, key });
    return Buffer.from(entry!.value).toString().split(" ").map(Number);
  } catch (error) {
    if (error instanceof WireError && error.detail?.code.endsWith("_NOT_FOUND") === true) return [];
    throw error;
  }
}
