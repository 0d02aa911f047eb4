import type { Actor, RootMessage } from "./state/actor.ts";
import type { Delivery, PartitionState } from "./state/partition-state.ts";
import { failHandlers } from "./turns/open-handlers.ts";

/**
 * Work that remains after a control entry has changed the state. Live processing does all of this work. Recovery only
 * registers the deliveries, because the results of the other work are in later log entries.
 */
export interface ControlFollowUp {
  /** Actors whose live memory must be dropped. */
  readonly dropped: Actor[];
  readonly wake: Actor[];
  /** Actors that have become unavailable, because they are quarantined or their agent is suspended. */
  readonly unavailable: Actor[];
  /** Actors that may have to be upgraded or restored. */
  readonly outdated: Actor[];
  readonly deliveries: Delivery[];
  /** Actors whose open handlers were all ended by the host. The code of these actors must be notified. */
  readonly cancelled: Actor[];
  /** Failures to send to actors in place of the replies that they wait for. */
  readonly failures: { sender: string; root: RootMessage; code: string; reason: string }[];
  /** Message of a schedule that runs. */
  scheduled: Buffer | undefined;
}

export function emptyFollowUp(): ControlFollowUp {
  return {
    dropped: [],
    wake: [],
    unavailable: [],
    outdated: [],
    deliveries: [],
    cancelled: [],
    failures: [],
    scheduled: undefined,
  };
}

/** Deletes the actor's memory, and fails its open handlers with this reason. */
export function resetActor(
  state: PartitionState,
  actor: Actor,
  reason: string,
  follow: ControlFollowUp,
): void {
  const failure = { code: "AGENT_FAILED", reason };
  for (const { handler } of failHandlers(state, actor, failure, state.time.lastNowMs)) {
    follow.failures.push({ sender: actor.address, root: handler.root, ...failure });
  }
  state.resetMemory(actor);
  follow.dropped.push(actor);
  follow.wake.push(actor);
}
