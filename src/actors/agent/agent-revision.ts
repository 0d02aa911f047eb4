import type { AgentManifest } from "./manifest.ts";

/**
 * Code, limits and configuration with which an agent's turns run. A revision never changes. Each turn in the log has
 * the id of its revision, and a replay runs the turn with the same revision. A revision is kept as long as a partition
 * references it.
 */
export interface AgentRevision {
  readonly id: number;
  /** Name of the agent, in the form `namespace/name`. */
  readonly agent: string;
  readonly version: string;
  /** Name of the ABI adapter that runs the code (see guest-adapters.ts). */
  readonly guestKind?: string;
  /** Hash of the blob with the rewritten module. */
  readonly moduleSha256: string;
  /** Hash of the blob with the initial memory of instances (see `LoadedModule`). */
  readonly templateSha256: string | undefined;
  readonly manifest: AgentManifest;
  /** Whether an actor's memory can be restored only by replay, and not from an image. */
  readonly replayOnly: boolean;
  /**
   * Whether the agent's code sets the timers of the previous version again after an upgrade. The upgrade then need not
   * wait until these timers have ended.
   */
  readonly importsTimers?: boolean;
  /**
   * Whether messages carry the trace context of the turn that sent them. Not set in old revisions, because a replay of
   * their turns must give the same bytes as before.
   */
  readonly carriesTrace?: boolean;
}

/**
 * Returns a key that identifies the initial memory of instances. If two revisions have the same key, each can continue
 * with the memory of the other's actors.
 */
export function templateKeyOf(revision: AgentRevision): string {
  return revision.templateSha256 ?? revision.moduleSha256;
}
