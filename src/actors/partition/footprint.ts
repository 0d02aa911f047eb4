/** Measures the storage and memory that a partition needs, so that its node can refuse growth in time. */
import { supports } from "../../base/cluster-version.ts";
import { sum } from "../../base/collections/long-lists.ts";
import type { PartitionProcessor } from "./processor.ts";
import { dataBytesOf, mayRest } from "./sleep/sleep-rules.ts";
import type { AgentShare } from "./state/agent-share.ts";
import { ACTOR_BYTES } from "./state/counters-and-settings.ts";
import type { PartitionState } from "./state/partition-state.ts";

export interface Footprint {
  readonly checkpointBytes: number;
  readonly indexBytes: number;
  readonly agents: readonly AgentFootprint[];
  /** Estimated memory of the durable actors that are idle but can't sleep. 0 without `countsSleepless`. */
  readonly sleeplessBytes: number;
}

export interface AgentFootprint {
  readonly name: string;
  /** Key-value state of the awake actors. */
  readonly stateBytes: number;
  /** Size of the snapshots that the next checkpoint replaces. */
  readonly dirtyBytes: number;
  /** The actors that have a snapshot, and its size. */
  readonly stored: { readonly actors: number; readonly bytes: number };
  /** The live actors that have none yet, and their size before compression. */
  readonly unstored: { readonly actors: number; readonly memoryBytes: number };
}

export function footprintOf(
  processor: PartitionProcessor,
  countsSleepless: boolean,
  intervalMs: number,
): Footprint {
  const { state } = processor;
  const durable = state.agents.values().filter(({ isEphemeral }) => !isEphemeral);
  return {
    checkpointBytes: state.counters.checkpointBytes,
    agents: Array.from(durable, agentFootprintOf),
    indexBytes: indexBytesOf(state),
    sleeplessBytes: countsSleepless ? sleeplessBytesOf(processor, intervalMs) : 0,
  };
}

export function indexBytesOf({ sleepers }: PartitionState): number {
  return sum(sleepers.index.parts.map(({ pack }) => pack.length));
}

function agentFootprintOf({ name, actors, sleepers }: AgentShare): AgentFootprint {
  const stored = { actors: sleepers?.count ?? 0, bytes: sleepers?.totals.dataBytes ?? 0 };
  const unstored = { actors: 0, memoryBytes: 0 };
  let [stateBytes, dirtyBytes] = [0, 0];
  for (const actor of actors) {
    stateBytes += actor.stateBytes;
    if (actor.image !== undefined) {
      stored.actors++;
      stored.bytes += actor.image.ref.length;
      if (actor.isDirty) dirtyBytes += actor.image.ref.length;
    } else if (actor.live !== undefined) {
      unstored.actors++;
      unstored.memoryBytes += actor.live.memoryBytes + actor.stateBytes;
    }
  }
  return { name, stateBytes, dirtyBytes, stored, unstored };
}

/** Leaves out actors with work in progress: a backlog drains by itself, and refusing its growth would turn it into dead letters. */
function sleeplessBytesOf(processor: PartitionProcessor, intervalMs: number): number {
  const { actors, clusterVersion } = processor.state;
  const hasSleep = supports(clusterVersion, "sleepers");
  let bytes = 0;
  for (const actor of actors) {
    if (actor.agent.isEphemeral || actor.inbox.length > 0 || actor.handlers.size > 0) continue;
    if (hasSleep && mayRest(processor, actor, intervalMs)) continue;
    bytes += ACTOR_BYTES + dataBytesOf(actor);
  }
  return bytes;
}
