/** Operations on the flags of agents. */
import type { Flag, GetFlagReportResponse } from "../../gen/caxton/v1/flag.ts";
import type { FlagRule, WeightedVariant } from "../agent/flags.ts";

export interface FlagName {
  readonly namespace: string;
  readonly agent: string;
  readonly name: string;
}

/** Changes a flag. The rest of it stays as it is. */
export interface FlagChange {
  readonly split?: readonly WeightedVariant[];
  /** Gives the whole weight to this variant. */
  readonly variant?: string;
  /** An empty variant ends the naming of its key. */
  readonly keys: FlagRule["keys"];
  readonly restart: boolean;
}

export interface FlagReport extends GetFlagReportResponse {
  readonly name: string;
}

export interface FlagOperations {
  list(filter: Partial<Omit<FlagName, "name">>): Promise<Flag[]>;
  /** Resolves when all partitions have the change. */
  set(flag: FlagName, change: FlagChange): Promise<Flag>;
  /** Takes back what `set` has done. Resolves with the flag of the manifest, if there is one. */
  remove(flag: FlagName): Promise<Flag | undefined>;
  report(flag: FlagName): Promise<FlagReport>;
}
