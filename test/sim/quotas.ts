/** The quotas of a run, and the checks of what they count. */
import type { Quota } from "../../src/actors/agent/quota.ts";
import type { Actor } from "../../src/actors/partition/state/actor.ts";
import type { PartitionState } from "../../src/actors/partition/state/partition-state.ts";
import type { Coverage } from "./coverage.ts";
import { promise } from "./failure.ts";

/** Fuel of a scripted turn of an agent with a quota. */
export const TURN_FUEL = 20_000_000;
export const ACTORS_MAX = 2;

const QUOTAS: readonly Quota[] = [
  { fuelPerSecond: 50 * TURN_FUEL },
  { memoryBytesMax: 2 * 65_536 },
  { storedBytesMax: 2000 },
  { fuelPerSecond: 100 * TURN_FUEL, memoryBytesMax: 65_536, actorsMax: 5, storedBytesMax: 20_000 },
  {},
];

/** Ephemeral actors are never unloaded, so further ones would wait for ever under a quota of memory. */
export function quotaOf(n: number, hasEphemeral: boolean): Quota {
  const quota = QUOTAS[n % QUOTAS.length]!;
  return hasEphemeral ? { ...quota, memoryBytesMax: undefined } : quota;
}

/** Checks the running counts of a partition against a new count. */
export function checkCounts({ agents }: PartitionState, coverage: Coverage): void {
  const bytesOf = ({ image, stateBytes }: Actor): number => (image?.ref.length ?? 0) + stateBytes;
  for (const { name, actors, sleepers, dataBytes, meters } of agents.values()) {
    const counted = actors
      .values()
      .reduce((sum, actor) => sum + bytesOf(actor), sleepers?.totals.dataBytes ?? 0);
    promise(counted === dataBytes, () => `${name} stores ${counted} bytes, not ${dataBytes}`);
    for (const { live, memoryBytes, waitedForFuelMs, waitedForMemoryMs } of meters) {
      const used = live.values().reduce((sum, actor) => sum + (actor.live?.memoryBytes ?? NaN), 0);
      promise(
        used === memoryBytes,
        () => `${name} has ${used} bytes of memory, not ${memoryBytes}`,
      );
      if (waitedForFuelMs > 0) coverage.hit("waited for fuel");
      if (waitedForMemoryMs > 0) coverage.hit("waited for memory");
    }
  }
}
