/**
 * Upgrades actors to the newest version of their agent. The old code exports the actor's state, and the new code
 * imports this state. The exported state is written to the log, because later replays of the actor start from it.
 *
 * Owns the deadlines at which actors are upgraded even if they have open handlers.
 * 1. An actor is upgraded between two turns, when it has no work that the new version could not continue, or when its
 *    deadline has passed. Work that ends then is reported.
 * 2. If the new code can't import the state, the actor is quarantined and keeps its old memory.
 */
import { MinHeap } from "../../../base/collections/heap.ts";
import { TURN_OVERHEAD_BYTES } from "../../../storage/frame-codec.ts";
import type { Actor } from "../state/actor.ts";
import { SMALL_ENTRY_BYTES } from "../frames/open-frame.ts";
import { ALL_HANDLERS, failHandlers } from "./open-handlers.ts";
import type { HandlerFailure } from "./open-handlers.ts";
import type { TurnHost } from "./turn-host.ts";

/** Failure of the handlers that are still open when their actor is upgraded. */
export const UPGRADE_FAILURE: HandlerFailure = {
  code: "AGENT_FAILED",
  reason: "its actor was upgraded to another version of the agent",
};

export class Upgrades {
  private readonly host: TurnHost;
  /** Actors that run an older version, by their upgrade deadline. */
  private readonly draining = new MinHeap<Actor>();

  constructor(host: TurnHost) {
    this.host = host;
  }

  get nextTickMs(): number {
    return this.draining.minKey;
  }

  /**
   * Schedules the upgrade of the actor for the deadline of its agent. At that time, the actor is upgraded even if
   * handlers are open.
   */
  drain(actor: Actor): void {
    const { drainUntilMs } = actor.agent;
    if (drainUntilMs !== Infinity) this.draining.push(drainUntilMs, actor);
  }

  tick(): void {
    while (this.draining.minKey <= this.host.clock.servedMs()) {
      const actor = this.draining.pop()!;
      if (actor.isOutdated) this.host.turns.wake(actor);
    }
  }

  /** Whether the actor must be upgraded before its next turn. */
  isDue(actor: Actor): boolean {
    if (!actor.isOutdated) return false;
    return !actor.isBusy || actor.agent.drainUntilMs <= this.host.clock.servedMs();
  }

  /** Upgrades an actor whose memory is live. Writes the log entry of the upgrade when a frame has space for it. */
  run(actor: Actor): void {
    const { state, frames, mail, turns, clock, ports } = this.host;
    const { executor, random } = ports;
    const { revision } = actor.agent;
    const fields = {
      nowMs: clock.nowMs(),
      seed: random.nextUint32(),
      revision: revision.id,
    };
    const outcome = executor.upgrade(actor, fields);
    if (outcome.kind === "failed") {
      this.host.quarantine(actor, outcome.code, outcome.reason);
      return;
    }
    ports.upgraded();
    const { state: exported } = outcome;
    const { addressBytes } = actor;
    actor.unwritten++;
    const need = TURN_OVERHEAD_BYTES + addressBytes.length + exported.length + SMALL_ENTRY_BYTES;
    frames.whenSpace(need, () => {
      actor.unwritten--;
      const written = frames.writer.upgrade(fields, addressBytes, exported);
      const positions = [frames.position(written.entry), frames.position(written.state)] as const;
      const broken = failHandlers(state, actor, UPGRADE_FAILURE, fields.nowMs);
      if (losesWork(actor)) ports.logError(actor.address, droppedWork(actor));
      state.upgraded(actor, revision, ...positions, exported.length);
      for (const { handler, code, reason } of broken) {
        mail.failures.sendFailure(actor.address, handler.root, code, reason);
      }
      // The new code has imported timers, but can set them only in a turn. This cancel message starts such a turn.
      if (revision.importsTimers === true) mail.cancel(actor, ALL_HANDLERS);
      turns.wake(actor);
    });
  }
}

/** Programs of earlier runtimes don't mark the timers of their sleeps, so these end without waiting for `drainMs`. */
function losesWork(actor: Actor): boolean {
  const hasWaits = actor.timers.values().some(({ rootSeq }) => rootSeq !== 0);
  return actor.isBusy || (actor.hasPromises && hasWaits);
}

function droppedWork({ asks, timers, answers }: Actor): string {
  const counts = `asks, calls and events: ${asks.size}, timers: ${timers.size}, unhandled answers: ${answers.length}`;
  return `upgraded the actor, and dropped work that no handler awaited (${counts})`;
}
