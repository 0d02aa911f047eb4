/**
 * Divides `limits.outboxBytesMax`. While another partition is slow to accept one namespace's messages, the other namespaces
 * of this partition go on.
 *
 * An outbox does not know the senders of its messages. So a namespace is charged with all that it has added since the outboxes
 * were last nearly empty.
 */
import { Counts } from "../../../base/collections/counts.ts";
import { isOverShare, RESERVED_SHARE } from "../../../base/reserved-share.ts";
import type { AgentShare } from "../state/agent-share.ts";
import type { PartitionState } from "../state/partition-state.ts";

export class OutboxShares {
  readonly #state: PartitionState;
  readonly #bytesMax: number;
  /** Undefined while the outboxes are nearly empty, which spares the usual turn all counting. */
  #added: Counts | undefined;
  #countedBytes = 0;

  constructor(state: PartitionState, bytesMax: number) {
    this.#state = state;
    this.#bytesMax = bytesMax;
  }

  get isFull(): boolean {
    return this.#state.outboxBytes > this.#bytesMax;
  }

  /** Called before the turns of a batch are applied. */
  beginBatch(): void {
    this.#countedBytes = this.#state.outboxBytes;
    if (this.#countedBytes < this.#bytesMax * RESERVED_SHARE) this.#added = undefined;
    else this.#added ??= new Counts();
  }

  /** Called after a turn was applied. */
  charge({ namespace }: AgentShare): void {
    if (this.#added === undefined) return;
    const { outboxBytes } = this.#state;
    this.#added.add(namespace, outboxBytes - this.#countedBytes);
    this.#countedBytes = outboxBytes;
  }

  /** Whether the agent's turns have to wait. */
  holds({ namespace }: AgentShare): boolean {
    if (this.#added === undefined) return false;
    const state = this.#state;
    const isOver = isOverShare(state.outboxBytes, this.#added.of(namespace), this.#bytesMax);
    return isOver && state.hasAgentsOutside(namespace);
  }
}
