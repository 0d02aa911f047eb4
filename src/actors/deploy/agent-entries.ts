/** Compares the changes of an agent in a partition's log with the agent's record. The record decides. */
import type { Control } from "../partition/control.ts";
import type { AgentShareInfo } from "../partition/queries.ts";
import type { AgentStatus } from "../contract/kernel.ts";

/** The part of an agent's record that partitions write to their logs. */
export interface LoggedAgent {
  readonly revision: number;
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
  const { revision, resetMemory, deployedAtMs: atMs, status, reason = "" } = record;
  if (share?.revision !== revision) {
    controls.push({ kind: "deploy", agent, revision, resetMemory, atMs });
  }
  const isSuspended = share?.suspended !== undefined;
  if (status === "suspended" && !isSuspended) controls.push({ kind: "suspend", agent, reason });
  if (status === "running" && isSuspended) controls.push({ kind: "resume", agent });
  return controls;
}

/**
 * Returns true if the record has been changed again since this change was made. In a cluster, a change may reach a
 * partition after a later one from another node, and would then undo it.
 */
export function isSuperseded(control: Control, record: LoggedAgent | undefined): boolean {
  if (control.kind === "deploy") return record?.revision !== control.revision;
  if (control.kind === "suspend") return record?.status !== "suspended";
  if (control.kind === "resume") return record?.status !== "running";
  return control.kind === "remove" && record !== undefined;
}
