/** Observed resource usage, from which `caxton advise` recommends limits. */
import type { AgentManifest, FuelBound } from "../agent/manifest.ts";

/** Numbers of turns that have failed at `fuelPerMessage`, `memoryPagesMax` and `stateBytesMax`. */
export interface LimitFailures {
  readonly fuel: number;
  readonly memory: number;
  readonly state: number;
}

/** Peak usage of one agent revision, since its first turn after the partitions were opened. */
export interface Peaks {
  readonly sinceMs: number;
  readonly turns: number;
  /** Most fuel that a single turn has used. */
  readonly fuel: number;
  /** The sum of each partition's fuel in its busiest second. Those seconds need not coincide, so this is an upper bound. */
  readonly fuelPerSecond: number;
  /** This field and the next two are the highest values that any single actor has reached. */
  readonly memoryBytes: number;
  readonly stateBytes: number;
  readonly mailboxMessages: number;
  readonly failures: LimitFailures;
}

/** An agent's usage over all partitions. */
export interface ObservedAgent {
  readonly manifest: AgentManifest;
  /** The setting that limits its `fuelPerMessage`. */
  readonly fuelBound: FuelBound;
  /** Undefined before the first turn. */
  readonly peaks: Peaks | undefined;
  /** Current usage. `memoryBytes` is the total of all live actors. */
  readonly actors: number;
  readonly memoryBytes: number;
}

export interface ProcessPeaks {
  readonly rssBytes: number;
  /** Average number of busy cores in the busiest minute. During the first minute, the average so far. */
  readonly busyCores: number;
  readonly usableCores: number;
}
