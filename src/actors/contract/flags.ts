import type { Flag, GetFlagReportResponse } from "../../gen/caxton/v1/flag.ts";
import type { FlagRule, WeightedVariant } from "../agent/flags.ts";

export interface FlagName {
  readonly namespace: string;
  readonly agent: string;
  readonly name: string;
}

/** A partial update of a flag. Omitted parts stay as they are. */
export interface FlagChange {
  readonly split?: readonly WeightedVariant[];
  /** Gives the whole weight to this variant. */
  readonly variant?: string;
  /** Variants for individual actor keys. An empty variant removes the key's entry. */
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
  /** Removes the override that `set` stored. Resolves with the manifest's flag, if there is one. */
  remove(flag: FlagName): Promise<Flag | undefined>;
  report(flag: FlagName): Promise<FlagReport>;
}
