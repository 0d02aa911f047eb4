/** The use that the server has observed, from which `caxton advise` recommends limits. */
import type { AgentManifest } from "../agent/manifest.ts";

/** Numbers of turns that have failed at `fuelPerMessage`, `memoryPagesMax` and `stateBytesMax`. */
export interface LimitFailures {
  readonly fuel: number;
  readonly memory: number;
  readonly state: number;
}

/** The highest use of one revision of an agent, since its first turn after the partitions were opened. */
export interface Peaks {
  readonly sinceMs: number;
  readonly turns: number;
  /** Of one turn. */
  readonly fuel: number;
  /** The sum of each partition's busiest second, and so an upper bound. */
  readonly fuelPerSecond: number;
  /** This and the next two are of one actor. */
  readonly memoryBytes: number;
  readonly stateBytes: number;
  readonly mailboxMessages: number;
  readonly failures: LimitFailures;
}

/** An agent in all partitions. */
export interface ObservedAgent {
  readonly manifest: AgentManifest;
  /** Undefined before the first turn. */
  readonly peaks: Peaks | undefined;
  /** The present use. `memoryBytes` is of all live actors. */
  readonly actors: number;
  readonly memoryBytes: number;
}

/** The highest use of a node's process. */
export interface ProcessPeaks {
  readonly rssBytes: number;
  /** Cores that were busy in the busiest minute, or on average while the process is younger. */
  readonly busyCores: number;
  readonly usableCores: number;
}
