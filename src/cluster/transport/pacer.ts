/**
 * Flow control for the parts that go to each node. NATS has none: it closes a connection that is 64 MB behind, and reports would
 * wait behind the parts until their sender counts as dead.
 *
 * A receipt is requested after each window of parts. Further parts wait here, in order, while too many receipts are missing.
 */
const WINDOW_BYTES = 2 * 1024 * 1024;
const WINDOWS_MAX = 2;

export interface PacerPorts {
  publish(to: string, part: Uint8Array): void;
  /** Resolves with true when the node has read all that was published to it, and with false if it is unreachable. */
  receipt(to: string): Promise<boolean>;
}

interface Lane {
  readonly waiting: Uint8Array[];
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
    const lane = this.#lanes.get(to) ?? { waiting: [], bytes: 0, missingReceipts: 0 };
    this.#lanes.set(to, lane);
    for (const part of parts) lane.waiting.push(part);
    this.#publish(to, lane);
  }

  hasWaiting(to: string): boolean {
    return (this.#lanes.get(to)?.waiting.length ?? 0) > 0;
  }

  #publish(to: string, lane: Lane): void {
    while (lane.waiting.length > 0 && lane.missingReceipts < WINDOWS_MAX) {
      const part = lane.waiting.shift()!;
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
    // The parts are lost, as they would be in NATS. Later ones get a new lane, which the other missing receipt does not affect.
    else if (this.#lanes.get(to) === lane) {
      lane.waiting.length = 0;
      this.#lanes.delete(to);
    }
  }
}
