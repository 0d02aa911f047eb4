/** Compares the changes of an agent in a partition's log with the agent's record. The record decides. */
import type { Control } from "../partition/control.ts";
import type { AgentShareInfo } from "../partition/queries.ts";
import type { AgentStatus } from "../contract/kernel.ts";

/** The part of an agent's record that partitions write to their logs. */
export interface LoggedAgent {
  /** The stable revision, which all actors outside the canary run. */
  readonly revision: number;
  /**
   * Rises with each change of `revision` or `canary`, also when the agent is deleted and deployed again. Records that were
   * written below cluster version 3 have none.
   */
  readonly generation?: number;
  /** The revision that a share of the keys runs during a rollout. */
  readonly canary?: { readonly revision: number; readonly percent: number };
  /** True if actors that go back to `revision` get the state that they had before their upgrade. */
  readonly restore?: true;
  /** True if the deployment of this revision deletes the memory of the agent's actors in every partition. */
  readonly resetMemory: boolean;
  readonly deployedAtMs: number;
  readonly status: AgentStatus;
  readonly reason: string | undefined;
}

/** Returns the changes that a partition has to write to its log so that its state matches an agent's record. */
export function missingEntries(
  record: LoggedAgent,
  agent: string,
  share: AgentShareInfo | undefined,
): Control[] {
  const controls: Control[] = [];
  const { revision, generation, canary, restore, resetMemory, status, reason = "" } = record;
  const isBehind =
    generation === undefined ? share?.revision !== revision : (share?.generation ?? 0) < generation;
  if (isBehind) {
    controls.push({
      kind: "deploy",
      agent,
      revision,
      resetMemory,
      atMs: record.deployedAtMs,
      ...(generation !== undefined && { generation }),
      ...(canary && { canary }),
      ...(restore && { restore }),
    });
  }
  if (status === "suspended" && share?.suspended !== reason) {
    controls.push({ kind: "suspend", agent, reason });
  }
  if (status === "running" && share?.suspended !== undefined) {
    controls.push({ kind: "resume", agent });
  }
  return controls;
}

/**
 * Returns true if the record has been changed again since this change was made. In a cluster, a change may reach a
 * partition after a later one from another node, and would then undo it.
 */
export function isSuperseded(control: Control, record: LoggedAgent | undefined): boolean {
  if (control.kind === "deploy") {
    if (record?.revision !== control.revision) return true;
    return control.generation !== record.generation;
  }
  if (control.kind === "suspend") return record?.status !== "suspended";
  if (control.kind === "resume") return record?.status !== "running";
  return control.kind === "remove" && record !== undefined;
}
