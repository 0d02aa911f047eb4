/** Says when a partition next has work for its agents, so that a test can skip the time until then. */
import type { NextWork, NextWorkQuery } from "../partition/query-protocol.ts";
import type { HostedPartition } from "./hosted-partition.ts";

const WORKING = new Set(["ready", "running", "recovering"]);

export function nextWorkOf(hosted: HostedPartition, query: NextWorkQuery): NextWork {
  const { processor, upkeep } = hosted;
  // Expiry is left out, because it would stop the clock every minute.
  const inMs = Math.min(processor.workInMs, upkeep.background.tickInMs);
  const isDue = Math.min(inMs, upkeep.tickInMs) <= 0;
  const busy = outsideWorkOf(hosted, query) ?? (isDue || isWorking(hosted) ? "turns" : undefined);
  return { busy, inMs, turns: processor.state.counters.turns };
}

function outsideWorkOf(
  { processor }: HostedPartition,
  { servedQueues }: NextWorkQuery,
): string | undefined {
  const call = processor.state.asks.values().find(({ request }) => request !== undefined);
  if (call !== undefined) return `an HTTP call of ${call.actor.address}`;
  const queue = processor.tasks.queues
    .values()
    .find(
      ({ name, running, ready }) => running.size > 0 || (ready > 0 && servedQueues.includes(name)),
    );
  return queue && `a task of the queue ${queue.name}`;
}

function isWorking({ processor, upkeep, phase }: HostedPartition): boolean {
  const { frames, state, waker } = processor;
  const isWriting = frames.hasWaiting || frames.stateFrameNo > frames.committedFrameNo;
  const isReading = waker.hasWaiting || upkeep.background.isScanning || upkeep.expiry.isChecking;
  if (phase !== "open" || isWriting || isReading || state.outboxBytes > 0) return true;
  return [...state.actors].some((actor) => WORKING.has(actor.phase.kind));
}
