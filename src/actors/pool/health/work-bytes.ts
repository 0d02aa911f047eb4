/** Estimates the free space that the next checkpoints and merges of the index need. */
import { maxOf, sum } from "../../../base/collections/long-lists.ts";
import type { AgentFootprint, Footprint } from "../../partition/footprint.ts";

/** New data counts twice: its size is an estimate, it also extends the log, and it is written again when its actor falls asleep. */
const ADDED_FACTOR = 2;

/**
 * Partitions write their checkpoints in turn, so only one needs space for the data that it replaces. But their indexes grow evenly, and so are
 * merged at about the same time. The partitions of other nodes use the same storage, and are taken to be like those of this node.
 */
export function workBytesOf(own: readonly Footprint[], partitions: number): number {
  if (own.length === 0) return 0;
  const replaced = own.map(
    ({ checkpointBytes, agents }) => checkpointBytes + sum(agents.map((each) => each.dirtyBytes)),
  );
  const addedState = own.map(({ checkpointBytes, agents }) =>
    Math.max(0, sum(agents.map((each) => each.stateBytes)) - checkpointBytes),
  );
  const byAgent = Map.groupBy(
    own.flatMap(({ agents }) => agents),
    ({ name }) => name,
  );
  const addedBytes = sum(addedState) + sum(Array.from(byAgent.values(), firstSnapshotBytesOf));
  const indexBytes = sum(own.map((each) => each.indexBytes));
  return maxOf(replaced) + ((ADDED_FACTOR * addedBytes + indexBytes) * partitions) / own.length;
}

/** The size of a first snapshot is unknown until it is compressed, so the agent's average stands in for it. */
function firstSnapshotBytesOf(shares: readonly AgentFootprint[]): number {
  const total = (part: (share: AgentFootprint) => number): number => sum(shares.map(part));
  const meanBytes =
    total(({ stored }) => stored.bytes) / (total(({ stored }) => stored.actors) || 1);
  return Math.min(
    total(({ unstored }) => unstored.actors) * meanBytes,
    total(({ unstored }) => unstored.memoryBytes),
  );
}
