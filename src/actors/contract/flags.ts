/** Operations on the flags of agents. */
import type { FlagRule, WeightedVariant } from "../agent/flags.ts";

export interface FlagName {
  readonly namespace: string;
  readonly agent: string;
  readonly name: string;
}

export interface FlagInfo extends FlagName, Pick<FlagRule, "split" | "keys"> {
  /** Whether an operator has set the flag. This takes precedence over the manifest. */
  readonly isSet: boolean;
  readonly isInManifest: boolean;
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

export interface VariantReport extends WeightedVariant {
  /** Actors that have had the variant. */
  readonly actors: number;
  readonly messages: number;
  readonly failures: number;
  readonly fuel: number;
  readonly modelTokens: number;
  /** How often each outcome was reported, and by how many actors. */
  readonly outcomes: readonly { name: string; count: number; actors: number }[];
}

/** Compares one measure between the actors of two variants that got them by chance. */
export interface FlagComparison {
  readonly variant: string;
  readonly baseline: string;
  /** `messages`, `failures`, `fuel`, `modelTokens`, or the name of an outcome. */
  readonly measure: string;
  readonly isOutcome: boolean;
  readonly actors: number;
  readonly baselineActors: number;
  /** Mean for an actor. For an outcome, the share of the actors that have reported it. */
  readonly mean: number;
  readonly baselineMean: number;
  /** Adjusted for the number of comparisons in the report. 1 if there is too little data. */
  readonly pValue: number;
  readonly verdict: "too-little-data" | "could-be-chance" | "significant";
}

export interface FlagReport {
  readonly name: string;
  readonly variants: readonly VariantReport[];
  readonly comparisons: readonly FlagComparison[];
  /** Reported outcomes that were not counted, because their names are not valid or too many. */
  readonly outcomesIgnored: number;
}

export interface FlagOperations {
  list(filter: Partial<Omit<FlagName, "name">>): Promise<FlagInfo[]>;
  /** Resolves when all partitions have the change. */
  set(flag: FlagName, change: FlagChange): Promise<FlagInfo>;
  /** Takes back what `set` has done. Resolves with the flag of the manifest, if there is one. */
  remove(flag: FlagName): Promise<FlagInfo | undefined>;
  report(flag: FlagName): Promise<FlagReport>;
}
