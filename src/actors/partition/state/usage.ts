/** Counts that a rollout compares between two versions. They are not logged. */
import type { Actor, Handler } from "./actor.ts";

export interface UsageCounts {
  /** Messages that have begun a handler. Further attempts at a message don't count. */
  readonly messages: number;
  /** Those of `messages` whose handlers have neither replied nor ended. Nodes of earlier releases don't count them. */
  readonly unfinished?: number;
  /**
   * Failed first attempts and handlers, responses with a status of 5xx, and asks that have timed out. A refusal by the agent
   * is no failure.
   */
  readonly failures: number;
  /** Timeouts of agents' asks to actors of other partitions whose keys have this version. Such an actor may still run another one. */
  readonly remoteTimeouts?: number;
  readonly fuel: number;
  /** Sum of the squares of each turn's fuel. It shows how much of `fuel` may be chance. */
  readonly fuelSquares: number;
}

export class Usage {
  messages = 0;
  failures = 0;
  remoteTimeouts = 0;
  fuel = 0;
  fuelSquares = 0;
  /** Handlers that have stayed open after their first turn. `counts` removes those that have finished. */
  readonly open = new Map<Handler, Actor>();

  /** An actor that can't be upgraded counts like a message that has failed. */
  countFailedUpgrade(): void {
    this.messages++;
    this.failures++;
  }

  counts(): UsageCounts {
    const { messages, failures, remoteTimeouts, fuel, fuelSquares, open } = this;
    for (const [handler, actor] of open) {
      if (handler.replied || actor.handlers.get(handler.rootSeq) !== handler) open.delete(handler);
    }
    return { messages, unfinished: open.size, failures, remoteTimeouts, fuel, fuelSquares };
  }
}
