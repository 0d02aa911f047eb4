/** The record that exists while `caxton storage repartition` raises the number of partitions. */
import { JsonRecord } from "./json-record.ts";

export const REPARTITION_RECORD = "node/repartition";

export interface Repartition {
  /** The new number. */
  readonly partitions: number;
  /** Hash of the blob with the plan. Once it is set, the new number counts. */
  readonly plan?: string;
}

export const REPARTITION = new JsonRecord<Repartition>(REPARTITION_RECORD);

/** Advises an operator whose `partitions.count` differs from that of the data. */
export function partitionCountHint(stored: number, configured: number): string {
  const raise = ` To raise it, then run 'caxton storage repartition --partitions ${configured}'.`;
  return `Set partitions.count to ${stored}.${configured > stored ? raise : ""}`;
}
