/** Counts that a rollout compares between two versions. They are not logged. */
import type { Actor, Handler } from "./actor.ts";
import type { UsageCounts } from "../../agent/canary.ts";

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
