/**
 * Flow control for the traffic to each node. NATS has none: it closes a connection that is 64 MB behind, and reports would wait behind
 * large messages until their sender counts as dead.
 *
 * A receipt is requested after each window of NATS messages. Further ones wait here, in order, while too many receipts are missing. Nothing is
 * dropped here: if a node does not answer or can't keep up, all that waits is left to NATS, whose failures the transport notices.
 */
const WINDOW_BYTES = 2 * 1024 * 1024;
const WINDOWS_MAX = 2;
const WAITING_BYTES_MAX = 512 * 1024 * 1024;

export interface PacerPorts {
  publish(to: string, part: Uint8Array): void;
  /** Resolves with true when the node has read all that was published to it, and with false if it is unreachable. */
  receipt(to: string): Promise<boolean>;
}

interface Lane {
  readonly waiting: Uint8Array[];
  waitingBytes: number;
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

  add(to: string, parts: readonly Uint8Array[]): void {
    const lane = this.#lanes.get(to) ?? {
      waiting: [],
      waitingBytes: 0,
      bytes: 0,
      missingReceipts: 0,
    };
    this.#lanes.set(to, lane);
    for (const part of parts) {
      lane.waiting.push(part);
      lane.waitingBytes += part.length;
    }
    if (lane.waitingBytes > WAITING_BYTES_MAX) this.#flush(to, lane);
    else this.#publish(to, lane);
  }

  hasWaiting(to: string): boolean {
    return (this.#lanes.get(to)?.waiting.length ?? 0) > 0;
  }

  close(): void {
    for (const [to, lane] of this.#lanes) this.#flush(to, lane);
  }

  #publish(to: string, lane: Lane): void {
    while (lane.waiting.length > 0 && lane.missingReceipts < WINDOWS_MAX) {
      const part = lane.waiting.shift()!;
      lane.waitingBytes -= part.length;
      lane.bytes += part.length;
      this.#ports.publish(to, part);
      if (lane.bytes >= WINDOW_BYTES) void this.#endWindow(to, lane);
    }
  }

  async #endWindow(to: string, lane: Lane): Promise<void> {
    lane.bytes = 0;
    lane.missingReceipts++;
    const isRead = await this.#ports.receipt(to);
    lane.missingReceipts--;
    if (isRead) this.#publish(to, lane);
    else if (this.#lanes.get(to) === lane) this.#flush(to, lane);
  }

  /** Later messages get a new lane, which the missing receipts don't affect. */
  #flush(to: string, lane: Lane): void {
    this.#lanes.delete(to);
    for (const part of lane.waiting.splice(0)) this.#ports.publish(to, part);
  }
}
