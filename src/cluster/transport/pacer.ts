/**
 * Flow control for the traffic to each node. NATS has none: it closes a connection that is 64 MB behind, and reports would wait behind
 * large messages until their sender counts as dead.
 *
 * A receipt is requested after each window of NATS messages. Further ones wait here, in order, while too many receipts are missing. A failed
 * receipt lets one more window pass, as an answered one does: the receipt may be lost, but its node may also be too busy for more.
 */
const WINDOW_BYTES = 2 * 1024 * 1024;
const WINDOWS_MAX = 2;

export interface PacerPorts {
  publish(to: string, part: Uint8Array): void;
  /** Resolves when the node has read all that was published to it, or when the request for that has failed. */
  receipt(to: string): Promise<unknown>;
}

/** Calls are requests and their answers. Messages get no answer. */
export type Traffic = "calls" | "messages";

interface Lane {
  readonly waiting: { readonly part: Uint8Array; readonly traffic: Traffic }[];
  readonly waitingBytes: Record<Traffic, number>;
  /** Bytes that were published since the last request for a receipt. */
  bytes: number;
  missingReceipts: number;
}

export class Pacer {
  readonly #ports: PacerPorts;
  readonly #lanes = new Map<string, Lane>();

  constructor(ports: PacerPorts) {
    this.#ports = ports;
  }

  add(to: string, parts: readonly Uint8Array[], traffic: Traffic): void {
    const lane = this.#lanes.get(to) ?? {
      waiting: [],
      waitingBytes: { calls: 0, messages: 0 },
      bytes: 0,
      missingReceipts: 0,
    };
    this.#lanes.set(to, lane);
    for (const part of parts) {
      lane.waiting.push({ part, traffic });
      lane.waitingBytes[traffic] += part.length;
    }
    this.#publish(to, lane);
  }

  waitingBytes(to: string, traffic: Traffic): number {
    return this.#lanes.get(to)?.waitingBytes[traffic] ?? 0;
  }

  /** Drops all that waits for a dead node. Later messages get a new lane, which the missing receipts don't affect. */
  drop(to: string): void {
    this.#lanes.get(to)?.waiting.splice(0);
    this.#lanes.delete(to);
  }

  close(): void {
    for (const [to, { waiting }] of this.#lanes) {
      for (const { part } of waiting) this.#ports.publish(to, part);
      this.drop(to);
    }
  }

  #publish(to: string, lane: Lane): void {
    while (lane.waiting.length > 0 && lane.missingReceipts < WINDOWS_MAX) {
      const { part, traffic } = lane.waiting.shift()!;
      lane.waitingBytes[traffic] -= part.length;
      lane.bytes += part.length;
      this.#ports.publish(to, part);
      if (lane.bytes >= WINDOW_BYTES) void this.#endWindow(to, lane);
    }
  }

  async #endWindow(to: string, lane: Lane): Promise<void> {
    lane.bytes = 0;
    lane.missingReceipts++;
    await this.#ports.receipt(to);
    lane.missingReceipts--;
    this.#publish(to, lane);
  }
}
