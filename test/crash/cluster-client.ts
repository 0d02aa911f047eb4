/** Sends requests to a cluster whose nodes come and go. */
import { setTimeout as sleep } from "node:timers/promises";
import type { TestNode } from "../support/cluster.ts";
import { bytes, type Wire, WireError } from "../support/wire.ts";

const RETRY_MS = 50;

/** Repeats a request, each time through the next running node, until it is answered. */
export class ClusterClient {
  readonly #nodes: ReadonlyMap<string, TestNode>;
  readonly #signal: AbortSignal;
  #next: number;

  /** The signal ends all repeats. */
  constructor(nodes: ReadonlyMap<string, TestNode>, first: number, signal: AbortSignal) {
    this.#signal = signal;
    this.#nodes = nodes;
    this.#next = first;
  }

  async untilAnswered<T>(request: (wire: Wire) => Promise<T>): Promise<T> {
    for (;;) {
      this.#signal.throwIfAborted();
      const running = [...this.#nodes.values()];
      const node = running[this.#next++ % Math.max(1, running.length)];
      if (node !== undefined) {
        try {
          return await request(node.wire);
        } catch (error) {
          if (!isTemporary(error)) throw error;
        }
      }
      await sleep(RETRY_MS);
    }
  }

  /** Resolves with the text of the reply. */
  async ask(receiver: string, text: string, id: string): Promise<string> {
    const message = { receiver, id, contentType: "text/plain", content: bytes(text) };
    const { reply } = await this.untilAnswered((wire) => wire.ask(message));
    return Buffer.from(reply!.content).toString();
  }
}

/**
 * Returns true if the node was lost or silent, if it could not reach the owner of a partition in time, or if the operator has
 * suspended the agent. The request is sent again.
 */
export function isTemporary(error: unknown): boolean {
  if (!(error instanceof WireError)) return false;
  const { detail } = error;
  return detail === undefined || detail.retryable || detail.code === "AGENT_SUSPENDED";
}
