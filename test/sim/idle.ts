/** Checks whether a partition has work left, and describes that work. */
import type { PartitionProcessor } from "../../src/actors/partition/processor.ts";
import { TRAIT } from "../../src/actors/partition/state/agent-sleepers.ts";

export function isIdle({ state, frames }: PartitionProcessor): boolean {
  return (
    state.counters.pending === 0 &&
    state.asks.size + state.owedRequests.size === 0 &&
    [...state.agents.values()].every(
      ({ sleepers }) => !sleepers?.has(TRAIT.asks | TRAIT.timers | TRAIT.promises),
    ) &&
    !frames.hasWaiting &&
    frames.stateFrameNo === frames.committedFrameNo &&
    [...state.outboxes.values()].every((outbox) => outbox.length === 0) &&
    [...state.actors].every(({ timers }) => timers.size === 0) &&
    [...state.actors].every(({ handlers, revision }) => {
      // A reentrant actor may have handlers that only wait for a new message.
      return handlers.values().every((one) => revision.manifest.reentrant && !one.isCancelled);
    })
  );
}

export function describe({ id, state, frames }: PartitionProcessor): string {
  const actors = [...state.actors]
    .filter(
      (actor) => actor.pendingMessages > 0 || actor.timers.size > 0 || actor.handlers.size > 0,
    )
    .map(
      (a) =>
        `  ${a.address} ${a.phase.kind} inbox ${a.inbox.length} answers ${a.answers.length} handlers ${a.handlers.size} asks ${a.asks.size} timers ${a.timers.size} ${a.agent.suspended ?? ""}`,
    );
  const outboxes = [...state.outboxes].map(([to, { length }]) => `${to}: ${length}`).join(", ");
  return [
    `partition ${id}: pending ${state.counters.pending} asks ${state.asks.size} deferred ${frames.hasWaiting} frame ${frames.stateFrameNo} committed ${frames.committedFrameNo} outboxes {${outboxes}}`,
    ...actors,
  ].join("\n");
}
